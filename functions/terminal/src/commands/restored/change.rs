//! Sends the event of an apply or an undo, and notes the commands that can follow it.

use std::path::Path;

use etcd_backup_contract::restore::{Event, Response, RestoreResult};
use etcd_backup_operations::restore::Restore;
use etcd_backup_operations::{Done, OperationError};

use super::screens::{IfRefused, shown};
use crate::line::Line;
use crate::output::Shown;
use crate::session::{ResponseWithJson, Session};

/// Applies or undoes.
pub(crate) async fn change(event: Event, session: &mut Session) -> Result<Shown, OperationError> {
    let answered = session.ask::<Restore>(event).await;
    // The commands are noted before an error is returned, because its message may name the undo.
    if let Some(result) = result_of(&answered) {
        note_next_commands(result, session);
    }
    shown(answered?, session, IfRefused::Succeed)
}

/// The result of a run that finished, or that stopped half-way.
fn result_of(
    answered: &Result<ResponseWithJson<Response>, OperationError>,
) -> Option<&RestoreResult> {
    match answered {
        Ok(answered) => match &answered.response {
            Response::Restore(result) => Some(result),
            Response::List(_) => None,
        },
        Err(stopped) => match stopped.done.as_deref() {
            Some(Done::Restore(result)) => Some(result),
            _ => None,
        },
    }
}

/// Notes the commands for the next stage and for the undo.
fn note_next_commands(result: &RestoreResult, session: &mut Session) {
    let save = session.options.save.as_deref();
    let related = &mut session.related;
    // If this result is not saved, a file that has the undo is better than the whole JSON.
    let keeps_known_undo = save.is_none() && related.undo.is_some();
    if !keeps_known_undo {
        related.undo = result.undo.as_ref().map(|undo| command_for(undo, save));
    }
    related.next_stage = result.then.as_ref().map(|then| command_for(then, save));
}

/// The command that sends an event of the result. It reads the file in which the result is saved,
/// or else has the whole JSON.
fn command_for(event: &Event, saved_in: Option<&Path>) -> Line {
    let whole = Line::of(event.clone());
    match saved_in {
        Some(file) => Line::reading(&whole.command, file),
        None => whole,
    }
}
