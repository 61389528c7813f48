//! Temporary snapshots for inspecting survivors. They are created before the operator confirms, so
//! they belong to no record. If a run is killed, the next run reuses them.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::recover::{Recover, Way};
use etcd_backup_contract::text;
use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::ids::{EtcdCluster, SnapshotId, VolumeId};
use crate::model::ec2::tags;
use crate::model::recovery::record::Milestone;
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::recover::action::{
    CreateSnapshotParams, PhaseAction, RecoveryAction, RecoveryPhase, StepStatus, try_snapshots,
};
use crate::recover::job::{CurrentPhase, PHASE_TIMEOUT, RecoveryJob};
use crate::recover::observed::{ObservedCluster, RecoverySettings};
use crate::recover::points::PointCatalog;
use crate::recover::rollback::rollback_command;
use crate::recover::temp_snapshots::{self, MAX_RECORD_CLOCK_SKEW};

const DESCRIPTION: &str = "etcd-volume-backup probe=survivor";
/// The tag value that these snapshots carry instead of a recovery ID.
const TAG_VALUE: &str = "survivor";
/// How long a temporary snapshot is considered current. etcd's data does not change without a
/// quorum.
const MAX_SNAPSHOT_AGE: SignedDuration = SignedDuration::from_hours(1);

/// Minimum time between the two snapshots that show whether etcd accepts writes. The control plane
/// renews its Leases every 2 seconds, and EC2 allows one snapshot per volume every 15 seconds.
const MIN_PAIR_INTERVAL: SignedDuration = SignedDuration::from_secs(16);

/// Margin for clock error. A run estimates EC2's time from responses, in whole seconds.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_secs(2);

/// Survivors that a proposal has only assumed to be usable. The recovery must not start until they
/// are verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnverifiedSurvivors {
    pub(crate) volumes: BTreeMap<EtcdCluster, Vec<VolumeId>>,
    /// The etcd clusters whose damaged members may still be running. Each of their volumes gets two
    /// snapshots.
    pub(crate) damaged: Vec<EtcdCluster>,
    /// The etcd clusters that are rolled back to a recovery point regardless.
    pub(crate) rolling_back: Vec<EtcdCluster>,
    /// The requested volume initialization rate, in MiB/s.
    pub(crate) initialization_rate: Option<u32>,
}

impl UnverifiedSurvivors {
    /// Returns the message shown before the temporary snapshots are created.
    #[must_use]
    pub fn notice(&self, observed: &ObservedCluster) -> Text {
        let volumes = join(self.volumes.values().flatten());
        let minutes = PHASE_TIMEOUT.as_mins();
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
        notice.and(self.rollback_advice(observed, self.volumes.keys()))
    }

    /// Adjusts the job's timers for a wait that an earlier invocation may have started. The timeout
    /// counts from the oldest pending snapshot, and snapshots that failed during the wait are not
    /// retried.
    pub fn resume_wait(&self, job: &mut RecoveryJob, observed: &ObservedCluster) {
        let now = job.confirmed_at;
        let temp_snapshots = self
            .volumes
            .values()
            .flatten()
            .flat_map(|volume| current_snapshots(observed, volume, now));
        let pending =
            temp_snapshots.filter(|temp_snapshot| temp_snapshot.state == SnapshotState::Pending);
        job.current = Some(CurrentPhase {
            phase: RecoveryPhase::AssessSurvivors,
            since: pending
                .map(|temp_snapshot| temp_snapshot.started)
                .min()
                .unwrap_or(now),
        });
        job.confirmed_at = now.checked_sub(PHASE_TIMEOUT).unwrap_or(now);
    }

    /// Returns advice on rolling back these etcd clusters instead of using their survivors.
    fn rollback_advice<'n>(
        &'n self,
        observed: &ObservedCluster,
        names: impl Iterator<Item = &'n EtcdCluster>,
    ) -> Option<Text> {
        // The rollback command would be refused, because damaged members still have their volumes.
        if !self.damaged.is_empty() {
            return None;
        }
        rollback_advice(
            observed,
            names.chain(&self.rolling_back),
            self.initialization_rate,
        )
    }
}

/// Returns advice on rolling back with `--at`, or `None` if there is no suitable recovery point.
pub(crate) fn rollback_advice<'n>(
    observed: &ObservedCluster,
    names: impl IntoIterator<Item = &'n EtcdCluster>,
    initialization_rate: Option<u32>,
) -> Option<Text> {
    let command = Recover {
        initialization_rate,
        ..rollback_command(observed, names)?
    };
    Some(text![
        "To roll back to the last recovery point instead, losing all later writes, ",
        command
    ])
}

/// Decides the next action while a run waits for the survivors' temporary snapshots.
#[must_use]
pub fn await_survivor_snapshots(
    unverified: &UnverifiedSurvivors,
    observed: &ObservedCluster,
    job: &RecoveryJob,
    settings: &RecoverySettings,
    now: Timestamp,
) -> PhaseAction {
    let result = create_snapshots(unverified, observed, job, settings, now)
        .and_then(|()| wait_for_snapshots(unverified, observed, job, now))
        .and_then(|()| create_second_snapshots(unverified, observed, job, settings, now));
    PhaseAction {
        phase: RecoveryPhase::AssessSurvivors,
        action: result.err().unwrap_or(RecoveryAction::Done),
    }
}

fn create_snapshots(
    unverified: &UnverifiedSurvivors,
    observed: &ObservedCluster,
    job: &RecoveryJob,
    settings: &RecoverySettings,
    now: Timestamp,
) -> StepStatus {
    // Retry snapshots that failed in an earlier run.
    let is_valid_attempt = |temp_snapshot: &Snapshot| {
        temp_snapshot.state.is_pending_or_completed()
            || job.confirmed_at.duration_since(temp_snapshot.started) <= MAX_RECORD_CLOCK_SKEW
    };
    let mut to_create = Vec::new();
    for volume in unverified.volumes.values().flatten() {
        let has_snapshot = best_snapshot(observed, volume, now).is_some_and(is_valid_attempt);
        if !has_snapshot && !observed.not_snapshotted.contains(volume) {
            to_create.push(new_snapshot(observed, volume, settings));
        }
    }
    try_snapshots(to_create)
}

fn wait_for_snapshots(
    unverified: &UnverifiedSurvivors,
    observed: &ObservedCluster,
    job: &RecoveryJob,
    now: Timestamp,
) -> StepStatus {
    // Stop waiting after the timeout. The next proposal uses the survivors whose snapshots did
    // complete, or refuses the recovery if they are not enough.
    if job.is_overdue(RecoveryPhase::AssessSurvivors, now) {
        return Ok(());
    }
    let mut pending = BTreeMap::new();
    for (name, volumes) in &unverified.volumes {
        let mut temp_snapshots = volumes
            .iter()
            .filter_map(|id| best_snapshot(observed, id, now));
        if let Some(temp_snapshot) =
            temp_snapshots.find(|temp_snapshot| temp_snapshot.state == SnapshotState::Pending)
        {
            pending.insert(name, temp_snapshot);
        }
    }
    let Some(Snapshot { id, volume, .. }) = pending.values().next() else {
        return Ok(());
    };
    prefetch_points(unverified, observed)?;
    let advice = unverified.rollback_advice(observed, pending.keys().copied());
    Err(RecoveryAction::wait_with_help(
        text!["EBS is copying temporary snapshot {id} of {volume}"],
        Text::from("AWS does not guarantee how long that takes").and(advice),
    ))
}

/// Uses the wait to read the newest complete points, which the next proposal needs.
fn prefetch_points(unverified: &UnverifiedSurvivors, observed: &ObservedCluster) -> StepStatus {
    let mut snapshots = Vec::new();
    for name in unverified.volumes.keys() {
        let points = PointCatalog::new(observed, &observed.snapshots, name);
        if let Some(newest) = points.newest_up_to(None) {
            let selected = newest.selected_snapshots().into_values();
            snapshots.extend(selected.filter_map(|managed| observed.snapshot(&managed.id)));
        }
    }
    snapshots.retain(|snapshot| !snapshot.archived);
    temp_snapshots::read(observed, snapshots)
}

/// Creates and awaits the second snapshot of each pair, after the first ones have finished.
fn create_second_snapshots(
    unverified: &UnverifiedSurvivors,
    observed: &ObservedCluster,
    job: &RecoveryJob,
    settings: &RecoverySettings,
    now: Timestamp,
) -> StepStatus {
    if job.is_overdue(RecoveryPhase::AssessSurvivors, now) {
        return Ok(());
    }
    let mut to_create = Vec::new();
    let mut awaited = None;
    for volume in unverified
        .damaged
        .iter()
        .filter_map(|name| unverified.volumes.get(name))
        .flatten()
    {
        let Some(last) = current_snapshots(observed, volume, now)
            .max_by_key(|temp_snapshot| temp_snapshot.started)
        else {
            continue;
        };
        let has_failed = !last.state.is_pending_or_completed()
            && job.confirmed_at.duration_since(last.started) <= MAX_RECORD_CLOCK_SKEW;
        if has_failed
            || observed.not_snapshotted.contains(volume)
            || snapshot_pair(observed, volume, now).is_some()
        {
            continue;
        }
        if last.state == SnapshotState::Pending
            || now.duration_since(last.started) <= MIN_PAIR_INTERVAL + CLOCK_TOLERANCE
        {
            awaited = Some(volume);
        } else {
            to_create.push(new_snapshot(observed, volume, settings));
        }
    }
    try_snapshots(to_create)?;
    match awaited {
        Some(volume) => Err(RecoveryAction::wait(text![
            "{volume} needs a second temporary snapshot"
        ])),
        None => Ok(()),
    }
}

/// Returns an earlier and the newest completed temporary snapshot of a volume, far enough apart to
/// detect writes.
pub(crate) fn snapshot_pair<'a>(
    observed: &'a ObservedCluster,
    volume: &VolumeId,
    now: Timestamp,
) -> Option<[&'a Snapshot; 2]> {
    let mut completed: Vec<&Snapshot> = current_snapshots(observed, volume, now)
        .filter(|temp_snapshot| temp_snapshot.state == SnapshotState::Completed)
        .collect();
    completed.sort_by_key(|temp_snapshot| temp_snapshot.started);
    let second = completed.pop()?;
    let first = completed
        .into_iter()
        .rfind(|first| second.started.duration_since(first.started) >= MIN_PAIR_INTERVAL)?;
    Some([first, second])
}

/// Builds the request for a temporary snapshot of a survivor's volume.
pub(crate) fn new_snapshot(
    observed: &ObservedCluster,
    volume: &VolumeId,
    settings: &RecoverySettings,
) -> CreateSnapshotParams {
    temp_snapshots::build_request(
        observed,
        volume,
        DESCRIPTION.to_owned(),
        TAG_VALUE,
        settings,
    )
}

/// Returns the volume's best current temporary snapshot, preferring completed over pending, and
/// then the newest.
pub(crate) fn best_snapshot<'a>(
    observed: &'a ObservedCluster,
    volume: &VolumeId,
    now: Timestamp,
) -> Option<&'a Snapshot> {
    current_snapshots(observed, volume, now).max_by_key(|temp_snapshot| {
        let is_completed = temp_snapshot.state == SnapshotState::Completed;
        (
            is_completed,
            temp_snapshot.state.is_pending_or_completed(),
            temp_snapshot.started,
        )
    })
}

/// Returns the volume's temporary snapshots that are not stale.
fn current_snapshots<'a>(
    observed: &'a ObservedCluster,
    volume: &VolumeId,
    now: Timestamp,
) -> impl Iterator<Item = &'a Snapshot> {
    let last_quorum = last_possible_quorum(observed, volume);
    let is_current = move |temp_snapshot: &&Snapshot| {
        now.duration_since(temp_snapshot.started) <= MAX_SNAPSHOT_AGE
            && last_quorum.is_none_or(|time| {
                time.duration_since(temp_snapshot.started) <= MAX_RECORD_CLOCK_SKEW
            })
    };
    observed
        .snapshots
        .iter()
        .filter(|snapshot| {
            snapshot.volume == *volume && temp_snapshots::is_temp_snapshot(snapshot, DESCRIPTION)
        })
        .filter(is_current)
}

/// Returns when a recovery last started etcd, or the volume's etcd cluster last got a complete
/// recovery point. etcd may have had a quorum then, so earlier temporary snapshots are stale.
fn last_possible_quorum(observed: &ObservedCluster, volume: &VolumeId) -> Option<Timestamp> {
    let mut times = Vec::new();
    for record in observed.records() {
        times.extend(
            Way::ALL
                .iter()
                .filter_map(|direction| record.reached_at(*direction, Milestone::Started)),
        );
    }
    let volume_tags = observed.volume(volume).map(|volume| &volume.tags);
    for (name, _) in volume_tags.into_iter().flat_map(tags::etcd_tags) {
        if let Ok(name) = EtcdCluster::parse(name) {
            let points = PointCatalog::new(observed, &observed.snapshots, &name);
            times.extend(points.newest_up_to(None).map(|point| point.slot.time()));
        }
    }
    times.into_iter().max()
}

/// Returns all temporary snapshots of the cluster's survivors, including those left by earlier
/// runs.
#[must_use]
pub fn all(observed: &ObservedCluster) -> Vec<SnapshotId> {
    let volumes = temp_snapshots::all_known_volumes(observed);
    observed
        .snapshots
        .iter()
        .filter(|snapshot| volumes.contains(&snapshot.volume))
        .filter(|snapshot| temp_snapshots::is_temp_snapshot(snapshot, DESCRIPTION))
        .map(|temp_snapshot| temp_snapshot.id.clone())
        .collect()
}

/// Returns the survivors' temporary snapshots that are too old for a new plan.
#[must_use]
pub fn expired(observed: &ObservedCluster, now: Timestamp) -> Vec<SnapshotId> {
    let mut temp_snapshots = all(observed);
    temp_snapshots.retain(|id| {
        observed.snapshot(id).is_some_and(|temp_snapshot| {
            now.duration_since(temp_snapshot.started) > MAX_SNAPSHOT_AGE
        })
    });
    temp_snapshots
}

/// Returns the survivors' temporary snapshots that EBS could not complete. Plans take no other
/// while such a snapshot is recent.
#[must_use]
pub fn failed(observed: &ObservedCluster) -> Vec<SnapshotId> {
    let mut temp_snapshots = all(observed);
    temp_snapshots.retain(|id| {
        observed
            .snapshot(id)
            .is_some_and(|temp_snapshot| temp_snapshot.state == SnapshotState::Error)
    });
    temp_snapshots
}
