//! The one program. Lambda runs it for each function of the stack, and says which one it is.
//! Elsewhere it is a command for a terminal.
//!
//! It has a package of its own, because that package's level decides how cargo optimises the whole
//! program at the end: with that of all our code, it would be twice as large.

use std::env;
use std::process::ExitCode;

fn main() -> Result<ExitCode, etcd_backup_lambda::Error> {
    if env::var_os("AWS_LAMBDA_RUNTIME_API").is_none() {
        return Ok(etcd_backup_terminal::run()?);
    }
    etcd_backup_lambda::serve()?;
    Ok(ExitCode::SUCCESS)
}
