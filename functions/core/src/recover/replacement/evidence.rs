//! Temporary snapshots that show which members are running. A check takes them in rounds, and
//! compares the last two.
//!
//! They have their own descriptions, so no recovery uses them. A recovery assumes that the data does
//! not change after its snapshots, which is only true without a quorum.

use std::collections::BTreeMap;

use etcd_backup_contract::findings::{EtcdId, Findings};
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::text;
use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::ids::{Member, SnapshotId, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::restore_tags::id::RestoreId;
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::recover::action::{AwsCall, RecoveryAction, StepStatus, require_calls};
use crate::recover::observed::{ObservedCluster, RecoverySettings};
use crate::recover::temp_snapshots::{self, build_request, is_temp_snapshot};

/// The value of the tag that marks the snapshots as temporary.
const OWNER: &str = "replace-member";
/// The time between the first two rounds. EC2 requires 15 s between snapshots of one volume, and the
/// control plane writes to `main` every two. Each later round waits this much longer.
const ROUND_INTERVAL: SignedDuration = SignedDuration::from_secs(16);
/// More rounds than fit into any timeout.
const MAX_ROUNDS: i32 = 20;
/// How long to wait for EBS to complete a snapshot.
const MAX_PENDING_TIME: SignedDuration = SignedDuration::from_mins(10);
/// The age at which a snapshot no longer says anything about the present.
const MAX_AGE: SignedDuration = SignedDuration::from_mins(15);
/// The age up to which a retried step reuses the snapshots of the attempt that crashed.
const MAX_AGE_AT_RETRY: SignedDuration = SignedDuration::from_mins(3);

/// The purpose of a series of snapshots.
#[derive(Debug, Clone, Copy)]
pub(super) enum Check<'a> {
    /// Plans have no ID yet, so that a resent event finds its pending snapshots.
    Plan,
    BeforeVolumes(&'a RestoreId),
    BeforeTermination(&'a RestoreId),
    Join(&'a RestoreId),
}

fn description_prefix() -> String {
    format!("etcd-volume-backup probe={OWNER} ")
}

fn run_prefix(member: &Member, run: Option<&RestoreId>) -> String {
    let run = run.map_or("plan", RestoreId::as_str);
    format!("{}run={run} ", member_prefix(member))
}

fn member_prefix(member: &Member) -> String {
    format!("{}member={member} ", description_prefix())
}

/// The temporary snapshots that are no longer needed, besides expired ones.
#[derive(Debug, Clone, Copy)]
pub enum SnapshotCleanup<'a> {
    /// Those of the member's plan, so that the next plan takes new ones.
    Plan(&'a Member),
    /// Those of one run that has stopped.
    Run(&'a Member, &'a RestoreId),
    /// All of a member that has joined, including those of killed runs.
    Member(&'a Member),
}

/// Returns the temporary snapshots to delete.
#[must_use]
pub fn temp_snapshots(
    observed: &ObservedCluster,
    cleanup: SnapshotCleanup<'_>,
    now: Timestamp,
) -> Vec<SnapshotId> {
    let prefix = match cleanup {
        SnapshotCleanup::Plan(member) => run_prefix(member, None),
        SnapshotCleanup::Run(member, id) => run_prefix(member, Some(id)),
        SnapshotCleanup::Member(member) => member_prefix(member),
    };
    all_temp_snapshots(observed)
        .filter(|snapshot| snapshot.description.starts_with(&prefix) || is_expired(snapshot, now))
        .map(|snapshot| snapshot.id.clone())
        .collect()
}

/// Returns the temporary snapshots of all plans and runs.
pub(in crate::recover) fn all_temp_snapshots(
    observed: &ObservedCluster,
) -> impl Iterator<Item = &Snapshot> {
    let prefix = description_prefix();
    observed.snapshots.iter().filter(move |snapshot| {
        snapshot.description.starts_with(&prefix)
            && is_temp_snapshot(snapshot, &snapshot.description)
            && !observed.attempted_deletions.contains(&snapshot.id)
    })
}

fn is_expired(snapshot: &Snapshot, now: Timestamp) -> bool {
    now.duration_since(snapshot.started) > MAX_AGE
}

/// The snapshots of one check.
pub(super) struct Sampler<'a> {
    pub observed: &'a ObservedCluster,
    pub settings: &'a RecoverySettings,
    pub member: &'a Member,
    pub check: Check<'a>,
    pub volumes: Vec<&'a Volume>,
    /// When the run began, or began again after a crash.
    pub run_started: Option<Timestamp>,
    pub now: Timestamp,
}

impl<'a> Sampler<'a> {
    /// Takes and reads the check's latest two rounds.
    pub(super) fn evidence(&self) -> StepStatus<Evidence<'a>> {
        let round = self.latest_round();
        let earlier = self.take_round(round - 1, &[])?;
        let later = self.take_round(round, &earlier)?;
        let all = || earlier.iter().chain(&later).copied();
        if let Some(pending) = all().find(|snapshot| snapshot.state == SnapshotState::Pending) {
            let Snapshot { id, volume, .. } = pending;
            let reason = text!["EBS has not completed temporary snapshot {id} of {volume}"];
            if self.now.duration_since(pending.started) > MAX_PENDING_TIME {
                return Err(RecoveryAction::stop(reason));
            }
            return Err(RecoveryAction::wait(reason));
        }
        temp_snapshots::read(self.observed, all())?;

        let findings = |snapshot: &Snapshot| self.observed.findings.get(&snapshot.id);
        let mut samples = BTreeMap::new();
        for (first, second) in earlier.iter().zip(&later) {
            if let (Some(earlier), Some(later)) = (findings(first), findings(second)) {
                samples.insert(&first.volume, Sample { earlier, later });
            }
        }
        Ok(Evidence {
            samples,
            latest_round: later,
        })
    }

    /// Starts the round after the one that gave this evidence, once it is due or the `deadline`
    /// has come.
    pub(super) fn start_next_round(
        &self,
        evidence: &Evidence<'a>,
        deadline: Timestamp,
    ) -> StepStatus {
        let round = self.latest_round();
        let is_due = evidence
            .taken_at()
            .is_none_or(|taken| self.now.duration_since(taken) >= ROUND_INTERVAL * round);
        if is_due || self.now >= deadline {
            self.take_round(round + 1, &evidence.latest_round)?;
        }
        Ok(())
    }

    /// Returns whether this check has taken any snapshots.
    pub(super) fn has_started(&self) -> bool {
        let description = self.description(1);
        all_temp_snapshots(self.observed).any(|snapshot| snapshot.description == description)
    }

    fn latest_round(&self) -> i32 {
        let mut later_rounds = 3..=MAX_ROUNDS;
        later_rounds
            .rfind(|round| self.in_round(*round).next().is_some())
            .unwrap_or(2)
    }

    /// Returns a snapshot of each volume, in order, all taken after the `previous` round.
    fn take_round(&self, round: i32, previous: &[&Snapshot]) -> StepStatus<Vec<&'a Snapshot>> {
        let after = previous.iter().map(|snapshot| snapshot.started).max();
        let (mut snapshots, mut calls) = (Vec::new(), Vec::new());
        for volume in self
            .volumes
            .iter()
            .filter(|volume| volume.state.can_be_snapshotted())
        {
            let existing = self
                .in_round(round)
                .filter(|snapshot| snapshot.volume == volume.id && Some(snapshot.started) > after)
                .min_by_key(|snapshot| snapshot.started);
            if let Some(snapshot) = existing {
                snapshots.push(snapshot);
            } else {
                let description = self.description(round);
                let request =
                    build_request(self.observed, &volume.id, description, OWNER, self.settings);
                calls.push(AwsCall::CreateSnapshot(request));
            }
        }
        if !calls.is_empty()
            && after.is_some_and(|after| self.now.duration_since(after) < ROUND_INTERVAL)
        {
            return Err(RecoveryAction::wait(
                "the next temporary snapshots are not due yet",
            ));
        }
        require_calls(calls)?;
        Ok(snapshots)
    }

    fn in_round(&self, round: i32) -> impl Iterator<Item = &'a Snapshot> {
        let description = self.description(round);
        all_temp_snapshots(self.observed).filter(move |snapshot| {
            let predates_run = self
                .run_started
                .is_some_and(|started| started.duration_since(snapshot.started) > MAX_AGE_AT_RETRY);
            snapshot.description == description && !is_expired(snapshot, self.now) && !predates_run
        })
    }

    fn description(&self, round: i32) -> String {
        let (run, check) = match self.check {
            Check::Plan => (None, "plan"),
            Check::BeforeVolumes(id) => (Some(id), "volumes"),
            Check::BeforeTermination(id) => (Some(id), "node"),
            Check::Join(id) => (Some(id), "join"),
        };
        format!(
            "{}check={check} round={round}",
            run_prefix(self.member, run)
        )
    }
}

/// What a check's last two rounds show. It lacks the volumes whose snapshots failed.
pub(super) struct Evidence<'a> {
    samples: BTreeMap<&'a VolumeId, Sample<'a>>,
    latest_round: Vec<&'a Snapshot>,
}

/// One volume's contents at two times.
#[derive(Clone, Copy)]
pub(super) struct Sample<'a> {
    pub earlier: &'a Findings,
    pub later: &'a Findings,
}

impl<'a> Evidence<'a> {
    pub(super) fn sample(&self, volume: &Volume) -> Option<Sample<'a>> {
        self.samples.get(&volume.id).copied()
    }

    /// Returns the samples of those volumes whose data is intact.
    pub(super) fn intact(&self, volumes: &[&Volume]) -> Vec<Sample<'a>> {
        let samples = volumes.iter().filter_map(|volume| self.sample(volume));
        samples
            .filter(|sample| sample.later.verdict.is_restorable())
            .collect()
    }

    pub(super) fn taken_at(&self) -> Option<Timestamp> {
        self.latest_round
            .iter()
            .map(|snapshot| snapshot.started)
            .min()
    }
}

/// Returns the findings of the member that has applied the most, and so knows the current members.
pub(super) fn most_current<'a>(samples: &[Sample<'a>]) -> Option<&'a Findings> {
    samples
        .iter()
        .map(|sample| sample.later)
        .max_by_key(|findings| findings.consistent_index)
}

/// Returns whether these members list `id` as a voter, and it is not the ID of one of them.
pub(super) fn is_another_voter(id: EtcdId, peers: &[Sample<'_>]) -> bool {
    let voters = most_current(peers).and_then(|findings| findings.voters.as_ref());
    voters.is_some_and(|voters| voters.contains(&id))
        && peers.iter().all(|peer| peer.later.member_id != Some(id))
}

impl Sample<'_> {
    pub(super) fn is_advancing(self) -> bool {
        self.earlier.wal_last_index.is_some()
            && self.later.wal_last_index > self.earlier.wal_last_index
    }

    /// Returns whether etcd cannot start from the volume, and is not running on it either.
    pub(super) fn is_dead(self) -> bool {
        let cannot_start =
            |findings: &Findings| findings.verdict == Verdict::Corrupt || findings.unstartable;
        // The database shows progress even if the WAL is unreadable.
        let progress = |findings: &Findings| (findings.wal_last_index, findings.consistent_index);
        cannot_start(self.earlier)
            && cannot_start(self.later)
            && progress(self.earlier) == progress(self.later)
    }

    /// Returns whether the member is a voter in the peers' cluster, and has all that they had
    /// committed one round earlier. `unstartable` is ignored, because etcd-manager's files reach
    /// the disk minutes after it has joined.
    pub(super) fn has_caught_up(self, peers: &[Sample<'_>]) -> bool {
        let own = self.later;
        own.verdict.is_restorable()
            && own.member_id.is_some_and(|id| is_another_voter(id, peers))
            && peers.iter().all(|peer| {
                own.cluster_id == peer.later.cluster_id && own.wal_last_index >= peer.earlier.commit
            })
    }
}
