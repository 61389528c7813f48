use etcd_backup_contract::point::{PointState, SetReport, Verdict};

use super::*;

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
        members: Vec::new(),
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
        ListedPoint {
            verified: Some(Verdict::Corrupt),
            ..point(16)
        },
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
