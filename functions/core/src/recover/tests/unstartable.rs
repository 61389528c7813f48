//! Points with a member that etcd-manager cannot start, because its `state` or its keys were not
//! yet on the disk.

use super::super::{Outcome, Request};
use super::bad_days::words;
use super::operator::roll_back;
use super::world::World;
use crate::model::raft::verdict::Verdict;

const NEWEST: &str = "2026-11-23T02:30:00Z";

/// A cluster with a second point, in which these members cannot start. Member c has the longest
/// log.
fn with_unstartable(members: &[&str]) -> World {
    let mut world = World::of_three();
    world.back_up();
    for member in members {
        let content = world.content(&format!("snap-main-{member}-02:30"));
        (content.verdict, content.unstartable) = (Verdict::Degraded, true);
    }
    world.pass_minutes(5);
    world
}

fn exactly_the_newest() -> Request {
    Request {
        at: Some(NEWEST.parse().unwrap()),
        ..roll_back()
    }
}

#[test]
fn a_newer_point_with_only_a_sound_quorum_is_named_with_its_plan() {
    let mut lacks_a_member = with_unstartable(&[]);
    lacks_a_member
        .aws
        .snapshots
        .retain(|snapshot| snapshot.id.as_str() != "snap-main-c-02:30");
    for mut world in [with_unstartable(&["c"]), lacks_a_member] {
        let response = world.proposal(&roll_back()).response;
        assert_eq!(
            response.etcd_clusters[0].recovery_point,
            Some(super::world::POINT.parse().unwrap())
        );
        let said = words(&response);
        assert!(
            said.contains(&format!(
                "In recovery point {NEWEST}, members a, b form a usable quorum"
            )),
            "{said}"
        );
        assert!(
            said.contains(r#""members": ["a", "b"]"#) && said.contains(r#""others": "empty""#),
            "{said}"
        );
    }
    let said = words(
        &with_unstartable(&["b", "c"])
            .proposal(&roll_back())
            .response,
    );
    assert!(
        said.contains("1 newer recovery point") && !said.contains("usable quorum"),
        "{said}"
    );
}

#[test]
fn a_member_that_cannot_start_is_in_the_last_stage_and_nobody_waits_for_it() {
    let mut world = with_unstartable(&["c"]);
    let said = words(&world.proposal(&exactly_the_newest()).response);
    assert!(
        said.starts_with("etcd-manager cannot start member c of main from snap-main-c-02:30"),
        "{said}"
    );

    let began = world.now;
    let mut run = world.begin(&exactly_the_newest());
    let response = run.finish(&mut world);
    assert!(
        run.log
            .contains(&"tag vol-new-main-a, tag vol-new-main-b".to_owned()),
        "{:?}",
        run.log
    );
    assert_eq!(
        (response.outcome, &response.etcd_clusters[0].unproven),
        (Outcome::Recovered, &Some(vec!["c".to_owned()]))
    );
    assert!(world.now.duration_since(began).as_mins() < 5);
    assert!(
        words(&response).contains("delete-tags --resources vol-new-main-c"),
        "{}",
        words(&response)
    );
}

#[test]
fn if_no_quorum_can_start_from_the_only_point_the_operator_can_take_it_and_repair_the_files() {
    let mut world = with_unstartable(&["a", "b", "c"]);
    world
        .aws
        .snapshots
        .retain(|snapshot| snapshot.id.as_str().ends_with("02:30"));
    let said = words(&world.recover(&roll_back()));
    assert!(
        said.ends_with(&format!("--at {NEWEST} --replace`")),
        "{said}"
    );

    let said = words(&world.recover(&exactly_the_newest()));
    assert!(
        said.contains("etcd-manager cannot start member b of main, because"),
        "{said}"
    );
    for disk in world.disks.values_mut() {
        disk.unstartable = false;
    }
    assert_eq!(
        world.recover(&exactly_the_newest()).outcome,
        Outcome::Recovered
    );
}
