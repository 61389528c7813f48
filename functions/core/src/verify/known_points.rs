//! Tracks the recovery points of the etcd clusters being verified, to detect when their data has
//! been replaced.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::findings::Findings;
use etcd_backup_contract::notification::DataReplaced;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use super::outcome::InspectionOutcome;
use super::plan::{ObservedSnapshots, SnapshotInspection};
use crate::model::ec2::ids::{EtcdClusterId, Region};
use crate::model::ec2::outcomes::zip_outcomes;
use crate::model::lineage::regions::CopiedPoints;
use crate::model::lineage::replacement::DataReplacement;
use crate::model::lineage::{Lineage, LineageSources};
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::snapshot::{Snapshot, SnapshotState};

/// A data replacement or a late undo that this run reports.
#[derive(Debug)]
pub struct NewReplacement {
    /// The warning for the response.
    pub warning: Warning,
    /// The detail of the `Etcd Data Replaced` event.
    pub notification: DataReplaced,
}

impl NewReplacement {
    fn new(inspection: &SnapshotInspection, warning: Warning, notification: DataReplaced) -> Self {
        let mut new = Self {
            warning,
            notification,
        };
        if let Some(region) = &inspection.source_region {
            for message in [&mut new.warning.message, &mut new.notification.message] {
                *message = text![
                    "the copies from {region} show this, so send any event in that region: ",
                    &*message
                ];
            }
        }
        new
    }

    fn replaced(inspection: &SnapshotInspection, replacement: &DataReplacement) -> Self {
        let id = &inspection.member_ref.etcd_cluster;
        Self::new(
            inspection,
            replacement.warning(id),
            replacement.notification(id),
        )
    }
}

/// The recovery points of each etcd cluster being verified, updated with the findings so far.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KnownPoints {
    points: BTreeMap<(Option<Region>, EtcdClusterId), Vec<RecoveryPoint>>,
    records: Vec<RecoveryRecord>,
}

impl KnownPoints {
    /// Collects the recovery points of the etcd clusters that these inspections belong to.
    #[must_use]
    pub fn new(observed: &ObservedSnapshots, inspections: &[SnapshotInspection]) -> Self {
        let etcd_clusters: BTreeSet<&EtcdClusterId> = inspections
            .iter()
            .map(|inspection| &inspection.member_ref.etcd_cluster)
            .collect();
        if etcd_clusters.is_empty() {
            return Self::default();
        }
        let mut known = BTreeMap::new();
        let mut add = |region: Option<Region>, history: &ObservedSnapshots| {
            let snapshots = history
                .snapshots
                .iter()
                .filter_map(Snapshot::to_managed)
                .filter(|managed| etcd_clusters.contains(&managed.member_ref.etcd_cluster))
                .collect();
            for (etcd_cluster, points) in group_points(snapshots) {
                known.insert((region.clone(), etcd_cluster), points);
            }
        };
        add(None, observed);
        for (region, copies) in observed.copied_histories() {
            add(Some(region), &copies);
        }
        Self {
            points: known,
            records: observed
                .snapshots
                .iter()
                .flat_map(RecoveryRecord::parse_all)
                .collect(),
        }
    }

    /// Adds the findings for one recovery point, and returns a data replacement if they reveal one.
    /// A known replacement whose time is only refined does not count.
    pub fn add_findings(
        &mut self,
        inspections: &[SnapshotInspection],
        outcomes: &[InspectionOutcome],
        now: Timestamp,
    ) -> Option<NewReplacement> {
        let first = inspections.first()?;
        let before = self.lineage(first, &[])?;
        let before_copy = self.lineage_before_copy(first);
        let points = self.points.get_mut(&first.history())?;
        for (inspection, outcome) in zip_outcomes(inspections, outcomes) {
            if let Some(findings) = outcome.findings() {
                apply_findings(points, inspection, findings, now);
            }
        }
        let after = self.lineage(first, &[])?;
        let before_copy = before_copy.filter(|_| after.is_verified(first.slot));
        self.new_replacement(first, &before, &after)
            .or_else(|| self.new_replacement(first, &before_copy?, &after))
            .or_else(|| new_late_undo(first, &before, &after))
    }

    fn new_replacement(
        &self,
        inspection: &SnapshotInspection,
        before: &Lineage,
        after: &Lineage,
    ) -> Option<NewReplacement> {
        let mut replacement = after.replacement(None)?;
        let known = before.replacement(None);
        if known.is_some_and(|known| replacement.after <= known.after) {
            return None;
        }
        // A node could forge a recovery record, so one may only improve the advice.
        if let Some(informed) = self.lineage(inspection, &self.records)?.replacement(None) {
            replacement = informed;
        }
        // An operator cannot have accepted a replacement that is only now being detected, so any
        // such tag may be forged.
        replacement.is_accepted = false;
        Some(NewReplacement::replaced(inspection, &replacement))
    }

    /// Returns a warning if the point holds a new etcd that is still running, and was not accepted.
    #[must_use]
    pub fn new_etcd_warning(&self, inspection: &SnapshotInspection) -> Option<Warning> {
        let replacement = self
            .lineage(inspection, &self.records)?
            .unaccepted_replacement()?;
        (inspection.slot >= replacement.after)
            .then(|| NewReplacement::replaced(inspection, &replacement).warning)
    }

    /// Returns the lineage from before the inspected copy arrived. Copies arrive in any order, and one
    /// may reveal a replacement even without its verdict.
    fn lineage_before_copy(&self, inspection: &SnapshotInspection) -> Option<Lineage> {
        inspection.source_region.as_ref()?;
        let mut points = self.points.get(&inspection.history())?.clone();
        points.retain(|point| {
            point.slot != inspection.slot || point.snapshots.iter().any(|it| !it.needs_verdict())
        });
        Some(Lineage::without_volumes(&points, LineageSources::default()))
    }

    /// Returns the lineage of the inspected etcd cluster.
    fn lineage(
        &self,
        inspection: &SnapshotInspection,
        records: &[RecoveryRecord],
    ) -> Option<Lineage> {
        let points = self.points.get(&inspection.history())?;
        if inspection.source_region.is_some() {
            return Some(Lineage::without_volumes(points, LineageSources::default()));
        }
        let mut copies = Vec::new();
        for ((region, id), points) in &self.points {
            if let Some(region) = region
                .as_ref()
                .filter(|_| *id == inspection.member_ref.etcd_cluster)
            {
                let (region, points) = (region.clone(), points.clone());
                copies.push(CopiedPoints { region, points });
            }
        }
        let sources = LineageSources::new(&[], records, &copies);
        Some(Lineage::without_volumes(points, sources))
    }
}

/// Returns the late undo, if the findings are the first since.
fn new_late_undo(
    inspection: &SnapshotInspection,
    before: &Lineage,
    after: &Lineage,
) -> Option<NewReplacement> {
    let reported = |lineage: &Lineage| {
        let mut undos = lineage.late_undos();
        undos.retain(|undo| undo.after.is_some());
        undos
    };
    let undo = *reported(after).get(reported(before).len())?;
    let id = &inspection.member_ref.etcd_cluster;
    Some(NewReplacement::new(
        inspection,
        undo.warning(id),
        undo.notification(id)?,
    ))
}

/// Updates the in-memory snapshot with the verdict tag that these findings produce.
fn apply_findings(
    points: &mut [RecoveryPoint],
    inspection: &SnapshotInspection,
    findings: &Findings,
    now: Timestamp,
) {
    let mut snapshots = points.iter_mut().flat_map(|point| &mut point.snapshots);
    let Some(snapshot) = snapshots.find(|snapshot| snapshot.id == inspection.snapshot) else {
        return;
    };
    // EC2's list may lag behind, but a snapshot that was read is complete.
    snapshot.state = SnapshotState::Completed;
    if let Some(verified) = inspection.tag_after_reading(findings, now) {
        snapshot.verified = Some(verified.to_string().into());
    }
}
