//! Whether an automatic export is still due.

use std::collections::BTreeSet;

use etcd_backup_contract::export::Maker;

use super::request::Exports;
use crate::model::ec2::slot::{Period, Slot};
use crate::model::store::contents::Store;

/// Whether the store already has what is due: an export of one of the point's snapshots (`names`
/// are the names that these would have), or, if one point a day is due, an export of the same day.
#[must_use]
pub fn has_due(store: &Store, names: &BTreeSet<String>, slot: Slot, exports: Exports) -> bool {
    let day = Period::DAY.slot(slot.time());
    for backup in store.newest_first() {
        if names.contains(&backup.name) {
            return true;
        }
        let is_ours = backup.maker == Maker::EtcdVolumeBackup;
        let is_of_day = backup.at.is_some_and(|at| Period::DAY.slot(at) == day);
        if exports == Exports::Daily && is_ours && is_of_day {
            return true;
        }
    }
    false
}
