//! Plans a replacement. Planning creates nothing except temporary snapshots.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Remedy, field_error, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::{field, text};
use jiff::Timestamp;

use super::backups::MemberBackups;
use super::checks::{check_no_restore, check_stores, check_zones};
use super::evidence::{Check, Evidence, Sampler};
use super::plan::{LostMember, MemberVolume, ReplacementPlan, ReplacementRequest, member_ref};
use super::refusal::{not_replaceable, protokube_refusal};
use crate::model::catalog::LiveData;
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdCluster, Member, VolumeId};
use crate::model::raft::verdict::common_layout;
use crate::model::snapshot::ManagedSnapshot;
use crate::recover::action::{AwsCall, PhaseAction, RecoveryAction, RecoveryPhase, StepStatus};
use crate::recover::observed::{ObservedCluster, RecoverySettings};
use crate::recover::points::MAIN;
use crate::recover::points::PointCatalog;
use crate::recover::temp_snapshots;

/// The result of planning, unless the request is refused.
#[derive(Debug)]
pub enum ReplacementProposal {
    /// The plan to confirm, and the calls with which to check that AWS permits it.
    Ready(ReplacementPlan, Vec<AwsCall>),
    /// The member has joined on this plan's blank volumes, so only the closing steps remain.
    Joined(ReplacementPlan),
}

/// Runs the checks that need no temporary snapshots.
pub fn check_cluster(
    observed: &ObservedCluster,
    request: &ReplacementRequest,
) -> Result<(), Refusal> {
    check_no_restore(observed)?;
    let (cluster, member) = (&observed.cluster, &request.member);
    let live = observed.live_etcd_clusters();
    if !live.iter().any(|name| name.as_str() == MAIN) {
        let message = text!["{MAIN} of {cluster} has no volumes, so there is no quorum to join"];
        return Err(Refusal::new(RefusalKind::QuorumAtRisk, message));
    }
    if let Some(unknown) = request.etcd_clusters.difference(&live).next() {
        let reason = format!("`{unknown}` has no volumes; specify one of {}", join(&live));
        return Err(Refusal::invalid(field_error(
            field!(recover.etcd_cluster),
            reason,
        )));
    }
    if candidates(observed, request).is_empty() {
        let members: BTreeSet<Member> = live
            .iter()
            .flat_map(|name| observed.member_list(name).members)
            .collect();
        let reason = format!(
            "there is no member `{member}`; {cluster} has {}",
            join(&members)
        );
        return Err(Refusal::invalid(field_error(
            field!(recover.replace_member),
            reason,
        )));
    }
    check_zones(observed)?;
    // Without etcd-manager there is no store, so the store's refusal would mislead.
    let managed = observed.snapshots.trusted().iter();
    let last_verified = managed
        .filter(|snapshot| snapshot.position().is_some())
        .max_by_key(|snapshot| snapshot.started);
    if common_layout(last_verified.map(ManagedSnapshot::verification_for_display))
        == Some(Layout::Protokube)
    {
        return Err(protokube_refusal());
    }
    check_stores(observed)
}

/// Returns the requested etcd clusters that have this member.
fn candidates(observed: &ObservedCluster, request: &ReplacementRequest) -> BTreeSet<EtcdCluster> {
    let mut names = observed.live_etcd_clusters();
    names.retain(|name| {
        let is_requested = request.etcd_clusters.is_empty() || request.etcd_clusters.contains(name);
        is_requested && observed.member_list(name).members.contains(&request.member)
    });
    names
}

/// Decides the next action in taking and reading the snapshots that [`propose`] needs.
#[must_use]
pub fn next_planning_action(
    observed: &ObservedCluster,
    request: &ReplacementRequest,
    settings: &RecoverySettings,
    now: Timestamp,
) -> PhaseAction {
    PhaseAction {
        phase: RecoveryPhase::InspectMembers,
        action: gather_evidence(observed, request, settings, now)
            .err()
            .unwrap_or(RecoveryAction::Done),
    }
}

fn gather_evidence<'a>(
    observed: &'a ObservedCluster,
    request: &'a ReplacementRequest,
    settings: &'a RecoverySettings,
    now: Timestamp,
) -> StepStatus<Evidence<'a>> {
    let names = observed.live_etcd_clusters();
    let sampler = Sampler {
        observed,
        settings,
        member: &request.member,
        check: Check::Plan,
        run_started: None,
        volumes: names
            .iter()
            .flat_map(|name| observed.member_volumes(name))
            .collect(),
        now,
    };
    let evidence = sampler.deep_evidence()?;
    for name in candidates(observed, request) {
        let backups = MemberBackups::new(observed, member_ref(observed, &name, &request.member));
        temp_snapshots::read(observed, backups.next_backup_to_read())?;
    }
    Ok(evidence)
}

/// Plans the replacement.
pub fn propose(
    observed: &ObservedCluster,
    request: &ReplacementRequest,
    settings: &RecoverySettings,
    now: Timestamp,
) -> Result<ReplacementProposal, Refusal> {
    check_cluster(observed, request)?;
    let evidence = if request.dry_run {
        None
    } else {
        Some(
            gather_evidence(observed, request, settings, now).map_err(|_| {
                let message = text![
                    "volumes or temporary snapshots changed during planning; ",
                    Remedy::again()
                ];
                Refusal::new(RefusalKind::PlanChanged, message)
            })?,
        )
    };

    let member = &request.member;
    let mut lost = BTreeMap::new();
    for name in candidates(observed, request) {
        let backups = MemberBackups::new(observed, member_ref(observed, &name, member));
        if let Some(loss) = backups.find_loss(evidence.as_ref(), now)? {
            lost.insert(name, loss);
        }
    }
    if lost.is_empty() {
        for name in candidates(observed, request) {
            check_data_continues(observed, &name, now)?;
        }
        if let Some(evidence) = &evidence
            && let Some(plan) = finished_plan(observed, request, evidence, now)
        {
            return Ok(ReplacementProposal::Joined(plan));
        }
        let message = text![
            "member {member} is not lost: it has its volumes, and either keeps up with the others \
             or can start from them"
        ];
        return Err(Refusal::new(RefusalKind::NothingLost, message));
    }
    let mut peers = BTreeMap::new();
    for name in observed.live_etcd_clusters() {
        let volumes = peer_volumes(observed, &name, lost.contains_key(&name).then_some(member))?;
        peers.insert(name, volumes);
    }
    let mut plan = ReplacementPlan {
        member: member.clone(),
        lost,
        node: None,
        peers,
    };
    plan.node = plan.find_node(observed)?;
    if plan.node_to_terminate(observed).is_none() {
        plan.node = None;
    }
    plan.check_node(observed)?;

    let missing = plan.missing_volumes(observed, settings)?.into_iter();
    let mut calls: Vec<AwsCall> = missing
        .map(|new| AwsCall::CreateBlankVolume(Box::new(new)))
        .collect();
    calls.extend(
        plan.retirements(observed, now)?
            .into_iter()
            .map(AwsCall::Retag),
    );
    calls.extend(plan.node.clone().map(AwsCall::Terminate));
    if let Some(evidence) = &evidence {
        plan.check_etcd(observed, evidence)?;
        // Without calls, the plan only waits for a member that may already be joining.
        if !calls.is_empty() {
            plan.check_membership(observed, evidence)?;
        }
    }
    Ok(ReplacementProposal::Ready(plan, calls))
}

/// Refuses to report a member as working if its whole etcd is a new one. The operator would then be
/// told to delete the volume that has the real data.
fn check_data_continues(
    observed: &ObservedCluster,
    name: &EtcdCluster,
    now: Timestamp,
) -> Result<(), Refusal> {
    let points = PointCatalog::new(observed, &observed.snapshots_with_verdicts(), name);
    if points.data(now).live_data == LiveData::Continues {
        return Ok(());
    }
    let id = &points.etcd_cluster;
    Err(not_replaceable(text![
        "the volumes of {id} may hold an empty etcd, and not the data of its backups. Do not delete \
         any old volume. To see the options, ",
        commands::recover(&id.cluster)
    ]))
}

/// Describes a recent replacement whose member now works in every requested etcd cluster.
fn finished_plan(
    observed: &ObservedCluster,
    request: &ReplacementRequest,
    evidence: &Evidence<'_>,
    now: Timestamp,
) -> Option<ReplacementPlan> {
    let mut lost = BTreeMap::new();
    for name in candidates(observed, request) {
        let backups = MemberBackups::new(observed, member_ref(observed, &name, &request.member));
        if !backups.is_working(evidence, now)
            || observed.assess_members(&name).confirmed_outage.is_some()
        {
            return None;
        }
        if let Some(blank) = backups.recent_blank_volume(now) {
            let volume = MemberVolume::Blank(blank.id.clone());
            lost.insert(
                name,
                LostMember {
                    volume,
                    old_id: None,
                },
            );
        }
    }
    (!lost.is_empty()).then(|| ReplacementPlan {
        member: request.member.clone(),
        lost,
        node: None,
        peers: BTreeMap::new(),
    })
}

/// Returns the etcd cluster's usable volumes, apart from those of the `lost` member. If there is
/// such a member, every other one must have exactly one.
fn peer_volumes(
    observed: &ObservedCluster,
    name: &EtcdCluster,
    lost: Option<&Member>,
) -> Result<BTreeSet<VolumeId>, Refusal> {
    let mut current = observed.member_list(name);
    current
        .volumes
        .retain(|(member, volume)| Some(member) != lost && volume.state.can_be_snapshotted());
    if let Some(lost) = lost {
        for other in current.members.iter().filter(|other| *other != lost) {
            let count = current
                .volumes
                .iter()
                .filter(|(member, _)| member == other)
                .count();
            if count != 1 {
                return Err(not_replaceable(text![
                    "member {other} of {name} has {count} usable volumes, and etcd-manager replaces \
                     a member only if all others are intact"
                ]));
            }
        }
    }
    Ok(current
        .volumes
        .iter()
        .map(|(_, volume)| volume.id.clone())
        .collect())
}
