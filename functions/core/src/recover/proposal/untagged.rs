//! Refuses a recovery if a volume has only lost its tags.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};

use super::outcome::ProposalError;
use super::target::{RecoveryTarget, read_replacement_snapshot};
use crate::model::ec2::volume::Volume;
use crate::model::members::untagged::retag_advice;
use crate::model::snapshot::ManagedSnapshot;
use crate::recover::observed::ObservedCluster;

/// Returns a refusal for each member whose data volume still exists but has lost its tags.
pub(super) fn refusals(
    RecoveryTarget { points, members }: &RecoveryTarget<'_>,
) -> Result<Vec<Refusal>, ProposalError> {
    let mut refusals = Vec::new();
    let observed = points.observed;
    let copies = points.copies();
    for last in members.last_volumes(&points.all, points.lineage(), &observed.records()) {
        let snapshot = last.snapshot;
        let copied_points = copies.iter().flat_map(|copies| &copies.points);
        let saved = points.all.iter().chain(copied_points);
        if let Some(volume) = last.find(&observed.volumes, saved)
            && let Some(refusal) = untagged_volume_refusal(observed, volume, snapshot)
        {
            // Read the volume's last snapshot again. An earlier run may have found it damaged, but
            // that run's findings are not available here.
            if let Some(last) = points
                .all
                .iter()
                .find(|point| point.source_volumes().contains(&volume.id))
            {
                points.read_unless_archived(last)?;
            }
            read_replacement_snapshot(points.observed, volume)?;
            if !members.is_untagged_on_purpose(&snapshot.member_ref.member, volume, &points.all) {
                refusals.push(refusal);
            }
        }
    }
    Ok(refusals)
}

/// Returns a refusal if the volume has only lost the tags that the snapshot records.
pub(in crate::recover) fn untagged_volume_refusal(
    observed: &ObservedCluster,
    volume: &Volume,
    snapshot: &ManagedSnapshot,
) -> Option<Refusal> {
    let advice = retag_advice(
        volume,
        &snapshot.member_ref,
        observed.snapshot(&snapshot.id)?,
        &observed.volumes,
    )?;
    Some(Refusal::new(
        RefusalKind::NothingLost,
        Text::join(advice, ". "),
    ))
}
