//! Members whose snapshots contradict the others'.

use etcd_backup_contract::findings::{EtcdId, Findings};
use etcd_backup_contract::point::Verdict;

use super::*;
use crate::verify::{VerifyPolicy, VerifyRequest};

impl ClusterLifecycle {
    /// Takes and verifies a backup in which these members' snapshots are changed.
    fn back_up_changed(&mut self, members: &[&str], change: fn(&mut Findings)) {
        self.create_manual_backup();
        for member in members {
            let volume = self.member_volume("main", member).unwrap();
            let mut snapshots = self.sim.aws.snapshots.iter();
            let latest = snapshots
                .rfind(|snapshot| snapshot.volume == volume)
                .unwrap();
            change(self.sim.snapshot_contents.get_mut(&latest.id).unwrap());
        }
        self.verify(&VerifyRequest::Sweep, VerifyPolicy::All)
            .unwrap();
    }

    fn need_and_alarms(&self) -> (Need, usize) {
        let metrics = self.metrics().remove(0);
        (
            self.most_urgent().need,
            metrics.not_working + metrics.stalled,
        )
    }
}

#[test]
fn diverged_member_needs_repair_until_it_agrees_again() {
    let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
    life.settle();
    life.back_up_changed(&["b"], |disk| {
        disk.revision = disk.revision.map(|revision| revision - 2);
    });
    assert_eq!(life.need_and_alarms(), (Need::Repair, 1));
    assert_eq!(life.most_urgent().troubles[0].member, "b");

    let mut without_c = life.clone();
    without_c.back_up_changed(&["c"], |disk| disk.verdict = Verdict::Corrupt);
    assert_eq!(without_c.need_and_alarms(), (Need::Outage, 2));

    life.create_verified_point().unwrap();
    assert_eq!(life.need_and_alarms(), (Need::Nothing, 0));
}

#[test]
fn other_contradictions_raise_no_alarm_but_are_reported_if_they_repeat() {
    let changes: [fn(&mut Findings); 2] = [
        |disk| disk.voters.as_mut().unwrap().push(EtcdId(99)),
        |disk| disk.term = Some(1),
    ];
    for change in changes {
        let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
        life.back_up_changed(&["b"], change);
        assert_eq!(life.need_and_alarms(), (Need::Nothing, 0));
        life.back_up_changed(&["b"], change);
        assert_eq!(life.need_and_alarms(), (Need::Backup, 0));
        life.create_manual_backup();
        assert_eq!(life.need_and_alarms(), (Need::Verify, 0));
    }
}

#[test]
fn empty_etcd_does_not_outvote_a_survivor() {
    let changes: [fn(&mut Findings); 2] = [
        |disk| disk.cluster_id = Some(EtcdId(99)),
        // protokube keeps the IDs.
        |disk| disk.revision = Some(1),
    ];
    for change in changes {
        let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
        life.fail_members(MemberFault::EtcdStops, &["b"]);
        for _ in 0..3 {
            life.back_up_changed(&["a", "c"], change);
            assert_eq!(life.need_and_alarms(), (Need::Compare, 0));
        }
    }
}
