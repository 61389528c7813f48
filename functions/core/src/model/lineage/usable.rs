//! Decides which members of a recovery point are worth restoring, and what a restore needs first.

use std::collections::BTreeMap;

use etcd_backup_contract::point::Verdict;
use jiff::{SignedDuration, Timestamp};

use super::{Continuity, Lineage};
use crate::model::ec2::ids::Member;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::point::divergence::Divergences;
use crate::model::point::recovery_point::{RecoveryPoint, position};
use crate::model::raft::quorum;
use crate::model::raft::startup::StartupAssessment;
use crate::model::snapshot::ManagedSnapshot;

/// How long a pending snapshot is awaited before the other members' count without it.
const MAX_PENDING_WAIT: SignedDuration = SignedDuration::from_mins(30);

type Snapshots<'a> = BTreeMap<&'a Member, &'a ManagedSnapshot>;

/// What stands between a backup and its restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DataNeed {
    Nothing,
    Verification,
    /// EBS is still copying a snapshot.
    Waiting,
    /// `verify` cannot read the data, so the operator must allow an unknown start order.
    Override,
    /// etcd has its data, but would not start without a repair on the nodes.
    Repair,
    /// The operator must trust snapshots that this tool cannot confirm as its own.
    Consent {
        is_foreign: bool,
    },
    /// The snapshots become a recovery point once their tags are corrected.
    Retagging,
    /// Too few members have usable snapshots.
    Quorum,
    Corrupt,
}

impl DataNeed {
    /// Returns whether a quorum can be restored, or may become restorable, as a pending one does.
    pub(crate) fn may_be_usable(self) -> bool {
        !matches!(self, Self::Corrupt | Self::Quorum)
    }
}

/// Whether a backup can be recommended, best first. `plan`, pruning and `copy` all start from this.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Suitability {
    /// It may have the wanted data, and nothing shows that etcd would not start from it.
    Recommendable,
    /// A last resort, because the nodes would need a repair.
    WouldNotStart,
    /// A last resort, because the operator would have to trust it.
    Untrusted,
    Unsuitable,
}

impl Suitability {
    pub(crate) fn of(need: DataNeed, continuity: Continuity) -> Self {
        if !continuity.may_be_wanted() {
            return Self::Unsuitable;
        }
        match need {
            DataNeed::Nothing | DataNeed::Verification | DataNeed::Override => Self::Recommendable,
            DataNeed::Repair => Self::WouldNotStart,
            DataNeed::Consent { .. } => Self::Untrusted,
            DataNeed::Waiting | DataNeed::Retagging | DataNeed::Quorum | DataNeed::Corrupt => {
                Self::Unsuitable
            }
        }
    }
}

/// A point in which a quorum of the members has intact data.
#[derive(Debug, Clone)]
pub(crate) struct UsablePoint {
    pub slot: Slot,
    pub need: DataNeed,
    pub continuity: Continuity,
    /// The members to restore.
    pub members: Vec<Member>,
}

impl UsablePoint {
    pub(crate) fn is_recommendable(&self) -> bool {
        Suitability::of(self.need, self.continuity) == Suitability::Recommendable
    }
}

impl Lineage {
    /// Returns the usable points, newest first.
    pub(crate) fn usable_points(
        &self,
        points: &[RecoveryPoint],
        volumes: &[Volume],
        now: Timestamp,
    ) -> Vec<UsablePoint> {
        let (branch, divergences) = (self.branch(None), Divergences::find(points, volumes));
        let mut usable = Vec::new();
        for point in points {
            let (need, snapshots) = self.usable_snapshots(point, &divergences, now);
            if matches!(
                need,
                DataNeed::Nothing | DataNeed::Verification | DataNeed::Override | DataNeed::Repair
            ) {
                usable.push(UsablePoint {
                    slot: point.slot,
                    need,
                    continuity: branch.continuity(point.slot),
                    members: snapshots.into_keys().cloned().collect(),
                });
            }
        }
        usable
    }

    /// Returns what the point needs, and the snapshots to restore. While it needs verification,
    /// these are the ones that may be usable.
    pub(crate) fn usable_snapshots<'p>(
        &self,
        point: &'p RecoveryPoint,
        divergences: &Divergences<'_>,
        now: Timestamp,
    ) -> (DataNeed, Snapshots<'p>) {
        let mut usable = point.selected_snapshots();
        usable.retain(|member, snapshot| {
            !snapshot.archived
                && !snapshot.is_corrupt()
                && !self.is_stray(point.slot, member)
                && divergences.of_snapshot(&snapshot.id).is_none()
        });
        (assess(point, &mut usable, now), usable)
    }
}

/// Returns what the point needs, and narrows `usable` to the members that can start together.
fn assess(point: &RecoveryPoint, usable: &mut Snapshots<'_>, now: Timestamp) -> DataNeed {
    let expected = point.expected_members().len();
    let has_quorum = usable.len() >= quorum(expected) && point.defect().is_none();
    if is_awaited(point, now) || (is_pending(point) && !has_quorum) {
        return DataNeed::Waiting;
    }
    if !has_quorum {
        let is_corrupt = point.is_corrupt() && !point.has_outdated_verdict();
        return if is_corrupt {
            DataNeed::Corrupt
        } else {
            DataNeed::Quorum
        };
    }
    // A verdict from an earlier release may lack the position that orders several members.
    let lacks_position = |snapshot: &ManagedSnapshot| {
        expected > 1 && snapshot.position().is_none() && !is_unsupported(snapshot)
    };
    if usable
        .values()
        .any(|snapshot| snapshot.needs_verdict() || lacks_position(snapshot))
    {
        return DataNeed::Verification;
    }

    let mut startable = usable.clone();
    startable.retain(|_, snapshot| {
        !is_unsupported(snapshot)
            && snapshot
                .position()
                .is_none_or(|position| position.can_start)
    });
    let positions = startable
        .iter()
        .map(|(member, snapshot)| (*member, position(Some(snapshot))));
    match StartupAssessment::assess(expected, positions) {
        StartupAssessment::Ordered(_) => {}
        StartupAssessment::Inconsistent(contradiction) => {
            startable.retain(|member, _| contradiction.consistent.quorum.contains(member));
            if startable.is_empty() {
                return DataNeed::Quorum;
            }
        }
        StartupAssessment::Unknown { .. } if usable.values().copied().any(is_unsupported) => {
            return DataNeed::Override;
        }
        StartupAssessment::Unknown { .. } | StartupAssessment::NoMajority(_) => {
            return DataNeed::Repair;
        }
    }
    *usable = startable;
    DataNeed::Nothing
}

/// Returns whether the point is so new that none of its members count yet, whatever their verdicts.
pub(crate) fn is_awaited(point: &RecoveryPoint, now: Timestamp) -> bool {
    is_pending(point) && now.duration_since(point.started()) < MAX_PENDING_WAIT
}

fn is_pending(point: &RecoveryPoint) -> bool {
    let started = point.started_snapshots().len();
    started > point.selected_snapshots().len() && started >= quorum(point.expected_members().len())
}

fn is_unsupported(snapshot: &ManagedSnapshot) -> bool {
    snapshot.verdict() == Some(Verdict::Unsupported)
}
