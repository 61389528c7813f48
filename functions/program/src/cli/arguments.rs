//! The whole command line, and the flags that every command has.

use std::any::TypeId;
use std::ffi::OsString;
use std::path::PathBuf;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgAction, Args, CommandFactory, FromArgMatches, Parser, ValueEnum};

use super::commands::Commands;
use super::screen::WIDTH;

/// Backs up, verifies and restores the etcd volumes of kops clusters on AWS
#[derive(Debug, Parser)]
#[command(name = "etcd-backup", version, max_term_width = WIDTH, after_help = "\
Examples:
  etcd-backup status             # Am I safe? If not, it says what to run
  etcd-backup backup --keep      # A recovery point before a risky change
  etcd-backup recover            # Brings a lost etcd back. It asks first
  etcd-backup undelete -n shop   # Brings a deleted namespace back

-h shows the usual flags of a command, and --help all of them.")]
pub(super) struct Arguments {
    #[command(subcommand)]
    pub(super) command: Commands,
    #[command(flatten)]
    pub(super) options: Options,
}

/// The flags of every command.
#[derive(Debug, Args)]
#[command(about = None, long_about = None, next_help_heading = "AWS and output", next_display_order = 100)]
pub(super) struct Options {
    /// The profile of your AWS configuration
    #[arg(long, global = true, value_name = "NAME")]
    pub(super) profile: Option<String>,
    /// The region of the cluster
    #[arg(long, global = true)]
    pub(super) region: Option<String>,
    /// Lets the deployed function do it, with its own permissions
    #[arg(long, global = true, hide_short_help = true)]
    pub(super) invoke: bool,
    /// How the names of the deployed functions begin [default: etcd-volume-backup]
    #[arg(long, global = true, value_name = "PREFIX", hide_short_help = true)]
    pub(super) name_prefix: Option<String>,
    /// Also writes the result to a file, for `apply` and `undo`
    #[arg(long, global = true, value_name = "FILE")]
    pub(super) save: Option<PathBuf>,
    /// Prints the result as JSON, and nothing else
    #[arg(long, global = true)]
    json: bool,
    /// Prints the result as json or yaml, and nothing else
    #[arg(
        short,
        long,
        global = true,
        value_name = "FORMAT",
        ignore_case = true,
        hide_possible_values = true
    )]
    #[arg(hide_short_help = true)]
    output: Option<Format>,
    /// Shows all steps with their reasons, and a log of the progress
    #[arg(short, long, global = true)]
    pub(super) verbose: bool,
}

/// A form for programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    Json,
    Yaml,
}

impl Options {
    /// `None` if a person reads the output.
    pub(super) fn format(&self) -> Option<Format> {
        self.output.or(self.json.then_some(Format::Json))
    }

    /// How the names of the deployed functions begin.
    pub(super) fn stack(&self) -> &str {
        self.name_prefix.as_deref().unwrap_or("etcd-volume-backup")
    }
}

impl Arguments {
    /// The error may be a help.
    pub(super) fn read(arguments: &[OsString]) -> Result<Self, clap::Error> {
        let with_value = |switch: Arg| {
            switch
                .num_args(0..=1)
                .require_equals(true)
                .default_missing_value("true")
        };
        match with_switches(Self::command(), with_value).try_get_matches_from(arguments) {
            Ok(matches) => Self::from_arg_matches(&matches),
            Err(help) if help.kind() == ErrorKind::DisplayHelp => {
                let shown = Self::as_shown().try_get_matches_from(arguments).err();
                Err(shown
                    .filter(|shown| shown.kind() == ErrorKind::DisplayHelp)
                    .unwrap_or(help))
            }
            Err(mut error) => {
                // Whoever has lost etcd tries this first.
                if error.get(ContextKind::InvalidSubcommand)
                    == Some(&ContextValue::String("restore".into()))
                {
                    let tip = "'recover' restores etcd, and 'status' says whether it must";
                    error.insert(
                        ContextKind::Suggested,
                        ContextValue::StyledStrs(vec![tip.into()]),
                    );
                }
                Err(error)
            }
        }
    }

    /// The command line for helps and completions. A switch also takes `=false`, to override a
    /// saved file, but most people need not see that.
    pub(super) fn as_shown() -> clap::Command {
        with_switches(Self::command(), |switch| match switch.get_value_names() {
            Some([name]) if name == "false" => switch.require_equals(true),
            _ => switch
                .action(ArgAction::SetTrue)
                .num_args(0)
                .value_name(None),
        })
    }

    /// Whether the command with these words has the flag. Without words: whether any command has
    /// it.
    pub(super) fn has_flag(command: Option<&str>, flag: &str) -> bool {
        fn has(command: &clap::Command, flag: &str) -> bool {
            command
                .get_arguments()
                .any(|one| one.get_long() == Some(flag))
                || command.get_subcommands().any(|command| has(command, flag))
        }
        let mut words = command.into_iter().flat_map(|command| command.split(' '));
        words
            .try_fold(&Self::command(), |above, word| above.find_subcommand(word))
            .is_some_and(|it| has(it, flag))
    }
}

/// Changes each flag of the type `Option<bool>`.
fn with_switches(command: clap::Command, change: fn(Arg) -> Arg) -> clap::Command {
    let is_switch = |arg: &Arg| {
        matches!(arg.get_action(), ArgAction::Set)
            && arg.get_value_parser().type_id() == TypeId::of::<bool>()
    };
    command
        .mut_args(|arg| {
            if is_switch(&arg) {
                change(arg.hide_possible_values(true))
            } else {
                arg
            }
        })
        .mut_subcommands(|command| with_switches(command, change))
}

#[cfg(test)]
mod tests {
    use etcd_backup_core::contract::fields::Field;
    use etcd_backup_core::contract::{backup, export, objects, restore, verify};

    use super::super::line::flag_of;
    use super::*;

    #[test]
    fn no_two_flags_of_a_command_have_one_name() {
        Arguments::command().debug_assert();
        Arguments::as_shown().debug_assert();
    }

    /// Otherwise a suggested command could have a flag that does not exist.
    #[test]
    fn each_field_that_a_person_may_send_is_a_flag() {
        let has_flags = |command: &str, fields: &[Field], accepts: &dyn Fn(&str) -> bool| {
            for field in fields
                .iter()
                .filter(|field| field.name != "mode" && accepts(field.name))
            {
                assert!(
                    Arguments::has_flag(Some(command), &flag_of(field.name)),
                    "{command} lacks {}",
                    field.name
                );
            }
        };
        has_flags("backup", backup::Event::FIELDS, &|_| true);
        has_flags("verify", verify::Event::FIELDS, &|_| true);
        has_flags("export", export::Event::FIELDS, &|_| true);
        for mode in [restore::Mode::List, restore::Mode::Plan] {
            has_flags(mode.name(), restore::Event::FIELDS, &|field| {
                etcd_backup_core::restore::accepts(mode, field)
            });
        }
        for mode in objects::Mode::ALL {
            let accepts = |field: &str| etcd_backup_core::objects::accepts(*mode, field);
            has_flags(&format!("objects {mode}"), objects::Event::FIELDS, &accepts);
        }
    }
}
