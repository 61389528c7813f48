//! The decision logic for a recovery, which restores a cluster's etcd clusters and replaces its
//! control-plane nodes.
//!
//! [`propose()`] runs all checks and describes what would happen. After that, [`next_action`] derives the
//! next action from the observed state and the
//! [record](crate::model::recovery::record::RecoveryRecord). It is stateless, so any machine can
//! resume after any call. If a run has to give up, [`next_abort_action`] returns the actions that
//! bring the nodes back.

// The job, the observed state, and the actions returned to the executor.
mod action;
mod job;
mod observed;

// The resources and checks that a recovery works with.
mod health;
mod nodes;

mod points;
mod rollback;
mod stores;
mod survivors;
mod temp_snapshots;
mod volume_plan;
mod volumes;

// The preflight checks, the reconciliation steps and the final report.
mod proposal;
mod report;
mod run;

// The repair of one member, which uses the same observations, actions and executor.
pub mod replacement;

// Logic specific to the Lambda function, which spreads a recovery over several invocations.
pub mod function;

#[cfg(test)]
mod tests;

pub use action::{AwsCall, CreateSnapshotParams, PhaseAction, RecoveryAction, RecoveryPhase};
pub use etcd_backup_contract::recover::{
    Change, EtcdClusterReport, GroupReport, Outcome, Recover, Response, Way,
};
pub use job::{AbortState, CurrentPhase, HELP_DELAY, RecoveryJob};
pub use observed::client_tokens::SentTokens;
pub use observed::instances::{Instance, InstanceState};
pub use observed::stores::{StoreControlFiles, StoreSpec};
pub use observed::{ObservedCluster, RecoverySettings};
pub use proposal::check::{proposal_to_check, report as check_report};
pub use proposal::manual::manual_recovery_advice;
pub use proposal::outcome::{ProposalOutcome, RecoveryProposal, RequiredRead};
pub use proposal::propose::propose;
pub use proposal::request::{RecoveryRequest, parse_initialization_rate};
pub use report::finished::{already_finished_response, finished_response};
pub use report::planned::credential_expiry_warning;
pub use report::response::{empty_response, refused_response};
pub use report::stopped::{StopReason, stopped_response};
pub use run::abort::next_abort_action;
pub use run::next::next_action;
pub use survivors::inspection::{
    UnverifiedSurvivors, all as survivor_temp_snapshots, await_survivor_snapshots,
    expired as expired_temp_snapshots, failed as failed_temp_snapshots,
};
pub use survivors::snapshots::snapshots_to_compare as survivors_to_compare;

pub use crate::model::groups::{
    FailedLaunch, GroupLifecycle, GroupMember, LaunchCapability, ScalingGroup, group_name_patterns,
};
