//! The subcommands. Each module defines one command's flags, execution and output.

mod apply;
pub(super) mod backup;
mod completions;
mod copies;
mod export;
mod list;
mod objects;
mod plan;
mod recover;
pub(super) mod restore_common;
mod status;
mod trial;
mod undelete;
mod undo;
pub(super) mod verify;

use std::process::ExitCode;

use clap::Subcommand;

use super::arguments::GlobalOptions;
use super::execute::execute;
use super::grammar::CliDefinition;

macro_rules! commands {
    ($($(#[$clap:meta])* $name:ident($command:ty),)+) => {
        #[derive(Debug, Subcommand)]
        pub(super) enum Commands {
            $($(#[$clap])* $name(Box<$command>),)+
        }

        impl Commands {
            pub(super) async fn execute(self, options: GlobalOptions, grammar: CliDefinition) -> ExitCode {
                match self {
                    $(Self::$name(command) => Box::pin(execute(*command, options, grammar)).await,)+
                }
            }
        }
    };
}

commands! {
    Status(status::StatusCommand),
    Recover(recover::RecoverCommand),
    Undelete(undelete::UndeleteCommand),
    List(list::ListCommand),
    Backup(backup::BackupCommand),
    Verify(verify::VerifyCommand),
    Plan(plan::PlanCommand),
    Apply(apply::ApplyCommand),
    Undo(undo::UndoCommand),
    Objects(objects::ObjectsCommand),
    Export(export::ExportCommand),
    Try(trial::TryCommand),
    Completions(completions::CompletionsCommand),
}
