//! The probes by which survivors are judged. They are taken before the operator is asked, and so
//! belong to no record. A run that was killed leaves its probes to the next one.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::recover::{Recover, Way};
use etcd_backup_contract::text;
use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::ids::{EtcdCluster, SnapshotId, VolumeId};
use crate::model::ec2::tags;
use crate::model::recovery::record::Milestone;
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::recover::action::{Action, Due, NewSnapshot, Next, Phase, try_all};
use crate::recover::observed::{Observed, Settings};
use crate::recover::points::Points;
use crate::recover::probes::{self, RECORD_AHEAD_BY};
use crate::recover::run::job::{CurrentPhase, Job, PATIENCE};
use crate::recover::timeline::command_to_go_back;

const DESCRIPTION: &str = "etcd-volume-backup probe=survivor";
/// What stands in the tag of these probes in place of a recovery's id.
const TAG_VALUE: &str = "survivor";
/// For this long, a probe stands for its volume. Without a quorum, etcd's data do not change.
const HOLDS_FOR: SignedDuration = SignedDuration::from_hours(1);

/// The least time between the two probes that show whether etcd takes writes. The control plane
/// renews its Leases every two seconds, and EC2 takes one snapshot of a volume in 15.
const APART: SignedDuration = SignedDuration::from_secs(16);

/// A run knows EC2's time only from responses, in whole seconds.
const CLOCK_IS_OFF_BY: SignedDuration = SignedDuration::from_secs(2);

/// The survivors that a proposal has only assumed to be fit. It must not begin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unjudged {
    pub(crate) volumes: BTreeMap<EtcdCluster, Vec<VolumeId>>,
    /// Those of these etcd clusters whose damaged members may still run. Each volume gets two probes.
    pub(crate) damaged: Vec<EtcdCluster>,
    /// The etcd clusters that go back to a point in any case.
    pub(crate) going_back: Vec<EtcdCluster>,
    /// As the operator has asked for it.
    pub(crate) initialization_rate: Option<u32>,
}

impl Unjudged {
    /// What the operator is told before the probes are taken.
    #[must_use]
    pub fn notice(&self, observed: &Observed) -> Text {
        let volumes = join(self.volumes.values().flatten());
        let minutes = PATIENCE.as_mins();
        if !self.damaged.is_empty() {
            return text![
                "A damaged member may still be running, or have the newest writes. To check, this \
                 command now takes two temporary snapshots of each of {volumes} and waits up to \
                 {minutes} minutes for them"
            ];
        }
        let notice = text![
            "It may be possible to rebuild etcd from {volumes}. To check, this command now takes \
             a temporary snapshot and waits up to {minutes} minutes for it"
        ];
        notice.and(self.way_back(observed, self.volumes.keys()))
    }

    /// Sets the clocks of a job whose wait earlier invocations may have begun. It counts from the
    /// oldest pending probe, and a probe that has failed in such a wait gets no second try.
    pub fn resume_wait(&self, job: &mut Job, observed: &Observed) {
        let now = job.since;
        let probes = self
            .volumes
            .values()
            .flatten()
            .flat_map(|volume| current(observed, volume, now));
        let pending = probes.filter(|probe| probe.state == SnapshotState::Pending);
        job.current = Some(CurrentPhase {
            phase: Phase::Judge,
            since: pending.map(|probe| probe.started).min().unwrap_or(now),
        });
        job.since = now.checked_sub(PATIENCE).unwrap_or(now);
    }

    /// How to do without the survivors of these etcd clusters.
    fn way_back<'n>(
        &'n self,
        observed: &Observed,
        names: impl Iterator<Item = &'n EtcdCluster>,
    ) -> Option<Text> {
        // That command would be refused for members that still have their volumes.
        if !self.damaged.is_empty() {
            return None;
        }
        way_back(
            observed,
            names.chain(&self.going_back),
            self.initialization_rate,
        )
    }
}

/// The sentence that offers `--at`. `None` if there is no point to go back to.
pub(crate) fn way_back<'n>(
    observed: &Observed,
    names: impl IntoIterator<Item = &'n EtcdCluster>,
    initialization_rate: Option<u32>,
) -> Option<Text> {
    let command = Recover {
        initialization_rate,
        ..command_to_go_back(observed, names)?
    };
    Some(text![
        "To roll back to the last recovery point instead, losing all later writes, ",
        command
    ])
}

/// Decides the next action while a run waits for the probes of its survivors.
#[must_use]
pub fn await_probes(
    unjudged: &Unjudged,
    observed: &Observed,
    job: &Job,
    settings: &Settings,
    now: Timestamp,
) -> Next {
    let due = take_probes(unjudged, observed, job, settings, now)
        .and_then(|()| wait_for_probes(unjudged, observed, job, now))
        .and_then(|()| probe_again(unjudged, observed, job, settings, now));
    Next {
        phase: Phase::Judge,
        action: due.err().unwrap_or(Action::Done),
    }
}

fn take_probes(
    unjudged: &Unjudged,
    observed: &Observed,
    job: &Job,
    settings: &Settings,
    now: Timestamp,
) -> Due {
    // A probe that has failed in an earlier run gets another try.
    let counts = |probe: &Snapshot| {
        probe.state.is_good() || job.since.duration_since(probe.started) <= RECORD_AHEAD_BY
    };
    let mut to_take = Vec::new();
    for volume in unjudged.volumes.values().flatten() {
        let has_probe = of(observed, volume, now).is_some_and(counts);
        if !has_probe && !observed.not_snapshotted.contains(volume) {
            to_take.push(new_probe(observed, volume, settings));
        }
    }
    try_all(to_take)
}

fn wait_for_probes(unjudged: &Unjudged, observed: &Observed, job: &Job, now: Timestamp) -> Due {
    // The next proposal goes on with the other survivors if it can, and refuses otherwise.
    if job.is_overdue(Phase::Judge, now) {
        return Ok(());
    }
    let mut pending = BTreeMap::new();
    for (name, volumes) in &unjudged.volumes {
        let mut probes = volumes.iter().filter_map(|id| of(observed, id, now));
        if let Some(probe) = probes.find(|probe| probe.state == SnapshotState::Pending) {
            pending.insert(name, probe);
        }
    }
    let Some(Snapshot { id, volume, .. }) = pending.values().next() else {
        return Ok(());
    };
    read_meanwhile(unjudged, observed)?;
    let way_back = unjudged.way_back(observed, pending.keys().copied());
    Err(Action::wait_with_help(
        text!["EBS is copying temporary snapshot {id} of {volume}"],
        Text::from("AWS does not guarantee how long that takes").and(way_back),
    ))
}

/// Uses the wait to read the newest complete points, which the next proposal needs.
fn read_meanwhile(unjudged: &Unjudged, observed: &Observed) -> Due {
    let mut snapshots = Vec::new();
    for name in unjudged.volumes.keys() {
        let points = Points::of(observed, &observed.snapshots, name);
        if let Some(newest) = points.newest_up_to(None) {
            let chosen = newest.chosen().into_values();
            snapshots.extend(chosen.filter_map(|ours| observed.snapshot(&ours.id)));
        }
    }
    snapshots.retain(|snapshot| !snapshot.archived);
    probes::read(observed, snapshots)
}

/// Takes the second probes, and waits for them. The first ones have ended.
fn probe_again(
    unjudged: &Unjudged,
    observed: &Observed,
    job: &Job,
    settings: &Settings,
    now: Timestamp,
) -> Due {
    if job.is_overdue(Phase::Judge, now) {
        return Ok(());
    }
    let mut to_take = Vec::new();
    let mut awaited = None;
    for volume in unjudged
        .damaged
        .iter()
        .filter_map(|name| unjudged.volumes.get(name))
        .flatten()
    {
        let Some(last) = current(observed, volume, now).max_by_key(|probe| probe.started) else {
            continue;
        };
        let has_failed =
            !last.state.is_good() && job.since.duration_since(last.started) <= RECORD_AHEAD_BY;
        if has_failed
            || observed.not_snapshotted.contains(volume)
            || pair(observed, volume, now).is_some()
        {
            continue;
        }
        if last.state == SnapshotState::Pending
            || now.duration_since(last.started) <= APART + CLOCK_IS_OFF_BY
        {
            awaited = Some(volume);
        } else {
            to_take.push(new_probe(observed, volume, settings));
        }
    }
    try_all(to_take)?;
    match awaited {
        Some(volume) => Err(Action::wait(text![
            "{volume} needs a second temporary snapshot"
        ])),
        None => Ok(()),
    }
}

/// A volume's newest completed probe, after one that is long enough before it.
pub(crate) fn pair<'a>(
    observed: &'a Observed,
    volume: &VolumeId,
    now: Timestamp,
) -> Option<[&'a Snapshot; 2]> {
    let mut completed: Vec<&Snapshot> = current(observed, volume, now)
        .filter(|probe| probe.state == SnapshotState::Completed)
        .collect();
    completed.sort_by_key(|probe| probe.started);
    let second = completed.pop()?;
    let first = completed
        .into_iter()
        .rfind(|first| second.started.duration_since(first.started) >= APART)?;
    Some([first, second])
}

/// The snapshot to take for a probe of this volume.
pub(crate) fn new_probe(
    observed: &Observed,
    volume: &VolumeId,
    settings: &Settings,
) -> NewSnapshot {
    probes::new(
        observed,
        volume,
        DESCRIPTION.to_owned(),
        TAG_VALUE,
        settings,
    )
}

/// The probe that stands for a volume now: a completed one before a pending one, and then the
/// newest.
pub(crate) fn of<'a>(
    observed: &'a Observed,
    volume: &VolumeId,
    now: Timestamp,
) -> Option<&'a Snapshot> {
    current(observed, volume, now).max_by_key(|probe| {
        let is_completed = probe.state == SnapshotState::Completed;
        (is_completed, probe.state.is_good(), probe.started)
    })
}

/// The probes of a volume that are not out of date.
fn current<'a>(
    observed: &'a Observed,
    volume: &VolumeId,
    now: Timestamp,
) -> impl Iterator<Item = &'a Snapshot> {
    let last_quorum = last_sign_of_a_quorum(observed, volume);
    let is_current = move |probe: &&Snapshot| {
        now.duration_since(probe.started) <= HOLDS_FOR
            && last_quorum.is_none_or(|time| time.duration_since(probe.started) <= RECORD_AHEAD_BY)
    };
    observed
        .snapshots
        .iter()
        .filter(|snapshot| snapshot.volume == *volume && probes::is_probe(snapshot, DESCRIPTION))
        .filter(is_current)
}

/// When a recovery last started etcd, or the volume's etcd cluster got a complete recovery point.
/// It may have had a quorum then, so an earlier probe is out of date.
fn last_sign_of_a_quorum(observed: &Observed, volume: &VolumeId) -> Option<Timestamp> {
    let mut times = Vec::new();
    for record in observed.records() {
        times.extend(
            Way::ALL
                .iter()
                .filter_map(|way| record.when(*way, Milestone::Started)),
        );
    }
    let volumes_tags = observed.volume(volume).map(|volume| &volume.tags);
    for (name, _) in volumes_tags.into_iter().flat_map(tags::etcd_tags) {
        if let Ok(name) = EtcdCluster::parse(name) {
            let points = Points::of(observed, &observed.snapshots, &name);
            times.extend(points.newest_up_to(None).map(|point| point.slot.time()));
        }
    }
    times.into_iter().max()
}

/// All probes of the cluster's survivors, also those that earlier runs have left.
#[must_use]
pub fn all(observed: &Observed) -> Vec<SnapshotId> {
    let volumes = probes::volumes_ever_known(observed);
    observed
        .snapshots
        .iter()
        .filter(|snapshot| volumes.contains(&snapshot.volume))
        .filter(|snapshot| probes::is_probe(snapshot, DESCRIPTION))
        .map(|probe| probe.id.clone())
        .collect()
}

/// Those that are too old for a new plan.
#[must_use]
pub fn expired(observed: &Observed, now: Timestamp) -> Vec<SnapshotId> {
    let mut probes = all(observed);
    probes.retain(|id| {
        observed
            .snapshot(id)
            .is_some_and(|probe| now.duration_since(probe.started) > HOLDS_FOR)
    });
    probes
}
