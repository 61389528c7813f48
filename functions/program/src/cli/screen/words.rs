//! Times, numbers and others' text, as all screens write them.

use jiff::Timestamp;

/// `2026-11-23 02:00 UTC (30m ago)`.
pub(crate) fn moment(time: Timestamp, now: Timestamp) -> String {
    let form = if time.as_second() % 60 == 0 {
        "%Y-%m-%d %H:%M"
    } else {
        "%Y-%m-%d %H:%M:%S"
    };
    format!("{} UTC ({})", time.strftime(form), age(time, now))
}

/// How long ago it was, in the largest unit that gives at least 2.
pub(crate) fn age(time: Timestamp, now: Timestamp) -> String {
    let seconds = now.duration_since(time).as_secs();
    match [("d", 86_400), ("h", 3_600), ("m", 60)]
        .into_iter()
        .find(|(_, length)| seconds >= 2 * length)
    {
        Some((unit, length)) => format!("{}{unit} ago", seconds / length),
        None if seconds < -60 => "in the future".to_owned(),
        None => "just now".to_owned(),
    }
}

/// `1 volume`, `2 volumes`.
pub(crate) fn count(number: usize, one: &str) -> String {
    format!("{number} {one}{}", if number == 1 { "" } else { "s" })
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
