//! Flags for the Lambda functions' settings, generated from the environment variable definitions.

use std::collections::BTreeMap;
use std::marker::PhantomData;

use clap::{Arg, ArgMatches, Args, FromArgMatches};
use etcd_backup_contract::variable::{self, EnvVariable, VARIABLES};
use etcd_backup_operations::aws::config::{EnvConfig, SharedConfig};

use super::command_line::flag_name;

/// Setting values given as flags, keyed by environment variable name.
pub(super) type SettingOverrides = BTreeMap<String, String>;

/// The settings flags for one or two operations.
#[derive(Debug)]
pub(super) struct SettingsFlags<C, D = SharedConfig> {
    pub(super) overrides: SettingOverrides,
    marker: PhantomData<(C, D)>,
}

impl<C: EnvConfig, D: EnvConfig> SettingsFlags<C, D> {
    /// Returns the variables that have a flag. `MODES` and `PRUNE` have none, because the command
    /// controls them. `RECOVER_FUNCTION` has none, because the CLI has its own `recover`.
    fn variables() -> impl Iterator<Item = &'static EnvVariable> {
        let used = [C::VARIABLES, D::VARIABLES, SharedConfig::VARIABLES].concat();
        let without_flag = [variable::MODES, variable::PRUNE, variable::RECOVER_FUNCTION];
        VARIABLES
            .iter()
            .filter(move |variable| used.contains(variable) && !without_flag.contains(variable))
    }
}

/// Builds the flag that overrides a variable.
fn variable_flag(variable: &EnvVariable) -> Arg {
    let EnvVariable {
        name,
        about,
        default,
    } = *variable;
    Arg::new(name)
        .long(flag_name(name))
        .value_name(name)
        .help(format!("{about} [default: {}]", default.describe()))
        .help_heading("Settings, also read from environment variables and from the deployed stack")
        .hide_short_help(*variable != variable::STORE)
}

impl<C: EnvConfig, D: EnvConfig> Args for SettingsFlags<C, D> {
    fn augment_args(command: clap::Command) -> clap::Command {
        command.args(Self::variables().map(variable_flag))
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        Self::augment_args(command)
    }
}

impl<C: EnvConfig, D: EnvConfig> FromArgMatches for SettingsFlags<C, D> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut overrides = SettingOverrides::new();
        for variable in Self::variables() {
            if let Some(value) = matches.get_one::<String>(variable.name) {
                overrides.insert(variable.name.to_owned(), value.clone());
            }
        }
        Ok(Self {
            overrides,
            marker: PhantomData,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.overrides
            .extend(Self::from_arg_matches(matches)?.overrides);
        Ok(())
    }
}
