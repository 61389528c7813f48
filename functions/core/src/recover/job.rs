//! A run's job and timeouts. A run is one CLI command or one state machine execution.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::recover::Way;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::model::restore_tags::id::RestoreId;
use crate::recover::action::RecoveryPhase;

/// Maximum wait in one phase. Lifecycle hooks and load balancers can delay a node for ten minutes,
/// and a new node needs about five to start etcd.
pub(crate) const PHASE_TIMEOUT: SignedDuration = SignedDuration::from_mins(20);
/// How long the same wait lasts before the operator is shown troubleshooting advice.
pub const HELP_DELAY: SignedDuration = SignedDuration::from_mins(5);

/// The confirmed recovery or undo that a run executes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryJob {
    /// The recovery ID.
    pub id: RestoreId,
    /// The direction that the operator has confirmed.
    #[serde(rename = "way")]
    pub direction: Way,
    /// When the operator confirmed the job.
    #[serde(rename = "since")]
    pub confirmed_at: Timestamp,
    /// The run's current phase. It is not stored in the record, so timeouts restart with each run.
    pub current: Option<CurrentPhase>,
}

/// A run's current phase and its start time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CurrentPhase {
    /// The phase in progress.
    pub phase: RecoveryPhase,
    /// When the run entered the phase.
    pub since: Timestamp,
}

impl RecoveryJob {
    /// Returns the current phase, or `None` before the first action and after the last.
    #[must_use]
    pub fn phase(&self) -> Option<RecoveryPhase> {
        self.current.map(|current| current.phase)
    }

    /// Whether the run has been in this phase for too long.
    pub(crate) fn is_overdue(&self, phase: RecoveryPhase, now: Timestamp) -> bool {
        self.current.is_some_and(|current| {
            current.phase == phase && now.duration_since(current.since) > PHASE_TIMEOUT
        })
    }
}

/// The state of an aborted run that is restarting the nodes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AbortState {
    /// The reason the run was aborted.
    #[serde(rename = "why")]
    pub reason: Text,
    /// A copy of the job with its own phase timer.
    pub job: RecoveryJob,
}

impl AbortState {
    /// Creates the abort state. The job's unfinished phase is cleared so that it is not displayed
    /// as completed.
    #[must_use]
    pub fn new(job: &RecoveryJob, reason: Text) -> Self {
        Self {
            reason,
            job: RecoveryJob {
                current: None,
                ..job.clone()
            },
        }
    }
}
