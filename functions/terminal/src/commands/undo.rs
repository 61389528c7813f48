//! The `etcd-backup undo` command.

use std::path::{Path, PathBuf};

use clap::Args;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::config::RestoreConfig;

use super::restore_common::change::apply_or_undo;
use super::restore_common::related::retry_command;
use crate::command::CliCommand;
use crate::command_line::CommandLine;
use crate::input_file::{self, InputJson, parse_event};
use crate::output::CliOutput;
use crate::session::CliSession;
use crate::settings::{SettingOverrides, SettingsFlags};

/// Undoes a saved restore: the members get their old volumes back
#[derive(Debug, Args)]
#[command(after_help = "\
Stop the control-plane nodes first. Everything that was written to etcd since
the restore is lost. This command does not ask for confirmation.

Examples:
  etcd-backup undo applied.json")]
pub(crate) struct UndoCommand {
    /// The file that `apply --save` wrote, or the JSON itself
    file: PathBuf,
    #[command(flatten)]
    settings: SettingsFlags<RestoreConfig>,
}

impl CliCommand for UndoCommand {
    const PRESERVES_INPUT: bool = true;

    fn name(&self) -> &'static str {
        "undo"
    }

    fn settings(&self) -> SettingOverrides {
        self.settings.overrides.clone()
    }

    fn input(&self) -> Option<&Path> {
        Some(&self.file)
    }

    async fn run(
        self,
        session: &mut CliSession,
        saved: InputJson,
    ) -> Result<CliOutput, OperationError> {
        let saved = input_file::extract_event(saved, &["undo"], Mode::Undo)
            .map_err(OperationError::invalid)?;
        let event = Event {
            mode: Some(Mode::Undo),
            ..parse_event(saved, Event::FIELDS)?
        };
        let save = session.options.save.as_deref();
        session.related.current =
            retry_command(CommandLine::from_request(event.clone()), &self.file, save);
        apply_or_undo(event, session).await
    }
}
