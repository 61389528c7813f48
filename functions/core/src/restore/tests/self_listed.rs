//! Tests for members whose etcd tags list only themselves, as kops' page on restoring volumes shows.

use etcd_backup_contract::advice::{Request, Text};

use super::*;

fn volumes(members: &[&str]) -> Vec<Volume> {
    let volume =
        |name: &&str| old_volume(name).with_tag("k8s.io/etcd/main", &format!("{name}/{name}"));
    members.iter().map(volume).collect()
}

fn backup(slot: &str) -> Vec<Snapshot> {
    let snapshots = point(slot, &[SnapshotState::Completed; 3])
        .verified()
        .to_ec2_snapshots();
    let retag = |(snapshot, name): (Snapshot, &str)| {
        snapshot.with_backup_tags(&[(tags::SNAPSHOT_MEMBER, &format!("{name}/{name}"))])
    };
    snapshots.into_iter().zip(MEMBERS).map(retag).collect()
}

fn request_for_b() -> RestoreRequest {
    snapshot_request(&format!("snap-b-{SLOT}"), SnapshotIdentity::default())
}

#[test]
fn one_snapshot_leads_to_whole_point_if_quorum_is_lost() {
    for survivors in [&[][..], &["a"]] {
        let mut plan = plan_restore(&request_for_b(), volumes(survivors), backup(SLOT));
        assert!(refusal_kinds(&plan).contains(&"MemberRollback"));

        // A survivor takes a question first.
        for _ in 0..=survivors.len() {
            let suggestion = plan.advice.suggestion.expect("an event should be offered");
            let Some(Request::Restore(event)) = suggestion.requests().next() else {
                panic!("expected a plan event: {suggestion:?}");
            };
            let Ok(RestoreOperation::Plan(request)) =
                RestoreOperation::from_event(event.clone(), &ClusterSet::ALL, id())
            else {
                panic!("expected a valid event: {event}");
            };
            plan = plan_restore(&request, volumes(survivors), backup(SLOT));
        }
        assert_eq!((refusal_kinds(&plan), plan.members.len()), (Vec::new(), 3));
        assert!(plan.forecast.is_ok(), "{:?}", plan.forecast);
    }
}

#[test]
fn one_lost_member_is_replaced_even_after_a_backup_without_it() {
    let mut later = backup("2026-11-23T02:10:00Z");
    later.remove(1);
    for snapshots in [backup(SLOT), [backup(SLOT), later].concat()] {
        let plan = plan_restore(&request_for_b(), volumes(&["a", "c"]), snapshots);

        let lost = plan.lost.expect("the member should count as lost");
        assert_eq!(lost.members.len(), 1);
        assert!(!plan.advice.repair_steps.is_empty());
        assert_eq!(
            plan.advice
                .suggestion
                .iter()
                .flat_map(Text::requests)
                .count(),
            0
        );
    }
}

#[test]
fn allow_rollback_restores_one_member_and_keeps_the_others() {
    let request = request_for_b().with_replace().allow(AllowedRisk::Rollback);

    let plan = plan_restore(&request, volumes(&["a", "c"]), backup(SLOT));

    assert_eq!((refusal_kinds(&plan), plan.members.len()), (Vec::new(), 1));
    assert!(plan.retire.is_empty(), "{:?}", plan.retire);
}

#[test]
fn copy_has_the_members_of_its_whole_backup() {
    let copies: Vec<Snapshot> = backup(SLOT).into_iter().map(Snapshot::into_copy).collect();
    let request = snapshot_request(copies[1].id.as_str(), SnapshotIdentity::default())
        .allow(AllowedRisk::Foreign);

    assert_eq!(
        refusals_for(&request, Vec::new(), copies),
        ["MemberRollback"]
    );
}

#[test]
fn hand_made_snapshot_keeps_its_live_peers() {
    let mut snapshot = backup(SLOT).remove(1);
    snapshot.tags.clear();
    snapshot.description.clear();
    let request = request_for_b()
        .with_replace()
        .allow(AllowedRisk::Rollback)
        .allow(AllowedRisk::Foreign);

    let plan = plan_restore(&request, volumes(&MEMBERS), vec![snapshot]);

    assert_eq!(Vec::from_iter(plan.retire), [old_volume("b").id]);
}

#[test]
fn only_member_that_has_moved_is_not_grouped_with_its_old_volume() {
    let mut both = backup(SLOT);
    both.truncate(2);
    for snapshot in &mut both {
        let verdict = snapshot.tags.get_mut(tags::VERIFIED).expect("a verdict");
        *verdict = verdict.replace("voters=3", "voters=1");
    }
    let plan = plan_restore(&request_for_b(), volumes(&["b"]), both);
    assert_eq!(plan.lost, None);
}
