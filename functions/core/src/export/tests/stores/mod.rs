//! Tests of store listing, restore checks, backup age monitoring and export scheduling.

mod listing;
mod monitoring;
mod restores;
mod scheduling;

use jiff::Timestamp;

use crate::export::Maker;
use crate::model::store::contents::StoredBackup;

fn at(time: &str) -> Timestamp {
    time.parse().expect("a time")
}

fn backup(name: &str, at_time: Option<&str>, creator: Maker, bytes: u64) -> StoredBackup {
    StoredBackup {
        name: name.to_owned(),
        taken_at: at_time.map(at),
        creator,
        bytes,
        is_complete: true,
    }
}
