//! Normalizes dates printed by other tools to year-first order.

use jiff::civil::Date;

const WEEKDAYS: [&str; 7] = ["MON", "TUE", "WED", "THU", "FRI", "SAT", "SUN"];

/// Rewrites a date from `kubectl describe`, `date`, Helm or the AWS console as
/// `2026-12-25 19:00:00 +0100`. Other formats pass through.
/// `text` must be uppercase, with single spaces.
pub(super) fn normalize_date(text: &str) -> String {
    // Drop the fillers, and join AM or PM to its time, so that each part of the date is one word.
    let text = strip_age(text)
        .replace(", ", " ")
        .replace(" AT ", " ")
        .replace(".M.", "M")
        .replace(" AM", "AM")
        .replace(" PM", "PM")
        .replace("(UTC)", "UTC");
    let mut words: Vec<&str> = text.split(' ').collect();
    if WEEKDAYS.contains(&words[0]) {
        words.remove(0);
    }
    let console_offset = words.last().and_then(|zone| parse_console_offset(zone));
    if let Some(offset) = &console_offset {
        words.pop();
        words.push(offset);
    }
    // Go prints the zone name following the offset, as in `helm list` output.
    if let [.., offset, _] = words[..]
        && offset.starts_with(['+', '-'])
    {
        words.pop();
    }
    let rewritten = match words[..] {
        [first, second, year, time, ref zone @ ..] if time.contains(':') => {
            format_year_first(year, second, first, time, zone)
                .or_else(|| format_year_first(year, first, second, time, zone))
        }
        [month, day, time, ref zone @ .., year] => format_year_first(year, month, day, time, zone),
        _ => None,
    };
    rewritten.unwrap_or_else(|| words.join(" "))
}

/// Converts a zone such as `GMT+1` or `(UTC+05:30)` to an offset such as `+01:00`.
fn parse_console_offset(zone: &str) -> Option<String> {
    let zone = zone.trim_matches(['(', ')']);
    let offset = zone.strip_prefix("GMT").or(zone.strip_prefix("UTC"))?;
    let digits = offset.strip_prefix(['+', '-'])?;
    let sign = offset.chars().next()?;
    let (hours, minutes) = digits.split_once(':').unwrap_or((digits, "00"));
    let hours: u8 = hours.parse().ok().filter(|_| hours.len() <= 2)?;
    Some(format!("{sign}{hours:02}:{minutes}"))
}

/// Strips the age that this tool's own output appends, as in `2026-12-25 19:00 UTC (2h ago)`.
fn strip_age(text: &str) -> &str {
    match text.split_once(" (") {
        Some((time, age)) if age.ends_with(" AGO)") || age == "JUST NOW)" => time,
        _ => text,
    }
}

fn format_year_first(
    year: &str,
    month: &str,
    day: &str,
    time: &str,
    zone: &[&str],
) -> Option<String> {
    let parse = |pattern| Date::strptime(pattern, format!("{year} {month} {day}")).ok();
    let date = parse("%Y %b %d").or_else(|| parse("%Y %B %d"))?.to_string();
    Some([&[date.as_str(), time], zone].concat().join(" "))
}
