//! The shrunk histories that are known to break a guarantee, and that no detection limit covers.
//!
//! The two tables have the failures behind the rate in `docs/limits.md`: 1,000 seeds of each kind,
//! from 81520000. The code is not tuned to them, and only those that prune have been analyzed.

use super::operator::Way;
use super::replay::{Script, with_standby, without_standby};
use super::steps::Backup::{Pending, Unverified, Verified};
use super::steps::Step::{
    AbandonFailover, Accept, BackUp, Corrupt, DeleteRetiredVolumes, FailBack, FailOver, Lose,
    LoseTags, MoveDataBack, Recover, Restore, RestoreFromStore, ReturnRetiredVolumes, RunNewEtcd,
    Secede, StartOnBlankVolumes, ToggleDuplicate, Undo, Wait, Wipe, Write,
};
use super::steps::{Cleanup, Ids, Members, Outage, Recovery, Step};
use super::violation::Fault;

/// Each has its fault, its number of members and its steps.
const WITHOUT_STANDBY: [(Fault, usize, &[Step]); 10] = [
    (
        Fault::SilentVolume,
        1,
        &[
            Recover(Recovery::Rollback),
            ReturnRetiredVolumes,
            BackUp(Pending),
            LoseTags,
        ],
    ),
    (
        Fault::WrongAnswer,
        1,
        &[RunNewEtcd, Restore(Way::Rollback), RunNewEtcd, Undo],
    ),
    (
        Fault::SilentLoss,
        1,
        &[
            Recover(Recovery::ToOldestPoint),
            BackUp(Verified),
            Recover(Recovery::Rollback),
            ReturnRetiredVolumes,
            Undo,
        ],
    ),
    // A seceded member has kept the 36-day-old point from expiring. Its volumes return, and are wiped
    // before a backup. The new etcd's first verified point then lets it expire.
    (
        Fault::PrunedWanted,
        3,
        &[
            Restore(Way::OldestSnapshot),
            BackUp(Pending),
            Secede,
            Wait(36),
            ReturnRetiredVolumes,
            RunNewEtcd,
        ],
    ),
    (
        Fault::FalseAlarm,
        1,
        &[
            Lose(Members::All),
            Restore(Way::NewestSnapshot),
            Wait(36),
            BackUp(Unverified),
            Undo,
            RunNewEtcd,
        ],
    ),
    (
        Fault::DiscardedWrites,
        1,
        &[
            Restore(Way::NewestPointAnyway),
            BackUp(Verified),
            ReturnRetiredVolumes,
            BackUp(Unverified),
            BackUp(Verified),
            Wait(36),
        ],
    ),
    (
        Fault::DiscardedWrites,
        1,
        &[
            ToggleDuplicate,
            Lose(Members::All),
            Restore(Way::NewestSnapshot),
            Wait(36),
            Lose(Members::All),
            Undo,
        ],
    ),
    (
        Fault::DiscardedWrites,
        1,
        &[
            Restore(Way::NewestPointAnyway),
            Wait(2),
            ReturnRetiredVolumes,
            Recover(Recovery::Rollback),
            Restore(Way::EarlierTime),
            Wait(36),
            Undo,
        ],
    ),
    (
        Fault::SilentUndo,
        1,
        &[
            Restore(Way::Rollback),
            Restore(Way::OldestSnapshot),
            RunNewEtcd,
            Undo,
            BackUp(Pending),
            Recover(Recovery::ToOldestPoint),
            DeleteRetiredVolumes,
        ],
    ),
    (
        Fault::DiscardedWrites,
        1,
        &[
            ToggleDuplicate,
            BackUp(Pending),
            Restore(Way::EarlierTime),
            RunNewEtcd,
            Undo,
            Wait(36),
            Restore(Way::NewestSnapshot),
            Wait(36),
        ],
    ),
];

/// The same with a standby.
const WITH_STANDBY: [(Fault, usize, &[Step]); 8] = [
    (
        Fault::NeedlessQuestion,
        1,
        &[
            FailOver(Outage::Planned),
            RunNewEtcd,
            MoveDataBack,
            BackUp(Unverified),
        ],
    ),
    (
        Fault::WrongAnswer,
        1,
        &[
            FailOver(Outage::Unreachable),
            FailBack {
                accepts_deletion: true,
            },
            RunNewEtcd,
            AbandonFailover(Cleanup::Nothing),
        ],
    ),
    (
        Fault::WrongPoint,
        1,
        &[
            FailOver(Outage::Dark),
            FailBack {
                accepts_deletion: true,
            },
            AbandonFailover(Cleanup::Nothing),
            RunNewEtcd,
        ],
    ),
    (
        Fault::NoAnswer,
        1,
        &[
            BackUp(Pending),
            Recover(Recovery::ToOldestPoint),
            FailOver(Outage::Unreachable),
            Corrupt(Members::All),
            BackUp(Pending),
            BackUp(Verified),
        ],
    ),
    (
        Fault::DiscardedWrites,
        1,
        &[
            Wipe(Ids::Same),
            BackUp(Verified),
            Accept,
            Write,
            Wait(36),
            FailOver(Outage::Dark),
        ],
    ),
    (
        Fault::NoAnswer,
        1,
        &[
            Recover(Recovery::Rollback),
            Corrupt(Members::All),
            BackUp(Pending),
            Wait(36),
            ReturnRetiredVolumes,
            BackUp(Verified),
        ],
    ),
    (
        Fault::WrongAnswer,
        1,
        &[
            FailOver(Outage::Planned),
            RunNewEtcd,
            Accept,
            FailBack {
                accepts_deletion: false,
            },
            BackUp(Verified),
            RunNewEtcd,
        ],
    ),
    (
        Fault::NeedlessQuestion,
        1,
        &[
            BackUp(Verified),
            BackUp(Verified),
            FailOver(Outage::Unreachable),
            Wipe(Ids::New),
            BackUp(Pending),
            BackUp(Verified),
            FailOver(Outage::Planned),
            Wait(2),
        ],
    ),
];

pub(super) fn known_failures() -> Vec<(Fault, Script)> {
    // The volumes that return have no point, so they look like new blank ones. The restore then seems
    // to stand, and no plan names the point that it had discarded.
    let return_without_point = [
        Lose(Members::All),
        StartOnBlankVolumes(Ids::Same),
        Restore(Way::OldestSnapshot),
        Wait(2),
        ReturnRetiredVolumes,
    ];
    // No point from before the wipe is verified, so the plan of a named snapshot knows of no wipe.
    let unseen_wipe = [
        Wipe(Ids::New),
        BackUp(Verified),
        Restore(Way::NewestPointAnyway),
        BackUp(Verified),
        Undo,
    ];
    // The failback restores a new etcd whose parent has no copy. The status and the readiness check
    // then measure another copy than the one that a plan would restore.
    let failback_of_new_etcd = [
        Restore(Way::OldestSnapshot),
        FailOver(Outage::Planned),
        Restore(Way::EarlierTime),
        RunNewEtcd,
        ReturnRetiredVolumes,
        Wipe(Ids::New),
        FailBack {
            accepts_deletion: false,
        },
    ];
    // This one is from the same seeds as the tables.
    let recovered_store_backup = [
        RestoreFromStore,
        BackUp(Unverified),
        Lose(Members::All),
        Recover(Recovery::AfterLoss),
        BackUp(Verified),
        RunNewEtcd,
    ];
    let mut failures = vec![
        (
            Fault::WrongAnswer,
            with_standby(1, &recovered_store_backup).unverified(),
        ),
        (Fault::SilentLoss, without_standby(1, &return_without_point)),
        (
            Fault::SilentLoss,
            without_standby(1, &unseen_wipe).unverified(),
        ),
        (Fault::FalseHealth, with_standby(1, &failback_of_new_etcd)),
    ];
    for (fault, members, steps) in WITHOUT_STANDBY {
        failures.push((fault, without_standby(members, steps)));
    }
    for (fault, members, steps) in WITH_STANDBY {
        failures.push((fault, with_standby(members, steps)));
    }
    failures
}

#[test]
fn slow_known_failures_still_fail() {
    for (fault, script) in known_failures() {
        let failure = script.fails_with(fault).map(|(failed, _)| failed);
        assert_eq!(failure, Some(script), "remove it, if it has been fixed");
    }
}
