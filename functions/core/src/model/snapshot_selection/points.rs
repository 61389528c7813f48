//! Selects the recovery point and member with the latest data.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::warning::Warning;
use etcd_backup_contract::{field, text};
use jiff::Timestamp;

use super::ListedSnapshots;
use super::members::{ClassifiedMembers, MemberExclusion, ReadableSnapshot};
use super::outcome::{ReadCandidate, ReadSelection, SelectionError};
use super::read_cache::{ReadCache, ReadCacheEntry};
use super::replaced::ReplacedData;
use super::timeline::{RestoreDetector, is_conclusive, staleness_reason};
use crate::model::ec2::ids::{EtcdClusterId, Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::lineage::{Lineage, LineageSources};
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::RecoveryPoint;

/// One etcd cluster's recovery points, prepared for selecting a database to read.
pub struct ReadablePoints {
    etcd_cluster: EtcdClusterId,
    observed: ListedSnapshots,
    newest_first: Vec<DatedPoint>,
    lineage: Lineage,
    /// Warnings about snapshots that belong to no recovery point.
    warnings: Vec<Warning>,
}

struct DatedPoint {
    snapshots: RecoveryPoint,
    date: PointDate,
}

/// A recovery point's place in the etcd cluster's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PointDate {
    /// The recovery point's slot.
    pub slot: Slot,
    /// The start time of the point's first snapshot.
    pub started: Timestamp,
    /// The number of volume restores before this point. After each restore, etcd resumes from older
    /// data and reuses revision numbers.
    pub restore_count: usize,
}

/// The point or member, if any, that the user explicitly requested. It is read even if other
/// snapshots have newer data.
#[derive(Clone, Copy)]
enum ExplicitTarget<'a> {
    Unspecified,
    Point,
    Member(&'a Member),
}

impl ReadablePoints {
    /// Builds the etcd cluster's points, ordered by their last snapshot. A delayed scheduled backup
    /// has an earlier slot than an intervening manual one, but newer data.
    #[must_use]
    pub fn from_listing(observed: &ListedSnapshots, etcd_cluster: &EtcdClusterId) -> Self {
        let snapshots: ClassifiedSnapshots = observed.snapshots.iter().collect();
        let records = snapshots.recoveries.clone();
        let (trusted, untrusted_warnings) = snapshots.into_trusted(|other| other == etcd_cluster);
        let by_slot = group_points(trusted)
            .remove(etcd_cluster)
            .unwrap_or_default();
        let lineage = Lineage::without_volumes(&by_slot, LineageSources::new(&[], &records, &[]));
        let mut oldest_first = by_slot;
        oldest_first.sort_by_cached_key(|point| (start_times(point).into_iter().max(), point.slot));

        let mut points = Vec::new();
        let mut detector = RestoreDetector::default();
        let mut restore_count = 0;
        for point in oldest_first {
            if point.defect().is_none() && detector.detect_restore(&point, &records) {
                restore_count += 1;
            }
            let first_start = start_times(&point).into_iter().min();
            let date = PointDate {
                slot: point.slot,
                started: first_start.unwrap_or(point.slot.time()),
                restore_count,
            };
            points.push(DatedPoint {
                snapshots: point,
                date,
            });
        }
        points.reverse();
        Self {
            etcd_cluster: etcd_cluster.clone(),
            observed: observed.clone(),
            newest_first: points,
            lineage,
            warnings: [observed.parse_warnings.clone(), untrusted_warnings].concat(),
        }
    }

    /// Returns the dates of all points, newest first.
    pub fn dates(&self) -> impl Iterator<Item = PointDate> {
        self.newest_first.iter().map(|point| point.date)
    }

    /// Returns the replacement that brought in this point's etcd, unless it was accepted.
    #[must_use]
    pub fn replaced_data(&self, slot: Slot) -> Option<ReplacedData> {
        let replacement = self.lineage.replacement(Some(slot))?;
        (!replacement.is_accepted).then(|| ReplacedData {
            etcd_cluster: self.etcd_cluster.clone(),
            before: replacement.before,
            after: replacement.after,
        })
    }

    /// Returns a point's snapshots that look readable from the EC2 listing alone. They may be
    /// stale.
    pub fn listed_candidates(&self, slot: Slot) -> Result<Vec<ReadCandidate>, Refusal> {
        let members = self.classify_members(self.slot_index(slot)?, &ReadCache::new())?;
        if members.readable.is_empty() {
            return Err(unreadable_refusal(&members, ExplicitTarget::Unspecified));
        }
        Ok(members
            .readable
            .into_iter()
            .map(ReadCandidate::from)
            .collect())
    }

    /// Selects the latest data among the points that match `is_selected`, or the latest snapshot of
    /// `member` if one is given.
    pub fn select_latest(
        &self,
        is_selected: impl Fn(Slot) -> bool,
        member: Option<&Member>,
        cache: &ReadCache,
    ) -> Result<ReadSelection, SelectionError<Vec<Refusal>>> {
        let target = member.map_or(ExplicitTarget::Unspecified, ExplicitTarget::Member);
        let mut skipped = Vec::new();
        for (index, point) in self.newest_first.iter().enumerate() {
            if !is_selected(point.date.slot) {
                continue;
            }
            match self.select_in_point(index, target, cache) {
                Ok(selection) => {
                    return Ok(ReadSelection {
                        skipped,
                        ..selection
                    });
                }
                Err(SelectionError::NeedsInspection(snapshots)) => {
                    return Err(SelectionError::NeedsInspection(snapshots));
                }
                Err(SelectionError::Refused(refusal)) => skipped.push(refusal),
            }
        }
        Err(SelectionError::Refused(skipped))
    }

    /// Selects the latest data in a point that the user did not explicitly request, skipping
    /// members that are behind.
    pub fn select_up_to_date(
        &self,
        slot: Slot,
        cache: &ReadCache,
    ) -> Result<ReadSelection, SelectionError<Refusal>> {
        self.select_in_point(self.slot_index(slot)?, ExplicitTarget::Unspecified, cache)
    }

    /// Selects the latest data in a point that the user explicitly requested.
    pub fn select_requested(
        &self,
        slot: Slot,
        member: Option<&Member>,
        cache: &ReadCache,
    ) -> Result<ReadSelection, SelectionError<Refusal>> {
        let target = member.map_or(ExplicitTarget::Point, ExplicitTarget::Member);
        self.select_in_point(self.slot_index(slot)?, target, cache)
    }

    /// Ranks one point's members, and records a reason for each one that is excluded.
    fn select_in_point(
        &self,
        index: usize,
        target: ExplicitTarget<'_>,
        cache: &ReadCache,
    ) -> Result<ReadSelection, SelectionError<Refusal>> {
        let mut members = self.classify_members(index, cache)?;
        let is_wanted = |readable: &ReadableSnapshot<'_>| match target {
            ExplicitTarget::Member(member) => readable.snapshot.member_ref.member == *member,
            ExplicitTarget::Unspecified | ExplicitTarget::Point => true,
        };
        if !members.readable.iter().any(is_wanted) {
            return Err(unreadable_refusal(&members, target).into());
        }
        let earlier = self.comparison_points(index, &members, cache)?;

        let mut current = Vec::new();
        let mut outdated = Vec::new();
        for readable in members.readable.iter().copied().filter(is_wanted) {
            let reason = readable
                .position
                .and_then(|own| staleness_reason(readable.snapshot, own, &members, &earlier));
            match reason {
                Some(reason) => outdated.push((readable, reason)),
                None => current.push(readable),
            }
        }

        let mut caveat = None;
        if let (Some(best), ExplicitTarget::Unspecified | ExplicitTarget::Point) =
            (current.first(), target)
        {
            caveat = no_quorum_caveat(best, &members, cache);
        }
        for (readable, reason) in outdated {
            let member = &readable.snapshot.member_ref.member;
            if current.is_empty() && !matches!(target, ExplicitTarget::Unspecified) {
                caveat = Some(text![
                    format!("{} does not have the newest data: ", members.point.slot),
                    reason.describe(member)
                ]);
                current.push(readable);
            } else {
                members.excluded.insert(member.clone(), reason);
            }
        }
        if current.is_empty() {
            return Err(unreadable_refusal(&members, target).into());
        }
        Ok(ReadSelection {
            candidates: current.into_iter().map(ReadCandidate::from).collect(),
            excluded: members.excluded,
            skipped: Vec::new(),
            caveat,
            warnings: self.warnings.clone(),
        })
    }

    /// Returns the earlier points that may have newer data than some member of the point at
    /// `index`, newest first. The search stops at a restore. It usually also stops at the first
    /// point in which the positions of a quorum of members are known.
    fn comparison_points(
        &self,
        index: usize,
        members: &ClassifiedMembers<'_>,
        cache: &ReadCache,
    ) -> Result<Vec<ClassifiedMembers<'_>>, SelectionError<Refusal>> {
        // The only member of an etcd cluster has every committed write, so it cannot be behind an
        // earlier point.
        if members.point.expected_members().len() == 1 {
            return Ok(Vec::new());
        }
        let restore_count = self.newest_first[index].date.restore_count;
        let mut before = (index + 1..self.newest_first.len())
            .take_while(|index| self.newest_first[*index].date.restore_count == restore_count)
            .filter_map(|index| self.classify_members(index, cache).ok())
            .peekable();

        let mut uninspected = members.uninspected(cache);
        if !uninspected.is_empty() {
            // Also request the previous point, which is nearly always needed, to save a round of
            // reads.
            uninspected.extend(
                before
                    .peek()
                    .into_iter()
                    .flat_map(|next| next.uninspected(cache)),
            );
            return Err(SelectionError::NeedsInspection(uninspected));
        }
        if members.known_positions().next().is_none() {
            return Ok(Vec::new());
        }
        // A volume that has moved to another etcd cluster says nothing about its earlier data.
        let comparable_volumes = |point: &ClassifiedMembers<'_>| -> Vec<VolumeId> {
            let comparable = point.known_positions().filter(|(_, position)| {
                let mut own = members.known_positions();
                own.all(|(_, own)| !own.is_different_cluster(*position))
            });
            comparable.map(|(it, _)| it.volume.id.clone()).collect()
        };
        let mut seen_volumes = BTreeSet::from_iter(comparable_volumes(members));
        let mut earlier = Vec::new();
        for point in before {
            // Skip a point if its only readable snapshot is of a volume that was already seen in a
            // newer point. A member that runs alone can produce many such points.
            let is_seen = |readable: &ReadableSnapshot<'_>| {
                seen_volumes.contains(&readable.snapshot.volume.id)
            };
            if point.readable.len() == 1 && point.readable.iter().all(is_seen) {
                continue;
            }
            let uninspected = point.uninspected(cache);
            if !uninspected.is_empty() {
                return Err(SelectionError::NeedsInspection(uninspected));
            }
            seen_volumes.extend(comparable_volumes(&point));
            let is_enough = is_conclusive(members, &point);
            earlier.push(point);
            if is_enough {
                break;
            }
        }
        Ok(earlier)
    }

    /// Classifies a point's members. Refuses a defective point, because it is unclear which
    /// snapshots belong to its members.
    fn classify_members(
        &self,
        index: usize,
        cache: &ReadCache,
    ) -> Result<ClassifiedMembers<'_>, Refusal> {
        let point = &self.newest_first[index].snapshots;
        if let Some(defect) = point.defect() {
            let message = text![
                format!("{}: {defect}. Specify a ", point.slot),
                field!(export.snapshot),
                " instead"
            ];
            return Err(Refusal::new(RefusalKind::IncompleteRecoveryPoint, message));
        }
        Ok(ClassifiedMembers::classify(point, &self.observed, cache))
    }

    fn slot_index(&self, slot: Slot) -> Result<usize, Refusal> {
        let index = self.dates().position(|date| date.slot == slot);
        index.ok_or_else(|| {
            let message = format!(
                "{} has no recovery point {slot} in this account and region",
                self.etcd_cluster
            );
            Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
        })
    }
}

/// Returns the start times of the point's selected snapshots, or of all snapshots if none has
/// completed.
fn start_times(point: &RecoveryPoint) -> Vec<Timestamp> {
    let mut snapshots: Vec<_> = point.selected_snapshots().into_values().collect();
    if snapshots.is_empty() {
        snapshots.extend(&point.snapshots);
    }
    snapshots.iter().map(|snapshot| snapshot.started).collect()
}

/// Returns a caveat if too few members have known positions to form a quorum. The best member's
/// data may then be stale, because its etcd may have stopped after the previous point.
fn no_quorum_caveat(
    best: &ReadableSnapshot<'_>,
    members: &ClassifiedMembers<'_>,
    cache: &ReadCache,
) -> Option<Text> {
    let mut reasons = Vec::new();
    for (member, reason) in &members.excluded {
        reasons.push(reason.describe(member));
    }
    for ReadableSnapshot { snapshot, .. } in &members.readable {
        if let Some(ReadCacheEntry::Inconclusive(reason)) = cache.get(&snapshot.id)
            && snapshot.id != best.snapshot.id
        {
            let member = &snapshot.member_ref.member;
            reasons.push(text!["member {member}: {reason}"]);
        }
    }
    if reasons.is_empty() || members.has_quorum_positions() {
        return None;
    }
    let (slot, member) = (members.point.slot, &best.snapshot.member_ref.member);
    Some(text![
        "the data comes from member {member} in {slot}. If its etcd had stopped, the data is \
         older than that. Too few members are readable to check this: ",
        Text::join(reasons, "; ")
    ])
}

/// Builds the refusal for a point in which the requested member is unreadable, or all members are
/// unreadable.
fn unreadable_refusal(members: &ClassifiedMembers<'_>, target: ExplicitTarget<'_>) -> Refusal {
    let slot = members.point.slot;
    let mut kinds = Vec::new();
    let mut reasons = Vec::new();
    for (member, reason) in &members.excluded {
        let is_wanted = !matches!(target, ExplicitTarget::Member(requested) if requested != member);
        if is_wanted && *reason != MemberExclusion::NoSnapshot {
            kinds.push(reason.refusal_kind());
            reasons.push(reason.describe(member));
        }
    }
    let Some(first_kind) = kinds.first() else {
        let subject = match target {
            ExplicitTarget::Member(member) => format!("member {member}"),
            ExplicitTarget::Unspecified | ExplicitTarget::Point => "any member".to_owned(),
        };
        let message = format!("{slot}: there is no completed snapshot of {subject}");
        return Refusal::new(RefusalKind::IncompleteRecoveryPoint, message);
    };
    // Prefer these types: the operator can unarchive a snapshot, and must know about a corrupt one.
    let kind = [RefusalKind::SnapshotArchived, RefusalKind::CorruptSnapshot]
        .into_iter()
        .find(|kind| kinds.contains(kind))
        .unwrap_or(*first_kind);
    Refusal::new(kind, text!["{slot}: ", Text::join(reasons, "; ")])
}
