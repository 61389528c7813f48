//! One event for several etcd clusters.

use scenarios::resources::RecordedCall;

use super::crashes::{CrashCase, RestoreCrashFixture, for_each_crash_point};
use super::*;

pub(super) const OLDER_POINT: &str = "2026-11-23T01:00:00Z";

/// Creates three members of `main` and `events`, with two points each. At [`POINT`], `staged` needs
/// two stages.
pub(super) async fn six_volumes<'a>(account: &'a LocalAccount, staged: &str) -> KopsCluster<'a> {
    account.freeze_clock("2026-11-01T00:00:00Z").await;
    let cluster = KopsCluster::builder(CLUSTER).create(account).await;
    account.reset_clock().await;
    for etcd in ["main", "events"] {
        cluster.verified_point(etcd, OLDER_POINT).await;
        let point = cluster.verified_point(etcd, POINT);
        if etcd == staged {
            point.with_staged_start().await
        } else {
            point.await
        };
    }
    cluster
}

pub(super) fn rollback_event() -> Value {
    main_event(json!({"etcd_cluster": "main,events", "replace": true}))
}

/// Returns the volumes that a node would use, of both etcd clusters.
pub(super) async fn live_volumes(account: &LocalAccount) -> Vec<SimulatedVolume> {
    let mut volumes = account.volumes().await;
    volumes.retain(|volume| {
        volume
            .tags
            .keys()
            .any(|key| key.starts_with("k8s.io/etcd/"))
    });
    volumes
}

pub(super) async fn restored_count(account: &LocalAccount) -> usize {
    let live = live_volumes(account).await;
    live.iter()
        .filter(|volume| volume.snapshot.is_some())
        .count()
}

#[tokio::test]
async fn all_volumes_exist_before_any_is_retired_and_one_undo_puts_all_back() {
    let account = LocalAws::account();
    six_volumes(&account, "").await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(&restore, rollback_event()).await;
    account.keep_volumes_creating().await;
    account.clear_calls().await;

    let (applied, ()) = tokio::join!(finish_restore(&restore, &apply), async {
        let created = account.wait_for_new_volumes(6).await;
        let volumes = account.volumes().await.into_iter();
        for volume in volumes.filter(|volume| created.contains(&volume.id)) {
            if volume.tags["etcd-backup/lineage"].starts_with("main/") {
                account.change_volumes(&volume.id).state("available").await;
            }
        }
        let listings = account.calls("DescribeVolumes").await.len();
        account
            .wait_for_calls("DescribeVolumes", listings + 12)
            .await;
        assert_volumes_unchanged(&account, &before).await;
        account.settle_volumes().await;
    });

    assert_eq!(restored_count(&account).await, 6);
    assert!(is_accepted(&applied["also"][0]), "{applied:#}");
    assert_eq!(applied["also"][0].get("undo"), None);
    let undone = finish_restore(&restore, &applied["undo"]).await;
    assert_eq!(undone["also"][0]["outcome"], "undone");
    assert_eq!(live_volumes(&account).await, before);
    let notified = account.events().await;
    let mut notified: Vec<_> = notified
        .iter()
        .map(|it| text(&it.detail["etcd_cluster"]))
        .collect();
    notified.sort_unstable();
    assert_eq!(notified, ["events", "events", "main", "main"]);
    assert_refused(&account, &restore, &applied["undo"], "NothingToUndo").await;
}

#[tokio::test]
async fn parts_may_differ_in_points_members_and_stages() {
    let account = LocalAws::account();
    six_volumes(&account, "events").await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;
    let event = main_event(json!({
        "recovery_point": OLDER_POINT, "replace": true, "members": ["a", "b"], "others": "empty",
        "also": [{"etcd_cluster": "events", "replace": true}]
    }));

    let first = plan_and_apply(&restore, event).await;
    assert_eq!(
        [
            &first["recovery_point"],
            &first["also"][0]["recovery_point"]
        ],
        [OLDER_POINT, POINT]
    );
    assert_eq!(restored_count(&account).await, 4);
    assert_refused(&account, &restore, &first["then"], "QuorumNotUp").await;

    let then = with_fields(&first["then"], json!({"allow_unattached": true}));
    let second = restore.invoke(then).await.unwrap();
    assert_eq!(restored_count(&account).await, 5);
    assert_eq!(second.get("then"), None);
    assert!(
        any_contains_all(&second["next_steps"], &["For main", "replace c"]),
        "{second:#}"
    );
    restore.invoke(second["undo"].clone()).await.unwrap();
    assert_eq!(live_volumes(&account).await, before);
}

#[tokio::test]
async fn second_stage_says_to_replace_a_member_that_was_left_out() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).etcd(["main"]);
    let cluster = cluster
        .members(["a", "b", "c", "d", "e"])
        .create(&account)
        .await;
    cluster
        .verified_point("main", POINT)
        .with_staged_start()
        .await;
    let restore = start_restore(&account).await;
    let event = json!({"members": ["a", "b", "c", "d"], "others": "empty", "replace": true});
    let first = plan_and_apply(&restore, main_event(event)).await;

    let then = with_fields(&first["then"], json!({"allow_unattached": true}));
    let second = restore.invoke(then).await.unwrap();

    let steps = second["next_steps"].to_string();
    let position = |phrase| {
        steps
            .find(phrase)
            .unwrap_or_else(|| panic!("{phrase}: {steps}"))
    };
    assert!(position("state rm") < position("replace e"));
    assert!(position("replace e") < position("Replace all nodes"));
}

#[tokio::test]
async fn lost_response_of_a_restore_with_mixed_stages_leaves_no_part_behind() {
    let account = LocalAws::account();
    six_volumes(&account, "events").await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;
    plan_and_apply(&restore, rollback_event()).await;
    let rolls_nodes = |value: &Value| value.to_string().contains("rolling-update");
    assert!(
        !account
            .events()
            .await
            .iter()
            .any(|it| rolls_nodes(&it.detail))
    );

    let listed = restore.invoke(json!({})).await.unwrap();
    assert!(!rolls_nodes(&listed), "{listed:#}");
    let warned = text(&listed["warnings"][0]["message"]);
    assert_eq!(warned.matches("old_volumes").count(), 2, "{warned}");

    let then = with_fields(&listed["then"], json!({"allow_unattached": true}));
    let finished = restore.invoke(then).await.unwrap();
    let steps = &finished["next_steps"];
    assert!(
        any_contains_all(steps, &["the restore of main"]),
        "{steps:#}"
    );

    let undone = restore.invoke(finished["undo"].clone()).await.unwrap();
    let rest = text(&undone["next_steps"][0]);
    let rest = &rest[rest.find('{').unwrap()..=rest.rfind('}').unwrap()];
    restore
        .invoke(serde_json::from_str::<Value>(rest).unwrap())
        .await
        .unwrap();
    assert_eq!(live_volumes(&account).await, before);
}

#[tokio::test]
async fn joint_undo_is_refused_after_a_later_restore_of_one_part() {
    let account = LocalAws::account();
    let mut cluster = six_volumes(&account, "").await;
    for member in MEMBERS {
        cluster.destroy_volume("main", member).await;
    }
    let restore = start_restore(&account).await;
    let joint = plan_and_apply(&restore, rollback_event()).await;
    let later = json!({"recovery_point": OLDER_POINT, "replace": true});
    plan_and_apply(&restore, main_event(later)).await;

    assert_refused(&account, &restore, &joint["undo"], "NothingToUndo").await;
}

#[tokio::test]
async fn undo_before_any_retirement_reports_the_untouched_volumes() {
    let account = LocalAws::account();
    six_volumes(&account, "").await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(&restore, rollback_event()).await;
    let creations = account.fail_next("CreateVolume").body_lacks("DryRun=true");
    creations.after(4).execute_then_fail().always().await;
    let error = restore.invoke(apply).await.unwrap_err();

    let undone = restore
        .invoke(error.result()["undo"].clone())
        .await
        .unwrap();

    assert_eq!(live_volumes(&account).await, before);
    let old = text(&undone["members"][0]["old_volume"]);
    assert!(before.iter().any(|volume| volume.id == old));
    assert_eq!(undone.get("suggestion"), None);
}

#[tokio::test]
async fn refused_part_changes_nothing_and_leaves_the_event_for_the_others() {
    let account = LocalAws::account();
    let cluster = six_volumes(&account, "").await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(&restore, rollback_event()).await;
    cluster.attach("events", "a").await;
    account.clear_calls().await;

    let error = restore.invoke(apply).await.unwrap_err();

    assert_eq!(error.error_type, "VolumeAttached");
    assert!(account.writes().await.is_empty());
    let only_main = finish_restore(&restore, &error.suggested_event("restore").unwrap()).await;
    assert_eq!(restored_count(&account).await, 3);
    assert_eq!(
        (only_main.get("also"), only_main["undo"].get("also")),
        (None, None)
    );
}

#[tokio::test]
async fn healthy_etcd_cluster_neither_joins_a_plan_nor_stays_in_one_unasked() {
    let account = LocalAws::account();
    let mut cluster = six_volumes(&account, "").await;
    for member in MEMBERS {
        cluster.destroy_volume("events", member).await;
    }
    let restore = start_restore(&account).await;

    for event in [
        json!({}),
        main_event(json!({"etcd_cluster": "main,events"})),
    ] {
        let suggested = restore.invoke(event).await.unwrap()["plan"].take();
        assert_eq!(suggested["etcd_cluster"], "events", "{suggested}");
        assert_eq!(suggested.get("also"), None);
    }
}

#[tokio::test]
async fn one_lost_member_leads_to_no_plan_for_the_healthy_etcd_cluster() {
    let account = LocalAws::account();
    let mut cluster = six_volumes(&account, "").await;
    cluster.destroy_volume("main", "b").await;
    let restore = start_restore(&account).await;

    let event = main_event(json!({"etcd_cluster": "main,events"}));
    let planned = restore.invoke(event).await.unwrap();

    assert_eq!(planned.get("plan"), None, "{planned:#}");
}

#[tokio::test]
async fn status_removes_a_stranded_member_from_each_etcd_cluster() {
    let account = LocalAws::account();
    let cluster = six_volumes(&account, "").await;
    let node = cluster.attach("main", "a").await;
    account
        .attach(cluster.volume("events", "a"), &node, "/dev/xvdv")
        .await;
    let restore = start_restore(&account).await;
    let options = json!({"members": ["b", "c"], "others": "empty", "allow_attached": true});
    plan_and_apply(&restore, with_fields(&rollback_event(), options)).await;
    let live = live_volumes(&account).await;
    let ids: Vec<&str> = live.iter().map(|volume| volume.id.as_str()).collect();
    account.attach_backdated(&ids, 90).await;

    let listed = restore.invoke(json!({})).await.unwrap();

    let statuses = listed["etcd_clusters"].as_array().unwrap();
    assert_eq!(statuses.len(), 2);
    for status in statuses {
        let etcdctl = format!("etcdctl for {}", text(&status["etcd_cluster"]));
        assert!(
            any_contains_all(&status["next_steps"], &[&etcdctl, "member list"]),
            "{status:#}"
        );
    }
}

#[tokio::test]
async fn invalid_joint_events_name_the_field_and_change_nothing() {
    let account = LocalAws::account();
    six_volumes(&account, "").await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(&restore, rollback_event()).await;
    let with_part = |fields: Value| {
        let part = with_fields(&apply["also"][0], fields);
        with_fields(&apply, json!({"also": [part]}))
    };
    let snapshot = &apply["snapshots"]["a"];
    for (event, field) in [
        (with_part(json!({"mode": "plan"})), "mode"),
        (
            with_part(json!({"cluster": "other.example.com"})),
            "cluster",
        ),
        (
            with_part(json!({"id": "20261123T020000.000Z-00000000"})),
            "id",
        ),
        (with_part(json!({"etcd_cluster": "Main"})), "etcd_cluster"),
        (with_part(json!({"cut_over": false})), "cut_over"),
        (with_part(json!({"also": []})), "also"),
        (with_part(json!({"dry_run": true})), "dry_run"),
        (with_part(json!({"sise": 3})), "sise"),
        (with_fields(&apply, json!({"also": ["events"]})), "also"),
        (
            main_event(json!({"also": [{"snapshot": snapshot}]})),
            "also",
        ),
        (json!({"also": [{"etcd_cluster": "events"}]}), "also"),
        (
            with_fields(&rollback_event(), json!({"mode": "list"})),
            "etcd_cluster",
        ),
    ] {
        let message = assert_refused(&account, &restore, &event, "InvalidRequest").await;
        assert!(message.contains(field), "{event}: {message}");
    }
}

#[tokio::test]
async fn too_many_parts_are_refused_before_they_take_memory() {
    const MAX_BYTES: u64 = 150 << 20;
    let account = LocalAws::account();
    let restore = start_restore(&account).await;
    let event = main_event(json!({"also": vec![json!({}); 250_000]}));

    let pasted = json!({"outcome": "planned", "apply": event});
    restore.invoke(pasted).await.unwrap_err();
    let message = assert_refused(&account, &restore, &event, "InvalidRequest").await;

    assert!(message.starts_with("also: "), "{message}");
    assert!(restore.peak_memory().unwrap() < MAX_BYTES);
}

async fn plan_joint_rollback() -> RestoreCrashFixture {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    for etcd in ["main", "events"] {
        cluster.verified_point(etcd, POINT).await;
    }
    drop(cluster);
    RestoreCrashFixture::new(account, json!({"etcd_cluster": "main,events"})).await
}

/// Sends the apply again, and then its undo.
async fn finish_and_undo(fixture: &RestoreCrashFixture) {
    let restore = super::crashes::start_restore(&fixture.account).await;
    let applied = finish_restore(&restore, &fixture.apply).await;
    assert_eq!(fixture.account.volumes().await.len(), 4);
    assert_eq!(restored_count(&fixture.account).await, 2);
    finish_restore(&restore, &applied["undo"]).await;
    assert_eq!(live_volumes(&fixture.account).await, fixture.before);
}

#[tokio::test]
async fn slow_joint_apply_resumes_after_a_crash_at_any_call() {
    let fixture = plan_joint_rollback().await;
    let calls = fixture.record_calls(&fixture.apply).await;
    for_each_crash_point(&calls, 30, &[true], |crash: CrashCase| async move {
        let fixture = plan_joint_rollback().await;
        fixture.invoke_and_crash(&fixture.apply, crash).await;
        finish_and_undo(&fixture).await;
    })
    .await;
}

#[tokio::test]
async fn slow_joint_undo_resumes_after_a_crash_at_any_call() {
    async fn apply() -> (RestoreCrashFixture, Value) {
        let fixture = plan_joint_rollback().await;
        let restore = super::crashes::start_restore(&fixture.account).await;
        let undo = finish_restore(&restore, &fixture.apply).await["undo"].take();
        (fixture, undo)
    }
    let (fixture, undo) = apply().await;
    let calls = fixture.record_calls(&undo).await;
    for_each_crash_point(&calls, 20, &[true], |crash: CrashCase| async move {
        let (fixture, undo) = apply().await;
        fixture.invoke_and_crash(&undo, crash).await;
        if let Err(error) = start_restore(&fixture.account).await.invoke(undo).await {
            assert_eq!(error.error_type, "NothingToUndo", "{error}");
        }
        assert_eq!(live_volumes(&fixture.account).await, fixture.before);
    })
    .await;
}

/// From some write on, EC2 executes each call of that action, and every response is an error.
#[tokio::test]
async fn slow_joint_apply_is_finished_or_undone_after_lost_responses() {
    let fixture = plan_joint_rollback().await;
    let mut writes = fixture.record_calls(&fixture.apply).await;
    writes.retain(|call| !call.is_read_only() && call.action != "PutEvents");
    for (index, RecordedCall { action, .. }) in writes.iter().enumerate() {
        let earlier = writes[..index].iter().filter(|call| call.action == *action);
        let earlier = u32::try_from(earlier.count()).unwrap();
        for resends in [true, false] {
            let fixture = plan_joint_rollback().await;
            let account = &fixture.account;
            let failing = account
                .fail_next(action)
                .body_lacks("DryRun=true")
                .after(earlier);
            failing.execute_then_fail().always().await;
            let restore = super::crashes::start_restore(account).await;
            let error = restore.invoke(fixture.apply.clone()).await.unwrap_err();
            account.clear_faults().await;

            if resends {
                finish_and_undo(&fixture).await;
                continue;
            }
            // Without a response to `CreateVolume`, the run cannot name that volume.
            let undo = &error.result()["undo"];
            if !undo.is_null() {
                restore.invoke(undo.clone()).await.unwrap();
            }
            assert_eq!(
                live_volumes(account).await,
                fixture.before,
                "{action} {earlier}"
            );
        }
    }
}
