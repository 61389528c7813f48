//! The names of backups.

use std::fmt;

use etcd_backup_contract::export::Maker;
use jiff::Timestamp;
use ring::digest::{SHA256, digest};

/// The name prefix of backups exported by this tool. etcd-manager lists and restores them, but its
/// cleanup skips them because it only deletes names that parse as a time.
pub(crate) const EXPORT_PREFIX: &str = "etcd-volume-backup-";
/// The number of digits at the end of a backup name.
const SUFFIX_DIGITS: usize = 6;
/// The length of a timestamp such as `2026-11-23T02:00:00Z`.
const TIMESTAMP_LEN: usize = 20;
/// The length of a timestamp without its time zone.
const DATETIME_LEN: usize = 19;
/// Maximum length of a backup name in bytes.
const MAX_NAME_LEN: usize = 256;

/// A backup's name, which is also its path segment in the store.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct BackupName(String);

/// The error for a string that is not a valid backup name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{}` is not a backup's name: a name has no `/` and only printable ASCII characters, at most \
     {MAX_NAME_LEN}", .0.escape_default())]
pub struct InvalidBackupName(String);

impl BackupName {
    /// Returns the backup name for a snapshot's export. The name is deterministic, so that no
    /// snapshot is exported twice. Its six digits are the first 32 bits of the SHA-256 of the
    /// snapshot ID, modulo one million.
    #[must_use]
    pub fn for_snapshot(id: &str, started: Timestamp) -> Self {
        let digest = digest(&SHA256, id.as_bytes());
        let hash = digest.as_ref();
        let number = u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]) % 1_000_000;
        Self(format!(
            "{EXPORT_PREFIX}{}-{number:0SUFFIX_DIGITS$}",
            format_rfc3339(started)
        ))
    }

    /// Parses and validates a backup name.
    pub fn parse(text: &str) -> Result<Self, InvalidBackupName> {
        let is_allowed = |c: char| c.is_ascii_graphic() && c != '/' && c != '\\';
        let is_valid_segment = text != "control" && !text.trim_matches('.').is_empty();
        let is_valid =
            text.len() <= MAX_NAME_LEN && text.chars().all(is_allowed) && is_valid_segment;
        if is_valid {
            Ok(Self(text.to_owned()))
        } else {
            Err(InvalidBackupName(text.chars().take(MAX_NAME_LEN).collect()))
        }
    }

    /// Returns the name as a string slice.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the backup time encoded in the name, if there is one.
    #[must_use]
    pub fn time(&self) -> Option<Timestamp> {
        parse_time(self.0.strip_prefix(EXPORT_PREFIX).unwrap_or(&self.0))
    }

    /// Returns the tool that created the backup, as inferred from the name.
    #[must_use]
    pub fn creator(&self) -> Maker {
        match self.0.strip_prefix(EXPORT_PREFIX) {
            Some(rest) if has_standard_format(rest) => Maker::EtcdVolumeBackup,
            None if has_standard_format(&self.0) => Maker::EtcdManager,
            _ => Maker::Other,
        }
    }
}

/// Returns whether `text` has the form `2026-11-23T02:00:00Z-000001`.
fn has_standard_format(text: &str) -> bool {
    let Some((time, rest)) = text.split_at_checked(TIMESTAMP_LEN) else {
        return false;
    };
    let Some(digits) = rest.strip_prefix('-') else {
        return false;
    };
    let are_digits =
        digits.len() == SUFFIX_DIGITS && digits.bytes().all(|byte| byte.is_ascii_digit());
    are_digits && parse_time(time).is_some()
}

/// Parses the time at the start of a name, as etcd-manager's cleanup does
/// (`pkg/backupcontroller/parse.go`): the text up to the first `Z-`, or else the whole name, in
/// Go's `time.RFC3339` format. Go also accepts a single-digit hour, which does not occur in
/// practice.
fn parse_time(name: &str) -> Option<Timestamp> {
    let text = match name.find("Z-") {
        Some(index) => &name[..=index],
        None => name,
    };
    let (seconds, rest) = text.split_at_checked(DATETIME_LEN)?;
    // A fraction of a second is skipped, but it must have a digit.
    let zone = match rest.strip_prefix(['.', ',']) {
        Some(fraction) if !fraction.starts_with(|c: char| c.is_ascii_digit()) => return None,
        Some(fraction) => fraction.trim_start_matches(|c: char| c.is_ascii_digit()),
        None => rest,
    };
    // Check the format first, because jiff also accepts other ISO 8601 forms and leap seconds.
    let is_time = matches_pattern(b"0000-00-00T00:00:00", seconds) && !seconds.ends_with("60");
    let is_zone =
        zone == "Z" || matches_pattern(b"+00:00", zone) || matches_pattern(b"-00:00", zone);
    if !is_time || !is_zone {
        return None;
    }
    format!("{seconds}{zone}").parse().ok()
}

/// Returns whether `text` matches a pattern in which `0` stands for any digit.
fn matches_pattern(pattern: &[u8], text: &str) -> bool {
    let matches = |(expected, byte): (&u8, u8)| match expected {
        b'0' => byte.is_ascii_digit(),
        _ => *expected == byte,
    };
    pattern.len() == text.len() && pattern.iter().zip(text.bytes()).all(matches)
}

impl fmt::Display for BackupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Formats a time in UTC with whole seconds, like Go's `time.RFC3339`.
pub(crate) fn format_rfc3339(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn export_name_is_deterministic_per_snapshot() {
        let started = "2026-11-23T02:00:01.041Z"
            .parse()
            .expect("the time should parse");
        let name = BackupName::for_snapshot("snap-0123456789abcdef0", started);
        assert_eq!(
            name.as_str(),
            "etcd-volume-backup-2026-11-23T02:00:01Z-730737"
        );
        assert_eq!(
            name,
            BackupName::for_snapshot("snap-0123456789abcdef0", started)
        );
        assert_ne!(
            name,
            BackupName::for_snapshot("snap-0123456789abcdef1", started)
        );
        assert_eq!(name.time(), "2026-11-23T02:00:01Z".parse().ok());
        assert_eq!(BackupName::parse(name.as_str()), Ok(name));
    }

    #[test]
    fn creator_and_time_are_parsed_from_name() {
        use Maker::{EtcdManager, EtcdVolumeBackup, Other};
        for (text, maker, has_time) in [
            ("2026-11-23T02:00:00Z-000001", EtcdManager, true),
            ("2026-11-23T02:00:00Z-anything", Other, true),
            ("2026-11-23T02:00:00Z-0000001", Other, true),
            ("2026-11-23T02:00:00.0123456789Z-000001", Other, true),
            ("2026-11-23T03:00:00+01:00", Other, true),
            ("2026-11-23T03:00:00+01:00-000001", Other, false),
            (
                "etcd-volume-backup-2026-11-23T02:00:00Z-900001",
                EtcdVolumeBackup,
                true,
            ),
            ("etcd-volume-backup-2026-11-23T02:00:00Z-90001", Other, true),
            ("etcd-volume-backup-yesterday", Other, false),
            ("before-2026-11-23T02:00:00Z-000001", Other, false),
            ("2026-11-31T02:00:00Z-000001", Other, false),
            ("2026-11-23T23:59:60Z-000001", Other, false),
            ("2026-11-23t02:00:00Z-000001", Other, false),
            ("2026-11-23T02:00:00z-000001", Other, false),
            ("20261123T020000.0000Z-000001", Other, false),
            ("2026-11-23T02:00:00.Z-000001", Other, false),
            ("2026-11-23T02:00Z-000001", Other, false),
            ("Z-", Other, false),
        ] {
            let name = BackupName::parse(text).expect(text);
            assert_eq!(
                (name.creator(), name.time().is_some()),
                (maker, has_time),
                "{text}"
            );
        }
    }

    #[test]
    fn time_zone_offset_is_applied() {
        let time = |text: &str| BackupName::parse(text).expect(text).time().expect(text);
        assert_eq!(
            time("2026-11-23T03:00:00+01:00"),
            time("2026-11-23T02:00:00Z-000001")
        );
        assert!(
            time("etcd-volume-backup-2026-11-23T02:00:01Z-000001")
                > time("2026-11-23T02:00:00Z-999999")
        );
    }

    #[test]
    fn unsafe_names_are_rejected() {
        for text in [
            "",
            ".",
            "..",
            "a/b",
            "../x",
            "control",
            "a b",
            "ä",
            "a\nb",
            "a\\b",
            &"x".repeat(257),
        ] {
            assert!(BackupName::parse(text).is_err(), "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn export_name_round_trips(id in "snap-[0-9a-f]{17}", second in -62_167_219_200..253_402_300_800_i64) {
            let time = Timestamp::from_second(second).expect("the time should be valid");
            let name = BackupName::for_snapshot(&id, time);
            prop_assert_eq!(BackupName::parse(name.as_str()), Ok(name.clone()));
            prop_assert_eq!(name.time().map(Timestamp::as_second), Some(second));
            prop_assert_eq!(name.creator(), Maker::EtcdVolumeBackup);
            prop_assert_eq!(parse_time(name.as_str()), None, "etcd-manager should ignore it");
        }

        #[test]
        fn parsing_arbitrary_text_never_panics(text in "(etcd-volume-backup-)?(2026-11-23T02:00:0[0-9TZ:.,+-]{0,9})?\\PC{0,9}") {
            if let Ok(name) = BackupName::parse(&text) {
                prop_assert_eq!(name.as_str(), text.as_str());
                let _ = (name.time(), name.creator());
            }
        }
    }
}
