//! Summarizes etcd cluster status and recovery point listings.

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::humanize::count;
use etcd_backup_contract::point::PointState;
use etcd_backup_contract::restore::{ListResult, Mode, foreign_snapshot_caution};
use etcd_backup_contract::status::{EtcdClusterStatus, Need, Status};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::warning::{Warning, WarningType, earlier_data_advice};
use etcd_backup_contract::{defaults, text};

use super::events::{suggested_restore, with_suggestion};

/// Summarizes the status of all etcd clusters.
#[must_use]
pub fn summarize(status: &Status) -> Summary {
    match status.etcd_clusters.split_first() {
        Some((most_urgent, others)) => Summary::from_status(most_urgent, others),
        None => Summary::new("No matching etcd cluster was found in this account and region."),
    }
}

pub(super) fn summarize_list(list: &ListResult) -> Summary {
    let Some((most_urgent, others)) = list.etcd_clusters.split_first() else {
        let points = count(list.recovery_points.len(), "recovery point");
        return with_copies(Summary::new(format!("Listed {points}.")), list, None);
    };
    let summary = Summary::from_status(most_urgent, others);
    let details = most_urgent.next_steps.iter().map(|step| &step.details);
    if let Some(next_stage) = suggested_restore(details, Mode::Apply) {
        let mut summary = summary.with_sentence(
            "Send the event under `then` to the `restore` function only after those steps show \
             that the first-stage members are healthy.",
        );
        summary.then = Some(next_stage);
        return summary;
    }
    // Do not suggest a restore if the etcd cluster needs a repair, because a restore would lose
    // writes.
    if most_urgent.need.is_urgent() && most_urgent.need != Need::Restore {
        return summary;
    }
    with_restore_advice(summary, most_urgent, list)
}

fn with_restore_advice(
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
    let cluster_warnings = list.warnings.iter().filter(|warning| {
        warning.cluster.as_ref() == Some(cluster)
            && warning.etcd_cluster.as_ref() == Some(etcd_cluster)
    });
    if let Some(advice) = earlier_data_advice(cluster_warnings) {
        return with_suggestion(summary, &advice);
    }

    let pending = list.recovery_points.iter().find(|point| {
        (&point.cluster, &point.etcd_cluster) == (cluster, etcd_cluster)
            && point.state == PointState::Pending
            && newest.is_none_or(|newest| point.recovery_point >= newest)
    });
    if let Some(pending) = pending {
        let time = pending.recovery_point;
        summary = summary.with_sentence(&format!("EBS is still copying recovery point {time}."));
    }
    match &list.suggestion {
        Some(advice) => with_suggestion(summary, advice),
        None => with_copies(summary, list, Some(cluster)),
    }
}

/// Offers to restore from copies, for a cluster that has no usable recovery point.
fn with_copies(summary: Summary, list: &ListResult, cluster: Option<&String>) -> Summary {
    let not_found = list
        .warnings
        .iter()
        .filter(|warning| warning.kind == WarningType::NotFound)
        .filter(|warning| cluster.is_none() || warning.cluster.as_ref() == cluster)
        .min_by_key(|warning| warning.etcd_cluster.as_deref() != Some(defaults::ETCD_CLUSTER));
    let Some(Warning { message, .. }) = not_found else {
        if cluster.is_none() {
            return summary;
        }
        return summary.with_sentence("There is no usable recovery point.");
    };
    let Some(event) = suggested_restore([message], Mode::Plan) else {
        return summary;
    };
    if message.requires_setting() {
        return summary.with_sentence("Decide whether to restore another tool's snapshots.");
    }
    let advice = text![
        "Only copies or untrusted snapshots were found. ",
        foreign_snapshot_caution(),
        ". To plan a restore from them, ",
        Remedy::send(event)
    ];
    with_suggestion(summary, &advice)
}
