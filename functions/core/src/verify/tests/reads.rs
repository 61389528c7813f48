//! Tests which recovery points are verified automatically for each value of `VERIFY`.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use proptest::prelude::*;

use super::super::{
    InspectionPlan, SnapshotNotice, VerifyPlan, VerifyPolicy, VerifyRequest, VerifySchedule, plan,
};
use super::fixtures::{
    DAILY, HOUR, batch, completion_notice, id, latest_request, now, observed, settings_with_policy,
    to_events_snapshot,
};
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::ec2::tags;
use crate::model::fixtures::point;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::{self, Completed, Error, Pending};

const PREVIOUS_SLOT: &str = "2026-11-22T22:00:00Z";
/// The last slot of a day. Its recovery point is the only one verified until the next day's last
/// slot.
const FIRST_SLOT: &str = "2026-11-22T23:00:00Z";
const SECOND_SLOT: &str = "2026-11-23T00:00:00Z";

fn point_snapshots(slot: &str, states: [SnapshotState; 3]) -> Vec<Snapshot> {
    point(slot, &states).to_ec2_snapshots()
}

fn complete_points(slots: &[&str]) -> Vec<Snapshot> {
    slots
        .iter()
        .flat_map(|slot| point_snapshots(slot, [Completed; 3]))
        .collect()
}

/// Returns the slots of the recovery points to verify, or the reason why there are none.
fn planned_slots(
    reads: VerifyPolicy,
    request: &VerifyRequest,
    snapshots: Vec<Snapshot>,
) -> Result<Vec<String>, String> {
    planned_slots_at(now(), reads, request, snapshots)
}

fn planned_slots_at(
    now: Timestamp,
    reads: VerifyPolicy,
    request: &VerifyRequest,
    snapshots: Vec<Snapshot>,
) -> Result<Vec<String>, String> {
    match plan(
        &observed(snapshots),
        request,
        &settings_with_policy(reads),
        now,
    )
    .expect("no refusal")
    {
        VerifyPlan::Inspect(plan) => Ok(distinct_slots(&plan)),
        VerifyPlan::Skip(reason) => Err(reason),
    }
}

fn distinct_slots(plan: &InspectionPlan) -> Vec<String> {
    let mut slots: Vec<String> = plan
        .list
        .iter()
        .map(|inspection| inspection.slot.to_string())
        .collect();
    slots.dedup();
    slots
}

/// Returns the slots to verify after EC2 reports that the last snapshot of `slot` is complete.
fn slots_after_notification(
    reads: VerifyPolicy,
    slot: &str,
    snapshots: Vec<Snapshot>,
) -> Result<Vec<String>, String> {
    let batch = batch(&[completion_notice(&format!("snap-c-{slot}"))]);
    let plan = batch.plan(&observed(snapshots), &settings_with_policy(reads), now());
    if plan.points.is_empty() {
        Err(plan.skipped.join("; "))
    } else {
        Ok(distinct_slots(&plan.inspections()))
    }
}

fn slots(slots: &[&str]) -> Vec<String> {
    slots.iter().map(|slot| (*slot).to_owned()).collect()
}

#[test]
fn daily_notification_reads_first_complete_point_of_interval() {
    let daily =
        |slot: &str, snapshots: Vec<Snapshot>| slots_after_notification(DAILY, slot, snapshots);
    let skipped_for = |first: &str| {
        Err(format!(
            "{SECOND_SLOT}, main of k8s.example.com, is skipped: one recovery point is verified every \
             24 hours, and this time it is {first}"
        ))
    };
    assert_eq!(
        daily(FIRST_SLOT, complete_points(&[PREVIOUS_SLOT, FIRST_SLOT])),
        Ok(slots(&[FIRST_SLOT]))
    );
    assert_eq!(
        daily(
            SECOND_SLOT,
            complete_points(&[PREVIOUS_SLOT, FIRST_SLOT, SECOND_SLOT])
        ),
        skipped_for(FIRST_SLOT)
    );
    assert_eq!(
        daily(
            FIRST_SLOT,
            complete_points(&[PREVIOUS_SLOT, FIRST_SLOT, SECOND_SLOT])
        ),
        Ok(slots(&[FIRST_SLOT])),
        "the first point should be read even if its notification is late"
    );
    for before in [
        point_snapshots(FIRST_SLOT, [Completed, Error, Completed]),
        point_snapshots(FIRST_SLOT, [Completed, Pending, Completed]),
    ] {
        assert_eq!(
            daily(
                SECOND_SLOT,
                [before, complete_points(&[SECOND_SLOT])].concat()
            ),
            Ok(slots(&[SECOND_SLOT]))
        );
    }
    let events = complete_points(&[FIRST_SLOT])
        .into_iter()
        .map(to_events_snapshot)
        .collect();
    assert_eq!(
        daily(
            SECOND_SLOT,
            [events, complete_points(&[SECOND_SLOT])].concat()
        ),
        Ok(slots(&[SECOND_SLOT])),
        "each etcd cluster should be scheduled separately"
    );
    let partial = daily(
        FIRST_SLOT,
        point_snapshots(FIRST_SLOT, [Error, Error, Completed]),
    );
    assert!(
        partial
            .as_ref()
            .is_err_and(|reason| reason.ends_with("and none is complete yet")),
        "{partial:?}"
    );
    let corrupt = complete_points(&[FIRST_SLOT])
        .into_iter()
        .map(|snapshot| snapshot.with_tag(tags::VERIFIED, "corrupt"));
    let again = daily(
        SECOND_SLOT,
        corrupt.chain(complete_points(&[SECOND_SLOT])).collect(),
    );
    assert_eq!(
        again,
        skipped_for(FIRST_SLOT),
        "a corrupt first point should count"
    );
}

/// Automatic exports depend on `verify`, so without this rule they would stop during a zone outage.
#[test]
fn without_complete_point_first_with_quorum_is_read() {
    let sweep_after = |minutes, snapshots| {
        let then =
            SECOND_SLOT.parse::<Timestamp>().expect("a time") + SignedDuration::from_mins(minutes);
        planned_slots_at(then, DAILY, &VerifyRequest::Sweep, snapshots)
    };
    let failed = |slot| point_snapshots(slot, [Completed, Error, Completed]);
    let stuck = || point_snapshots(SECOND_SLOT, [Completed, Pending, Completed]);
    assert_eq!(
        sweep_after(5, [failed(FIRST_SLOT), failed(SECOND_SLOT)].concat()),
        Ok(slots(&[FIRST_SLOT]))
    );
    assert_eq!(
        sweep_after(5, stuck()),
        Ok(slots(&[])),
        "a point that may still complete should be skipped"
    );
    assert_eq!(sweep_after(45, stuck()), Ok(slots(&[SECOND_SLOT])));
    assert_eq!(
        sweep_after(
            45,
            point_snapshots(SECOND_SLOT, [Completed, Error, Pending])
        ),
        Ok(slots(&[])),
        "a point without a quorum should be skipped"
    );
    assert_eq!(
        slots_after_notification(DAILY, FIRST_SLOT, failed(FIRST_SLOT)),
        Ok(slots(&[FIRST_SLOT]))
    );
}

#[test]
fn daily_sweep_covers_only_current_day() {
    let daily = |snapshots: Vec<Snapshot>| planned_slots(DAILY, &VerifyRequest::Sweep, snapshots);
    let pending = point_snapshots(SECOND_SLOT, [Pending; 3]);
    assert_eq!(
        daily([complete_points(&[PREVIOUS_SLOT]), pending].concat()),
        Ok(slots(&[])),
        "nothing should be read until today has a complete point"
    );
    let events = complete_points(&[SECOND_SLOT])
        .into_iter()
        .map(to_events_snapshot)
        .collect();
    let all = [
        complete_points(&[PREVIOUS_SLOT, FIRST_SLOT, SECOND_SLOT]),
        events,
    ]
    .concat();
    assert_eq!(
        daily(all),
        Ok(slots(&[SECOND_SLOT, FIRST_SLOT])),
        "each etcd cluster should be scheduled separately"
    );
}

#[test]
fn long_slot_stays_eligible_until_next_slot() {
    let slot = SlotInterval::new(SignedDuration::from_hours(8)).expect("a valid interval");
    let reads = VerifyPolicy::Periodic(VerifySchedule {
        every: SlotInterval::THREE_HOURS,
        slot,
    });
    let late =
        SECOND_SLOT.parse::<Timestamp>().expect("a time") + SignedDuration::from_mins(7 * 60 + 30);
    assert_eq!(
        planned_slots_at(
            late,
            reads,
            &VerifyRequest::Sweep,
            complete_points(&[SECOND_SLOT])
        ),
        Ok(slots(&[SECOND_SLOT]))
    );
}

#[test]
fn off_reads_nothing_but_reports_failed_snapshot() {
    let nothing = planned_slots(
        VerifyPolicy::Off,
        &VerifyRequest::Sweep,
        complete_points(&[FIRST_SLOT]),
    );
    assert_eq!(
        nothing,
        Err("`VERIFY` is `off`: snapshots are verified only on request".to_owned())
    );
    let notices = [
        SnapshotNotice::Failed {
            id: id(&format!("snap-b-{SECOND_SLOT}")),
            cause: None,
        },
        completion_notice(&format!("snap-a-{SECOND_SLOT}")),
    ];
    let observed = observed(point_snapshots(SECOND_SLOT, [Completed, Error, Completed]));
    let plan = batch(&notices).plan(&observed, &settings_with_policy(VerifyPolicy::Off), now());
    assert_eq!((plan.failed.len(), plan.points.len()), (1, 0), "{plan:?}");
}

#[test]
fn manual_request_ignores_verify_setting() {
    for reads in [VerifyPolicy::All, DAILY, VerifyPolicy::Off] {
        let single_snapshot = VerifyRequest::Snapshot {
            id: id(&format!("snap-a-{SECOND_SLOT}")),
            deep: false,
        };
        for request in [single_snapshot, latest_request()] {
            assert_eq!(
                planned_slots(reads, &request, complete_points(&[FIRST_SLOT, SECOND_SLOT])),
                Ok(slots(&[SECOND_SLOT])),
                "{reads:?}"
            );
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// Simulates hourly recovery points that are either complete or lack a quorum. Each is followed
    /// by a notification and a periodic run, and the oldest points are pruned.
    #[test]
    fn slow_at_most_one_point_per_period_is_read(
        every in prop::sample::select(vec![SlotInterval::THREE_HOURS, SlotInterval::DAY]),
        complete in prop::collection::vec(any::<bool>(), 1..60),
        pruned_after in 24_usize..40,
    ) {
        let start = "2026-11-22T03:00:00Z".parse::<Timestamp>().expect("a time");
        let mut existing: Vec<(String, bool, bool)> = Vec::new();
        let mut reads = Vec::new();
        let periodic = VerifySchedule { every, slot: HOUR };
        for (hour, complete) in complete.into_iter().enumerate() {
            let slot = start + SignedDuration::from_hours(i64::try_from(hour).expect("an hour"));
            existing.push((slot.to_string(), complete, false));
            if existing.len() > pruned_after {
                existing.remove(0);
            }
            for is_sweep in [false, true] {
                let all = existing.iter().flat_map(|(slot, complete, has_verdict)| {
                    let states = if *complete { [Completed; 3] } else { [Error, Error, Completed] };
                    let add_verdict = |snapshot: Snapshot| if *has_verdict { snapshot.with_tag(tags::VERIFIED, "unsupported") } else { snapshot };
                    point_snapshots(slot, states).into_iter().map(add_verdict)
                });
                let sweep_time = slot + SignedDuration::from_mins(30);
                let read = if is_sweep {
                    planned_slots_at(sweep_time, VerifyPolicy::Periodic(periodic), &VerifyRequest::Sweep, all.collect())
                } else {
                    slots_after_notification(VerifyPolicy::Periodic(periodic), &slot.to_string(), all.collect())
                };
                for read in read.unwrap_or_default() {
                    existing.iter_mut().filter(|(slot, ..)| *slot == read).for_each(|(_, _, has_verdict)| *has_verdict = true);
                    reads.push(read);
                }
            }
        }
        let start = |slot: &str| periodic.interval_key(Slot::parse(slot).expect("a slot"));
        let periods: BTreeSet<Slot> = reads.iter().map(|slot| start(slot)).collect();
        prop_assert_eq!(periods.len(), reads.len(), "{:?}", reads);
        for (slot, _, _) in existing.iter().filter(|(_, complete, _)| *complete) {
            prop_assert!(periods.contains(&start(slot)), "{} of {:?}", slot, reads);
        }
    }
}
