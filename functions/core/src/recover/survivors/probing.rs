//! The probes by which survivors are judged. They are taken before the operator is asked, and so
//! belong to no record. A run that was killed leaves its probes to the next one.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use crate::contract::advice::Text;
use crate::contract::recover::Way;
use crate::model::ec2::ids::{EtcdCluster, SnapshotId, VolumeId};
use crate::model::recovery::record::Milestone;
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::recover::action::{Action, Due, NewSnapshot, Next, Phase, try_all};
use crate::recover::observed::{Observed, Settings};
use crate::recover::probes::{self, RECORD_AHEAD_BY};
use crate::recover::run::job::{Job, PATIENCE};
use crate::text;

const DESCRIPTION: &str = "etcd-volume-backup probe=survivor";
/// What stands in the tag of these probes in place of a recovery's id.
const TAG_VALUE: &str = "survivor";
/// For this long, a probe stands for its volume. Without a quorum, etcd's data do not change.
const HOLDS_FOR: SignedDuration = SignedDuration::from_hours(1);

/// The survivors that a proposal has only assumed to be fit. It must not begin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unjudged {
    pub(crate) volumes: BTreeMap<EtcdCluster, Vec<VolumeId>>,
    /// How to do without the survivors. `None` if there is no point to go back to.
    pub(crate) way_back: Option<Text>,
}

impl Unjudged {
    /// What the operator is told before the probes are taken.
    #[must_use]
    pub fn notice(&self) -> Text {
        let volumes = crate::contract::advice::join(self.volumes.values().flatten());
        let minutes = PATIENCE.as_mins();
        let notice = text![
            "etcd may be able to continue from {volumes}. To judge that, this command takes a \
             probe (a temporary snapshot) now, and waits up to {minutes} minutes for it"
        ];
        notice.and(self.way_back.clone())
    }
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
        .and_then(|()| wait_for_probes(unjudged, observed, job, now));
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
    for volumes in unjudged.volumes.values() {
        let in_state = |state| {
            let mut probes = volumes.iter().filter_map(|id| of(observed, id, now));
            probes.find(|probe| probe.state == state)
        };
        let Some(Snapshot { id, volume, .. }) = in_state(SnapshotState::Pending) else {
            continue;
        };
        let why = text!["EBS is copying the probe {id} of {volume}"];
        if !job.is_overdue(Phase::Judge, now) {
            let help = Text::from("AWS promises no time for that").and(unjudged.way_back.clone());
            return Err(Action::wait_with_help(why, help));
        }
        // One survivor is enough to go on. Without any, only the operator may give its data up.
        if in_state(SnapshotState::Completed).is_none() {
            let minutes = PATIENCE.as_mins();
            let why = text!["after {minutes} minutes, ", why];
            return Err(Action::stop(why.and(unjudged.way_back.clone())));
        }
    }
    Ok(())
}

/// The snapshot to take for a probe of this volume.
pub(crate) fn new_probe(
    observed: &Observed,
    volume: &VolumeId,
    settings: &Settings,
) -> NewSnapshot {
    NewSnapshot {
        volume: volume.clone(),
        description: DESCRIPTION.to_owned(),
        tags: probes::tags(&observed.cluster, TAG_VALUE, settings),
    }
}

/// The probe that stands for a volume now: a completed one before a pending one, and then the
/// newest.
pub(crate) fn of<'a>(
    observed: &'a Observed,
    volume: &VolumeId,
    now: Timestamp,
) -> Option<&'a Snapshot> {
    let last_start = observed
        .records()
        .iter()
        .flat_map(|record| {
            Way::ALL
                .iter()
                .map(|way| record.when(*way, Milestone::Started))
        })
        .max()
        .flatten();
    // etcd may have had a quorum since an earlier probe.
    let is_current = |probe: &&Snapshot| {
        now.duration_since(probe.started) <= HOLDS_FOR
            && last_start.is_none_or(|start| start.duration_since(probe.started) <= RECORD_AHEAD_BY)
    };
    observed
        .snapshots
        .iter()
        .filter(|snapshot| snapshot.volume == *volume && probes::is_probe(snapshot, DESCRIPTION))
        .filter(is_current)
        .max_by_key(|probe| {
            let is_completed = probe.state == SnapshotState::Completed;
            (is_completed, probe.state.is_good(), probe.started)
        })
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
