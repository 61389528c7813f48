//! Histories that matter, but that a sample of the generated ones may miss.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Part;
use etcd_backup_contract::advice::{Request, Text};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::status::Need;

use super::History;
use super::operator::{Way, plan_events};
use super::steps::Backup::{Pending, Unverified, Verified};
use super::steps::Step::{
    Accept, BackUp, Corrupt, CreateBlankVolumes, Lose, LoseTags, MoveDataBack, PutTagsBack,
    Recover, ReplaceMember, Restore, RestoreFromStore, Secede, StartOnBlankVolumes,
    ToggleDuplicate, Undo, Wait, Wipe,
};
use super::steps::{Ids, Members, Recovery, Step};
use super::tally::Tally;
use crate::model::fixtures::main_etcd_cluster;
use crate::recover::ProposalOutcome;
use crate::recover::tests::life::events::MemberFault;
use crate::recover::tests::operator::undo_request;

pub(super) const BACK_UP: Step = BackUp(Verified);

impl History {
    /// Takes the steps, and panics unless the guarantees hold after each, without any excuse.
    pub(super) fn then(mut self, steps: &[Step]) -> Self {
        for &step in steps {
            assert!(self.take(step), "{step:?} should be possible");
            let violations = self.check_guarantees();
            let mut tally = Tally::default();
            self.undecidable.clear();
            if !tally.add(&self, violations) {
                tally.assert_no_violations();
            }
        }
        self
    }

    pub(super) fn need(&self) -> Need {
        self.life.status().etcd_clusters[0].need
    }
}

fn history(size: usize, steps: &[Step]) -> History {
    History::new(size, Verified).then(steps)
}

fn undo_event(message: &Text) -> Option<Event> {
    message.requests().find_map(|request| match request {
        Request::Restore(event) if event.mode == Some(Mode::Undo) => Some(event.clone()),
        _ => None,
    })
}

#[test]
fn days_without_a_member_keep_their_quorum_points() {
    let without_b = history(3, &[Lose(Members::B), Wait(2), Wait(2)]);
    without_b.then(&[ReplaceMember, BACK_UP, BACK_UP]);
}

#[test]
fn last_quorum_outlives_the_backups_of_blank_volumes() {
    let losses = [Lose(Members::B), BACK_UP, Lose(Members::AAndC)];
    history(3, &losses).then(&[StartOnBlankVolumes(Ids::New), Wait(2), Wait(2)]);
}

#[test]
fn status_leads_to_the_last_quorum_before_a_wipe() {
    history(
        3,
        &[
            Lose(Members::B),
            BACK_UP,
            Wipe(Ids::New),
            CreateBlankVolumes,
            BACK_UP,
        ],
    );
}

#[test]
fn wipe_after_a_restore_raises_the_alarm() {
    for ids in [Ids::New, Ids::Same] {
        let wiped = history(1, &[Restore(Way::OldestSnapshot), Wipe(ids), BACK_UP]);
        assert_eq!(wiped.life.data_alarms.len(), 1);
        wiped.then(&[Undo]);
    }
}

#[test]
fn undo_after_the_restored_etcd_has_passed_the_old_revision_is_quiet() {
    let undone = history(
        1,
        &[Restore(Way::Rollback), BACK_UP, BACK_UP, Undo, BACK_UP],
    );
    assert_eq!(undone.need(), Need::Nothing);
}

#[test]
fn tags_that_are_put_back_end_the_alarm() {
    let blank = [LoseTags, StartOnBlankVolumes(Ids::New), BACK_UP];
    let repaired = history(1, &blank).then(&[PutTagsBack, BACK_UP]);
    assert_eq!(repaired.need(), Need::Nothing);
}

#[test]
fn tags_that_are_put_back_replace_an_accepted_etcd() {
    let accepted = [LoseTags, StartOnBlankVolumes(Ids::New), BACK_UP, Accept];
    let replaced = history(1, &accepted).then(&[PutTagsBack, BACK_UP]);
    assert_eq!(replaced.need(), Need::Compare);
}

#[test]
fn data_that_is_moved_back_stays_wanted_when_its_first_points_expire() {
    let returned = history(1, &[Wipe(Ids::New), Wait(16), MoveDataBack, Wait(16)]);
    assert_eq!(returned.need(), Need::Nothing);
}

#[test]
fn undo_to_wiped_volumes_keeps_the_nodes_stopped() {
    let first_step = |steps: &[Step]| {
        let mut restored = history(1, steps).then(&[Restore(Way::Empty), BACK_UP]);
        let undo = restored.leftovers.undo_events[0].clone().unwrap();
        let need = restored.clone().then(&[Undo]).need();
        restored.life.detach_volumes();
        let undone = restored.life.invoke_restore(&undo).unwrap().result.unwrap();
        (need, undone.next_steps[0].what.contains("nodes stopped"))
    };
    assert_eq!(
        first_step(&[Wipe(Ids::New), BACK_UP]),
        (Need::Compare, true)
    );
    assert_eq!(first_step(&[]), (Need::Nothing, false));
}

#[test]
fn long_unaccepted_etcd_that_is_lost_leaves_the_choice_to_the_operator() {
    let lost = history(
        1,
        &[BACK_UP, RestoreFromStore, Wait(10), Lose(Members::All)],
    );
    for way in [Way::Empty, Way::Cluster, Way::NewestSnapshot] {
        let (event, _) = lost.first_event(way).unwrap();
        assert_eq!(lost.converse(event.into()).options.len(), 2, "{way:?}");
    }
}

#[test]
fn plan_of_an_old_snapshot_names_the_last_good_point() {
    history(
        1,
        &[Lose(Members::All), StartOnBlankVolumes(Ids::New), BACK_UP],
    );
}

#[test]
fn plan_after_a_rollback_offers_its_undo() {
    let mut restored = history(1, &[Restore(Way::OldestSnapshot)]);
    let (event, _) = restored.first_event(Way::Rollback).unwrap();
    let conversation = restored.life.converse(event.into());
    assert!(conversation.summaries.contains("undoing"));
    let warnings = conversation.plan.unwrap().warnings;
    let undo = warnings.iter().find_map(|it| undo_event(&it.message));
    assert_eq!(undo, restored.leftovers.undo_events[0]);
}

#[test]
fn restored_volume_that_loses_its_tags_before_any_backup_is_named() {
    history(1, &[Restore(Way::Rollback), LoseTags]);
}

#[test]
fn pending_point_of_a_lost_volume_is_awaited() {
    history(1, &[BackUp(Pending), Lose(Members::All)]);
}

#[test]
fn wipe_is_found_although_nothing_was_verified() {
    let unverified = BackUp(Unverified);
    let mut wiped = History::new(1, Unverified).then(&[unverified, Wipe(Ids::New)]);
    wiped = wiped.then(&[unverified; 2]);
    let (event, _) = wiped.first_event(Way::Empty).unwrap();
    let last_good = wiped.usable_points()[2].slot;
    assert_eq!(wiped.converse(event.into()).point(), Some(last_good));
}

#[test]
fn status_says_why_a_member_with_its_own_etcd_is_replaced() {
    let status = history(3, &[Secede, BACK_UP]).life.status();
    let step = &status.etcd_clusters[0].next_steps[0].what;
    assert!(
        step.contains("member b runs an etcd of its own"),
        "{step:?}"
    );
}

#[test]
fn lost_member_does_not_hide_a_wipe() {
    let wiped = history(3, &[Wipe(Ids::New), BACK_UP, Lose(Members::B)]);
    let last_good = wiped.usable_points()[1].slot;
    let first_step = wiped.life.status().etcd_clusters[0].next_steps[0].clone();
    let from_status = plan_events(&first_step.what).remove(0);
    let plan = main_etcd_cluster().event(Mode::Plan);
    for event in [from_status, plan] {
        assert_eq!(
            wiped.clone().converse(event.into()).point(),
            Some(last_good)
        );
    }
}

#[test]
fn offered_undo_works_although_a_member_was_replaced_since() {
    let without_b = history(3, &[Lose(Members::B), BACK_UP, Restore(Way::Rollback)]);
    let mut restored = without_b.then(&[CreateBlankVolumes]);
    let added = restored.life.sim.aws.volumes.last().unwrap().id.clone();
    let (event, _) = restored.first_event(Way::Rollback).unwrap();
    let warnings = restored.life.plan(event).unwrap().warnings;
    let mut messages = warnings.iter().map(|warning| &warning.message);
    let offer = messages.find(|it| undo_event(it).is_some()).unwrap();
    assert!(offer.contains(&format!("tags of {added}")), "{offer:?}");

    restored.life.detach_volumes();
    restored.life.sim.volume(added.as_str()).tags.clear();
    let undo = undo_event(offer).unwrap();
    restored.life.invoke_restore(&undo).unwrap();
    assert_eq!(
        restored.member_volumes(),
        restored.leftovers.switches[0].retired
    );
}

#[test]
fn stopped_nodes_do_not_hide_a_wipe() {
    let mut wiped = history(1, &[Wipe(Ids::New), BACK_UP]);
    let last_good = wiped.usable_points()[1].slot;
    wiped.life.detach_volumes();
    let first_step = wiped.life.status().etcd_clusters[0].next_steps[0].clone();
    let from_status = plan_events(&first_step.what).remove(0);
    for event in [from_status, main_etcd_cluster().event(Mode::Plan)] {
        assert_eq!(wiped.converse(event.into()).point(), Some(last_good));
    }
}

#[test]
fn plan_of_a_wiped_point_offers_no_data_that_a_later_rollback_has_discarded() {
    let steps = [BACK_UP, Wipe(Ids::New), BACK_UP];
    let mut restored = history(1, &steps).then(&[Restore(Way::OldestSnapshot)]);
    let (event, _) = restored.first_event(Way::NewestPointAnyway).unwrap();
    let plan = restored
        .life
        .invoke_restore(&event)
        .unwrap()
        .result
        .unwrap();
    let warnings = plan.warnings.iter().map(|warning| &warning.message);
    let offered = warnings.chain(&plan.suggestion).flat_map(plan_events);
    let points: BTreeSet<_> = offered
        .map(|event| restored.converse(event.into()).point())
        .collect();
    let before_wipe = restored.usable_points()[2].slot;
    assert_eq!(points, BTreeSet::from([Some(before_wipe)]), "{plan:#?}");
}

#[test]
fn unverified_point_that_an_undo_revives_is_named() {
    let damaged = [Restore(Way::OldestSnapshot), Corrupt(Members::All)];
    let backups = [BackUp(Unverified), BACK_UP, BackUp(Pending)];
    let restored = History::new(1, Unverified).then(&damaged);
    restored.then(&backups).then(&[Undo]);
}

#[test]
fn wipe_before_the_first_verdict_is_found_although_later_points_are_verified() {
    History::new(1, Unverified).then(&[Wipe(Ids::Same), BACK_UP, BACK_UP]);
}

#[test]
fn wipe_after_the_recovery_of_an_unverified_point_is_found() {
    let recovered = History::new(1, Unverified).then(&[Recover(Recovery::ToOldestPoint)]);
    recovered.then(&[Wipe(Ids::New), BACK_UP]);
}

#[test]
fn long_summary_names_both_the_survivor_and_the_last_good_point() {
    let wiped = history(3, &[Wipe(Ids::New), BackUp(Pending)]);
    wiped.then(&[Corrupt(Members::AAndC), BACK_UP, BackUp(Pending)]);
}

#[test]
fn untagged_volume_that_a_restore_has_superseded_is_not_offered() {
    let untagged = history(3, &[Restore(Way::Rollback), LoseTags]);
    let restored = untagged.then(&[BACK_UP, Restore(Way::Rollback), ReplaceMember]);
    restored.then(&[BackUp(Pending), Lose(Members::AAndC)]);
}

#[test]
fn member_that_joined_since_the_last_backup_is_named() {
    history(
        3,
        &[ReplaceMember, Lose(Members::AAndC), CreateBlankVolumes],
    );
}

#[test]
fn time_between_a_restore_and_its_undo_means_the_restored_data() {
    let restored = history(1, &[Restore(Way::OldestSnapshot), Step::Write, Step::Write]);
    restored.then(&[Undo, Step::Write]);
}

#[test]
fn point_with_a_duplicate_volume_belongs_to_the_restore_before_it() {
    history(1, &[Restore(Way::OldestSnapshot), ToggleDuplicate, BACK_UP]);
}

#[test]
fn advice_for_a_named_point_stays_with_the_new_etcd_that_a_restore_had_chosen() {
    let chosen = history(
        1,
        &[Wipe(Ids::New), BACK_UP, Restore(Way::NewestPointAnyway)],
    );
    let wiped_again = chosen.then(&[Wipe(Ids::New), BACK_UP]);
    wiped_again.then(&[Recover(Recovery::ToOldestPoint)]);
}

#[test]
fn undone_restore_does_not_hide_the_one_before_it() {
    let restored = history(1, &[Restore(Way::OldestSnapshot), Step::Write, Step::Write]);
    restored.then(&[Restore(Way::Rollback), Undo]);
}

#[test]
fn plan_warns_of_a_lost_restore_whose_only_backup_had_a_duplicate() {
    let steps = [
        Restore(Way::OldestSnapshot),
        ToggleDuplicate,
        BackUp(Unverified),
    ];
    let mut lost = history(1, &steps);
    assert!(lost.take(Lose(Members::All)));
    let (rollback, _) = lost.first_event(Way::Rollback).unwrap();
    let summaries = lost.converse(rollback.into()).summaries;
    assert!(summaries.contains("lost before any backup"), "{summaries}");
}

#[test]
fn second_wipe_with_the_old_ids_is_found() {
    let wiped = History::new(1, Unverified).then(&[Wipe(Ids::Same), BACK_UP, BACK_UP]);
    wiped.then(&[Wipe(Ids::Same), BACK_UP]);
}

#[test]
fn late_undo_is_reported_although_the_policy_keeps_less_than_a_day_of_its_points() {
    let mut restored = history(1, &[Recover(Recovery::Rollback)]);
    for _ in 0..27 {
        assert!(restored.take(BACK_UP));
    }
    let undone = restored.then(&[Undo, BACK_UP]);
    assert_eq!(undone.life.data_alarms.len(), 1);
    undone.then(&[Wait(16), Wait(16)]);
}

#[test]
fn plan_of_a_late_undo_announces_the_alarm() {
    for (steps, is_late) in [([BACK_UP, BACK_UP], false), ([BACK_UP, Wait(2)], true)] {
        let mut recovered = history(1, &[Recover(Recovery::Rollback)]).then(&steps);
        let ProposalOutcome::Ready(undo) = recovered.life.sim.propose(&undo_request()) else {
            panic!("the undo should be possible");
        };
        let mut warnings = undo.response.warnings.iter();
        assert_eq!(
            warnings.any(|it| it.message.contains("DataReplaced")),
            is_late
        );
    }
}

#[test]
fn plan_of_an_earlier_time_names_the_points_that_may_precede_a_wipe() {
    let mut replaced = History::new(1, Unverified).then(&[RestoreFromStore, BACK_UP]);
    assert!(replaced.take(Recover(Recovery::ToOldestPoint)));
    replaced.then(&[Step::ReturnRetiredVolumes, Step::Write]);
}

#[test]
fn pending_point_is_awaited_if_the_data_was_moved_back() {
    history(1, &[Wipe(Ids::New), BACK_UP, MoveDataBack, BackUp(Pending)]);
}

/// A volume that is never formatted reads as corrupt (kubernetes/kops#4844).
#[test]
fn damaged_cluster_is_not_offered_its_deleted_predecessors_data() {
    let mut history = History::new(1, Verified);
    history.life.delete_cluster();
    history.accept_deletion().unwrap();
    history.pass_seconds(3600);
    history.life.create_cluster_with_size(1);
    history
        .life
        .inject_fault(MemberFault::DatabaseDamaged, "main", "a");
    history.wait(1).unwrap();
    history.back_up(Unverified);

    let status = history.life.status().etcd_clusters.remove(0);
    assert_eq!(status.need, Need::Outage);
    let steps = status.next_steps.iter().map(|step| step.what.clone());
    for step in steps {
        let offers_restore = |part: &Part| matches!(part, Part::Do(_));
        assert!(!step.parts().any(offers_restore), "{step:?}");
    }
}
