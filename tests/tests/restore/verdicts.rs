//! The effect of verdicts on restores. `list` shows them, `latest` depends on them, and a corrupt
//! snapshot is only restored if the event allows it.

use super::*;

const OK: &str = "ok at=2026-11-23T02:10:00Z revision=7 index=9 term=2 last=2.9 commit=9";
const DEGRADED: &str =
    "degraded at=2026-11-23T02:10:00Z term=2 last=2.9 commit=9 reason=one bbolt meta is broken";
const UNSUPPORTED: &str = "unsupported at=2026-11-23T02:10:00Z reason=no ext4";
const CORRUPT: &str = "corrupt at=2026-11-23T02:10:00Z reason=both bbolt metas are broken";
const NONE: &str = "";

async fn write(account: &Account, snapshot: &str, verdict: &str) {
    account
        .change_snapshots(snapshot)
        .tags(&tags::of([("etcd-backup/verified", verdict)]))
        .await;
}

#[tokio::test]
async fn list_shows_the_worst_verdict_of_a_points_members() {
    let account = LocalAws::account();
    let cluster = Kops::cluster(CLUSTER).etcd(["main"]).create(&account).await;
    let points = [
        ([CORRUPT, UNSUPPORTED, OK], json!("corrupt")),
        ([NONE, "corrupted!", NONE], json!("corrupt")),
        ([OK, DEGRADED, UNSUPPORTED], json!("unsupported")),
        ([DEGRADED, NONE, OK], json!("degraded")),
        ([OK, OK, OK], json!("ok")),
        ([OK, OK, NONE], json!(null)),
        ([OK, "okay, at a glance", OK], json!(null)),
    ];
    for (hour, (verdicts, _)) in points.iter().enumerate() {
        let snapshots = cluster
            .past_point("main", &format!("2026-11-23T{hour:02}:00:00Z"))
            .await;
        for (snapshot, verdict) in snapshots
            .values()
            .zip(verdicts)
            .filter(|(_, verdict)| **verdict != NONE)
        {
            write(&account, snapshot, verdict).await;
        }
    }

    let listed = restore(&account).await.invoke(json!({})).await.unwrap();

    let newest_first = listed["recovery_points"].as_array().unwrap().iter();
    let shown: Vec<&Value> = newest_first.rev().map(|point| &point["verified"]).collect();
    assert_eq!(
        shown,
        points.iter().map(|(_, worst)| worst).collect::<Vec<_>>()
    );
}

#[tokio::test]
async fn a_corrupt_point_is_never_latest_whatever_is_allowed() {
    let account = LocalAws::account();
    let cluster = Kops::cluster(CLUSTER).etcd(["main"]).create(&account).await;
    cluster
        .past_point("main", POINT)
        .tagged("etcd-backup/verified", CORRUPT)
        .await;
    let event = main(json!({"replace": true, "allow_corrupt": true}));
    let why = refused(
        &account,
        &restore(&account).await,
        &event,
        "NoSuchRecoveryPoint",
    )
    .await;
    assert!(
        why.contains("it was found corrupt") && why.contains("select one by its time"),
        "{why}"
    );
}

#[tokio::test]
async fn a_snapshot_found_corrupt_after_the_plan_is_only_restored_if_the_event_says_so() {
    let account = LocalAws::account();
    let cluster = Kops::cluster(CLUSTER).etcd(["main"]).create(&account).await;
    let point = cluster.verified_point("main", POINT).await;
    let restore = restore(&account).await;
    let apply = planned(&restore, main(json!({"replace": true}))).await;
    write(&account, &point["c"], CORRUPT).await;

    let why = refused(&account, &restore, &apply, "CorruptSnapshot").await;
    assert!(
        why.contains(&point["c"]) && why.contains("Nothing was changed"),
        "{why}"
    );

    let allowed = with(
        &apply,
        json!({"allow_corrupt": true, "allow_unordered": true}),
    );
    let result = finishes(&restore, &allowed).await;
    let found = format!(
        "{} was found corrupt: both bbolt metas are broken",
        point["c"]
    );
    assert!(warns(&result, "SnapshotNotOk", &[&found]), "{result:#}");
}
