//! The definition of all commands and flags. It is passed to commands as a value, to avoid a
//! circular import of the command list.

use std::any::TypeId;

use clap::{Arg, ArgAction};

/// A factory for the clap definition of the entire command line.
#[derive(Clone, Copy)]
pub(super) struct CliDefinition(pub(super) fn() -> clap::Command);

impl CliDefinition {
    /// Returns the definition used for parsing, in which switches accept `=false` to override a
    /// saved file.
    pub(super) fn for_parsing(self) -> clap::Command {
        map_switches(self.0(), |switch| {
            switch
                .num_args(0..=1)
                .require_equals(true)
                .default_missing_value("true")
        })
    }

    /// Returns the definition used for help and completions, which hides the rarely needed `=false`
    /// form.
    pub(super) fn for_help(self) -> clap::Command {
        map_switches(self.0(), |switch| match switch.get_value_names() {
            Some([name]) if name == "false" => switch.require_equals(true),
            _ => switch
                .action(ArgAction::SetTrue)
                .num_args(0)
                .hide_possible_values(false)
                .value_name(None),
        })
    }

    /// Whether any command has the flag.
    pub(super) fn has_flag(self, flag: &str) -> bool {
        has_flag(&self.0(), flag)
    }

    /// Whether the given subcommand, such as `objects get`, has the flag.
    pub(super) fn command_has_flag(self, path: &str, flag: &str) -> bool {
        let program = self.0();
        let mut command = &program;
        for word in path.split(' ') {
            match command.find_subcommand(word) {
                Some(subcommand) => command = subcommand,
                None => return false,
            }
        }
        has_flag(command, flag)
    }
}

/// Whether this command or any of its subcommands has the flag.
fn has_flag(command: &clap::Command, flag: &str) -> bool {
    command
        .get_arguments()
        .any(|argument| argument.get_long() == Some(flag))
        || command
            .get_subcommands()
            .any(|subcommand| has_flag(subcommand, flag))
}

/// Applies `change` to every `Option<bool>` flag.
fn map_switches(command: clap::Command, change: fn(Arg) -> Arg) -> clap::Command {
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
        .mut_subcommands(|command| map_switches(command, change))
}
