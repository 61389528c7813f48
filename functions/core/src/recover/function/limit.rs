//! How much one invocation can read. The command has no such limit.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::recover::Recover;

/// The most GiB of databases and logs that a plan reads in depth. At the 16 MiB/s with which
/// `export` reckons too, they take 14 of the function's 15 minutes.
const MOST_GIB: u64 = 13;

/// Refuses if the survivors have too many bytes in all.
pub fn check_size(bytes: u64, flags: &Recover) -> Result<(), Refusal> {
    if bytes <= MOST_GIB << 30 {
        return Ok(());
    }
    Err(refusal(
        &format!(
            "the survivors' databases and logs exceed the {MOST_GIB} GiB that the function can \
             read"
        ),
        flags,
    ))
}

/// The refusal when an invocation ends before its plan does.
#[must_use]
pub fn out_of_time(flags: &Recover) -> Refusal {
    refusal(
        "the function ran out of time while reading the data for the plan",
        flags,
    )
}

/// The message has the command as plain text. As advice, it would lead back to this function.
fn refusal(why: &str, flags: &Recover) -> Refusal {
    Refusal::new(
        RefusalKind::TooLittleTime,
        format!(
            "{why}. The CLI has no such limit. Run it without --invoke, preferably on a machine \
             in the same region: `{flags}`"
        ),
    )
}
