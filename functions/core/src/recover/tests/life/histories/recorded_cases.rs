//! Random histories that once broke a guarantee, shrunk, and grouped by their cause.

use super::History;
use super::operator::Way;
use super::replay::{Script, with_standby, without_standby};
use super::steps::Backup::{Pending, Unverified, Verified};
use super::steps::Outage::{Dark, Planned, Unreachable};
use super::steps::Step::{
    BackUp, CallOffFailover, Corrupt, CreateBlankVolumes, EndOutage, FailBack, FailOver, Lose,
    LoseTags, PutTagsBack, Recover, Restore, RestoreFromStore, ReturnRetiredVolumes, RunNewEtcd,
    StartOnBlankVolumes, ToggleDuplicate, Undo, Wait, Wipe,
};
use super::steps::{Ids, Members, Recovery, Step};
use super::tally::Tally;

const BACK_UP: Step = BackUp(Verified);

fn fail_back(accepts_deletion: bool) -> Step {
    FailBack { accepts_deletion }
}

impl Script {
    /// Panics unless every step is possible, and is judged as in a generated history.
    fn assert_holds(&self) {
        let (mut history, mut tally) = (self.start(), Tally::default());
        for &step in &self.steps {
            assert!(history.take(step), "{step:?} should be possible");
            let violations = history.check_guarantees();
            tally.add(&history, violations);
        }
        tally.assert_no_violations();
    }
}

// After a failover, a region has no valid point of the data that it runs.

#[test]
fn status_and_notification_agree_if_only_a_duplicate_outlives_a_failover() {
    with_standby(3, &[FailOver(Dark), ToggleDuplicate, Lose(Members::All)]).assert_holds();
}

#[test]
fn untagged_volume_whose_only_point_is_pending_is_named() {
    let start_empty = StartOnBlankVolumes(Ids::Same);
    with_standby(
        1,
        &[FailOver(Planned), BackUp(Pending), LoseTags, start_empty],
    )
    .assert_holds();
}

#[test]
fn untagged_volume_is_named_although_a_failback_has_discarded_every_point() {
    let restore = Restore(Way::Cluster);
    with_standby(1, &[FailOver(Dark), fail_back(false), restore, LoseTags]).assert_holds();
}

// A failover, or the cluster's deletion, is applied to a time at which it did not hold.

#[test]
fn failover_that_left_only_a_point_with_a_duplicate_hides_no_copy() {
    let steps = [BACK_UP, FailOver(Dark), ToggleDuplicate, fail_back(false)];
    with_standby(3, &steps).assert_holds();
}

#[test]
fn later_restore_does_not_revive_the_copies_that_a_failover_discarded() {
    let failover = [BACK_UP, Wipe(Ids::New), FailOver(Dark), EndOutage];
    let rollback = [BACK_UP, Restore(Way::EarlierTime)];
    with_standby(1, &[&failover[..], &rollback].concat()).assert_holds();
}

#[test]
fn restore_of_a_deleted_clusters_point_wins_over_earlier_copies() {
    let back = [
        FailOver(Dark),
        fail_back(true),
        Restore(Way::NewestSnapshot),
    ];
    let again = [FailOver(Planned), Restore(Way::NewestPointAnyway)];
    with_standby(1, &[&back[..], &again].concat()).assert_holds();
}

// A long outage looks like a deleted cluster.

#[test]
fn copy_of_a_blank_volume_after_a_long_outage_hides_no_good_copy() {
    let outage = |days| {
        [
            LoseTags,
            CreateBlankVolumes,
            Wait(days),
            BackUp(Pending),
            BACK_UP,
        ]
    };
    for days in [10, 36] {
        with_standby(1, &outage(days)).assert_holds();
    }
    let earlier = Restore(Way::EarlierTime);
    let restores = [Restore(Way::NewestPointAnyway), earlier, earlier];
    with_standby(1, &[&restores[..], &outage(36)].concat()).assert_holds();
}

#[test]
fn etcd_that_starts_after_a_long_outage_is_no_recreated_cluster() {
    let steps = [LoseTags, CreateBlankVolumes, Wait(36), RunNewEtcd];
    History::new(1, Verified).then(&steps);
}

#[test]
fn status_and_readiness_check_measure_the_copy_of_a_source_that_looks_deleted() {
    let steps = [
        FailOver(Dark),
        Wait(36),
        CallOffFailover,
        Lose(Members::All),
    ];
    with_standby(1, &steps).assert_holds();
}

// A response leaves out the other data that the operator may want.

#[test]
fn plan_of_a_duplicates_snapshot_names_the_copy() {
    let rollback = Recover(Recovery::ToOldestPoint);
    with_standby(
        1,
        &[rollback, FailOver(Unreachable), ToggleDuplicate, Wait(2)],
    )
    .assert_holds();
}

#[test]
fn question_of_recover_names_the_copy_that_a_plan_would_choose() {
    for ids in [Ids::New, Ids::Same] {
        let failover = [
            Wipe(ids),
            Restore(Way::OldestSnapshot),
            FailOver(Unreachable),
        ];
        let wipe = [Wipe(ids), BACK_UP, ToggleDuplicate, BACK_UP, BACK_UP];
        with_standby(1, &[&failover[..], &wipe].concat()).assert_holds();
    }
}

#[test]
fn plan_of_an_undone_restores_point_names_an_earlier_unverified_one() {
    let restore = [RestoreFromStore, Restore(Way::OldestSnapshot)];
    let undo = [BackUp(Unverified), ReturnRetiredVolumes, BACK_UP];
    without_standby(1, &[&restore[..], &undo].concat())
        .unverified()
        .assert_holds();
}

#[test]
fn question_between_regions_says_that_a_restore_was_lost() {
    let failover = [FailOver(Dark), BACK_UP, EndOutage, BACK_UP];
    let damage = [Corrupt(Members::All), BackUp(Pending)];
    let restores = [
        Restore(Way::NewestSnapshot),
        BACK_UP,
        Restore(Way::EarlierTime),
    ];
    with_standby(
        1,
        &[&failover[..], &damage, &restores, &[LoseTags]].concat(),
    )
    .assert_holds();
}

#[test]
fn plan_of_an_earlier_time_names_the_unverified_point_before_a_pending_one() {
    let wipe = [BackUp(Unverified), Wipe(Ids::Same), BackUp(Pending)];
    let undo = [Restore(Way::OldestSnapshot), Undo, Step::Secede];
    without_standby(3, &[wipe, undo].concat()).assert_holds();
}

#[test]
fn late_undo_names_no_point_with_a_duplicate() {
    let run = [
        Recover(Recovery::ToOldestPoint),
        Wait(36),
        Lose(Members::AAndC),
    ];
    let undo = [CreateBlankVolumes, ToggleDuplicate, BackUp(Pending), Undo];
    without_standby(3, &[&run[..], &undo].concat()).assert_holds();
}

#[test]
fn question_about_a_pending_point_does_not_lead_to_discarded_data() {
    let restores = [Restore(Way::NewestSnapshot); 2];
    let undo = [Wait(36), BackUp(Unverified), Undo, BackUp(Pending)];
    without_standby(1, &[&restores[..], &undo].concat()).assert_holds();
}

// Pruning deletes the point that dates a replacement.

#[test]
fn second_new_etcd_after_a_failover_counts_as_accepted_after_30_days() {
    let first = [
        Restore(Way::NewestSnapshot),
        FailOver(Unreachable),
        RunNewEtcd,
    ];
    let second = [Wipe(Ids::New), BackUp(Pending), Wait(36)];
    with_standby(1, &[first, second].concat()).assert_holds();
}

#[test]
fn plan_names_a_retired_volume_whose_replacement_is_gone() {
    let accepted = [LoseTags, RunNewEtcd, Wait(36)];
    let reverted = [Restore(Way::Cluster), PutTagsBack];
    without_standby(1, &[&accepted[..], &reverted].concat()).assert_holds();
}

#[test]
fn two_late_undos_share_their_sentences() {
    let first = [Restore(Way::Rollback), RunNewEtcd, Undo];
    let second = [Restore(Way::OldestSnapshot), Wait(2), ReturnRetiredVolumes];
    without_standby(1, &[first, second].concat()).assert_holds();
}

// Only the time in which a new etcd can have run opens a question.

#[test]
fn new_etcd_runs_on_beside_a_duplicate() {
    let steps = [Wipe(Ids::New), BackUp(Unverified), ToggleDuplicate, Wait(2)];
    without_standby(3, &steps).assert_holds();
}

#[test]
fn damaged_or_blank_volumes_do_not_extend_a_new_etcds_run() {
    let replaced = [RestoreFromStore, BACK_UP];
    let damaged = [Corrupt(Members::AAndC), Wait(2), ToggleDuplicate, BACK_UP];
    without_standby(3, &[&replaced[..], &damaged].concat()).assert_holds();

    let start_empty = StartOnBlankVolumes(Ids::New);
    let blank = [Lose(Members::All), Wait(2), start_empty, BackUp(Pending)];
    without_standby(1, &[&replaced[..], &blank].concat()).assert_holds();
}

// The operator returns to a point that has expired, and its volumes are lost before their first backup.

#[test]
fn point_that_an_undo_returns_to_outlives_blank_volumes() {
    let untagged = [LoseTags, Restore(Way::Rollback), Wait(36), Undo];
    let start_empty = [StartOnBlankVolumes(Ids::New)];
    without_standby(1, &[&untagged[..], &start_empty].concat()).assert_holds();

    let lost = [Lose(Members::All), Restore(Way::Cluster), Wait(36), Undo];
    without_standby(1, &[&lost[..], &[CreateBlankVolumes]].concat()).assert_holds();
}

#[test]
fn restored_point_outlives_blank_volumes() {
    let earlier = [Restore(Way::Cluster), Wait(36), Restore(Way::EarlierTime)];
    without_standby(
        1,
        &[&earlier[..], &[Lose(Members::All), RunNewEtcd]].concat(),
    )
    .assert_holds();

    for (days, loss) in [(2, Lose(Members::All)), (36, LoseTags)] {
        let oldest = Restore(Way::OldestSnapshot);
        without_standby(1, &[Wait(days), oldest, loss, CreateBlankVolumes, BACK_UP]).assert_holds();
    }
}

// A volume that has data is taken for a blank one.

#[test]
fn survivor_of_a_long_outage_is_named_after_an_undo() {
    let restore = [Lose(Members::AAndC), Wait(36), Restore(Way::NewestSnapshot)];
    without_standby(3, &[restore, [BackUp(Pending), Undo, BACK_UP]].concat()).assert_holds();
}

// The product is right, and a check must not demand anything else.

#[test]
fn named_snapshot_of_other_data_opens_no_question_about_a_pending_point() {
    let restore = [RunNewEtcd, LoseTags, Restore(Way::Rollback)];
    let undo = [BackUp(Pending), PutTagsBack, BackUp(Pending)];
    without_standby(1, &[restore, undo].concat()).assert_holds();
}

#[test]
fn empty_etcd_can_pass_the_old_revision_before_its_first_verified_point() {
    let wipe = [RestoreFromStore, Wait(36), Wipe(Ids::Same)];
    let backups = [BackUp(Pending), BackUp(Pending), Step::Write, BACK_UP];
    without_standby(1, &[&wipe[..], &backups].concat()).assert_holds();
}

#[test]
fn earlier_point_is_offered_after_the_restore_of_a_blank_volume() {
    let restore = Restore(Way::NewestPointAnyway);
    without_standby(
        1,
        &[LoseTags, CreateBlankVolumes, BackUp(Unverified), restore],
    )
    .assert_holds();
}

#[test]
fn rebuild_from_a_survivor_accepts_no_new_etcd() {
    let rebuild = Recover(Recovery::AfterLoss);
    let steps = [Wipe(Ids::New), BACK_UP, Lose(Members::AAndC), rebuild];
    without_standby(3, &steps).unverified().assert_holds();
}

#[test]
fn late_undo_may_name_a_pending_point_that_will_turn_out_damaged() {
    let run = [LoseTags, Restore(Way::Rollback), RunNewEtcd];
    let undo = [Corrupt(Members::All), BackUp(Pending), PutTagsBack];
    without_standby(1, &[run, undo].concat()).assert_holds();
}

#[test]
fn one_alarm_reports_a_late_undo_and_the_wipe_after_it() {
    let run = [Restore(Way::NewestPointAnyway), RunNewEtcd, Wait(36)];
    without_standby(1, &[run, [Undo, BackUp(Unverified), RunNewEtcd]].concat()).assert_holds();
}

#[test]
fn excused_deletion_in_the_standby_is_not_reported_again_after_a_rollback() {
    let moved_back = [Wipe(Ids::Same), Wait(36), Step::MoveDataBack, Wait(36)];
    let rollback = [Recover(Recovery::Rollback), RunNewEtcd];
    with_standby(1, &[&moved_back[..], &rollback].concat()).assert_holds();
}
