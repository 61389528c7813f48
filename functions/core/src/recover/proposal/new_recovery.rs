//! Makes the record of a new recovery: from which snapshots it restores each etcd cluster.

use std::collections::BTreeMap;

use super::anchor::anchored;
use super::by_hand::restore_by_hand;
use super::other_data::{refuse_if_data_were_discarded, refuse_if_data_were_replaced};
use super::proposed::{NoProposal, Proposed};
use super::proposer::Proposer;
use super::readiness::{Draft, check_readiness};
use super::targets::{Target, Targets, targets};
use crate::contract::advice::join;
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::history;
use crate::model::recovery::record::{
    Intent, MemberIntent, Milestone, Record, RestoredEtcdCluster,
};
use crate::model::restore_marks::parking::TagChange;
use crate::model::snapshot::OurSnapshot;
use crate::recover::action::Call;
use crate::recover::nodes::sizes_to_record;
use crate::recover::restoration::{Checked, Restoration};
use crate::text;

/// What a new recovery would do with one etcd cluster.
struct Planned {
    restored: RestoredEtcdCluster,
    warnings: Vec<Warning>,
    /// The retirement of one old volume, to ask EC2 about.
    retirement: Option<TagChange>,
}

/// Proposes a recovery that has no record yet.
pub(super) fn new_recovery(proposer: &Proposer<'_>) -> Result<Proposed, NoProposal> {
    let Proposer {
        observed,
        request,
        records,
        now,
        ..
    } = proposer;
    let Targets {
        restored,
        left_lost,
    } = targets(proposer)?;

    let mut etcd = BTreeMap::new();
    let mut warnings = Vec::new();
    let mut asked = Vec::new();
    for target in &restored {
        let planned = plan(proposer, target)?;
        etcd.insert(target.points.name().clone(), planned.restored);
        warnings.extend(planned.warnings);
        asked.extend(planned.retirement.map(Call::Retag));
    }
    for Target { points, .. } in &left_lost {
        let message = format!(
            "{} has lost its quorum too, and is not restored now",
            points.name()
        );
        warnings.push(points.etcd_cluster.warning(WarningType::NotFound, message));
    }

    let intent = Intent {
        replace: request.replace,
        at: request.at,
        rate: request.initialization_rate,
        etcd,
        sizes: sizes_to_record(observed, history::last(records)),
    };
    let record = anchored(proposer, intent)?;

    // The open records are ended first. Of two open ones the earlier would win, and this one would
    // be given up.
    let mut begin = Vec::new();
    for other in records.iter().filter(|other| !other.has(Milestone::Ended)) {
        begin.push(Call::Record(other.milestone_tags(Milestone::Ended, *now)));
    }
    begin.push(Call::Record(record.intent_tags()));
    check_readiness(
        proposer,
        Draft {
            record,
            asked,
            begin,
            warnings,
        },
    )
}

/// Chooses the point of one etcd cluster, and checks that it can be restored.
fn plan(proposer: &Proposer<'_>, target: &Target<'_>) -> Result<Planned, NoProposal> {
    let request = proposer.request;
    let Target { points, loss } = target;
    let point = points.choose(request)?;
    if request.at.is_none() {
        refuse_if_data_were_replaced(points, point)?;
        refuse_if_data_were_discarded(proposer, points, point)?;
    }
    let checked = check_restoration(proposer, &points.etcd_cluster, point.slot)?;

    let mut warnings = Vec::new();
    warnings.extend(points.warning_of_newer_points(point, request.at)?);
    warnings.extend(points.warnings_of_findings(point, proposer.now));
    warnings.extend(checked.warnings);

    let mut members = BTreeMap::new();
    for member in checked.members {
        members.insert(
            member.member,
            MemberIntent {
                snapshot: member.snapshot,
                stage: member.stage,
                old: member.old,
            },
        );
    }
    let survivors = if loss.has_lost_quorum() {
        Some(loss.with_data.clone())
    } else {
        None
    };
    if let Some(survivors) = &survivors
        && !survivors.is_empty()
    {
        warnings.push(warning_of_survivors(&points.etcd_cluster, point, survivors));
    }
    let restored = RestoredEtcdCluster {
        point: point.slot.time(),
        survivors,
        size: checked.size,
        members,
    };
    Ok(Planned {
        restored,
        warnings,
        retirement: checked.retirement,
    })
}

/// Only a new snapshot can show what a survivor has now, and none is taken before the operator has
/// confirmed. The point shows how far each survivor had come then.
fn warning_of_survivors(
    etcd_cluster: &EtcdClusterId,
    point: &RecoveryPoint,
    survivors: &[VolumeId],
) -> Warning {
    let mut message = format!(
        "{} may still have newer data than the recovery point, on {}. The recovery saves those \
         data in a snapshot, but does not restore them",
        etcd_cluster.name,
        join(survivors)
    );
    let revision = |snapshot: &OurSnapshot| snapshot.position()?.revision;
    let highest = point.chosen().into_values().filter_map(revision).max();
    for (member, snapshot) in point.chosen() {
        if survivors.contains(&snapshot.volume.id)
            && let (Some(own), Some(highest)) = (revision(snapshot), highest)
            && own < highest
        {
            message = format!(
                "{message}. In the point, member {member} was at revision {own} of {highest}, so \
                 it has newer data only if it has caught up since"
            );
        }
    }
    etcd_cluster.warning(WarningType::WritesLost, message)
}

/// Refuses what a restore by hand would be refused for too.
fn check_restoration(
    proposer: &Proposer<'_>,
    etcd_cluster: &EtcdClusterId,
    slot: Slot,
) -> Result<Checked, Refusal> {
    let observed = proposer.observed;
    let mut volumes = observed.volumes.clone();
    volumes.retain(|volume| !is_left_by_a_recovery(volume, &proposer.records));
    let restoration = Restoration {
        id: proposer.id,
        etcd_cluster,
        slot,
        volumes: &volumes,
        snapshots: &proposer.snapshots,
        encryption: observed.encryption.as_ref(),
        settings: &proposer.settings.restore,
    };
    let checked = restoration.check(proposer.now)?;
    let Some(refusal) = Refusal::all(&checked.refusals) else {
        return Ok(checked);
    };
    // That refusal already says how to finish or undo the other restore.
    if refusal.kind == RefusalKind::RestoreInProgress {
        return Err(refusal);
    }
    let instead = text![
        "`recover` has no such flags, only `plan` has. ",
        restore_by_hand(etcd_cluster, Some(slot))
    ];
    Err(refusal.and(Some(instead)))
}

/// Whether an earlier recovery has made the volume, and no member finds it. It is no obstacle,
/// because the new recovery withdraws it.
fn is_left_by_a_recovery(volume: &Volume, records: &[Record]) -> bool {
    let Some((_, made)) = volume.waits_for() else {
        return false;
    };
    let has_etcd_tag = tags::etcd_tags(&volume.tags).next().is_some();
    !has_etcd_tag
        && records
            .iter()
            .any(|record| record.id.as_str() == made.restore)
}
