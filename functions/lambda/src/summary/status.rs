//! The summary of the etcd clusters' states, and of the list of their recovery points.

use etcd_backup_contract::point::PointState;
use etcd_backup_contract::restore::{ListResult, ListedPoint, Mode};
use etcd_backup_contract::status::{EtcdClusterStatus, FindingKind, Need, Status};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::verify;
use etcd_backup_contract::warning::UNREAD_VOLUMES;
use etcd_backup_contract::words::count;
use etcd_backup_core::model::raft::verdict::is_outdated;

use super::events::{plan_event, suggested_recoveries, suggested_restore};
use super::with_way_to_replaced_data;

const SEE_THE_STEPS: &str = "`etcd_clusters` has the next steps.";

pub(crate) fn of(status: &Status) -> Summary {
    match status.etcd_clusters.split_first() {
        Some((most_urgent, others)) => of_states(most_urgent, others),
        None => Summary::new("No etcd cluster was found in this account and region."),
    }
}

pub(super) fn of_list(list: &ListResult) -> Summary {
    let Some((most_urgent, others)) = list.etcd_clusters.split_first() else {
        let points = count(list.recovery_points.len(), "recovery point");
        return Summary::new(format!("Listed {points}."));
    };
    let summary = of_states(most_urgent, others);
    let details = most_urgent.next_steps.iter().map(|step| &step.details);
    if let Some(next_stage) = suggested_restore(details, Mode::Apply) {
        let mut summary = summary.and(
            "When the members of the first stage are healthy, send the event under `then` to the \
             function restore.",
        );
        summary.then = Some(next_stage);
        return summary;
    }
    // A restore would lose writes where a repair is due.
    if most_urgent.need.is_urgent() && most_urgent.need != Need::Restore {
        return summary.and(SEE_THE_STEPS);
    }
    with_way_to_a_restore(summary, most_urgent, list)
}

fn with_way_to_a_restore(
    mut summary: Summary,
    state: &EtcdClusterStatus,
    list: &ListResult,
) -> Summary {
    let EtcdClusterStatus {
        cluster,
        etcd_cluster,
        newest,
        ..
    } = state;
    let own_warnings = list.warnings.iter().filter(|warning| {
        warning.cluster.as_ref() == Some(cluster)
            && warning.etcd_cluster.as_ref() == Some(etcd_cluster)
    });
    if let Some(summary) = with_way_to_replaced_data(&summary, own_warnings) {
        return summary;
    }

    let mut from_the_newest_on = list.recovery_points.iter().filter(|point| {
        (&point.cluster, &point.etcd_cluster) == (cluster, etcd_cluster)
            && newest.is_none_or(|newest| point.recovery_point >= newest)
    });
    let is_pending = |point: &&ListedPoint| point.state == PointState::Pending;
    if let Some(pending) = from_the_newest_on.clone().find(is_pending) {
        let time = pending.recovery_point;
        summary = summary.and(&format!("EBS is still copying the point {time}."));
    }
    if let Some(unread) = from_the_newest_on.find(|point| must_be_read(point)) {
        return summary
            .and("To restore the newest by hand, first send the event under `verify` to the function verify.")
            .with_verify(verify::Event {
                cluster: Some(cluster.clone()),
                etcd_cluster: Some(etcd_cluster.clone()),
                recovery_point: Some(unread.recovery_point.to_string()),
                ..verify::Event::default()
            });
    }
    if newest.is_none() {
        return summary.and(SEE_THE_STEPS);
    }
    summary
        .and(&format!(
            "To plan a restore of {etcd_cluster} by hand, send the event under `plan` to the function plan."
        ))
        .with_plan(plan_event(cluster, etcd_cluster, None))
}

/// Whether the point lacks nothing but a verdict of this version.
fn must_be_read(point: &ListedPoint) -> bool {
    let mut verdicts = point
        .members
        .iter()
        .filter_map(|member| member.verified.as_deref());
    let lacks_verdict = point.verified.is_none() || verdicts.any(is_outdated);
    point.state == PointState::Complete && point.flaw.is_none() && lacks_verdict
}

fn of_states(most_urgent: &EtcdClusterStatus, others: &[EtcdClusterStatus]) -> Summary {
    let points = match (most_urgent.newest, most_urgent.verified) {
        (None, _) => "no usable recovery point".to_owned(),
        (Some(newest), None) => format!("recovery points up to {newest}, but no verified one"),
        (Some(newest), Some(verified)) if newest == verified => {
            format!("recovery points up to {newest}, which is verified")
        }
        (Some(newest), Some(verified)) => {
            format!("recovery points up to {newest}, and verified ones up to {verified}")
        }
    };
    let mut state = format!(
        "{}: {} of {} has {points}.",
        most_urgent.need.in_words(),
        most_urgent.etcd_cluster,
        most_urgent.cluster
    );
    if most_urgent.finding == Some(FindingKind::UnreadVolumes) {
        state = format!("{UNREAD_VOLUMES} Otherwise: {state}");
    }
    let mut summary = Summary::new(state);
    let steps = most_urgent.next_steps.iter().map(|step| &step.what);
    if most_urgent.need == Need::Restore
        && let [only] = suggested_recoveries(steps)[..]
    {
        summary = summary.and("If the stack has `Recover=on`, send the event under `recover` to the function recover.").with_recover(only.clone());
    }
    let in_need = others.iter().filter(|other| other.need.is_any()).count();
    if in_need == 0 {
        return summary;
    }
    let more = count(in_need, "more etcd cluster");
    summary.and(&format!("You must also act on {more}."))
}
