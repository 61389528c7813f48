//! The recovery points in EC2, and the function's reasons for keeping them.

use std::collections::BTreeMap;

use etcd_backup_core::contract::backup::{BackupResult, KeptPoint};
use etcd_backup_core::contract::point::PointState;
use jiff::{SignedDuration, Timestamp};
use scenarios::contract::read;
use scenarios::observed::Snapshot;
use scenarios::{Account, RunningFunction};
use serde_json::json;

use crate::hours::{Hours, minute};
use crate::text::{paragraph, promise, spaced, table};
use crate::{Demo, scene};

const MEMBERS: usize = scene::MEMBERS.len();

/// The snapshots of one etcd cluster for one slot.
pub(crate) struct Point {
    pub(crate) slot: Timestamp,
    pub(crate) etcd: String,
    pub(crate) snapshots: Vec<Snapshot>,
}

impl Point {
    pub(crate) fn state(&self) -> PointState {
        let all = |states: &[&str]| {
            self.snapshots
                .iter()
                .all(|snapshot| states.contains(&snapshot.state.as_str()))
        };
        match self.snapshots.len() {
            MEMBERS if all(&["completed"]) => PointState::Complete,
            MEMBERS if all(&["completed", "pending"]) => PointState::Pending,
            _ => PointState::Partial,
        }
    }

    fn skew(&self) -> SignedDuration {
        let started = || self.snapshots.iter().map(|snapshot| snapshot.start_time);
        let span = started()
            .max()
            .zip(started().min())
            .map(|(newest, oldest)| newest.duration_since(oldest));
        span.unwrap_or_default()
    }
}

/// The recovery points, newest first. We read them from the snapshots' tags, not from the
/// function's answer.
pub(crate) async fn existing(account: &Account) -> Demo<Vec<Point>> {
    let mut points: BTreeMap<(Timestamp, String), Vec<Snapshot>> = BTreeMap::new();
    for snapshot in account.snapshots().await {
        let Some(slot) = snapshot.tags.get("etcd-backup/recovery-point") else {
            continue;
        };
        let slot = slot
            .parse()
            .map_err(|error| format!("{}: {error}", snapshot.id))?;
        let etcd = snapshot.tags.get("etcd-backup/etcd-cluster");
        let etcd = etcd
            .ok_or_else(|| format!("{} does not say of which etcd cluster it is", snapshot.id))?
            .clone();
        points.entry((slot, etcd)).or_default().push(snapshot);
    }
    let point = |((slot, etcd), snapshots)| Point {
        slot,
        etcd,
        snapshots,
    };
    Ok(points.into_iter().rev().map(point).collect())
}

/// Shows all recovery points, and checks that they are exactly those that the policy keeps.
pub(crate) async fn show(account: &Account, function: &RunningFunction, hours: &Hours) -> Demo {
    let event = json!({ "dry_run": true, "prune": true });
    paragraph(&format!(
        "A dry run by hand shows why each recovery point is kept: {}",
        spaced(&event)
    ));
    println!();
    let answer: BackupResult = read(function.invoke(event).await?)?;
    let kept = answer
        .kept_points
        .ok_or("a dry run does not say what is kept")?;
    let points = existing(account).await?;
    table(
        ["point (UTC)", "etcd", "state", "skew", "why kept"],
        &rows(&points, &kept)?,
    );
    println!();
    paragraph(
        "Skew: the time between a point's first and last snapshot. The local clock stands still \
         during a run, so the only skew is the minute until the retry.",
    );
    println!();

    let expected = hours.expected();
    let is_expected = |etcd: &str| {
        let slots = points
            .iter()
            .filter(|point| point.etcd == etcd)
            .map(|point| point.slot);
        slots.eq(expected.iter().copied())
    };
    promise(
        is_expected("main") && is_expected("events") && points.len() == 2 * expected.len(),
        "of main and of events these, and no others, are what the policy keeps",
    )?;
    promise(
        kept.len() == points.len() && answer.pruned.is_empty(),
        "the function's own list is the same, and a run now would prune none",
    )
}

/// Equal points of a slot share a row.
fn rows(points: &[Point], kept: &[KeptPoint]) -> Demo<Vec<[String; 5]>> {
    let mut rows: Vec<[String; 5]> = Vec::new();
    for point in points {
        let is_it = |kept: &&KeptPoint| {
            kept.recovery_point == point.slot && kept.etcd_cluster == point.etcd
        };
        let kept = kept.iter().find(is_it).ok_or_else(|| {
            format!(
                "nothing keeps {} of {}, yet it is there",
                point.slot, point.etcd
            )
        })?;
        let skew = format!("{} ms", point.skew().as_millis());
        let reasons: Vec<&str> = kept.reasons.iter().map(|reason| reason.name()).collect();
        let row = [
            minute(point.slot),
            point.etcd.clone(),
            point.state().to_string(),
            skew,
            reasons.join(", "),
        ];
        match rows
            .last_mut()
            .filter(|last| (&last[0], &last[2..]) == (&row[0], &row[2..]))
        {
            Some(alike) => alike[1] = format!("{}, {}", alike[1], row[1]),
            None => rows.push(row),
        }
    }
    Ok(rows)
}
