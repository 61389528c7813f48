use etcd_backup_contract::point::{PointState, SetReport, Verdict};
use etcd_backup_contract::restore::{ListedMember, ListedState};

use super::*;
use crate::model::time_input::TypedMinute;

fn timestamp(time: &str) -> Timestamp {
    time.parse().unwrap()
}

/// Builds a complete, unverified point whose snapshots started five seconds after its slot.
fn point(hour: u8) -> ListedPoint {
    ListedPoint {
        cluster: "k8s.example.com".to_owned(),
        etcd_cluster: "main".to_owned(),
        recovery_point: timestamp(&format!("2026-12-25T{hour}:00Z")),
        taken: Some(timestamp(&format!("2026-12-25T{hour}:00:05Z"))),
        state: PointState::Complete,
        flaw: None,
        age_seconds: 0,
        skew_ms: None,
        skewed: false,
        pinned: false,
        verified: None,
        set: SetReport {
            set: None,
            set_reason: None,
        },
        members: vec![member(ListedState::Completed, None)],
    }
}

fn member(state: ListedState, verified: Option<&str>) -> ListedMember {
    ListedMember {
        member: "a".to_owned(),
        snapshot: None,
        volume: None,
        zone: None,
        size_gib: None,
        state,
        verified: verified.map(str::to_owned),
    }
}

fn corrupt(point: ListedPoint) -> ListedPoint {
    ListedPoint {
        verified: Some(Verdict::Corrupt),
        members: vec![member(ListedState::Completed, Some("corrupt"))],
        ..point
    }
}

#[test]
fn selects_latest_usable_point_before_time() {
    let points = [
        ListedPoint {
            taken: Some(timestamp("2026-12-25T19:20Z")),
            ..point(19)
        },
        ListedPoint {
            state: PointState::Partial,
            ..point(18)
        },
        ListedPoint {
            flaw: Some("a flaw".to_owned()),
            ..point(17)
        },
        corrupt(point(16)),
        point(15),
        point(14),
    ];
    for (time, hour) in [
        ("23:00", Some(19)),
        ("19:20", Some(19)),
        ("19:10", Some(15)),
        ("19:00", Some(19)),
        ("18:00", Some(15)),
        ("15:00:04", Some(14)),
        ("13:59", None),
    ] {
        let selected = newest_at(&points, timestamp(&format!("2026-12-25T{time}Z")));
        assert_eq!(
            selected.map(|listed| listed.recovery_point),
            hour.map(|hour| point(hour).recovery_point),
            "{time}"
        );
    }
}

fn pin(time: &str) -> ListedPoint {
    let time = timestamp(&format!("2026-12-25T{time}Z"));
    ListedPoint {
        recovery_point: time,
        taken: Some(time),
        ..point(10)
    }
}

#[test]
fn minute_has_the_later_points_that_may_be_usable() {
    let points = [
        pin("19:13:00"),
        ListedPoint {
            state: PointState::Pending,
            taken: None,
            members: vec![member(ListedState::Pending, None)],
            ..pin("19:12:50")
        },
        corrupt(pin("19:12:40")),
        pin("19:12:37"),
        ListedPoint {
            state: PointState::Partial,
            members: [
                ListedState::Completed,
                ListedState::Error,
                ListedState::Missing,
            ]
            .map(|state| member(state, None))
            .to_vec(),
            ..pin("19:12:30")
        },
        ListedPoint {
            taken: Some(timestamp("2026-12-25T19:12:10Z")),
            ..point(19)
        },
        point(18),
    ];
    let later_in = |typed: &str| {
        let minute = TypedMinute::of(typed, timestamp(&format!("2026-12-25T{typed}Z"))).unwrap();
        LaterInMinute::find(minute, &points).map(|later| later.points().collect::<Vec<_>>())
    };

    let expected = ["19:12:50", "19:12:37", "19:00:00"].map(|time| pin(time).recovery_point);
    assert_eq!(later_in("19:12"), Some(expected.to_vec()));
    assert_eq!(later_in("19:11"), None);
    assert_eq!(later_in("18:00"), None);
}

#[test]
fn only_a_time_that_names_a_scheduled_point_notes_its_late_start() {
    let points = [
        ListedPoint {
            taken: Some(timestamp("2026-12-25T19:12:39Z")),
            ..pin("19:12:37")
        },
        point(19),
        corrupt(point(18)),
        pin("17:00:00"),
    ];
    let late_start = |at: &str| LateStart::find(timestamp(&format!("2026-12-25T{at}Z")), &points);

    let note = late_start("19:00").unwrap().describe();
    assert!(note.as_str().contains("19:00:05"), "{note:?}");
    assert!(note.as_str().contains("17:00"), "{note:?}");
    for at in ["19:12:37", "19:01", "17:00"] {
        assert_eq!(late_start(at), None, "{at}");
    }
}
