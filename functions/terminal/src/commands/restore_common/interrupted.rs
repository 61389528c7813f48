//! Renders an apply or undo that stopped partway.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::restore::RestoreResult;
use etcd_backup_contract::text;

use super::sections::render_overview;
use crate::command_line::CommandLine;
use crate::screen::Screen;

pub(crate) fn render_interrupted(result: &RestoreResult, reason: &Text) -> Screen {
    let mut screen = render_overview(result);
    screen.paragraph(text!["Reason: ", reason]);
    screen.fallback_command(
        "To see how to finish or undo it",
        CommandLine::status(Some(&result.cluster)).switch(flag::VERBOSE),
    );
    screen
}
