//! Tests for matching volumes to members, and for the warnings in ambiguous cases.

use std::sync::Arc;

use super::plans::{SLOT, describe_plan, plan_request, plan_scheduled, three_volumes};
use crate::backup::BackupRunRequest;
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::tags;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::ec2::warning::render_warnings;
use crate::model::fixtures::{etcd_cluster, point};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::KeepReason;
use crate::model::snapshot::SnapshotState::Completed;

/// Returns the volumes of members a and b, followed by `volumes` in place of member c's.
fn replace_member_c(volumes: impl IntoIterator<Item = Volume>) -> Vec<Volume> {
    three_volumes().into_iter().take(2).chain(volumes).collect()
}

/// Returns the plan lines for member c with these volumes. Asserts that a and b get snapshots and
/// that there are no warnings.
fn plan_member_c(volumes: impl IntoIterator<Item = Volume>) -> Vec<String> {
    let plan = plan_scheduled(replace_member_c(volumes), Vec::new());
    assert_eq!(plan.warnings, []);
    let mut lines = describe_plan(&plan);
    assert_eq!(
        lines.drain(..2).collect::<Vec<_>>(),
        ["main: a vol-a create", "main: b vol-b create"]
    );
    lines
}

#[test]
fn volumes_are_grouped_and_filtered_by_scope() {
    let single_member = Volume::for_member("a").with_tag("k8s.io/etcd/main", "a/a");
    let others = [("k8s.example.com", "events"), ("other", "main")].map(|(cluster, name)| {
        single_member
            .clone()
            .with_etcd_cluster(&etcd_cluster(cluster, name))
    });
    let all = BackupRunRequest::scheduled(SLOT);
    let [events, main, other] = [
        "events of k8s.example.com: 1",
        "main of k8s.example.com: 3",
        "main of other: 1",
    ];
    for (request, expected) in [
        (all.clone(), &[events, main, other][..]),
        (all.clone().with_clusters(&["other"]), &[other]),
        (all.clone().with_etcd_cluster("events"), &[events]),
        (
            all.with_clusters(&["k8s.example.com"])
                .with_etcd_cluster("main"),
            &[main],
        ),
    ] {
        let plan = plan_request(
            &request,
            three_volumes().into_iter().chain(others.clone()).collect(),
            Vec::new(),
        );
        let members = plan
            .etcd_clusters
            .iter()
            .map(|cluster| format!("{}: {}", cluster.etcd_cluster, cluster.members.len()));
        assert_eq!(members.collect::<Vec<_>>(), expected);
    }
}

#[test]
fn volumes_missing_cluster_or_etcd_tag_are_ignored() {
    let volumes = [
        Volume::for_member("a").without_tag(tags::CLUSTER),
        Volume::for_member("b").without_tag("k8s.io/etcd/main"),
    ];
    let plan = plan_scheduled(volumes.to_vec(), Vec::new());
    assert_eq!(
        (plan.etcd_clusters.len(), plan.warnings.len()),
        (0, 1),
        "{:?}",
        plan.warnings
    );
}

#[test]
fn invalid_cluster_name_is_skipped_with_warning() {
    let nameless = Volume::for_member("a")
        .with_id("vol-x")
        .with_tag(tags::CLUSTER, "*");
    let plan = plan_scheduled(
        replace_member_c([Volume::for_member("c"), nameless]),
        Vec::new(),
    );
    assert_eq!(describe_plan(&plan).len(), 3);
    let expected = "VolumeTagsUnclear: volume vol-x is ignored: `*` is not a kops cluster name: \
                    letters, digits, `.`, `-` and `_`, at most 253";
    assert_eq!(render_warnings(&plan.warnings), [expected]);
}

#[test]
fn missing_or_invalid_member_tag_is_reported() {
    let missing = "main: c - nothing: no volume has this member's tag";
    assert_eq!(plan_member_c([]), [missing]);
    let unreadable = "main: - vol-c nothing: volume vol-c: tag `k8s.io/etcd/main`: `c/a,b` does \
                      not list the member itself; kops writes `<member>/<member>,<member>,...`, \
                      e.g. `a/a,b,c`; correct the tag";
    assert_eq!(
        plan_member_c([Volume::for_member("c").with_tag("k8s.io/etcd/main", "c/a,b")]),
        [missing, unreadable]
    );

    let all_unreadable = three_volumes()
        .into_iter()
        .map(|volume| volume.with_tag("k8s.io/etcd/main", ""))
        .collect();
    let lines = describe_plan(&plan_scheduled(all_unreadable, Vec::new()));
    assert_eq!(
        lines.len(),
        3,
        "the etcd cluster should be listed: {lines:?}"
    );
}

#[test]
fn volume_with_two_etcd_tags_is_reported_twice() {
    let volumes = replace_member_c([Volume::for_member("c").with_tag("k8s.io/etcd/events", "c/c")]);
    let problem = "c vol-c create: volume vol-c has several etcd tags (k8s.io/etcd/events, \
                   k8s.io/etcd/main), so it gets a snapshot for each. Remove all but one \
                   `k8s.io/etcd/<name>`";
    let [events, main] = ["events", "main"].map(|name| format!("{name}: {problem}"));
    let both = describe_plan(&plan_scheduled(volumes.clone(), Vec::new()));
    assert_eq!((&both[0], &both[3]), (&events, &main));
    let main_alone = plan_request(
        &BackupRunRequest::scheduled(SLOT).with_etcd_cluster("main"),
        volumes,
        Vec::new(),
    );
    assert_eq!(describe_plan(&main_alone)[2], main);
}

#[test]
fn duplicate_claimants_are_snapshotted_and_fail_member() {
    use VolumeState::{Available, Creating, Error, InUse};
    let claim = "volumes vol-c, vol-c2 all have this member's tag, so each gets a snapshot. \
                 Keep the one on which etcd ran last, and remove the etcd tags from the others";
    for (states, steps) in [
        ([InUse, Available], ["create", "create"]),
        ([Available, Available], ["create", "create"]),
        ([InUse, Creating], ["create", "nothing"]),
        ([Error, InUse], ["nothing", "create"]),
    ] {
        let [first, second] = states;
        let volumes = [
            Volume::for_member("c").with_state(first),
            Volume::for_member("c").with_id("vol-c2").with_state(second),
        ];
        let expected = [
            format!("main: c vol-c {}: {claim}", steps[0]),
            format!("main: c vol-c2 {}: {claim}", steps[1]),
        ];
        assert_eq!(plan_member_c(volumes), expected, "{states:?}");
    }
}

#[test]
fn expected_members_are_union_of_volume_tags() {
    let plan = plan_scheduled(
        replace_member_c([Volume::for_member("c").with_tag("k8s.io/etcd/main", "c/b,c,d")]),
        Vec::new(),
    );
    assert_eq!(
        describe_plan(&plan)[2..],
        [
            "main: c vol-c create",
            "main: d - nothing: no volume has this member's tag"
        ]
    );
    let expected = "VolumeTagsUnclear: main of k8s.example.com: the volumes' tags list different \
                    members (a, b, c / b, c, d). The backup expects every member that any of them \
                    lists";
    assert_eq!(render_warnings(&plan.warnings), [expected]);
}

#[test]
fn unready_volumes_are_skipped_and_deleted_claimants_ignored() {
    use VolumeState::{Available, Creating, Deleted, Deleting, Error};
    let c = |state| Volume::for_member("c").with_state(state);
    assert_eq!(plan_member_c([c(Available)]), ["main: c vol-c create"]);
    for state in [Creating, Deleting, Deleted, Error] {
        let problem = "Only volumes that are `available` or `in-use` can be snapshotted";
        assert_eq!(
            plan_member_c([c(state)]),
            [format!(
                "main: c vol-c nothing: volume vol-c is `{state}`. {problem}"
            )]
        );
    }
    for state in [Deleting, Deleted] {
        let successor = Volume::for_member("c").with_id("vol-c2");
        assert_eq!(
            plan_member_c([c(state).with_tag("k8s.io/etcd/main", "c/a,c,z"), successor]),
            ["main: c vol-c2 create"]
        );
    }
}

#[test]
fn member_problem_pauses_pruning() {
    let points =
        ["2026-11-23T01:00:00Z", "2026-11-23T00:00:00Z"].map(|slot| point(slot, &[Completed; 3]));
    let plan = plan_scheduled(
        replace_member_c([]),
        points
            .iter()
            .flat_map(RecoveryPoint::to_ec2_snapshots)
            .collect(),
    );
    let prune = &plan.etcd_clusters[0].prune;
    assert_eq!(
        (prune.deletions.len(), &prune.points[1].reasons),
        (0, &[KeepReason::MemberFailed].into())
    );
}

#[test]
fn old_volumes_return_without_a_warning_only_if_all_do() {
    for (returned, warnings) in [(&["a", "b", "c"][..], 0), (&["b"], 1)] {
        let mut restored = point("2026-11-23T01:00:00Z", &[Completed; 3]);
        let mut volumes = Vec::new();
        for member in ["a", "b", "c"] {
            let id = format!("vol-new-{member}");
            restored = restored.with_volume(member, &id);
            let old = Volume::for_member(member);
            volumes.push(if returned.contains(&member) {
                old
            } else {
                old.with_id(&id)
            });
        }
        for snapshot in &mut restored.snapshots {
            Arc::make_mut(&mut snapshot.volume).source = SnapshotId::parse("snap-1").ok();
        }
        let points = [point("2026-11-23T00:00:00Z", &[Completed; 3]), restored];
        let snapshots = points.iter().flat_map(RecoveryPoint::to_ec2_snapshots);

        let plan = plan_scheduled(volumes, snapshots.collect());

        assert_eq!(plan.warnings.len(), warnings, "{:?}", plan.warnings);
    }
}

#[test]
fn replaced_volume_warns_until_backed_up() {
    let before = || point("2026-11-23T00:00:00Z", &[Completed; 3]);
    let after = || point("2026-11-23T01:00:00Z", &[Completed; 3]).with_volume("b", "vol-blank");
    for (points, warns) in [
        (vec![before()], true),
        (vec![before(), after()], false),
        (vec![before(), after().corrupt()], true),
    ] {
        let mut volumes = three_volumes();
        volumes[1] = Volume::for_member("b").with_id("vol-blank");
        let plan = plan_scheduled(
            volumes,
            points
                .iter()
                .flat_map(RecoveryPoint::to_ec2_snapshots)
                .collect(),
        );
        let expected = "VolumeReplaced: member b of main of k8s.example.com: volume vol-b was \
                        replaced by vol-blank. kops creates a blank volume when it finds none, so \
                        check that the new one has etcd's data. Recovery point \
                        2026-11-23T00:00:00Z is kept for 30 days";
        assert_eq!(
            render_warnings(&plan.warnings),
            if warns { vec![expected] } else { Vec::new() }
        );
        assert_eq!(
            plan.etcd_clusters[0].lost, None,
            "a volume older than the snapshots should not count as a blank replacement"
        );
    }
}
