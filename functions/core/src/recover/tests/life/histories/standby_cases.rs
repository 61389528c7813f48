//! Histories with a standby that matter, but that a sample of the generated ones may miss.

use etcd_backup_contract::humanize::format_utc;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::status::Need;
use etcd_backup_contract::warning::WarningType;
use jiff::SignedDuration;

use super::History;
use super::cases::BACK_UP;
use super::operator::Way;
use super::steps::Backup::{Pending, Unverified, Verified};
use super::steps::Step::{
    AbandonFailover, Accept, BackUp, CallOffFailover, Corrupt, DeleteCluster, EndOutage, FailBack,
    FailOver, Lose, LoseTags, Recover, Restore, RestoreFromStore, Wait, Wipe,
};
use super::steps::{Cleanup, Ids, Members, Outage, Recovery, Step};

fn history(size: usize, steps: &[Step]) -> History {
    History::new(size, Verified).with_standby().then(steps)
}

/// Checks the guarantees only after the last step, because the standby cannot see some of the others.
fn check_outcome(size: usize, steps: &[Step]) {
    let (last, earlier) = steps.split_last().unwrap();
    let mut history = history(size, &[]);
    for &step in earlier {
        assert!(history.take(step), "{step:?} should be possible");
        history.ledger.kept.is_loss_reported |= history.has_replacement_alarm();
    }
    history.then(&[*last]);
}

#[test]
fn wipe_after_a_failover_raises_the_alarm_and_the_copy_comes_back() {
    for ids in [Ids::New, Ids::Same] {
        let wiped = history(3, &[FailOver(Outage::Dark), Wipe(ids), BACK_UP]);
        assert_eq!(
            (wiped.life.data_alarms.len(), wiped.need()),
            (1, Need::Compare)
        );
        let restored = wiped.then(&[Restore(Way::Empty), BACK_UP]);
        assert_eq!(restored.need(), Need::Nothing);
    }
}

#[test]
fn wipe_after_a_failover_is_found_behind_unverified_points() {
    history(
        1,
        &[
            FailOver(Outage::Planned),
            Wipe(Ids::Same),
            BackUp(Unverified),
            Wait(2),
        ],
    );
}

#[test]
fn wipe_after_a_failover_counts_as_accepted_after_30_days() {
    let wiped = history(1, &[FailOver(Outage::Planned), Wipe(Ids::New), Wait(2)]);
    assert_eq!(wiped.need(), Need::Compare);
    assert_eq!(wiped.then(&[Wait(36), BACK_UP]).need(), Need::Nothing);
}

#[test]
fn plan_of_the_copy_names_the_first_pending_point_after_a_failover() {
    history(
        3,
        &[
            FailOver(Outage::Planned),
            BackUp(Pending),
            Lose(Members::All),
        ],
    );
}

#[test]
fn standby_sees_a_restore_and_a_wipe_within_one_interval() {
    for ids in [Ids::New, Ids::Same] {
        history(3, &[BACK_UP, Restore(Way::Rollback), Wipe(ids), BACK_UP]);
    }
}

#[test]
fn standby_follows_the_choice_of_a_new_etcd() {
    let wiped = history(1, &[Wipe(Ids::New), BACK_UP]);
    wiped.clone().then(&[BACK_UP; 4]).then(&[Accept]);
    let mut restored = wiped;
    assert!(restored.take(Restore(Way::NewestPointAnyway)));
    restored.then(&[BACK_UP]);
}

#[test]
fn standby_gets_the_quorum_while_a_member_is_corrupt() {
    history(3, &[Corrupt(Members::B), Wait(2)]);
}

#[test]
fn second_failover_skips_the_stale_volumes_of_a_failback() {
    for accepts_deletion in [true, false] {
        let away = history(1, &[FailOver(Outage::Planned), Wait(2)]);
        let back = away.then(&[FailBack { accepts_deletion }]);
        back.clone().then(&[FailOver(Outage::Dark), BACK_UP]);
        back.then(&[BACK_UP, FailOver(Outage::Dark), BACK_UP]);
    }
}

#[test]
fn rollback_to_before_a_failback_names_the_copy() {
    let mut back = history(
        1,
        &[
            FailOver(Outage::Planned),
            Wait(2),
            FailBack {
                accepts_deletion: true,
            },
        ],
    );
    let copy = back.usable_copies().pop().unwrap().slot;
    back = back.then(&[BACK_UP]);
    let (rollback, _) = back.first_event(Way::Rollback).unwrap();
    let at = Some((copy - SignedDuration::from_mins(1)).to_string());
    let conversation = back.converse(Event { at, ..rollback }.into());
    assert!(conversation.summaries.contains(&format_utc(copy)));
    let warnings = conversation.plan.unwrap().warnings;
    assert!(
        warnings
            .iter()
            .any(|it| it.kind == WarningType::OtherHistory)
    );
}

#[test]
fn failover_that_is_called_off_hides_no_later_copy() {
    for cleanup in [Cleanup::Nothing, Cleanup::Undo, Cleanup::DeleteVolumes] {
        let called_off = history(3, &[AbandonFailover(cleanup), BACK_UP, Wait(2)]);
        called_off.then(&[FailOver(Outage::Dark), BACK_UP]);
    }
    let mut started = history(3, &[FailOver(Outage::Dark), BACK_UP, EndOutage]);
    assert!(started.take(CallOffFailover));
    started.then(&[BACK_UP, FailOver(Outage::Dark)]);
}

#[test]
fn plan_asks_if_both_regions_have_written_since_the_failover() {
    let split = history(
        1,
        &[FailOver(Outage::Unreachable), Wait(2), Lose(Members::All)],
    );
    let (rollback, _) = split.first_event(Way::Rollback).unwrap();
    assert!(split.converse(rollback.into()).offers_two_regions());
}

#[test]
fn deleted_cluster_is_quiet_in_the_standby() {
    history(3, &[DeleteCluster]);
    history(3, &[BACK_UP, DeleteCluster, BACK_UP]);
}

#[test]
fn wipe_after_a_failback_leads_to_the_copy_of_the_deleted_cluster() {
    let back = history(
        1,
        &[
            FailOver(Outage::Planned),
            Wait(2),
            FailBack {
                accepts_deletion: true,
            },
        ],
    );
    let restored = back.then(&[Wipe(Ids::New), BACK_UP, Restore(Way::Empty), BACK_UP]);
    assert_eq!(restored.need(), Need::Nothing);
}

#[test]
fn restore_on_which_no_node_ran_does_not_settle_against_a_later_copy() {
    let fail_back = FailBack {
        accepts_deletion: false,
    };
    let abandon = AbandonFailover(Cleanup::Nothing);
    for steps in [
        [FailOver(Outage::Dark), BACK_UP, fail_back, BACK_UP, abandon],
        [Wipe(Ids::New), BACK_UP, abandon, BACK_UP, Wait(2)],
    ] {
        history(1, &steps);
    }
}

#[test]
fn abandoned_failover_follows_a_rollback_in_the_source() {
    let rollback = Recover(Recovery::ToOldestPoint);
    let abandon = AbandonFailover(Cleanup::Nothing);
    let mut history = history(1, &[Wait(2), BACK_UP]);
    // The standby cannot see a restore before the source's next backup.
    history.take(rollback);
    history.then(&[BACK_UP, abandon]);
}

#[test]
fn point_of_an_abandoned_failover_stays_recommended_once_etcd_has_run_on_it() {
    let abandon = AbandonFailover(Cleanup::Nothing);
    let fail_over = FailOver(Outage::Planned);
    let rollback = Restore(Way::OldestSnapshot);
    history(1, &[abandon, BACK_UP, fail_over, BACK_UP, rollback]);
}

#[test]
fn plan_of_the_copies_names_the_volumes_that_have_lost_their_tags() {
    let pending = history(3, &[FailOver(Outage::Planned), BackUp(Pending)]);
    pending.clone().then(&[LoseTags]);
    pending.then(&[Restore(Way::Cluster), Corrupt(Members::AAndC), LoseTags]);
}

#[test]
fn plan_of_a_running_source_names_the_pending_point_here() {
    // The pending point gets the slot at which the next copy interval begins.
    let mut pending = history(1, &[BACK_UP; 3]).then(&[FailOver(Outage::Unreachable)]);
    assert!(pending.take(BackUp(Pending)));
    let (rollback, _) = pending.first_event(Way::Rollback).unwrap();
    let summaries = pending.converse(rollback.into()).summaries;
    assert!(
        summaries.contains("This region's recovery point"),
        "{summaries}"
    );
}

#[test]
fn etcd_that_is_accepted_after_a_failover_wins_over_the_copies() {
    let fail_over = FailOver(Outage::Dark);
    check_outcome(
        1,
        &[fail_over, BACK_UP, BACK_UP, RestoreFromStore, Wait(36)],
    );
    // Once the restored point is pruned, no verdict shows the wipe.
    let rollback = Restore(Way::NewestSnapshot);
    check_outcome(
        1,
        &[
            fail_over,
            BACK_UP,
            rollback,
            Wipe(Ids::New),
            BACK_UP,
            BACK_UP,
            Wait(36),
        ],
    );
}

#[test]
fn snapshot_of_a_new_etcd_that_ran_for_days_after_a_failover_does_not_lead_to_the_copy() {
    history(
        3,
        &[FailOver(Outage::Dark), Wipe(Ids::New), BACK_UP, Wait(2)],
    );
}

#[test]
fn acceptance_in_the_source_outdates_an_abandoned_failover() {
    let abandon = AbandonFailover(Cleanup::Nothing);
    let wipe = [BACK_UP, Wipe(Ids::New), BACK_UP, BACK_UP];
    check_outcome(
        1,
        &[&wipe[..], &[Wait(2), BACK_UP, Accept, abandon]].concat(),
    );
}

#[test]
fn standby_keeps_the_copy_to_which_the_source_has_rolled_back() {
    let rollback = Restore(Way::EarlierTime);
    check_outcome(
        3,
        &[
            Wait(2),
            rollback,
            Restore(Way::Empty),
            BackUp(Pending),
            BACK_UP,
        ],
    );
}

#[test]
fn cluster_that_is_deleted_after_a_failback_is_quiet_in_the_standby() {
    let fail_back = FailBack {
        accepts_deletion: true,
    };
    check_outcome(
        1,
        &[FailOver(Outage::Dark), fail_back, BACK_UP, DeleteCluster],
    );
}

#[test]
fn standby_asks_before_it_restores_a_source_that_was_wiped_after_a_failback() {
    let fail_back = FailBack {
        accepts_deletion: true,
    };
    let mut wiped = history(1, &[FailOver(Outage::Planned), fail_back, Wipe(Ids::Same)]);
    assert!(wiped.take(BACK_UP));
    let is_asked = wiped.in_other_region(|standby| {
        standby.run_copy(true);
        let (rollback, _) = standby.first_event(Way::Rollback).unwrap();
        standby.converse(rollback.into()).offers_two_regions()
    });
    assert_eq!(is_asked, Some(true));
}

#[test]
fn plan_of_a_later_copy_names_the_one_that_the_failover_restored() {
    let failed_over = history(1, &[FailOver(Outage::Unreachable)]);
    let restored = failed_over.usable_copies().pop().unwrap().slot;
    let mut wiped = failed_over.then(&[Wipe(Ids::New)]);
    for _ in 0..4 {
        assert!(wiped.take(BACK_UP));
    }
    let conversation = wiped.converse(Event::default().into());
    assert!(conversation.point() > Some(restored));
    assert!(conversation.summaries.contains(&format_utc(restored)));
}

#[test]
fn wipe_is_reported_once_the_restored_point_is_copied() {
    let pending = [BackUp(Pending), BackUp(Pending), Step::Write];
    let wipe = [Restore(Way::EarlierTime), Wipe(Ids::Same), Lose(Members::B)];
    check_outcome(
        3,
        &[&pending[..], &wipe, &[BackUp(Unverified), BACK_UP]].concat(),
    );
}

#[test]
fn standby_reports_a_late_undo_once() {
    let mut returned = history(1, &[Restore(Way::Rollback), Wait(2), Wait(2)]);
    assert!(returned.take(Step::ReturnRetiredVolumes));
    let mut later = returned.then(&[BACK_UP, Wait(2)]);
    let alarms = later.in_other_region(|standby| standby.leftovers.copy_alarms.len());
    assert_eq!(alarms, Some(1));
}

#[test]
fn wipe_after_a_failover_leads_to_an_unverified_point_before_the_copy() {
    history(
        1,
        &[
            FailOver(Outage::Dark),
            BackUp(Unverified),
            Wipe(Ids::New),
            BACK_UP,
        ],
    );
}

#[test]
fn restored_copy_expires_with_the_backup_that_makes_a_new_etcd_30_days_old() {
    history(
        1,
        &[FailOver(Outage::Dark), EndOutage, Wipe(Ids::New), Wait(36)],
    );
}
