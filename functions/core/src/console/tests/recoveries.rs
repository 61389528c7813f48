//! Tests of the recovery buttons and the cluster name confirmation.
//!
//! The assumptions about custom widgets come from the CloudWatch user guide and the README of AWS's
//! `cloudwatch-custom-widgets-samples`. Neither says how long a widget waits for a response,
//! whether it retries, or which event a dashboard refresh sends after a click. Every button's event
//! must therefore be safe to send twice.

use etcd_backup_contract::advice::{Remedy, Step, enabled_flag};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::recover::{Event, MemberReplacement, Outcome, Recover, Response};
use etcd_backup_contract::{field, links, text};
use serde_json::{Value, json};

use super::account::{ARN, DashboardFixture, now, viewer};
use super::views::find_button;
use crate::console::{
    ViewContext, render_etcd_cluster, render_overview, render_point, render_recovery,
    render_recovery_error, render_unconfirmed_recovery,
};
use crate::model::ec2::slot::Slot;
use crate::model::recovery::record::Milestone;

const CLUSTER: &str = "k8s.example.com";
const ID: &str = "20261123T021500.041Z-1a2b3c4d";
const EXECUTION: &str = "arn:aws:states:eu-central-1:123456789012:execution:recover:1";

fn recover_arn() -> String {
    ARN.replace("-console", "-recover")
}

/// Creates the context for a user who typed `name` and sent the event to `recover`. The samples
/// README says that every call includes the widget's form fields, and "Details about custom
/// widgets" shows `forms.all`.
pub(super) fn with_typed_name(name: &str, event: &Value) -> ViewContext {
    let mut event = event.clone();
    event["widgetContext"] = json!({"forms": {"all": {"typed_name": name}}});
    ViewContext::extract(&mut event, &recover_arn(), now()).expect("a dashboard event")
}

fn rollback_event() -> Value {
    json!({"cluster": CLUSTER, "replace": true})
}

pub(super) fn apply_event() -> Value {
    json!({"cluster": CLUSTER, "replace": true, "id": ID, "plan": "digest", "known": "packed"})
}

fn replacement_event() -> Value {
    json!({"cluster": CLUSTER, "replace_member": "b"})
}

fn follow_event() -> Value {
    json!({"cluster": CLUSTER, "follow": EXECUTION})
}

fn undo_event() -> Value {
    json!({"cluster": CLUSTER, "undo": true})
}

/// Returns a rollback response with the given outcome.
pub(super) fn response(outcome: Outcome) -> Response {
    let main = json!({"etcd_cluster": "main", "change": "roll-back", "continued_from": [], "members": 3,
        "volumes": 3, "has_old_quorum": true, "new_volumes": [], "old_volumes": []});
    let response = json!({"outcome": outcome, "cluster": CLUSTER, "way": "recover", "etcd_clusters": [main],
        "groups": [], "refusals": [], "warnings": [], "next_steps": [], "apply": apply_event(),
        "execution": {"arn": EXECUTION, "link": "https://example.com/"}});
    serde_json::from_value(response).expect("a response")
}

/// Returns a button's event, and asserts that it invokes `recover`. "Interactivity in the custom
/// widget" allows any function as the endpoint.
fn button_event(view: &str, label: &str) -> Option<Value> {
    let (endpoint, _, event) = find_button(view, label)?;
    assert_eq!(endpoint, recover_arn());
    Some(event)
}

fn backed_up_account() -> DashboardFixture {
    DashboardFixture::default()
        .with_cluster(CLUSTER)
        .with_backup("2026-11-23T02:00:00Z", 0)
}

/// Creates an account with a rollback record that has reached these milestones.
fn account_with_rollback(milestones: &[&str]) -> DashboardFixture {
    let mut account = backed_up_account();
    let member = |n: usize| json!([account.snapshots[n].id, 1, [account.volumes[n].id]]);
    let members = json!({"a": member(0), "b": member(1), "c": member(2)});
    let main = json!({"members": members, "point": "2026-11-23T02:00:00Z"});
    let intent = json!({"etcd": {"main": main}, "replace": true, "sizes": {}});
    let key = |name: &str| format!("etcd-backup/recovery/{ID}/{name}");
    let tags = &mut account.snapshots[0].tags;
    tags.insert(key("intent/1"), intent.to_string());
    for (minute, milestone) in milestones.iter().enumerate() {
        tags.insert(key(milestone), format!("2026-11-23T02:2{minute}:00Z"));
    }
    if milestones
        .iter()
        .any(|milestone| milestone.starts_with("undo-"))
    {
        let undo = json!({"at": "2026-11-23T02:20:00Z", "returns": true, "sizes": {}});
        tags.insert(key("undo/1"), undo.to_string());
    }
    account
}

fn viewer_with_recover() -> ViewContext {
    let mut viewer = viewer("light", &json!({}));
    viewer.enable_recover();
    viewer
}

fn both_views(viewer: &ViewContext, account: &DashboardFixture) -> [String; 2] {
    [
        render_overview(viewer, &account.assessment()),
        render_etcd_cluster(viewer, Some(&account.only_etcd_cluster()), &[]),
    ]
}

#[test]
fn lost_member_offers_replacement_and_lost_quorum_offers_recovery() {
    let setup_link = links::ENABLE_RECOVER.path();
    for (lost, replacement, plan) in [
        (&["b"][..], Some(replacement_event()), None),
        (&["b", "c"], None, Some(json!({"cluster": CLUSTER}))),
    ] {
        let mut account = backed_up_account().without_volumes(lost);
        for view in both_views(&viewer_with_recover(), &account) {
            assert_eq!(button_event(&view, "Recover"), plan);
            assert_eq!(button_event(&view, "Replace member"), replacement);
            assert!(!view.contains(setup_link), "{view}");
        }
        account.is_recover_off = true;
        for view in both_views(&viewer("light", &json!({})), &account) {
            assert!(!view.contains(&recover_arn()), "{view}");
            assert_eq!(view.contains(setup_link), plan.is_some(), "{view}");
            let manual = find_button(&view, "Plan a manual restore of main");
            assert_eq!(manual.is_some(), plan.is_some(), "{view}");
            assert!(!view.contains("--replace-member"), "{view}");
        }
    }
}

#[test]
fn unfinished_recovery_can_be_resumed_or_undone() {
    for view in both_views(
        &viewer_with_recover(),
        &account_with_rollback(&["recover-down"]),
    ) {
        assert_eq!(
            button_event(&view, "Recover"),
            Some(json!({"cluster": CLUSTER}))
        );
        assert_eq!(button_event(&view, "Undo the recovery"), Some(undo_event()));
    }
}

#[test]
fn progress_shows_last_milestone_of_current_direction() {
    let account =
        account_with_rollback(&["recover-down", "recover-started", "undo-down", "undo-cut"]);
    let recovery = account
        .only_etcd_cluster()
        .health
        .recovery
        .expect("an unfinished recovery");
    assert_eq!(recovery.last_milestone, Some(Milestone::Cutover));
    assert_eq!(
        recovery.last_progress_at.to_string(),
        "2026-11-23T02:23:00Z"
    );
}

#[test]
fn finished_recovery_offers_undo_only_if_possible() {
    let ended = ["recover-down", "recover-proven", "recover-ended"];
    let undone = [&ended[..], &["undo-proven", "undo-ended"]].concat();
    for (account, expected) in [
        (account_with_rollback(&ended), Some(undo_event())),
        (
            account_with_rollback(&ended).without_volumes(&["b", "c"]),
            None,
        ),
        (account_with_rollback(&undone), None),
    ] {
        let view = render_etcd_cluster(
            &viewer_with_recover(),
            Some(&account.only_etcd_cluster()),
            &[],
        );
        assert_eq!(button_event(&view, "Undo the recovery"), expected);
    }
}

#[test]
fn starting_recovery_requires_typed_cluster_name() {
    let prompt_for = |name: &str, payload: &Value| {
        let event: Event = serde_json::from_value(payload.clone()).expect("an event");
        render_unconfirmed_recovery(&with_typed_name(name, payload), &event)
    };
    for name in [CLUSTER, " K8s.Example.com\u{a0}"] {
        assert_eq!(prompt_for(name, &apply_event()), None);
    }
    for name in ["", "yes", "k8s", "k8s.example.com.au"] {
        let view = prompt_for(name, &apply_event()).expect(name);
        assert_eq!(button_event(&view, "Start"), Some(apply_event()));
    }
    for event in [
        json!({"id": ID}),
        json!({"cluster": CLUSTER, "step": "packed"}),
    ] {
        assert!(prompt_for("", &event).is_some(), "{event}");
    }
    for event in [json!({}), rollback_event(), undo_event(), follow_event()] {
        assert_eq!(prompt_for("", &event), None);
    }
}

/// Widgets cannot run scripts ("Interactivity in the custom widget"), so no view can advance
/// automatically.
#[test]
fn each_outcome_has_button_for_next_action() {
    for (payload, outcome, label, expected) in [
        (
            rollback_event(),
            Outcome::Waiting,
            "Check again",
            rollback_event(),
        ),
        (rollback_event(), Outcome::Planned, "Start", apply_event()),
        (
            apply_event(),
            Outcome::Refused,
            "Plan again",
            rollback_event(),
        ),
        (apply_event(), Outcome::Started, "Refresh", follow_event()),
        (follow_event(), Outcome::Running, "Refresh", follow_event()),
        (
            follow_event(),
            Outcome::Recovered,
            "Undo the recovery",
            undo_event(),
        ),
    ] {
        let view = render_recovery(&with_typed_name("", &payload), &response(outcome));
        assert_eq!(button_event(&view, label), Some(expected), "{outcome}");
    }
}

#[test]
fn ended_replacement_shows_next_steps_and_no_undo() {
    for outcome in [Outcome::Refused, Outcome::Stopped, Outcome::Recovered] {
        let ended = Response {
            replacement: Some(MemberReplacement {
                member: "b".to_owned(),
                node: None,
                volumes: Vec::new(),
                outage: None,
            }),
            etcd_clusters: Vec::new(),
            next_steps: [Step::new("A manual step")].into_iter().collect(),
            ..response(outcome)
        };
        let view = render_recovery(&with_typed_name("", &follow_event()), &ended);
        assert!(view.contains("A manual step"), "{view}");
        assert!(!view.contains(&recover_arn()), "{view}");
    }
}

#[test]
fn suggested_commands_become_plan_buttons() {
    let earlier =
        json!({"cluster": CLUSTER, "etcd_cluster": "main,events", "at": "2026-11-23T01:00:00Z"});
    let flags: Recover = serde_json::from_value(earlier.clone()).expect("flags");
    let label = "Recover main and events to 2026-11-23 01:00 UTC";
    let advice = text![
        flags,
        ". Or ",
        Remedy::Again(enabled_flag(field!(recover.again)))
    ];
    let mut refused = response(Outcome::Refused);
    refused.refusals = vec![Refusal::new(RefusalKind::AlreadyApplied, &advice)];
    let view = render_recovery(&with_typed_name("", &apply_event()), &refused);
    assert_eq!(button_event(&view, label).as_ref(), Some(&earlier));
    let once_more = json!({"cluster": CLUSTER, "replace": true, "again": true});
    assert_eq!(button_event(&view, "Plan anyway"), Some(once_more));

    let mut stopped = response(Outcome::Stopped);
    stopped.next_steps = [Step::new(advice)].into_iter().collect();
    let view = render_recovery(&with_typed_name("", &follow_event()), &stopped);
    assert_eq!(button_event(&view, label), Some(earlier));
    assert_eq!(button_event(&view, "Plan anyway"), None);
}

#[test]
fn error_view_can_resend_event() {
    for (payload, label) in [(follow_event(), "Try again"), (apply_event(), "Start")] {
        let view = render_recovery_error(&with_typed_name("", &payload), &"no response".into());
        assert_eq!(button_event(&view, label), Some(payload));
    }
}

#[test]
fn restorable_point_offers_rollback_to_exact_time() {
    let time = "2026-11-23T01:40:02Z";
    let mut main = backed_up_account().only_etcd_cluster();
    let slot = Slot::parse(time).expect("a slot");
    main.points[0].listed.recovery_point = slot.time();
    let label = "Roll back main to 2026-11-23 01:40:02 UTC, which discards the volumes' data";
    let view = render_point(
        &viewer_with_recover(),
        &main.health.etcd_cluster,
        slot,
        Some(&main),
        &[],
    );
    assert!(view.contains("01:40:02 UTC"), "{view}");
    assert_eq!(
        button_event(&view, label),
        Some(json!({"cluster": CLUSTER, "etcd_cluster": "main", "at": time, "replace": true}))
    );

    main.points[0].listed.verified = Some(Verdict::Corrupt);
    let view = render_point(
        &viewer_with_recover(),
        &main.health.etcd_cluster,
        slot,
        Some(&main),
        &[],
    );
    assert_eq!(button_event(&view, label), None);
}
