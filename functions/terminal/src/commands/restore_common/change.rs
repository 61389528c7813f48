//! Sends an apply or undo event, and records the follow-up commands.

use std::path::Path;

use etcd_backup_contract::restore::{Event, Response, RestoreResult};
use etcd_backup_operations::restore::RestoreService;
use etcd_backup_operations::{OperationError, PartialResult};

use super::screens::{RefusalExitPolicy, render_response};
use crate::command_line::CommandLine;
use crate::output::CliOutput;
use crate::session::{CliSession, ResponseWithJson};

/// Runs an apply or an undo, and renders the result.
pub(crate) async fn apply_or_undo(
    event: Event,
    session: &mut CliSession,
) -> Result<CliOutput, OperationError> {
    let outcome = session.run_operation::<RestoreService>(event).await;
    // Record the commands before returning an error, because its message may suggest the undo.
    if let Some(result) = restore_result(&outcome) {
        record_next_commands(result, session);
    }
    render_response(outcome?, session, RefusalExitPolicy::Succeed)
}

/// Extracts the restore result from a finished or interrupted run.
fn restore_result(
    outcome: &Result<ResponseWithJson<Response>, OperationError>,
) -> Option<&RestoreResult> {
    match outcome {
        Ok(reply) => match &reply.response {
            Response::Restore(result) => Some(result),
            Response::List(_) => None,
        },
        Err(error) => match error.partial_result.as_deref() {
            Some(PartialResult::Restore(result)) => Some(result),
            _ => None,
        },
    }
}

/// Records the commands for the next stage and for the undo.
fn record_next_commands(result: &RestoreResult, session: &mut CliSession) {
    let save = session.options.save.as_deref();
    let related = &mut session.related;
    // Without `--save`, a new undo command would need inline JSON. Prefer the known undo command,
    // which reads an existing file.
    let keeps_known_undo = save.is_none() && related.undo.is_some();
    if !keeps_known_undo {
        related.undo = result.undo.as_ref().map(|undo| event_command(undo, save));
    }
    related.next_stage = result.then.as_ref().map(|then| event_command(then, save));
}

/// Builds the command that sends `event`. The command reads the saved result file if there is one,
/// and otherwise takes inline JSON.
fn event_command(event: &Event, saved_in: Option<&Path>) -> CommandLine {
    let inline = CommandLine::from_request(event.clone());
    match saved_in {
        Some(file) => CommandLine::with_input_file(&inline.command, file),
        None => inline,
    }
}
