//! Reports a cluster whose volumes are intact, but whose control-plane groups are gone.
//!
//! With no group to inspect, the members' diagnosis needs hours of verdicts to conclude that no node
//! is starting. Until then, the cluster would count as backed up.

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::status::{FindingKind, Need};
use etcd_backup_contract::{links, text};

use super::health_report::HealthReport;
use crate::model::members::{HealthSignals, MembershipHealth};
use crate::model::trial;

/// Gives the finding to an etcd cluster that has nothing else to report.
pub(super) fn add_missing_groups(
    report: &mut HealthReport,
    health: &MembershipHealth<'_>,
    signals: HealthSignals<'_>,
) {
    let cluster = &health.etcd_cluster.cluster;
    let mut volumes = health.member_list.volumes.iter();
    let lacks_group = volumes.any(|(_, volume)| signals.lacks_group_and_node(cluster, volume));
    // The steps that follow a restore or an undo say themselves what to do without groups.
    let is_quiet = report.need == Need::Nothing && report.steps.is_empty();
    if !is_quiet
        || !lacks_group
        || health.has_quorum_without(health.detached().len())
        || trial::is_trial_cluster(cluster.as_str())
    {
        return;
    }
    report.need = Need::Start;
    report.urgency.need = Need::Start;
    report.finding = Some(FindingKind::NoControlPlane);
    report.steps = vec![Step::new(text![
        "The volumes are still there, but an Auto Scaling group is missing. Unless a node is \
         starting, or you failed over to another region, follow ",
        links::DELETED_CLUSTER
    ])];
}
