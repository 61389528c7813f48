//! Finds the data that a restore would lose, and that the operator can still keep. A plan asks about
//! it, so no event that is offered before that question may answer it.

use jiff::Timestamp;

use super::EtcdClusterEvidence;
use crate::model::catalog::{DataCatalog, DataRequest};
use crate::model::ec2::ids::Member;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::members::DuplicateChoice;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::volume_plan::newer_data::awaited_point;

/// Volumes that have newer data than any recovery point.
pub(crate) enum DataOnVolumes<'a> {
    /// The volumes that may have the latest data, for each member that has several.
    Duplicates(Vec<(Member, Vec<&'a Volume>)>),
    /// The volumes from which `recover` could rebuild etcd.
    Survivors(Vec<&'a Volume>),
}

/// A newer recovery point that may yet become the best one.
pub(crate) enum SkippedPoint {
    Pending(Slot),
    Unverified { point: Slot, verify: Slot },
}

impl<'a> EtcdClusterEvidence<'a> {
    /// Returns whether the plan of the recommended data would ask the operator something.
    pub(crate) fn has_open_question(&self, now: Timestamp) -> bool {
        if self.data_on_volumes().is_some() {
            return true;
        }
        let (catalog, wanted) = (&self.catalog, DataRequest::default());
        let Some(best) = catalog.recommend(&wanted) else {
            return false;
        };
        catalog.asks_between_etcds(&best, &wanted)
            || skipped_point(catalog, &self.points, best.entry.time, &wanted, now).is_some()
    }

    pub(crate) fn data_on_volumes(&self) -> Option<DataOnVolumes<'a>> {
        let duplicates = self.duplicates();
        if !duplicates.is_empty() {
            return Some(DataOnVolumes::Duplicates(duplicates));
        }
        let sources = self.health.rebuild_sources().into_iter();
        let volumes: Vec<&Volume> = sources.map(|(_, volume)| *volume).collect();
        (!volumes.is_empty()).then_some(DataOnVolumes::Survivors(volumes))
    }

    fn duplicates(&self) -> Vec<(Member, Vec<&'a Volume>)> {
        let (health, points) = (&self.health, &self.points);
        let mut found = Vec::new();
        for member in health.names() {
            let is_damaged = |volume| {
                let cluster = &health.etcd_cluster.cluster;
                let fault = health
                    .signals
                    .detect_fault(cluster, &member, volume, points);
                fault.is_some_and(|fault| fault.is_damaged())
            };
            let intact: Vec<&Volume> = health
                .duplicates_with_data()
                .filter(|(it, volume)| *it == member && !is_damaged(volume))
                .map(|(_, volume)| *volume)
                .collect();
            if intact.is_empty() {
                continue;
            }
            let members = &health.member_list;
            let kept = match members.choose_duplicate(&member, &intact, points, self.records) {
                DuplicateChoice::Keep(volume) => vec![volume],
                DuplicateChoice::Diverged { .. } | DuplicateChoice::Unknown => intact,
            };
            found.push((member, kept));
        }
        found
    }
}

/// Returns the point that a restore to `selected` would skip. `points` are those of `catalog`.
pub(crate) fn skipped_point(
    catalog: &DataCatalog,
    points: &[RecoveryPoint],
    selected: Timestamp,
    wanted: &DataRequest,
    now: Timestamp,
) -> Option<SkippedPoint> {
    if let Some(slot) = awaited_point(points, &catalog.lineage, selected, wanted.limit, now) {
        return Some(SkippedPoint::Pending(slot));
    }
    let best = catalog.recommend(&DataRequest {
        declines_verification: false,
        ..wanted.clone()
    })?;
    let verify = best.verify.filter(|_| best.entry.time > selected)?;
    let point = Slot::at(best.entry.time);
    Some(SkippedPoint::Unverified { point, verify })
}
