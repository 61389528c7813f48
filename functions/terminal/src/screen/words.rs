//! Times, numbers and others' text, as all screens write them.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::objects::Moment;
use etcd_backup_contract::text;
pub(crate) use etcd_backup_contract::words::{age_text, count, moment_text};
use jiff::Timestamp;

/// `the revision 4711, of 2026-11-23 14:39:58 UTC (2m ago)`.
pub(crate) fn moment_of_history(Moment { revision, as_of }: Moment, now: Timestamp) -> Text {
    let mut words = text!["the revision {revision}"];
    if let Some(time) = as_of {
        words.push(text![", of ", moment_text(time, now)]);
    }
    words
}

/// [`moment_text`] for a cell or a note, whose lines are not broken.
pub(crate) fn moment(time: Timestamp, now: Timestamp) -> String {
    moment_text(time, now).as_str().to_owned()
}

/// [`age_text`] for a cell or a note, whose lines are not broken.
pub(crate) fn age(time: Timestamp, now: Timestamp) -> String {
    age_text(time, now).as_str().to_owned()
}

/// The text without characters that a terminal would obey. Others may have written it, on a volume
/// or into a tag.
pub(crate) fn shown(text: &str) -> String {
    let turns_text = |c| matches!(c, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}');
    text.chars()
        .map(|c| {
            if c.is_control() || turns_text(c) {
                '?'
            } else {
                c
            }
        })
        .collect()
}
