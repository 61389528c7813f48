//! The sentences with which each response begins. They are made from the typed response, as the
//! terminal makes its screens.

pub(super) mod backup;
pub(super) mod export;
pub(super) mod objects;
pub(super) mod restore;
pub(super) mod status;
pub(super) mod verify;

use etcd_backup_contract::nothing::NothingResult;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::summary::Summary;
use jiff::Timestamp;

fn nothing_to_do(result: &NothingResult) -> Summary {
    let reason = result.reason.as_str();
    Summary::new(format!("There is nothing to do: {reason}."))
}

/// The event that plans the restore of this recovery point, or else of `latest`.
fn plan_event(cluster: &str, etcd_cluster: &str, point: Option<Timestamp>) -> Event {
    Event {
        mode: Some(Mode::Plan),
        cluster: Some(cluster.to_owned()),
        etcd_cluster: Some(etcd_cluster.to_owned()),
        recovery_point: point.map(|point| point.to_string()),
        ..Event::default()
    }
}
