//! The CLI.

use std::io;
use std::process::ExitCode;

fn main() -> io::Result<ExitCode> {
    etcd_backup_terminal::run()
}
