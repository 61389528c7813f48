//! The CLI. It also runs the functions on Lambda, because earlier versions deployed this binary.

use std::process::ExitCode;

fn main() -> Result<ExitCode, etcd_backup_lambda::Error> {
    if !etcd_backup_lambda::is_on_lambda() {
        return Ok(etcd_backup_terminal::run()?);
    }
    etcd_backup_lambda::serve()?;
    Ok(ExitCode::SUCCESS)
}
