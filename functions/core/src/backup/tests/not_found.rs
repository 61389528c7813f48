//! Tests for etcd clusters whose volumes are gone, and for names that match nothing.

use etcd_backup_contract::warning::WarningType;

use super::super::{BackupPlan, BackupRunRequest};
use super::plans::{NOW, SLOT, deleted_ids, describe_plan, plan_request, three_volumes};
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::ec2::warning::render_warnings;
use crate::model::fixtures::point;
use crate::model::point::retention::KeepReason;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::Completed;

/// Exactly seven days before the run. An etcd cluster with no later snapshot is no longer reported
/// as missing.
const SEVEN_DAYS_AGO: &str = "2026-11-16T02:00:40Z";
/// One second after `SEVEN_DAYS_AGO`.
const WITHIN_SEVEN_DAYS: &str = "2026-11-16T02:00:41Z";

/// Returns one request for all clusters, and one for a cluster listed in `CLUSTERS`.
fn requests() -> [BackupRunRequest; 2] {
    [
        BackupRunRequest::scheduled(SLOT),
        BackupRunRequest::scheduled(SLOT).with_clusters(&["k8s.example.com"]),
    ]
}

/// Returns the snapshots of two points, only one of which the policy would keep.
fn points_up_to(newest: &str) -> Vec<Snapshot> {
    [newest, "2026-11-01T00:00:00Z"]
        .iter()
        .flat_map(|slot| point(slot, &[Completed; 3]).to_ec2_snapshots())
        .collect()
}

#[test]
fn missing_volumes_fail_for_seven_days_or_while_configured() {
    assert_eq!(NOW, "2026-11-23T02:00:40Z");
    let gone = "this etcd cluster has recovery points, but no volumes. Check their tags, and \
                the region";
    let all_fail = ["a", "b", "c"].map(|member| format!("main: {member} - nothing: {gone}"));
    let deleted_warning =
        "NotFound: main of k8s.example.com has no volumes any more; its recovery points are kept";
    let [everything, named] = requests();
    for (request, newest, members, warnings) in [
        (&everything, WITHIN_SEVEN_DAYS, &all_fail[..], &[][..]),
        (&everything, SEVEN_DAYS_AGO, &[], &[deleted_warning]),
        (&named, SEVEN_DAYS_AGO, &all_fail, &[]),
    ] {
        let plan = plan_request(request, Vec::new(), points_up_to(newest));
        assert_eq!(describe_plan(&plan), members);
        assert_eq!(render_warnings(&plan.warnings), warnings);
        assert_eq!(plan.not_found, []);
        assert!(deleted_ids(&plan).is_empty());
        assert!(
            plan.etcd_clusters[0].prune.points[1]
                .reasons
                .contains(&KeepReason::MemberFailed)
        );
    }
}

#[test]
fn broken_cluster_does_not_affect_others() {
    let other = Volume::for_member("a")
        .with_tag(tags::CLUSTER, "other")
        .with_tag("k8s.io/etcd/main", "a/a");
    let lines = describe_plan(&plan_request(
        &BackupRunRequest::scheduled(SLOT),
        vec![other],
        points_up_to("2026-11-23T01:00:00Z"),
    ));
    assert_eq!(
        (lines.len(), lines[3].as_str()),
        (4, "main: a vol-a create")
    );
}

/// Returns the not-found warnings for a request when only `main` of `k8s.example.com` has volumes.
fn not_found_warnings(request: &BackupRunRequest) -> Vec<String> {
    render_warnings(&plan_request(request, three_volumes(), Vec::new()).not_found)
}

#[test]
fn requested_etcd_cluster_must_exist_in_some_cluster() {
    let manual = || BackupRunRequest::manual("1").with_etcd_cluster("mian");
    for (request, suffix) in [
        (manual(), ""),
        (
            manual().with_clusters(&["k8s.example.com"]),
            " of k8s.example.com",
        ),
        (
            manual().with_clusters(&["gone", "k8s.example.com"]),
            " of gone, k8s.example.com",
        ),
    ] {
        let expected = format!(
            "NotFound: there are no volumes for etcd cluster mian{suffix}. Use the name from the \
             `k8s.io/etcd/<name>` tag. A similar name exists. If you meant that, send the event \
             with `"
        );
        assert!(
            matches!(&not_found_warnings(&request)[..], [warning] if warning.starts_with(&expected)),
            "{:?}",
            not_found_warnings(&request)
        );
        assert!(not_found_warnings(&request.with_etcd_cluster("main")).is_empty());
    }
}

#[test]
fn misspelled_cluster_name_gets_suggestion() {
    let warnings =
        not_found_warnings(&BackupRunRequest::scheduled(SLOT).with_clusters(&["K8s.example.com."]));
    assert!(
        warnings[0].contains(r#"send the event with `"cluster": "k8s.example.com"`"#),
        "{warnings:?}"
    );
}

#[test]
fn account_without_etcd_volumes_warns() {
    let plan = plan_request(&BackupRunRequest::scheduled(SLOT), Vec::new(), Vec::new());
    assert_eq!((plan.etcd_clusters.len(), plan.not_found.len()), (0, 0));
    let expected = "NotFound: no volume has both a `KubernetesCluster` tag and a \
                    `k8s.io/etcd/<name>` tag: there is nothing to back up";
    assert_eq!(render_warnings(&plan.warnings), [expected]);
}

/// Returns a point's snapshots with a kops tag added, as a tag-copying policy would do.
fn with_kops_tags(slot: &str) -> Vec<Snapshot> {
    let snapshots = point(slot, &[Completed; 3]).to_ec2_snapshots().into_iter();
    snapshots
        .map(|snapshot| snapshot.with_tag(tags::CLUSTER, "k8s.example.com"))
        .collect()
}

/// Plans a run, and returns the error, if any, and the warnings about ignored snapshots.
fn ignored_snapshot_messages(
    request: &BackupRunRequest,
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
) -> (Option<String>, Vec<String>) {
    let BackupPlan {
        etcd_clusters,
        not_found,
        warnings,
        ..
    } = plan_request(request, volumes, snapshots);
    assert_eq!(not_found, []);
    let cause = etcd_clusters
        .into_iter()
        .find_map(|cluster| cluster.ignored_snapshots_error);
    let warnings = warnings
        .into_iter()
        .filter(|warning| warning.kind == WarningType::NotFound);
    (
        cause.map(|cause| cause.to_string()),
        warnings
            .map(|warning| warning.message.to_string())
            .collect(),
    )
}

#[test]
fn only_ignored_snapshots_left_fails_for_seven_days() {
    let [everything, named] = requests();
    // Snapshot copies are often kept in a region where the cluster never ran, so finding only
    // copies fails the run only if the request names the cluster.
    let copies = || {
        points_up_to(WITHIN_SEVEN_DAYS)
            .into_iter()
            .map(Snapshot::into_copy)
            .collect()
    };
    for (request, snapshots, fails) in [
        (&everything, with_kops_tags(WITHIN_SEVEN_DAYS), true),
        (&everything, with_kops_tags(SEVEN_DAYS_AGO), false),
        (&everything, copies(), false),
        (&named, with_kops_tags(SEVEN_DAYS_AGO), true),
        (&named, copies(), true),
    ] {
        let (cause, warnings) = ignored_snapshot_messages(request, Vec::new(), snapshots);
        let [warning] = &warnings[..] else {
            panic!("{warnings:?}")
        };
        let expected = if fails { Some(warning) } else { None };
        assert_eq!(cause.as_ref(), expected);
        let prefix = "main of k8s.example.com has no volumes and no recovery points. Some snapshots \
                    are ignored";
        assert!(warning.starts_with(prefix), "{warning}");
    }
}

#[test]
fn old_points_do_not_hide_newer_ignored_snapshots() {
    let snapshots = [
        points_up_to("2026-11-02T00:00:00Z"),
        with_kops_tags("2026-11-23T01:00:00Z"),
    ]
    .concat();
    let (cause, _) =
        ignored_snapshot_messages(&BackupRunRequest::scheduled(SLOT), Vec::new(), snapshots);
    assert!(
        cause
            .expect("the backup should fail")
            .contains("its recovery points are kept. Some snapshots are ignored")
    );
}

#[test]
fn long_removed_etcd_cluster_is_not_reported() {
    for (newest, is_reported) in [
        ("2026-11-02T00:00:00Z", false),
        ("2026-11-23T01:00:00Z", true),
    ] {
        let events_snapshots = with_kops_tags(newest).into_iter();
        let events_snapshots = events_snapshots
            .map(|snapshot| snapshot.with_backup_tags(&[(tags::SNAPSHOT_ETCD_CLUSTER, "events")]))
            .collect();
        let (cause, warnings) =
            ignored_snapshot_messages(&requests()[1], three_volumes(), events_snapshots);
        assert_eq!(
            (cause.is_some(), warnings.len()),
            (is_reported, usize::from(is_reported))
        );
    }
}
