//! The command line's door: arguments become a request, and an answer becomes a screen.

mod arguments;
mod choose;
mod commands;
mod failure;
mod filter;
mod flags;
mod line;
mod manifests;
mod output;
mod progress;
mod save;
mod saved;
mod screen;
mod session;
mod settings;
mod suggest;

use std::env;
use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use self::arguments::{Arguments, Options};
use self::commands::Command;
use self::output::{Output, WRONG_CALL};
use self::session::Session;
use crate::operations::Stopped;

/// Does what the arguments say.
pub(crate) async fn run() -> ExitCode {
    let arguments: Vec<OsString> = env::args_os().collect();
    match Arguments::read(&arguments) {
        Ok(Arguments { command, options }) => command.execute(options).await,
        Err(help_or_error) => {
            // Nobody reads it if this fails.
            drop(help_or_error.print());
            if help_or_error.use_stderr() {
                drop(
                    to_be_saved(&arguments)
                        .map(|path| save::move_aside(path).and(save::move_objects_aside(path))),
                );
            }
            ExitCode::from(u8::try_from(help_or_error.exit_code()).unwrap_or(WRONG_CALL))
        }
    }
}

/// The file of `--save` among arguments that cannot be read, unless it is the command's input too.
fn to_be_saved(arguments: &[OsString]) -> Option<&Path> {
    let at = arguments
        .iter()
        .position(|argument| argument == "--save")
        .map(|at| at + 1);
    let joined = || {
        arguments
            .iter()
            .find_map(|argument| Some(Path::new(argument.to_str()?.strip_prefix("--save=")?)))
    };
    let path = at
        .and_then(|at| arguments.get(at))
        .map(Path::new)
        .or_else(joined)?;
    let is_input = |(nth, argument): (usize, &OsString)| {
        Some(nth) != at && save::is_same(path, Path::new(argument))
    };
    (!arguments.iter().enumerate().any(is_input)).then_some(path)
}

/// Runs a command, and shows how it ended. Its files are tried before any call, so that a mistake
/// costs nothing.
async fn execute<C: Command>(command: C, options: Options) -> ExitCode {
    let saved = command.input().map(saved::read).transpose();
    // After a refusal, the same command must still find its input.
    let kept = command
        .input()
        .filter(|_| C::NEEDS_INPUT_AGAIN)
        .map(Path::to_owned);
    let mut session = Session::new(options, command.name(), command.settings());
    let mut output = Output::default();
    let answered = async {
        output = Output::begin(session.options.save.as_deref(), kept.as_deref())?;
        let saved = saved.map_err(Stopped::invalid)?.unwrap_or_default();
        let shown = Box::pin(command.run(&mut session, saved)).await?;
        output.show(shown, &session).await
    };
    let code = tokio::select! {
        answered = answered => answered,
        _ = tokio::signal::ctrl_c(), if !C::HANDLES_CTRL_C => Err(failure::interrupted()),
    };
    ExitCode::from(code.unwrap_or_else(|stopped| output.show_failure(&stopped, &session)))
}
