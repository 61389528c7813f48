//! Versions of etcd, as etcd-manager compares them.

use std::fmt;

/// A version as etcd-manager reads it (`semver.ParseTolerant`). It may begin with `v`, and may lack
/// a patch level.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Version {
    pub(crate) major: u32,
    pub(crate) minor: u32,
    pub(crate) patch: Option<u32>,
}

impl Version {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let text = text.strip_prefix('v').unwrap_or(text);
        // The rest marks a version before its release, e.g. `3.7.0-rc.1`.
        let (numbers, extra) = text.split_at(text.find(['-', '+']).unwrap_or(text.len()));
        let mut parts = numbers.split('.');
        let (major, minor) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        let patch = parts.next().map(str::parse).transpose().ok()?;
        let is_extra = |c: char| c.is_ascii_alphanumeric() || "-+.".contains(c);
        let is_version = parts.next().is_none()
            && extra.chars().all(is_extra)
            && (extra.is_empty() || patch.is_some());
        is_version.then_some(Self {
            major,
            minor,
            patch,
        })
    }

    pub(crate) fn minor(self) -> (u32, u32) {
        (self.major, self.minor)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

/// Whether etcd-manager keeps data of this version if the spec names that one. If the version goes
/// back, or skips a minor one, it makes a new etcd cluster from a backup (`UpgradeInPlaceSupported`
/// in `pkg/etcdversions`).
pub(crate) fn upgrades_in_place(data: &str, spec: &str) -> bool {
    let both = Version::parse(data).zip(Version::parse(spec));
    both.is_some_and(|(data, spec)| {
        data.major == spec.major && matches!(spec.minor.checked_sub(data.minor), Some(0 | 1))
    })
}

/// Whether the first version has a higher minor version than the second.
pub(crate) fn is_newer_minor(one: &str, other: &str) -> bool {
    Version::parse(one)
        .zip(Version::parse(other))
        .is_some_and(|(one, other)| one.minor() > other.minor())
}
