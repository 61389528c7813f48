//! Advice on restoring manually with `plan` and `apply` when a recovery is not possible.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;
use jiff::Timestamp;

use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::slot::Slot;
use crate::model::recovery::record::{Milestone, RecoveryRecord};
use crate::model::time_input::format_as_minute;
use crate::recover::points::MAIN;

/// Describes how to manually restore the etcd clusters in this recovery.
#[must_use]
pub fn manual_recovery_advice(record: &RecoveryRecord) -> Text {
    let mut etcd_clusters: Vec<_> = record.intent.etcd.iter().collect();
    // `main` matters most, so print it last, where it stays visible.
    etcd_clusters.sort_by_key(|(name, _)| name.as_str() == MAIN);
    let mut sentences = Vec::new();
    for (name, restored) in etcd_clusters {
        let etcd_cluster = EtcdClusterId {
            cluster: record.cluster.clone(),
            name: name.clone(),
        };
        // The recovery point used in a survivor rebuild may be partial, so do not suggest it.
        // Until a point is requested or restored, `plan` may know better data, such as a quorum.
        let is_fixed = record.intent.at.is_some() || record.has_reached(Milestone::Started);
        let point = (is_fixed && record.rolls_back(name)).then(|| Slot::at(restored.point));
        sentences.push(manual_restore_advice(&etcd_cluster, point));
    }
    Text::join(sentences, ". ")
}

/// Describes how to manually restore one etcd cluster to `point`, or to the latest point if `None`.
pub(super) fn manual_restore_advice(etcd_cluster: &EtcdClusterId, point: Option<Slot>) -> Text {
    let selection = Event {
        recovery_point: point.map(|point| point.to_string()),
        ..Event::default()
    };
    describe_plan(etcd_cluster, selection)
}

/// Describes how to manually restore one etcd cluster to its best data within a time limit.
pub(super) fn manual_restore_up_to(etcd_cluster: &EtcdClusterId, limit: Option<Timestamp>) -> Text {
    let selection = Event {
        at: limit.map(format_as_minute),
        ..Event::default()
    };
    describe_plan(etcd_cluster, selection)
}

fn describe_plan(etcd_cluster: &EtcdClusterId, selection: Event) -> Text {
    // Without a point, the plan may have to ask about a survivor first.
    let is_chosen = selection.recovery_point.is_some();
    let plan = Event {
        replace: is_chosen.then_some(true),
        ..etcd_cluster.event(Mode::Plan).or(selection)
    };
    let name = &etcd_cluster.name;
    text!["To restore {name} manually, ", Remedy::send(plan)]
}

/// Builds a `plan` event that restores only these members, which must form a quorum. The others
/// join afterward on blank volumes.
pub(super) fn quorum_plan_event(
    etcd_cluster: &EtcdClusterId,
    point: Slot,
    members: &[Member],
) -> Event {
    Event {
        recovery_point: Some(point.to_string()),
        members: Some(members.iter().map(ToString::to_string).collect()),
        others: Some("empty".to_owned()),
        replace: Some(true),
        ..etcd_cluster.event(Mode::Plan)
    }
}
