//! The end of a recovery or of its undo: probes prove first a quorum, and then each member.

use etcd_backup_contract::recover::Way;
use jiff::Timestamp;

use super::context::Run;
use crate::model::recovery::record::{Milestone, UnprovenMember};
use crate::recover::action::{Action, Due, Phase};
use crate::recover::health::EtcdHealth;

/// The nodes must have been started. It ends with the milestone `Proven`. As in every step, `Err`
/// holds the next action, so that `?` returns the first thing that is left to do.
pub(super) fn prove(run: Run<'_>, phase: Phase) -> Due {
    let record = run.record;
    let watcher = run.watcher();
    let all = watcher.watch()?;
    let restored = || all.iter().filter(|etcd| etcd.is_restored);

    if !record.has(Milestone::Quorum) {
        if let Some(at) = all_have_a_quorum_since(restored()) {
            return Err(Action::record(record.milestone_tags(Milestone::Quorum, at)));
        }
        watcher.probe_after_start(&all)?;
        watcher.wait_for(restored())?;
        // Nothing is waited for, and still there is no quorum: a baseline is missing. An undo goes
        // on, because it has no second stage that would need the proof.
        if record.way() == Way::Forward {
            return Err(Action::stop(
                "quorum cannot be confirmed, because snapshots of the recovery point are gone",
            ));
        }
    }

    watcher.probe_after_start(&all)?;
    if !run.job.is_overdue(phase, run.now) {
        watcher.wait_for(&all)?;
    } else if record.way() == Way::Forward {
        // Only restored members keep the record open. One that has kept its volume, or has got it
        // back, may have been broken before.
        watcher.wait_for(restored())?;
    }
    let unproven: Vec<UnprovenMember> = all.iter().flat_map(EtcdHealth::unproven).collect();
    Err(Action::record(record.proven_tags(run.now, &unproven)))
}

/// When the last of these etcd clusters was seen with a quorum. `None` while one lacks it.
fn all_have_a_quorum_since<'e>(
    etcd_clusters: impl Iterator<Item = &'e EtcdHealth<'e>>,
) -> Option<Timestamp> {
    let times: Option<Vec<Timestamp>> = etcd_clusters.map(EtcdHealth::quorum_at).collect();
    times?.into_iter().max()
}
