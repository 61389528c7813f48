//! The one program. Lambda runs it for each function of the stack, and says which one it is.
//! Elsewhere it is a command for a terminal.
//!
//! The operations do the work. Lambda and the command line are two doors to them.

pub mod aws;
mod backoff;
mod blocks;
mod cli;
mod kubernetes;
mod lambda;
mod operations;
mod workflows;

use std::env;
use std::process::ExitCode;

pub use lambda_runtime::Error;

pub use crate::lambda::configuration;

/// Does what Lambda or the arguments say.
// rustc compiles a future in the crate that polls it. If the binary did, it would compile all
// functions and the SDK's calls at its own level, for speed instead of size.
#[inline(never)]
pub fn run() -> Result<ExitCode, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let ended = runtime.block_on(serve_or_run_command());
    // After Ctrl-C, a thread may still be reading.
    runtime.shutdown_background();
    ended
}

async fn serve_or_run_command() -> Result<ExitCode, Error> {
    if env::var_os("AWS_LAMBDA_RUNTIME_API").is_none() {
        return Ok(Box::pin(cli::run()).await);
    }
    lambda::serve().await?;
    Ok(ExitCode::SUCCESS)
}
