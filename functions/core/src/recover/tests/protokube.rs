//! Conditions under which a recovery does not require etcd-manager's marker.

use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::export::Maker;
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::point::Verdict;
use jiff::SignedDuration;

use super::operator::{rollback_request, undo_request};
use super::simulation::{FIRST_POINT, RecoverySimulation};
use crate::model::ec2::ids::EtcdCluster;
use crate::model::snapshot::SnapshotState;
use crate::model::store::contents::{StoreContents, StoredBackup, UnreadableStore};
use crate::recover::{ProposalOutcome, RecoveryRequest};

/// A cluster whose volumes have protokube's layout, and whose stores are empty.
fn protokube_cluster() -> RecoverySimulation {
    let mut sim = RecoverySimulation::new(&["a", "b", "c"], &["events", "main"]);
    for disk in sim
        .disks
        .values_mut()
        .chain(sim.snapshot_contents.values_mut())
    {
        disk.layout = Some(Layout::Protokube);
    }
    sim.clear_stores();
    sim
}

fn events_backups(sim: &mut RecoverySimulation) -> &mut Result<StoreContents, UnreadableStore> {
    let events = EtcdCluster::parse("events").unwrap();
    sim.aws.backups.get_mut(&events).unwrap()
}

fn add_backup(sim: &mut RecoverySimulation, creator: Maker) {
    let store = events_backups(sim).as_mut().unwrap();
    store.backups.push(StoredBackup {
        name: FIRST_POINT.to_owned(),
        taken_at: None,
        creator,
        bytes: 1,
        is_complete: true,
    });
}

fn back_up_with_layout(sim: &mut RecoverySimulation, layout: Option<Layout>) {
    for disk in sim.disks.values_mut() {
        disk.layout = layout;
    }
    sim.back_up();
}

fn rollback_to_first_point() -> RecoveryRequest {
    RecoveryRequest {
        at: Some(FIRST_POINT.parse().unwrap()),
        ..rollback_request()
    }
}

fn is_store_refusal(proposed: &ProposalOutcome) -> bool {
    let ProposalOutcome::Refused(refusals) = proposed else {
        return false;
    };
    refusals
        .iter()
        .any(|refusal| refusal.kind == RefusalKind::StoreNotEtcdManagers)
}

#[test]
fn store_with_only_exports_needs_no_marker() {
    let mut sim = protokube_cluster();
    add_backup(&mut sim, Maker::EtcdVolumeBackup);
    for request in [rollback_request(), undo_request()] {
        let response = sim.recover(&request);
        assert!(response.is_success(), "{response:#?}");
    }
}

#[test]
fn newest_snapshots_determine_layout_without_store() {
    let mut sim = protokube_cluster();
    sim.aws.stores.clear();
    let request = RecoveryRequest {
        lacks_store: true,
        ..rollback_to_first_point()
    };
    let mut migrated = sim.clone();
    back_up_with_layout(&mut migrated, Some(Layout::EtcdManager));
    migrated.advance_minutes(30);

    back_up_with_layout(&mut sim, None);
    assert!(matches!(sim.propose(&request), ProposalOutcome::Ready(_)));
    back_up_with_layout(&mut migrated, None);
    assert!(is_store_refusal(&migrated.propose(&request)));
}

#[test]
fn marker_is_required_unless_protokube_is_certain() {
    let traces: [fn(&mut RecoverySimulation); 8] = [
        |sim| {
            for disk in sim.disks.values_mut() {
                disk.verdict = Verdict::Unsupported;
            }
            back_up_with_layout(sim, None);
        },
        |sim| back_up_with_layout(sim, Some(Layout::EtcdManager)),
        |sim| sim.store("events").spec_written = FIRST_POINT.parse().ok(),
        |sim| {
            sim.store("events").control.commands.push("key".to_owned());
        },
        |sim| sim.store("events").control.has_created_marker = true,
        |sim| add_backup(sim, Maker::EtcdManager),
        |sim| *events_backups(sim) = Err(UnreadableStore::new("denied")),
        |sim| {
            sim.aws
                .snapshots
                .retain(|snapshot| !snapshot.id.as_str().contains("events"));
        },
    ];
    for (index, add_trace) in traces.into_iter().enumerate() {
        let mut sim = protokube_cluster();
        add_trace(&mut sim);
        let proposed = sim.propose(&rollback_to_first_point());
        assert!(is_store_refusal(&proposed), "{index}: {proposed:#?}");
    }
}

#[test]
fn pending_point_blocks_only_new_recovery() {
    let create_pending_point = |sim: &mut RecoverySimulation| {
        let earlier = sim.aws.snapshots.len();
        sim.back_up();
        for snapshot in &mut sim.aws.snapshots[earlier..] {
            snapshot.state = SnapshotState::Pending;
        }
    };
    let mut sim = protokube_cluster();
    let mut started = sim.clone();
    let earlier = RecoveryRequest {
        at: Some(sim.now),
        ..rollback_request()
    };
    sim.now += SignedDuration::from_mins(1);
    create_pending_point(&mut sim);
    let ProposalOutcome::Refused(refusals) = sim.propose(&earlier) else {
        panic!("expected a refusal")
    };
    assert_eq!(refusals[0].kind, RefusalKind::SnapshotNotCompleted);

    started.run_until(&rollback_request(), "record recover-down");
    create_pending_point(&mut started);
    let response = started.recover(&rollback_request());
    assert!(response.is_success(), "{response:#?}");
}
