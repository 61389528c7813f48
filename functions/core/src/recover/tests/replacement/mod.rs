//! Tests of `replace_member`. The lost member is always b, and its first node is `i-b1`.

mod client_tokens;
mod events;
mod interruptions;
mod joining;
mod members;
mod nodes;
mod refusals;
mod second_failure;
mod warnings;

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Part, Tool};
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::findings::{EtcdId, Findings, Layout};
use etcd_backup_contract::point::Verdict;

use super::life::{EtcdSimulator, blank_disk, damage_leaf_page};
use super::simulation::replacement::SimulatedReplacement;
use super::simulation::{RecoverySimulation, ZoneFault, zone};
use crate::model::ec2::ids::{InstanceId, Member, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::VolumeState;
use crate::recover::replacement::ReplacementRequest;
use crate::recover::{InstanceState, Outcome, RecoveryPhase, Response};

const THREE: &[&str] = &["a", "b", "c"];
const FIVE: &[&str] = &["a", "b", "c", "d", "e"];
const OLD_VOLUME: &str = "vol-old-main-b";
const NEW_VOLUME: &str = "vol-empty1-main-b";
const KOPS_VOLUME: &str = "vol-kops-main-b";
const OLD_NODE: &str = "i-b1";

fn volume_id(id: &str) -> VolumeId {
    VolumeId::parse(id).unwrap()
}

fn node_id(id: &str) -> InstanceId {
    InstanceId::parse(id).unwrap()
}

fn request() -> ReplacementRequest {
    ReplacementRequest {
        member: Member::parse("b").unwrap(),
        etcd_clusters: BTreeSet::new(),
        dry_run: false,
    }
}

/// Returns a cluster that writes to `main` and `events`, and has one unverified recovery point.
fn healthy_cluster(members: &[&'static str]) -> RecoverySimulation {
    let names = ["main", "events"];
    let mut sim = RecoverySimulation::new(members, &names);
    let mut etcds = EtcdSimulator::default();
    for etcd in names {
        for (member, data) in members.iter().zip(etcds.new_etcd(members)) {
            *disk(&mut sim, &format!("vol-old-{etcd}-{member}")) = data;
        }
    }
    sim.etcds = Some(etcds);
    sim.latencies.boot = 45;
    // etcd-manager has mounted a volume on this node, so it does not look for another.
    sim.fail_to_attach.insert(node_id(OLD_NODE));
    sim.aws.snapshots.clear();
    sim.advance_seconds(60);
    sim.back_up();
    sim.advance_seconds(60);
    sim
}

/// Returns a cluster in which b's volume of `main` has been deleted.
fn lost_member(members: &[&'static str]) -> RecoverySimulation {
    let mut sim = healthy_cluster(members);
    sim.lose_volumes("main", &["b"]);
    sim
}

/// Returns three members, where etcd has crashed on b's volume of `main` and cannot start again.
fn damaged_member() -> RecoverySimulation {
    let mut sim = healthy_cluster(THREE);
    disk(&mut sim, OLD_VOLUME).verdict = Verdict::Corrupt;
    sim
}

fn disk<'a>(sim: &'a mut RecoverySimulation, volume: &str) -> &'a mut Findings {
    sim.disks.get_mut(&volume_id(volume)).unwrap()
}

fn etcds(sim: &mut RecoverySimulation) -> &mut EtcdSimulator {
    sim.etcds.as_mut().unwrap()
}

/// Stops etcd on a volume, without any sign of that in EC2.
fn hang(sim: &mut RecoverySimulation, volume: &str) {
    etcds(sim).hung.insert(volume_id(volume));
}

/// Changes the data of every original member of `main`.
fn change_main(sim: &mut RecoverySimulation, change: impl Fn(&mut Findings)) {
    for member in sim.members.clone() {
        change(disk(sim, &format!("vol-old-main-{member}")));
    }
}

fn remove_voter(sim: &mut RecoverySimulation, volume: &str) {
    let removed = disk(sim, volume).member_id.unwrap();
    change_main(sim, |data| {
        data.voters.as_mut().unwrap().retain(|id| *id != removed);
    });
}

fn queue_command(sim: &mut RecoverySimulation) {
    sim.store("events").control.commands.push("key".to_owned());
}

fn add_kops_volume(sim: &mut RecoverySimulation) {
    let mut volume = sim.kops_volume("kops", "main", "b");
    volume.created = sim.now;
    sim.disks.insert(volume.id.clone(), blank_disk());
    sim.aws.volumes.push(volume);
}

fn terminated_nodes(sim: &RecoverySimulation) -> Vec<&str> {
    let nodes = sim.aws.nodes.iter();
    nodes
        .filter(|node| node.state != InstanceState::Alive)
        .map(|node| node.id.as_str())
        .collect()
}

fn has_temp_snapshots(sim: &RecoverySimulation) -> bool {
    let mut snapshots = sim.aws.snapshots.iter();
    snapshots.any(|snapshot| snapshot.tags.contains_key(tags::TEMP_SNAPSHOT))
}

fn delete_volume(sim: &mut RecoverySimulation, id: &str) {
    sim.aws.volumes.retain(|volume| volume.id.as_str() != id);
}

/// Returns the position of the step that imports the new volume into Terraform's state.
fn import_step(response: &Response) -> Option<usize> {
    let is_import = |part: &Part| {
        let Part::Run(command) = part else {
            return false;
        };
        command.tool == Tool::Terraform && command.arguments.contains(&NEW_VOLUME.to_owned())
    };
    response
        .next_steps
        .iter()
        .position(|step| step.what.parts().any(is_import))
}

#[track_caller]
fn plan(sim: &mut RecoverySimulation) -> SimulatedReplacement {
    sim.plan_replacement(&request()).unwrap()
}

/// Plans a replacement, and runs it until its next action is the first of this phase.
fn run_until(sim: &mut RecoverySimulation, phase: RecoveryPhase) -> SimulatedReplacement {
    let mut replacement = plan(sim);
    loop {
        replacement.next_action(sim);
        if replacement.run.job.phase() == Some(phase) {
            return replacement;
        }
        assert_eq!(replacement.step(sim), None);
    }
}

#[track_caller]
fn assert_recovers(sim: &mut RecoverySimulation, mut replacement: SimulatedReplacement) {
    let outcome = replacement.finish(sim).outcome;
    assert_eq!(outcome, Outcome::Recovered, "{:#?}", replacement.run.log);
    let members = sim.members.len();
    assert_eq!(etcds(sim).serving["main"].len(), members);
    assert_eq!(sim.sizes(), vec![1; members]);
    assert!(!has_temp_snapshots(sim));
}

#[track_caller]
fn assert_replaced(sim: &mut RecoverySimulation) {
    let replacement = plan(sim);
    assert_recovers(sim, replacement);
}

#[track_caller]
fn assert_stops_without_changes(
    sim: &mut RecoverySimulation,
    mut replacement: SimulatedReplacement,
) {
    let before = sim.clone();
    let outcome = replacement.finish(sim).outcome;
    assert_eq!(outcome, Outcome::Stopped, "{:#?}", replacement.run.log);
    assert_unchanged(sim, &before);
}

#[track_caller]
fn assert_refused(sim: RecoverySimulation, kind: RefusalKind) {
    assert_request_refused(sim, &request(), kind);
}

#[track_caller]
fn assert_request_refused(
    mut sim: RecoverySimulation,
    request: &ReplacementRequest,
    kind: RefusalKind,
) {
    let before = sim.clone();
    let response = sim.replace_member(request);
    let kinds: Vec<_> = response
        .refusals
        .iter()
        .map(|refusal| refusal.kind)
        .collect();
    assert_eq!(kinds, [kind], "{response:?}");
    assert_eq!(
        response.next_steps.is_empty(),
        kind == RefusalKind::InvalidRequest
    );
    assert_unchanged(&sim, &before);
}

#[track_caller]
fn assert_unchanged(sim: &RecoverySimulation, before: &RecoverySimulation) {
    let volume_tags = |sim: &RecoverySimulation| -> Vec<_> {
        sim.aws
            .volumes
            .iter()
            .map(|volume| volume.tags.clone())
            .collect()
    };
    assert_eq!(volume_tags(sim), volume_tags(before));
    assert_eq!(terminated_nodes(sim), terminated_nodes(before));
    assert_eq!(sim.sizes(), before.sizes());
    assert!(!has_temp_snapshots(sim));
}
