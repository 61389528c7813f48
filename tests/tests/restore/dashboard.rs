//! Joint restores by an operator who has only the dashboard, and who loses each response.

use scenarios::dashboard::{Button, Dashboard, View};
use scenarios::{DiskFixture, clock};

use super::crashes::{CrashCase, RestoreCrashFixture, for_each_crash_point};
use super::joint::{OLDER_POINT, live_volumes, restored_count, rollback_event, six_volumes};
use super::*;

const BOTH: [&str; 2] = ["main", "events"];
/// The start of the label of each button that sends a suggested plan.
const PLAN: &str = "Plan a ";
const APPLY: &str = "Apply this plan";
/// The buttons that lead to an apply, in the order in which the operator prefers them.
const FORWARD: [&str; 4] = [APPLY, "Continue the restore", "Verify now", PLAN];

/// Clicks through to the apply, and returns its result.
async fn click_until_applied(dashboard: &Dashboard, mut view: View) -> View {
    for _ in 0..12 {
        let button = FORWARD
            .into_iter()
            .find_map(|it| view.button_starting_with(it));
        let button = button.unwrap_or_else(|| panic!("no button leads on: {}", view.0));
        view = dashboard.click(&view, &button.label).await;
        if button.label == APPLY {
            return view;
        }
    }
    panic!("the buttons should lead to an apply: {}", view.0);
}

/// Returns the first button that plans a restore of only this etcd cluster, or undoes one.
fn button_for(view: &View, label: &str, etcd: &str) -> Option<Button> {
    let mut buttons = view.buttons().into_iter();
    buttons.find(|it| it.label.starts_with(label) && it.event["etcd_cluster"] == etcd)
}

/// Continues an interrupted restore from a fresh page. Returns the apply's result, if there is one.
async fn continue_restore(dashboard: &Dashboard) -> Option<View> {
    for etcd in BOTH {
        let page = dashboard.open(CLUSTER, etcd).await;
        if page.button("Continue").is_some() {
            let plan = dashboard.click(&page, "Continue").await;
            return Some(click_until_applied(dashboard, plan).await);
        }
    }
    None
}

/// Continues a rollback, and then restores any etcd cluster that it has left out. That one must be
/// named in the result and on both pages.
async fn finish_rollback(account: &LocalAccount) {
    let dashboard = Dashboard::start(account).await;
    let applied = continue_restore(&dashboard).await;
    let volumes = live_volumes(account).await;
    let is_left_out = |etcd: &&str| {
        let key = format!("k8s.io/etcd/{etcd}");
        let mut own = volumes.iter().filter(|it| it.tags.contains_key(&key));
        own.all(|it| it.snapshot.is_none())
    };
    let [left_out] = BOTH.into_iter().filter(is_left_out).collect::<Vec<_>>()[..] else {
        return;
    };
    let mut views = Vec::from_iter(applied);
    for etcd in BOTH {
        views.push(dashboard.open(CLUSTER, etcd).await);
    }
    let plan_of = |view: &View| {
        button_for(view, PLAN, left_out).unwrap_or_else(|| panic!("{left_out}: {}", view.0))
    };
    let buttons: Vec<Button> = views.iter().map(plan_of).collect();
    let plan = dashboard.invoke("plan", &buttons[0].event).await;
    click_until_applied(&dashboard, plan).await;
    for etcd in BOTH {
        assert_eq!(
            dashboard
                .open(CLUSTER, etcd)
                .await
                .button_starting_with(PLAN),
            None
        );
    }
}

/// Returns the point and size of each volume that a node would use.
async fn restored_from(account: &LocalAccount) -> Vec<(String, u32)> {
    let mut restored = Vec::new();
    for volume in live_volumes(account).await {
        let source = account.snapshot(&volume.snapshot.unwrap()).await.unwrap();
        let point = source.tags["etcd-backup/recovery-point"].clone();
        restored.push((point, volume.size));
    }
    restored
}

/// Sends an apply while a quota denies each volume that has `denied` in its tags.
async fn apply_over_quota(
    account: &LocalAccount,
    restore: &RunningFunction,
    apply: Value,
    denied: &str,
) {
    let creations = account.fail_next("CreateVolume").body_contains(denied);
    creations
        .always()
        .with_error("VolumeLimitExceeded", 400)
        .await;
    restore.invoke(apply).await.unwrap_err();
    account.clear_faults().await;
}

/// Starts a rollback to the older point, which a quota interrupts.
async fn hit_quota(account: &LocalAccount, options: Value, denied: &str) {
    six_volumes(account, "").await;
    let restore = start_restore(account).await;
    let event = with_fields(&rollback_event(), json!({"recovery_point": OLDER_POINT}));
    let apply = plan_restore(&restore, with_fields(&event, options)).await;
    apply_over_quota(account, &restore, apply, denied).await;
}

#[tokio::test]
async fn etcd_cluster_without_a_new_volume_is_named_with_its_plan() {
    let account = LocalAws::account();
    hit_quota(&account, json!({}), "main%2F").await;

    finish_rollback(&account).await;

    let expected = vec![(OLDER_POINT.to_owned(), 20); 6];
    assert_eq!(restored_from(&account).await, expected);
}

#[tokio::test]
async fn restore_with_four_of_six_volumes_continues_with_its_settings() {
    for (options, size) in [(json!({}), 20), (json!({"size": 30}), 30)] {
        let account = LocalAws::account();
        hit_quota(&account, options, "%2Fc&").await;
        assert_eq!(account.volumes().await.len(), 10);

        finish_rollback(&account).await;

        let expected = vec![(OLDER_POINT.to_owned(), size); 6];
        assert_eq!(restored_from(&account).await, expected);
        assert_eq!(account.volumes().await.len(), 12);
    }
}

#[tokio::test]
async fn interrupted_zone_move_takes_the_other_etcd_cluster_along() {
    let account = LocalAws::account();
    let zones = json!({"zones": {"a": "eu-central-1b"}});
    hit_quota(&account, zones, "main%2F").await;

    finish_rollback(&account).await;

    let volumes = live_volumes(&account).await;
    assert_eq!(restored_from(&account).await.len(), 6);
    assert!(volumes.iter().all(|it| it.zone != "eu-central-1a"));
}

#[tokio::test]
async fn left_out_etcd_cluster_goes_back_no_further_than_the_plan_did() {
    let account = LocalAws::account();
    let cluster = six_volumes(&account, "").await;
    let between: jiff::Timestamp = OLDER_POINT.parse().unwrap();
    let between = (between + jiff::SignedDuration::from_mins(30)).to_string();
    cluster.verified_point("main", &between).await;
    let restore = start_restore(&account).await;
    let event = json!({"etcd_cluster": "main,events", "at": between, "replace": true});
    let apply = plan_restore(&restore, main_event(event)).await;
    apply_over_quota(&account, &restore, apply, "main%2F").await;

    finish_rollback(&account).await;

    let restored = restored_from(&account).await;
    assert_eq!(restored.iter().filter(|(it, _)| *it == between).count(), 3);
}

#[tokio::test]
async fn interrupted_restore_of_a_quorum_continues_without_the_other_member() {
    // The apply stops in the middle of the cutover, or before it.
    for (denied, is_attached) in [("DeleteTags", false), ("CreateTags", true)] {
        let account = LocalAws::account();
        let cluster = six_volumes(&account, "").await;
        if is_attached {
            account
                .attach_backdated(&[cluster.volume("main", "a")], 90)
                .await;
        }
        let restore = start_restore(&account).await;
        let quorum = json!({"members": ["b", "c"], "others": "empty", "replace": true});
        let event = with_fields(&main_event(quorum), json!({"allow_attached": is_attached}));
        let apply = plan_restore(&restore, event).await;
        let calls = account.fail_next(denied).body_lacks("DryRun");
        calls
            .always()
            .with_error("InvalidParameterValue", 400)
            .await;
        restore.invoke(apply).await.unwrap_err();
        account.clear_faults().await;

        continue_restore(&Dashboard::start(&account).await).await;

        assert_eq!(restored_count(&account).await, 2, "{denied}");
    }
}

#[tokio::test]
async fn buttons_keep_the_current_size() {
    let account = LocalAws::account();
    let cluster = six_volumes(&account, "").await;
    for etcd in BOTH {
        for member in MEMBERS {
            let modify = account.ec2().modify_volume().size(40);
            let volume = cluster.volume(etcd, member);
            modify.volume_id(volume).send().await.unwrap();
        }
    }
    let dashboard = Dashboard::start(&account).await;
    let plan = dashboard.invoke("plan", &rollback_event()).await;

    click_until_applied(&dashboard, plan).await;
    assert_eq!(
        restored_from(&account).await,
        vec![(POINT.to_owned(), 40); 6]
    );
}

#[tokio::test]
async fn undo_skips_a_part_whose_volumes_have_vanished() {
    let account = LocalAws::account();
    six_volumes(&account, "").await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(&restore, rollback_event()).await;
    let creations = account.fail_next("CreateVolume").body_contains("main%2Fc&");
    creations
        .always()
        .with_error("VolumeLimitExceeded", 400)
        .await;
    let undo = restore.invoke(apply).await.unwrap_err().result()["undo"].clone();
    for volume in undo["volumes"].as_object().unwrap().values() {
        account.delete_volume(text(volume)).await;
    }

    restore.invoke(undo).await.unwrap();

    assert_eq!(live_volumes(&account).await, before);
    plan_restore(&restore, rollback_event()).await;
}

#[tokio::test]
async fn expired_restore_without_all_volumes_can_only_be_undone() {
    let account = LocalAws::account();
    hit_quota(&account, json!({}), "%2Fc&").await;
    clock::skip(Duration::from_hours(25));
    let dashboard = Dashboard::start(&account).await;

    let page = dashboard.open(CLUSTER, "main").await;

    assert_eq!(page.button("Continue"), None);
    dashboard.click(&page, "Undo").await;
    let plan = dashboard.invoke("plan", &rollback_event()).await;
    click_until_applied(&dashboard, plan).await;
    assert_eq!(restored_count(&account).await, 6);
}

#[tokio::test]
async fn undo_names_the_etcd_cluster_that_no_tag_links_to_it() {
    let account = LocalAws::account();
    let mut cluster = six_volumes(&account, "events").await;
    for etcd in BOTH {
        for member in MEMBERS {
            cluster.destroy_volume(etcd, member).await;
        }
    }
    plan_and_apply(&start_restore(&account).await, rollback_event()).await;
    let dashboard = Dashboard::start(&account).await;

    let page = dashboard.open(CLUSTER, "events").await;
    let undone = dashboard.click(&page, "Undo").await;

    let rest = button_for(&undone, "Undo", "main").expect("main should be named");
    dashboard.invoke("restore", &rest.event).await;
    assert_eq!(live_volumes(&account).await, []);
}

#[tokio::test]
async fn total_loss_without_verdicts_restores_both_etcd_clusters() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    for etcd in BOTH {
        for (member, snapshot) in cluster.past_point(etcd, &crate::backup::hours_ago(1)).await {
            let disk = DiskFixture::for_member(&member);
            account.put_disk(&snapshot, &disk.blocks).await;
        }
        for member in MEMBERS {
            cluster.destroy_volume(etcd, member).await;
        }
    }
    let dashboard = Dashboard::start(&account).await;

    click_until_applied(&dashboard, dashboard.open(CLUSTER, "main").await).await;

    assert_eq!(account.volumes().await.len(), 6);
}

#[tokio::test]
async fn vanished_volumes_leave_nothing_to_undo() {
    let account = LocalAws::account();
    let cluster = six_volumes(&account, "").await;
    let restore = start_restore(&account).await;
    account.disable_key().await;
    // At first both etcd clusters use the key, and then only `main` does.
    for has_events_key in [true, false] {
        let before = account.volumes().await;
        let apply = plan_restore(&restore, rollback_event()).await;

        let error = restore.invoke(apply).await.unwrap_err();

        assert!(error.summary().contains("old volumes intact"), "{error}");
        assert!(!error.summary().contains("undo"), "{error}");
        assert_eq!(error.result().get("undo"), None);
        assert_eq!(live_volumes(&account).await, before);
        assert_eq!(account.volumes().await.len() == 6, has_events_key);
        for member in MEMBERS {
            let volume = account.change_volumes(cluster.volume("events", member));
            volume.encrypted_with(None).await;
        }
        cluster
            .verified_point("events", "2026-11-23T03:00:00Z")
            .await;
    }
    plan_restore(&restore, rollback_event()).await;
}

/// Plans a rollback of six volumes, in which only `events` has a second stage.
async fn plan_rollback() -> RestoreCrashFixture {
    let account = LocalAws::account();
    six_volumes(&account, "events").await;
    RestoreCrashFixture::new(account, json!({"etcd_cluster": "main,events"})).await
}

#[tokio::test]
async fn slow_failure_at_any_call_ends_with_both_restored_or_both_unchanged() {
    let fixture = plan_rollback().await;
    let calls = fixture.record_calls(&fixture.apply).await;
    for_each_crash_point(&calls, 30, &[true, false], |crash: CrashCase| async move {
        let fixture = plan_rollback().await;
        let account = &fixture.account;
        fixture.invoke_and_crash(&fixture.apply, crash).await;
        if account.volumes().await == fixture.before {
            return;
        }

        if crash.retry {
            finish_rollback(account).await;
            // One volume waits for the second stage.
            assert_eq!(
                restored_from(account).await,
                vec![(POINT.to_owned(), 20); 5]
            );
            return;
        }
        let dashboard = Dashboard::start(account).await;
        let mut page = dashboard.open(CLUSTER, "main").await;
        if page.button("Undo").is_none() {
            page = dashboard.open(CLUSTER, "events").await;
        }
        dashboard.click(&page, "Undo").await;
        assert_eq!(live_volumes(account).await, fixture.before, "{crash:?}");
    })
    .await;
}
