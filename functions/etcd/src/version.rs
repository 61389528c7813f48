//! The etcd versions that this crate supports.

use std::fmt;
use std::ops::RangeInclusive;

use crate::error::DataError;

/// The database versions that the checks were tested with: etcd 3.1 to 3.7, and the main branch for
/// 3.8 as of August 2026. etcd 2 has no database (see [`crate::etcd_2`]).
const SUPPORTED_VERSIONS: RangeInclusive<EtcdVersion> = V3_1..=V3_8;

pub(crate) const V3_1: EtcdVersion = EtcdVersion { major: 3, minor: 1 };
pub(crate) const V3_4: EtcdVersion = EtcdVersion { major: 3, minor: 4 };
pub(crate) const V3_5: EtcdVersion = EtcdVersion { major: 3, minor: 5 };
pub(crate) const V3_6: EtcdVersion = EtcdVersion { major: 3, minor: 6 };
pub(crate) const V3_7: EtcdVersion = EtcdVersion { major: 3, minor: 7 };
pub(crate) const V3_8: EtcdVersion = EtcdVersion { major: 3, minor: 8 };

/// A version without its patch level, which is always 0 in a database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EtcdVersion {
    major: u32,
    minor: u32,
}

impl EtcdVersion {
    /// Parses a version, and fails with a descriptive error if it is unsupported.
    pub(crate) fn parse_supported(text: &str) -> Result<Self, DataError> {
        match Self::parse(text) {
            Some(version) if SUPPORTED_VERSIONS.contains(&version) => Ok(version),
            _ => Err(DataError::Unsupported(format!(
                "{}: only versions 2.2 and {} to {} are supported",
                describe_version(text),
                SUPPORTED_VERSIONS.start(),
                SUPPORTED_VERSIONS.end()
            ))),
        }
    }

    pub(crate) fn is_etcd_2(self) -> bool {
        self.major == 2
    }

    /// Parses the major and minor parts of a version such as `3.5.0`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('.');
        let major = parts.next()?.parse().ok()?;
        let minor = parts.next()?.parse().ok()?;
        Some(Self { major, minor })
    }
}

/// Describes a version string for an error message. The text is quoted only if it looks like a
/// version, because on a damaged page it could be any cluster data.
fn describe_version(text: &str) -> String {
    const MAX_VERSION_LEN: usize = 32;
    let is_version = text.len() <= MAX_VERSION_LEN
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b".-+".contains(&byte));
    if is_version {
        format!("the version `{text}`")
    } else {
        "a version that is not in etcd's format".to_owned()
    }
}

impl fmt::Display for EtcdVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_as_numbers() {
        let known = [
            "3.0.0", "3.1.0", "3.5", "3.8.0", "3.9.0", "3.10.0", "4.0.0", "3", "x", "",
        ];
        let known = known.map(|text| {
            EtcdVersion::parse_supported(text)
                .ok()
                .map(|version| version.to_string())
        });
        let expected = [
            None,
            Some("3.1"),
            Some("3.5"),
            Some("3.8"),
            None,
            None,
            None,
            None,
            None,
            None,
        ];
        assert_eq!(known, expected.map(|version| version.map(str::to_owned)));
        assert!(V3_5 < V3_6 && V3_6 < V3_7 && V3_7 < V3_8);
        assert_eq!(
            EtcdVersion::parse_supported("3.10.0").map_err(|reason| reason.to_string()),
            Err("the version `3.10.0`: only versions 2.2 and 3.1 to 3.8 are supported".to_owned())
        );
        let other = EtcdVersion::parse_supported("password: hunter2")
            .expect_err("the text should be rejected");
        assert_eq!(
            other.to_string(),
            "a version that is not in etcd's format: only versions 2.2 and 3.1 to 3.8 are \
             supported"
        );
    }
}
