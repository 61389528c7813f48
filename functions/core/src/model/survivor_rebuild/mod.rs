//! Conditions for rebuilding an etcd cluster from the members that survived a loss of quorum.
//!
//! The survivors are too few to elect a leader, so just enough lost members are restored from an
//! earlier recovery point to form a minimal quorum with them. In a minimal quorum, a candidate
//! needs every member's vote, so only the member with the longest log can be elected. That member
//! is a survivor, which then sends the restored members the entries that they lack. With an
//! unsuitable recovery point, etcd still starts, but its members silently diverge.

pub(crate) mod damaged;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::findings::{EtcdId, Findings};
use etcd_backup_contract::position::Ancestry;
use serde::{Deserialize, Serialize};

use crate::model::ec2::ids::{Member, SnapshotId};
use crate::model::raft::findings::position;
use crate::model::raft::verdict::Verdict;
use crate::model::raft::{LogEnd, RaftPosition, can_start_alone, quorum};
use crate::model::store::version::EtcdSemver;

/// A pair of snapshots whose logs must be compared to determine their [`Ancestry`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AncestryQuery {
    /// The snapshot of the joining member.
    pub earlier: SnapshotId,
    /// The snapshot of the survivor that will lead.
    pub later: SnapshotId,
}

/// A snapshot and the findings from inspecting it.
#[derive(Debug, Clone, Copy)]
pub struct SnapshotWithFindings<'a> {
    /// The snapshot's ID.
    pub snapshot: &'a SnapshotId,
    /// The findings from inspecting the snapshot.
    pub findings: &'a Findings,
}

/// The inputs for planning a survivor rebuild.
#[derive(Debug, Clone)]
pub struct RebuildEvidence<'a> {
    /// The etcd cluster's member count, according to the kops tags.
    pub members: usize,
    /// The etcd version in the backup store's spec, or `None` if the store is not checked.
    pub spec_version: Option<&'a str>,
    /// Fresh snapshots of the candidate survivors, inspected down to every database page.
    pub survivors: BTreeMap<&'a Member, SnapshotWithFindings<'a>>,
    /// Each member's latest snapshot in a recovery point, ignoring points whose data a rollback has
    /// since discarded.
    pub newest: BTreeMap<&'a Member, SnapshotWithFindings<'a>>,
    /// The snapshots of the recovery point from which lost members would be restored.
    pub point: BTreeMap<&'a Member, SnapshotWithFindings<'a>>,
    /// The results of the log comparisons made so far.
    pub ancestries: &'a BTreeMap<AncestryQuery, Ancestry>,
}

/// A plan for rebuilding an etcd cluster from its survivors.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SurvivorRebuild {
    /// The members that keep their volumes. The first has the longest log.
    pub survivors: Vec<Member>,
    /// The restored members that form a minimal quorum with the survivors.
    pub first_stage: Vec<Member>,
    /// The restored members that join once a leader is elected.
    pub second_stage: Vec<Member>,
    /// The members that failed the survivor checks and are treated as lost.
    pub failed: IneligibleMembers,
    /// The lost members whose snapshots in the recovery point must not be used.
    pub excluded: IneligibleMembers,
}

impl SurvivorRebuild {
    /// Returns whether `member` takes part, either as a survivor or on a restored volume.
    #[must_use]
    pub fn includes(&self, member: &Member) -> bool {
        [&self.survivors, &self.first_stage, &self.second_stage]
            .iter()
            .any(|members| members.contains(member))
    }
}

/// The reason why each excluded member cannot take part in a survivor rebuild.
pub type IneligibleMembers = BTreeMap<Member, IneligibleReason>;

/// The reason why a survivor rebuild cannot be planned, at least for now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RebuildBlocker {
    /// These logs must be compared first.
    NeedsComparison(Vec<AncestryQuery>),
    /// No member qualifies as a survivor, so another recovery point would not help.
    NoSurvivor(IneligibleMembers),
    /// These survivors still form a quorum, so no member may be restored: to their leader, a
    /// restored member would appear to have lost log entries.
    QuorumRemains(Vec<Member>),
    /// Too few members of this recovery point are eligible. An older point may have enough.
    UnsuitablePoint(IneligibleMembers),
}

/// The reason why a member cannot take part in a survivor rebuild. Each message is worded to follow
/// the member's name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each variant's message documents it")]
pub enum IneligibleReason {
    #[error("has the verdict {0}")]
    Damaged(Verdict),
    #[error("has a database that is ahead of its log")]
    DbAheadOfLog,
    #[error("cannot start, because etcd-manager's files are empty or damaged")]
    Unstartable,
    #[error("cannot start, because its volume is full")]
    VolumeFull,
    #[error("has an active etcd alarm, such as NOSPACE")]
    Alarm,
    #[error("was in etcd-manager's quarantine, which would spread to all members")]
    Quarantined,
    #[error("has data from etcd {own}, but the store's spec specifies {spec}")]
    SpecVersionMismatch { own: String, spec: String },
    #[error("has etcd 2 data, for which rebuilding from a survivor has never been tested")]
    Etcd2,
    #[error("was in the middle of an etcd upgrade")]
    UpgradeInProgress,
    #[error("has a different etcd data version from the survivor")]
    VersionMismatch,
    #[error("has an etcd with {voters} voting members, but the kops tags list {members}")]
    QuorumMismatch { voters: usize, members: usize },
    #[error("has less data than member {0} has in a recovery point")]
    Behind(Member),
    #[error("belongs to a different etcd from member {0}")]
    ClusterIdMismatch(Member),
    #[error("belongs to a different etcd from the latest recovery points")]
    PointClusterIdMismatch,
    #[error("has been removed from etcd, or has since rejoined with a new ID")]
    NotVoter,
    #[error("has the same ID as another member")]
    DuplicateId,
    #[error("has a longer log than the survivor, and could overwrite it")]
    AheadOfSurvivor,
    #[error("is on a different timeline from the survivor: their logs differ at entry {0}")]
    DivergedTimeline(u64),
    #[error("cannot be confirmed to be on the survivor's timeline")]
    TimelineUnconfirmed,
}

/// A member whose etcd could start.
struct RebuildCandidate<'a> {
    member: &'a Member,
    snapshot: &'a SnapshotId,
    findings: &'a Findings,
    position: RaftPosition,
}

/// Plans a rebuild from the survivors and the given recovery point, or returns the blocker.
pub fn plan_survivor_rebuild(
    evidence: &RebuildEvidence<'_>,
) -> Result<SurvivorRebuild, RebuildBlocker> {
    let mut failed = IneligibleMembers::new();
    let check = |candidate: &RebuildCandidate<'_>| check_survivor(candidate, evidence);
    let mut survivors = rank_candidates(&evidence.survivors, check, &mut failed).into_iter();
    let Some(leader) = survivors.next() else {
        return Err(RebuildBlocker::NoSurvivor(failed));
    };
    let no_survivor = |cause| {
        let mut reasons = failed.clone();
        reasons.insert(leader.member.clone(), cause);
        RebuildBlocker::NoSurvivor(reasons)
    };
    // If the survivor with the longest log lacks the latest data, so do the other survivors, and
    // none of them can lead.
    check_has_latest_data(&leader, evidence).map_err(no_survivor)?;

    let mut admission = MemberAdmission::new(&leader, evidence);
    let mut failed_to_join = IneligibleMembers::new();
    let mut kept = vec![leader.member.clone()];
    kept.extend(admission.admit(survivors, &mut failed_to_join)?);
    for member in &kept[1..] {
        admission
            .other_survivors
            .push(evidence.survivors[member].snapshot);
    }

    let voters = leader.findings.voters.as_ref().map_or(0, Vec::len);
    if voters > 0 && kept.len() >= quorum(voters) {
        return Err(RebuildBlocker::QuorumRemains(kept));
    }
    // The recovery's health check computes the quorum size from the member count in the kops tags.
    // That size must equal the quorum size of etcd's actual voters.
    let members = evidence.members;
    if quorum(voters) != quorum(members) {
        return Err(no_survivor(IneligibleReason::QuorumMismatch {
            voters,
            members,
        }));
    }

    let mut lost = evidence.point.clone();
    lost.retain(|member, _| !kept.contains(member));
    let mut excluded = IneligibleMembers::new();
    let check = |candidate: &RebuildCandidate<'_>| {
        check_restored_member(candidate.findings, evidence.spec_version)
    };
    let restorable = rank_candidates(&lost, check, &mut excluded);
    let mut first_stage = admission.admit(restorable, &mut excluded)?;

    let missing_votes = quorum(voters) - kept.len();
    if first_stage.len() < missing_votes {
        return Err(RebuildBlocker::UnsuitablePoint(excluded));
    }
    let second_stage = first_stage.split_off(missing_votes);
    failed.append(&mut failed_to_join);
    Ok(SurvivorRebuild {
        survivors: kept,
        first_stage,
        second_stage,
        failed,
        excluded,
    })
}

/// Checks whether a lost member could be restored from a recovery point's snapshot. Covers only the
/// conditions that need no comparison with a survivor.
pub(crate) fn check_restorable(
    findings: &Findings,
    spec_version: Option<&str>,
) -> Result<(), IneligibleReason> {
    check_can_start(findings)?;
    check_restored_member(findings, spec_version)
}

/// Returns the members that can start and pass `check`, longest log first. Adds the rest to
/// `ineligible`.
fn rank_candidates<'a>(
    members: &BTreeMap<&'a Member, SnapshotWithFindings<'a>>,
    check: impl Fn(&RebuildCandidate<'_>) -> Result<(), IneligibleReason>,
    ineligible: &mut IneligibleMembers,
) -> Vec<RebuildCandidate<'a>> {
    let mut passed = Vec::new();
    for (&member, &SnapshotWithFindings { snapshot, findings }) in members {
        let checked = check_can_start(findings).and_then(|position| {
            let candidate = RebuildCandidate {
                member,
                snapshot,
                findings,
                position,
            };
            check(&candidate).map(|()| candidate)
        });
        match checked {
            Ok(candidate) => passed.push(candidate),
            Err(cause) => {
                ineligible.insert(member.clone(), cause);
            }
        }
    }
    passed.sort_by_key(|candidate| Reverse(candidate.position.last));
    passed
}

fn check_can_start(findings: &Findings) -> Result<RaftPosition, IneligibleReason> {
    let position = position(findings).map_err(|_| IneligibleReason::Damaged(findings.verdict))?;
    if !position.can_start {
        return Err(IneligibleReason::Unstartable);
    }
    // Reject a member whose database has applied entries beyond the end of its log. Those entries
    // may be lost, or cannot be proven to match the other members' entries.
    if !can_start_alone(&position) {
        return Err(IneligibleReason::DbAheadOfLog);
    }
    Ok(position)
}

/// Checks that a survivor is usable as is. Its volume must not be full, because the survivor keeps
/// that volume. It must have no etcd alarm, because alarms would replicate to all members.
fn check_survivor(
    survivor: &RebuildCandidate<'_>,
    evidence: &RebuildEvidence<'_>,
) -> Result<(), IneligibleReason> {
    if survivor.findings.full {
        return Err(IneligibleReason::VolumeFull);
    }
    if survivor.findings.has_alarm {
        return Err(IneligibleReason::Alarm);
    }
    check_version(survivor.findings, evidence.spec_version)
}

fn check_restored_member(
    findings: &Findings,
    spec_version: Option<&str>,
) -> Result<(), IneligibleReason> {
    if findings.quarantined {
        return Err(IneligibleReason::Quarantined);
    }
    check_version(findings, spec_version)
}

/// Checks the member's etcd version. etcd-manager starts each member with the version in its
/// `state` file, and switches to the spec's version as soon as there is a quorum.
fn check_version(findings: &Findings, spec_version: Option<&str>) -> Result<(), IneligibleReason> {
    let own = findings.etcd_version.as_deref();
    // Refuse etcd 2. Supporting it would require a test with real etcd, because the only symptom of
    // a mistake would be members whose data has diverged.
    if own
        .and_then(EtcdSemver::parse)
        .is_some_and(|own| own.major == 2)
    {
        return Err(IneligibleReason::Etcd2);
    }
    if findings.version_to_start.is_some() {
        return Err(IneligibleReason::UpgradeInProgress);
    }
    let Some(spec) = spec_version else {
        return Ok(());
    };
    if is_same_minor(own, Some(spec)) {
        return Ok(());
    }
    let format_version = |version: Option<&str>| match version.and_then(EtcdSemver::parse) {
        Some(version) => version.to_string(),
        None => "an unknown version".to_owned(),
    };
    Err(IneligibleReason::SpecVersionMismatch {
        own: format_version(own),
        spec: format_version(Some(spec)),
    })
}

fn is_same_minor(first: Option<&str>, second: Option<&str>) -> bool {
    let minor = |version: Option<&str>| EtcdSemver::parse(version?).map(EtcdSemver::minor);
    minor(first).is_some() && minor(first) == minor(second)
}

/// Checks that no recovery point has a newer log than the survivor that will lead. That can happen
/// if the survivor's etcd stopped long before quorum was lost.
fn check_has_latest_data(
    leader: &RebuildCandidate<'_>,
    evidence: &RebuildEvidence<'_>,
) -> Result<(), IneligibleReason> {
    for (&member, newest) in &evidence.newest {
        let Ok(newest) = position(newest.findings) else {
            continue;
        };
        if newest.cluster != leader.position.cluster {
            return Err(IneligibleReason::PointClusterIdMismatch);
        }
        if newest.last > leader.position.last {
            return Err(IneligibleReason::Behind(member.clone()));
        }
    }
    Ok(())
}

/// State for deciding which members may join the survivor with the longest log.
struct MemberAdmission<'a> {
    leader: &'a RebuildCandidate<'a>,
    ancestries: &'a BTreeMap<AncestryQuery, Ancestry>,
    /// The etcd IDs of the leader and all admitted members.
    ids: BTreeSet<Option<EtcdId>>,
    /// The snapshots of the other survivors, once these are admitted.
    other_survivors: Vec<&'a SnapshotId>,
}

impl<'a> MemberAdmission<'a> {
    fn new(leader: &'a RebuildCandidate<'a>, evidence: &RebuildEvidence<'a>) -> Self {
        Self {
            leader,
            ancestries: evidence.ancestries,
            ids: BTreeSet::from([leader.findings.member_id]),
            other_survivors: Vec::new(),
        }
    }

    /// Admits and returns the members that may join the leader. Adds the rest to `ineligible`.
    fn admit<'m>(
        &mut self,
        members: impl IntoIterator<Item = RebuildCandidate<'m>>,
        ineligible: &mut IneligibleMembers,
    ) -> Result<Vec<Member>, RebuildBlocker> {
        let mut admitted = Vec::new();
        let mut to_compare = Vec::new();
        for candidate in members {
            let checked = self.check_compatible(candidate.findings, candidate.position.last);
            let cause = match (checked, self.find_ancestry(candidate.snapshot)) {
                (Err(cause), _) => cause,
                (Ok(()), Ok(Ancestry::Differs { index })) => {
                    IneligibleReason::DivergedTimeline(index)
                }
                (Ok(()), Ok(Ancestry::Unproven)) => IneligibleReason::TimelineUnconfirmed,
                (Ok(()), Ok(Ancestry::Ancestor | Ancestry::Overwritten)) => {
                    self.ids.insert(candidate.findings.member_id);
                    admitted.push(candidate.member.clone());
                    continue;
                }
                (Ok(()), Err(comparison)) => {
                    to_compare.push(comparison);
                    continue;
                }
            };
            ineligible.insert(candidate.member.clone(), cause);
        }
        if !to_compare.is_empty() {
            return Err(RebuildBlocker::NeedsComparison(to_compare));
        }
        Ok(admitted)
    }

    /// Returns the ancestry of `earlier` relative to the survivors, or an error with the comparison
    /// that must be made first.
    fn find_ancestry(&self, earlier: &SnapshotId) -> Result<Ancestry, AncestryQuery> {
        let compare_with = |later: &SnapshotId| {
            let comparison = AncestryQuery {
                earlier: earlier.clone(),
                later: later.clone(),
            };
            self.ancestries.get(&comparison).copied().ok_or(comparison)
        };
        let ancestry = compare_with(self.leader.snapshot)?;
        if ancestry != Ancestry::Overwritten {
            return Ok(ancestry);
        }
        // `earlier` is so far behind that the leader would send it the entire database. But another
        // survivor could become leader instead, and its log may still hold the entries that follow
        // `earlier`, so compare with the other survivors too.
        for other in &self.other_survivors {
            let ancestry = compare_with(other)?;
            if ancestry != Ancestry::Overwritten {
                return Ok(ancestry);
            }
        }
        Ok(ancestry)
    }

    /// Checks the conditions for joining the leader that need no log comparison.
    fn check_compatible(&self, findings: &Findings, last: LogEnd) -> Result<(), IneligibleReason> {
        let leader = self.leader.findings;
        if findings.cluster_id != leader.cluster_id {
            return Err(IneligibleReason::ClusterIdMismatch(
                self.leader.member.clone(),
            ));
        }
        if !leader
            .voters
            .iter()
            .flatten()
            .any(|id| Some(*id) == findings.member_id)
        {
            return Err(IneligibleReason::NotVoter);
        }
        if self.ids.contains(&findings.member_id) {
            return Err(IneligibleReason::DuplicateId);
        }
        // If the minor versions differed, the member with the older etcd would vote and then exit
        // with "invalid downgrade".
        if !is_same_minor(
            findings.etcd_version.as_deref(),
            leader.etcd_version.as_deref(),
        ) {
            return Err(IneligibleReason::VersionMismatch);
        }
        if last > self.leader.position.last {
            return Err(IneligibleReason::AheadOfSurvivor);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
