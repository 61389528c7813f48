//! Histories in which a new etcd competes with more than one kind of earlier data.

use etcd_backup_contract::advice::{Part, Remedy};
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::status::Need;
use jiff::Timestamp;

use super::History;
use super::cases::BACK_UP;
use super::ledger::Writes;
use super::operator::{Way, plan_events};
use super::steps::Backup::{Unverified, Verified};
use super::steps::Step::{
    BackUp, Lose, ReplaceMember, Restore, RestoreFromStore, ReturnRetiredVolumes,
    StartOnBlankVolumes, Undo, Wait, Wipe,
};
use super::steps::{Ids, Members, Step};
use super::storage::is_tagged;
use crate::recover::{Outcome, ProposalOutcome, RecoveryRequest};

const START_EMPTY: [Step; 2] = [Lose(Members::All), StartOnBlankVolumes(Ids::New)];

impl History {
    /// Returns the time and the data of the newest point.
    fn newest_data(&self) -> (Timestamp, Writes) {
        let newest = self.usable_points().pop().unwrap();
        (newest.slot, self.log(Some(newest.last_write)))
    }

    /// Follows the summaries through the `apply`, and returns the data on the members' volumes.
    fn data_after_following(&self, event: Event) -> Writes {
        let mut history = self.clone();
        let conversation = history.life.converse(event.into());
        let apply = conversation.plan.and_then(|plan| plan.apply);
        let apply = apply.unwrap_or_else(|| panic!("{}", conversation.transcript.join("\n")));
        history.life.invoke_restore(&apply).unwrap();
        history.live_data()
    }

    /// Asserts that `plan` and `recover` offer these times and no others, and that each of their
    /// answers restores its data. If the volumes hold the newest, the answer is to accept it.
    fn assert_answers(&self, expected: &[(Timestamp, Writes)]) {
        for way in [Way::Empty, Way::Rollback] {
            let (event, _) = self.first_event(way).unwrap();
            let mut restored = Vec::new();
            let conversation = self.converse(event.into());
            if conversation.after_acceptance.is_some() {
                restored.push(self.accepted_data());
            }
            for answer in conversation.options {
                let time: Timestamp = answer.at.as_ref().unwrap().parse().unwrap();
                restored.push((time, self.data_after_following(answer)));
            }
            restored.sort();
            assert_eq!(restored, expected, "{way:?}");
        }
        let mut recovered = self.data_after_each_recovery();
        if self
            .converse(Event::default().into())
            .after_acceptance
            .is_some()
        {
            recovered.push(self.accepted_data());
        }
        recovered.sort();
        assert_eq!(recovered, expected);
    }

    /// Returns the point that is recommended once the new etcd is accepted, and its data.
    fn accepted_data(&self) -> (Timestamp, Writes) {
        let mut accepted = self.clone();
        accepted.accept().unwrap();
        let (rollback, _) = accepted.first_event(Way::Rollback).unwrap();
        let point = accepted.converse(rollback.clone().into()).point();
        (point.unwrap(), accepted.data_after_following(rollback))
    }

    /// Runs each recovery that `recover`'s question offers.
    fn data_after_each_recovery(&self) -> Vec<(Timestamp, Writes)> {
        let rollback = RecoveryRequest {
            replace: true,
            again: true,
            ..RecoveryRequest::default()
        };
        let ProposalOutcome::Refused(refusals) = self.life.sim.clone().dry_run(&rollback) else {
            panic!("`recover` should ask");
        };
        let mut restored = Vec::new();
        for part in refusals[0].message.parts() {
            let Part::Do(Remedy::Recover(answer)) = part else {
                continue;
            };
            let request = RecoveryRequest {
                at: answer.time(),
                replace: answer.replace,
                again: answer.again,
                ..RecoveryRequest::default()
            };
            let mut history = self.clone();
            let sim = &mut history.life.sim;
            sim.latencies.snapshot = 5;
            let ProposalOutcome::Ready(proposal) = sim.propose(&request) else {
                panic!("{answer:?} should be possible");
            };
            let outcome = sim.confirm(&proposal).finish(sim).outcome;
            assert_eq!(outcome, Outcome::Recovered);
            // etcd has written since, and those writes are in no point.
            let last_saved = *self.newest_data().1.last().unwrap();
            let mut data = history.live_data();
            data.retain(|write| *write <= last_saved);
            restored.push((answer.time().unwrap(), data));
        }
        restored
    }
}

/// Returns a cluster whose restored volumes have run for three days, and the data from before.
fn restored_over_blank_volumes(size: usize) -> (History, (Timestamp, Writes)) {
    let start = History::new(size, Verified);
    let old = start.newest_data();
    let restored = start.then(&START_EMPTY);
    (restored.then(&[BACK_UP, Restore(Way::Empty), Wait(3)]), old)
}

#[test]
fn each_etcd_that_ran_for_days_is_an_answer() {
    for size in [1, 3] {
        let start = History::new(size, Verified);
        let old = start.newest_data();
        let from_store = start.then(&[RestoreFromStore, Wait(3)]);
        let with_data = from_store.newest_data();
        let empty = from_store.then(&START_EMPTY).then(&[Wait(2)]);
        empty.assert_answers(&[old, with_data, empty.newest_data()]);
    }
}

#[test]
fn unverified_point_between_two_new_etcds_is_verified_before_the_question() {
    let start = History::new(1, Verified);
    let old = start.newest_data();
    let first = start.then(&[Wipe(Ids::New), Wait(2), BackUp(Unverified)]);
    let with_data = first.newest_data();
    let second = first.then(&[Wipe(Ids::New), Wait(2)]);
    let mut verified = second.clone();
    verified.life.converse(Event::default().into());
    verified.assert_answers(&[old, with_data, second.newest_data()]);
}

#[test]
fn blank_volumes_that_return_after_days_lead_to_the_point_that_was_left_behind() {
    for size in [1, 3] {
        let (restored, _) = restored_over_blank_volumes(size);
        let (_, left_behind) = restored.newest_data();
        let mut returned = restored.then(&[ReturnRetiredVolumes]);
        returned.delete_volumes(|volume| !is_tagged(volume));
        let returned = returned.then(&[BACK_UP]);
        let from_alarm = plan_events(&returned.life.data_alarms[0].message).remove(0);
        for event in [Event::default(), from_alarm] {
            assert_eq!(returned.data_after_following(event), left_behind);
        }
    }
}

#[test]
fn late_undo_adds_an_answer_once_the_blank_volumes_have_run_for_days() {
    let (restored, old) = restored_over_blank_volumes(1);
    let left_behind = restored.newest_data();
    let returned = restored.then(&[ReturnRetiredVolumes, BACK_UP, Wait(2)]);
    returned.assert_answers(&[old, left_behind, returned.newest_data()]);
}

#[test]
fn late_undo_to_volumes_with_the_wanted_data_opens_no_question() {
    let restored = History::new(1, Verified).then(&[Restore(Way::Rollback), Wait(3)]);
    let undone = restored.then(&[Undo, Wait(2), Lose(Members::All)]);
    let (_, newest) = undone.newest_data();
    assert_eq!(undone.data_after_following(Event::default()), newest);
}

#[test]
fn undo_to_replaced_members_that_were_never_verified_needs_only_the_nodes() {
    for has_backup in [true, false] {
        let mut history = History::new(3, Verified).then(&[ReplaceMember]);
        let c = history.life.member_volume("main", "c").unwrap();
        history.delete_volumes(|volume| volume.id == c);
        assert!(history.take(Step::CreateBlankVolumes));
        if has_backup {
            assert!(history.take(BackUp(Unverified)));
        }
        let (intact, data) = (history.member_volumes(), history.live_data());
        for step in [Restore(Way::OldestSnapshot), BACK_UP, Undo] {
            assert!(history.take(step), "{step:?}");
        }
        assert_eq!(history.member_volumes(), intact);

        history.life.detach_volumes();
        assert_eq!(history.need(), Need::Attach);
        assert_eq!(history.life.assessment().lost_quorums().count(), 0);
        let started = history.then(&[BACK_UP]);
        assert_eq!(started.need(), Need::Nothing);
        assert!(started.is_running() && started.live_data().is_superset(&data));
    }
}

#[test]
fn new_etcd_that_was_left_for_an_earlier_one_stays_an_answer() {
    let start = History::new(1, Verified);
    let old = start.newest_data();
    let first = start.then(&[Step::RunNewEtcd]);
    let first_data = first.newest_data();
    let second = first.then(&[Step::LoseTags, Step::RunNewEtcd]);
    let second_data = second.newest_data();
    let returned = second.then(&[Step::PutTagsBack]);
    returned.assert_answers(&[old, first_data, second_data]);
}

#[test]
fn unverified_point_of_a_new_etcd_is_verified_before_the_question() {
    let steps = [Step::RunNewEtcd, Step::MoveDataBack, BackUp(Unverified)];
    let returned = History::new(1, Verified).then(&steps);
    let (_, newest) = returned.newest_data();
    assert_eq!(returned.data_after_following(Event::default()), newest);
}
