//! The advice about etcd-manager's backups that are newer than the recovered data.

use etcd_backup_contract::advice::{self, Part, Remedy, Tool};
use etcd_backup_contract::export::Maker;
use etcd_backup_contract::field;
use etcd_backup_contract::warning::WarningType;

use super::super::{RecoveryRequest, Response};
use super::operator::rollback_request;
use super::simulation::RecoverySimulation;
use super::survivors::{SURVIVOR, at, delete_volumes, with_survivor_c};
use super::timeouts::response_text;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::store::contents::{StoreContents, StoredBackup};

impl RecoverySimulation {
    /// Fills the store with etcd-manager backups at these times.
    fn set_backups(&mut self, times: &[&str]) {
        let backup = |clock: &&str| StoredBackup {
            name: format!("{}-000001", at(clock)),
            taken_at: Some(at(clock)),
            creator: Maker::EtcdManager,
            bytes: 1,
            is_complete: true,
        };
        let store = StoreContents {
            backups: times.iter().map(backup).collect(),
            ..StoreContents::default()
        };
        let main = EtcdCluster::parse("main").unwrap();
        self.aws.backups.insert(main, Ok(store));
    }
}

/// Creates a cluster in which the given members of these etcd clusters are lost. The survivors'
/// last write is at 02:10, and each store has a backup from 02:25.
fn with_lost_members(etcd_clusters: &[&str], lost: &[&str], version: &str) -> RecoverySimulation {
    let mut sim = RecoverySimulation::new(&["a", "b", "c"], etcd_clusters);
    let (minor_version, _) = version.rsplit_once('.').unwrap();
    for findings in sim
        .disks
        .values_mut()
        .chain(sim.snapshot_contents.values_mut())
    {
        findings.etcd_version = Some(minor_version.to_owned());
    }
    sim.last_write = "2026-11-23T02:10:00Z".parse().ok();
    let store = StoreContents {
        backups: vec![StoredBackup {
            name: "2026-11-23T02:25:00Z-000001".to_owned(),
            taken_at: "2026-11-23T02:25:00Z".parse().ok(),
            creator: Maker::EtcdManager,
            bytes: 1,
            is_complete: true,
        }],
        ..StoreContents::default()
    };
    for etcd in etcd_clusters {
        sim.write_spec(etcd, version);
        sim.lose_volumes(etcd, lost);
        let name = EtcdCluster::parse(etcd).unwrap();
        sim.aws.backups.insert(name, Ok(store.clone()));
    }
    sim
}

fn parts(response: &Response) -> impl Iterator<Item = &Part> {
    response
        .next_steps
        .iter()
        .flat_map(|step| step.what.parts())
}

/// Lists the function requests and AWS commands in the response's next steps, in order.
fn advised_actions(response: &Response) -> Vec<String> {
    let describe = |part: &Part| match part {
        Part::Do(Remedy::Send(request)) => match &**request {
            advice::Request::Export(plan) => Some(format!("plan {}", plan.etcd_cluster.as_ref()?)),
            other => Some(other.function().to_owned()),
        },
        Part::Run(command) if command.tool == Tool::Aws => Some(command.to_string()),
        _ => None,
    };
    parts(response).filter_map(describe).collect()
}

/// While etcd is healthy, etcd-manager reads the commands only when it becomes the leader (`run` in
/// its `pkg/controller/controller.go`, and `ControlRefreshInterval` in `cmd/etcd-manager/main.go`).
#[test]
fn restore_plans_precede_backup_without_terminating_nodes() {
    let mut sim = with_lost_members(&["events", "main"], &["a", "b", "c"], "3.5.30");
    assert_eq!(
        advised_actions(&sim.recover(&RecoveryRequest::default())),
        ["plan events", "plan main", "backup"]
    );
}

/// etcd-manager makes a backup whenever a member answers `MemberList` (`updateClusterState` and
/// `run` in its `pkg/controller/controller.go`). That call needs a quorum only since etcd 3.5
/// (etcd#11639).
#[test]
fn later_backup_implies_stale_survivor_since_etcd_3_5() {
    for (version, lost, is_advised) in [
        ("3.5.30", &["a", "b"][..], true),
        ("3.4.13", &["a", "b", "c"], true),
        ("3.4.13", &["a", "b"], false),
    ] {
        let mut sim = with_lost_members(&["main"], lost, version);
        let warnings = sim
            .expect_proposal(&RecoveryRequest::default())
            .response
            .warnings;
        let response = sim.recover(&RecoveryRequest::default());
        let warns = warnings
            .iter()
            .any(|warning| warning.kind == WarningType::NewerBackup);
        let is_reported = response.etcd_clusters[0].newer_backup.is_some();
        let has_steps = !advised_actions(&response).is_empty();
        assert_eq!(
            [warns, is_reported, has_steps],
            [is_advised; 3],
            "{version} without {lost:?}"
        );
    }
}

#[test]
fn export_advice_depends_on_etcd_version() {
    let flag = Part::Field(
        field!(export.allow_unknown_etcd_manager)
            .as_str()
            .to_owned(),
    );
    for (version, has_plan, mentions_flag) in [
        ("3.5.30", true, false),
        ("3.5.16", true, true),
        ("3.6.11", true, true),
        ("3.3.10", false, false),
    ] {
        let response = with_lost_members(&["main"], &["a", "b", "c"], version)
            .recover(&RecoveryRequest::default());
        assert!(
            response.etcd_clusters[0].newer_backup.is_some(),
            "{version}"
        );
        assert_eq!(
            advised_actions(&response).contains(&"plan main".to_owned()),
            has_plan,
            "{version}"
        );
        assert_eq!(
            parts(&response).any(|part| *part == flag),
            mentions_flag,
            "{version}"
        );
    }
}

/// A restarted etcd-manager thins out its backups (`pkg/backupcontroller/cleanup.go`).
#[test]
fn deleted_backup_is_offered_only_if_copied() {
    for is_copied in [true, false] {
        let mut sim = with_lost_members(&["main"], &["a", "b", "c"], "3.5.30");
        let proposal = sim.expect_proposal(&RecoveryRequest::default());
        let Some(Part::Run(copy)) = proposal.response.warnings[0].message.parts().last() else {
            panic!("{:?}", proposal.response.warnings);
        };
        let copy_name = copy.arguments[4].rsplit('/').nth(1).unwrap().to_owned();
        let mut run = sim.confirm(&proposal);
        let store = sim.aws.backups.values_mut().flatten().next().unwrap();
        store.backups[0].name.clone_from(&copy_name);
        store.backups.retain(|_| is_copied);

        let response = run.finish(&mut sim);
        let offered = parts(&response).find_map(|part| match part {
            Part::Do(Remedy::Send(request)) if let advice::Request::Export(plan) = &**request => {
                plan.backup.clone()
            }
            _ => None,
        });
        assert_eq!(offered, is_copied.then_some(copy_name));
    }
}

#[test]
fn total_loss_reports_last_backup_before_blank_volumes() {
    let mut sim = RecoverySimulation::with_three_members();
    sim.lose_volumes("main", &["a", "b", "c"]);
    for member in ["a", "b", "c"] {
        sim.create_blank_volume(member);
    }
    sim.advance_minutes(20);
    sim.set_backups(&["01:55", "02:10", "02:25", "02:40"]);
    let proposed = sim.expect_proposal(&RecoveryRequest::default()).response;
    let name = "2026-11-23T02:25:00Z-000001";
    assert_eq!(
        proposed.etcd_clusters[0].newer_backup.as_deref(),
        Some(name)
    );
    assert!(response_text(&proposed).contains("would save 25 min of writes"));
    let output = response_text(&sim.recover(&RecoveryRequest::default()));
    assert!(output.contains(name), "{output}");
}

#[test]
fn older_or_discarded_backup_is_not_reported() {
    let mut sim = RecoverySimulation::with_three_members();
    assert!(sim.recover(&rollback_request()).is_success());
    delete_volumes(
        &mut sim,
        &["vol-new-main-a", "vol-new-main-b", "vol-new-main-c"],
    );
    delete_volumes(&mut sim, &["vol-old-main-a", "vol-old-main-b", SURVIVOR]);
    sim.advance_minutes(20);
    for (times, is_reported) in [
        (&["01:55", "02:25"][..], false),
        (&["02:25", "02:45"], true),
    ] {
        sim.set_backups(times);
        let response = sim.expect_proposal(&RecoveryRequest::default()).response;
        assert_eq!(
            response.etcd_clusters[0].newer_backup.is_some(),
            is_reported,
            "{times:?}"
        );
    }
}

#[test]
fn backup_newer_than_survivor_requires_worker_replacement() {
    let mut sim = with_survivor_c();
    sim.last_write = Some(at("02:10"));
    sim.set_backups(&["02:25"]);
    let output = response_text(&sim.expect_proposal(&RecoveryRequest::default()).response);
    assert!(output.contains("had probably fallen behind"), "{output}");
    let output = response_text(&sim.recover(&RecoveryRequest::default()));
    assert!(
        output.contains("Replace the worker nodes. They have cached"),
        "{output}"
    );
}
