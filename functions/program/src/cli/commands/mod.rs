//! The commands. Each has a module with its flags, its call and its screen.

mod apply;
pub(super) mod backup;
mod completions;
mod export;
mod list;
mod objects;
mod plan;
mod recover;
pub(super) mod restored;
mod status;
mod trial;
mod undelete;
mod undo;
pub(super) mod verify;

use std::path::Path;
use std::process::ExitCode;

use clap::Subcommand;

use super::arguments::Options;
use super::output::Shown;
use super::saved::Saved;
use super::session::Session;
use super::settings::Given;
use crate::operations::Stopped;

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
    async fn run(self, session: &mut Session, saved: Saved) -> Result<Shown, Stopped>;
}

macro_rules! commands {
    ($($(#[$clap:meta])* $name:ident($command:ty),)+) => {
        #[derive(Debug, Subcommand)]
        pub(super) enum Commands {
            $($(#[$clap])* $name(Box<$command>),)+
        }

        impl Commands {
            pub(super) async fn execute(self, options: Options) -> ExitCode {
                match self {
                    $(Self::$name(command) => Box::pin(super::execute(*command, options)).await,)+
                }
            }
        }
    };
}

commands! {
    Status(status::Status),
    Recover(recover::Recover),
    Undelete(undelete::Undelete),
    List(list::List),
    Backup(backup::Backup),
    Verify(verify::Verify),
    Plan(plan::Plan),
    Apply(apply::Apply),
    Undo(undo::Undo),
    Objects(objects::Objects),
    Export(export::Export),
    Try(trial::Try),
    Completions(completions::Completions),
}
