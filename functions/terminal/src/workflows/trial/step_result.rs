//! How a step of a trial ends.

use etcd_backup_contract::restore::{Event, Response, RestoreResult};
use etcd_backup_contract::warning::Warning;
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::error::AwsError;
use etcd_backup_operations::aws::functions::NoSettings;

/// How a step that did not fail has ended.
pub(super) struct Passed<T> {
    /// What later steps need of it.
    pub(super) value: T,
    /// Whether it could try what it is about.
    pub(super) was_tried: bool,
    /// What it found, or why it could not try.
    pub(super) message: String,
}

/// What a step found, or why it did not work.
pub(super) type StepResult<T = ()> = Result<Passed<T>, StepError>;

/// Why a step did not work.
pub(super) struct StepError(pub(super) String);

macro_rules! reasons {
    ($($error:ty),+) => {
        $(impl From<$error> for StepError {
            fn from(error: $error) -> Self {
                Self(error.to_string())
            }
        })+
    };
}

reasons!(String, &str, AwsError, NoSettings);

impl From<OperationError> for StepError {
    fn from(OperationError { cause, message, .. }: OperationError) -> Self {
        Self(format!("{}: {}", cause.name(), message.as_str()))
    }
}

impl StepError {
    /// What went wrong, followed by the warnings that may explain it.
    pub(super) fn with_warnings(what: &str, warnings: &[Warning]) -> Self {
        let mut sentences = vec![what.to_owned()];
        for warning in warnings {
            sentences.push(warning.to_string());
        }
        Self(sentences.join(". "))
    }
}

impl<T> Passed<T> {
    /// The step has shown that something works.
    pub(super) fn works(value: T, message: impl Into<String>) -> Self {
        Self {
            value,
            was_tried: true,
            message: message.into(),
        }
    }
}

impl Passed<()> {
    /// The step could show nothing, for this reason.
    pub(super) fn not_tried(why: impl Into<String>) -> Self {
        Self {
            value: (),
            was_tried: false,
            message: why.into(),
        }
    }
}

/// The event that applies a plan, or what stands in its way.
pub(super) fn apply_event(plan: Response) -> Result<Event, StepError> {
    let plan = restore_result(plan)?;
    if let Some(apply) = plan.apply {
        return Ok(apply);
    }
    match plan.refusals.first() {
        Some(refusal) => Err(refusal.message.as_str().into()),
        None => Err("no plan was returned".into()),
    }
}

/// The result of a plan, an apply or an undo.
pub(super) fn restore_result(response: Response) -> Result<RestoreResult, StepError> {
    match response {
        Response::Restore(result) => Ok(*result),
        Response::List(_) => Err("a list was returned unexpectedly".into()),
    }
}
