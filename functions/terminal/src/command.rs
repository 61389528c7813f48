//! What each command must say about itself.

use std::path::Path;

use etcd_backup_operations::OperationError;

use super::output::Shown;
use super::saved::Saved;
use super::session::Session;
use super::settings::Given;

/// A command with its flags.
pub(super) trait Command {
    /// Whether `--save` must leave its input alone until there is a result.
    const NEEDS_INPUT_AGAIN: bool = false;
    /// Whether it cleans up after Ctrl-C by itself.
    const HANDLES_CTRL_C: bool = false;

    /// As it is typed.
    fn name(&self) -> &'static str;

    /// What its flags say about the settings.
    fn settings(&self) -> Given {
        Given::new()
    }

    /// The file with its request.
    fn input(&self) -> Option<&Path> {
        None
    }

    /// Does it. `saved` is what that file has.
    async fn run(self, session: &mut Session, saved: Saved) -> Result<Shown, OperationError>;
}
