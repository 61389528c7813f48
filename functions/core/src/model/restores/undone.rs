//! The operator's steps once etcd runs on its old volumes again. An undo's response has them, and so
//! does the status, for an operator who has lost that response.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Step, Text};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::checks::{StartedMembers, check_etcd};
use super::closing_steps::{REPEATED_FOR, resume_kops_step, validate_and_roll};
use super::volumes::member_from_tags;
use crate::model::ec2::commands;
use crate::model::ec2::ids::{Cluster, MemberRef, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::kops::terraform::{pre_apply_advice, reimport_commands, state_rm_command};
use crate::model::lineage::switches::undone_at;
use crate::model::members::MembershipHealth;
use crate::model::raft::etcdctl::EtcdctlVersion;
use crate::model::restore_tags::retirement::was_retired_from;

/// A member that an undo has taken off its restored volume.
pub(crate) struct UndoneMember<'a> {
    pub withdrawn: &'a Volume,
    pub undone_at: Timestamp,
    /// The older volume that the member uses again.
    pub old: &'a Volume,
}

/// Returns the members whose steps after an undo may still be open.
pub(crate) fn recently_undone<'a>(
    health: &MembershipHealth<'a>,
    now: Timestamp,
) -> Vec<UndoneMember<'a>> {
    let id = &health.etcd_cluster;
    let mut undone = Vec::new();
    for (member, old) in &health.member_list.volumes {
        let later = health.signals.volumes.iter().filter(|volume| {
            volume.created > old.created
                && !volume.is_deleting_or_deleted()
                && was_retired_from(volume, id)
                && member_from_tags(&volume.tags, id).as_deref() == Some(member.as_str())
        });
        let withdrawn = later.filter_map(|volume| Some((undone_at(volume)?.time(), volume)));
        if let Some((undone_at, withdrawn)) = withdrawn.max_by_key(|(time, _)| *time)
            && now.duration_since(undone_at) < REPEATED_FOR
        {
            undone.push(UndoneMember {
                withdrawn,
                undone_at,
                old,
            });
        }
    }
    undone
}

/// Names the etcd clusters that stay on restored volumes, given the events that would undo that.
pub(crate) fn describe_left_out(undos: &[Event]) -> Option<Text> {
    if undos.is_empty() {
        return None;
    }
    let names = etcd_clusters(undos.iter().map(Event::part_name));
    Some(text!["This does not undo the restore of {names}"])
}

pub(crate) fn other_parts_step(undos: Vec<Event>) -> Option<Step> {
    Some(Step::new(text![
        describe_left_out(&undos)?,
        ". Unless you want to keep or finish that restore, start no node before you ",
        Remedy::send(Event::join(undos)?)
    ]))
}

/// Returns the steps that follow the start of the nodes.
pub(crate) fn steps_after_start(
    cluster: &Cluster,
    etcdctl: EtcdctlVersion,
    started: &[StartedMembers],
    revert_members: Vec<Step>,
    revert_imports: Step,
) -> Vec<Step> {
    let replace_workers = Step::new(text![
        "If etcd ran on the restored volumes, replace the worker nodes. They have cached revisions \
         that no longer apply. ",
        validate_and_roll(cluster, commands::replace_workers(cluster))
    ]);
    let check = Step::new(check_etcd(etcdctl, started));
    let resume_kops = resume_kops_step(cluster, &BTreeSet::new());
    if revert_members.is_empty() {
        return vec![check, revert_imports, resume_kops, replace_workers];
    }
    // etcd may have no quorum until kops has given the returning members their nodes.
    let mut steps = revert_members;
    steps.extend([revert_imports, resume_kops, check, replace_workers]);
    steps
}

/// Returns the step for operators who have put the restored volumes into Terraform's state, given
/// each member's old volume.
pub(crate) fn revert_imports_step<'m>(
    members: impl Iterator<Item = (&'m MemberRef, Option<&'m VolumeId>)>,
) -> Step {
    let mut commands = Vec::new();
    for (member_ref, old) in members {
        match old {
            Some(old) => commands.extend(reimport_commands(member_ref, old.as_str())),
            None => commands.push(state_rm_command(member_ref)),
        }
    }
    Step::new("If you imported the restored volumes into Terraform's state, revert that")
        .with_details(pre_apply_advice(commands.into_iter()))
}
