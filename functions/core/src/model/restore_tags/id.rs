//! The ID of a restore or recovery, which is stored in its volumes' tags.

use std::fmt;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::model::ec2::ids::{EtcdCluster, Member};
use crate::model::ec2::slot::MAX_CLOCK_SKEW;

const TIME_FORMAT: &str = "%Y%m%dT%H%M%S%.3fZ";
const RANDOM_DIGITS: usize = 8;

/// How long a plan stays valid. An event saved in a console must not retire live volumes months
/// later.
pub(crate) const MAX_PLAN_AGE: SignedDuration = SignedDuration::from_hours(24);

/// A restore or recovery ID of the form `<planning time>-<eight random hex digits>`, e.g.
/// `20261123T021500.041Z-1a2b3c4d`. IDs sort by planning time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct RestoreId(String);

/// Error for a string that is not a well-formed restore ID.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a restore id from a plan, such as `20261123T021500.041Z-1a2b3c4d`")]
pub struct InvalidRestoreId(String);

impl RestoreId {
    /// Creates an ID for a restore planned at `now`.
    #[must_use]
    pub fn new(now: Timestamp, random: u32) -> Self {
        Self(format!("{}-{random:08x}", now.strftime(TIME_FORMAT)))
    }

    /// Parses an ID in the format produced by [`Self::new`].
    pub fn parse(text: &str) -> Result<Self, InvalidRestoreId> {
        if is_well_formed(text) {
            Ok(Self(text.to_owned()))
        } else {
            Err(InvalidRestoreId(text.to_owned()))
        }
    }

    /// Returns the planning time by the function's clock, truncated to milliseconds like EC2
    /// timestamps.
    #[must_use]
    pub fn planned_at(&self) -> Timestamp {
        self.0
            .split_once('-')
            .and_then(|(time, _)| parse_time(time))
            .unwrap_or(Timestamp::UNIX_EPOCH)
    }

    /// Returns whether the plan is too old to create volumes.
    #[must_use]
    pub fn is_expired(&self, now: Timestamp) -> bool {
        now.duration_since(self.planned_at()) > MAX_PLAN_AGE
    }

    /// Returns the earliest creation time that EC2 can report for a volume of this restore. EC2's
    /// clock may be behind the function's.
    #[must_use]
    pub fn earliest_creation_time(&self) -> Timestamp {
        self.planned_at()
            .checked_sub(MAX_CLOCK_SKEW)
            .unwrap_or(Timestamp::UNIX_EPOCH)
    }

    /// Returns the idempotency token for a member's volume. The member name is hashed, because EC2
    /// accepts at most 64 ASCII characters.
    #[must_use]
    pub fn client_token(&self, etcd_cluster: &EtcdCluster, member: &Member) -> String {
        let hash = fnv1a(format!("{etcd_cluster}/{member}").as_bytes());
        format!("{self}-{hash:016x}")
    }

    /// Returns the ID as a string slice.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for RestoreId {
    type Error = InvalidRestoreId;

    fn try_from(text: String) -> Result<Self, InvalidRestoreId> {
        Self::parse(&text)
    }
}

impl fmt::Display for RestoreId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Returns whether the text has exactly the format produced by [`RestoreId::new`].
fn is_well_formed(text: &str) -> bool {
    let Some((time, random)) = text.split_once('-') else {
        return false;
    };
    let is_lower_hex = |digit: char| matches!(digit, '0'..='9' | 'a'..='f');
    if random.len() != RANDOM_DIGITS || !random.chars().all(is_lower_hex) {
        return false;
    }
    // IDs are compared as strings, so the time must be formatted exactly as in `new`.
    parse_time(time).is_some_and(|time| text.starts_with(&time.strftime(TIME_FORMAT).to_string()))
}

fn parse_time(text: &str) -> Option<Timestamp> {
    let time = DateTime::strptime(TIME_FORMAT, text).ok()?;
    Some(time.to_zoned(TimeZone::UTC).ok()?.timestamp())
}

/// Computes the FNV-1a hash. Unlike the standard library's hasher, it is guaranteed to be stable
/// across releases.
fn fnv1a(bytes: &[u8]) -> u64 {
    const OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
    const PRIME: u64 = 0x0100_0000_01b3;
    let mut hash = OFFSET_BASIS;
    for byte in bytes {
        hash = (hash ^ u64::from(*byte)).wrapping_mul(PRIME);
    }
    hash
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_encodes_and_sorts_by_planning_time() {
        let id_at = |time: &str, random| RestoreId::new(time.parse().unwrap(), random);
        let id = id_at("2026-11-23T02:15:00.0419Z", 0x1a2b_3c4d);
        assert_eq!(id.as_str(), "20261123T021500.041Z-1a2b3c4d");
        assert_eq!(RestoreId::parse(id.as_str()), Ok(id.clone()));
        assert_eq!(id.planned_at(), "2026-11-23T02:15:00.041Z".parse().unwrap());
        assert!(id < id_at("2026-11-23T02:15:01Z", 0) && id < id_at("2027-01-01T00:00:00Z", 0));
    }

    #[test]
    fn malformed_ids_are_rejected() {
        for bad in [
            "",
            "mine",
            "20261123T021500.041Z",
            "20261123T021500Z-1a2b3c4d",
            "20261123T021500.041Z-1A2B3C4D",
            "20261323T021500.041Z-1a2b3c4d",
        ] {
            let error = RestoreId::parse(bad).expect_err(bad).to_string();
            assert!(error.contains("is not a restore id from a plan"), "{error}");
        }
    }

    #[test]
    fn client_token_is_unique_and_within_length_limit() {
        let id = RestoreId::parse("20261123T021500.041Z-1a2b3c4d").unwrap();
        let token = |etcd, member: &str| {
            id.client_token(
                &EtcdCluster::parse(etcd).unwrap(),
                &Member::parse(member).unwrap(),
            )
        };
        assert_eq!(token("main", "a"), token("main", "a"));
        assert!(
            token("main", "a") != token("main", "b") && token("main", "a") != token("events", "a")
        );
        let long = token("main", &"a".repeat(127));
        assert!(long.is_ascii() && long.len() + "-1-b".len() <= 64, "{long}");
    }
}
