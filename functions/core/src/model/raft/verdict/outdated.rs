//! Recognises the verdicts that the versions up to 0.6 have given to protokube's etcds, which they
//! could not read. Those versions stored the cause only as words, so these are a stored format.

use super::{Verdict, Verified};

/// How their reason ends for a sound etcd 2, which has no such file.
const NO_DATABASE: &str = "/member/snap/db is missing";
/// What their reason has for etcd 3.1 to 3.3.
const OLD_RANGE: &str = "only versions 3.4 to ";

impl Verified {
    /// Whether such a version could have written this about a sound etcd.
    pub(super) fn looks_outdated(&self) -> bool {
        let reason = self.reason.as_deref().unwrap_or_default();
        match self.verdict {
            // Any damage in the log would follow.
            Verdict::Corrupt => reason.ends_with(NO_DATABASE),
            Verdict::Unsupported => reason.contains(OLD_RANGE),
            Verdict::Ok | Verdict::Degraded => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::is_outdated;
    use super::*;

    const OF_0_6: &str =
        "corrupt at=2026-11-23T02:01:07Z reason=/var/etcd/data/member/snap/db is missing";

    /// Otherwise each sweep would read an etcd 3 that has lost its database.
    #[test]
    fn the_same_finding_of_this_version_is_not_outdated() {
        assert!(is_outdated(OF_0_6));
        let found = Verified::parse(OF_0_6).unwrap();
        let of_this_version = found.to_string();
        assert!(!is_outdated(&of_this_version));
        assert_eq!(Verified::parse(&of_this_version), Some(found));
    }

    /// `recover` reads less than a deep look, and must not take that back.
    #[test]
    fn a_verdict_that_names_other_damage_too_is_not_outdated() {
        assert!(!is_outdated(&format!("{OF_0_6}; the log has a wrong CRC")));
    }
}
