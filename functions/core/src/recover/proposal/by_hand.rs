//! The ways by `plan` and `apply`, for what a recovery cannot do.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;

use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::slot::Slot;
use crate::model::recovery::record::Record;
use crate::recover::points::MAIN;

/// How to restore by hand what this recovery would restore.
#[must_use]
pub fn by_hand(record: &Record) -> Text {
    let mut etcd_clusters: Vec<_> = record.intent.etcd.iter().collect();
    // `main` matters most, so it ends the screen.
    etcd_clusters.sort_by_key(|(name, _)| name.as_str() == MAIN);
    let mut sentences = Vec::new();
    for (name, restored) in etcd_clusters {
        let etcd_cluster = EtcdClusterId {
            cluster: record.cluster.clone(),
            name: name.clone(),
        };
        // The point of members that join survivors need not be complete.
        let point = record.takes_back(name).then(|| Slot::at(restored.point));
        sentences.push(restore_by_hand(&etcd_cluster, point));
    }
    Text::join(sentences, ". ")
}

/// How to restore one etcd cluster to this point, or else to the latest.
pub(super) fn restore_by_hand(etcd_cluster: &EtcdClusterId, point: Option<Slot>) -> Text {
    let plan = Event {
        recovery_point: point.map(|point| point.to_string()),
        replace: Some(true),
        ..etcd_cluster.event(Mode::Plan)
    };
    let name = &etcd_cluster.name;
    text!["To restore {name} manually, ", Remedy::send(plan)]
}

/// The plan that restores only these members, which must be a quorum. The others join empty
/// afterwards.
pub(super) fn plan_of_a_quorum(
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
