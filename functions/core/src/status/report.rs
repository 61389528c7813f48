//! Summarizes each etcd cluster's state and the operator's next steps.

use std::collections::BTreeSet;

use etcd_backup_contract::status::EtcdClusterStatus;
use jiff::Timestamp;

use super::health::HealthAssessor;
use super::health_report::{HealthReport, MemberHealth};
use super::urgency::sort_by_urgency;
use crate::model::ec2::ids::Member;
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::inventory::listing::Ec2Listing;
use crate::model::members::HealthFault;

/// Returns each etcd cluster's status for a list request. The backup interval is the only backup
/// setting available to such a request.
#[must_use]
pub fn list_statuses(
    listing: &Ec2Listing,
    scope: &Scope,
    period: SlotInterval,
    now: Timestamp,
) -> Vec<EtcdClusterStatus> {
    let assessor = HealthAssessor::new(listing, scope, period, now).with_optional_groups();
    let states = assessor.states();
    statuses(assessor.assess_all(&states))
}

/// Converts health results into statuses, most urgent first.
pub(super) fn statuses(all: impl IntoIterator<Item = HealthReport>) -> Vec<EtcdClusterStatus> {
    let mut all = Vec::from_iter(all);
    sort_by_urgency(&mut all, |report| report);
    all.into_iter().map(status).collect()
}

fn status(health: HealthReport) -> EtcdClusterStatus {
    // Several volumes may claim one member.
    let mut with_volume = BTreeSet::new();
    for member in &health.members {
        let Some(name) = &member.member else {
            continue;
        };
        if has_usable_volume(&health, name, member) {
            with_volume.insert(name);
        }
    }
    EtcdClusterStatus {
        cluster: health.etcd_cluster.cluster.to_string(),
        etcd_cluster: health.etcd_cluster.name.to_string(),
        need: health.need,
        finding: health.finding,
        deletion_accepted: health.is_deletion_accepted,
        members: health.member_count,
        volumes: with_volume.len(),
        troubles: health.faults.iter().map(HealthFault::report).collect(),
        points: health.point_count,
        newest: health.newest.map(Slot::time),
        verified: health.verified.map(Slot::time),
        left_behind: health.left_behind.into_iter().map(Slot::time).collect(),
        next_steps: health.cautions.into_iter().chain(health.steps).collect(),
    }
}

/// Whether the member has a volume with its data, and no restore or recovery still works on it.
fn has_usable_volume(health: &HealthReport, name: &Member, member: &MemberHealth) -> bool {
    let Some(volume) = &member.volume else {
        return false;
    };
    let is_lost = health
        .lost
        .as_ref()
        .is_some_and(|lost| lost.members.contains(name));
    let waits_for_restore = health
        .restores
        .iter()
        .any(|restore| restore.waiting.get(name) == Some(volume));
    let waits_for_recovery = health
        .recovery
        .as_ref()
        .is_some_and(|recovery| member.problem.is_some() && !recovery.survivors.contains(volume));
    !is_lost && !waits_for_restore && !waits_for_recovery
}
