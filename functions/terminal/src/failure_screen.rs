//! Renders a command's error.

use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::text;
use etcd_backup_operations::{OperationError, OperationErrorKind, PartialResult};

use super::command_line::CommandLine;
use super::commands::{backup, restore_common, verify};
use super::failure::{is_usage_error, suggest_next_step};
use super::screen::{HeadlineTone, Screen};

/// Renders an error. A partial result is rendered by the command that it belongs to.
pub(super) fn render(error: &OperationError, current: &CommandLine) -> Screen {
    let message = &error.message;
    match error.partial_result.as_deref() {
        Some(PartialResult::Backup(result)) => {
            return backup::render_failure(result, message, current);
        }
        Some(PartialResult::Restore(result)) => {
            return restore_common::render_interrupted(result, message);
        }
        Some(PartialResult::Verify(response)) => {
            return verify::render_failure(response, message, current);
        }
        Some(
            PartialResult::Migration(_)
            | PartialResult::Watch(_)
            | PartialResult::Copy(_)
            | PartialResult::Other(_),
        )
        | None => {}
    }
    let refusal = match error.cause {
        OperationErrorKind::Refused(kind) => kind,
        cause if is_usage_error(cause) => RefusalKind::InvalidRequest,
        _ => return Screen::new(HeadlineTone::Bad, text!["Failed: ", message]),
    };
    let mut screen = Screen::new(HeadlineTone::Bad, text!["Refused: ", message]);
    suggest_next_step(&mut screen, refusal, current);
    screen
}
