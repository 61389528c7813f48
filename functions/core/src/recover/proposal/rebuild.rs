//! Tries to plan a survivor rebuild, gathering evidence for the
//! [conditions](crate::model::survivor_rebuild) one recovery point at a time.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::join;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;

use super::candidates::SurvivorCandidates;
use super::outcome::{ProposalError, RequiredRead, request_reads};
use super::proposer::Proposer;
use super::target::RecoveryTarget;
use super::unassessed::{MissingEvidence, UnassessedSurvivor};
use super::{damaged, unhealthy};
use crate::model::ec2::ids::{Member, SnapshotId, VolumeId};
use crate::model::members::{MembershipHealth, QuorumState, confirm_fix_step};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::raft::quorum;
use crate::model::raft::verdict::Verdict;
use crate::model::recovery::record::{RebuildIntent, RecordedSurvivor};
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};
use crate::model::survivor_rebuild::{
    IneligibleMembers, IneligibleReason, RebuildBlocker, RebuildEvidence, SnapshotWithFindings,
    SurvivorRebuild, check_restorable, plan_survivor_rebuild,
};
use crate::model::volume_plan::stages::Stages;
use crate::recover::points::PointCatalog;
use crate::recover::survivors::inspection;

/// Maximum number of recovery points to try. Kept low because the operator is waiting.
const MAX_POINTS_TO_TRY: usize = 8;
/// Maximum number of older points to try after finding one that restores only some of the lost
/// members.
const MAX_EXTRA_POINTS_TO_TRY: usize = 2;

/// The best that can be planned from the evidence, and the survivors for which it is missing.
pub(super) struct RebuildAssessment<'a> {
    pub attempt: RebuildAttempt<'a>,
    pub unassessed: Vec<UnassessedSurvivor>,
}

/// The result of trying to plan a survivor rebuild.
pub(super) enum RebuildAttempt<'a> {
    /// No member has a volume with data.
    NoSurvivor,
    /// The etcd cluster cannot be rebuilt, for the given reason.
    Failed(String),
    Planned(RebuildProposal<'a>),
}

/// The proposed survivor rebuild of one etcd cluster.
pub(super) struct RebuildProposal<'a> {
    pub point: &'a RecoveryPoint,
    /// The startup stages of the members restored from the recovery point.
    pub stages: Stages,
    pub rebuild: RebuildIntent,
    /// Messages explaining why members or volumes were skipped.
    pub skipped: Vec<String>,
    /// The volumes that still need a temporary snapshot. The plan is provisional until this is
    /// empty.
    pub unverified: Vec<VolumeId>,
}

/// The search for a recovery point that can be combined with one etcd cluster's survivors.
struct RebuildSearch<'a> {
    proposer: &'a Proposer<'a>,
    points: &'a PointCatalog<'a>,
    candidates: SurvivorCandidates<'a>,
    members: Vec<Member>,
    health: &'a MembershipHealth<'a>,
}

pub(super) fn try_rebuild<'a>(
    proposer: &'a Proposer<'a>,
    target: &'a RecoveryTarget<'a>,
) -> Result<RebuildAssessment<'a>, ProposalError> {
    let observed = proposer.observed;
    let candidates = SurvivorCandidates::find(target, &proposer.records);
    let mut unassessed = candidates.ambiguous.clone();
    if candidates.volumes.is_empty() {
        let attempt = if candidates.skipped.is_empty() {
            RebuildAttempt::NoSurvivor
        } else {
            RebuildAttempt::Failed(candidates.skipped.join(", and "))
        };
        return Ok(RebuildAssessment {
            attempt,
            unassessed,
        });
    }
    let is_damaged = target.members.quorum() == QuorumState::Damaged;
    let has_all_snapshots = candidates.volumes.values().all(|volume| {
        if is_damaged {
            return inspection::snapshot_pair(observed, &volume.id, proposer.now).is_some();
        }
        inspection::best_snapshot(observed, &volume.id, proposer.now)
            .is_some_and(|temp_snapshot| temp_snapshot.state == SnapshotState::Completed)
    });
    let search = RebuildSearch {
        proposer,
        points: &target.points,
        candidates,
        members: Vec::from_iter(target.members.names()),
        health: &target.members,
    };
    if !has_all_snapshots && !observed.has_waited_for_survivors {
        let attempt = search.plan_provisionally()?;
        return Ok(RebuildAssessment {
            attempt,
            unassessed,
        });
    }
    let attempt = if is_damaged {
        search.evaluate_damaged()?
    } else {
        search.evaluate()?
    };
    unassessed.extend(search.unassessed());
    Ok(RebuildAssessment {
        attempt,
        unassessed,
    })
}

impl<'a> RebuildSearch<'a> {
    /// Evaluates the survivors, and checks that they have every write of the damaged members.
    fn evaluate_damaged(&self) -> Result<RebuildAttempt<'a>, ProposalError> {
        // Each candidate has two temporary snapshots. Read the second in depth now, before any
        // other check uses it.
        self.inspect_survivors()?;
        let logs = damaged::idle_log_ends(self.proposer, self.health, &self.candidates)?;
        let mut attempt = self.evaluate()?;
        if let RebuildAttempt::Planned(RebuildProposal { rebuild, .. }) = &mut attempt {
            rebuild.damaged =
                damaged::volumes_to_discard(self.health, &self.candidates, &logs, rebuild)?;
        }
        Ok(attempt)
    }

    /// Plans on the assumption that the survivors are usable, which is enough for all other checks.
    fn plan_provisionally(&self) -> Result<RebuildAttempt<'a>, ProposalError> {
        let quorum = quorum(self.members.len());
        let mut kept: Vec<&Member> = self.candidates.volumes.keys().collect();
        let survivors = self.health.survivors();
        let has_data = |member: &&Member| survivors.contains(*member);
        // Prefer the candidates that are known to have data. A volume that was created blank has
        // data only if a member has since joined on it, which is usually not the case.
        if kept.iter().any(has_data) {
            kept.retain(has_data);
        }
        kept.truncate(quorum - 1);
        let mut reasons = IneligibleMembers::new();
        for point in self.usable_points() {
            let mut restored = Vec::new();
            let mut point_snapshots = self.usable_snapshots(point);
            self.proposer
                .allow_deferred_read(self.inspect_point(point).map(drop))?;
            point_snapshots.retain(|member, _| !kept.contains(member));
            for (member, snapshot) in &point_snapshots {
                let findings = self.proposer.observed.findings.get(&snapshot.id);
                match findings.map(|findings| check_restorable(findings, self.spec_version())) {
                    None | Some(Ok(())) => restored.push((*member).clone()),
                    Some(Err(reason)) => drop(reasons.entry((*member).clone()).or_insert(reason)),
                }
            }
            let (Some(placeholder), true) = (
                point_snapshots.values().next(),
                kept.len() + restored.len() >= quorum,
            ) else {
                continue;
            };
            let second_stage = restored.split_off(quorum - kept.len());
            let assumed = SurvivorRebuild {
                survivors: kept.into_iter().cloned().collect(),
                first_stage: restored,
                second_stage,
                failed: IneligibleMembers::new(),
                excluded: IneligibleMembers::new(),
            };
            let volumes = self.candidates.volumes.values();
            return Ok(RebuildAttempt::Planned(RebuildProposal {
                unverified: volumes.map(|volume| volume.id.clone()).collect(),
                skipped: self.candidates.skipped.clone(),
                // This record is only displayed, so a placeholder snapshot ID is enough.
                ..self.build_proposal(point, assumed, |_| placeholder.id.clone())
            }));
        }
        Ok(RebuildAttempt::Failed(no_compatible_point_message(
            &reasons,
        )))
    }

    /// Evaluates the survivors, and selects the newest point that restores all lost members, or
    /// else as many as possible.
    fn evaluate(&self) -> Result<RebuildAttempt<'a>, ProposalError> {
        let survivors = self.inspect_survivors()?;
        let mut skipped = Vec::new();
        for unassessed in self.unassessed() {
            skipped.push(unassessed.describe().as_str().to_owned());
        }
        skipped.extend(self.candidates.skipped.clone());
        let mut evidence = RebuildEvidence {
            members: self.members.len(),
            spec_version: self.spec_version(),
            survivors,
            newest: self.newest_snapshots()?,
            point: BTreeMap::new(),
            ancestries: &self.proposer.observed.ancestries,
        };
        // With no recovery point in the evidence, this evaluates only the survivors.
        if let Err(RebuildBlocker::NoSurvivor(reasons)) = self.decide(&evidence)? {
            skipped.extend(describe_reasons(&reasons));
            return Ok(RebuildAttempt::Failed(skipped.join(", and ")));
        }

        let mut best: Option<(&RecoveryPoint, SurvivorRebuild)> = None;
        let mut first_reasons = None;
        let mut extra_points_tried = 0;
        for point in self.usable_points() {
            evidence.point = self.inspect_point(point)?;
            match self.decide(&evidence)? {
                Ok(rebuild) => {
                    let second_stage_len = |rebuild: &SurvivorRebuild| rebuild.second_stage.len();
                    if best
                        .as_ref()
                        .is_none_or(|(_, best)| second_stage_len(&rebuild) > second_stage_len(best))
                    {
                        best = Some((point, rebuild));
                    }
                }
                Err(RebuildBlocker::UnsuitablePoint(reasons)) => {
                    first_reasons.get_or_insert(reasons);
                }
                Err(_) => {}
            }
            if let Some((_, best)) = &best {
                if !self.may_improve(best) || extra_points_tried == MAX_EXTRA_POINTS_TO_TRY {
                    break;
                }
                // Points taken after the first member was lost cannot restore all members, so they
                // do not count toward the limit on extra points.
                extra_points_tried += usize::from(point.is_valid());
            }
        }

        let Some((point, rebuild)) = best else {
            skipped.push(no_compatible_point_message(
                &first_reasons.unwrap_or_default(),
            ));
            return Ok(RebuildAttempt::Failed(skipped.join(", and ")));
        };
        let snapshot_for = |member: &Member| evidence.survivors[member].snapshot.clone();
        let mut rebuild_plan = self.build_proposal(point, rebuild, snapshot_for);
        rebuild_plan.skipped.splice(0..0, skipped);
        Ok(RebuildAttempt::Planned(rebuild_plan))
    }

    /// Evaluates the rebuild conditions. Requests any log comparisons that they need, and refuses
    /// if quorum turns out not to be lost.
    fn decide(
        &self,
        evidence: &RebuildEvidence<'_>,
    ) -> Result<Result<SurvivorRebuild, RebuildBlocker>, ProposalError> {
        match plan_survivor_rebuild(evidence) {
            Err(RebuildBlocker::NeedsComparison(comparisons)) => {
                let reads = comparisons.into_iter().map(RequiredRead::Ancestry);
                Err(ProposalError::NeedsReads(reads.collect()))
            }
            Err(RebuildBlocker::QuorumRemains(members)) => {
                Err(self.nothing_lost_refusal(&members).into())
            }
            result => Ok(result),
        }
    }

    /// Returns the candidates that have no readable temporary snapshot.
    fn unassessed(&self) -> Vec<UnassessedSurvivor> {
        let mut unassessed = Vec::new();
        for (member, volume) in &self.candidates.volumes {
            if let Some(cause) = MissingEvidence::find(self.proposer, &volume.id) {
                let member = member.clone();
                unassessed.push(UnassessedSurvivor { member, cause });
            }
        }
        unassessed
    }

    fn nothing_lost_refusal(&self, with_data: &[Member]) -> Refusal {
        let etcd_cluster = &self.points.etcd_cluster;
        let names = join(with_data);
        let mut message =
            text!["{etcd_cluster} has not lost quorum: new snapshots show etcd data on {names}"];
        match unhealthy::remedy(
            self.proposer.observed,
            &self.health.clone().with_intact_members(with_data),
        ) {
            Some(remedy) => message.push(text![". ", remedy]),
            None => message.push(text![". ", confirm_fix_step(etcd_cluster)]),
        }
        Refusal::new(RefusalKind::NothingLost, message)
    }

    /// Returns whether an older point might restore a member that this rebuild excludes. Older
    /// points cannot help a member that was excluded because its snapshot has an outdated member
    /// ID.
    fn may_improve(&self, rebuild: &SurvivorRebuild) -> bool {
        self.members.iter().any(|member| {
            !rebuild.includes(member)
                && rebuild.excluded.get(member) != Some(&IneligibleReason::NotVoter)
        })
    }

    /// Returns the in-depth findings for the candidates that have a readable temporary snapshot.
    fn inspect_survivors(
        &self,
    ) -> Result<BTreeMap<&Member, SnapshotWithFindings<'a>>, ProposalError> {
        let Proposer { observed, now, .. } = *self.proposer;
        let mut inspected = BTreeMap::new();
        for (member, volume) in &self.candidates.volumes {
            let is_readable = MissingEvidence::find(self.proposer, &volume.id).is_none();
            let temp_snapshot = inspection::best_snapshot(observed, &volume.id, now);
            let Some(temp_snapshot) = temp_snapshot.filter(|_| is_readable) else {
                continue;
            };
            let snapshot = &temp_snapshot.id;
            let is_read_in_depth = observed.last_writes.contains_key(snapshot);
            let (Some(findings), true) = (observed.findings.get(snapshot), is_read_in_depth) else {
                return Err(ProposalError::NeedsReads(vec![RequiredRead::Survivor(
                    snapshot.clone(),
                )]));
            };
            inspected.insert(member, SnapshotWithFindings { snapshot, findings });
        }
        Ok(inspected)
    }

    /// See [`RebuildEvidence::newest`].
    fn newest_snapshots(
        &self,
    ) -> Result<BTreeMap<&'a Member, SnapshotWithFindings<'a>>, ProposalError> {
        let mut newest = BTreeMap::new();
        for point in self
            .points
            .undiscarded()
            .filter(|point| point.defect().is_none())
        {
            for (member, snapshot) in self.usable_snapshots(point) {
                newest.entry(member).or_insert(snapshot);
            }
        }
        self.read(newest)
    }

    /// Returns the points to try, newest first. Members restored from the newest point have the
    /// least catching up to do, so that point is tried even if it seems to have discarded
    /// data. Its logs are then compared with the survivors' logs.
    fn usable_points(&self) -> impl Iterator<Item = &'a RecoveryPoint> {
        let is_candidate =
            |point: &&RecoveryPoint| point.is_valid() || self.may_complete_quorum(point);
        let newest = self.points.all.iter().find(is_candidate);
        let older = self.points.undiscarded().filter(is_candidate);
        let older =
            older.filter(move |point| newest.is_some_and(|newest| point.slot < newest.slot));
        newest.into_iter().chain(older).take(MAX_POINTS_TO_TRY)
    }

    /// Returns whether the point and the survivors together could form a quorum. After days of
    /// damage, many points have too few intact snapshots of the lost members.
    fn may_complete_quorum(&self, point: &'a RecoveryPoint) -> bool {
        let survivors = self.health.survivors();
        let mut with_data: BTreeSet<&Member> = self.candidates.volumes.keys().collect();
        // Count only the candidates that are known to have data, if there are any. A volume that
        // was created blank has data only if a member has since joined on it, which is usually not
        // the case.
        if !survivors.is_empty() {
            with_data.retain(|member| survivors.contains(*member));
        }
        with_data.extend(self.usable_snapshots(point).into_keys());
        point.defect().is_none() && with_data.len() >= quorum(self.members.len())
    }

    fn inspect_point(
        &self,
        point: &'a RecoveryPoint,
    ) -> Result<BTreeMap<&'a Member, SnapshotWithFindings<'a>>, ProposalError> {
        self.read(self.usable_snapshots(point))
    }

    /// Returns the point's snapshots of current members, excluding those known to be unusable.
    fn usable_snapshots(
        &self,
        point: &'a RecoveryPoint,
    ) -> BTreeMap<&'a Member, &'a ManagedSnapshot> {
        let mut snapshots = point.selected_snapshots();
        snapshots.retain(|member, managed| {
            self.members.contains(member)
                && !managed.archived
                && managed.verdict().is_none_or(Verdict::is_restorable)
        });
        snapshots
    }

    /// Returns the findings for these snapshots, or requests a read of those that this run has not
    /// read.
    fn read(
        &self,
        snapshots: BTreeMap<&'a Member, &'a ManagedSnapshot>,
    ) -> Result<BTreeMap<&'a Member, SnapshotWithFindings<'a>>, ProposalError> {
        let mut inspected = BTreeMap::new();
        let mut unread = Vec::new();
        for (member, ManagedSnapshot { id: snapshot, .. }) in snapshots {
            match self.proposer.observed.findings.get(snapshot) {
                Some(findings) => {
                    inspected.insert(member, SnapshotWithFindings { snapshot, findings });
                }
                None => unread.push(snapshot.clone()),
            }
        }
        request_reads(unread)?;
        Ok(inspected)
    }

    fn spec_version(&self) -> Option<&'a str> {
        let store = self.proposer.observed.stores.get(self.points.name())?;
        Some(&store.as_ref().ok()?.spec.as_ref().ok()?.etcd_version)
    }

    fn build_proposal(
        &self,
        point: &'a RecoveryPoint,
        selection: SurvivorRebuild,
        snapshot_for: impl Fn(&Member) -> SnapshotId,
    ) -> RebuildProposal<'a> {
        let mut rebuild = RebuildIntent::default();
        for member in &selection.survivors {
            let survivor = RecordedSurvivor {
                volume: self.candidates.volumes[member].id.clone(),
                temp_snapshot: snapshot_for(member),
            };
            let last_write = self
                .proposer
                .observed
                .last_writes
                .get(&survivor.temp_snapshot);
            rebuild.as_of = rebuild.as_of.max(last_write.copied().flatten());
            rebuild.survivors.insert(member.clone(), survivor);
        }

        if self.health.quorum() == QuorumState::Damaged {
            for (member, volume) in &self.candidates.volumes {
                if !rebuild.survivors.contains_key(member)
                    && self.health.volumes_with_data.contains(&volume.id)
                {
                    rebuild.damaged.insert(member.clone(), volume.id.clone());
                }
            }
        }
        let mut skipped = Vec::new();
        for sentence in describe_reasons(&selection.failed) {
            skipped.push(format!("{sentence}, so it is treated as lost"));
        }
        for member in self
            .members
            .iter()
            .filter(|member| !selection.includes(member))
        {
            let reason = match selection.excluded.get(member) {
                Some(reason) => reason.to_string(),
                None => "has no usable snapshot".to_owned(),
            };
            skipped.push(format!(
                "in the recovery point, member {member} {reason}. It will not get a volume, and you \
                 must replace it afterwards"
            ));
            rebuild.excluded.insert(member.clone());
        }

        let mut stages = vec![selection.first_stage, selection.second_stage];
        stages.retain(|stage| !stage.is_empty());
        RebuildProposal {
            point,
            stages: Stages(stages),
            rebuild,
            skipped,
            unverified: Vec::new(),
        }
    }
}

fn describe_reasons(reasons: &IneligibleMembers) -> Vec<String> {
    let describe = |(member, reason)| format!("member {member} {reason}");
    reasons.iter().map(describe).collect()
}

/// Explains that no recovery point is compatible with the survivors. `reasons` apply to the newest
/// point.
fn no_compatible_point_message(reasons: &IneligibleMembers) -> String {
    let summary = "no recovery point has enough members that can safely join it";
    match describe_reasons(reasons).first() {
        Some(first) => format!("{summary}. In the newest one, {first}"),
        None => summary.to_owned(),
    }
}
