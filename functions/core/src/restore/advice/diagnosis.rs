//! States the diagnosis in a plan, with the newer data that the restore would discard.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Text, join};
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::restore::{EtcdState, Highlights};
use etcd_backup_contract::status::Need;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{humanize, text};
use jiff::SignedDuration;

use super::typed_minute::describe_late_start;
use super::{other_history, skipped};
use crate::model::restores::joint::other_undo_events;

use crate::model::catalog::{DataNeed, LiveData};
use crate::model::ec2::commands;
use crate::model::ec2::ids::VolumeId;
use crate::model::lineage::Branch;
use crate::model::members::diagnosis::{EtcdClusterDiagnosis, Treatment};
use crate::model::members::untagged::retag_advice;
use crate::model::raft::quorum;
use crate::model::recovery::finished::last_finished_recovery;
use crate::model::restores::finished::{finished_restores, trusted_volumes};
use crate::model::restores::volumes::old_volumes;
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::situation::Situation;

/// How long every plan mentions that a restore can be undone.
const RECENT_RESTORE: SignedDuration = SignedDuration::from_hours(24);

pub(super) fn describe(situation: &Situation<'_>, selection: &RestoreSelection<'_>) -> Highlights {
    let mut highlights = Highlights {
        late_start: describe_late_start(situation, selection),
        newer: skipped::newer(situation, selection),
        skipped: skipped::describe(situation, selection),
        other_history: other_history::describe(situation),
        unverified: situation
            .diagnosis
            .iter()
            .flat_map(unverified_volumes)
            .collect(),
        ..Highlights::default()
    };
    // Without volumes or recovery points, or in a failover, there is nothing to diagnose.
    let Some(own) = situation
        .diagnosis
        .as_ref()
        .filter(|own| !own.health.names().is_empty() && !situation.is_failover())
    else {
        return highlights;
    };
    highlights.state = Some(match own.state() {
        // No member has failed after a wipe, but that is not what the operator needs to know.
        EtcdState::NoFailedMember if situation.catalog().live_data == LiveData::Replaced => {
            EtcdState::Diagnosed(Need::Compare.into())
        }
        state => state,
    });
    highlights.is_repairable = !situation.repair_steps().is_empty();
    // The groups were checked, even if `replace` excuses the stopped ones.
    let mut health = own.health.clone();
    health.signals.groups = situation.observed.groups.as_deref();
    let missing = health.missing_evidence().join(", ");
    highlights.not_checked = Some(format!("Not checked: {missing}."));
    highlights
}

/// A member may have joined on such a volume before the others were lost.
fn unverified_volumes(diagnosis: &EtcdClusterDiagnosis<'_>) -> Vec<String> {
    let health = diagnosis.health;
    if health
        .warning()
        .is_none_or(|it| it.kind != WarningType::VolumesUnread)
    {
        return Vec::new();
    }
    health
        .unverified
        .values()
        .map(|it| it.id.to_string())
        .collect()
}

/// Returns the cluster-wide finding, and warnings about volumes with newer data. A summary quotes
/// the first step of each `WritesLost` warning.
pub(super) fn warnings(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Vec<Warning> {
    let Some(diagnosis) = &situation.diagnosis else {
        return Vec::new();
    };
    // Until `replace` is set, the suggestion asks about a survivor.
    let can_rebuild = !diagnosis.health.rebuild_sources().is_empty();
    let is_asked = can_rebuild && !situation.request.replace && !situation.is_failover();
    let mut warnings = Vec::from_iter(diagnosis.health.warning());
    for advice in untagged_volumes(situation)
        .into_iter()
        .chain(surviving_volumes(diagnosis).filter(|_| !is_asked))
        .chain(retired_volumes(situation, selection))
    {
        warnings.push(
            diagnosis
                .health
                .etcd_cluster
                .warning(WarningType::WritesLost, Text::from_steps(advice)),
        );
    }
    warnings
}

/// Returns the finding and the remedy for each volume that has only lost its tags.
pub(super) fn untagged_volumes(situation: &Situation<'_>) -> Vec<[Text; 2]> {
    let Some(EtcdClusterDiagnosis { health, .. }) = &situation.diagnosis else {
        return Vec::new();
    };
    let mut found = Vec::new();
    let own = &situation.evidence.own;
    let records = &situation.evidence.snapshots.recoveries;
    for last in health.last_volumes(&own.points, &own.catalog.lineage, records) {
        let points = own.points.iter().chain(own.catalog.copied_points());
        let volume = last.find(&situation.observed.untagged_volumes, points);
        let last = last.snapshot;
        if let Some(volume) = volume
            && let Some(snapshot) = situation
                .listed
                .iter()
                .find(|snapshot| snapshot.id == last.id)
            && !health.is_untagged_on_purpose(
                &last.member_ref.member,
                volume,
                &situation.evidence.own.points,
            )
        {
            found.extend(retag_advice(
                volume,
                &last.member_ref,
                snapshot,
                &situation.observed.volumes,
            ));
        }
    }
    found
}

fn surviving_volumes(diagnosis: &EtcdClusterDiagnosis<'_>) -> Option<[Text; 2]> {
    if diagnosis.treatment != Some(Treatment::Rebuild) {
        return None;
    }
    let health = diagnosis.health;
    let survivors = health.survivors();
    let surviving = health
        .member_list
        .volumes
        .iter()
        .filter(|(member, _)| survivors.contains(member));
    let volumes = join(surviving.map(|(_, volume)| &volume.id));
    let members = humanize::members(&survivors);
    Some([
        text![
            "this discards the probably newer data of ",
            Text::subject(format!(
                "{members} of {} ({volumes})",
                health.etcd_cluster.name
            )),
            ", which `recover` can keep with etcd 3"
        ],
        text![
            "To recover, ",
            commands::recover(&health.etcd_cluster.cluster)
        ],
    ])
}

/// Offers to undo the last restore, whose old volumes have more of the earlier writes than any
/// recovery point. That matters to an operator who has just gone back too far, or who now asks for
/// data from before that restore.
fn retired_volumes(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Option<[Text; 2]> {
    let (own, snapshots) = (&situation.evidence.own, &situation.evidence.snapshots);
    let id = &own.health.etcd_cluster;
    let volumes = trusted_volumes(&situation.observed.volumes, &snapshots.trusted);
    let restore = finished_restores(id, &volumes).into_iter().next()?;
    let retired_at = restore.retired_at;
    let is_recent = situation.now.duration_since(retired_at.time()) < RECENT_RESTORE;
    if !is_recent && selection.data_time()? > retired_at.time() {
        return None;
    }

    // The old volumes must have the data that the operator restored, or a later state of it.
    let restored = restore.undo.volumes.as_ref()?;
    let old = old_volumes(restored, &volumes);
    let old: BTreeSet<&VolumeId> = old.iter().collect();
    let mut newest_first = own.points.iter();
    let last = newest_first.find(|point| !point.source_volumes().is_disjoint(&old))?;
    let is_intact = own.catalog.point(last.slot)?.need != DataNeed::Corrupt;
    let branch = own.catalog.lineage.branch(Some(last.slot.time()));
    // The volumes that a failback has replaced are stale, however late they were retired.
    let copy = |branch: &Branch<'_>| branch.restored_copy().map(|copy| copy.slot);
    if old.len() < quorum(own.health.names().len())
        || copy(&branch) != copy(&own.catalog.lineage.branch(None))
        || !is_intact
        || !branch.continuity(last.slot).is_wanted()
    {
        return None;
    }
    let recovery = last_finished_recovery(&snapshots.recoveries, id, &volumes);
    let undo = if recovery.is_some_and(|recovery| recovery.id == restore.id) {
        let undo = Recover {
            undo: true,
            ..commands::recover(&id.cluster)
        };
        text!["To do that, ", undo]
    } else {
        // A member that was replaced since would have two volumes.
        let current = own.health.member_list.volumes.iter();
        let mut added: Vec<&VolumeId> = current.map(|(_, volume)| &volume.id).collect();
        added.retain(|id| restored.values().all(|it| it != id.as_str()));
        let mut undo = text!["To do that, stop the control-plane nodes"];
        if !added.is_empty() {
            undo.push(text![", remove the tags of ", join(added), ","]);
        }
        let listed = &situation.observed.volumes;
        let others = other_undo_events(id, &restore.id, listed, &snapshots.trusted);
        text![
            undo,
            " and ",
            Remedy::send(restore.undo.clone().with_parts(others))
        ]
    };
    Some([
        text![
            "undoing the last restore would bring back writes up to ",
            retired_at.readable()
        ],
        text!["It would discard the writes since. ", undo],
    ])
}
