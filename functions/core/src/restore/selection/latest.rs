//! Resolves `latest` to a recovery point.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::Mode;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::ignored::NotFoundHints;
use crate::model::point::advice::{unsupported_point_advice, verify_event};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::startable::{
    last_verified_if_unusable, needs_only_verification, startup_blocker,
};
use crate::model::point::survivor::is_survivor_point;
use crate::model::point::time_limit::{describe_time_limit, is_within_time_limit};
use crate::model::raft::verdict::Verdict;
use crate::model::volume_plan::point::RecoveryPoints;

/// How many of the skipped points are reported with their reasons.
const MAX_SKIPPED_SHOWN: usize = 3;

/// Criteria that a point must meet to be `latest`, besides being complete and valid.
#[derive(Debug, Clone, Copy)]
pub(super) struct LatestPointCriteria {
    /// Whether every member's verdict must be `ok`.
    pub verified: bool,
    /// Whether the members' start order must be known. Inspection volumes do not need it.
    pub known_order: bool,
    /// Excludes points with data from after this time.
    pub at: Option<Timestamp>,
}

/// The recovery point that `latest` resolves to.
pub(super) struct ResolvedLatest<'p> {
    pub point: &'p RecoveryPoint,
    /// The warning that newer points were skipped, and why.
    pub skipped: Option<Warning>,
}

/// Returns the latest point that meets the requirements. `replace` is copied into any suggested
/// event.
pub(super) fn resolve_latest<'p>(
    points: &'p RecoveryPoints<'_>,
    requirements: LatestPointCriteria,
    replace: bool,
) -> Result<ResolvedLatest<'p>, Refusal> {
    let etcd_cluster = &points.etcd_cluster;
    let mut skipped = Vec::new();
    let mut advice = None;
    let until = describe_time_limit(requirements.at);
    for point in &points.newest_first {
        if !is_within_time_limit(point, requirements.at) || is_survivor_point(point) {
            continue;
        }
        let Some(reason) = reason_to_skip(point, points, requirements) else {
            return Ok(ResolvedLatest {
                point,
                skipped: skipped_warning(etcd_cluster, point.slot, &until, &skipped, advice),
            });
        };
        skipped.push(text![format!("{} (", point.slot), reason, ")"]);
        if advice.is_none() && requirements.known_order {
            advice = skipped_point_advice(etcd_cluster, point, replace);
        }
    }
    let message = if skipped.is_empty() {
        text!["{etcd_cluster} has no recovery points{until} in this account and region"]
    } else {
        text![
            "no recovery point of {etcd_cluster}{until} qualifies as `latest`: ",
            Text::join_limited(&skipped, MAX_SKIPPED_SHOWN, ", "),
            ". You can select one by its time. To see them all, ",
            Remedy::send(etcd_cluster.event(Mode::List)),
        ]
    };
    Err(Refusal::new(
        RefusalKind::NoSuchRecoveryPoint,
        message.and(advice),
    ))
}

/// Returns whether an event without options would find a point to restore.
pub(crate) fn has_default_point(points: &RecoveryPoints<'_>) -> bool {
    let defaults = LatestPointCriteria {
        verified: false,
        known_order: true,
        at: None,
    };
    let replace = false;
    resolve_latest(points, defaults, replace).is_ok()
}

/// Returns advice on using a point that was skipped only because it is unverified or unsupported.
fn skipped_point_advice(
    etcd_cluster: &EtcdClusterId,
    point: &RecoveryPoint,
    replace: bool,
) -> Option<Text> {
    let slot = point.slot;
    if point.is_unsupported() {
        return Some(unsupported_point_advice(etcd_cluster, slot, replace));
    }
    if needs_only_verification(point) {
        let verify = Remedy::send(verify_event(etcd_cluster, slot));
        return Some(text!["To verify {slot}, ", verify]);
    }
    None
}

fn skipped_warning(
    etcd_cluster: &EtcdClusterId,
    latest: Slot,
    until: &str,
    skipped: &[Text],
    advice: Option<Text>,
) -> Option<Warning> {
    if skipped.is_empty() {
        return None;
    }
    let message = text![
        "`latest`{until} is {latest}; newer points were skipped: ",
        Text::join_limited(skipped, MAX_SKIPPED_SHOWN, ", "),
    ];
    Some(etcd_cluster.warning(WarningType::NewerPointPassedOver, message.and(advice)))
}

/// Returns the reason, if any, why the point cannot be `latest`.
fn reason_to_skip(
    point: &RecoveryPoint,
    points: &RecoveryPoints<'_>,
    requirements: LatestPointCriteria,
) -> Option<Text> {
    if let Some(reason) = point.unusable_reason() {
        return Some(reason.to_string().into());
    }
    // An exact time means this point, so the plan reports its problems instead of skipping it.
    let must_start = requirements.known_order && requirements.at != Some(point.slot.time());
    if must_start && let Some(reason) = startup_blocker(point) {
        return Some(reason);
    }
    if must_start && let Some(damaged) = find_damaged_predecessor(point, points) {
        return Some(text![
            "it has not been verified, and etcd could not start from {damaged}"
        ]);
    }
    if requirements.verified && point.verdict() != Some(Verdict::Ok) {
        return Some(text!["not every member was found `ok`"]);
    }
    None
}

/// Returns a warning if the selected point is unverified and follows a damaged one.
pub(super) fn earlier_damage_warning(
    point: &RecoveryPoint,
    points: &RecoveryPoints<'_>,
) -> Option<Warning> {
    let damaged = find_damaged_predecessor(point, points)?;
    let (etcd_cluster, slot) = (&points.etcd_cluster, point.slot);
    let message = text![
        "{slot} has not been verified, and etcd could not start from the same volumes at \
         {damaged}. To verify it first, ",
        Remedy::send(verify_event(etcd_cluster, slot))
    ];
    Some(etcd_cluster.warning(WarningType::NotExamined, message))
}

/// For an unverified point, finds the last verified backup of the same volumes, and returns its
/// slot if etcd could not start from it. Applies only to single-member clusters, because they can
/// be restored without verification.
fn find_damaged_predecessor(point: &RecoveryPoint, points: &RecoveryPoints<'_>) -> Option<Slot> {
    if point.expected_members().len() > 1 {
        return None;
    }
    let all = &points.newest_first;
    let earlier = &all[all.partition_point(|other| other.slot >= point.slot)..];
    last_verified_if_unusable(point, earlier)
}

/// Returns the newest point after `latest` that would qualify once it is verified.
pub(super) fn newer_unverified(
    points: &RecoveryPoints<'_>,
    latest: Slot,
    at: Option<Timestamp>,
) -> Option<Slot> {
    let mut newer = points
        .newest_first
        .iter()
        .take_while(|point| point.slot > latest)
        .filter(|point| is_within_time_limit(point, at));
    Some(newer.find(|point| needs_only_verification(point))?.slot)
}

/// Returns a warning if there are ignored snapshots newer than those of `latest`.
pub(super) fn newer_ignored_warning(
    etcd_cluster: &EtcdClusterId,
    snapshots: &ClassifiedSnapshots,
    latest: &RecoveryPoint,
    at: Option<Timestamp>,
) -> Option<Warning> {
    let ignored = NotFoundHints::from_snapshots(snapshots)
        .ignored
        .remove(etcd_cluster)?;
    let latest_started = latest
        .snapshots
        .iter()
        .map(|snapshot| snapshot.started)
        .max();
    let is_after_limit = at.is_some() && ignored.newest > at;
    if ignored.newest <= latest_started || is_after_limit {
        return None;
    }
    let message = text![
        format!("`latest` is {}, but newer snapshots exist. ", latest.slot),
        ignored.message
    ];
    Some(etcd_cluster.warning(WarningType::NewerPointPassedOver, message))
}
