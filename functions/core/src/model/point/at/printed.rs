//! Rewrites the dates that other tools print, so that the year comes first.

use jiff::civil::Date;

const WEEKDAYS: [&str; 7] = ["MON", "TUE", "WED", "THU", "FRI", "SAT", "SUN"];

/// The text as `2026-12-25 19:00:00 +0100`, if it is a date of `kubectl describe`, of `date`, or of
/// Helm. Any other stays as it is. It must be in upper case, with single spaces.
pub(super) fn with_year_first(text: &str) -> String {
    let mut words: Vec<&str> = without_age(text).split(' ').collect();
    if WEEKDAYS.contains(&words[0].trim_end_matches(',')) {
        words.remove(0);
    }
    // Go names the zone after its offset, as `helm list` shows.
    if let [.., offset, _] = words[..]
        && offset.starts_with(['+', '-'])
    {
        words.pop();
    }
    let rewritten = match words[..] {
        [day, month, year, time, ref zone @ ..] if time.contains(':') => {
            in_order(year, month, day, time, zone)
        }
        [month, day, time, ref zone @ .., year] => in_order(year, month, day, time, zone),
        _ => None,
    };
    rewritten.unwrap_or_else(|| words.join(" "))
}

/// Our own screens add the age: `2026-12-25 19:00 UTC (2h ago)`.
fn without_age(text: &str) -> &str {
    match text.split_once(" (") {
        Some((time, age)) if age.ends_with(" AGO)") || age == "JUST NOW)" => time,
        _ => text,
    }
}

fn in_order(year: &str, month: &str, day: &str, time: &str, zone: &[&str]) -> Option<String> {
    let date = Date::strptime("%Y %b %d", format!("{year} {month} {day}")).ok()?;
    let date = date.to_string();
    Some([&[date.as_str(), time], zone].concat().join(" "))
}
