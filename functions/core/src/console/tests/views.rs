//! The events that buttons send, and the confirmations that the viewer reads first.

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::restore::{Event, RestoreResult};
use serde_json::{Value, json};

use super::account::{DashboardFixture, now, viewer};
use crate::console::badge::{Badge, render_pin_label};
use crate::console::{
    ViewContext, render_etcd_cluster, render_overview, render_point, render_restore,
};
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::restores::in_progress::NextEvents;
use crate::status::UnfinishedRestore;

const CLUSTER: &str = "k8s.example.com";

fn plan_event() -> Value {
    json!({"mode": "plan", "cluster": CLUSTER, "etcd_cluster": "main", "recovery_point": "latest"})
}

/// An account with three members. If `ahead` is not 0, a restore of the point has two stages.
fn account(ahead: u64) -> DashboardFixture {
    DashboardFixture::default()
        .with_cluster(CLUSTER)
        .with_backup("2026-11-23T02:00:00Z", ahead)
}

/// Returns the context of a newly opened dashboard.
fn default_viewer() -> ViewContext {
    viewer("light", &json!({}))
}

/// Plans a restore in the account, and returns the plan and its view.
fn plan_and_render(account: &DashboardFixture) -> (RestoreResult, String) {
    let planned = account.plan_restore(&plan_event());
    let view = render_restore(&viewer("light", &plan_event()), &planned);
    (planned, view)
}

/// Finds a button by label, and returns its endpoint, confirmation prompt and event.
pub(super) fn find_button(view: &str, label: &str) -> Option<(String, String, Value)> {
    let (_, after_label) = view.split_once(&format!(">{label}</button><cwdb-action "))?;
    let (attributes, rest) = after_label.split_once('>')?;
    let attribute = |name: &str| {
        let value = attributes
            .split_once(&format!("{name}=\""))
            .and_then(|(_, rest)| rest.split_once('"'));
        value.map(|(value, _)| value.to_owned()).unwrap_or_default()
    };
    let event = serde_json::from_str(rest.split_once("</cwdb-action>")?.0).expect("JSON");
    Some((attribute("endpoint"), attribute("confirmation"), event))
}

#[test]
fn overview_links_lost_volumes_to_restore_plan() {
    let account = account(0).without_volumes(&["b", "c"]);
    let view = render_overview(&default_viewer(), &account.assessment());
    let (_, _, opened) = find_button(&view, "All steps").expect("a button");
    assert_eq!(opened, json!({"cluster": CLUSTER, "etcd_cluster": "main"}));

    let view = render_etcd_cluster(&default_viewer(), Some(&account.only_etcd_cluster()), &[]);
    let (endpoint, _, event) =
        find_button(&view, "Plan a manual restore of main").expect("a button");
    assert!(
        endpoint.ends_with(":function:etcd-volume-backup-plan"),
        "{endpoint}"
    );
    assert_eq!(
        event,
        json!({"mode": "plan", "cluster": CLUSTER, "etcd_cluster": "main"}),
        "the plan should ask about the survivor"
    );
}

#[test]
fn empty_overview_names_requested_cluster() {
    let mut viewer = default_viewer();
    viewer.home = json!({"cluster": "typo.example.com"});
    let view = render_overview(&viewer, &DashboardFixture::default().assessment());
    // The buttons' events contain the name too, but without escaped quotes.
    assert!(view.contains("&quot;typo.example.com&quot;"), "{view}");
}

#[test]
fn single_lost_member_is_replaced_not_restored() {
    let account = account(0).without_volumes(&["b"]);
    let first = render_overview(&default_viewer(), &account.assessment());
    let all = render_etcd_cluster(&default_viewer(), Some(&account.only_etcd_cluster()), &[]);
    let status = account.assessment().into_status(default_viewer().now);
    for (index, step) in status.etcd_clusters[0].next_steps.iter().enumerate() {
        let step = default_viewer().render_advice(&step.what).into_string();
        assert_eq!(
            (first.contains(&step), all.contains(&step)),
            (index == 0, true),
            "{step}"
        );
    }
    assert!(find_button(&first, "All steps").is_some());
    for view in [&first, &all] {
        assert_eq!(find_button(view, "Plan a manual restore of main"), None);
    }
    let (_, view) = plan_and_render(&account);
    assert!(
        view.contains("Do not restore: the other members are enough for quorum"),
        "{view}"
    );
}

#[test]
fn apply_button_sends_plan_event_after_confirmation() {
    let (planned, view) = plan_and_render(&account(0).without_volumes(&["a", "b", "c"]));
    let (endpoint, confirmation, event) = find_button(&view, "Apply this plan").expect("a button");
    assert!(endpoint.ends_with("-restore"), "{endpoint}");
    assert_eq!(event, serde_json::to_value(planned.apply).expect("JSON"));
    assert_eq!(
        confirmation,
        "This creates new volumes for a, b and c of etcd main (k8s.example.com), and retires no \
         volumes. Nothing is deleted, and it can be undone."
    );
}

#[test]
fn blocked_plan_offers_replace_instead_of_apply() {
    let (_, view) = plan_and_render(&account(0));
    assert!(find_button(&view, "Apply this plan").is_none());
    let label = "Plan a rollback of main to 2026-11-23 02:00 UTC that discards the volumes' data";
    let (endpoint, _, event) = find_button(&view, label).expect("a button");
    assert!(
        endpoint.ends_with("-plan") && event["replace"] == json!(true),
        "{endpoint} {event}"
    );
}

#[test]
fn runbook_steps_use_buttons_instead_of_events() {
    let (planned, view) = plan_and_render(&account(40).without_volumes(&["a", "b", "c"]));
    assert_eq!(planned.stages.map(|stages| stages.len()), Some(2));
    assert!(!view.to_lowercase().contains("send the event"), "{view}");
    assert!(find_button(&view, "Apply this plan").is_some(), "{view}");
}

#[test]
fn next_stage_prompt_lists_waiting_volumes() {
    let then = json!({"mode": "apply", "cluster": CLUSTER, "etcd_cluster": "main", "stage": 2,
        "stages": [["a", "b"], ["c"]]});
    let mut main = account(40).only_etcd_cluster();
    let restore = UnfinishedRestore {
        id: "20261123T021500.041Z-1a2b3c4d".to_owned(),
        plan_again: None,
        waiting: [(
            Member::parse("c").expect("a member"),
            VolumeId::parse("vol-0123abcd").expect("an id"),
        )]
        .into(),
        next: NextEvents {
            second_stage: serde_json::from_value(then).ok(),
            undo: Event::default(),
        },
    };
    let advice = restore
        .next
        .clone()
        .advice(restore.waiting.keys(), Vec::new());
    main.health.steps = vec![Step::new(advice)];
    main.health.restores.push(restore);
    let view = render_etcd_cluster(&default_viewer(), Some(&main), &[]);
    let (_, confirmation, _) = find_button(&view, "Next stage").expect("a button");
    assert!(
        confirmation.starts_with(
            "This gives etcd main (k8s.example.com) its second-stage volumes: c's new volume."
        ),
        "{confirmation}"
    );
}

#[test]
fn badges_have_distinct_icons_and_labels() {
    let all = [
        Badge::Verified,
        Badge::TwoStage,
        Badge::Unverified,
        Badge::Damaged,
        Badge::Unreadable,
        Badge::Pending,
        Badge::Partial,
        Badge::Inconsistent,
        Badge::Ignored,
        Badge::Corrupt,
        Badge::Untrusted,
    ];
    for (n, badge) in all.iter().enumerate() {
        for other in &all[..n] {
            assert_ne!(
                badge.svg_content().into_string(),
                other.svg_content().into_string()
            );
            assert_ne!(badge.label(), other.label());
        }
        assert_ne!(
            badge.pinned_icon().into_string(),
            badge.icon().into_string()
        );
    }
}

#[test]
fn legend_has_pin_only_if_a_point_is_pinned() {
    let mut main = account(0).only_etcd_cluster();
    let label = render_pin_label().into_string();
    for pinned in [false, true] {
        main.points[0].listed.pinned = pinned;
        let view = render_etcd_cluster(&viewer("light", &json!({})), Some(&main), &[]);
        assert_eq!(view.contains(&label), pinned);
    }
}

#[test]
fn views_avoid_external_resources_and_stripped_elements() {
    let account = account(0);
    let view = render_etcd_cluster(
        &viewer("dark", &json!({})),
        Some(&account.only_etcd_cluster()),
        &[],
    );
    for forbidden in [
        "<script", "<iframe", "<use", "http://", "https://", "url(", "@import", "onclick",
    ] {
        assert!(!view.contains(forbidden), "{forbidden}");
    }
    assert!(view.contains("color-scheme: dark"));
}

#[test]
fn static_file_has_links_but_no_buttons() {
    let account = account(0);
    let viewer = ViewContext::for_file(now());
    let main = account.only_etcd_cluster();
    let views = [
        render_overview(&viewer, &account.assessment()),
        render_etcd_cluster(&viewer, Some(&main), &[]),
    ];
    let file = views.concat();
    assert!(
        file.contains("href=\"#k8s.example.com/main\"")
            && file.contains("id=\"k8s.example.com/main\"")
    );
    assert!(!file.contains("<cwdb-action") && !file.contains("<button"));
}

#[test]
fn existing_resources_are_not_reported_missing() {
    let mut account = account(0);
    let searching = ViewContext {
        query: "K8S.Example".to_owned(),
        ..default_viewer()
    };
    assert!(render_overview(&searching, &account.assessment()).contains(CLUSTER));
    let changed = account
        .snapshots
        .iter()
        .map(|snapshot| snapshot.clone().with_tag("etcd-backup/volume", "?"));
    account.snapshots = changed.collect();
    let (details, slot) = (
        account.only_etcd_cluster(),
        Slot::parse("2026-11-23T02:00:00Z").expect("a slot"),
    );
    let view = render_point(
        &default_viewer(),
        &details.health.etcd_cluster,
        slot,
        Some(&details),
        &[],
    );
    assert!(
        view.contains("Its snapshots still exist")
            && view.contains(account.snapshots[0].id.as_str()),
        "{view}"
    );
}
