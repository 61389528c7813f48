//! The attacker creates snapshots with the same tags as this tool's.

use scenarios::contract::has_warning;
use scenarios::{KopsCluster, LocalAws, RawVolume, tags};

use super::{Attacker, CLUSTER, assert_snapshots_exist, latest_point, set_up_backed_up_cluster};
use crate::backup::{hours_ago, scheduled_event};

/// Creates a snapshot of `volume` with the tags and description that `backup` would write, plus the
/// tag that the kops policy requires.
async fn forge(
    attacker: &Attacker<'_>,
    cluster: &KopsCluster<'_>,
    volume: &str,
    slot: &str,
) -> String {
    let volume_tag = format!(
        "id={volume} type=gp3 size=20 iops=3000 throughput=125 zone=eu-central-1a encrypted=true"
    );
    let mut forged_tags = tags::snapshot(&cluster.get("main", "a").tags, slot, &volume_tag);
    let description = tags::description(&forged_tags, "forged");
    let verdict = "ok at=2026-11-23T02:10:00Z revision=9000 index=9000 term=2 last=2.9000 \
                   commit=9000 cluster=c1 member=a61";
    forged_tags.extend(tags::from_pairs([
        ("KubernetesCluster", CLUSTER),
        ("etcd-backup/verified", verdict),
    ]));
    let forged_tags: Vec<(&str, &str)> = forged_tags
        .iter()
        .map(|(key, value)| (key.as_str(), value.as_str()))
        .collect();
    attacker
        .snapshot(volume, &description, &forged_tags)
        .await
        .expect("the kops policy should let control-plane nodes create snapshots")
}

/// A forgery for the upcoming slot does not replace the genuine snapshot, and a future-dated one is
/// never `latest`.
#[tokio::test]
async fn forged_snapshot_is_ignored_and_paused_pruning_reported() {
    for slot in [hours_ago(0), "2099-01-01T00:00:00Z".to_owned()] {
        let account = LocalAws::account();
        let (cluster, backup, managed) = set_up_backed_up_cluster(&account).await;
        let blank = RawVolume::in_zone("eu-central-1a").tagged([("KubernetesCluster", CLUSTER)]);
        let blank = blank.create(&account).await;
        let forged = forge(&Attacker::new(&account, CLUSTER), &cluster, &blank, &slot).await;

        for hours in [1, 0] {
            let result = backup.invoke(scheduled_event(hours)).await.unwrap();
            let members = result["recovery_points"][0]["members"].as_array().unwrap();
            assert!(
                members.iter().all(|member| member["action"] == "created"),
                "{result}"
            );
            assert!(
                has_warning(&result, "SnapshotDoubtful", &[&forged]),
                "{result}"
            );
            assert!(
                has_warning(
                    &result,
                    "PruningPaused",
                    &["may still be real backups of this etcd cluster"]
                ),
                "{result}"
            );
        }

        assert_snapshots_exist(&account, &managed).await;
        assert_eq!(
            latest_point(&account).await,
            hours_ago(2),
            "`latest` should be the newest verified recovery point"
        );
        assert_eq!(backup.metric("SnapshotsDoubtful", &[]), [1.0, 1.0]);
        assert!(
            backup.metric("PruneBacklog", &[])[1] > 0.0,
            "PruneBacklog should be positive, so that its alarm fires"
        );
    }
}
