//! The summary of a backup.

use etcd_backup_contract::backup::{Action, BackupResult, MigrationResponse, Outcome, Response};
use etcd_backup_contract::humanize::{count, format_utc};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::warning::WarningType;

use super::with_urgent_warnings;

pub(crate) fn summarize(response: &Response) -> Summary {
    match response {
        Response::Backup(result) if result.outcome == Outcome::Planned => {
            summarize_dry_run(result).with_left_out(&result.left_out)
        }
        Response::Backup(result) => summarize_backup(result).with_left_out(&result.left_out),
        Response::Migration(result) => summarize_migration(result),
        Response::Deletion(result) => Summary::new(result.describe()),
        Response::Data(result) => {
            with_urgent_warnings(Summary::new(result.describe()), &result.warnings)
        }
    }
}

/// Adds that the run's recovery point is pinned, if it has taken one.
pub(crate) fn with_pin(summary: Summary, response: &Response) -> Summary {
    match response {
        Response::Backup(result)
            if result.outcome != Outcome::Planned
                && !result.recovery_points.is_empty()
                && result
                    .warnings
                    .iter()
                    .all(|it| it.kind != WarningType::SnapshotNotPinned) =>
        {
            summary.with_sentence("The point is pinned, so it is never pruned.")
        }
        _ => summary,
    }
}

fn summarize_backup(result: &BackupResult) -> Summary {
    let snapshots = result.count_members(Action::Created) + result.count_members(Action::Existing);
    let summary = if snapshots == 0 {
        Summary::new("No snapshot was taken.")
    } else {
        Summary::new(format!(
            "Backed up: recovery point {} has {} of {}.",
            format_utc(result.slot),
            count(snapshots, "snapshot"),
            count(result.recovery_points.len(), "etcd cluster")
        ))
    };
    if result.pruned.is_empty() {
        return summary;
    }
    let pruned = count(result.pruned.len(), "old snapshot");
    summary.with_sentence(&format!("Pruned {pruned}."))
}

fn summarize_dry_run(result: &BackupResult) -> Summary {
    let failed = result.count_members(Action::Failed);
    let verdict = if failed > 0 {
        format!("A backup would fail for {}.", count(failed, "member"))
    } else {
        let taken = count(result.count_members(Action::Planned), "snapshot");
        let deleted = result.pruned.len();
        format!("A backup would take {taken}, and delete {deleted}.")
    };
    let mut summary = Summary::new(verdict);
    if let Some(points) = result.pruned_later {
        let points = count(points, "more recovery point");
        summary = summary.with_sentence(&format!("Later runs would delete {points}."));
    }
    summary.with_sentence("Nothing was changed.")
}

fn summarize_migration(result: &MigrationResponse) -> Summary {
    let points = count(result.recovery_points.len(), "recovery point");
    if result.outcome == Outcome::Planned {
        return Summary::new(format!("This would migrate {points}. Nothing was changed."));
    }
    Summary::new(format!("Migrated {points}."))
}
