//! Decides which etcd clusters a new recovery restores.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, join};
use etcd_backup_contract::backup;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::restore::Mode;
use etcd_backup_contract::warning::Warning;
use etcd_backup_contract::{links, text};

use super::ambiguous_data::{ensure_live_data_not_replaced, replaced_data_warning};
use super::outcome::{ProposalError, refuse_if_any};
use super::proposer::Proposer;
use super::target::RecoveryTarget;
use super::unhealthy::refuse_if_unhealthy;
use super::untagged;
use crate::model::ec2::commands;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::ec2::ids::MemberRef;
use crate::model::inventory::missing::ClusterRemains;
use crate::model::kops::zone_outage::ZoneOutage;
use crate::model::kops::zone_outage::limit_to_members;
use crate::model::members::{QuorumState, would_not_survive_restart};
use crate::model::raft::quorum;
use crate::model::volume_plan::last_backups::LastBackups;
use crate::recover::points::{MAIN, PointCatalog};

/// Assesses every etcd cluster that the cluster still has.
pub(super) fn assess_all<'a>(
    proposer: &Proposer<'a>,
) -> Result<Vec<RecoveryTarget<'a>>, ProposalError> {
    etcd_clusters(proposer)?
        .into_iter()
        .map(|points| RecoveryTarget::assess(proposer, points))
        .collect()
}

/// The etcd clusters affected by a new recovery.
pub(super) struct SelectedTargets<'a> {
    /// The etcd clusters to restore. Never empty.
    pub restored: Vec<RecoveryTarget<'a>>,
    /// The etcd clusters that are not restored and cannot start on the new nodes.
    pub unrestored: Vec<RecoveryTarget<'a>>,
    /// A warning for each etcd cluster that is not restored, although its data was replaced.
    pub replaced: Vec<Warning>,
}

/// Selects the etcd clusters to restore. Without `--replace`, these are only the ones that have
/// lost quorum.
pub(super) fn select_targets<'a>(
    proposer: &Proposer<'a>,
) -> Result<SelectedTargets<'a>, ProposalError> {
    let request = proposer.request;
    let all = etcd_clusters(proposer)?;
    // Check for an outage first: a member in a failed zone is unavailable although it still has its
    // volume.
    if let Some(outage) = zone_outages(proposer).first() {
        return Err(outage_refusal(proposer, outage, &all).into());
    }

    let mut restored = Vec::new();
    let mut intact = Vec::new();
    let mut unrestored = Vec::new();
    let mut replaced = Vec::new();
    for points in all {
        let target = RecoveryTarget::assess(proposer, points)?;
        let (id, undos) = (
            &target.points.etcd_cluster,
            target.points.lineage().late_undos(),
        );
        replaced.extend(undos.iter().map(|undo| undo.warning(id)));
        let is_requested = request.applies_to(target.points.name());
        if is_requested && (request.replace || target.is_lost(request)) {
            restored.push(target);
            continue;
        }
        replaced.extend(replaced_data_warning(&target));
        if is_requested {
            intact.push(target);
        } else if target.members.needs_recovery() || would_not_survive_restart(&target.members) {
            unrestored.push(target);
        }
    }

    // Look for volumes that have only lost their tags. If there is nothing to restore, check the
    // intact etcd clusters instead, because an untagged volume is then a likely cause of the
    // operator's problem.
    let to_check = if restored.is_empty() {
        &intact
    } else {
        &restored
    };
    let mut only_untagged = Vec::new();
    for target in to_check {
        only_untagged.extend(untagged::refusals(target)?);
    }
    refuse_if_any(only_untagged)?;

    let requests_intact_cluster = !request.etcd_clusters.is_empty() && !intact.is_empty();
    if restored.is_empty() || requests_intact_cluster {
        // After a wipe, a repair would only keep the new etcd.
        if let Some(wiped) = intact.iter().find(|it| replaced_data_warning(it).is_some()) {
            ensure_live_data_not_replaced(proposer, wiped)?;
        }
        refuse_if_unhealthy(proposer, &intact)?;
        return Err(nothing_lost_refusal(proposer, &intact)?.into());
    }
    for damaged in intact
        .into_iter()
        .filter(|target| would_not_survive_restart(&target.members))
    {
        if request.wants_newest_data() {
            return Err(unsafe_restart_refusal(&damaged, &restored).into());
        }
        unrestored.push(damaged);
    }
    Ok(SelectedTargets {
        restored,
        unrestored,
        replaced,
    })
}

/// Builds the refusal for a recovery that would permanently stop another, damaged etcd cluster. The
/// operator can override it by listing the etcd clusters to restore.
fn unsafe_restart_refusal(
    damaged: &RecoveryTarget<'_>,
    restored: &[RecoveryTarget<'_>],
) -> Refusal {
    let names: Vec<&str> = restored
        .iter()
        .map(|target| target.points.name().as_str())
        .collect();
    let explicit_command = Recover {
        etcd_cluster: Some(names.join(",")),
        ..commands::recover(&damaged.points.etcd_cluster.cluster)
    };
    let message = text![
        damaged.members.restart_risk_message(),
        ". To continue anyway, ",
        explicit_command
    ];
    Refusal::new(RefusalKind::WritesAtRisk, message)
}

/// Returns the recovery points of each etcd cluster, skipping etcd clusters that were removed long
/// ago.
fn etcd_clusters<'a>(proposer: &Proposer<'a>) -> Result<Vec<PointCatalog<'a>>, Refusal> {
    let names = proposer.observed.etcd_clusters();
    refuse_unknown_names(proposer, &names)?;
    let mut all: Vec<PointCatalog<'a>> = names.iter().map(|name| proposer.points(name)).collect();

    let points = all
        .iter()
        .map(|points| (&points.etcd_cluster, &points.all[..]));
    let remains = ClusterRemains::new(
        points,
        &proposer.observed.volumes,
        &proposer.records,
        proposer.now,
    );
    all.retain(|points| {
        let last_backup = points.all.first().map(|point| point.slot.time());
        !remains.was_removed(&points.etcd_cluster, last_backup)
            || proposer.request.etcd_clusters.contains(points.name())
    });
    Ok(all)
}

/// Refuses a request for an etcd cluster that is not in `known`.
fn refuse_unknown_names(
    proposer: &Proposer<'_>,
    known: &BTreeSet<EtcdCluster>,
) -> Result<(), Refusal> {
    let request = proposer.request;
    let cluster = &proposer.observed.cluster;
    let refusal = |message| Refusal::new(RefusalKind::NoSuchRecoveryPoint, message);
    if known.is_empty() {
        return Err(refusal(text![
            "{cluster} has no etcd volumes and no recovery points in this account and region"
        ]));
    }
    let means_main = request.replace && request.etcd_clusters.is_empty();
    let lacks_main = !known.iter().any(|name| name.as_str() == MAIN);
    if (means_main && lacks_main) || !request.etcd_clusters.is_subset(known) {
        let known = join(known);
        return Err(refusal(text![
            "{cluster} has only the etcd clusters {known}"
        ]));
    }
    Ok(())
}

/// Builds the refusal for etcd clusters that still have quorum, with suggested alternatives.
fn nothing_lost_refusal(
    proposer: &Proposer<'_>,
    intact: &[RecoveryTarget<'_>],
) -> Result<Refusal, ProposalError> {
    let request = proposer.request;
    let cluster = &proposer.observed.cluster;
    // All volumes exist, but they may be blank replacements running a new etcd.
    for target in intact {
        ensure_live_data_not_replaced(proposer, target)?;
    }

    let mut roll_back = Recover {
        at: request.typed_time(),
        replace: true,
        ..commands::recover(cluster)
    };
    if !request.etcd_clusters.is_empty() {
        let named: Vec<&str> = request
            .etcd_clusters
            .iter()
            .map(EtcdCluster::as_str)
            .collect();
        roll_back.etcd_cluster = Some(named.join(","));
    }
    let names = join(intact.iter().map(|target| target.points.name()));
    let message = text![
        "{cluster} has all volumes of {names}. To roll etcd back, ",
        roll_back
    ];
    if request.at.is_some() {
        return Ok(Refusal::new(RefusalKind::NothingLost, message));
    }
    // Also suggest a new recovery point, so that `recover` can find out which members are damaged.
    // A rollback would discard the data of intact members as well as that of damaged members.
    let backup_event = backup::Event {
        cluster: Some(cluster.to_string()),
        ..backup::Event::default()
    };
    let message = text![
        message,
        ". If etcd is down, `recover` first needs a new recovery point to check for damage. To \
         create one, ",
        Remedy::send(backup_event)
    ];
    Ok(Refusal::new(RefusalKind::NothingLost, message))
}

/// Returns the zone outages that refuse this request.
fn zone_outages<'a>(proposer: &Proposer<'a>) -> Vec<ZoneOutage<'a>> {
    let Proposer {
        observed, request, ..
    } = *proposer;
    let is_new_plan = request.id.is_none() && !request.is_check;
    if is_new_plan && !request.wants_newest_data() {
        let checks = &observed.status_checks;
        return ZoneOutage::find_for_rollback(&observed.cluster, &observed.volumes, checks);
    }
    observed.zone_outages()
}

/// Builds the refusal for a suspected zone outage. It suggests a manual restore without the zone.
fn outage_refusal(
    proposer: &Proposer<'_>,
    outage: &ZoneOutage<'_>,
    all: &[PointCatalog<'_>],
) -> Refusal {
    let has_quorum = |points: &PointCatalog<'_>| {
        proposer.observed.assess_members(points.name()).quorum() == QuorumState::Available
    };
    let verdict = if proposer.request.wants_newest_data() && all.iter().all(has_quorum) {
        "etcd still has quorum, so do not restore. "
    } else {
        ""
    };
    let mut message = text![
        verdict,
        outage.message(),
        ". If the zone is down, read ",
        links::ZONE_LOST
    ];
    let plans = all
        .iter()
        .filter_map(|it| plan_without_outage(proposer, it));
    if let Some(plan) = Event::join(plans) {
        message.push(text![
            ". To restore without that zone, ",
            Remedy::send(plan)
        ]);
    }
    if outage.failed_call.is_some() {
        let plans = all.iter().filter_map(|points| {
            Some(Event {
                allow_impaired_zone: Some(true),
                ..manual_plan(proposer, points)?
            })
        });
        if let Some(plan) = Event::join(plans) {
            message.push(text![". If you know that it is up, ", Remedy::send(plan)]);
        }
    }
    Refusal::new(RefusalKind::ZoneImpaired, message)
}

/// Returns the request as a manual plan, unless it does not restore this etcd cluster.
fn manual_plan(proposer: &Proposer<'_>, points: &PointCatalog<'_>) -> Option<Event> {
    let request = proposer.request;
    let health = proposer.observed.assess_members(points.name());
    // Members that are only stopped or unreachable come back with their data.
    let is_needed = !request.wants_newest_data() || health.needs_recovery();
    if !request.applies_to(points.name()) || !is_needed {
        return None;
    }
    Some(Event {
        at: request.typed_time(),
        replace: request.replace.then_some(true),
        kms_key: request.kms_key.clone(),
        initialization_rate: request.initialization_rate,
        ..points.etcd_cluster.event(Mode::Plan)
    })
}

/// Limits the manual plan to the members outside the failed zones, if they are a quorum.
fn plan_without_outage(proposer: &Proposer<'_>, points: &PointCatalog<'_>) -> Option<Event> {
    let observed = proposer.observed;
    let plan = manual_plan(proposer, points)?;
    let outages = zone_outages(proposer);
    let backups = LastBackups::from_points(&points.all);
    let mut members = observed.assess_members(points.name()).names();
    let needed = quorum(members.len());
    members.retain(|member| {
        let member_ref = MemberRef {
            etcd_cluster: points.etcd_cluster.clone(),
            member: member.clone(),
        };
        let zone = backups.current_zone(&member_ref, &observed.volumes);
        outages.iter().all(|it| Some(&it.volume.zone) != zone)
    });
    (members.len() >= needed).then(|| limit_to_members(plan, &members))
}
