//! Table rows and suggested commands shared by the `objects` screens.

use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::Named;

use crate::command_line::{CommandLine, InvokePolicy};
use crate::filter::SELECTION_FIELDS;
use crate::screen::Screen;

pub(super) fn object_row(object: &Named) -> [String; 3] {
    [
        object.kind.clone(),
        object.namespace.clone().unwrap_or_default(),
        object.name.clone(),
    ]
}

/// Suggests `undelete`, but only if the command selects objects, which `undelete` requires.
pub(super) fn suggest_undelete(screen: &mut Screen, purpose: &str, line: &CommandLine) {
    let has_selection = SELECTION_FIELDS.iter().any(|field| line.has_flag(*field));
    if has_selection && is_rereadable(line) {
        let line = CommandLine {
            command: "undelete".to_owned(),
            invoke: InvokePolicy::Never,
            ..line.clone()
        };
        screen.command(purpose, line);
    }
}

pub(super) fn suggest_get(screen: &mut Screen, purpose: &str, line: CommandLine) {
    if is_rereadable(&line) {
        screen.command(
            purpose,
            CommandLine {
                command: "objects get".to_owned(),
                ..line
            },
        );
    }
}

/// Whether the command's database can be read again. Standard input cannot.
fn is_rereadable(line: &CommandLine) -> bool {
    line.value(flag::DB) != Some("-")
}
