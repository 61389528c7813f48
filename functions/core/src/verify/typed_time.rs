//! Gives `at` the meaning that it has in a plan. `verify` only reads, so it names the other point
//! that the time may mean, and leaves the question to the plan.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::restore::{self, Mode};
use etcd_backup_contract::verify::Event;
use etcd_backup_contract::{defaults, text};
use jiff::Timestamp;

use crate::model::ec2::ids::{EtcdClusterId, Region};
use crate::model::ec2::slot::Slot;
use crate::model::lineage::{Lineage, LineageSources};
use crate::model::point::advice::verify_event;
use crate::model::point::by_time::{LaterInMinute, PointTiming};
use crate::model::point::divergence::Divergences;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::time_limit::parse_at;
use crate::model::time_input::format_as_typed;

/// Returns the event's `plan` field, with its `at` unless that plan selects its own data. Naming
/// the verified point instead would answer the plan's question about that time.
#[must_use]
pub fn plan_with_typed_time(event: &Event, now: Timestamp) -> Option<restore::Event> {
    let given = event.plan.as_deref().cloned();
    let (Some(input), Ok(Some(at))) = (&event.at, parse_at(event.at.as_deref(), now)) else {
        return given;
    };
    let plan = given.unwrap_or_default();
    if plan.recovery_point.is_some() || plan.snapshot.is_some() || plan.snapshots.is_some() {
        return Some(plan);
    }
    let etcd_cluster = event.etcd_cluster.as_deref();
    Some(plan.or(restore::Event {
        mode: Some(Mode::Plan),
        cluster: event.cluster.clone(),
        etcd_cluster: Some(etcd_cluster.unwrap_or(defaults::ETCD_CLUSTER).to_owned()),
        source_region: event.source_region.clone(),
        at: Some(format_as_typed(input, at)),
        ..restore::Event::default()
    }))
}

/// Returns when the points were taken, and which of them a plan could use.
pub(super) fn timings(newest_first: &[RecoveryPoint], now: Timestamp) -> Vec<PointTiming> {
    let lineage = Lineage::trace(newest_first, LineageSources::default());
    let divergences = Divergences::find(newest_first, &[]);
    let timing = |point| {
        let (need, _) = lineage.usable_snapshots(point, &divergences, now);
        PointTiming {
            slot: point.slot.time(),
            last_start: point.last_start(),
            may_be_usable: need.may_be_usable(),
        }
    };
    newest_first.iter().map(timing).collect()
}

/// Names the points that were taken later in the typed minute, each with the event that verifies it.
pub(super) fn later_points_advice(
    later: &LaterInMinute,
    etcd_cluster: &EtcdClusterId,
    source_region: Option<&Region>,
) -> Text {
    let events = later.points().map(Slot::at).map(|slot| {
        let event = Event {
            source_region: source_region.map(ToString::to_string),
            ..verify_event(etcd_cluster, slot)
        };
        text!["To verify ", slot.readable(), ", ", Remedy::send(event)]
    });
    Text::from_steps([later.describe(), Text::join(events, ". ")])
}
