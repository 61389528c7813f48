//! Summarizes etcd cluster status and recovery point listings.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Step, Text};
use etcd_backup_contract::copy;
use etcd_backup_contract::diagnosis::{group_by_diagnosis, shared_headline};
use etcd_backup_contract::humanize::{count, etcd_clusters, format_utc};
use etcd_backup_contract::point::PointState;
use etcd_backup_contract::printable;
use etcd_backup_contract::restore::{ListResult, Mode};
use etcd_backup_contract::status::{EtcdClusterStatus, Need, Status, has_several_clusters};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::warning::WarningType;

use super::events::{suggested_restore, with_suggestion};

/// Summarizes the status of all etcd clusters.
#[must_use]
pub fn summarize(status: &Status) -> Summary {
    summarize_etcd_clusters(status).with_left_out(&status.left_out)
}

fn summarize_etcd_clusters(status: &Status) -> Summary {
    let copies = copy::headline(&status.copies);
    let Some((most_urgent, others)) = status.etcd_clusters.split_first() else {
        let nothing = "No matching etcd cluster was found in this account and region.";
        return Summary::new(copies.as_deref().unwrap_or(nothing));
    };
    let summary = Summary::from_status(most_urgent, others);
    match copies {
        Some(copies) => summary.with_sentence(&copies),
        None => summary,
    }
}

pub(super) fn summarize_list(list: &ListResult) -> Summary {
    if let Some(advice) = list.copies_suggestion() {
        // The status of this region's volumes is only background to a restore from copies.
        let local = group_by_diagnosis(&list.etcd_clusters).into_iter().next();
        let local = local.filter(|group| group[0].need.requires_action());
        let sentences = local.map(|group| shared_headline(&group)).into_iter();
        let sentences: Vec<String> = sentences.chain(copy::headline(&list.copies)).collect();
        let summary = Summary::new(sentences.join(" ")).with_left_behind(&list.etcd_clusters);
        return with_suggestion(summary, advice);
    }
    let Some((most_urgent, others)) = list.etcd_clusters.split_first() else {
        let points = count(list.recovery_points.len(), "recovery point");
        let copies = copy::headline(&list.copies);
        return Summary::new(copies.unwrap_or_else(|| format!("Listed {points}.")));
    };
    // Steps come first, so no cluster has any if the first has none.
    if most_urgent.need == Need::Nothing && most_urgent.next_steps.is_empty() {
        let existing = list
            .etcd_clusters
            .iter()
            .filter(|it| it.need == Need::Nothing);
        let clusters: BTreeSet<String> = existing.map(|it| it.cluster.clone()).collect();
        if list.suggestion.is_none() && clusters.len() > 1 {
            let (all, names) = (
                count(clusters.len(), "cluster"),
                printable::list(&Vec::from_iter(clusters)),
            );
            return Summary::new(format!("{all} are backed up: {names}."))
                .with_left_behind(&list.etcd_clusters)
                .with_sentence("To plan a restore, add `cluster` with one of those names.");
        }
    }
    let summary = summarize_states(most_urgent, others, list);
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
    // writes. After a wipe, the repair would only keep the new etcd.
    let mut warnings = list.warnings.iter();
    let is_wiped =
        list.suggestion.is_some() && warnings.any(|it| it.kind == WarningType::DataReplaced);
    if most_urgent.need.is_urgent() && most_urgent.need != Need::Restore && !is_wiped {
        return summary;
    }
    with_restore_advice(summary, most_urgent, list)
}

/// Summarizes the statuses, without what the list's suggestion goes on to say.
fn summarize_states(
    most_urgent: &EtcdClusterStatus,
    others: &[EtcdClusterStatus],
    list: &ListResult,
) -> Summary {
    if list.suggestion.is_none() {
        return Summary::from_status(most_urgent, others);
    }
    let without_plan = most_urgent.next_steps.iter().map(|step| {
        if suggested_restore([&step.what], Mode::Plan).is_some() {
            return Step::new(step.what.first_step());
        }
        step.clone()
    });
    let most_urgent = EtcdClusterStatus {
        next_steps: without_plan.collect(),
        ..most_urgent.clone()
    };
    Summary::from_status(&most_urgent, others)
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
    let mut statuses = list.etcd_clusters.iter();
    if statuses.any(|other| other.cluster != *cluster && other.need.is_serious()) {
        summary = summary.with_sentence(&format!("Begin with {cluster}."));
    }
    let pending = list.recovery_points.iter().find(|point| {
        (&point.cluster, &point.etcd_cluster) == (cluster, etcd_cluster)
            && point.state == PointState::Pending
            && newest.is_none_or(|newest| point.recovery_point >= newest)
    });
    // A question says itself what is at stake.
    let is_asking = list.suggestion.iter().any(Text::is_question);
    if let Some(pending) = pending.filter(|_| !is_asking) {
        let time = format_utc(pending.recovery_point);
        summary = summary.with_sentence(&format!("EBS is still copying recovery point {time}."));
    }
    let needs_restore = matches!(
        state.need,
        Need::Restore | Need::Compare | Need::Recount | Need::Deleted
    );
    match &list.suggestion {
        Some(advice) if advice.requires_setting() => summary.with_sentence(
            "Decide whether to restore another tool's snapshots, as in `suggestion`.",
        ),
        Some(advice) => with_suggestion(summary, advice),
        None if has_several_clusters(&list.etcd_clusters) && !needs_restore => {
            summary.with_sentence("To plan a restore, add `cluster`.")
        }
        None => summary.with_sentence(&format!(
            "There is no usable recovery point of {}.",
            etcd_clusters([etcd_cluster])
        )),
    }
}
