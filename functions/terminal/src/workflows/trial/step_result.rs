//! Result and error types for trial steps.

use crate::deployed::FunctionConfigError;

use etcd_backup_contract::restore::{Event, Response, RestoreResult};
use etcd_backup_contract::warning::Warning;
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::error::AwsError;

/// The output of a trial step that succeeded or was skipped.
pub(super) struct TrialStepOutput<T> {
    /// The value passed to later steps.
    pub(super) value: T,
    /// Whether the step actually ran its check.
    pub(super) was_tried: bool,
    /// The step's finding, or the reason why it was skipped.
    pub(super) message: String,
}

/// The result of a trial step.
pub(super) type TrialStepResult<T = ()> = Result<TrialStepOutput<T>, TrialStepError>;

/// The error message of a failed trial step.
pub(super) struct TrialStepError(pub(super) String);

macro_rules! impl_from_error {
    ($($error:ty),+) => {
        $(impl From<$error> for TrialStepError {
            fn from(error: $error) -> Self {
                Self(error.to_string())
            }
        })+
    };
}

impl_from_error!(String, &str, AwsError, FunctionConfigError);

impl From<OperationError> for TrialStepError {
    fn from(OperationError { cause, message, .. }: OperationError) -> Self {
        Self(format!("{}: {}", cause.name(), message.as_str()))
    }
}

impl TrialStepError {
    /// Creates an error from a message and the warnings that may explain it.
    pub(super) fn with_warnings(message: &str, warnings: &[Warning]) -> Self {
        let mut sentences = vec![message.to_owned()];
        for warning in warnings {
            sentences.push(warning.to_string());
        }
        Self(sentences.join(". "))
    }
}

impl<T> TrialStepOutput<T> {
    /// Creates the output of a successful step.
    pub(super) fn success(value: T, message: impl Into<String>) -> Self {
        Self {
            value,
            was_tried: true,
            message: message.into(),
        }
    }
}

impl TrialStepOutput<()> {
    /// Creates the output of a step that could not run its check.
    pub(super) fn skipped(reason: impl Into<String>) -> Self {
        Self {
            value: (),
            was_tried: false,
            message: reason.into(),
        }
    }
}

/// Extracts a plan's apply event, or returns its first refusal as an error.
pub(super) fn apply_event(plan: Response) -> Result<Event, TrialStepError> {
    let plan = restore_result(plan)?;
    if let Some(apply) = plan.apply {
        return Ok(apply);
    }
    match plan.refusals.first() {
        Some(refusal) => Err(refusal.message.as_str().into()),
        None => Err("no plan was returned".into()),
    }
}

/// Extracts the result of a plan, an apply or an undo.
pub(super) fn restore_result(response: Response) -> Result<RestoreResult, TrialStepError> {
    match response {
        Response::Restore(result) => Ok(*result),
        Response::List(_) => Err("a list was returned unexpectedly".into()),
    }
}
