//! Builders shared by all `recover` responses.

use etcd_backup_contract::advice::Steps;
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::recover::{Change, EtcdClusterReport, Outcome, Response, Way};

use crate::model::ec2::ids::{Cluster, EtcdCluster};
use crate::model::recovery::record::{Milestone, RecordedMember, RecoveryRecord};
use crate::recover::nodes::ControlPlaneView;
use crate::recover::observed::ObservedCluster;
use crate::recover::points::MAIN;

/// Builds the response for a refused request.
#[must_use]
pub fn refused_response(cluster: &Cluster, direction: Way, refusals: Vec<Refusal>) -> Response {
    Response {
        refusals,
        ..empty_response(Outcome::Refused, cluster, direction)
    }
}

/// Builds a response that is not tied to a recovery record.
#[must_use]
pub fn empty_response(outcome: Outcome, cluster: &Cluster, direction: Way) -> Response {
    Response {
        outcome,
        cluster: cluster.to_string(),
        way: direction,
        id: None,
        began: None,
        ended: None,
        replacement: None,
        loses_since: None,
        etcd_clusters: Vec::new(),
        groups: Vec::new(),
        stops_nodes: false,
        unchecked: Vec::new(),
        down_seconds: None,
        refusals: Vec::new(),
        stopped: None,
        warnings: Vec::new(),
        next_steps: Steps::default(),
        probes: Vec::new(),
        apply: None,
        then: None,
        execution: None,
        phase: None,
        nodes: None,
        mail: None,
        failed: None,
    }
}

/// Builds a response from the record, without warnings or next steps.
pub(crate) fn record_response(
    outcome: Outcome,
    observed: &ObservedCluster,
    record: &RecoveryRecord,
) -> Response {
    let mut etcd_clusters: Vec<EtcdClusterReport> = observed
        .starting_etcd_clusters(record)
        .iter()
        .map(|name| etcd_cluster_report(observed, record, name))
        .collect();
    // Sort by kind of change, with `main` first within each kind.
    etcd_clusters.sort_by_key(|report| (report.change, report.etcd_cluster != MAIN));

    // Undoing a rollback loses the writes made since the restored etcd started. Undoing a survivor
    // rebuild does not, because the survivors' volumes keep those writes.
    let loses_since = match record.direction() {
        Way::Back
            if record
                .intent
                .etcd
                .keys()
                .any(|name| record.rolls_back(name)) =>
        {
            record.reached_at(Way::Forward, Milestone::Started)
        }
        Way::Forward | Way::Back => None,
    };
    Response {
        id: Some(record.id.to_string()),
        began: Some(record.started_at()),
        ended: record.reached_at(record.direction(), Milestone::Finished),
        loses_since,
        etcd_clusters,
        groups: ControlPlaneView { observed, record }.report(),
        down_seconds: down_seconds(record),
        ..empty_response(outcome, &record.cluster, record.direction())
    }
}

/// Returns the seconds from the `Down` milestone until the snapshots showed a quorum.
fn down_seconds(record: &RecoveryRecord) -> Option<i64> {
    let down = record.reached_at(record.direction(), Milestone::Down)?;
    let up = record.reached_at(record.direction(), Milestone::Quorum)?;
    Some(up.duration_since(down).as_secs().max(0))
}

fn etcd_cluster_report(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
    name: &EtcdCluster,
) -> EtcdClusterReport {
    let members = record.etcd_cluster_members(name);
    let unconfirmed = record.unconfirmed_members().map(|unconfirmed| {
        unconfirmed
            .iter()
            .filter(|member| member.etcd_cluster == *name)
            .map(|member| member.member.to_string())
            .collect()
    });
    let only_restarted = EtcdClusterReport {
        etcd_cluster: name.to_string(),
        change: Change::Restart,
        recovery_point: None,
        continued_from: Vec::new(),
        as_of: None,
        newer_backup: None,
        members: observed.member_list(name).members.len(),
        volumes: observed.member_volumes(name).len(),
        has_old_quorum: true,
        unproven: unconfirmed,
        new_volumes: Vec::new(),
        old_volumes: Vec::new(),
    };
    let Some(restored) = record.intent.etcd.get(name) else {
        return only_restarted;
    };

    let has_old_volume =
        |member: &&RecordedMember<'_>| member.old.iter().any(|id| observed.volume(id).is_some());
    let (change, volumes) = match &restored.survivors {
        Some(survivors) => (
            Change::Restore,
            survivors.len().saturating_sub(restored.damaged().count()),
        ),
        None => (
            Change::RollBack,
            members.iter().filter(has_old_volume).count(),
        ),
    };
    EtcdClusterReport {
        change,
        recovery_point: Some(restored.point),
        continued_from: restored
            .surviving_members()
            .map(|(member, _)| member.to_string())
            .collect(),
        as_of: restored.rebuild.as_ref().and_then(|rebuild| rebuild.as_of),
        newer_backup: restored
            .newer_backup
            .as_ref()
            .map(|backup| backup.name.clone()),
        members: restored.all_members().len(),
        volumes,
        has_old_quorum: !record
            .clusters_without_old_quorum(&observed.volumes)
            .contains(&name),
        new_volumes: members
            .iter()
            .filter_map(|member| member.new)
            .map(ToString::to_string)
            .collect(),
        old_volumes: members
            .iter()
            .flat_map(|member| member.old)
            .chain(observed.leftover_volumes(record, name))
            .map(ToString::to_string)
            .collect(),
        ..only_restarted
    }
}
