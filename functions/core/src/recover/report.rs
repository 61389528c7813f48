//! The result of `recover`, with the steps that are left for this cluster.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};

use super::course::{Course, Job};
use super::nodes::Nodes;
use super::observed::{Instance, InstanceState, Observed, Settings};
use super::point::Points;
use super::undo_limits;
use crate::contract::advice::{Remedy, Shell, Step, Steps, Text, join};
use crate::contract::error::Refusal;
use crate::contract::objects;
use crate::contract::recover::{Answer, Change, EtcdClusterReport, Outcome, Recover, Way};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{Cluster, EtcdCluster, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claimants;
use crate::model::kops::spec::larger_in_spec;
use crate::model::kops::terraform;
use crate::model::point::lost::{Leftovers, join_empty};
use crate::model::recovery::record::{Entry, Mark, Record};
use crate::model::snapshot::Snapshot;
use crate::text;

/// The result of a request that was refused.
#[must_use]
pub fn refused(cluster: &Cluster, way: Way, refusals: Vec<Refusal>) -> Answer {
    Answer {
        outcome: Outcome::Refused,
        cluster: cluster.to_string(),
        way,
        id: None,
        began: None,
        ended: None,
        loses_since: None,
        etcd_clusters: Vec::new(),
        groups: Vec::new(),
        stops_nodes: false,
        down_seconds: None,
        refusals,
        stopped: None,
        warnings: Vec::new(),
        next_steps: Steps::default(),
    }
}

pub(super) fn planned(
    observed: &Observed,
    record: &Record,
    (has_begun, touches_nodes): (bool, bool),
    mut warnings: Vec<Warning>,
) -> Answer {
    if !has_begun {
        warnings.extend(undo_limits::before(observed, record));
    }
    let answer = about(Outcome::Planned, observed, record);
    Answer {
        id: answer.id.filter(|_| has_begun || record.way() == Way::Back),
        began: answer.began.filter(|_| has_begun),
        groups: answer
            .groups
            .into_iter()
            .filter(|_| touches_nodes && !record.has(Mark::Started))
            .collect(),
        warnings,
        ..answer
    }
}

/// Why a run has stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stop {
    /// Why it gave up.
    pub why: Text,
    /// Why it could not give the groups their sizes back, if it tried that.
    pub nodes_stay_down: Option<Text>,
}

/// The result of a run that stopped on the way.
#[must_use]
pub fn stopped(
    observed: &Observed,
    job: &Job,
    stop: Stop,
    settings: &Settings,
    now: Timestamp,
) -> Answer {
    let (records, cluster) = (observed.records(), &observed.cluster);
    let Some(record) = records.iter().find(|record| record.id == job.id) else {
        return Answer {
            outcome: Outcome::Stopped,
            stopped: Some(stop.why),
            ..refused(cluster, job.way, Vec::new())
        };
    };
    let is_automatic =
        job.way == Way::Forward && record.undo.as_ref().is_some_and(|undo| undo.automatic);
    let next_steps = if is_automatic && record.has(Mark::Proven) {
        // Without a time, the command would take a point that is taken meanwhile, of the very data
        // that are to go.
        let at = record.intent.at.or(record
            .intent
            .etcd
            .values()
            .map(|restored| restored.point)
            .max());
        let anew = Recover {
            again: false,
            ..record.again(at)
        };
        let withdrawn =
            Step::new("So the recovery was withdrawn. The members have kept their old volumes");
        let begin_anew = Step::new(text!["When the cause is corrected, ", anew]);
        [withdrawn]
            .into_iter()
            .chain(after_withdrawal(observed, record))
            .chain([begin_anew])
            .collect()
    } else {
        let course = Course {
            observed,
            record,
            job,
            settings,
            now,
        };
        state_of_the_nodes(course, stop.nodes_stay_down)
            .into_iter()
            .chain(ways_on(course))
            .collect()
    };
    Answer {
        stopped: Some(stop.why),
        way: job.way,
        next_steps,
        ..about(Outcome::Stopped, observed, record)
    }
}

/// What has become of the nodes, if a run has stopped between their termination and their start.
fn state_of_the_nodes(course: Course<'_>, why_down: Option<Text>) -> Option<Step> {
    let record = course.record;
    let has_stopped = record.has(Mark::Down)
        || (record.has_come_to_the_nodes() && course.volumes().are_as_found());
    if !has_stopped || record.has(Mark::Started) || record.has(Mark::Ended) {
        return None;
    }
    if !course.nodes().are_kept_down() {
        let running = Text::from(
            "The groups have their sizes, so the other control-plane nodes run, or start again",
        );
        let is_between_stages = record.when(Way::Forward, Mark::Started).is_some()
            && record.when(Way::Forward, Mark::Quorum).is_none()
            && record.entries().any(|entry| entry.stage > 1);
        let no_quorum = text![
            "But only the first stage has its volumes, so etcd may have no quorum until you go on"
        ];
        return Some(Step::new(
            running.and(is_between_stages.then_some(no_quorum)),
        ));
    }
    if let Some(why) = why_down {
        return Some(Step::new(text![
            "The control-plane nodes stay down, because ",
            why
        ]));
    }
    Some(Step::new(
        "The control-plane nodes stay down until you go on",
    ))
}

/// The commands that can follow a stop. The usual one comes last, and ends the screen.
fn ways_on(course: Course<'_>) -> Vec<Step> {
    let Course {
        observed,
        record,
        job,
        ..
    } = course;
    let (cluster, volumes) = (&observed.cluster, &observed.volumes);
    let is_open = !record.has(Mark::Ended) || job.way != record.way();
    let is_forward = record.way() == Way::Forward && job.way == Way::Forward;
    let mut steps = Vec::new();
    if let Some(again) = other_data(course) {
        steps.push(text![
            "To restore other data, if etcd cannot start on these volumes, ",
            again
        ]);
    }
    if is_forward && is_open && !record.has(Mark::Proven) && record.can_be_undone(volumes) {
        steps.push(text![
            "To take the recovery back, ",
            Recover::going(cluster, Way::Back)
        ]);
    }
    if is_open && record.contradiction(volumes).is_none() {
        steps.push(text![
            "To go on, from any machine, ",
            Recover::going(cluster, job.way.max(record.way()))
        ]);
    } else if record.stuck(volumes).is_none() {
        steps.push(text!["To begin anew, ", Remedy::again()]);
    }
    steps.into_iter().map(Step::new).collect()
}

/// The recovery that may help if a run in this direction gets etcd no leader.
fn other_data(course: Course<'_>) -> Option<Recover> {
    let Course {
        observed,
        record,
        job,
        ..
    } = course;
    if record.stuck(&observed.volumes).is_some() {
        return (job.way == Way::Back).then(|| record.again(record.point()));
    }
    if !record.has(Mark::Started) || record.has(Mark::Quorum) || record.has(Mark::Ended) {
        return None;
    }
    // Other data do not help against a launch that fails, or a probe that is slow.
    if !course.health().finds_no_leader() {
        return None;
    }
    if record.way() == Way::Back {
        return Some(record.again(None));
    }
    let before = record
        .point()?
        .checked_sub(SignedDuration::from_secs(1))
        .ok();
    let has_one = |name| {
        Points::of(observed, &observed.snapshots, name)
            .up_to(before)
            .next()
            .is_some()
    };
    record
        .intent
        .etcd
        .keys()
        .all(has_one)
        .then(|| record.again(before))
}

/// What is left to do after an undo that has started no etcd on other volumes.
fn after_withdrawal(observed: &Observed, record: &Record) -> Vec<Step> {
    let unused = unused(observed, record);
    if !record.has_come_to_the_nodes() {
        return Vec::from_iter(unused);
    }
    let mut steps = Vec::new();
    let groups = Nodes { observed, record }.report();
    let at_zero: Vec<&String> = groups
        .iter()
        .filter(|one| one.runs_etcd && one.starts == 0)
        .map(|one| &one.group)
        .collect();
    if !at_zero.is_empty() {
        steps.push(Step::new(format!(
            "These groups were found at 0, and stay at 0: {}",
            join(at_zero)
        )));
    }
    if groups.iter().any(|one| one.runs_etcd && one.starts > 0) {
        steps.push(Step::new(
            "The groups have their sizes back. New nodes need some minutes, and each gets its \
             volume when the old node has ended. Nobody has seen etcd run again yet: check \
             `kubectl get nodes`",
        ));
    }
    steps.extend(unused);
    steps
}

/// The result of a recovery or an undo that has ended.
#[must_use]
pub fn ended(observed: &Observed, record: &Record) -> Answer {
    let (outcome, next_steps) = match &record.undo {
        Some(undo) if !undo.returns || !record.has(Mark::Started) => (
            Outcome::Withdrawn,
            after_withdrawal(observed, record).into_iter().collect(),
        ),
        Some(_) => (Outcome::Undone, steps(observed, record)),
        None => (Outcome::Recovered, steps(observed, record)),
    };
    let warnings = undo_limits::earlier(observed, record)
        .filter(|_| outcome == Outcome::Undone)
        .into_iter()
        .collect();
    Answer {
        warnings,
        next_steps,
        ..about(outcome, observed, record)
    }
}

/// The same for a run that came after the end.
#[must_use]
pub fn repeated(observed: &Observed, record: &Record) -> Answer {
    let mut answer = ended(observed, record);
    let message = "this had ended before you ran the command. Nothing was changed now";
    answer
        .warnings
        .insert(0, Warning::new(WarningType::AlreadyEnded, message));
    answer
}

fn about(outcome: Outcome, observed: &Observed, record: &Record) -> Answer {
    let when = |mark| record.when(record.way(), mark);
    let names: BTreeSet<EtcdCluster> = observed
        .with_volumes()
        .into_iter()
        .chain(record.intent.etcd.keys().cloned())
        .collect();
    let mut etcd_clusters: Vec<_> = names
        .iter()
        .map(|name| etcd_cluster(observed, record, name))
        .collect();
    etcd_clusters.sort_by_key(|one| (one.change, one.etcd_cluster != "main"));
    Answer {
        outcome,
        id: Some(record.id.to_string()),
        began: Some(record.began()),
        ended: when(Mark::Ended),
        loses_since: record
            .when(Way::Forward, Mark::Started)
            .filter(|_| record.way() == Way::Back),
        etcd_clusters,
        groups: Nodes { observed, record }.report(),
        down_seconds: when(Mark::Quorum)
            .zip(when(Mark::Down))
            .map(|(up, down)| up.duration_since(down).as_secs().max(0)),
        ..refused(&record.cluster, record.way(), Vec::new())
    }
}

fn etcd_cluster(observed: &Observed, record: &Record, name: &EtcdCluster) -> EtcdClusterReport {
    let (restored, entries) = (record.intent.etcd.get(name), record.entries_of(name));
    let (change, members, volumes) = match restored.map(|restored| &restored.survivors) {
        Some(Some(survivors)) => (Change::Restore, entries.len(), survivors.len()),
        Some(None) => (
            Change::RollBack,
            entries.len(),
            entries
                .iter()
                .filter(|entry| entry.old.iter().any(|id| observed.volume(id).is_some()))
                .count(),
        ),
        None => (
            Change::Restart,
            observed.members(name).len(),
            observed.live(name).count(),
        ),
    };
    let proven = record.marks.get(&(record.way(), Mark::Proven));
    let member = |one: &String| {
        Some(
            one.strip_prefix(name.as_str())?
                .strip_prefix('/')?
                .to_owned(),
        )
    };
    EtcdClusterReport {
        etcd_cluster: name.to_string(),
        change,
        recovery_point: restored.map(|restored| restored.point),
        members,
        volumes,
        has_old_quorum: !record.without_old_quorum(&observed.volumes).contains(&name),
        unproven: proven.map(|proven| proven.but.iter().filter_map(member).collect()),
        new_volumes: entries
            .iter()
            .filter_map(|entry| entry.new)
            .map(ToString::to_string)
            .collect(),
        old_volumes: entries
            .iter()
            .flat_map(|entry| entry.old)
            .map(ToString::to_string)
            .collect(),
    }
}

/// The most important step comes last, and ends the screen.
fn steps(observed: &Observed, record: &Record) -> Steps {
    let is_forward = record.way() == Way::Forward;
    let larger = record.intent.etcd.iter().filter(|_| is_forward);
    let larger = larger
        .filter_map(|(name, restored)| Some(larger_in_spec(&observed.id_of(name), restored.size?)));
    let steps = unused(observed, record)
        .into_iter()
        .chain(survivors(observed, record).filter(|_| is_forward));
    let steps = steps.chain(larger).chain([terraform(observed, record)]);
    steps
        .chain(unstartable(observed, record))
        .chain(workers(observed, record))
        .collect()
}

/// The restored members that etcd-manager cannot start. The others have elected a leader without
/// them, so their logs may have entries that the leader does not know. If they started now, they
/// could hang, or hold other data (docs/restore.md#two-stages).
fn unstartable(observed: &Observed, record: &Record) -> Vec<Step> {
    let mut steps = Vec::new();
    let Some(proven) = record
        .marks
        .get(&(Way::Forward, Mark::Proven))
        .filter(|_| record.undo.is_none())
    else {
        return steps;
    };
    for Entry {
        lineage, snapshot, ..
    } in record.entries()
    {
        let is_unproven = proven
            .but
            .contains(&format!("{}/{}", lineage.etcd_cluster.name, lineage.member));
        if is_unproven
            && observed
                .position(snapshot)
                .is_some_and(|position| !position.can_start)
        {
            let members = [lineage.member.clone()].into();
            let leftovers =
                Leftovers::of(&observed.volumes, &lineage.etcd_cluster, &members, |_| true);
            steps.push(Step::new(text![
                format!(
                    "Replace member {} of {}, which cannot start. Do not repair its files: its \
                     log may not fit the others' any more. ",
                    lineage.member, lineage.etcd_cluster.name
                ),
                Text::join(join_empty(1, &leftovers, Some(&record.cluster)), ". "),
            ]));
        }
    }
    steps
}

/// The volumes that no member uses any more.
fn unused(observed: &Observed, record: &Record) -> Option<Step> {
    let retired: Vec<&VolumeId> = record
        .volumes()
        .filter(|id| observed.volume(id).is_some_and(Volume::is_retired))
        .collect();
    let may_undo = record.way() == Way::Forward && record.has_old_quorum(&observed.volumes);
    let when = if may_undo {
        "When you no longer want --undo"
    } else {
        "When you no longer need their data"
    };
    (!retired.is_empty()).then(|| {
        Step::new(format!(
            "{when}, delete the retired volumes: {}",
            join(retired)
        ))
    })
}

fn survivors<'a>(observed: &'a Observed, record: &'a Record) -> impl Iterator<Item = Step> + 'a {
    let taken = observed
        .snapshots
        .iter()
        .filter_map(Snapshot::ours)
        .filter(|ours| ours.request == record.id.as_str());
    taken.map(|ours| {
        let read = objects::Event {
            mode: Some(objects::Mode::List),
            snapshot: Some(ours.id.to_string()),
            ..objects::Event::default()
        };
        Step::new(text![
            format!(
                "Member {} of {} had survived with newer data. Its snapshot stays for 30 days, \
                 and `export` can save it. To look into it, ",
                ours.lineage.member, ours.lineage.etcd_cluster.name
            ),
            Remedy::send(read),
        ])
    })
}

/// Terraform would give the retired volumes their tags back, or make blank ones.
fn terraform(observed: &Observed, record: &Record) -> Step {
    let entries: Vec<_> = record.entries().collect();
    let live = |entry: &Entry<'_>| claimants(&observed.volumes, &entry.lineage).next();
    let learns = terraform::learns(
        entries
            .iter()
            .filter_map(|entry| Some((entry.lineage.clone(), live(entry)?.id.as_str()))),
    );
    if entries
        .iter()
        .filter_map(live)
        .any(|volume| terraform::is_named_in(&volume.tags))
    {
        return Step::new(text!["Terraform's state has other volumes. ", learns]);
    }
    Step::new(
        "If Terraform manages this cluster, its state must learn the volumes. --verbose shows how",
    )
    .with(learns)
}

/// etcd's revisions go back, so a client that watches from a later one misses changes
/// (kubernetes#107457). A kubelet registers only when it starts, so a node that the data do not
/// know stays unknown, and stops a rolling update.
fn workers(observed: &Observed, record: &Record) -> Vec<Step> {
    let cluster = &record.cluster;
    // Only the API servers watch `events`.
    let Some(point) = record
        .intent
        .etcd
        .iter()
        .filter(|(name, _)| name.as_str() != "events")
        .map(|(_, one)| one.point)
        .min()
    else {
        return Vec::new();
    };
    let known_until: Timestamp = record
        .when(Way::Forward, Mark::Down)
        .filter(|_| record.way() == Way::Back)
        .unwrap_or(point);
    let is_worker = |one: &Instance| {
        observed.groups.iter().any(|group| {
            one.group() == Some(&group.name) && group.tags.contains_key(tags::ROLE_NODE)
        })
    };
    let is_unknown = |one: &&Instance| {
        let is_younger = one.launched >= known_until
            && record
                .when(record.way(), Mark::Down)
                .is_some_and(|down| one.launched.as_second() <= down.as_second());
        one.state == InstanceState::Alive && is_younger && is_worker(one)
    };
    let unknown: Vec<_> = observed
        .instances
        .iter()
        .filter(is_unknown)
        .map(|one| &one.id)
        .collect();
    let unknown = (!unknown.is_empty()).then(|| {
        let terminate = Shell::terminate(unknown);
        Step::new(text![
            "Terminate the nodes that are younger than etcd's data. Kubernetes does not know \
             them, and their groups replace them: ",
            terminate
        ])
    });
    let roll = Shell::kops(
        "rolling-update",
        cluster,
        &["--instance-group-roles", "node", "--force", "--yes"],
    );
    let roll = Step::new(text![
        "Replace the worker nodes. They remember other revisions of etcd, and would miss changes: ",
        roll
    ]);
    unknown.into_iter().chain([roll]).collect()
}
