//! Summarizes `verify` responses.

use etcd_backup_contract::humanize::count;
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::verify::{Response, VerifyResult};
use etcd_backup_contract::warning::{WarningType, earlier_data_advice};

use super::events::{list_event, plan_event, with_suggestion};

/// Summarizes a `verify` response.
#[must_use]
pub fn summarize(response: &Response) -> Summary {
    match response {
        Response::Point(point) => summarize_point(point),
        Response::Sweep(sweep) => Summary::new(format!(
            "Verified {}, and left {} for the next run.",
            count(sweep.recovery_points.len(), "recovery point"),
            count(sweep.left, "snapshot")
        )),
        Response::Nothing(nothing) => Summary::from_no_op(nothing),
    }
}

fn summarize_point(point: &VerifyResult) -> Summary {
    let VerifyResult {
        cluster,
        etcd_cluster,
        recovery_point,
        ..
    } = point;
    let snapshots = count(point.members.len(), "snapshot");
    let details =
        format!("Checked {snapshots} of {etcd_cluster} of {cluster} at {recovery_point}.");
    let worst = point.worst_verdict();
    let verdict = match worst {
        Verdict::Corrupt => "Corrupt: a member cannot start from its snapshot.",
        _ if point.members_contradict() => "Unusable: the members would not form a working etcd.",
        Verdict::Unsupported => "Unreadable: it is not known whether etcd can start.",
        Verdict::Degraded => "Degraded: the data can be restored, but there is damage.",
        Verdict::Ok => "Verified: etcd can start from these snapshots.",
    };
    let summary = Summary::new(verdict).with_sentence(&details);
    // `plan` reads the verdict tags, and would only ask for this verification again.
    if point
        .warnings
        .iter()
        .any(|warning| warning.kind == WarningType::VerdictNotWritten)
    {
        return summary.with_sentence("A verdict was not saved, so `plan` cannot use it. Fix that, or decide on another point.");
    }
    if worst == Verdict::Corrupt {
        return summary
            .with_sentence(
                "To find another point, send the event under `plan` to the `plan` function.",
            )
            .with_plan(list_event(cluster, etcd_cluster));
    }
    if let Some(advice) = earlier_data_advice(&point.warnings) {
        return with_suggestion(summary, &advice);
    }
    // Suggest a plan even if the members have no safe startup order. The plan is then refused, and
    // the refusal lists the remedies.
    summary
        .with_sentence("To plan a restore, send the event under `plan` to the `plan` function.")
        .with_plan(plan_event(cluster, etcd_cluster, Some(*recovery_point)))
}
