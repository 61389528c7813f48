//! How the other commands and functions treat a recovery.

use scenarios::TestFunction;

use super::interference::kill_at_milestone;
use super::*;

const RECOVER_COMMAND: &str = "etcd-backup recover --cluster k8s.example.com";

#[tokio::test]
async fn all_advice_suggests_recover_until_it_finishes() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let backup = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;
    let console = TestFunction::named("console")
        .account(&account)
        .start()
        .await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    for (minutes, milestone) in [
        (1, None),
        (2, Some("intent/")),
        (3, Some("recover-started")),
        (4, Some("recover-quorum")),
    ] {
        advance_clock(&account, minutes).await;
        if let Some(milestone) = milestone {
            kill_at_milestone(&account, &shell, "", milestone).await;
        }
        for command in ["status", "list"] {
            assert_eq!(
                shell.run(command).await.next_command(),
                RECOVER_COMMAND,
                "{command} should suggest `recover` at {milestone:?}"
            );
        }
        let error = backup.invoke(json!({})).await.unwrap_err();
        let status = shell.run("status").await;
        let headline = status.stdout.lines().next().unwrap();
        assert!(
            error.summary().contains(headline),
            "{milestone:?}: {}",
            error.summary()
        );
        assert!(
            !error
                .error_message
                .contains("send this to the `restore` function"),
            "{milestone:?}: the error should not suggest `restore`, which starts no nodes"
        );
        // Until a recovery has begun, a stack without `recover` offers its own plan first.
        let overview = console.invoke(json!({})).await.unwrap();
        assert_eq!(
            overview.as_str().unwrap().contains(RECOVER_COMMAND),
            milestone.is_some(),
            "{milestone:?}"
        );
    }
    // Temporary snapshots exist by now.
    let listed = shell.run_json("list --limit 100").await;
    assert!(
        !listed["warnings"].to_string().contains("SnapshotDoubtful"),
        "{listed:#}"
    );
    let temp_snapshots: Vec<_> = account
        .snapshots()
        .await
        .into_iter()
        .filter(|snapshot| snapshot.tags.contains_key("etcd-backup/probe"))
        .collect();
    assert!(
        temp_snapshots.len() == 2
            && temp_snapshots
                .iter()
                .all(|temp_snapshot| !listed.to_string().contains(&temp_snapshot.id))
    );
    assert!(
        temp_snapshots
            .iter()
            .flat_map(|temp_snapshot| temp_snapshot.tags.keys())
            .all(|key| key == "Name" || key.starts_with("etcd-backup/"))
    );
}

#[tokio::test]
async fn recovered_point_is_kept_for_thirty_days() {
    let account = LocalAws::account();
    let (_plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let point = account.snapshots().await.remove(0).id;
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    // Undo the recovery first. Otherwise the point would be kept just because it precedes a volume
    // replacement, which would hide the 30-day rule.
    assert_recover_succeeds(&shell, "--undo", "undone").await;
    for (days, is_kept) in [(1, true), (29, true), (31, false)] {
        advance_clock(&account, days * 24 * 60).await;
        shell.run_json("backup").await;
        advance_clock(&account, days * 24 * 60 + 1).await;
        let planned = shell
            .run_json("backup --dry-run --prune --retention keep-last=1")
            .await;
        assert_eq!(
            !planned["pruned"].to_string().contains(&point),
            is_kept,
            "after {days} days: {planned}"
        );
    }
    assert!(
        account
            .snapshots()
            .await
            .iter()
            .all(|snapshot| !snapshot.tags.contains_key("etcd-backup/keep"))
    );
}

/// A control-plane node can create a snapshot with any description and tags, as long as they
/// include its cluster's tag. Nodes of older clusters can also tag anything, but cannot change a
/// description.
#[tokio::test]
async fn forged_records_and_temp_snapshots_are_ignored() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    kill_at_milestone(&account, &shell, "--replace", "recover-quorum").await;
    let snapshots = account.snapshots().await;
    let temp_snapshot = snapshots
        .iter()
        .find(|snapshot| snapshot.tags.contains_key("etcd-backup/probe"))
        .unwrap();
    let anchor = snapshots
        .iter()
        .find(|snapshot| snapshot.tags.keys().any(|key| key.contains("/intent/")))
        .unwrap();
    let forge =
        |model: &scenarios::resources::SimulatedSnapshot, volume: &str, tags: &tags::TagMap| {
            let tags = tags.iter().map(|(key, value)| {
                aws_sdk_ec2::types::Tag::builder()
                    .key(key)
                    .value(value)
                    .build()
            });
            let tags = aws_sdk_ec2::types::TagSpecification::builder()
                .resource_type("snapshot".into())
                .set_tags(Some(tags.collect()));
            account
                .ec2()
                .create_snapshot()
                .volume_id(volume)
                .description(&model.description)
                .tag_specifications(tags.build())
                .send()
        };
    let with_cluster_tag = |tags: &tags::TagMap| {
        tags.clone()
            .into_iter()
            .chain(tags::from_pairs([("KubernetesCluster", CLUSTER)]))
            .collect::<tags::TagMap>()
    };
    let unrelated = scenarios::RawVolume::in_zone("eu-central-1a")
        .create(&account)
        .await;
    let earlier: tags::TagMap = with_cluster_tag(&anchor.tags)
        .into_iter()
        .map(|(key, value)| (key.replace("/recovery/20", "/recovery/19"), value))
        .collect();
    forge(anchor, &anchor.volume, &earlier).await.unwrap();
    forge(
        temp_snapshot,
        &temp_snapshot.volume,
        &with_cluster_tag(&temp_snapshot.tags),
    )
    .await
    .unwrap();
    forge(temp_snapshot, &unrelated, &temp_snapshot.tags)
        .await
        .unwrap();
    account
        .tag(
            &anchor.id,
            &tags::from_pairs([(
                "etcd-backup/probe",
                temp_snapshot.tags["etcd-backup/probe"].as_str(),
            )]),
        )
        .await;
    assert_recover_succeeds(&shell, "", "recovered").await;
    assert!(is_restored(&account, &plane, "main").await);
    assert_eq!(account.snapshots().await.len(), 3 + 3);
}

#[tokio::test]
async fn manual_undo_voids_recovery() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let before = live_volumes(&plane).await;
    kill_at_milestone(&account, &shell, "--replace", "recover-started").await;
    let restored = account
        .volumes()
        .await
        .into_iter()
        .filter(|volume| volume.snapshot.is_some());
    let restored: serde_json::Map<_, _> = restored
        .map(|volume| {
            (
                volume.zone[volume.zone.len() - 1..].to_owned(),
                json!(volume.id),
            )
        })
        .collect();
    let undo = json!({"mode": "undo", "cluster": CLUSTER, "etcd_cluster": "main", "volumes": restored, "old_volumes": before});
    assert_eq!(
        shell
            .run_shell(&format!("etcd-backup undo '{undo}'"))
            .await
            .code,
        0
    );
    assert_eq!(live_volumes(&plane).await, before);
    assert!(!shell.run("status").await.text().contains("not finished"));
    assert_eq!(
        run_recover(&shell, "", "refused").await["refusals"][0]["type"],
        "NothingLost"
    );
    assert_eq!(
        run_recover(&shell, "--undo", "refused").await["refusals"][0]["type"],
        "NothingToUndo"
    );
}
