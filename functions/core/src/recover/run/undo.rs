//! The way of an undo that has begun, until its nodes run on the old volumes.

use super::context::Run;
use crate::model::recovery::record::Milestone;
use crate::recover::action::Due;

/// The steps in their order. It is done while the run only has to wait for proofs.
pub(super) fn undo(run: Run<'_>) -> Due {
    let record = run.record;
    let volumes = run.volumes();
    if volumes.are_as_found() {
        return undo_before_the_cut(run);
    }
    if !record.has(Milestone::Down) {
        return run.go_down(volumes.cut_back_calls_to_ask()?);
    }

    let nodes_may_run =
        record.has(Milestone::Started) || (record.has(Milestone::Cut) && volumes.is_cut_back());
    if !nodes_may_run {
        // Any node may run restored data, so all of them must have ended.
        run.keep_nodes_stopped()?;
        volumes.cut_back()?;
    }
    if !record.has(Milestone::Quorum) {
        run.start_nodes()?;
    }
    if record.is_only_withdrawn() {
        // No etcd returns, so there is nothing to prove.
        run.reach(Milestone::Proven)?;
    }
    Ok(())
}

/// No member has had a new volume. An old node that is still there can only meet members of its own
/// generation, so nobody waits for it, and nothing has to be proven.
fn undo_before_the_cut(run: Run<'_>) -> Due {
    if run.record.has_come_to_the_nodes() {
        run.check_stores()?;
        run.control_plane().start()?;
    }
    // This only retires the new volumes, and so it can wait until the groups have their sizes.
    run.volumes().cut_back()?;
    run.reach(Milestone::Proven)
}
