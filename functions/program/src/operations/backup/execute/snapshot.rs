//! Takes one snapshot, effectively once.
//!
//! `CreateSnapshot` has no client token, so a blind retry makes a second snapshot. Therefore each
//! attempt is one call. If EC2 refuses it for now, the function waits. If the response is lost, the
//! function looks for the snapshot instead of calling again.

use std::time::Duration;

use etcd_backup_core::backup::MemberOutcome;
use etcd_backup_core::model::ec2::tags::Tags;
use etcd_backup_core::model::inventory::new_snapshot::NewSnapshot;
use etcd_backup_core::text;
use tokio::time::{Instant, sleep, timeout_at};

use super::Paced;
use super::pending::{self, Pending};
use super::wait::{Backoff, gives_up_early};
use crate::aws::ec2::{Ec2, Permit};
use crate::aws::failure::{Failure, Meaning};
use crate::operations::Deadline;

/// How long the function looks for a snapshot after its response was lost. EC2's listings lag
/// behind.
const LOOKED_FOR: Duration = Duration::from_secs(30);

/// What became of a snapshot.
pub(super) struct SnapshotOutcome {
    pub outcome: MemberOutcome,
    /// EC2's response, if the snapshot was taken without the volume's custom tags.
    pub custom_tags_denied: Option<Failure>,
}

impl From<MemberOutcome> for SnapshotOutcome {
    fn from(outcome: MemberOutcome) -> Self {
        Self {
            outcome,
            custom_tags_denied: None,
        }
    }
}

/// A policy has denied a call.
struct Denied {
    failure: Failure,
    /// The call's permit, for another attempt.
    permit: Permit,
}

/// Takes a snapshot. `permit` is the one reserved for its first attempt, if there was one.
pub(super) async fn take(
    new: &NewSnapshot,
    mut permit: Option<Permit>,
    paced: &Paced<'_>,
    deadline: Deadline,
) -> SnapshotOutcome {
    let without_custom_tags = new.needed_tags();
    let custom_tags_denied = if let Some(earlier) =
        paced.refused_custom_tags.find(&new.custom_tags())
    {
        earlier
    } else {
        let denied = match attempts(new, &new.tags, permit, paced, deadline).await {
            Ok(outcome) => return outcome.into(),
            Err(denied) => denied,
        };
        if without_custom_tags == new.tags {
            return MemberOutcome::Failed(denied.failure.message).into();
        }
        // A policy of the organisation may refuse a custom tag, but the snapshot is more important.
        // It is taken again without custom tags, with the same permit, so that the members'
        // snapshots stay close together. EC2 counts the refused call too.
        if timeout_at(deadline.stop_starting, paced.snapshots.repeat())
            .await
            .is_err()
        {
            let why = "a policy refused the volume's custom tags, and there was no time to take \
                       the snapshot without them; a retry takes the snapshot";
            return MemberOutcome::Failed(why.into()).into();
        }
        permit = Some(denied.permit);
        denied.failure
    };
    match attempts(new, &without_custom_tags, permit, paced, deadline).await {
        Ok(outcome @ MemberOutcome::Created(_)) => {
            paced
                .refused_custom_tags
                .add(new.custom_tags(), custom_tags_denied.clone());
            SnapshotOutcome {
                outcome,
                custom_tags_denied: Some(custom_tags_denied),
            }
        }
        Ok(outcome) => outcome.into(),
        Err(denied) => MemberOutcome::Failed(denied.failure.message).into(),
    }
}

/// Takes a snapshot with these tags. If a policy denies it, the error returns the permit.
async fn attempts(
    new: &NewSnapshot,
    tags: &Tags,
    mut permit: Option<Permit>,
    Paced {
        ec2,
        snapshots: pace,
        pending,
        ..
    }: &Paced<'_>,
    deadline: Deadline,
) -> Result<MemberOutcome, Denied> {
    let mut backoff = Backoff::new();
    let mut refused: Option<Failure> = None;
    let mut at_limit: Option<Deadline> = None;
    let mut _keeps_others_waiting = None;
    loop {
        let held = match permit.take() {
            Some(permit) => permit,
            None => match timeout_at(deadline.stop_starting, ec2.permit()).await {
                Ok(permit) => permit,
                Err(_) => return Ok(not_started(refused, pending)),
            },
        };
        if refused.is_some()
            && let Ok(Ok(listed)) =
                timeout_at(deadline.stop_waiting, ec2.snapshots_in_slot(new, &held)).await
            && let Some(found) = new.found_among(&listed)
        {
            // Another delivery of the event was faster, which may be why EC2 refused.
            return Ok(found);
        }
        if Instant::now() >= deadline.stop_starting {
            return Ok(not_started(refused, pending));
        }
        if let Some(too_late) = new.too_late(ec2.now()) {
            return Ok(too_late);
        }
        let failure =
            match timeout_at(deadline.stop_waiting, ec2.create_snapshot(new, tags, &held)).await {
                Ok(Ok(taken)) => {
                    pace.accepted();
                    return Ok(MemberOutcome::Created(taken));
                }
                Ok(Err(failure)) => failure,
                Err(_) => {
                    let why = "EC2 did not respond before the deadline; a retry checks whether \
                               the snapshot was taken";
                    return Ok(MemberOutcome::Failed(why.into()));
                }
            };
        _keeps_others_waiting = match failure.meaning {
            Meaning::PendingAtLimit => {
                timeout_at(deadline.stop_starting, pending.refused(ec2, &held))
                    .await
                    .ok()
            }
            _ => None,
        };
        match failure.meaning {
            // The call keeps its permit, so that it continues before other etcd clusters start. So
            // the snapshots of one etcd cluster stay close together.
            Meaning::Throttled => {
                pace.refused();
                permit = Some(held);
            }
            // The pace stays the same, because EC2 did not throttle. It accepts the call once a
            // pending snapshot is complete.
            Meaning::PendingAtLimit => permit = Some(held),
            // The account is at no limit, so the other callers continue.
            Meaning::VolumeAtLimit | Meaning::Busy | Meaning::Expired => drop(held),
            Meaning::Unknown => {
                drop(held);
                return Ok(reconcile(new, &failure, ec2, deadline).await);
            }
            Meaning::Denied => {
                return Err(Denied {
                    failure,
                    permit: held,
                });
            }
            Meaning::NotFound
            | Meaning::Exists
            | Meaning::DryRunAccepted
            | Meaning::Refused
            | Meaning::Wrong => {
                return Ok(MemberOutcome::Failed(failure.message));
            }
        }
        tracing::warn!(volume = %new.volume, "Waiting to take the snapshot again: {failure}");
        let has_paused = match failure.meaning {
            Meaning::Throttled => true,
            Meaning::PendingAtLimit => timeout_at(deadline.stop_starting, sleep(pending::PAUSE))
                .await
                .is_ok(),
            // This may pass soon, or only when somebody acts, for example deletes failed snapshots.
            // So the function gives up after a fifth of its time, and the alarm comes early.
            _ => {
                let at_limit = at_limit.get_or_insert_with(|| gives_up_early(deadline));
                let _lent = pending.lend_place();
                backoff.pause(*at_limit).await
            }
        };
        if !has_paused
            || timeout_at(deadline.stop_starting, pace.repeat())
                .await
                .is_err()
        {
            return Ok(not_started(Some(failure), pending));
        }
        refused = Some(failure);
    }
}

/// Looks for the snapshot after a lost response. Either it exists, or EC2 lists it soon, or it was
/// never taken. In the last case the invocation's retry takes it. Taking it here could make a
/// second one.
async fn reconcile(
    new: &NewSnapshot,
    lost: &Failure,
    ec2: &Ec2,
    deadline: Deadline,
) -> MemberOutcome {
    tracing::warn!(volume = %new.volume, "EC2's response was lost, so the function looks for the snapshot: {lost}");
    let until = Instant::now() + LOOKED_FOR;
    let mut backoff = Backoff::new();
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
        if Instant::now() >= until || !backoff.pause(deadline).await {
            return MemberOutcome::Failed(text!["{lost}; {why_not}; a retry looks again"]);
        }
    }
}

fn not_started(refused: Option<Failure>, pending: &Pending) -> MemberOutcome {
    let why = match refused {
        Some(failure) if failure.meaning == Meaning::VolumeAtLimit => format!(
            "{failure}; the volume stayed at its limit, and a retry tries again. Failed snapshots \
             count towards this limit: delete those that the warnings name"
        ),
        Some(failure) => {
            format!("{failure}; the backup waited in vain, and a retry takes the snapshot")
        }
        None if pending.met_limit() => {
            let why = "EC2 allows an account only 100 pending snapshots";
            format!("not started before the deadline, because {why}; a retry takes the snapshot")
        }
        None => "not started, because the deadline is near; a retry takes the snapshot".to_owned(),
    };
    MemberOutcome::Failed(why.into())
}
