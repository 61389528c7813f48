//! Determines from verdicts whether etcd would start from a recovery point.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::text;

use super::recovery_point::{PointState, RecoveryPoint};
use crate::model::raft::startup::StartupAssessment;

/// Returns the reason, if any, why the point's members cannot start in a known order.
pub(crate) fn startup_blocker(point: &RecoveryPoint) -> Option<Text> {
    if let Some(member) = point.unstartable_members().first() {
        return Some(text!["etcd-manager cannot start its member {member}"]);
    }
    match point.assess_startup() {
        StartupAssessment::Ordered(_) => None,
        StartupAssessment::Inconsistent(contradiction) => {
            Some(text!["its members contradict each other: {contradiction}"])
        }
        StartupAssessment::NoMajority(no_majority) => Some(text!["{no_majority}"]),
        StartupAssessment::Unknown { reason, .. } => Some(reason.into()),
    }
}

/// Returns why the point cannot be restored as a whole. `None` if it can, or if that is not known.
pub(crate) fn known_flaw(point: &RecoveryPoint) -> Option<Text> {
    if point.has_outdated_verdict() {
        return None;
    }
    if let Some(reason) = point.unusable_reason() {
        return Some(reason.to_string().into());
    }
    if matches!(point.assess_startup(), StartupAssessment::Unknown { .. }) {
        return None;
    }
    startup_blocker(point)
}

/// Returns whether verification is all that the point needs to determine its start order.
pub(crate) fn needs_only_verification(point: &RecoveryPoint) -> bool {
    if point.has_outdated_verdict() {
        return point.state() == PointState::Complete && point.defect().is_none();
    }
    let lacks_verdicts = match point.assess_startup() {
        StartupAssessment::Unknown {
            needs_verification, ..
        } => needs_verification,
        StartupAssessment::Ordered(_) => point.lacks_verdict(),
        StartupAssessment::Inconsistent(_) | StartupAssessment::NoMajority(_) => false,
    };
    point.is_valid() && lacks_verdicts
}
