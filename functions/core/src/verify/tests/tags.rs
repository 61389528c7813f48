//! The tag that `verify` writes to a snapshot.

use super::super::{Findings, SnapshotInspection, VerifyRequest, report};
use super::fixtures::{FindingsFixture, expect_inspections, now, observed, snapshots};
use crate::model::ec2::tags;
use crate::model::raft::Voters;
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::Snapshot;

const VERIFIED_AT: &str = "2026-11-23T02:01:07Z";

/// The value of `deep` for a quick verification.
const QUICK: bool = false;
/// The values of `is_retry`.
const FIRST_TRY: bool = false;
const RETRY: bool = true;

fn inspection(earlier_verdict: Option<Verdict>, deep: bool) -> SnapshotInspection {
    let mut plan = expect_inspections(
        &VerifyRequest::Snapshot {
            id: snapshots()[0].id.clone(),
            deep,
        },
        snapshots(),
    );
    SnapshotInspection {
        source_region: None,
        earlier_verdict,
        ..plan.list.swap_remove(0)
    }
}

fn written_tag(
    earlier_verdict: Option<Verdict>,
    deep: bool,
    findings: &Findings,
) -> Option<String> {
    inspection(earlier_verdict, deep)
        .tag_after_reading(findings, now())
        .map(|verified| verified.to_string())
}

#[test]
fn tag_contains_verdict_and_details() {
    let intact = || Findings::intact("a", 119_172);
    let ok = written_tag(None, QUICK, &intact());
    let voters = Voters::from_ids(intact().voters.into_iter().flatten().map(|id| id.0));
    let position = format!(
        "revision=119172 index=119572 term=3 last=3.119597 commit=119597 cluster=cdf8181e32774e16 \
         member=8e9e05c52164694d voters={voters}"
    );
    assert_eq!(ok, Some(format!("ok at={VERIFIED_AT} {position}")));
    let tag_for = |findings: &Findings| written_tag(None, QUICK, findings);
    let degraded = tag_for(&intact().with_verdict(Verdict::Degraded, "one meta"));
    assert_eq!(
        degraded,
        Some(format!(
            "degraded at={VERIFIED_AT} {position} reason=one meta"
        ))
    );
    let full = tag_for(
        &Findings {
            full: true,
            ..intact()
        }
        .with_verdict(Verdict::Degraded, "no room"),
    );
    assert_eq!(
        full,
        Some(format!(
            "degraded at={VERIFIED_AT} full=yes {position} reason=no room"
        ))
    );
    for verdict in [Verdict::Corrupt, Verdict::Unsupported] {
        assert_eq!(
            tag_for(&intact().with_verdict(verdict, "torn")),
            Some(format!("{verdict} at={VERIFIED_AT} reason=torn"))
        );
        let without_reason = Findings {
            verdict,
            ..intact()
        };
        assert_eq!(
            tag_for(&without_reason),
            Some(format!("{verdict} at={VERIFIED_AT}"))
        );
    }
    let bare = Findings {
        verdict: Verdict::Ok,
        ..Findings::unreadable()
    };
    assert_eq!(
        written_tag(None, QUICK, &bare),
        Some(format!("ok at={VERIFIED_AT}"))
    );
}

#[test]
fn only_deep_verification_overrides_corrupt_verdict() {
    for (deep, verdict, overwrites) in [
        (false, Verdict::Ok, false),
        (false, Verdict::Degraded, false),
        (false, Verdict::Unsupported, false),
        (false, Verdict::Corrupt, true),
        (true, Verdict::Ok, true),
        (true, Verdict::Corrupt, true),
    ] {
        let findings = Findings::intact("a", 1).with_verdict(verdict, "why");
        assert_eq!(
            written_tag(Some(Verdict::Corrupt), deep, &findings).is_some(),
            overwrites,
            "{deep} {verdict}"
        );
        assert_eq!(
            !inspection(None, deep).may_replace_corrupt(&findings),
            !overwrites,
            "{deep} {verdict}: `may_replace_corrupt` should agree with the written tag"
        );
        for earlier_verdict in [None, Some(Verdict::Ok), Some(Verdict::Degraded)] {
            assert!(
                written_tag(earlier_verdict, deep, &findings).is_some(),
                "{earlier_verdict:?} {deep} {verdict}"
            );
        }
    }
}

/// Simulates another run writing the given verdict tag on member a's unverified snapshot during an
/// inspection. Returns the inspection after it has rechecked the tag.
fn recheck_with_tag(
    tag_value: &str,
) -> Result<SnapshotInspection, crate::verify::UntaggableSnapshot> {
    let mut inspection = inspection(None, QUICK);
    let now = snapshots()
        .into_iter()
        .map(|snapshot| snapshot.with_tag(tags::VERIFIED, tag_value))
        .collect();
    inspection
        .update_earlier_verdict(&observed(now))
        .map(|()| inspection)
}

#[test]
fn concurrent_corrupt_verdict_is_kept() {
    let intact = || Findings::intact("a", 1);
    for (tag_value, is_written) in [
        ("corrupt at=now", false),
        ("ok at=now", true),
        ("degraded", true),
        ("?", true),
    ] {
        let inspection = recheck_with_tag(tag_value).expect("the entry should exist");
        assert_eq!(
            inspection.tag_after_reading(&intact(), now()).is_some(),
            is_written,
            "{tag_value}"
        );
        let mut plan = expect_inspections(
            &VerifyRequest::Snapshot {
                id: inspection.snapshot.clone(),
                deep: false,
            },
            snapshots(),
        );
        plan.list = vec![inspection];
        let report = report(&plan, &[intact().into_outcome()]);
        let warnings = &report.response.points()[0].warnings;
        assert_eq!(warnings.is_empty(), is_written, "{warnings:?}");
        assert_eq!((report.error, report.metrics[0].corrupt), (None, 0));
    }
}

#[test]
fn deleted_or_unrecognized_snapshot_is_not_tagged() {
    let mut inspection = inspection(Some(Verdict::Ok), QUICK);
    let others = || {
        snapshots()
            .into_iter()
            .filter(|snapshot| snapshot.id != snapshots()[0].id)
    };
    let listing_with = |change: fn(Snapshot) -> Snapshot| {
        others().chain([change(snapshots().remove(0))]).collect()
    };
    for (listing, expected) in [
        (Vec::new(), "no longer exists"),
        (others().collect(), "no longer exists"),
        (
            listing_with(|snapshot| snapshot.without_tag(tags::RECOVERY_POINT)),
            "no longer recognised as taken by `backup`",
        ),
        (
            listing_with(|snapshot| snapshot.without_tag(tags::SNAPSHOT_CLUSTER)),
            "no longer recognised as taken by `backup`",
        ),
    ] {
        let reason = inspection
            .update_earlier_verdict(&observed(listing))
            .expect_err(expected)
            .to_string();
        assert!(reason.contains(expected), "{reason}");
        assert_eq!(inspection.earlier_verdict, Some(Verdict::Ok));
    }
}

#[test]
fn interim_tag_tracks_attempts() {
    let attempt = |earlier_verdict, is_retry| SnapshotInspection {
        is_retry,
        ..inspection(earlier_verdict, QUICK)
    };
    assert_eq!(
        attempt(None, FIRST_TRY).tag_before_reading(now()),
        Some(format!("begun at={VERIFIED_AT}"))
    );
    let crash_tag = attempt(None, RETRY)
        .tag_before_reading(now())
        .expect("a verdict");
    assert!(
        crash_tag.starts_with(&format!(
            "unsupported at={VERIFIED_AT} reason=the function ran out of memory or time twice"
        )),
        "{crash_tag}"
    );
    assert!(
        crash_tag.ends_with("have `verify` read it by its id"),
        "the reason should not be truncated: {crash_tag}"
    );
    for (earlier_verdict, is_retry) in [
        (Verdict::Ok, false),
        (Verdict::Corrupt, false),
        (Verdict::Unsupported, true),
    ] {
        assert_eq!(
            attempt(Some(earlier_verdict), is_retry).tag_before_reading(now()),
            None,
            "an existing verdict should be kept"
        );
    }
    for (earlier_verdict, is_retry, is_reverted) in [
        (Some(Verdict::Unsupported), true, true),
        (Some(Verdict::Corrupt), true, false),
        (None, true, false),
        (Some(Verdict::Unsupported), false, false),
    ] {
        let afterwards = attempt(earlier_verdict, is_retry).tag_after_failure(now());
        assert_eq!(
            afterwards,
            is_reverted.then(|| format!("begun at={VERIFIED_AT}")),
            "{earlier_verdict:?} {is_retry}"
        );
    }
}
