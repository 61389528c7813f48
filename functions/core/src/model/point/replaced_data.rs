//! Detects when an etcd cluster has been recreated or has lost writes without a volume restore.
//!
//! etcd-manager moves the data to `data-trashcan/` and creates a new etcd cluster on the same
//! volumes when it restores a backup from its store, when such a restore fails, or when the store
//! lacks `control/etcd-cluster-created` (docs/restore.md#what-destroys-a-healthy-etcd-cluster). It
//! also restores a backup when etcd is downgraded, or upgraded by several minor versions
//! (`UpgradeInPlaceSupported` and `stopForUpgrade`, etcd-manager). If all volumes are lost, kops
//! creates blank ones and etcd-manager starts a new etcd on them. Snapshots of an empty etcd look
//! as healthy as any others. This tool's restores create volumes from snapshots, so they are never
//! mistaken for a replacement.
//!
//! `verify` reports the replacement, and retention keeps the last point before it. Both use
//! `PointFindings::is_replaced_since`.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Precondition, Remedy, Text};
use etcd_backup_contract::notification::DataReplaced;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{links, text};
use jiff::SignedDuration;

use super::advice::{accept_data, accept_deletion, verify_event};
use super::deletion::split_by_cluster;
use super::recovery_point::RecoveryPoint;
use crate::model::ec2::ids::{EtcdClusterId, Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::raft::{RaftPosition, quorum};
use crate::model::snapshot::ManagedSnapshot;

/// How long to keep the last recovery point from before a volume or etcd's data was replaced. That
/// point matters because the replacement may be empty: kops creates a blank volume for a member
/// that has no volume (`EBSVolume.Find`, kops-volumes).
pub(crate) const REPLACEMENT_RETENTION: SignedDuration = SignedDuration::from_hours(30 * 24);

/// The Raft positions that `verify` found for a recovery point's members.
#[derive(Debug)]
pub(crate) struct PointFindings<'a> {
    pub slot: Slot,
    members: BTreeMap<&'a Member, MemberContents<'a>>,
}

/// A member's snapshot and its verified Raft position.
#[derive(Debug)]
struct MemberContents<'a> {
    snapshot: &'a ManagedSnapshot,
    position: RaftPosition,
}

impl MemberContents<'_> {
    /// Returns whether this snapshot was taken after `before`, from either the same volume or a
    /// replacement volume that was created blank. A replacement volume created from a snapshot is
    /// not comparable, because it is expected to have different data.
    fn is_comparable_with(&self, before: &Self) -> bool {
        let volume = &self.snapshot.volume;
        let is_not_restored = volume.id == before.snapshot.volume.id || volume.created_blank;
        is_not_restored && before.snapshot.started < self.snapshot.started
    }
}

impl<'a> PointFindings<'a> {
    /// Collects a point's verified positions. Returns `None` if the point is invalid or fewer than
    /// a quorum of positions are known, since it then says nothing about the whole etcd cluster.
    pub(crate) fn from_point(point: &'a RecoveryPoint) -> Option<Self> {
        let mut members = BTreeMap::new();
        for (member, snapshot) in point.selected_snapshots() {
            if let Some(position) = snapshot.position() {
                members.insert(member, MemberContents { snapshot, position });
            }
        }
        if members.len() < quorum(point.expected_members().len()) || !point.is_valid() {
            return None;
        }
        Some(Self {
            slot: point.slot,
            members,
        })
    }

    /// Returns whether etcd's data was replaced since `before`, meaning that most of the compared
    /// members now have a different cluster ID or a lower revision. A member is compared only if it
    /// is on the same volume as before, or on a volume that was created blank.
    ///
    /// Each member is compared with its own earlier snapshot, and a volume's revision never
    /// decreases while its etcd runs, so the skew between members does not matter. A single member
    /// that was wiped and then rejoined does not count as data loss.
    pub(crate) fn is_replaced_since(&self, before: &Self) -> bool {
        let mut compared = 0_usize;
        let mut changed = 0;
        for (member, new) in &self.members {
            let Some(old) = before.members.get(member) else {
                // Members that were added since may have formed an etcd of their own (kops#5580).
                let old_id = before.most_advanced().and_then(|old| old.cluster);
                let has_other_id = old_id
                    .zip(new.position.cluster)
                    .is_some_and(|(old, new)| old != new);
                if has_other_id && new.snapshot.volume.created_blank {
                    compared += 1;
                    changed += 1;
                }
                continue;
            };
            if !new.is_comparable_with(old) {
                continue;
            }
            compared += 1;
            if is_data_replaced(&old.position, &new.position) {
                changed += 1;
            }
        }
        changed * 2 > compared
    }

    /// Returns whether a restore happened since `before`: all volumes are different, and at least
    /// one was created from a snapshot. The other volumes may have been created blank, because
    /// members that join later also receive the restored data.
    fn is_restored_since(&self, before: &Self) -> bool {
        let has_restored_volume = self
            .members
            .values()
            .any(|member| !member.snapshot.volume.created_blank);
        has_restored_volume && self.volumes().is_disjoint(&before.volumes())
    }

    fn volumes(&self) -> BTreeSet<&VolumeId> {
        self.members
            .values()
            .map(|member| &member.snapshot.volume.id)
            .collect()
    }

    /// Returns the position of the member with the most advanced database.
    fn most_advanced(&self) -> Option<&RaftPosition> {
        self.members
            .values()
            .map(|member| &member.position)
            .max_by_key(|position| (position.revision, position.commit))
    }
}

/// Returns whether a member's cluster ID has changed or its position has regressed. Unknown values
/// are not compared.
pub(super) fn is_data_replaced(old: &RaftPosition, new: &RaftPosition) -> bool {
    if let (Some(old_id), Some(new_id)) = (old.cluster, new.cluster)
        && old_id != new_id
    {
        return true;
    }
    // Equal IDs and revisions do not rule out a replacement: etcd 2 has no revision, and protokube
    // gives an empty etcd the same IDs as before. So compare the commit index and term, which Raft
    // never decreases. The log end is not compared, because Raft can overwrite it.
    if old.revision == new.revision {
        return new.commit < old.commit || new.term < old.term;
    }
    match (old.revision, new.revision) {
        (Some(old_revision), Some(new_revision)) => new_revision < old_revision,

        _ => false,
    }
}

/// A replacement of an etcd cluster's data between two recovery points.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DataReplacement {
    /// The last inspected point with the old data.
    pub before: Slot,
    /// The first inspected point with the new data.
    pub after: Slot,
    /// The valid but unverified points between `before` and `after`, newest first.
    pub(crate) unverified: Vec<Slot>,
    /// Whether `accept_data` has confirmed the replacement. A node could forge this, so retention
    /// and the alarm must not depend on it.
    pub(crate) is_accepted: bool,
    /// Whether the new data is on different volumes, as in a recreated cluster.
    is_on_new_volumes: bool,
    /// A description of how the new data differs from the old.
    difference: String,
}

/// Returns all data replacements, oldest first. `points` must be sorted newest first.
#[must_use]
pub fn find_replacements(points: &[RecoveryPoint]) -> Vec<DataReplacement> {
    split_by_cluster(points)
        .rev()
        .flat_map(find_cluster_replacements)
        .collect()
}

pub(super) fn find_cluster_replacements(points: &[RecoveryPoint]) -> Vec<DataReplacement> {
    let contents: Vec<PointFindings<'_>> = points
        .iter()
        .rev()
        .filter_map(PointFindings::from_point)
        .collect();
    let mut replacements = Vec::new();
    for pair in contents.windows(2) {
        if let [before, after] = pair
            && after.is_replaced_since(before)
            && !after.is_restored_since(before)
        {
            let slot_index = |slot: Slot| points.partition_point(|point| point.slot > slot);
            let unverified = points[slot_index(after.slot) + 1..slot_index(before.slot)]
                .iter()
                .filter(|point| point.is_valid() && point.lacks_verdict());
            replacements.push(DataReplacement {
                before: before.slot,
                after: after.slot,
                unverified: unverified.map(|point| point.slot).collect(),
                is_accepted: after
                    .members
                    .values()
                    .any(|member| member.snapshot.data_accepted),
                is_on_new_volumes: before.volumes().is_disjoint(&after.volumes()),
                difference: describe_differences(before, after),
            });
        }
    }
    replacements
}

/// Returns a warning if the point follows a [recent replacement](find_recent).
pub(crate) fn warning(
    etcd_cluster: &EtcdClusterId,
    points: &[RecoveryPoint],
    point: &RecoveryPoint,
) -> Option<Warning> {
    let cluster_points = split_by_cluster(points)
        .find(|cluster_points| cluster_points.iter().any(|other| other.slot == point.slot))?;
    find_recent(cluster_points, point).map(|replacement| replacement.warning(etcd_cluster))
}

/// Returns the latest data replacement in the 30 days up to `point`, unless a restore has since
/// created new volumes. `points` must belong to one cluster and be sorted newest first.
pub(crate) fn find_recent(
    points: &[RecoveryPoint],
    point: &RecoveryPoint,
) -> Option<DataReplacement> {
    let replacement = find_cluster_replacements(points)
        .into_iter()
        .rfind(|replacement| {
            replacement.after <= point.slot
                && point.slot.since(replacement.after) < REPLACEMENT_RETENTION
        })?;
    let first_after = points
        .iter()
        .find(|candidate| candidate.slot == replacement.after)?;
    // Check all of the point's snapshots, since it may still be pending.
    let affected_volumes = source_volumes(first_after);
    let has_only_new_volumes = point
        .snapshots
        .iter()
        .all(|snapshot| !affected_volumes.contains(&snapshot.volume.id));
    if has_only_new_volumes {
        return None;
    }
    Some(replacement)
}

/// Returns the source volumes of the snapshots that a restore would use.
pub(crate) fn source_volumes(point: &RecoveryPoint) -> BTreeSet<&VolumeId> {
    point
        .selected_snapshots()
        .into_values()
        .map(|snapshot| &snapshot.volume.id)
        .collect()
}

/// Describes how two points' most advanced members differ, such as `revision 4 instead of 9000`.
fn describe_differences(before: &PointFindings<'_>, after: &PointFindings<'_>) -> String {
    let (Some(old), Some(new)) = (before.most_advanced(), after.most_advanced()) else {
        return String::new();
    };
    let mut differences = Vec::new();
    if let (Some(old), Some(new)) = (old.cluster, new.cluster)
        && old != new
    {
        differences.push(format!("cluster id {new:x} instead of {old:x}"));
    }
    if let (Some(old), Some(new)) = (old.revision, new.revision)
        && old != new
    {
        differences.push(format!("revision {new} instead of {old}"));
    }
    if differences.is_empty() {
        differences.push(format!("log position {} instead of {}", new.last, old.last));
    }
    differences.join(", ")
}

impl DataReplacement {
    /// Describes the replacement and the remedy in one paragraph.
    fn message(&self, etcd_cluster: &EtcdClusterId) -> Text {
        let Self {
            before,
            after,
            difference,
            ..
        } = self;
        let mut message = text![
            "the data of {etcd_cluster} was replaced between {before} and {after}, although no \
             restore created new volumes: {difference}. "
        ];
        if self.is_on_new_volumes {
            message.push(text![
                Precondition::DeletedOnPurpose,
                " and created it again, ",
                accept_deletion(&etcd_cluster.cluster, None),
                ". "
            ]);
        }
        message.push(text![
            Precondition::DataReplacedOnPurpose,
            ", such as by an etcd-manager restore, ",
            accept_data(etcd_cluster),
            ". ",
            Precondition::DataReplacedByMistake,
            ", follow ",
            links::EMPTY_OR_STALE_ETCD
        ]);
        if let Some(&unverified) = self.unverified.first() {
            return text![
                message,
                ". Points after {before} may still have the old data. Once the hourly sweep has \
                 verified them, the list shows which point to restore. To verify the last of them \
                 now, ",
                Remedy::send(verify_event(etcd_cluster, unverified))
            ];
        }
        let plan = Event {
            recovery_point: Some(before.to_string()),
            replace: Some(true),
            ..etcd_cluster.event(Mode::Plan)
        };
        text![
            message,
            ". To plan the restore of the last point before the change, which is kept for 30 \
             days, ",
            Remedy::send(plan)
        ]
    }

    /// Returns the `DataReplaced` warning for this replacement.
    #[must_use]
    pub fn warning(&self, etcd_cluster: &EtcdClusterId) -> Warning {
        let Self { before, after, .. } = self;
        let message = if self.is_accepted {
            text![
                "the data of {etcd_cluster} was replaced between {before} and {after}, and that was \
                 accepted as intended. The last recovery point with the earlier data is {before}"
            ]
        } else {
            self.message(etcd_cluster)
        };
        etcd_cluster.warning(WarningType::DataReplaced, message)
    }

    /// Builds the detail of the `Etcd Data Replaced` event.
    #[must_use]
    pub fn notification(&self, etcd_cluster: &EtcdClusterId) -> DataReplaced {
        DataReplaced {
            cluster: etcd_cluster.cluster.to_string(),
            etcd_cluster: etcd_cluster.name.to_string(),
            recovery_point: self.after.time(),
            last_before: self.before.time(),
            message: self.message(etcd_cluster),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::model::fixtures::{MEMBERS, main_etcd_cluster, point};
    use crate::model::snapshot::SnapshotState::Completed;

    fn point_at(hour: u8) -> RecoveryPoint {
        point(&format!("2026-11-23T{hour:02}:00:00Z"), &[Completed; 3])
    }

    fn with_new_volumes(point: RecoveryPoint, members: &[&str]) -> RecoveryPoint {
        members.iter().fold(point, |point, member| {
            point.with_volume(member, &format!("vol-{member}-new"))
        })
    }

    /// Returns the hours of the points before and after each replacement. `points` must be sorted
    /// newest first.
    fn replacement_hours(points: &[RecoveryPoint]) -> Vec<(i8, i8)> {
        let hour = |slot: Slot| slot.time().to_zoned(jiff::tz::TimeZone::UTC).hour();
        find_replacements(points)
            .iter()
            .map(|replacement| (hour(replacement.before), hour(replacement.after)))
            .collect()
    }

    #[test]
    fn detects_new_cluster_id_or_lower_revision() {
        let old = || point_at(1).with_etcd_state("c1", 500);
        for (now, expected) in [
            (point_at(4).with_etcd_state("c1", 500), vec![]),
            (point_at(4).with_etcd_state("c2", 900), vec![(1, 4)]),
            (point_at(4).with_etcd_state("c1", 499), vec![(1, 4)]),
        ] {
            assert_eq!(replacement_hours(&[now.clone(), old()]), expected);
            assert_eq!(
                replacement_hours(&[now.clone(), point_at(3), point_at(2), old()]),
                expected,
                "unverified points should be ignored"
            );
            assert_eq!(
                replacement_hours(&[now.clone(), point_at(3).corrupt(), old()]),
                expected,
                "corrupt points should be ignored"
            );
            let again = point_at(5).with_etcd_state("c3", 1);
            assert_eq!(
                replacement_hours(&[again, now, old()]),
                [expected, vec![(4, 5)]].concat()
            );
        }
    }

    #[test]
    fn volume_restore_is_not_data_replacement() {
        let old = || point_at(1).with_etcd_state("c1", 500);
        let restored = |members| with_new_volumes(point_at(2).with_etcd_state("c1", 100), members);
        assert_eq!(replacement_hours(&[restored(&MEMBERS), old()]), []);
        assert_eq!(
            replacement_hours(&[restored(&["a"]), old()]),
            [(1, 2)],
            "different data on the old volumes of b and c should count as replaced"
        );
        assert_eq!(
            replacement_hours(&[
                point_at(3).with_etcd_state("c1", 600),
                restored(&MEMBERS),
                old()
            ]),
            [],
            "an undo should not count as replaced data"
        );
    }

    /// kops creates blank volumes when it finds none (`EBSVolume.Find`), and etcd-manager starts a
    /// new etcd on them if the store lacks `control/etcd-cluster-created`.
    #[test]
    fn detects_new_etcd_on_blank_volumes() {
        let on_blank = |members: &[&str], id| {
            let mut now = with_new_volumes(point_at(2).with_etcd_state(id, 12), members);
            for snapshot in now
                .snapshots
                .iter_mut()
                .filter(|snapshot| members.contains(&snapshot.member_ref.member.as_str()))
            {
                Arc::make_mut(&mut snapshot.volume).created_blank = true;
            }
            now
        };
        let old = || point_at(1).with_etcd_state("c1", 5);
        assert_eq!(
            replacement_hours(&[on_blank(&MEMBERS, "c2"), old()]),
            [(1, 2)]
        );
        assert_eq!(
            replacement_hours(&[on_blank(&["b"], "c1"), old()]),
            [],
            "a rejoined member should not count as replaced data"
        );
    }

    #[test]
    fn single_member_change_is_not_replacement() {
        let old = || point_at(1).with_etcd_state("c1", 500);
        for now in [
            point_at(2)
                .with_etcd_state("c1", 600)
                .with_position("b", 7, 7),
            point_at(2)
                .with_etcd_state("c1", 600)
                .with_other_cluster_id("b"),
        ] {
            assert_eq!(replacement_hours(&[now, old()]), []);
        }
        assert_eq!(
            replacement_hours(&[point_at(2).with_position("b", 7, 7), old()]),
            [],
            "one verified member of three should not be enough"
        );
        assert_eq!(
            replacement_hours(&[
                point_at(2)
                    .with_position("b", 7, 7)
                    .with_position("c", 7, 7),
                old()
            ]),
            [(1, 2)],
            "a verified quorum should be enough"
        );
    }

    /// A retry of the 02:00 backup created its snapshots after those of a manual backup at 02:01.
    #[test]
    fn members_are_compared_by_snapshot_start_time() {
        let mut late = point_at(2).with_etcd_state("c1", 510);
        late.snapshots
            .iter_mut()
            .for_each(|snapshot| snapshot.started += SignedDuration::from_mins(2));
        let manual = point("2026-11-23T02:01:00Z", &[Completed; 3]).with_etcd_state("c1", 505);
        assert_eq!(replacement_hours(&[manual, late]), []);
    }

    #[test]
    fn unknown_values_are_not_compared() {
        let without_key = |key: &str, point: RecoveryPoint| {
            let mut point = point;
            for verified in point
                .snapshots
                .iter_mut()
                .filter_map(|snapshot| snapshot.verified.as_mut())
            {
                let words = verified.split(' ').filter(|pair| !pair.starts_with(key));
                *verified = words.collect::<Vec<_>>().join(" ");
            }
            point
        };
        let old = || point_at(1).with_etcd_state("c1", 500);
        assert_eq!(
            replacement_hours(&[
                without_key("cluster=", point_at(2).with_etcd_state("c2", 600)),
                old()
            ]),
            []
        );
        assert_eq!(
            replacement_hours(&[
                without_key("revision=", point_at(2).with_etcd_state("c1", 100)),
                old()
            ]),
            []
        );
    }

    #[test]
    fn notification_describes_change_and_rollback() {
        let points = [
            point_at(4).with_etcd_state("c2", 12),
            point_at(1).with_etcd_state("c1", 500),
        ];
        let notification = find_replacements(&points)[0].notification(&main_etcd_cluster());
        assert_eq!(
            (notification.last_before, notification.recovery_point),
            (point_at(1).slot.time(), point_at(4).slot.time())
        );
        for expected in [
            "the data of main of k8s.example.com was replaced",
            "between 2026-11-23T01:00:00Z and 2026-11-23T04:00:00Z,",
            ": cluster id c2 instead of c1, revision 12 instead of 500.",
            r#""recovery_point": "2026-11-23T01:00:00Z", "replace": true}"#,
        ] {
            assert!(
                notification.message.contains(expected),
                "{:?}",
                notification.message
            );
        }
    }

    #[test]
    fn warning_lasts_30_days_or_until_restore() {
        let warns = |newest: &str, members: &[&str]| {
            let newest = with_new_volumes(
                point(newest, &[Completed; 3]).with_etcd_state("c2", 90),
                members,
            );
            let points = [
                newest.clone(),
                point_at(4).with_etcd_state("c2", 12),
                point_at(1).with_etcd_state("c1", 500),
            ];
            assert_eq!(
                warning(&main_etcd_cluster(), &points, &points[2]),
                None,
                "the point with the old data should have no warning"
            );
            warning(&main_etcd_cluster(), &points, &newest).is_some()
        };
        assert!(warns("2026-12-23T03:00:00Z", &[]));
        assert!(!warns("2026-12-23T04:00:00Z", &[]));
        assert!(!warns("2026-11-24T04:00:00Z", &MEMBERS));
    }
}
