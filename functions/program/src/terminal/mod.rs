//! The program in a terminal: the functions with a person's own rights, without any stack.

mod call;
mod commands;
mod progress;
mod said;
mod saved;
mod trial;
mod view;

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::process::ExitCode;
use std::{fs, io};

use clap::{Arg, ArgAction, ArgMatches, value_parser};
use serde_json::{Map, Value};

use self::call::{Caller, Failed};
use self::commands::{COMMANDS, Command};
use self::said::in_same_place;
use self::trial::TRY;

/// The exit code for a call that cannot be meant, as of clap's own errors.
const WRONG_CALL: u8 = 2;

/// Does what the arguments say.
pub(crate) async fn run() -> ExitCode {
    let matches = match program().try_get_matches() {
        Ok(matches) => matches,
        Err(help_or_error) => {
            // Nobody reads it if this fails.
            drop(help_or_error.print());
            return ExitCode::from(u8::try_from(help_or_error.exit_code()).unwrap_or(WRONG_CALL));
        }
    };
    let named = matches.subcommand().map(|(name, matches)| match matches.subcommand() {
        Some((of_group, matches)) => (format!("{name} {of_group}"), matches),
        None => (name.to_owned(), matches),
    });
    let Some((command, matches)) = named.and_then(|(name, matches)| {
        COMMANDS.iter().chain([&TRY]).find(|command| command.name == name).map(|command| (command, matches))
    }) else {
        return ExitCode::from(WRONG_CALL);
    };
    let answered =
        if command.name == TRY.name { Box::pin(trial::answer(matches)).await } else { answer(command, matches).await };
    let (shown, code) = match &answered {
        Ok(answer) => (Some(answer), ExitCode::SUCCESS),
        Err(failed) => {
            drop(writeln!(io::stderr(), "{}", in_same_place(&failed.sentence(command), matches)));
            (failed.answer.as_ref(), ExitCode::from(if failed.is_wrong_call() { WRONG_CALL } else { 1 }))
        }
    };
    let save = matches.get_one::<PathBuf>("save");
    let written = shown.map_or(Ok(()), |answer| {
        // The list alone is for kubectl, so people get the rest here.
        let list = answer.get("list");
        if list.is_some() {
            drop(write!(io::stderr(), "{}", view::warnings(answer, command, save)));
        }
        let answer = list.unwrap_or(answer);
        let json = serde_json::to_string_pretty(answer).unwrap_or_default();
        let saved = save.map_or(Ok(()), |path| fs::write(path, format!("{json}\n")));
        // If it could not be saved, it must at least be seen.
        if matches.get_flag("json") || saved.is_err() {
            writeln!(io::stdout(), "{json}")?;
        } else if list.is_some() {
            // Every character of YAML can belong to a value, also its last line ends.
            write!(io::stdout(), "{}", view::of(answer, command, save))?;
        } else {
            writeln!(io::stdout(), "{}", in_same_place(view::of(answer, command, save).trim_end(), matches))?;
        }
        saved
    });
    match written {
        Ok(()) => code,
        // Whoever read the output has seen enough, such as `head`.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => code,
        Err(error) => {
            drop(writeln!(io::stderr(), "The answer could not be written: {error}"));
            ExitCode::FAILURE
        }
    }
}

/// The event is made before any call, so that a wrong one costs nothing.
async fn answer(command: &Command, matches: &ArgMatches) -> Result<Value, Failed> {
    let saved = matches.get_one::<PathBuf>("event").map(|path| saved::read(path)).transpose();
    let saved = saved.and_then(|saved| match (saved, command.mode) {
        (Some(saved), Some(mode)) if !command.next.is_empty() => saved::event(saved, command.next, mode),
        (saved, _) => Ok(saved.unwrap_or_default()),
    });
    let event =
        saved.and_then(|saved: Map<String, Value>| command.event(matches, saved)).map_err(Failed::wrong_call)?;
    if let Some(path) = matches.get_one::<PathBuf>("save") {
        // It may get Secrets.
        let writable = OpenOptions::new().append(true).create(true).mode(0o600).open(path);
        writable.map_err(|error| Failed::wrong_call(format!("{}: {error}", path.display())))?;
    }
    Caller { command, matches }.answer(event).await
}

fn program() -> clap::Command {
    let text = |name: &'static str, value: &'static str, help: &'static str| {
        Arg::new(name).long(name).value_name(value).help(help).global(true).help_heading("AWS and output")
    };
    let switch = |name, help| text(name, "", help).action(ArgAction::SetTrue);
    clap::Command::new("etcd-backup")
        .version(env!("CARGO_PKG_VERSION"))
        .about("Backs up, verifies and restores the etcd volumes of kops clusters on AWS, with your own credentials")
        .subcommand_required(true)
        .arg_required_else_help(true)
        .subcommands(COMMANDS.iter().filter(|command| command.function != "objects").map(Command::clap))
        .subcommand(
            clap::Command::new("objects")
                .about("Gives back single objects of Kubernetes, without restoring anything")
                .subcommand_required(true)
                .arg_required_else_help(true)
                .subcommands(COMMANDS.iter().filter(|command| command.function == "objects").map(Command::clap)),
        )
        .subcommand(trial::command())
        .args([
            text("profile", "NAME", "The profile of your AWS configuration"),
            text("region", "REGION", "The region of the cluster"),
            text("save", "FILE", "Also writes the answer to a file, for `apply` and `undo`")
                .value_parser(value_parser!(PathBuf)),
            switch("json", "Prints the answer as JSON, and nothing else"),
            switch("invoke", "Lets the deployed function do it, with its own rights"),
            text("name-prefix", "PREFIX", "How the names of the deployed functions begin")
                .default_value("etcd-volume-backup"),
        ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_flags_of_a_command_have_one_name() {
        program().debug_assert();
    }
}
