//! Detects a cluster whose control-plane groups are gone, even if its volumes are intact.
//!
//! With no group to inspect, the members' diagnosis needs hours of verdicts to conclude that no node
//! is starting. Until then, the cluster would count as backed up.

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::status::{FindingKind, Need};
use etcd_backup_contract::{links, text};

use super::health_report::HealthReport;
use crate::model::groups::ScalingGroup;
use crate::model::members::{HealthSignals, MembershipHealth};
use crate::model::trial::is_trial_cluster;

/// Returns whether a cluster has neither a control-plane group nor an attached volume, as after
/// `kops delete cluster`. `on_nodes` has its etcd clusters.
pub(super) fn are_groups_gone(
    on_nodes: &[&MembershipHealth<'_>],
    signals: HealthSignals<'_>,
) -> bool {
    on_nodes.iter().all(|health| {
        let cluster = &health.etcd_cluster.cluster;
        let mut volumes = health.member_list.volumes.iter();
        let lacks_groups =
            |groups: &[ScalingGroup]| !groups.iter().any(|it| it.is_control_plane(cluster));
        signals.groups.is_some_and(lacks_groups)
            && !volumes.any(|(_, volume)| volume.is_attached())
            && !is_trial_cluster(cluster.as_str())
    })
}

/// Gives the finding to an etcd cluster that has nothing else to report.
pub(super) fn add_missing_groups(
    report: &mut HealthReport,
    health: &MembershipHealth<'_>,
    signals: HealthSignals<'_>,
) {
    // The steps that follow a restore or an undo say themselves what to do without groups.
    let is_quiet = report.need == Need::Nothing && !report.has_steps();
    if !is_quiet || !health.lacks_control_plane(signals) {
        return;
    }
    report.need = Need::Start;
    report.urgency.need = Need::Start;
    report.urgency.may_be_intended = true;
    report.finding = Some(FindingKind::NoControlPlane);
    report.steps = vec![Step::new(text![
        "The volumes are still there, but an Auto Scaling group is missing. Unless a node is \
         starting, or you failed over to another region, follow ",
        links::DELETED_CLUSTER
    ])];
}
