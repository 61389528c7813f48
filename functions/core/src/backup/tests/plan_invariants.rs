//! Property tests for the invariants of a whole backup plan, using random histories of several etcd
//! clusters.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use proptest::prelude::*;

use super::super::{BackupPlan, BackupRunRequest, plan};
use super::histories::{RunInput, run_inputs};
use super::plans::{SLOT, deleted_ids};
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::fixtures::{MEMBERS, etcd_cluster, managed_snapshot};
use crate::model::inventory::listing::Ec2Listing;
use crate::model::point::retention::RetentionPolicy;
use crate::model::point::retention::tests::policies::policies;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::{Snapshot, SnapshotState};

/// One etcd cluster's volumes, managed snapshots and snapshot copies.
#[derive(Debug, Clone)]
struct EtcdClusterResources {
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
    copies: Vec<Snapshot>,
    etcd_cluster: EtcdClusterId,
}

/// Generates one etcd cluster with its own history and IDs.
fn cluster_resources(
    cluster: &'static str,
    name: &'static str,
) -> impl Strategy<Value = EtcdClusterResources> {
    let state = prop_oneof![8 => Just(VolumeState::InUse), 1 => Just(VolumeState::Available),
        1 => Just(VolumeState::Error), 1 => Just(VolumeState::Deleting)];
    let volumes = prop::collection::vec(prop::option::weighted(0.9, state), MEMBERS.len());
    (run_inputs(), volumes).prop_map(move |(RunInput { points, .. }, states)| {
        let etcd_cluster = etcd_cluster(cluster, name);
        let snapshots = points.into_iter().flat_map(|point| point.snapshots);
        let snapshots: Vec<Snapshot> = snapshots
            .map(|snapshot| snapshot.with_etcd_cluster(&etcd_cluster).to_ec2_snapshot())
            .collect();
        let volume = |(member, state): (&str, Option<VolumeState>)| {
            Some(
                Volume::for_member(member)
                    .with_etcd_cluster(&etcd_cluster)
                    .with_state(state?),
            )
        };
        EtcdClusterResources {
            volumes: MEMBERS.into_iter().zip(states).filter_map(volume).collect(),
            copies: snapshots.iter().cloned().map(Snapshot::into_copy).collect(),
            snapshots,
            etcd_cluster,
        }
    })
}

fn three_clusters() -> impl Strategy<Value = Vec<EtcdClusterResources>> {
    (
        cluster_resources("one", "main"),
        cluster_resources("one", "events"),
        cluster_resources("two", "main"),
    )
        .prop_map(|(main, events, two)| vec![main, events, two])
}

fn to_listing(clusters: &[EtcdClusterResources]) -> Ec2Listing {
    Ec2Listing {
        volumes: clusters
            .iter()
            .flat_map(|cluster| cluster.volumes.clone())
            .collect(),
        snapshots: clusters
            .iter()
            .flat_map(|cluster| [&cluster.snapshots[..], &cluster.copies].concat())
            .collect(),
        ..Ec2Listing::default()
    }
}

/// Generates requests scoped to all clusters, one cluster, or the etcd clusters of one name.
fn requests() -> impl Strategy<Value = BackupRunRequest> {
    let run = || BackupRunRequest::scheduled(SLOT);
    prop_oneof![
        Just(run()),
        Just(run().with_clusters(&["one"])),
        Just(
            run()
                .with_clusters(&["one", "two"])
                .with_etcd_cluster("main")
        ),
        Just(run().with_etcd_cluster("events")),
    ]
}

fn now(hours: i64) -> Timestamp {
    "2026-11-23T02:00:09Z".parse::<Timestamp>().expect("a time") + SignedDuration::from_hours(hours)
}

/// Plans a run at the test's base time.
fn plan_now(
    listing: Ec2Listing,
    request: &BackupRunRequest,
    policy: RetentionPolicy,
) -> BackupPlan {
    plan(
        listing,
        request,
        &BackupSettings::from_policy(policy),
        now(0),
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn only_managed_snapshots_in_scope_are_deleted(
        clusters in three_clusters(), request in requests(), policy in policies(),
    ) {
        let in_scope = clusters.iter().filter(|cluster| request.scope.contains(&cluster.etcd_cluster));
        let managed: BTreeSet<SnapshotId> = in_scope.flat_map(|item| &item.snapshots).map(|item| item.id.clone()).collect();
        prop_assert!(deleted_ids(&plan_now(to_listing(&clusters), &request, policy)).is_subset(&managed));
    }

    #[test]
    fn cluster_with_problem_or_no_volumes_is_not_pruned(
        clusters in three_clusters(), request in requests(), policy in policies(),
    ) {
        for planned in plan_now(to_listing(&clusters), &request, policy).etcd_clusters {
            let cluster = clusters.iter().find(|cluster| cluster.etcd_cluster == planned.etcd_cluster);
            let volumes = &cluster.expect("a listed etcd cluster").volumes;
            let usable = volumes.iter().filter(|volume| volume.state.can_be_snapshotted()).count();
            let has_finding = planned.members.iter().any(|member| member.problem.is_some());
            if usable < MEMBERS.len() {
                prop_assert_eq!(planned.prune.deletions, []);
                prop_assert!(planned.members.is_empty() || has_finding);
            } else {
                prop_assert!(!has_finding);
            }
        }
    }

    #[test]
    fn other_clusters_and_copies_do_not_affect_deletions(clusters in three_clusters(), policy in policies()) {
        let deleted = |clusters: &[EtcdClusterResources]| deleted_ids(&plan_now(to_listing(clusters), &BackupRunRequest::scheduled(SLOT), policy));
        let together = deleted(&clusters);
        let alone = clusters.into_iter().flat_map(|cluster| deleted(&[EtcdClusterResources { copies: Vec::new(), ..cluster }]));
        prop_assert_eq!(together, alone.collect::<BTreeSet<_>>());
    }

    #[test]
    fn clock_changes_never_add_deletions(
        clusters in three_clusters(), request in requests(), policy in policies(), hours in 0..200_000_i64,
    ) {
        let listing = to_listing(&clusters);
        let deleted_at = |hours| deleted_ids(&plan(listing.clone(), &request, &BackupSettings::from_policy(policy), now(hours)));
        // Years after every point.
        let later = 100_000;
        prop_assert_eq!(deleted_at(later + hours), deleted_at(later));
        // With a clock that was set back, points are in the future. Then fewer snapshots are
        // deleted, never more.
        prop_assert!(deleted_at(later - hours).is_subset(&deleted_at(later)));
    }

    #[test]
    fn future_dated_point_blocks_pruning(clusters in three_clusters(), policy in policies()) {
        let mut listing = to_listing(&clusters);
        let future_snapshots = || MEMBERS.map(|member| managed_snapshot("2096-11-23T02:00:00Z", member, SnapshotState::Completed));
        let future_snapshots = clusters.iter().flat_map(|cluster| future_snapshots().map(|future| future.with_etcd_cluster(&cluster.etcd_cluster)));
        listing.snapshots.extend(future_snapshots.map(|future| future.to_ec2_snapshot().started_at(SLOT)));
        prop_assert_eq!(deleted_ids(&plan_now(listing, &BackupRunRequest::scheduled(SLOT), policy)), BTreeSet::new());
    }

    #[test]
    fn disabled_pruning_deletes_nothing(
        clusters in three_clusters(), request in requests(), policy in policies(), by_setting: bool,
    ) {
        let settings = BackupSettings { prune: !by_setting, ..BackupSettings::from_policy(policy) };
        let request = BackupRunRequest { prune: by_setting, ..request };
        prop_assert_eq!(deleted_ids(&plan(to_listing(&clusters), &request, &settings, now(0))), BTreeSet::new());
    }

    #[test]
    fn plan_is_independent_of_listing_order(clusters in three_clusters(), policy in policies()) {
        let listed = to_listing(&clusters);
        let mut reversed = listed.clone();
        reversed.volumes.reverse();
        reversed.snapshots.trusted.reverse();
        let [forward, backward] = [listed, reversed].map(|listed| plan_now(listed, &BackupRunRequest::scheduled(SLOT), policy));
        prop_assert_eq!(forward.etcd_clusters.len(), backward.etcd_clusters.len());
        for (forward, backward) in forward.etcd_clusters.iter().zip(&backward.etcd_clusters) {
            prop_assert_eq!(&forward.members, &backward.members);
            prop_assert_eq!(&forward.prune.points, &backward.prune.points);
        }
        prop_assert_eq!(deleted_ids(&forward), deleted_ids(&backward));
    }
}
