//! The shrunk histories that break a guarantee. Each has more than four incidents or repairs, and
//! names any data that it loses.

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
