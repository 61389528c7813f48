//! The shrunk histories of `make simulation` that are allowed to break a guarantee. Each must have more
//! than four incidents or repairs, and name any data that it loses.

use super::replay::Script;
use super::violation::Fault;

pub(super) fn known_failures() -> Vec<(Fault, Script)> {
    Vec::new()
}

#[test]
fn slow_known_failures_still_fail() {
    for (fault, script) in known_failures() {
        let failure = script.fails_with(fault).map(|(failed, _)| failed);
        assert_eq!(failure, Some(script), "remove it, if it has been fixed");
    }
}
