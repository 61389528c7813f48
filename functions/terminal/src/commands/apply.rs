//! The `etcd-backup apply` command.

use std::path::{Path, PathBuf};

use clap::Args;
use etcd_backup_contract::advice::fields;
use etcd_backup_contract::{export, field, restore};
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::config::{ExportConfig, RestoreConfig};
use etcd_backup_operations::export::ExportService;

use super::restore_common::change::apply_or_undo;
use super::restore_common::related::retry_command;
use super::restore_common::risks::RiskFlags;
use crate::command::CliCommand;
use crate::command_line::CommandLine;
use crate::input_file::{self, InputJson, parse_event};
use crate::output::CliOutput;
use crate::session::CliSession;
use crate::settings::{SettingOverrides, SettingsFlags};

/// Applies a saved plan, or the next stage of a saved restore
#[derive(Debug, Args)]
#[command(after_help = "\
This command does not ask for confirmation. If it is interrupted, run it again,
and it continues where it stopped.

Examples:
  etcd-backup apply plan.json --save applied.json
  etcd-backup apply applied.json                     # The next stage")]
pub(crate) struct ApplyCommand {
    /// A file saved by `plan`, `export` or `apply`, or the JSON itself
    file: PathBuf,
    #[command(flatten)]
    risks: RiskFlags,
    #[command(flatten)]
    settings: SettingsFlags<RestoreConfig, ExportConfig>,
}

impl CliCommand for ApplyCommand {
    const PRESERVES_INPUT: bool = true;

    fn name(&self) -> &'static str {
        "apply"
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
        let has_undo = saved.contains_key("undo");
        let saved = input_file::extract_event(saved, &["apply", "then"], restore::Mode::Apply)
            .map_err(OperationError::invalid)?;
        // Only an `export` plan has a `backup` field.
        if saved.contains_key(field!(export.backup).as_str()) {
            return self.apply_export(session, saved).await;
        }

        let risks = self.risks.event();
        let saved = restore::Event {
            mode: Some(restore::Mode::Apply),
            ..parse_event(saved, restore::Event::FIELDS)?
        };
        let save = session.options.save.as_deref();
        session.related.current =
            retry_command(CommandLine::from_request(saved.clone()), &self.file, save)
                .with_fields(&fields(&risks));
        session.related.plan = Some(CommandLine::from_request(saved.to_plan()));
        session.related.undo = if has_undo && self.file.is_file() {
            Some(CommandLine::with_input_file("undo", &self.file))
        } else {
            None
        };
        apply_or_undo(risks.or(saved), session).await
    }
}

impl ApplyCommand {
    /// Applies an `export` plan, which writes a command for etcd-manager.
    async fn apply_export(
        &self,
        session: &mut CliSession,
        saved: InputJson,
    ) -> Result<CliOutput, OperationError> {
        let event = export::Event {
            mode: Some(export::Mode::Apply),
            ..parse_event(saved, export::Event::FIELDS)?
        };
        let plan = export::Event {
            mode: Some(export::Mode::Restore),
            plan: None,
            ..event.clone()
        };
        let save = session.options.save.as_deref();
        session.related.current =
            retry_command(CommandLine::from_request(event.clone()), &self.file, save);
        session.related.plan = Some(CommandLine::from_request(plan));
        let response = session.run_operation::<ExportService>(event).await?;
        Ok(super::export::render_response(response, session))
    }
}
