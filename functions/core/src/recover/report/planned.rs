//! The plan response that the operator confirms.

use etcd_backup_contract::advice::join;
use etcd_backup_contract::recover::{Outcome, Response, Way};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use super::response::record_response;
use super::undo_limits;
use crate::model::ec2::commands;
use crate::model::recovery::record::{Milestone, RecoveryRecord};
use crate::recover::job::PHASE_TIMEOUT;
use crate::recover::nodes::ControlPlaneView;
use crate::recover::observed::ObservedCluster;
use crate::recover::stores::VersionChecker;

/// The effect of a run's remaining steps on the control-plane nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NodeEffect {
    /// No effect: the nodes are already started, or the recovery being undone never stopped them.
    None,
    /// An undo before the cutover restores the group sizes without stopping any node.
    SizesRestored,
    /// All nodes are terminated and replaced.
    Replaced,
}

/// Builds the plan response. `record` is the record as it will be once the run has started.
pub(crate) fn response(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
    effect: NodeEffect,
    warnings: Vec<Warning>,
) -> Response {
    let mut response = record_response(Outcome::Planned, observed, record);
    response.warnings = warnings;

    let has_started = observed.has_started(record);
    if has_started {
        response
            .warnings
            .extend(stopped_nodes_warning(observed, record));
    } else {
        response
            .warnings
            .extend(undo_limits::preflight_warnings(observed, record));
        response.began = None;
        // Omit a new recovery's ID from the plan, because it changes with each proposal. An undo
        // reuses its recovery's ID, so that ID can be shown.
        if record.direction() == Way::Forward {
            response.id = None;
        }
    }

    match effect {
        NodeEffect::None => response.groups.clear(),
        NodeEffect::SizesRestored => {}
        NodeEffect::Replaced => response.stops_nodes = !response.groups.is_empty(),
    }
    if effect != NodeEffect::None {
        response.unchecked = deferred_checks(observed, record, effect);
    }
    response
}

/// Lists the checks that only a real run can perform, because they need a temporary snapshot or an
/// update.
fn deferred_checks(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
    effect: NodeEffect,
) -> Vec<String> {
    let mut unchecked = Vec::new();
    let will_snapshot = match record.direction() {
        Way::Forward => !record.has_reached(Milestone::Down),
        Way::Back => !observed.has_started(record),
    };
    if will_snapshot {
        let names = VersionChecker { observed, record }.clusters_with_unknown_version();
        if !names.is_empty() {
            unchecked.push(format!(
                "whether the etcd version in the store's spec is compatible with the data of {}",
                join(names)
            ));
        }
        if record.direction() == Way::Back
            && !record.is_withdrawal()
            && effect == NodeEffect::Replaced
        {
            unchecked.push("whether etcd can start on the old volumes".to_owned());
        }
    }
    if effect == NodeEffect::Replaced {
        unchecked.push("whether you are allowed to resize the Auto Scaling groups".to_owned());
    }
    unchecked
}

/// Returns a warning if an interrupted run has left the nodes stopped.
fn stopped_nodes_warning(observed: &ObservedCluster, record: &RecoveryRecord) -> Option<Warning> {
    let is_down =
        record.may_keep_api_down() && ControlPlaneView { observed, record }.is_scaled_down();
    if !is_down {
        return None;
    }
    let mut message =
        text!["the control-plane nodes are stopped, so the Kubernetes API is down now"];
    if record.direction() == Way::Forward {
        message.push(text![
            ". To undo the recovery instead, ",
            commands::resume(&record.cluster, Way::Back)
        ]);
    }
    Some(Warning::new(WarningType::RestoreUnderWay, message))
}

/// Returns a warning if the operator's credentials may expire before the run restarts the nodes.
/// Reaching that step can take two phase timeouts: one to create the volumes and one to stop the
/// nodes.
#[must_use]
pub fn credential_expiry_warning(
    planned: &Response,
    expiry: Timestamp,
    now: Timestamp,
) -> Option<Warning> {
    let remaining = expiry.duration_since(now);
    if !planned.stops_nodes || remaining >= PHASE_TIMEOUT * 2 {
        return None;
    }
    let minutes = remaining.as_mins().max(0);
    let message = format!(
        "your AWS credentials expire in {minutes} min (AWS_CREDENTIAL_EXPIRATION). If that happens \
         while the control-plane nodes are stopped, they stay down until you run this command \
         with new credentials. Renew them first"
    );
    Some(Warning::new(WarningType::CredentialsExpire, message))
}
