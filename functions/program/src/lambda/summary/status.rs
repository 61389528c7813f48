//! The summary of the etcd clusters' states, and of the list of their recovery points.

use etcd_backup_contract::restore::ListResult;
use etcd_backup_contract::status::{EtcdClusterStatus, Need, Status};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::verify;
use etcd_backup_contract::words::count;

use super::plan_event;

pub(in crate::lambda) fn of(status: &Status) -> Summary {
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
    // A restore would lose writes where a repair is due, so the states' own steps lead there.
    let needs_repair = most_urgent.need.is_urgent() && most_urgent.need != Need::Restore;
    if needs_repair || most_urgent.newest.is_none() {
        return summary.and("`etcd_clusters` has the next steps.");
    }
    let EtcdClusterStatus {
        cluster,
        etcd_cluster,
        ..
    } = most_urgent;
    let is_newest_unread = list.recovery_points.iter().any(|point| {
        (&point.cluster, &point.etcd_cluster) == (cluster, etcd_cluster)
            && Some(point.recovery_point) == most_urgent.newest
            && point.verified.is_none()
    });
    if is_newest_unread {
        return summary
            .and("To restore the newest, first send the event under `verify` to the function verify.")
            .with_verify(verify::Event {
                cluster: Some(cluster.clone()),
                etcd_cluster: Some(etcd_cluster.clone()),
                ..verify::Event::default()
            });
    }
    summary
        .and(&format!(
            "To plan a restore of {etcd_cluster}, send the event under `plan` to the function plan."
        ))
        .with_plan(plan_event(cluster, etcd_cluster, None))
}

fn of_states(most_urgent: &EtcdClusterStatus, others: &[EtcdClusterStatus]) -> Summary {
    let points = match (most_urgent.newest, most_urgent.verified) {
        (None, _) => "no complete recovery point".to_owned(),
        (Some(newest), None) => format!("recovery points up to {newest}, but no verified one"),
        (Some(newest), Some(verified)) if newest == verified => {
            format!("recovery points up to {newest}, which is verified")
        }
        (Some(newest), Some(verified)) => {
            format!("recovery points up to {newest}, and verified ones up to {verified}")
        }
    };
    let summary = Summary::new(format!(
        "{}: {} of {} has {points}.",
        most_urgent.need.in_words(),
        most_urgent.etcd_cluster,
        most_urgent.cluster
    ));
    let in_need = others.iter().filter(|other| other.need.is_any()).count();
    if in_need == 0 {
        return summary;
    }
    let more = count(in_need, "more etcd cluster");
    summary.and(&format!("You must also act on {more}."))
}
