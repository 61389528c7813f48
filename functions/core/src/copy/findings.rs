//! What earlier runs' copies, and the source's points, say about one etcd cluster.

use etcd_backup_contract::printable;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::SignedDuration;

use super::due::{Replication, all_failed};
use super::request::CopySettings;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::inventory::copies::CopyHistory;
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};

/// The least time that a copy may stay pending. The first copy of a volume transfers all of it.
const MIN_PENDING_LIMIT: SignedDuration = SignedDuration::from_hours(3);

/// Describes the failed copies of the last point attempted and of the recommended one, with EC2's reasons.
pub(super) fn failed_copies(replication: &Replication<'_>) -> Vec<String> {
    let mut problems = Vec::new();
    let last = replication.attempted().first().map(|point| point.slot);
    let best = replication.source.recommended().map(|point| point.slot);
    let points = replication.attempted().iter();
    let points = points.filter(|point| [last, best].contains(&Some(point.slot)));
    for copy in points.flat_map(|point| &point.snapshots) {
        let attempts = replication.attempts(copy);
        let latest = attempts
            .iter()
            .max_by_key(|copy| (replication.requested(copy), &copy.id));
        if !all_failed(&attempts) || latest != Some(&copy) {
            continue;
        }
        let reason = copy.state_message.as_deref();
        let reason = printable::sentence(reason.unwrap_or("EC2 gave no reason"));
        let next = if replication.will_retry(copy) {
            "It is retried hourly"
        } else {
            "It is not retried again"
        };
        problems.push(format!("{} failed: {reason}. {next}", describe(copy)));
    }
    problems
}

/// Describes the copies that have been pending for too long, unless a newer point is usable.
pub(super) fn stuck_copies(replication: &Replication<'_>) -> Vec<String> {
    let limit = replication.interval.length().max(MIN_PENDING_LIMIT);
    let usable = replication.usable().first().map(|point| point.slot);
    let points = replication.attempted().iter();
    let unfinished = points.take_while(|point| Some(point.slot) >= usable);
    let mut problems = Vec::new();
    for copy in unfinished.flat_map(|point| &point.snapshots) {
        if copy.state == SnapshotState::Pending
            && let Some(requested) = replication.requested(copy)
            && replication.now.duration_since(requested) > limit
        {
            problems.push(format!(
                "{} has been pending since {requested:.0}. Check AWS Health for both regions",
                describe(copy)
            ));
        }
    }
    problems
}

fn describe(copy: &ManagedSnapshot) -> String {
    format!("copy {} ({}, {})", copy.id, copy.member_ref, copy.slot)
}

/// Warns if the source's points are too rare or too old for the copy interval.
pub(super) fn source_warning(
    etcd_cluster: &EtcdClusterId,
    replication: &Replication<'_>,
    settings: &CopySettings,
) -> Option<Warning> {
    let (source, interval) = (&settings.source, settings.interval.length());
    let points = replication.source.points.iter();
    let scheduled: Vec<_> = points.filter(|point| !point.is_manual()).collect();
    // Retention and outages only widen the gaps between points.
    let gaps = scheduled.windows(2);
    let shortest_gap = gaps.map(|pair| pair[0].slot.since(pair[1].slot)).min();
    let problem = match replication.source.newest().map(|point| point.slot) {
        None => format!(
            "has no usable recovery point in {source}. Check the backups there. If that region \
             leaves it out on purpose, use the same `Clusters` and `ExcludeClusters` here"
        ),
        Some(_) if shortest_gap.is_some_and(|gap| gap > interval) => {
            format!("is backed up in {source} less often than COPY_INTERVAL ({interval:#})")
        }
        Some(slot) if replication.now.duration_since(slot.time()) > interval * 2 => {
            format!(
                "has no usable recovery point in {source} after {slot}. Check the backups there"
            )
        }
        Some(_) => return None,
    };
    Some(etcd_cluster.warning(
        WarningType::SourceBehind,
        format!("{etcd_cluster} {problem}"),
    ))
}

/// Warns if the recommended copy is not encrypted as requested.
pub(super) fn encryption_warning(
    history: &CopyHistory<'_>,
    settings: &CopySettings,
) -> Option<Warning> {
    // EC2 reports a key's ARN, which cannot be compared with an alias or an ID.
    let wanted_key = settings
        .kms_key
        .as_ref()
        .filter(|key| key.contains(":key/"));
    let copies = history.recommended()?.selected_snapshots();
    copies.into_values().find_map(|copy| {
        let listed = history.listed(copy);
        let difference = match (wanted_key, &listed.kms_key) {
            _ if listed.encrypted && !copy.volume.encrypted => {
                "is encrypted although its volume is not, because this region encrypts by default. \
                 kops accepts a restored volume only with `encryptedVolume: true`"
                    .to_owned()
            }
            (Some(wanted), Some(actual)) if wanted != actual => {
                format!("has the key {actual}, not COPY_KMS_KEY")
            }
            _ => return None,
        };
        let message = format!("{} {difference}", describe(copy));
        Some(copy.member_ref.warning(WarningType::CopyDiffers, message))
    })
}
