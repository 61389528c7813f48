//! Tests for formatting and parsing the verdict tag.

use proptest::prelude::*;

use super::*;
use crate::model::ec2::tags::MAX_VALUE_LEN;
use crate::model::raft::{LogEnd, Voters};

const VERIFIED_AT: &str = "2026-11-23T02:01:07Z";

fn verified_at() -> Timestamp {
    VERIFIED_AT.parse().expect("a time")
}

fn sample_position() -> RaftPosition {
    RaftPosition {
        last: LogEnd {
            term: 3,
            index: 119_625,
        },
        term: 3,
        commit: 119_621,
        commit_term: 3,
        revision: Some(119_172),
        index: Some(119_600),
        cluster: Some(0x6d0a),
        member: Some(0x8e9e),
        voters: Some(Voters {
            count: 3,
            digest: 0x1a2b_3c4d,
        }),
        can_start: true,
    }
}

#[test]
fn verdict_tag_matches_documented_format() {
    let position_fields = "revision=119172 index=119600 term=3 last=3.119625 commit=119621 cluster=6d0a \
                 member=8e9e voters=3:1a2b3c4d";
    let ok = VerdictTag {
        position: Some(sample_position()),
        ..VerdictTag::new(Verdict::Ok, verified_at())
    };
    assert_eq!(
        ok.to_string(),
        format!("ok at={VERIFIED_AT} {position_fields}")
    );
    let degraded = VerdictTag {
        position: Some(sample_position()),
        ..VerdictTag::new(Verdict::Degraded, verified_at())
    }
    .with_reason("one meta");
    assert_eq!(
        degraded.to_string(),
        format!("degraded at={VERIFIED_AT} {position_fields} reason=one meta")
    );
    for verdict in [Verdict::Degraded, Verdict::Corrupt, Verdict::Unsupported] {
        let tag = VerdictTag::new(verdict, verified_at())
            .with_reason("the db: index=7\nis  past the WAL's end ");
        assert_eq!(
            tag.to_string(),
            format!("{verdict} at={VERIFIED_AT} reason=the db: index=7 is past the WAL's end")
        );
    }
    assert_eq!(
        VerdictTag::new(Verdict::Ok, verified_at())
            .with_reason(" \n")
            .to_string(),
        format!("ok at={VERIFIED_AT}")
    );
}

/// Every released version looks up known keys and ignores the rest.
#[test]
fn nospace_flag_leaves_other_fields_unchanged() {
    let without_alarm = VerdictTag {
        position: Some(sample_position()),
        ..VerdictTag::new(Verdict::Degraded, verified_at())
    }
    .with_reason("the alarm NOSPACE is set");
    let with_alarm = VerdictTag {
        database_full: true,
        ..without_alarm.clone()
    };
    let value = with_alarm.to_string();
    assert_eq!(
        value.replace(" nospace=yes ", " "),
        without_alarm.to_string()
    );
    assert_eq!(VerdictTag::parse(&value), Some(with_alarm));
    assert_eq!(
        VerdictTag::parse(&without_alarm.to_string()),
        Some(without_alarm)
    );
}

/// Older versions ignore `full=yes`, and still read the verdict and position.
#[test]
fn full_volume_is_stored_as_separate_key() {
    let full = VerdictTag {
        full: true,
        position: Some(sample_position()),
        ..VerdictTag::new(Verdict::Degraded, verified_at())
    };
    let value = full
        .with_reason("the volume is full: 0 MB free, etcd needs 81 to start. Its data are whole")
        .to_string();
    assert!(
        value.starts_with(&format!(
            "degraded at={VERIFIED_AT} full=yes revision=119172 index=119600 "
        )),
        "{value}"
    );
    assert!(
        value.ends_with(
            " reason=the volume is full: 0 MB free, etcd needs 81 to start. Its data are whole"
        ),
        "{value}"
    );
    assert!(
        !VerdictTag::parse(&value.replace("full=yes ", ""))
            .expect("a verdict")
            .full
    );
    assert!(
        !VerdictTag::parse("degraded reason=the disk was full=yes")
            .expect("a verdict")
            .full,
        "the reason should not be parsed for fields"
    );
}

#[test]
fn layout_round_trips_as_separate_key() {
    let unknown = VerdictTag {
        position: Some(sample_position()),
        ..VerdictTag::new(Verdict::Degraded, verified_at())
    }
    .with_reason("one meta");
    for (layout, pair) in [
        (Layout::Protokube, " layout=protokube"),
        (Layout::EtcdManager, " layout=etcd-manager"),
    ] {
        let known = VerdictTag {
            layout: Some(layout),
            ..unknown.clone()
        };
        let value = known.to_string();
        assert_eq!(VerdictTag::parse(&value), Some(known));
        assert_eq!(value.replace(pair, ""), unknown.to_string());
        let from_later_version = value.replace(pair, " layout=other");
        assert_eq!(
            VerdictTag::parse(&from_later_version).as_ref(),
            Some(&unknown)
        );
    }
}

#[test]
fn layout_is_omitted_if_tag_would_be_too_long() {
    let mut layouts = Vec::new();
    for digits in 0..20 {
        let position = RaftPosition {
            commit: 10_u64.pow(digits),
            revision: Some(i64::MAX),
            index: Some(u64::MAX),
            cluster: Some(u64::MAX),
            member: Some(u64::MAX),
            can_start: false,
            ..sample_position()
        };
        let verdict = VerdictTag {
            full: true,
            database_full: true,
            early_version: Some("3.2"),
            layout: Some(Layout::EtcdManager),
            position: Some(position),
            ..VerdictTag::new(Verdict::Degraded, verified_at())
        }
        .with_reason("the volume is full");
        let value = verdict.to_string();
        assert!(value.len() <= MAX_VALUE_LEN, "{value}");
        let parsed = VerdictTag::parse(&value).expect("a verdict");
        assert_eq!(parsed.position, verdict.position);
        layouts.push(parsed.layout);
    }
    layouts.dedup();
    assert_eq!(layouts, [Some(Layout::EtcdManager), None]);
}

#[test]
fn time_is_truncated_to_whole_seconds() {
    let at = "2026-11-23T02:01:07.987Z".parse().expect("a time");
    assert_eq!(
        VerdictTag::new(Verdict::Ok, at).to_string(),
        format!("ok at={VERIFIED_AT}")
    );
}

#[test]
fn first_word_determines_verdict() {
    for (value, verdict) in [
        ("ok", Some(Verdict::Ok)),
        (" ok at=then", Some(Verdict::Ok)),
        ("degraded", Some(Verdict::Degraded)),
        ("unsupported reason=xfs", Some(Verdict::Unsupported)),
        ("corrupt at=then reason=crc", Some(Verdict::Corrupt)),
        ("corrupted!", Some(Verdict::Corrupt)),
        ("okay", None),
        ("ok,", None),
        ("OK", None),
        ("at=then ok", None),
        ("begun at=then", None),
        ("", None),
    ] {
        assert_eq!(super::parse_verdict(value), verdict, "{value:?}");
        assert_eq!(
            VerdictTag::parse(value).map(|verified| verified.verdict),
            verdict,
            "{value:?}"
        );
    }
}

#[test]
fn unknown_keys_and_invalid_values_are_ignored() {
    let value = format!(
        "ok seen=twice at={VERIFIED_AT} deep revision=many index=7 term=3 last=3.9 commit=8 cluster=x \
         hash=0a"
    );
    let position = RaftPosition {
        last: LogEnd { term: 3, index: 9 },
        commit: 8,
        revision: None,
        index: Some(7),
        cluster: None,
        member: None,
        voters: None,
        ..sample_position()
    };
    let expected = VerdictTag {
        position: Some(position),
        ..VerdictTag::new(Verdict::Ok, verified_at())
    };
    assert_eq!(VerdictTag::parse(&value), Some(expected));
    let parsed =
        VerdictTag::parse("corrupt at=then reason=term=3 last=3.9 commit=8 at=no reason=twice")
            .expect("a verdict");
    assert_eq!(
        (parsed.at, parsed.position),
        (None, None),
        "the reason should not be parsed for fields"
    );
    assert_eq!(
        parsed.reason.as_deref(),
        Some("term=3 last=3.9 commit=8 at=no reason=twice")
    );
    assert_eq!(
        VerdictTag::parse("degraded reason= ")
            .expect("a verdict")
            .reason,
        None
    );
}

#[test]
fn restorable_verdict_requires_position() {
    let position_fields = "term=3 last=3.9 commit=8";
    for (value, is_valid) in [
        (format!("ok {position_fields}"), true),
        (format!("degraded {position_fields} reason=one meta"), true),
        ("ok at=then revision=7 index=9 term=2".to_owned(), false),
        ("ok term=3 last=3.9".to_owned(), false),
        ("ok term=3 last=9 commit=8".to_owned(), false),
        ("ok last=3.9 commit=8".to_owned(), false),
        ("degraded reason=term=3 last=3.9 commit=8".to_owned(), false),
        ("corrupt reason=crc".to_owned(), true),
        ("unsupported reason=xfs".to_owned(), true),
    ] {
        assert_eq!(
            VerdictTag::parse(&value).expect("a verdict").is_valid(),
            is_valid,
            "{value}"
        );
    }
}

#[test]
fn reason_is_truncated_and_sanitized() {
    let value = VerdictTag::new(Verdict::Corrupt, verified_at())
        .with_reason(&"ö".repeat(1000))
        .to_string();
    assert!(value.ends_with("????"), "{value}");
    assert_eq!(value.chars().count(), MAX_VALUE_LEN);
    let parsed = VerdictTag::parse(&value).expect("a verdict");
    assert_eq!(
        (parsed.verdict, parsed.at),
        (Verdict::Corrupt, Some(verified_at()))
    );
    // A trailing space left by truncation is removed, because EC2 would keep it but the parser
    // would not.
    let capacity = MAX_VALUE_LEN - format!("corrupt at={VERIFIED_AT} reason=").len() - 1;
    let value = VerdictTag::new(Verdict::Corrupt, verified_at())
        .with_reason(&format!("{} {}", "x".repeat(capacity), "y"))
        .to_string();
    assert_eq!(value.chars().count(), MAX_VALUE_LEN - 1);
}

prop_compose! {
    /// Generates positions beyond any realistic range: a 12-digit index takes 30 years at 1,000
    /// writes per second.
    fn positions()(
        (term, last, commit) in (0..10_u64.pow(7), 0..10_u64.pow(7), 0..10_u64.pow(12)),
        index in 0..10_u64.pow(12),
        db_values: (Option<u32>, Option<u32>),
        ids: (Option<u64>, Option<u64>),
        voters: Option<(u8, u32)>,
        can_start: bool,
    ) -> RaftPosition {
        let (revision, applied) = db_values;
        RaftPosition {
            last: LogEnd { term: last, index },
            term,
            commit,
            commit_term: term.min(last),
            revision: revision.map(i64::from),
            index: applied.map(u64::from),
            cluster: ids.0,
            member: ids.1,
            voters: voters.map(|(count, digest)| Voters { count: count.into(), digest }),
            can_start,
        }
    }
}

prop_compose! {
    fn verdicts()(
        verdict in prop::sample::select(vec![Verdict::Ok, Verdict::Degraded, Verdict::Unsupported, Verdict::Corrupt]),
        second in -377_705_023_201_i64..253_402_207_200,
        (full, database_full, position) in (any::<bool>(), any::<bool>(), prop::option::of(positions())),
        reason in ".{0,400}",
    ) -> VerdictTag {
        let at = Timestamp::from_second(second).expect("a time");
        VerdictTag { full, database_full, position, ..VerdictTag::new(verdict, at) }.with_reason(&reason)
    }
}

proptest! {
    #[test]
    fn verdict_round_trips_except_for_truncated_reason(verified in verdicts()) {
        let value = verified.to_string();
        prop_assert!(value.chars().count() <= MAX_VALUE_LEN);
        let parsed = VerdictTag::parse(&value).expect("a verdict");
        prop_assert_eq!(&parsed.to_string(), &value);
        let original = verified.reason.clone().unwrap_or_default();
        let truncated = parsed.reason.clone().unwrap_or_default();
        prop_assert!(original.starts_with(&truncated), "{:?} of {:?}", truncated, original);
        // The reason is omitted entirely if not even one character fits.
        prop_assert!(original == truncated || value.chars().count() + " reason= ".len() >= MAX_VALUE_LEN);
        prop_assert_eq!(VerdictTag { reason: None, ..parsed }, VerdictTag { reason: None, ..verified });
    }

    #[test]
    fn arbitrary_tag_value_parses_without_panic(value in ".{0,300}") {
        if let Some(parsed) = VerdictTag::parse(&value) {
            prop_assert_eq!(Some(parsed.verdict), super::parse_verdict(&value));
        }
    }
}
