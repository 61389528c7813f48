//! Cases for the operator who only follows summaries.

use super::*;
use crate::recover::tests::life::lambda_console::{LARGER_SIZE, Reply, cluster_event};
use crate::restore::Event;

impl ClusterLifecycle {
    /// Follows the summaries, with a verified backup after every event.
    fn expect_summaries(&mut self, typed: &Event) -> Vec<Reply> {
        self.follow_summaries(typed, Self::create_verified_point)
            .unwrap_or_else(|violation| panic!("{violation}\n{}", self.event_log.join("\n")))
    }

    /// Follows the summaries, and returns each restored etcd cluster with its point's time of day.
    fn restored_by_summaries(&mut self, typed: &Event) -> Vec<String> {
        let replies = self.expect_summaries(typed).into_iter();
        replies
            .filter_map(|reply| reply.result)
            .filter(|result| result.outcome == crate::restore::Outcome::Applied)
            .flat_map(|result| result.parts().cloned().collect::<Vec<_>>())
            .map(|part| {
                let time = part.recovery_point.unwrap().strftime("%R");
                format!("{} {time}", part.etcd_cluster)
            })
            .collect()
    }

    fn latest_snapshot_event(&self, member: &str) -> Event {
        let volume = self.member_volume("main", member).unwrap();
        let mut snapshots = self.sim.aws.snapshots.iter();
        let latest = snapshots
            .rfind(|snapshot| snapshot.volume == volume)
            .unwrap();
        Event {
            snapshot: Some(latest.id.to_string()),
            ..Event::default()
        }
    }

    fn lose_all_volumes(&mut self, etcd: &str) {
        for member in self.sim.members.clone() {
            self.inject_fault(MemberFault::VolumeLost, etcd, member);
        }
        self.settle();
    }
}

#[test]
fn slow_stalled_members_snapshot_leads_to_no_rollback() {
    let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
    life.fail_members(MemberFault::EtcdStops, &["b"]);
    life.advance_hours(7);
    let typed = life.latest_snapshot_event("b");
    assert_eq!(life.expect_summaries(&typed).len(), 1);
}

#[test]
fn slow_cluster_name_leads_to_the_lost_etcd_cluster() {
    let mut life = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    life.lose_all_volumes("events");
    let typed = Event {
        size: Some(LARGER_SIZE),
        ..cluster_event()
    };
    assert_eq!(life.restored_by_summaries(&typed), ["events 05:00"]);
}

#[test]
fn slow_backup_while_the_nodes_stop_does_not_change_the_point() {
    let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
    let typed = Event {
        replace: Some(true),
        ..cluster_event()
    };
    assert_eq!(life.restored_by_summaries(&typed), ["main 05:00"]);
}

#[test]
fn slow_options_survive_verification() {
    let mut life = ClusterLifecycle::with_members(1, ONLY_MAIN);
    life.advance_hours(1);
    let typed = Event {
        zone: Some("eu-central-1c".to_owned()),
        size: Some(LARGER_SIZE),
        ..life.latest_snapshot_event("a")
    };
    life.lose_all_volumes("main");

    let replies = life.expect_summaries(&typed);

    assert!(replies[0].summary.verify.is_some());
    let applied = replies.last().unwrap().result.as_ref().unwrap();
    assert_eq!(applied.members[0].zone, typed.zone);
}

#[test]
fn slow_later_point_with_a_quorum_is_offered_unless_a_point_was_named() {
    let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
    let named = life.latest_snapshot_event("b");
    life.fail_members(MemberFault::VolumeLost, &["b"]);
    life.advance_hours(7);
    life.lose_all_volumes("main");
    let limited = Event {
        at: Some("2026-11-23T09:30:00Z".to_owned()),
        ..cluster_event()
    };

    for (typed, expected) in [
        (Event::default(), "main 12:00"),
        (cluster_event(), "main 12:00"),
        (limited, "main 09:00"),
        (named, "main 05:00"),
    ] {
        assert_eq!(
            life.clone().restored_by_summaries(&typed),
            [expected],
            "{typed}"
        );
    }
}

#[test]
fn slow_later_point_with_replaced_data_is_not_restored() {
    let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
    life.wipe_data("main");
    life.fail_members(MemberFault::VolumeLost, &["b"]);
    life.advance_hours(2);
    life.lose_all_volumes("main");
    assert_eq!(life.restored_by_summaries(&cluster_event()), ["main 05:00"]);
}

#[test]
fn slow_next_etcd_cluster_keeps_the_time_limit() {
    let mut life = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    life.advance_hours(3);
    life.lose_all_volumes("main");
    life.lose_all_volumes("events");
    let typed = Event {
        at: Some("2026-11-23T06:30:00Z".to_owned()),
        ..cluster_event()
    };
    assert_eq!(
        life.restored_by_summaries(&typed),
        ["main 06:00", "events 06:00"]
    );
}

#[test]
fn slow_zone_survives_a_corrupt_peer_and_reaches_the_next_etcd_cluster() {
    let mut life = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    life.fail_members(MemberFault::DatabaseDamaged, &["b"]);
    life.advance_hours(1);
    let typed = Event {
        zone: Some("eu-central-1c".to_owned()),
        ..life.latest_snapshot_event("a")
    };
    life.lose_all_volumes("main");
    life.lose_all_volumes("events");

    let replies = life.expect_summaries(&typed).into_iter();

    let zones_of_a: Vec<_> = replies
        .filter_map(|reply| reply.result)
        .filter(|result| result.outcome == crate::restore::Outcome::Applied)
        .flat_map(|result| result.parts().cloned().collect::<Vec<_>>())
        .map(|part| part.members[0].zone.clone())
        .collect();
    assert_eq!(zones_of_a, [typed.zone.clone(), typed.zone]);
}

#[test]
fn slow_repair_waits_for_the_restore_of_another_etcd_cluster() {
    let mut life = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    let typed = life.latest_snapshot_event("b");
    life.advance_hours(2);
    life.fail_members(MemberFault::VolumeLost, &["b"]);
    life.lose_all_volumes("events");
    assert_eq!(life.restored_by_summaries(&typed), ["events 05:00"]);
}

#[test]
fn slow_damage_that_verify_finds_in_one_member_leads_to_no_rollback() {
    let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
    life.fail_members(MemberFault::DatabaseDamaged, &["b"]);
    life.advance_hours(1);
    let typed = life.latest_snapshot_event("a");

    let replies = life.follow_summaries(&typed, |_| Ok(())).unwrap();

    assert!(replies[0].summary.verify.is_some());
    let mut results = replies.iter().filter_map(|reply| reply.result.as_ref());
    assert!(results.all(|result| result.apply.is_none()));
}

#[test]
fn slow_relative_time_limit_reaches_an_etcd_cluster_that_was_lost_later() {
    let mut life = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    life.lose_all_volumes("main");
    life.advance_hours(2);
    life.lose_all_volumes("events");
    let typed = Event {
        at: Some("90m ago".to_owned()),
        ..cluster_event()
    };
    assert_eq!(
        life.restored_by_summaries(&typed),
        ["main 05:00", "events 05:00"]
    );
}

#[test]
fn slow_data_that_a_manual_restore_discarded_is_not_restored_silently() {
    let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
    let rollback = Event {
        at: Some("2026-11-23T04:30:00Z".to_owned()),
        replace: Some(true),
        ..cluster_event()
    };
    life.follow_summaries(&rollback, |_| Ok(())).unwrap();
    life.sim.advance_seconds(60);

    let again = life
        .plan(Event {
            at: None,
            ..rollback
        })
        .unwrap();
    assert!(again.data_time.unwrap() <= "2026-11-23T04:30:00Z".parse().unwrap());
    let recovery = RecoveryRequest {
        replace: true,
        ..RecoveryRequest::default()
    };
    let restored = life.expect_plan(&recovery).etcd_clusters[0].recovery_point;
    assert_eq!(restored, "2026-11-23T04:00:00Z".parse().ok());

    // Only the restored volumes record their point, but the retired ones still show a restore.
    life.lose_all_volumes("main");
    let reply = life.invoke_restore(&cluster_event()).unwrap();
    assert!(reply.summary.sentences.contains("lost before any backup"));
}

#[test]
fn slow_listed_members_get_no_others_empty_through_verification() {
    let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
    life.advance_hours(1);
    let typed = Event {
        recovery_point: Some("2026-11-23T06:00:00Z".to_owned()),
        members: Some(vec!["a".to_owned(), "c".to_owned()]),
        replace: Some(true),
        ..cluster_event()
    };
    let replies = life.follow_summaries(&typed, |_| Ok(())).unwrap();
    let plan = replies[0]
        .summary
        .verify
        .as_ref()
        .unwrap()
        .plan
        .as_ref()
        .unwrap();
    assert_eq!((&plan.members, &plan.others), (&typed.members, &None));
}
