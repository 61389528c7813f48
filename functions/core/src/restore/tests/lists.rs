//! Tests for the `list` response.

use super::SnapshotState::{Completed, Error, Pending};
use super::*;
use crate::model::inventory::list::{ListOptions, list_points};
use crate::model::inventory::listing::Ec2Listing;
use crate::model::raft::verdict::Verdict;

fn all_clusters() -> Scope {
    Scope {
        clusters: ClusterSet::ALL,
        etcd_cluster: None,
    }
}

fn run_list(snapshots: &[Snapshot], scope: &Scope, limit: usize) -> ListResult {
    list_with_volumes(&[], snapshots, scope, limit)
}

fn list_with_volumes(
    volumes: &[Volume],
    snapshots: &[Snapshot],
    scope: &Scope,
    limit: usize,
) -> ListResult {
    let listing = Ec2Listing {
        snapshots: snapshots.iter().collect(),
        volumes: volumes.to_vec(),
        ..Ec2Listing::default()
    };
    let max_skew = SignedDuration::from_secs(5);
    list_points(
        listing,
        ListOptions {
            scope,
            limit,
            max_skew,
        },
        now(),
    )
}

/// Formats one line per point, for example `main 2026-… complete a:completed b:missing`.
fn describe_points(result: &ListResult) -> Vec<String> {
    let line = |point: &ListedPoint| {
        let members = point
            .members
            .iter()
            .map(|member| format!(" {}:{}", member.member, member.state));
        let header = format!(
            "{} {} {}",
            point.etcd_cluster, point.recovery_point, point.state
        );
        members.fold(header, |line, member| line + &member)
    };
    result.recovery_points.iter().map(line).collect()
}

#[test]
fn points_in_any_state_are_listed_newest_first() {
    let mut all = point(OLDER_SLOT, &[Completed, Pending, Completed]).to_ec2_snapshots();
    all.extend(point("2026-11-23T00:00:00Z", &[Completed, Error]).to_ec2_snapshots());
    all.extend(snapshots());
    let expected = [
        "main 2026-11-23T02:00:00Z complete a:completed b:completed c:completed",
        "main 2026-11-23T01:00:00Z pending a:completed b:pending c:completed",
        "main 2026-11-23T00:00:00Z partial a:completed b:error c:missing",
    ];
    assert_eq!(
        describe_points(&run_list(&all, &all_clusters(), 10)),
        expected
    );
    assert_eq!(
        describe_points(&run_list(&all, &all_clusters(), 2)),
        expected[..2]
    );
}

#[test]
fn point_shows_age_skew_pin_and_verdict() {
    let mut all = point(SLOT, &[Completed; 3])
        .with_skew_ms(5_001)
        .pinned()
        .to_ec2_snapshots();
    let result = run_list(&all, &all_clusters(), 10);
    let entry = &result.recovery_points[0];
    assert_eq!(
        (entry.age_seconds, entry.skew_ms, entry.skewed, entry.pinned),
        (1_800, Some(5_001), true, true)
    );
    assert_eq!(entry.verified, None);
    let a = &entry.members[0];
    assert_eq!((a.volume.as_deref(), a.size_gib), (Some("vol-a"), Some(20)));
    all = all
        .into_iter()
        .map(|snapshot| snapshot.with_tag(tags::VERIFIED, "ok at=then"))
        .collect();
    let result = run_list(&all, &all_clusters(), 10);
    assert_eq!(
        result.recovery_points[0].verified, None,
        "a verdict without a Raft position should not count"
    );
    assert_eq!(
        result.recovery_points[0].members[2].verified.as_deref(),
        Some("ok at=then"),
        "the verdict tag should be listed unchanged"
    );
    let verified = verified_point().to_ec2_snapshots();
    assert_eq!(
        run_list(&verified, &all_clusters(), 10).recovery_points[0].verified,
        Some(Verdict::Ok)
    );
    let small = run_list(
        &point(SLOT, &[Completed; 3])
            .with_skew_ms(5_000)
            .to_ec2_snapshots(),
        &all_clusters(),
        10,
    );
    assert!(!small.recovery_points[0].skewed);
}

#[test]
fn only_managed_snapshots_in_scope_are_listed() {
    let mut all = snapshots();
    all.extend(snapshots().into_iter().map(Snapshot::into_copy));
    all.push(Snapshot {
        description: String::new(),
        ..snapshots().remove(0).without_tag(tags::RECOVERY_POINT)
    });
    assert_eq!(run_list(&all, &all_clusters(), 10).recovery_points.len(), 1);
    let events = Scope {
        etcd_cluster: EtcdCluster::parse("events").ok(),
        ..all_clusters()
    };
    assert_eq!(run_list(&all, &events, 10).recovery_points, []);
    let other = Cluster::parse("other.example.com").expect("a cluster");
    let result = run_list(
        &all,
        &Scope {
            clusters: ClusterSet::listed([other].into()),
            ..all_clusters()
        },
        10,
    );
    assert_eq!(result.recovery_points, []);
    let expected = "other.example.com has no recovery points in this account and region";
    assert!(
        has_warning(&result.warnings, WarningType::NotFound, expected),
        "{:?}",
        result.warnings
    );
}

#[test]
fn empty_list_explains_why_points_are_missing() {
    let tagged: Vec<Snapshot> = snapshots()
        .into_iter()
        .map(|snapshot| snapshot.with_tag(tags::CLUSTER, "x"))
        .collect();
    let message = run_list(&tagged, &all_clusters(), 10)
        .warnings
        .remove(0)
        .message;
    let reason = "main of k8s.example.com has no recovery points in this account and region. Some \
               snapshots are ignored";
    assert!(message.starts_with(reason), "{message:?}");
    let capital = Scope {
        etcd_cluster: EtcdCluster::parse("Main").ok(),
        ..all_clusters()
    };
    let warnings = run_list(&snapshots(), &capital, 10).warnings;
    assert!(
        has_warning(
            &warnings,
            WarningType::NotFound,
            r#"send the event with `"etcd_cluster": "main"`"#
        ),
        "{warnings:?}"
    );
    assert_eq!(
        run_list(&snapshots(), &all_clusters(), 10).warnings,
        [],
        "a complete listing should have no warnings"
    );
    let untrusted = [snapshots().remove(0).with_tag(tags::SNAPSHOT_MEMBER, "a")];
    let result = run_list(&untrusted, &all_clusters(), 10);
    assert_eq!(result.recovery_points, []);
    assert!(has_warning(
        &result.warnings,
        WarningType::SnapshotDoubtful,
        "is ignored and is not deleted"
    ));
}

#[test]
fn restore_id_from_tags_is_sanitized() {
    let volume = new_volume("a", "`\n\u{202e}run now: \"x\"");
    let result = list_with_volumes(&[volume], &snapshots(), &all_clusters(), 10);
    let expected = "main of k8s.example.com: restore '??run now: 'x' is not finished: ";
    assert!(
        has_warning(&result.warnings, WarningType::RestoreUnderWay, expected),
        "{:?}",
        result.warnings
    );
}

#[test]
fn list_warns_when_latest_data_was_replaced() {
    let mut all = point(SLOT, &[Completed; 3])
        .with_etcd_state("c2", 12)
        .to_ec2_snapshots();
    all.extend(
        point(OLDER_SLOT, &[Completed; 3])
            .with_etcd_state("c1", 500)
            .to_ec2_snapshots(),
    );
    let emptied = run_list(&all, &all_clusters(), 1);
    assert!(
        has_warning(
            &emptied.warnings,
            WarningType::DataReplaced,
            "cluster id c2 instead of c1"
        ),
        "{emptied:?}"
    );
}
