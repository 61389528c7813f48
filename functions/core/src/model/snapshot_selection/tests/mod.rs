//! Tests for snapshot selection.

mod property;
mod rules;

use super::*;

/// Runs the selection with every snapshot inspection returning no position.
pub(crate) fn select_without_blocks(
    snapshots: Vec<Snapshot>,
    selector: &RequestedSnapshot,
) -> Result<ReadSelection, Refusal> {
    let inconclusive = |_: &SnapshotId| ReadCacheEntry::Inconclusive("it has no blocks".to_owned());
    run_selection(
        &listing(snapshots),
        selector,
        &mut ReadCache::new(),
        inconclusive,
    )
}

fn listing(snapshots: Vec<Snapshot>) -> ListedSnapshots {
    ListedSnapshots {
        snapshots,
        parse_warnings: Vec::new(),
    }
}

/// Runs the selection to completion, inspecting snapshots on request as production code does.
fn run_selection(
    observed: &ListedSnapshots,
    selector: &RequestedSnapshot,
    cache: &mut ReadCache,
    inspect: impl Fn(&SnapshotId) -> ReadCacheEntry,
) -> Result<ReadSelection, Refusal> {
    loop {
        let uninspected = match select_snapshots(observed, selector, &ClusterSet::ALL, cache) {
            Ok(selection) => return Ok(selection),
            Err(SelectionError::Refused(refusal)) => return Err(refusal),
            Err(SelectionError::NeedsInspection(uninspected)) => uninspected,
        };
        assert!(
            !uninspected.is_empty(),
            "an empty read request would loop forever"
        );
        for id in uninspected {
            let before = cache.insert(id.clone(), inspect(&id));
            assert_eq!(before, None, "{id} should be requested only once");
        }
    }
}

fn main_selector(point: PointSelector, member: Option<&str>) -> RequestedSnapshot {
    RequestedSnapshot::Point {
        etcd_cluster: crate::model::fixtures::main_etcd_cluster(),
        point,
        member: member.map(|member| Member::parse(member).unwrap()),
    }
}
