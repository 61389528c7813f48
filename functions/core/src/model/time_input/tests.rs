use super::*;

/// The 2026 tzdata rules, as POSIX TZ strings.
const BERLIN: &str = "CET-1CEST,M3.5.0,M10.5.0/3";
const NEW_YORK: &str = "EST5EDT,M3.2.0,M11.1.0";
const KOLKATA: &str = "IST-5:30";
const AUCKLAND: &str = "NZST-12NZDT,M9.5.0,M4.1.0/3";

fn timestamp(time: &str) -> Timestamp {
    time.parse().unwrap()
}

fn parse_in_zone(input: &str, now: &str, zone: &str) -> Result<Timestamp, ParseTimeError> {
    parse_time(input, timestamp(now), Some(&TimeZone::posix(zone).unwrap()))
}

#[test]
fn parses_common_user_time_formats() {
    for (input, zone, expected) in [
        ("2026-12-25T19:00:00Z", BERLIN, "2026-12-25T19:00Z"),
        ("2026-12-25t19:00z", BERLIN, "2026-12-25T19:00Z"),
        (
            "2026-12-25T19:00:00.250Z",
            BERLIN,
            "2026-12-25T19:00:00.25Z",
        ),
        ("2026-12-25T19:00+05:30", BERLIN, "2026-12-25T13:30Z"),
        ("2026-12-25 19:00:30 -0500", BERLIN, "2026-12-26T00:00:30Z"),
        // This tool's own output format.
        ("2026-12-25 19:00 UTC", NEW_YORK, "2026-12-25T19:00Z"),
        ("2026-12-25 19:00", BERLIN, "2026-12-25T18:00Z"),
        (" 2026-12-25 \u{a0}19:00\r\n", KOLKATA, "2026-12-25T13:30Z"),
        ("2026-12-25T19:00", NEW_YORK, "2026-12-26T00:00Z"),
        ("2026/12/25 9:05", BERLIN, "2026-12-25T08:05Z"),
        ("2026-07-01 19:00", BERLIN, "2026-07-01T17:00Z"),
        ("19:00", BERLIN, "2026-12-25T18:00Z"),
        ("10:30am", BERLIN, "2026-12-25T09:30Z"),
        ("12:30 AM", BERLIN, "2026-12-25T23:30Z"),
        ("12:30 pm CET", BERLIN, "2026-12-25T11:30Z"),
        ("yesterday at 7 p.m.", BERLIN, "2026-12-25T18:00Z"),
        ("3:15", BERLIN, "2026-12-26T02:15Z"),
        ("03:31", BERLIN, "2026-12-25T02:31Z"),
        ("19:00", NEW_YORK, "2026-12-26T00:00Z"),
        ("19:00", AUCKLAND, "2026-12-25T06:00Z"),
        ("19:00 utc", AUCKLAND, "2026-12-25T19:00Z"),
        ("19:00+01:00", AUCKLAND, "2026-12-25T18:00Z"),
        ("yesterday 14:00", BERLIN, "2026-12-25T13:00Z"),
        ("Yesterday 14:00", NEW_YORK, "2026-12-24T19:00Z"),
        ("today 01:00", KOLKATA, "2026-12-25T19:30Z"),
        ("2h ago", BERLIN, "2026-12-26T00:30Z"),
        ("90 Minutes Ago", KOLKATA, "2026-12-26T01:00Z"),
        ("1d 30m ago", NEW_YORK, "2026-12-25T02:00Z"),
        ("1.5h ago", BERLIN, "2026-12-26T01:00Z"),
        ("now", BERLIN, "2026-12-26T02:30Z"),
    ] {
        assert_eq!(
            parse_in_zone(input, "2026-12-26T02:30Z", zone),
            Ok(timestamp(expected)),
            "{input} in {zone}"
        );
    }
}

#[test]
fn parses_times_printed_by_other_tools() {
    for (tool, printed) in [
        ("kubectl describe", "Fri, 25 Dec 2026 14:00:00 -0500"),
        ("helm list", "2026-12-25 22:00:00.000000 +0300 +03"),
        ("helm list", "2026-12-25 19:00:00 +0000 UTC"),
        ("helm history", "Fri Dec 25 20:00:00 2026"),
        ("date", "Fri Dec 25 19:00:00 UTC 2026"),
        ("date", "Fri Dec 25 20:00:00 CET 2026"),
        ("date", "Fri 25 Dec 2026 07:00:00 PM UTC"),
        ("date", "Fri Dec 25 08:00:00 PM CET 2026"),
        ("the AWS console", "December 25, 2026, 22:00 (UTC+03:00)"),
        ("the AWS console", "Dec 25, 2026, 19:00:00 (UTC)"),
        ("date +%s", "1798225200"),
        ("date -d", "@1798225200"),
        ("a Grafana URL", "1798225200000"),
        ("Grafana", "now-450m"),
        ("kubectl logs --since", "7h30m"),
        ("this tool's output", "2026-12-25 19:00 UTC (7h ago)"),
    ] {
        let parsed = parse_in_zone(printed, "2026-12-26T02:30Z", BERLIN);
        assert_eq!(
            parsed,
            Ok(timestamp("2026-12-25T19:00Z")),
            "{tool}: {printed}"
        );
    }
}

#[test]
fn start_time_accepts_date_only() {
    let (now, berlin) = (
        timestamp("2026-12-26T02:30Z"),
        TimeZone::posix(BERLIN).unwrap(),
    );
    for (input, expected) in [
        ("today", "2026-12-25T23:00Z"),
        ("2026-12-24", "2026-12-23T23:00Z"),
    ] {
        assert_eq!(
            parse_start_time(input, now, Some(&berlin)),
            Ok(timestamp(expected))
        );
    }
}

#[test]
fn dst_transition_resolves_or_returns_error() {
    let overlap = ParseTimeError::DstOverlap(
        timestamp("2026-10-25T00:30Z"),
        timestamp("2026-10-25T01:30Z"),
    );
    for (input, now, zone, expected) in [
        (
            "yesterday 14:00",
            "2026-03-29T10:00Z",
            BERLIN,
            Ok("2026-03-28T13:00Z"),
        ),
        (
            "2h ago",
            "2026-03-29T02:00Z",
            BERLIN,
            Ok("2026-03-29T00:00Z"),
        ),
        (
            "1 day ago",
            "2026-03-29T10:00Z",
            BERLIN,
            Ok("2026-03-28T11:00Z"),
        ),
        (
            "02:30",
            "2026-03-29T10:00Z",
            BERLIN,
            Ok("2026-03-28T01:30Z"),
        ),
        (
            "02:30",
            "2026-10-25T10:00Z",
            BERLIN,
            Ok("2026-10-25T01:30Z"),
        ),
        (
            "02:30",
            "2026-10-25T01:10Z",
            BERLIN,
            Ok("2026-10-25T00:30Z"),
        ),
        (
            "01:30",
            "2026-11-01T12:00Z",
            NEW_YORK,
            Ok("2026-11-01T06:30Z"),
        ),
        (
            "2026-03-29 02:30",
            "2026-03-29T10:00Z",
            BERLIN,
            Err(ParseTimeError::DstGap),
        ),
        (
            "2026-10-25 02:30",
            "2026-10-25T10:00Z",
            BERLIN,
            Err(overlap.clone()),
        ),
        ("yesterday 02:30", "2026-10-26T10:00Z", BERLIN, Err(overlap)),
    ] {
        assert_eq!(
            parse_in_zone(input, now, zone),
            expected.map(timestamp),
            "{input} at {now}"
        );
    }
}

#[test]
fn ambiguous_times_are_rejected() {
    let now = "2026-12-26T02:30Z";
    for input in ["03/04/2026", "3.4.2026 19:00", "03-04-26", "25/12 19:00"] {
        assert_eq!(
            parse_in_zone(input, now, BERLIN),
            Err(ParseTimeError::AmbiguousDate),
            "{input}"
        );
    }
    for input in ["2026-12-25", "yesterday"] {
        assert_eq!(
            parse_in_zone(input, now, BERLIN),
            Err(ParseTimeError::DateOnly),
            "{input}"
        );
    }
    for input in ["Fri Dec 25 19:00:00 CST 2026", "19:00 EST", "7:00 pm EST"] {
        assert_eq!(
            parse_in_zone(input, now, BERLIN),
            Err(ParseTimeError::AmbiguousZone),
            "{input}"
        );
    }
    for input in [
        "",
        "19.00",
        "2",
        "179822520",
        "ago",
        "19:00 am",
        "25:00",
        "1900",
        "2026-13-01",
        "2026-12-25T19:00[Asia/Tokyo]",
        "2026-12-25T19-05",
        "2026-12-25T19-05 19:00",
    ] {
        assert_eq!(
            parse_in_zone(input, now, BERLIN),
            Err(ParseTimeError::UnknownFormat),
            "{input}"
        );
    }
    assert_eq!(
        parse_time("19:00", timestamp(now), None),
        Err(ParseTimeError::NoZone)
    );
    assert_eq!(
        parse_time("19:00Z", timestamp(now), None),
        Ok(timestamp("2026-12-25T19:00Z"))
    );
}

#[test]
fn absolute_time_accepts_the_formats_of_summaries_and_the_ec2_console() {
    let parse = |input| parse_absolute_time(input, Some(&TimeZone::UTC));
    for input in [
        "2027-01-02 13:30 UTC",
        "2027-01-02 13:30",
        "2027/01/02 14:30 GMT+1",
        "2027/01/02 19:00 GMT+5:30",
        "2027/01/02 08:30 gmt-5",
        "2027-01-02 14:30:00 (UTC+01:00)",
    ] {
        assert_eq!(
            parse(input),
            Some(timestamp("2027-01-02T13:30Z")),
            "{input}"
        );
    }
    for input in [
        "14:00",
        "today 23:59 -1200",
        "2h ago",
        "now",
        "2027/01/02 14:30 GMT+",
    ] {
        assert_eq!(parse(input), None, "{input}");
    }
}

#[test]
fn rollback_refuses_only_times_that_were_probably_not_meant() {
    let now: Timestamp = "2026-12-25T07:19:00Z".parse().unwrap();
    let parse = |text| parse_rollback_time(text, now, Some(&TimeZone::UTC));
    for meant in [
        "07:00",
        "21:19",
        "08:00 +01:00",
        "2026-12-25 07:24",
        "yesterday 08:30",
        "30h ago",
    ] {
        assert_eq!(
            parse(meant),
            parse_time(meant, now, Some(&TimeZone::UTC)),
            "{meant}"
        );
        assert!(parse(meant).is_ok());
    }
    for ahead in ["2026-12-25 07:25", "today 08:30"] {
        assert_eq!(parse(ahead), Err(ParseTimeError::InFuture(now)), "{ahead}");
    }
    for dateless in ["08:30", " 8:30am ", "21:18", "08:30Z"] {
        assert_eq!(
            parse(dateless),
            Err(ParseTimeError::NeedsDate(now)),
            "{dateless}"
        );
    }
}

#[test]
fn only_a_time_of_day_without_seconds_names_a_minute() {
    let now = "2026-12-25T20:00:00Z";
    for (input, names_minute) in [
        ("19:00", true),
        ("7 p.m.", true),
        ("2026-12-25 19:00 CET", true),
        ("2026-12-25T19:00+05:30", true),
        ("December 25, 2026, 19:00 (UTC+01:00)", true),
        ("2026-12-25 19:00 UTC (1h ago)", true),
        ("2026-12-25T1907Z", true),
        ("2026-12-25T19Z", true),
        ("2026-12-25 1907", true),
        ("2026-12-25 19", true),
        ("2026-12-25 1907 UTC", true),
        ("2026-12-25 1907 CET", true),
        ("2026-12-25T1907 CET", true),
        ("Fri Dec 25 19:07 CET 2026", true),
        ("yesterday 7pm", true),
        ("2026-12-25T190700Z", false),
        ("2026-12-25 190700 CET", false),
        ("9:7:0", false),
        ("90m", false),
        ("now-2h", false),
        ("19:00:00", false),
        ("2026-12-25T19:00:00Z", false),
        ("2026-12-25 19:00:00 +01:00", false),
        ("2h ago", false),
        ("now", false),
        ("1798225200", false),
    ] {
        let time = parse_in_zone(input, now, BERLIN).unwrap();
        let minute = TypedMinute::of(input, time);
        assert_eq!(minute.is_some(), names_minute, "{input}");

        let passed_on = format_as_typed(input, time);
        assert_eq!(parse_in_zone(&passed_on, now, NEW_YORK), Ok(time));
        assert_eq!(TypedMinute::of(&passed_on, time), minute);
    }
}
