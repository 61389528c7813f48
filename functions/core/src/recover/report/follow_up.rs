//! What is left for the operator to do after a recovery or an undo.

use jiff::Timestamp;

use crate::contract::advice::{Remedy, Shell, Step, Text, join};
use crate::contract::objects;
use crate::contract::recover::Way;
use crate::model::ec2::ids::{InstanceId, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claimants;
use crate::model::kops::spec::larger_in_spec;
use crate::model::kops::terraform;
use crate::model::point::lost::{Leftovers, join_empty};
use crate::model::recovery::record::{Milestone, Record, RecordedMember};
use crate::recover::nodes::ControlPlane;
use crate::recover::observed::Observed;
use crate::recover::observed::instances::{Instance, InstanceState};
use crate::recover::survivors::{self, Revisions};
use crate::text;

/// The etcd cluster that only the API servers watch.
const EVENTS: &str = "events";

/// The steps after etcd has started on other volumes. The most important one comes last, and ends
/// the screen.
pub(super) fn after_restart(observed: &Observed, record: &Record) -> Vec<Step> {
    let is_recovery = record.way() == Way::Forward;
    let mut steps = Vec::new();
    steps.extend(delete_retired_volumes(observed, record));
    if is_recovery {
        steps.extend(look_into_survivors(observed, record));
        steps.extend(enlarge_in_spec(observed, record));
    }
    steps.push(update_terraform(observed, record));
    if is_recovery {
        steps.extend(replace_unstartable_members(observed, record));
    }
    steps.extend(replace_workers(observed, record));
    steps
}

/// The steps after an undo that has started no etcd on other volumes.
pub(super) fn after_withdrawal(observed: &Observed, record: &Record) -> Vec<Step> {
    let mut steps = Vec::new();
    if record.has_come_to_the_nodes() {
        steps.extend(state_of_the_groups(observed, record));
    }
    steps.extend(delete_retired_volumes(observed, record));
    steps
}

fn state_of_the_groups(observed: &Observed, record: &Record) -> Vec<Step> {
    let groups = ControlPlane { observed, record }.report();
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
            "The Auto Scaling groups have their original sizes again. New nodes need some \
             minutes, and each gets its volume when the old node has ended. This run has not \
             checked that etcd runs again: check `kubectl get nodes`",
        ));
    }
    steps
}

/// This tool never deletes a volume.
fn delete_retired_volumes(observed: &Observed, record: &Record) -> Option<Step> {
    let retired: Vec<&VolumeId> = record
        .volumes()
        .filter(|id| observed.volume(id).is_some_and(Volume::is_retired))
        .collect();
    if retired.is_empty() {
        return None;
    }
    let undo_needs_them = record.way() == Way::Forward && record.has_old_quorum(&observed.volumes);
    let when = if undo_needs_them {
        "When you are sure that you will not need --undo"
    } else {
        "When you no longer need their data"
    };
    Some(Step::new(format!(
        "{when}, delete the retired volumes: {}",
        join(retired)
    )))
}

/// One step for each snapshot that the recovery took of a surviving member.
fn look_into_survivors(observed: &Observed, record: &Record) -> Vec<Step> {
    let mut steps = Vec::new();
    for snapshot in survivors::taken(observed, record) {
        let list = objects::Event {
            mode: Some(objects::Mode::List),
            snapshot: Some(snapshot.id.to_string()),
            ..objects::Event::default()
        };
        let member = &snapshot.lineage.member;
        let name = &snapshot.lineage.etcd_cluster.name;
        let outcome = match survivors::revisions(observed, record, &snapshot) {
            Some(Revisions { survivor, point }) if survivor <= point => {
                steps.push(Step::new(format!(
                    "Member {member} of {name} had survived, but its database has nothing that \
                     the recovery point lacks: it is at revision {survivor}, and the point at \
                     {point}"
                )));
                continue;
            }
            Some(Revisions { survivor, point }) => {
                format!(" with newer data: it is at revision {survivor}, and the point at {point}")
            }
            None => ", and may have newer data".to_owned(),
        };
        steps.push(Step::new(text![
            "Member {member} of {name} had survived{outcome}. Its snapshot is kept for 30 days, \
             and `export` can save those data. To see the objects in it, ",
            Remedy::send(list),
        ]));
    }
    steps
}

/// One step for each etcd cluster whose new volumes are larger than its old ones.
fn enlarge_in_spec(observed: &Observed, record: &Record) -> Vec<Step> {
    let mut steps = Vec::new();
    for (name, restored) in &record.intent.etcd {
        if let Some(size) = restored.size {
            steps.push(larger_in_spec(&observed.id_of(name), size));
        }
    }
    steps
}

/// Terraform would give the retired volumes their tags back, or make blank ones.
fn update_terraform(observed: &Observed, record: &Record) -> Step {
    let mut volumes = Vec::new();
    let mut is_managed = false;
    for RecordedMember { lineage, .. } in record.members() {
        let live = claimants(&observed.volumes, &lineage).next();
        if let Some(volume) = live {
            is_managed |= terraform::is_named_in(&volume.tags);
            volumes.push((lineage, volume.id.as_str()));
        }
    }
    let commands = terraform::learns(volumes.into_iter());
    if is_managed {
        return Step::new(text![
            "Terraform's state still names the previous volumes. ",
            commands
        ]);
    }
    Step::new(
        "If Terraform manages this cluster, import the volumes into its state. --verbose shows how",
    )
    .with(commands)
}

/// One step for each restored member that etcd-manager cannot start. The others have elected a
/// leader without it, so its log may have entries that the leader does not know. If it started now,
/// it could hang, or hold other data (docs/restore.md#two-stages).
fn replace_unstartable_members(observed: &Observed, record: &Record) -> Vec<Step> {
    let unproven = record.unproven().unwrap_or_default();
    let mut steps = Vec::new();
    for RecordedMember {
        lineage, snapshot, ..
    } in record.members()
    {
        let member = &lineage.member;
        let name = &lineage.etcd_cluster.name;
        let is_unproven = unproven
            .iter()
            .any(|unproven| unproven.etcd_cluster == *name && unproven.member == *member);
        let cannot_start = observed
            .position(snapshot)
            .is_some_and(|position| !position.can_start);
        if !is_unproven || !cannot_start {
            continue;
        }
        let members = [member.clone()].into();
        let leftovers = Leftovers::of(&observed.volumes, &lineage.etcd_cluster, &members, |_| true);
        steps.push(Step::new(text![
            "Replace member {member} of {name}, which cannot start. Do not repair its files: its \
             log may no longer fit the logs of the other members. ",
            Text::join(
                join_empty(members.len(), &leftovers, Some(&record.cluster)),
                ". "
            ),
        ]));
    }
    steps
}

/// etcd's revisions go back, so a client that watches from a later one misses changes
/// (kubernetes#107457).
fn replace_workers(observed: &Observed, record: &Record) -> Vec<Step> {
    let Some(known_until) = workers_known_until(record) else {
        return Vec::new();
    };
    let mut steps = Vec::new();
    let unknown = unknown_workers(observed, record, known_until);
    if !unknown.is_empty() {
        steps.push(Step::new(text![
            "Terminate the nodes that were launched after the time of the restored data. \
             Kubernetes does not know them, and their Auto Scaling groups replace them: ",
            Shell::terminate(unknown)
        ]));
    }
    let roll = Shell::kops(
        "rolling-update",
        &record.cluster,
        &["--instance-group-roles", "node", "--force", "--yes"],
    );
    steps.push(Step::new(text![
        "Replace the worker nodes. They remember etcd revisions that no longer apply, and would \
         miss changes: ",
        roll
    ]));
    steps
}

/// The time of the data on which etcd runs now. `None` if no etcd cluster that the workers watch
/// has gone back.
fn workers_known_until(record: &Record) -> Option<Timestamp> {
    let watched = record
        .intent
        .etcd
        .iter()
        .filter(|(name, _)| name.as_str() != EVENTS);
    let point = watched.map(|(_, restored)| restored.point).min()?;
    match record.way() {
        Way::Forward => Some(point),
        // The old volumes have all that was written until the recovery stopped the nodes.
        Way::Back => record.when(Way::Forward, Milestone::Down).or(Some(point)),
    }
}

/// The workers that have registered after that time, and before the API went down. A kubelet
/// registers only when it starts, so a node that the data do not know stays unknown, and stops a
/// rolling update.
fn unknown_workers<'o>(
    observed: &'o Observed,
    record: &Record,
    known_until: Timestamp,
) -> Vec<&'o InstanceId> {
    let Some(down) = record.when(record.way(), Milestone::Down) else {
        return Vec::new();
    };
    let is_worker = |instance: &Instance| {
        observed
            .groups
            .iter()
            .any(|group| instance.is_in(group) && group.tags.contains_key(tags::ROLE_NODE))
    };
    let is_unknown = |instance: &Instance| {
        instance.launched >= known_until && instance.launched.as_second() <= down.as_second()
    };
    observed
        .instances
        .iter()
        .filter(|instance| {
            instance.state == InstanceState::Alive && is_worker(instance) && is_unknown(instance)
        })
        .map(|instance| &instance.id)
        .collect()
}
