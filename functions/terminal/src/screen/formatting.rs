//! Shared formatting for times, revisions and untrusted text.

use etcd_backup_contract::advice::Text;
pub(crate) use etcd_backup_contract::humanize::{age_text, count, time_with_age};
use etcd_backup_contract::objects::Moment;
use etcd_backup_contract::text;
use jiff::Timestamp;

/// Formats a point in the history as `the revision 4711, of 2026-11-23 14:39:58 UTC (2m ago)`.
pub(crate) fn describe_revision(Moment { revision, as_of }: Moment, now: Timestamp) -> Text {
    let mut description = text!["the revision {revision}"];
    if let Some(time) = as_of {
        description.push(text![", of ", time_with_age(time, now)]);
    }
    description
}

/// Returns [`time_with_age`] as a plain string, for table cells and notes that are not wrapped.
pub(crate) fn time_string(time: Timestamp, now: Timestamp) -> String {
    time_with_age(time, now).as_str().to_owned()
}

/// Returns [`age_text`] as a plain string, for table cells and notes that are not wrapped.
pub(crate) fn age_string(time: Timestamp, now: Timestamp) -> String {
    age_text(time, now).as_str().to_owned()
}

/// Formats how many members still have a volume, such as `1 of 3, quorum LOST`.
pub(crate) fn volume_count(volumes: usize, members: usize, has_lost_quorum: bool) -> String {
    let suffix = if has_lost_quorum { ", quorum LOST" } else { "" };
    format!("{volumes} of {members}{suffix}")
}

/// Replaces control, zero-width and bidirectional formatting characters, because text from volumes
/// and tags is untrusted.
pub(crate) fn sanitize(text: &str) -> String {
    let is_invisible = |c| matches!(c, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}');
    text.chars()
        .map(|c| {
            if c.is_control() || is_invisible(c) {
                '?'
            } else {
                c
            }
        })
        .collect()
}
