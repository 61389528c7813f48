//! The top-level command-line parser.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory, FromArgMatches, Parser};

use super::arguments::GlobalOptions;
use super::commands::Commands;
use super::grammar::CliDefinition;
use super::screen::WIDTH;

/// Backs up, verifies and restores the etcd volumes of kops clusters on AWS
#[derive(Debug, Parser)]
#[command(name = "etcd-backup", version, max_term_width = WIDTH, after_help = "\
Examples:
  etcd-backup status             # Check backup health and what to do next
  etcd-backup backup --keep      # Pin a backup before a risky change
  etcd-backup recover            # Recover a lost etcd (asks first)
  etcd-backup undelete -n shop   # Restore a deleted namespace
  etcd-backup objects log        # Show deletions and changes over time

Use -h for a command's common flags, or --help for all of them.")]
pub(super) struct CliArgs {
    #[command(subcommand)]
    pub(super) command: Commands,
    #[command(flatten)]
    pub(super) options: GlobalOptions,
}

impl CliArgs {
    /// All commands and their flags.
    pub(super) const DEFINITION: CliDefinition = CliDefinition(Self::command);

    /// Parses the arguments. As usual with clap, a request for help is returned as an error.
    pub(super) fn parse_args(arguments: &[OsString]) -> Result<Self, clap::Error> {
        match Self::DEFINITION
            .for_parsing()
            .try_get_matches_from(arguments)
        {
            Ok(matches) => Self::from_arg_matches(&matches),
            Err(help) if help.kind() == ErrorKind::DisplayHelp => {
                match Self::DEFINITION.for_help().try_get_matches_from(arguments) {
                    Err(simpler) if simpler.kind() == ErrorKind::DisplayHelp => Err(simpler),
                    _ => Err(help),
                }
            }
            Err(error) => Err(with_tip(error)),
        }
    }
}

/// Adds a tip for the nonexistent `restore` subcommand, which users try first after losing etcd.
fn with_tip(mut error: clap::Error) -> clap::Error {
    let restore = ContextValue::String("restore".into());
    if error.get(ContextKind::InvalidSubcommand) == Some(&restore) {
        let tips = [
            "'recover' restores etcd, and 'status' says whether a restore is needed",
            "'plan' and then 'apply' restore only the volumes",
        ];
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(tips.map(Into::into).into()),
        );
    }
    error
}

#[cfg(test)]
mod tests {
    use etcd_backup_contract::fields::{EventField, FieldName};
    use etcd_backup_contract::{backup, export, field, objects, restore, verify};

    use super::super::command_line::flag_name;
    use super::*;

    #[test]
    fn flag_names_are_unique() {
        CliArgs::DEFINITION.for_parsing().debug_assert();
        CliArgs::DEFINITION.for_help().debug_assert();
    }

    /// Suggested commands are built from event fields, so each field needs a matching flag.
    #[test]
    fn every_event_field_has_flag() {
        let assert_has_flags =
            |command: &str, fields: &[EventField], accepts: &dyn Fn(FieldName) -> bool| {
                for field in fields {
                    if field.name != field!(restore.mode) && accepts(field.name) {
                        let flag = flag_name(field.name.as_str());
                        assert!(
                            CliArgs::DEFINITION.command_has_flag(command, &flag),
                            "{command} should have the flag {flag}"
                        );
                    }
                }
            };
        assert_has_flags("backup", backup::Event::FIELDS, &|_| true);
        assert_has_flags("verify", verify::Event::FIELDS, &|field| {
            field != field!(verify.dry_run)
        });
        assert_has_flags("export", export::Event::FIELDS, &|_| true);
        for mode in [restore::Mode::List, restore::Mode::Plan] {
            assert_has_flags(mode.name(), restore::Event::FIELDS, &|field| {
                etcd_backup_core::restore::accepts_field(mode, field.as_str())
            });
        }
        for mode in objects::Mode::ALL {
            let accepts =
                |field: FieldName| etcd_backup_core::objects::accepts_field(*mode, field.as_str());
            assert_has_flags(&format!("objects {mode}"), objects::Event::FIELDS, &accepts);
        }
    }
}
