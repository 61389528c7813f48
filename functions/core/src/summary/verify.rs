//! Summarizes `verify` responses.

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::humanize::{count, etcd_clusters, format_utc};
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::restore::{Event, ResolvedRequest};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::text;
use etcd_backup_contract::verify::{Response, VerifyResult};
use etcd_backup_contract::warning::WarningType;

use super::events::with_suggestion;
use super::restore::quote;

/// Summarizes a `verify` response. `plan` has the options for the suggested plan.
#[must_use]
pub fn summarize(response: &Response, plan: Option<&Event>) -> Summary {
    match response {
        Response::Point(point) => {
            summarize_point(point, &ResolvedRequest::from_verification(plan, point))
        }
        Response::Sweep(sweep) => Summary::new(format!(
            "Verified {}, and left {} for the next run.",
            count(sweep.recovery_points.len(), "recovery point"),
            count(sweep.left, "snapshot")
        )),
        Response::Nothing(nothing) => Summary::from_no_op(nothing),
    }
}

fn summarize_point(point: &VerifyResult, request: &ResolvedRequest) -> Summary {
    let VerifyResult {
        cluster,
        etcd_cluster,
        recovery_point,
        ..
    } = point;
    let snapshots = count(point.members.len(), "snapshot");
    let (name, time) = (etcd_clusters([etcd_cluster]), format_utc(*recovery_point));
    let details = format!("Checked {snapshots} of {name} of {cluster} at {time}.");
    let worst = point.worst_verdict();
    let verdict = match worst {
        Verdict::Corrupt => "Corrupt: a member cannot start from its snapshot.",
        _ if point.members_contradict() => "Unusable: the members would not form a working etcd.",
        Verdict::Unsupported => "Unreadable: it is not known whether etcd can start.",
        Verdict::Degraded => "Degraded: the data can be restored, but there is damage.",
        Verdict::Ok => "Verified: etcd can start from these snapshots.",
    };
    let mut summary = Summary::new(verdict).with_sentence(&details);
    for warning in &point.warnings {
        if matches!(
            warning.kind,
            WarningType::NewerPointPassedOver | WarningType::PointStartedLater
        ) {
            summary = summary.with_sentence(&quote(&warning.message));
        }
    }
    // `plan` reads the verdict tags, and would only ask for this verification again.
    if point
        .warnings
        .iter()
        .any(|warning| warning.kind == WarningType::VerdictNotWritten)
    {
        return summary.with_sentence("A verdict was not saved, so `plan` cannot use it. Fix that, or decide on another point.");
    }
    let is_replaced = point
        .warnings
        .iter()
        .any(|warning| warning.kind == WarningType::DataReplaced);
    if is_replaced {
        summary = summary.with_sentence("etcd's data was replaced, so some points may be empty.");
    }
    for warning in &point.warnings {
        if warning.kind == WarningType::LateUndo {
            summary = summary.with_sentence(&quote(&warning.message));
        }
    }
    // The plan for an unusable point offers the next best data that is no later.
    let purpose = if is_replaced || worst == Verdict::Corrupt || point.members_contradict() {
        "see the alternatives"
    } else {
        "plan a restore"
    };
    with_suggestion(
        summary,
        &text!["To {purpose}, ", Remedy::send(request.plan())],
    )
}
