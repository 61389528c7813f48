//! Three days of hourly events, with a failure in one of the hours.

use etcd_backup_core::contract::backup::{Action, BackupResult};
use jiff::tz::TimeZone;
use jiff::{RoundMode, SignedDuration, Timestamp, TimestampRound, Unit};
use scenarios::contract::read;
use scenarios::{FunctionError, RunningFunction, events};
use serde_json::Value;

use crate::Demo;
use crate::answer::count;
use crate::scene::Scene;
use crate::tally::Tally;
use crate::text::{paragraph, quote};

/// This policy is short enough that pruning shows within three days.
pub(crate) const RETENTION: &str = "keep-last=3,keep-hourly=12,keep-daily=7";
/// The number in `keep-hourly` above.
const HOURLY: usize = 12;

const SLOTS: i64 = 72;
/// The number of hours between two lines of progress.
const PROGRESS: usize = 12;
/// Lambda repeats a failed event after a minute.
const RETRY_AFTER: SignedDuration = SignedDuration::from_mins(1);
/// How long after its scheduled time an event arrives.
const DELIVERED_AFTER: SignedDuration = SignedDuration::from_secs(1);

/// The slots of three days.
pub(crate) struct Hours {
    first: Timestamp,
    last: Timestamp,
}

impl Hours {
    /// The slots up to the last full hour.
    pub(crate) fn until_now() -> Demo<Self> {
        let full_hour = TimestampRound::new()
            .smallest(Unit::Hour)
            .mode(RoundMode::Trunc);
        let last = Timestamp::now().round(full_hour)?;
        Ok(Self {
            first: last - SignedDuration::from_hours(SLOTS - 1),
            last,
        })
    }

    pub(crate) fn first(&self) -> Timestamp {
        self.first
    }

    pub(crate) fn last(&self) -> Timestamp {
        self.last
    }

    /// Oldest first.
    fn slots(&self) -> impl DoubleEndedIterator<Item = Timestamp> {
        (0..SLOTS).map(|hours| self.first + SignedDuration::from_hours(hours))
    }

    /// The last slot of the second day. The policy keeps its points, so that the end of the demo
    /// can show the effect of the failure.
    fn of_mishap(&self) -> Option<Timestamp> {
        self.slots().skip(24).find(|slot| is_last_of_day(*slot))
    }

    /// The slots that the policy must keep for each etcd cluster at the end, newest first: the slot
    /// that is still pending, the twelve before it, the newest slot of each day, and the oldest
    /// slot, which restic keeps while a count is not used up.
    pub(crate) fn expected(&self) -> Vec<Timestamp> {
        let newest_first = self.slots().rev().enumerate();
        let stays =
            |n: usize, slot: Timestamp| n <= HOURLY || is_last_of_day(slot) || slot == self.first;
        newest_first
            .filter(|(n, slot)| stays(*n, *slot))
            .map(|(_, slot)| slot)
            .collect()
    }

    /// Delivers every hour's event at its time.
    pub(crate) async fn run(&self, scene: &Scene<'_>, function: &RunningFunction) -> Demo<Tally> {
        let mut tally = Tally::default();
        println!(
            "\n   {:<18}{:>6}{:>12}{:>10}{:>23}",
            "up to (UTC)", "hours", "snapshots", "pruned", "recovery points kept"
        );
        for (n, slot) in self.slots().enumerate() {
            // Snapshots that were pending an hour ago are completed now.
            scene
                .account
                .clock(&(slot + DELIVERED_AFTER).to_string())
                .await;
            scene.account.settle_snapshots().await;
            if Some(slot) == self.of_mishap() {
                mishap(scene, function, slot, &mut tally).await?;
            } else {
                tally.add(read(deliver(function, slot).await?)?, 6)?;
            }
            let hours = n + 1;
            if hours % PROGRESS == 0 {
                let Tally {
                    created,
                    pruned,
                    kept,
                    ..
                } = &tally;
                println!(
                    "   {:<18}{hours:>6}{created:>12}{:>10}{kept:>23}",
                    minute(slot),
                    pruned.len()
                );
            }
        }
        Ok(tally)
    }
}

/// The same slot always gets the same request id, as if Lambda repeated the event.
async fn deliver(function: &RunningFunction, slot: Timestamp) -> Result<Value, FunctionError> {
    let id = format!("00000000-0000-4000-8000-{:012x}", slot.as_second());
    function
        .invoke_as(&id, events::scheduled(&slot.to_string()))
        .await
}

/// A policy denies one member's snapshot, so the run fails. Lambda's retry takes it, because the
/// policy was corrected.
async fn mishap(
    scene: &Scene<'_>,
    function: &RunningFunction,
    slot: Timestamp,
    tally: &mut Tally,
) -> Demo {
    println!();
    paragraph(&format!(
        "{}: a policy denies the snapshot of etcd main's member b.",
        minute(slot)
    ));
    let volume = scene.cluster.volume("main", "b");
    let refusal = scene.account.fail_next("CreateSnapshot").on_volume(volume);
    refusal
        .saying(
            "UnauthorizedOperation",
            "You are not authorized to perform this operation",
            403,
        )
        .await;
    let Err(failure) = deliver(function, slot).await else {
        return Err("a run without one member's snapshot has succeeded".into());
    };
    if failure.error_type != "BackupIncomplete" {
        return Err(failure.into());
    }
    paragraph("The run takes the other five snapshots and fails, so that an alarm can fire:");
    quote(
        &format!("{}: {}", failure.error_type, failure.sentence()),
        6,
    );
    tally.add(read(failure.result())?, 5)?;

    scene
        .account
        .clock(&(slot + DELIVERED_AFTER + RETRY_AFTER).to_string())
        .await;
    let retry: BackupResult = read(deliver(function, slot).await?)?;
    let (created, existing) = (
        count(&retry, Action::Created),
        count(&retry, Action::Existing),
    );
    paragraph(&format!(
        "The policy is corrected, and a minute later Lambda tries again: {existing} members \
         existing, {created} created. It warns:"
    ));
    for warning in &retry.warnings {
        quote(&warning.message, 6);
    }
    println!();
    tally.add(retry, 1)
}

fn is_last_of_day(slot: Timestamp) -> bool {
    slot.to_zoned(TimeZone::UTC).hour() == 23
}

/// The slot's time without the seconds, which are zero.
pub(crate) fn minute(slot: Timestamp) -> String {
    slot.strftime("%Y-%m-%d %H:%M").to_string()
}
