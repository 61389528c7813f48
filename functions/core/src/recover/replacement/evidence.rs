//! Temporary snapshots that show which members are running. A check takes them in rounds, and
//! compares the last two.
//!
//! They have their own descriptions, so no recovery rebuilds etcd from them. A recovery assumes that
//! the data does not change after its snapshots, which is only true without a quorum.

use std::collections::BTreeMap;

use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::text;
use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::tags::{self, Membership};
use crate::model::ec2::volume::Volume;
use crate::model::members::fresh::DESCRIPTION_PREFIX;
use crate::model::members::sample::Sample;
use crate::model::restore_tags::id::RestoreId;
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::recover::action::{AwsCall, RecoveryAction, StepStatus, require_calls};
use crate::recover::observed::{ObservedCluster, RecoverySettings};
use crate::recover::points::MAIN;
use crate::recover::temp_snapshots::{self, build_request, of_replacements};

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
    /// Repeated after each spent client token. The number counts those.
    BeforeVolumes(&'a RestoreId, usize),
    BeforeTermination(&'a RestoreId),
    Attach(&'a RestoreId),
    Join(&'a RestoreId),
    /// Begins once another member has lost its volume.
    SecondLoss(&'a RestoreId),
}

pub(super) fn run_prefix(member: &Member, run: Option<&RestoreId>) -> String {
    let run = run.map_or("plan", RestoreId::as_str);
    format!("{}run={run} ", member_prefix(member))
}

pub(super) fn member_prefix(member: &Member) -> String {
    format!("{DESCRIPTION_PREFIX}member={member} ")
}

pub(super) fn is_in_first_round(snapshot: &Snapshot) -> bool {
    snapshot.description.ends_with(" round=1")
}

pub(super) fn is_expired(snapshot: &Snapshot, now: Timestamp) -> bool {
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

        let mut samples = BTreeMap::new();
        for (first, second) in earlier.iter().zip(&later) {
            if let Some(sample) = Sample::new(first, second, &self.observed.findings) {
                samples.insert(&first.volume, sample);
            }
        }
        Ok(Evidence {
            samples,
            latest_round: later,
        })
    }

    /// Like [`Self::evidence`], but also looks for hidden damage in the replaced member and in
    /// `main`. Other members that have halted are probably just idle.
    pub(super) fn deep_evidence(&self) -> StepStatus<Evidence<'a>> {
        let is_suspect = |(name, value): (&str, &str)| {
            name == MAIN || Membership::parse(value).is_ok_and(|tag| tag.member == *self.member)
        };
        let mut suspects = self.volumes.clone();
        suspects.retain(|volume| tags::etcd_tags(&volume.tags).any(is_suspect));
        let evidence = self.evidence()?;
        evidence.read_halted(self.observed, &suspects)?;
        Ok(evidence)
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
        let has_new_damage = evidence.samples.values().any(|sample| {
            sample.earlier.verdict.is_restorable() && sample.later.verdict == Verdict::Corrupt
        });
        if is_due || has_new_damage || self.now >= deadline {
            self.take_round(round + 1, &evidence.latest_round)?;
        }
        Ok(())
    }

    /// Returns whether this check has taken any snapshots.
    pub(super) fn has_started(&self) -> bool {
        let description = self.description(1);
        of_replacements(self.observed).any(|snapshot| snapshot.description == description)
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
        of_replacements(self.observed).filter(move |snapshot| {
            let predates_run = self
                .run_started
                .is_some_and(|started| started.duration_since(snapshot.started) > MAX_AGE_AT_RETRY);
            snapshot.description == description && !is_expired(snapshot, self.now) && !predates_run
        })
    }

    fn description(&self, round: i32) -> String {
        let (run, check) = match self.check {
            Check::Plan => (None, "plan".to_owned()),
            Check::BeforeVolumes(id, 0) => (Some(id), "volumes".to_owned()),
            Check::BeforeVolumes(id, spent) => (Some(id), format!("volumes-{spent}")),
            Check::BeforeTermination(id) => (Some(id), "node".to_owned()),
            Check::Attach(id) => (Some(id), "attach".to_owned()),
            Check::Join(id) => (Some(id), "join".to_owned()),
            Check::SecondLoss(id) => (Some(id), "loss".to_owned()),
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

    /// Requests a deep read of those volumes that stand still, although they seem intact.
    pub(super) fn read_halted(
        &self,
        observed: &ObservedCluster,
        volumes: &[&Volume],
    ) -> StepStatus {
        for snapshot in &self.latest_round {
            if let Some(volume) = volumes.iter().find(|volume| volume.id == snapshot.volume)
                && let Some(sample) = self.sample(volume)
                && sample.stands_still()
                && sample.later.verdict.is_restorable()
                && !observed.last_writes.contains_key(&snapshot.id)
            {
                return Err(RecoveryAction::ReadDeeply(snapshot.id.clone()));
            }
        }
        Ok(())
    }

    pub(super) fn taken_at(&self) -> Option<Timestamp> {
        self.latest_round
            .iter()
            .map(|snapshot| snapshot.started)
            .min()
    }
}
