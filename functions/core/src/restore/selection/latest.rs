//! Resolves `latest` to a recovery point: the catalog's recommendation, or else the newest complete
//! one. That is for an inspection, for fewer members than a quorum, and as a last resort.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::restore::Mode;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use crate::model::catalog::{DataCatalog, DataNeed, DataRequest};
use crate::model::ec2::slot::Slot;
use crate::model::point::advice::verify_event;
use crate::model::point::damage::LastVerdicts;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::startable::startup_blocker;
use crate::model::point::survivor::is_survivor_point;
use crate::model::point::time_limit::{describe_time_limit, is_within_time_limit};
use crate::model::raft::verdict::Verdict;
use crate::model::volume_plan::point::RecoveryPoints;
use crate::restore::request::validated::{AllowedRisk, RestoreRequest};
use crate::restore::request::validated::{RestorePointSelector, SourceSelector};

/// How many of the skipped points are reported with their reasons.
pub(crate) const MAX_SKIPPED_SHOWN: usize = 3;

/// Returns the point, time limit and members that a request asks for. It ignores named snapshots.
pub(crate) fn data_request(request: &RestoreRequest) -> DataRequest {
    // An event that names a point keeps the operator's original time in `next_at`.
    let limit = match request.selector {
        SourceSelector::Point {
            point: RestorePointSelector::Latest { at, .. },
            ..
        } => at,
        _ => request.next_at,
    };
    let mut wanted = DataRequest::up_to(limit, request.typed_minute);
    wanted.declines_verification = request.allows(AllowedRisk::Unordered);
    if let SourceSelector::Point { point, members, .. } = &request.selector {
        wanted.members.clone_from(members);
        match *point {
            RestorePointSelector::Slot(slot) => wanted.named = Some(slot.time()),
            RestorePointSelector::Latest { verified, .. } => wanted.requires_ok = verified,
        }
    }
    wanted
}

/// Returns the recommended point of the region that the request selects, unless it is a last resort
/// or lacks a verdict that the request requires.
pub(super) fn recommended_point(request: &RestoreRequest, local: &DataCatalog) -> Option<Slot> {
    let region = request.source_region.as_ref();
    let copies = region.and_then(|region| local.copies_from(region));
    let catalog = copies.map_or(local, |copies| &copies.catalog);
    let wanted = data_request(request);
    let best = catalog.recommend(&wanted)?.entry;
    let is_usable = match best.need {
        DataNeed::Nothing => !wanted.requires_ok || best.members.len() == best.member_count,
        DataNeed::Verification => !wanted.requires_ok,
        DataNeed::Override => wanted.declines_verification && !wanted.requires_ok,
        _ => false,
    };
    best.point.filter(|_| is_usable && request.cut_over)
}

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

/// Returns the latest point that meets the requirements.
pub(super) fn resolve_latest<'p>(
    points: &'p RecoveryPoints<'_>,
    requirements: LatestPointCriteria,
) -> Result<&'p RecoveryPoint, Refusal> {
    let etcd_cluster = &points.etcd_cluster;
    let mut skipped = Vec::new();
    for point in points.newest_first {
        if !is_within_time_limit(point, requirements.at) || is_survivor_point(point) {
            continue;
        }
        let Some(reason) = reason_to_skip(point, requirements) else {
            return Ok(point);
        };
        skipped.push(text![format!("{} (", point.slot.readable()), reason, ")"]);
    }
    let until = describe_time_limit(requirements.at);
    let name = format!(
        "{} of {}",
        etcd_clusters([&etcd_cluster.name]),
        etcd_cluster.cluster
    );
    let message = if skipped.is_empty() {
        let oldest = points
            .newest_first
            .last()
            .filter(|_| requirements.at.is_some());
        text![
            "there are no recovery points of ",
            Text::subject(name),
            "{until} in this account and region"
        ]
        .and(oldest.map(|oldest| format!("The oldest is {}", oldest.slot.readable())))
    } else {
        text![
            "no recovery point of {name}{until} qualifies as `latest`: ",
            Text::join_limited(&skipped, MAX_SKIPPED_SHOWN, ", "),
            ". You can select one by its time. To see them all, ",
            Remedy::send(etcd_cluster.event(Mode::List)),
        ]
    };
    Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message))
}

/// Returns whether an event without options would find a point to restore.
pub(crate) fn has_default_point(points: &RecoveryPoints<'_>) -> bool {
    let defaults = LatestPointCriteria {
        verified: false,
        known_order: true,
        at: None,
    };
    resolve_latest(points, defaults).is_ok()
}

/// Returns the reason, if any, why the point cannot be `latest`.
fn reason_to_skip(point: &RecoveryPoint, requirements: LatestPointCriteria) -> Option<Text> {
    if let Some(reason) = point.unusable_reason() {
        return Some(reason.to_string().into());
    }
    // An exact time means this point, so the plan reports its problems instead of skipping it.
    let must_start = requirements.known_order && requirements.at != Some(point.slot.time());
    if must_start && let Some(reason) = startup_blocker(point) {
        return Some(reason);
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
    request: &RestoreRequest,
) -> Option<Warning> {
    // Several members are verified first anyway.
    if point.expected_members().len() > 1 && !request.allows(AllowedRisk::Unordered) {
        return None;
    }
    let damaged = find_damaged_predecessor(point, points.newest_first)?.readable();
    let (etcd_cluster, slot) = (&points.etcd_cluster, point.slot);
    let time = slot.readable();
    let message = text![
        "{time} has not been verified, and the last verified backup of its volumes, from \
         {damaged}, is unusable. To verify it first, ",
        Remedy::send(verify_event(etcd_cluster, slot))
    ];
    Some(etcd_cluster.warning(WarningType::NotExamined, message))
}

/// Returns the last verified point of this one's volumes, if that was unusable.
pub(crate) fn find_damaged_predecessor(
    point: &RecoveryPoint,
    newest_first: &[RecoveryPoint],
) -> Option<Slot> {
    let earlier = &newest_first[newest_first.partition_point(|other| other.slot >= point.slot)..];
    LastVerdicts::among(earlier).unusable_at(point)
}
