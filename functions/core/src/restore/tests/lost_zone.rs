//! Tests for the operator steps during a zone outage, when EC2 cannot detach volumes or terminate
//! nodes there.

use super::*;
use crate::model::ec2::ids::Zone;

fn find_step(steps: &[String], text: &str) -> usize {
    steps
        .iter()
        .position(|step| step.contains(text))
        .unwrap_or_else(|| panic!("no `{text}` in {steps:#?}"))
}

/// In tests with real etcd, a returning old member left all three members with different keys. A
/// member whose ID had been removed was rejected.
#[test]
fn stranded_member_is_skipped_and_removed_from_etcd() {
    let request = replace_request()
        .with_members(&["b", "c"])
        .with_empty_others()
        .allow(AllowedRisk::Attached);
    let volumes = ["a", "b", "c"]
        .map(|name| old_volume(name).attached_to(&format!("i-{name}")))
        .to_vec();
    let plan = plan_restore(&request, volumes, snapshots());
    let before = plan.render_steps_before();
    let after = plan.render_steps_after();
    let wait = &before[find_step(&before, "wait volume-available")];
    assert!(wait.contains("vol-b") && !wait.contains("vol-a"), "{wait}");
    find_step(&before, "If eu-central-1a is down, do not wait for vol-a");
    let start = find_step(
        &after,
        "Start the control-plane nodes outside eu-central-1a",
    );
    assert_eq!(find_step(&after, "remove a from etcd"), start + 1);
    // The apply does not wait for volumes to detach even in the healthy zones, where a lifecycle
    // hook may delay the nodes' termination. The operator must therefore wait before starting
    // nodes.
    assert!(
        find_step(&after, "wait volume-available") < start,
        "{after:#?}"
    );
    assert!(
        find_step(&after, "Keep kops paused") < find_step(&after, "kops update cluster"),
        "{after:#?}"
    );
}

#[test]
fn single_member_move_covers_other_clusters_and_subnet() {
    let (volume, snapshot) = single_member_cluster();
    let request = RestoreRequest {
        zone: Zone::parse("eu-central-1b").ok(),
        ..replace_request().allow(AllowedRisk::Attached)
    };
    let plan = plan_restore(&request, vec![volume.attached_to("i-a")], vec![snapshot]);
    assert!(
        !plan
            .render_steps_before()
            .iter()
            .any(|step| step.contains("wait volume-available")),
        "{:#?}",
        plan.render_steps_before()
    );
    let start = &plan.render_steps_after()[find_step(
        &plan.render_steps_after(),
        "etcd clusters are restored to eu-central-1b",
    )];
    assert!(
        start.contains("instance group to one in eu-central-1b"),
        "{start}"
    );
}

#[test]
fn resumed_apply_waits_for_retired_volumes() {
    let mut volumes = new_volumes();
    volumes.extend([
        retired_volume("a").attached_to("i-a"),
        retired_volume("b"),
        retired_volume("c"),
    ]);
    let plan = plan_restore(
        &replace_request().allow(AllowedRisk::Attached),
        volumes,
        snapshots(),
    );
    let after = plan.render_steps_after();
    let wait = find_step(&after, "wait volume-available --volume-ids vol-a");
    assert!(
        wait < find_step(&after, "Start all control-plane nodes"),
        "{after:#?}"
    );
}
