//! Reports a cluster whose volumes are intact, but whose control-plane groups are gone.
//!
//! With no group to inspect, the members' diagnosis needs hours of verdicts to conclude that no node
//! is starting. Until then, the cluster would count as backed up.

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::status::{FindingKind, Need};
use etcd_backup_contract::{links, text};

use super::health_report::HealthReport;
use crate::model::members::{HealthSignals, MembershipHealth};

/// Gives the finding to an etcd cluster that has nothing else to report.
pub(super) fn add_missing_groups(
    report: &mut HealthReport,
    health: &MembershipHealth<'_>,
    signals: HealthSignals<'_>,
) {
    // The steps that follow a restore or an undo say themselves what to do without groups.
    let is_quiet = report.need == Need::Nothing && report.steps.is_empty();
    if !is_quiet || !health.lacks_control_plane(signals) {
        return;
    }
    report.need = Need::Start;
    // The cluster may have been deleted on purpose, so it must hide no other cluster's problem.
    report.urgency.need = Need::Recount;
    report.finding = Some(FindingKind::NoControlPlane);
    report.steps = vec![Step::new(text![
        "The volumes are still there, but an Auto Scaling group is missing. Unless a node is \
         starting, or you failed over to another region, follow ",
        links::DELETED_CLUSTER
    ])];
}
