//! The shrunk histories that are known to break a guarantee, each with its cause. No detection limit
//! covers them, and none has a cause that is common enough to be worth a rule in the product. None
//! may be one in which pruning deletes data.

use super::operator::Way;
use super::replay::{Script, with_standby, without_standby};
use super::steps::Backup::Verified;
use super::steps::Step::{
    BackUp, FailBack, FailOver, Lose, Restore, ReturnRetiredVolumes, RunNewEtcd,
    StartOnBlankVolumes, Undo, Wait, Wipe,
};
use super::steps::{Ids, Members, Outage};
use super::violation::Fault;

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
    vec![
        (Fault::SilentLoss, without_standby(1, &return_without_point)),
        (
            Fault::SilentLoss,
            without_standby(1, &unseen_wipe).unverified(),
        ),
        (Fault::FalseHealth, with_standby(1, &failback_of_new_etcd)),
    ]
}

#[test]
fn slow_known_failures_still_fail() {
    for (fault, script) in known_failures() {
        let failure = script.fails_with(fault).map(|(failed, _)| failed);
        assert_eq!(failure, Some(script), "remove it, if it has been fixed");
    }
}
