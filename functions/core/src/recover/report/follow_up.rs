//! The operator's follow-up steps after a recovery or undo.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Step, Text, join};
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::recover::Way;
use etcd_backup_contract::{objects, text};

use super::newer_backups::newer_backup_steps;
use super::workers::worker_replacement_steps;
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, Member, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claiming_volumes;
use crate::model::kops::spec::{increased_size, update_volume_size_step};
use crate::model::kops::terraform;
use crate::model::members::replacement::{ManualReplacement, MemberResources};
use crate::model::members::{SharedNodes, replace_member_offer};
use crate::model::raft::etcdctl::EtcdctlVersion;
use crate::model::raft::findings::verdict_tag;
use crate::model::raft::verdict::common_layout;
use crate::model::recovery::record::{RecordedMember, RecoveryRecord};
use crate::recover::nodes::ControlPlaneView;
use crate::recover::observed::ObservedCluster;
use crate::recover::survivors::snapshots::{self as survivors, RevisionComparison};

/// Returns the follow-up steps after etcd has restarted on different volumes, most urgent first.
pub(super) fn steps_after_restart(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
) -> Vec<Step> {
    let is_recovery = record.direction() == Way::Forward;
    let mut steps = Vec::new();
    let mut terraform = Some(terraform_step(observed, record));
    if is_recovery {
        steps.extend(spec_resize_steps(observed, record));
        steps.extend(unstartable_member_steps(observed, record));
        steps.extend(excluded_member_steps(observed, record));
        // The steps above may run Terraform, so its state must be updated first.
        if !steps.is_empty() {
            steps.splice(0..0, terraform.take());
        }
        steps.splice(0..0, second_recovery_step(observed, record));
        steps.extend(newer_backup_steps(observed, record));
    }
    // A rolling update needs a healthy control plane, and must come after all steps that change
    // etcd's data.
    steps.extend(worker_replacement_steps(observed, record));
    steps.extend(terraform);
    if is_recovery {
        steps.extend(survivor_inspection_steps(observed, record));
    }
    steps.extend(volume_cleanup_step(observed, record));
    steps
}

/// Returns the follow-up steps after an undo that did not restart etcd on different volumes.
pub(super) fn steps_after_withdrawal(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
) -> Vec<Step> {
    let mut steps = Vec::new();
    if record.may_have_stopped_nodes() {
        steps.extend(group_status_steps(observed, record));
    }
    steps.extend(volume_cleanup_step(observed, record));
    steps
}

/// Returns the step for the etcd clusters that this recovery has left without quorum.
fn second_recovery_step(observed: &ObservedCluster, record: &RecoveryRecord) -> Option<Step> {
    let mut lost = observed.assess_live_clusters();
    lost.retain(|it| {
        it.needs_recovery() && !record.intent.etcd.contains_key(&it.etcd_cluster.name)
    });
    if lost.is_empty() {
        return None;
    }
    let names = etcd_clusters(lost.iter().map(|it| &it.etcd_cluster.name));
    Some(Step::new(text![
        "To recover {names} too, ",
        commands::recover(&observed.cluster)
    ]))
}

fn group_status_steps(observed: &ObservedCluster, record: &RecoveryRecord) -> Vec<Step> {
    let groups = ControlPlaneView { observed, record }.report();
    let (at_zero, running): (Vec<_>, Vec<_>) = groups
        .iter()
        .filter(|group| group.runs_etcd)
        .partition(|group| group.starts == 0);
    let mut steps = Vec::new();
    if !at_zero.is_empty() {
        let names = join(at_zero.iter().map(|group| &group.group));
        steps.push(Step::new(text![
            "These Auto Scaling groups had size 0 before, and stay at 0: {names}"
        ]));
    }
    if !running.is_empty() {
        steps.push(Step::new(
            "The Auto Scaling groups have their original sizes again. New nodes take a few \
             minutes, and each attaches its volume once the old node has terminated. This run has \
             not checked that etcd is running: check `kubectl get nodes`",
        ));
    }
    steps
}

/// Returns a step asking the operator to delete the retired volumes, since this tool never deletes
/// volumes.
fn volume_cleanup_step(observed: &ObservedCluster, record: &RecoveryRecord) -> Option<Step> {
    let leftovers = record
        .intent
        .etcd
        .keys()
        .flat_map(|name| observed.leftover_volumes(record, name));
    let retired: Vec<&VolumeId> = record
        .volumes()
        .chain(leftovers)
        .filter(|id| observed.volume(id).is_some_and(Volume::is_retired))
        .collect();
    if retired.is_empty() {
        return None;
    }
    let needed_for_undo =
        record.direction() == Way::Forward && record.has_old_quorum(&observed.volumes);
    let when = if needed_for_undo {
        "When you are sure that you will not need an undo"
    } else {
        "When you no longer need their data"
    };
    Some(Step::new(format!(
        "{when}, delete the retired volumes: {}",
        join(retired)
    )))
}

/// One step for each snapshot that the recovery took of a surviving member.
fn survivor_inspection_steps(observed: &ObservedCluster, record: &RecoveryRecord) -> Vec<Step> {
    let mut steps = Vec::new();
    for snapshot in survivors::unrestored_snapshots(observed, record) {
        let list = objects::Event {
            mode: Some(objects::Mode::List),
            snapshot: Some(snapshot.id.to_string()),
            ..objects::Event::default()
        };
        let member = &snapshot.member_ref.member;
        let name = &snapshot.member_ref.etcd_cluster.name;
        let outcome = match survivors::revisions(observed, record, &snapshot) {
            Some(RevisionComparison { survivor, point }) if survivor <= point => {
                steps.push(Step::new(format!(
                    "Member {member} of {name} survived, but its database has nothing that the \
                     recovery point lacks: it is at revision {survivor}, and the point at {point}"
                )));
                continue;
            }
            Some(RevisionComparison { survivor, point }) => {
                format!(" with newer data: it is at revision {survivor}, and the point at {point}")
            }
            None => ", and may have newer data".to_owned(),
        };
        steps.push(Step::new(text![
            "Member {member} of {name} survived{outcome}. Its snapshot is kept for 30 days, and \
             `export` can save that data. To see the objects in it, ",
            Remedy::send(list),
        ]));
    }
    steps
}

/// One step for each etcd cluster whose new volumes are larger than its old ones.
fn spec_resize_steps(observed: &ObservedCluster, record: &RecoveryRecord) -> Vec<Step> {
    let mut steps = Vec::new();
    for (name, restored) in &record.intent.etcd {
        let id = observed.etcd_cluster_id(name);
        let backups = &observed.snapshots.classified().trusted;
        let size = restored
            .size
            .max(increased_size(&id, &observed.volumes, backups));
        steps.extend(size.map(|size| update_volume_size_step(&id, size)));
    }
    steps
}

/// Returns the step that updates the Terraform state. Without it, Terraform would retag the retired
/// volumes or create blank ones.
fn terraform_step(observed: &ObservedCluster, record: &RecoveryRecord) -> Step {
    let mut volumes = Vec::new();
    let mut is_managed = false;
    for RecordedMember { member_ref, .. } in record.members() {
        let live = claiming_volumes(&observed.volumes, &member_ref).next();
        if let Some(volume) = live {
            is_managed |= terraform::is_terraform_managed(&volume.tags);
            volumes.push((member_ref, volume.id.as_str()));
        }
    }
    let commands = terraform::import_advice(volumes.into_iter());
    if is_managed {
        return Step::new(text![
            "The Terraform state still refers to the previous volumes. ",
            commands
        ]);
    }
    Step::new("If Terraform manages this cluster, import the volumes into its state")
        .with_details(commands)
}

/// Returns a replacement step for each restored member that etcd-manager cannot start. The others
/// elected a leader without it, so its log may have entries that the leader lacks. Starting it now
/// could make it hang or diverge (docs/restore.md#two-stage-restores).
fn unstartable_member_steps(observed: &ObservedCluster, record: &RecoveryRecord) -> Vec<Step> {
    let unconfirmed = record.unconfirmed_members().unwrap_or_default();
    let mut steps = Vec::new();
    for RecordedMember {
        member_ref,
        snapshot,
        ..
    } in record.members()
    {
        let member = &member_ref.member;
        let name = &member_ref.etcd_cluster.name;
        let is_unconfirmed = unconfirmed
            .iter()
            .any(|unconfirmed| unconfirmed.etcd_cluster == *name && unconfirmed.member == *member);
        let cannot_start = observed
            .position(snapshot)
            .is_some_and(|position| !position.can_start);
        if !is_unconfirmed || !cannot_start {
            continue;
        }
        let members = [member.clone()].into();
        let remains = MemberResources::from_volumes(
            &observed.volumes,
            &member_ref.etcd_cluster,
            &members,
            |_| true,
        );
        steps.push(Step::new(text![
            "Replace member {member} of {name}, which cannot start. Do not repair its files: its \
             log may no longer match the other members' logs. ",
            replacement_instructions(
                observed,
                record,
                &member_ref.etcd_cluster,
                &members,
                &remains
            ),
        ]));
    }
    steps
}

/// Returns a replacement step for each etcd cluster with lost members that were not restored.
fn excluded_member_steps(observed: &ObservedCluster, record: &RecoveryRecord) -> Vec<Step> {
    let mut steps = Vec::new();
    for (name, restored) in &record.intent.etcd {
        let members: BTreeSet<Member> = restored.excluded_members().cloned().collect();
        if members.is_empty() {
            continue;
        }
        let names = join(&members);
        let remains = MemberResources::from_volumes(
            &observed.volumes,
            &observed.etcd_cluster_id(name),
            &members,
            |_| false,
        );
        let instructions = replacement_instructions(
            observed,
            record,
            &observed.etcd_cluster_id(name),
            &members,
            &remains,
        );
        steps.push(Step::new(text![
            "Replace {names} of {name}, which did not get a volume. ",
            instructions
        ]));
    }
    steps
}

fn replacement_instructions(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
    etcd_cluster: &EtcdClusterId,
    members: &BTreeSet<Member>,
    resources: &MemberResources,
) -> Text {
    let verdicts: Vec<_> = record
        .members()
        .into_iter()
        .filter(|member| member.member_ref.etcd_cluster == *etcd_cluster)
        .filter_map(|member| observed.findings.get(member.snapshot))
        .map(|findings| verdict_tag(findings, record.started_at()))
        .collect();
    let layout = common_layout(verdicts.iter().cloned().map(Some));
    let replacement = ManualReplacement {
        etcd_cluster,
        members,
        resources,
        etcdctl: EtcdctlVersion::from_verdicts(verdicts),
    };
    let (target, all) = (
        observed.assess_members(&etcd_cluster.name),
        observed.assess_live_clusters(),
    );
    let (mut steps, prerequisite) =
        SharedNodes::new(&target, &all).steps_or_wait(replacement.steps());
    if let [member] = Vec::from_iter(members)[..]
        && prerequisite.is_none()
        && layout == Some(Layout::EtcdManager)
        && replacement.etcdctl == EtcdctlVersion::Current
    {
        let offer = replace_member_offer(&etcd_cluster.cluster, member);
        steps.insert(0, text![offer, ". The manual steps follow"]);
    }
    Text::from_steps(steps)
}
