//! Tests that plans omit the advice that does not apply, and keep the advice that may.

use etcd_backup_contract::advice::Request;
use etcd_backup_contract::links;
use etcd_backup_contract::restore::NextAction;

use super::*;
use crate::model::fixtures::etcd_cluster;

const PROTOKUBE: &str = "layout=protokube";
const ETCD_MANAGER: &str = "layout=etcd-manager";
const UNKNOWN: &str = "";

fn complete_point(slot: &str) -> RecoveryPoint {
    point(slot, &[SnapshotState::Completed; 3])
}

/// Returns the snapshots of a verified point, with each member's layout.
fn snapshots_with_layouts(slot: &str, layouts: [&str; 3]) -> Vec<Snapshot> {
    let mut point = complete_point(slot);
    for (member, layout) in MEMBERS.into_iter().zip(layouts) {
        let verdict = format!("{} {layout}", ok_verdict_tag(member, 100, 100));
        point = point.with_verdict(member, &verdict);
    }
    point.to_ec2_snapshots()
}

#[test]
fn ordinary_ready_plan_has_at_most_eight_steps() {
    let (only_volume, only_snapshot) = single_member_cluster();
    for (volumes, snapshots) in [
        (vec![only_volume], vec![only_snapshot]),
        (old_volumes(), snapshots()),
        (old_volumes(), staged_point().to_ec2_snapshots()),
        (Vec::new(), staged_point().to_ec2_snapshots()),
    ] {
        let mut plan = plan_restore(&replace_request(), volumes, snapshots);
        assert_eq!(refusal_kinds(&plan), NO_REFUSALS);
        plan.add_permission_check_step();
        let steps = plan.next_steps().to_strings();
        assert!(
            steps[0].contains("policy") && steps.len() <= 8,
            "{steps:#?}"
        );
    }
}

#[test]
fn store_step_is_omitted_only_if_all_snapshots_say_protokube() {
    for (restored, latest, is_kept) in [
        ([PROTOKUBE; 3], [PROTOKUBE; 3], false),
        ([PROTOKUBE; 3], [ETCD_MANAGER; 3], true),
        ([PROTOKUBE; 3], [UNKNOWN; 3], true),
        ([PROTOKUBE; 3], [PROTOKUBE, PROTOKUBE, ETCD_MANAGER], true),
        ([PROTOKUBE, UNKNOWN, PROTOKUBE], [PROTOKUBE; 3], true),
        ([ETCD_MANAGER; 3], [PROTOKUBE; 3], true),
        ([ETCD_MANAGER; 3], [ETCD_MANAGER; 3], true),
        ([UNKNOWN; 3], [UNKNOWN; 3], true),
    ] {
        let snapshots = [
            snapshots_with_layouts(OLDER_SLOT, restored),
            snapshots_with_layouts(SLOT, latest),
        ];
        assert_eq!(
            has_store_step(snapshots.concat()),
            is_kept,
            "{restored:?}, then {latest:?}"
        );
    }
}

#[test]
fn store_step_is_kept_if_latest_point_is_unverified() {
    let mut snapshots = snapshots_with_layouts(OLDER_SLOT, [PROTOKUBE; 3]);
    snapshots.extend(complete_point(SLOT).to_ec2_snapshots());
    assert!(has_store_step(snapshots));
}

/// Returns whether a restore of [`OLDER_SLOT`] says to check etcd-manager's store.
fn has_store_step(snapshots: Vec<Snapshot>) -> bool {
    let plan = plan_restore(&RestoreRequest::for_slot(OLDER_SLOT), Vec::new(), snapshots);
    let in_plan = plan
        .next_steps()
        .to_strings()
        .concat()
        .contains("backup store");
    let after_apply = plan
        .render_steps_after()
        .concat()
        .contains("etcd-cluster-created");
    assert_eq!(in_plan, after_apply);
    in_plan
}

#[test]
fn etcd_2_gets_no_etcdutl_advice() {
    let steps = |point: RecoveryPoint| {
        let plan = plan_restore(&replace_request(), Vec::new(), point.to_ec2_snapshots());
        plan.render_steps_after().join("\n")
    };
    // That section of the manual uses `etcdutl`.
    let rebuild = etcd_backup_contract::text![links::REBUILD_FROM_ONE_MEMBER].to_string();
    assert!(steps(verified_point()).contains(&rebuild));

    let etcd_2 = steps(
        MEMBERS
            .into_iter()
            .fold(complete_point(SLOT), |point, member| {
                point.with_verdict(member, "ok term=2 last=2.100 commit=100")
            }),
    );
    assert!(etcd_2.contains("also watch etcd, restart them"), "{etcd_2}");
    assert!(
        !etcd_2.contains("etcdutl") && !etcd_2.contains(&rebuild),
        "{etcd_2}"
    );
}

fn events_snapshots(slot: &str) -> Vec<Snapshot> {
    let events = etcd_cluster("k8s.example.com", "events");
    let snapshots = complete_point(slot).verified().snapshots.into_iter();
    snapshots
        .map(|snapshot| snapshot.with_etcd_cluster(&events).to_ec2_snapshot())
        .collect()
}

fn with_deletion_accepted(snapshots: Vec<Snapshot>) -> Vec<Snapshot> {
    let accept =
        |snapshot: Snapshot| snapshot.with_tag(tags::DELETION_ACCEPTED, &now().to_string());
    snapshots.into_iter().map(accept).collect()
}

/// Returns the etcd cluster whose plan is offered after an apply for `main`, with no volumes left.
fn offered_after_main(main: Vec<Snapshot>, events: Vec<Snapshot>) -> Option<String> {
    let snapshots = [main, events].concat();
    let plan = plan_restore(&RestoreRequest::for_latest(), Vec::new(), snapshots.clone());
    let suggestion = plan_restore(&parse_apply_event(&plan), Vec::new(), snapshots)
        .advice
        .suggestion?;
    let Some(Request::Restore(event)) = suggestion.requests().next() else {
        panic!("no plan is offered: {suggestion:?}")
    };
    event.etcd_cluster.clone()
}

const LAST_MONTH: &str = "2026-10-23T02:00:00Z";

#[test]
fn removed_etcd_cluster_is_not_offered() {
    for events in [
        events_snapshots(LAST_MONTH),
        with_deletion_accepted(events_snapshots(OLDER_SLOT)),
    ] {
        assert_eq!(offered_after_main(snapshots(), events), None);
    }
}

#[test]
fn deleted_cluster_gets_all_etcd_clusters_offered() {
    for (main, events) in [
        (snapshots(), events_snapshots(OLDER_SLOT)),
        (
            complete_point(LAST_MONTH).verified().to_ec2_snapshots(),
            events_snapshots(LAST_MONTH),
        ),
        (
            with_deletion_accepted(snapshots()),
            with_deletion_accepted(events_snapshots(SLOT)),
        ),
    ] {
        assert_eq!(offered_after_main(main, events).as_deref(), Some("events"));
    }
}

#[test]
fn problem_for_kops_alone_does_not_hold_back_nodes() {
    let (ok, problem) = (Acceptance::OK, "would reject the volume");
    let plan = plan_restore(&replace_request(), old_volumes(), snapshots());
    for (results, action, advice) in [
        (
            [ok, ok, problem],
            NextAction::Steps(None),
            "before you run kops",
        ),
        ([ok, problem, ok], NextAction::FixVolumes, "Do not start"),
        ([problem, ok, ok], NextAction::FixVolumes, "Do not start"),
    ] {
        let [protokube, etcd_manager, kops] = results.map(str::to_owned);
        let progress = ApplyProgress {
            created: new_volume_ids(&MEMBERS),
            acceptance: Some(Acceptance {
                protokube,
                etcd_manager,
                kops,
            }),
            ..ApplyProgress::default()
        };
        let result = report_applied(&plan, &progress);
        assert_eq!(result.next_action(), action);
        let headline = result.headline(now()).text;
        assert!(headline.as_str().contains(advice), "{headline:?}");
    }
}
