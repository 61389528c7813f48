//! The program `etcd-backup`. It has a package of its own, because that package's level decides how
//! cargo optimises the whole program at the end: with that of all our code, it would be twice as
//! large.

use std::process::ExitCode;

fn main() -> Result<ExitCode, etcd_backup_program::Error> {
    etcd_backup_program::run()
}
