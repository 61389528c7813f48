//! A test helper that finds the flags that a command drops when it suggests rerunning itself.

use std::ffi::OsString;

use clap::{Arg, CommandFactory};

use super::command_line::{CommandLine, flag_name};
use super::commands::Commands;
use super::parser::CliArgs;
use super::session::CliSession;
use super::settings::SettingOverrides;

/// Sample values. Every flag that takes a value accepts at least one of them.
const SAMPLE_VALUES: [&str; 6] = [
    "2026-11-23T02:00:00Z",
    "200",
    "true",
    "snap-0123456789abcdef0",
    "main",
    "alias/etcd",
];

/// Additional arguments that some flags require.
const PREREQUISITE_ARGS: [&str; 4] = [
    "",
    "--db snapshot.db",
    "--since 2026-11-23T01:00:00Z",
    "--since-revision 100",
];

/// Parses the command with each of its flags in turn, and returns the flags missing from the
/// suggested command.
pub(super) fn dropped_flags(
    command: &str,
    suggest: impl Fn(Commands, &CliSession) -> CommandLine,
) -> Vec<String> {
    let mut definition = CliArgs::command();
    for name in command.split(' ') {
        definition = definition
            .find_subcommand(name)
            .expect("the subcommand should exist")
            .clone();
    }
    let mut dropped = Vec::new();
    // Skip the flags under a help heading. They control where and how a command runs, and
    // `Suggester` adds them.
    let is_command_flag = |flag: &&Arg| flag.get_help_heading().is_none();
    for flag in definition.get_arguments().filter(is_command_flag) {
        let name = flag.get_long().expect("the flag should have a long name");
        let CliArgs {
            command: parsed,
            options,
        } = parse_with_flag(command, name);
        let session = CliSession::new(
            options,
            CliArgs::DEFINITION,
            command,
            SettingOverrides::default(),
        );
        let line = suggest(parsed, &session);
        if !line.flags.0.keys().any(|field| flag_name(field) == name) {
            dropped.push(name.to_owned());
        }
    }
    dropped
}

fn parse_with_flag(command: &str, flag: &str) -> CliArgs {
    for prerequisite in PREREQUISITE_ARGS {
        for value in [""].into_iter().chain(SAMPLE_VALUES) {
            let input = format!("etcd-backup {command} {prerequisite} --{flag} {value}");
            let words: Vec<OsString> = input.split_whitespace().map(OsString::from).collect();
            if let Ok(arguments) = CliArgs::parse_args(&words) {
                return arguments;
            }
        }
    }
    panic!("add a value that --{flag} accepts");
}
