//! The `etcd-backup` CLI, which turns arguments into a request and renders the response.

mod arguments;
mod churn;
mod command;
mod command_line;
mod commands;
mod deployed;
mod execute;
mod failure;
mod failure_screen;
mod field_diff;
mod file_names;
mod filter;
#[cfg(test)]
mod flag_round_trip;
mod flags;
mod fresh;
mod grammar;
mod incidents;
mod input_file;
mod kubernetes;
mod manifests;
mod output;
mod parser;
mod progress;
mod resolve;
mod result_writer;
mod save;
mod screen;
mod session;
mod settings;
mod suggest;
mod times;
mod workflows;

use std::env;
use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::ExitCode;

use etcd_backup_operations::block_on;

use self::failure::EXIT_USAGE;
use self::parser::CliArgs;

/// Parses the command line and runs the command.
#[inline(never)] // See `block_on`.
pub fn run() -> io::Result<ExitCode> {
    block_on(Box::pin(run_command()))
}

async fn run_command() -> ExitCode {
    let arguments: Vec<OsString> = env::args_os().collect();
    let help_or_error = match CliArgs::parse_args(&arguments) {
        Ok(CliArgs { command, options }) => {
            return command.execute(options, CliArgs::DEFINITION).await;
        }
        Err(help_or_error) => help_or_error,
    };
    // There is nowhere to report a failure to print.
    drop(help_or_error.print());
    // Move any earlier output file aside, so that it is not mistaken for this call's result.
    if help_or_error.use_stderr()
        && let Some(path) = find_save_path(&arguments)
    {
        drop(save::move_aside(path));
        drop(save::move_objects_aside(path));
    }
    ExitCode::from(u8::try_from(help_or_error.exit_code()).unwrap_or(EXIT_USAGE))
}

/// Finds the `--save` path in arguments that failed to parse. Returns `None` if that file is also
/// the command's input.
fn find_save_path(arguments: &[OsString]) -> Option<&Path> {
    let flag_index = arguments.iter().position(|argument| argument == "--save");
    let value_index = flag_index.map(|index| index + 1);
    let path = match value_index.and_then(|index| arguments.get(index)) {
        Some(value) => Path::new(value),
        None => Path::new(
            arguments
                .iter()
                .find_map(|argument| argument.to_str()?.strip_prefix("--save="))?,
        ),
    };
    for (index, argument) in arguments.iter().enumerate() {
        if Some(index) != value_index && save::is_same_file(path, Path::new(argument)) {
            return None;
        }
    }
    Some(path)
}
