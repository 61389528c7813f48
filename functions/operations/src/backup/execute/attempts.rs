//! Repeats `CreateSnapshot` for as long as that cannot make a second snapshot.
//!
//! The call has no client token, so a blind retry makes a second snapshot. Therefore each attempt
//! is one call. If EC2 refuses it for now, the function waits. If the response is lost, the
//! function looks for the snapshot instead of calling again.

use std::time::Duration;

use etcd_backup_contract::text;
use etcd_backup_core::backup::MemberOutcome;
use etcd_backup_core::model::ec2::tags::Tags;
use etcd_backup_core::model::inventory::new_snapshot::NewSnapshot;
use tokio::time::{Instant, sleep, timeout_at};

use super::Paced;
use super::pending::{self, RefusedMember};
use super::wait::{ec2_backoff, gives_up_early, pause};
use crate::Deadline;
use crate::aws::ec2::{Ec2, Permit};
use crate::aws::error::{AwsError, Meaning};
use crate::backoff::Backoff;

/// How long the function looks for a snapshot after its response was lost. EC2's listings lag
/// behind.
const LOOKED_FOR: Duration = Duration::from_secs(30);

/// How the attempts have ended.
pub(super) enum End {
    Outcome(MemberOutcome),
    /// A policy has denied the call. Its permit can serve an attempt with other tags.
    Denied(AwsError, Permit),
}

/// The attempts at one snapshot, and what they keep from one to the next.
pub(super) struct Attempts<'a> {
    new: &'a NewSnapshot,
    paced: &'a Paced<'a>,
    deadline: Deadline,
    /// The permit for the next attempt, if that need not queue for one.
    kept_permit: Option<Permit>,
    last_refusal: Option<AwsError>,
    backoff: Backoff,
    /// The end of the wait for a refusal that may last. It counts from the first such refusal.
    gives_up_at: Option<Deadline>,
    /// No other etcd cluster starts while this member waits for a place among the pending
    /// snapshots.
    waits_for_a_place: Option<RefusedMember<'a>>,
}

impl<'a> Attempts<'a> {
    /// `permit` is the one reserved for the first attempt, if there is one.
    pub(super) fn new(
        new: &'a NewSnapshot,
        permit: Option<Permit>,
        paced: &'a Paced<'a>,
        deadline: Deadline,
    ) -> Self {
        Self {
            new,
            paced,
            deadline,
            kept_permit: permit,
            last_refusal: None,
            backoff: ec2_backoff(),
            gives_up_at: None,
            waits_for_a_place: None,
        }
    }

    /// Takes the snapshot with these tags.
    pub(super) async fn run(mut self, tags: &Tags) -> End {
        loop {
            let Some(permit) = self.permit().await else {
                return End::Outcome(self.not_started());
            };
            if let Some(outcome) = self.outcome_without_a_call(&permit).await {
                return End::Outcome(outcome);
            }
            let failure = match self.call(tags, &permit).await {
                Ok(outcome) => return End::Outcome(outcome),
                Err(failure) => failure,
            };
            if failure.meaning != Meaning::PendingAtLimit {
                self.waits_for_a_place = None;
            }
            let has_waited = match failure.meaning {
                Meaning::Throttled => self.slow_down(&failure, permit).await,
                Meaning::PendingAtLimit => self.wait_for_a_place(&failure, permit).await,
                Meaning::VolumeAtLimit | Meaning::Busy | Meaning::Expired => {
                    self.back_off(&failure, permit).await
                }
                Meaning::Unknown => {
                    drop(permit);
                    let found = reconcile(self.new, &failure, self.paced.ec2, self.deadline).await;
                    return End::Outcome(found);
                }
                Meaning::Denied => return End::Denied(failure, permit),
                Meaning::NotFound
                | Meaning::Exists
                | Meaning::DryRunAccepted
                | Meaning::Refused
                | Meaning::Wrong => return End::Outcome(MemberOutcome::Failed(failure.message)),
            };
            self.last_refusal = Some(failure);
            if !has_waited {
                return End::Outcome(self.not_started());
            }
        }
    }

    /// `None` if there is none before the deadline.
    async fn permit(&mut self) -> Option<Permit> {
        if let Some(permit) = self.kept_permit.take() {
            return Some(permit);
        }
        let permit = self.paced.ec2.permit();
        timeout_at(self.deadline.stop_starting, permit).await.ok()
    }

    /// The outcome if the snapshot exists by now, or if it is too late for it.
    async fn outcome_without_a_call(&self, permit: &Permit) -> Option<MemberOutcome> {
        let ec2 = self.paced.ec2;
        // EC2 may have refused because another delivery of the event was faster.
        if self.last_refusal.is_some() {
            let listing = ec2.snapshots_in_slot(self.new, permit);
            if let Ok(Ok(listed)) = timeout_at(self.deadline.stop_waiting, listing).await
                && let Some(found) = self.new.found_among(&listed)
            {
                return Some(found);
            }
        }
        if Instant::now() >= self.deadline.stop_starting {
            return Some(self.not_started());
        }
        self.new.too_late(ec2.now())
    }

    async fn call(&self, tags: &Tags, permit: &Permit) -> Result<MemberOutcome, AwsError> {
        let call = self.paced.ec2.create_snapshot(self.new, tags, permit);
        let Ok(response) = timeout_at(self.deadline.stop_waiting, call).await else {
            let why = "EC2 did not respond before the deadline; a retry checks whether the \
                       snapshot was taken";
            return Ok(MemberOutcome::Failed(why.into()));
        };
        let taken = response?;
        self.paced.snapshots.accepted();
        Ok(MemberOutcome::Created(taken))
    }

    /// EC2 has throttled the call. The member keeps its permit, so that it continues before other
    /// etcd clusters start. So the snapshots of one etcd cluster stay close together.
    async fn slow_down(&mut self, failure: &AwsError, permit: Permit) -> bool {
        self.paced.snapshots.refused();
        self.kept_permit = Some(permit);
        self.log_wait(failure);
        self.wait_for_the_pace().await
    }

    /// The account has too many pending snapshots. EC2 accepts the call once one of them is
    /// complete, so the pace stays the same.
    async fn wait_for_a_place(&mut self, failure: &AwsError, permit: Permit) -> bool {
        let until = self.deadline.stop_starting;
        let refused = self.paced.pending.refused(self.paced.ec2, &permit);
        self.waits_for_a_place = timeout_at(until, refused).await.ok();
        self.kept_permit = Some(permit);
        self.log_wait(failure);
        let has_paused = timeout_at(until, sleep(pending::PAUSE)).await.is_ok();
        has_paused && self.wait_for_the_pace().await
    }

    /// The account is at no limit, so the other members get the permit and the place meanwhile. The
    /// refusal may pass soon, or only when somebody acts, for example deletes failed snapshots. So
    /// the function gives up early, and the alarm comes early too.
    async fn back_off(&mut self, failure: &AwsError, permit: Permit) -> bool {
        drop(permit);
        self.log_wait(failure);
        let gives_up_at = *self
            .gives_up_at
            .get_or_insert_with(|| gives_up_early(self.deadline));
        let lent_place = self.paced.pending.lend_place();
        let has_paused = pause(&mut self.backoff, gives_up_at).await;
        drop(lent_place);
        has_paused && self.wait_for_the_pace().await
    }

    /// Whether the pace allows another call before the deadline.
    async fn wait_for_the_pace(&self) -> bool {
        let allowed = self.paced.snapshots.repeat();
        timeout_at(self.deadline.stop_starting, allowed)
            .await
            .is_ok()
    }

    fn log_wait(&self, failure: &AwsError) {
        tracing::warn!(volume = %self.new.volume, "Waiting to take the snapshot again: {failure}");
    }

    fn not_started(&self) -> MemberOutcome {
        let why = match &self.last_refusal {
            Some(failure) if failure.meaning == Meaning::VolumeAtLimit => format!(
                "{failure}; the volume stayed at its limit, so the snapshot is left for a retry. \
                 Failed snapshots count towards this limit: delete those listed in the warnings"
            ),
            Some(failure) => {
                format!("{failure}; the backup timed out waiting, and a retry takes the snapshot")
            }
            None if self.paced.pending.met_limit() => {
                let why = "EC2 allows an account only 100 pending snapshots";
                format!(
                    "not started before the deadline, because {why}; a retry takes the snapshot"
                )
            }
            None => {
                "not started, because the deadline is near; a retry takes the snapshot".to_owned()
            }
        };
        MemberOutcome::Failed(why.into())
    }
}

/// Looks for the snapshot after a lost response. Either it exists, or EC2 lists it soon, or it was
/// never taken. In the last case the invocation's retry takes it. Taking it here could make a
/// second one.
async fn reconcile(
    new: &NewSnapshot,
    lost: &AwsError,
    ec2: &Ec2,
    deadline: Deadline,
) -> MemberOutcome {
    tracing::warn!(volume = %new.volume, "EC2's response was lost; checking whether the snapshot \
                                          exists: {lost}");
    let until = Instant::now() + LOOKED_FOR;
    let mut backoff = ec2_backoff();
    loop {
        let look = async { ec2.snapshots_in_slot(new, &ec2.permit().await).await };
        let why_not = match timeout_at(deadline.stop_waiting, look).await {
            Ok(Ok(listed)) => match new.found_among(&listed) {
                Some(found) => return found,
                None => "EC2 did not list the snapshot".to_owned(),
            },
            Ok(Err(failure)) => format!("the search for the snapshot failed: {failure}"),
            Err(_) => "there was no time to look for the snapshot before the deadline".to_owned(),
        };
        if Instant::now() >= until || !pause(&mut backoff, deadline).await {
            return MemberOutcome::Failed(text!["{lost}; {why_not}; a retry checks again"]);
        }
    }
}
