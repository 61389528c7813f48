//! A new volume gets exactly the tags that the cluster's kops writes now. With fewer tags
//! etcd-manager does not find it, and `kops update cluster` and Terraform would remove additional
//! ones.

use super::*;
use crate::model::ec2::tags::{OWNED_PREFIX, ROLE_CONTROL_PLANE};

/// The tags of kops 1.9 to 1.25.
fn kops_1_25_tags(member: &str) -> Tags {
    let mut tags = kops_tags(member);
    tags.remove(ROLE_CONTROL_PLANE).expect("the tag");
    tags
}

/// The tags of kops up to 1.8.
fn kops_1_8_tags(member: &str) -> Tags {
    let mut tags = kops_1_25_tags(member);
    tags.retain(|key, _| !key.starts_with(OWNED_PREFIX));
    tags
}

/// Returns snapshots of volumes that had these tags.
fn snapshots_with_volume_tags(tags: fn(&str) -> Tags) -> Vec<Snapshot> {
    ["a", "b", "c"]
        .into_iter()
        .zip(snapshots())
        .map(|(member, snapshot)| snapshot.with_volume_tags(&tags(member)))
        .collect()
}

fn expect_accepted_plan(volumes: Vec<Volume>, snapshots: Vec<Snapshot>) -> RestorePlan {
    let plan = plan_restore(&replace_request(), volumes, snapshots);
    assert!(plan.forecast.is_ok(), "{:?}", plan.forecast);
    plan
}

#[test]
fn snapshot_from_older_kops_gets_current_tags() {
    let current = point(OLDER_SLOT, &[SnapshotState::Completed; 3]).to_ec2_snapshots();
    for tags in [kops_1_25_tags, kops_1_8_tags] {
        for (volumes, extra) in [
            (vec![old_volume("b")], vec![]),
            (vec![retired_volume("b"), new_volume("b", ID)], vec![]),
            (vec![], current.clone()),
        ] {
            let plan =
                expect_accepted_plan(volumes, [snapshots_with_volume_tags(tags), extra].concat());
            assert_eq!(plan.members[0].final_tags, kops_tags("a"));
        }
    }
}

#[test]
fn other_clusters_do_not_affect_tag_generation() {
    let mut other = old_volume("a")
        .with_id("vol-other")
        .with_tag("KubernetesCluster", "other.example.com");
    other.tags.remove("kubernetes.io/cluster/k8s.example.com");
    let plan = expect_accepted_plan(vec![other], snapshots_with_volume_tags(kops_1_25_tags));
    assert_eq!(plan.members[0].final_tags, kops_1_25_tags("a"));
}

#[test]
fn manually_created_volume_does_not_determine_generation() {
    // This volume follows the kops documentation, which omits two tags.
    let manual = Volume {
        tags: kops_1_8_tags("a"),
        ..old_volume("a")
    }
    .with_source_snapshot("snap-1");
    let foreign = snapshots().into_iter().map(|mut snapshot| {
        snapshot
            .tags
            .retain(|key, _| !key.starts_with("etcd-backup/tags/"));
        snapshot.with_backup_tags(&[])
    });
    let plan = expect_accepted_plan(vec![manual], foreign.collect());
    assert_eq!(plan.members[0].final_tags, kops_tags("a"));
}

/// etcd-manager filters by `kubernetes.io/cluster/<cluster>=owned` (kops,
/// `pkg/model/components/etcdmanager/model.go`).
#[test]
fn protokube_tags_on_etcd_manager_data_name_the_missing_tag() {
    for (layout, is_missing) in [("protokube", false), ("etcd-manager", true)] {
        let mut snapshots = snapshots_with_volume_tags(kops_1_8_tags);
        for snapshot in &mut snapshots {
            let verdict = format!("{} layout={layout}", snapshot.tags[tags::VERIFIED]);
            snapshot.tags.insert(tags::VERIFIED.to_owned(), verdict);
        }

        let plan = plan_restore(&replace_request(), Vec::new(), snapshots);

        let names_tag = plan.warnings.iter().any(|warning| {
            warning
                .message
                .contains("kubernetes.io/cluster/k8s.example.com=owned")
        });
        assert_eq!(names_tag, is_missing, "{layout}");
        assert_eq!(refusal_kinds(&plan), NO_REFUSALS);
    }
}
