//! How `status` and `list` show the scheduled copies from other regions.

use etcd_backup_contract::copy::{self, CopyStatus};
use etcd_backup_contract::status::{EtcdClusterStatus, Need};
use jiff::Timestamp;

use crate::screen::{HeadlineTone, Screen, age_string};

/// Returns whether an etcd cluster has nothing in this region but stale copies.
pub(super) fn are_stale(copies: &[CopyStatus], local: &[EtcdClusterStatus]) -> bool {
    let runs_here = |copies: &CopyStatus| {
        local.iter().any(|state| {
            (&state.cluster, &state.etcd_cluster) == (&copies.cluster, &copies.etcd_cluster)
                && state.need != Need::Deleted
        })
    };
    copies
        .iter()
        .any(|copies| copies.stale && !runs_here(copies))
}

/// Creates a screen headed by the copies, if they are stale or all that this region has.
pub(super) fn render_headline(
    copies: &[CopyStatus],
    local: &[EtcdClusterStatus],
) -> Option<Screen> {
    let tone = if are_stale(copies, local) {
        HeadlineTone::Attention
    } else if local.iter().all(|state| state.deletion_accepted) {
        HeadlineTone::Good
    } else {
        return None;
    };
    Some(Screen::new(tone, copy::headline(copies)?))
}

pub(super) fn add_table(screen: &mut Screen, copies: &[CopyStatus], now: Timestamp) {
    if copies.is_empty() {
        return;
    }
    let age =
        |time: Option<Timestamp>| time.map_or("none".to_owned(), |time| age_string(time, now));
    let row = |copies: &CopyStatus| {
        [
            copies.cluster.clone(),
            copies.etcd_cluster.clone(),
            copies.source_region.clone(),
            age(copies.newest),
            age(copies.verified),
            if copies.stale { "Stale" } else { "" }.to_owned(),
        ]
    };
    let header = [
        "CLUSTER",
        "ETCD",
        "COPIED FROM",
        "NEWEST",
        "VERIFIED",
        "PROBLEM",
    ];
    screen.table(None, header, copies.iter().map(row));
}
