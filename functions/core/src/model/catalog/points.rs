//! Turns recovery points into entries.

use etcd_backup_contract::point::Verdict;
use jiff::Timestamp;

use super::entry::{DataEntry, MemberSource};
use crate::model::ec2::volume::Volume;
use crate::model::lineage::Lineage;
use crate::model::point::damage::LastVerdicts;
use crate::model::point::divergence::Divergences;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::startable::known_flaw;
use crate::model::point::survivor::is_survivor_point;
use crate::model::raft::quorum;
use crate::model::snapshot::ManagedSnapshot;

/// Returns the entries for the points, newest first.
pub(super) fn entries(
    points: &[RecoveryPoint],
    volumes: &[Volume],
    lineage: &Lineage,
    now: Timestamp,
) -> Vec<DataEntry> {
    let divergences = Divergences::find(points, volumes);
    let mut verdicts = LastVerdicts::default();
    let mut entries = Vec::new();
    for point in points.iter().rev() {
        verdicts.add(point);
        if is_survivor_point(point) {
            continue;
        }
        let (need, usable) = lineage.usable_snapshots(point, &divergences, now);
        let source = |snapshot: &ManagedSnapshot| MemberSource {
            snapshot: snapshot.id.clone(),
            zone: Some(snapshot.volume.zone.clone()),
        };
        let member_count = point.expected_members().len();
        let is_ok = |snapshot: &&ManagedSnapshot| snapshot.verdict() == Some(Verdict::Ok);
        entries.push(DataEntry {
            time: point.slot.time(),
            last_start: point.last_start().unwrap_or(point.slot.time()),
            point: Some(point.slot),
            snapshots: point
                .all_snapshots()
                .map(|snapshot| snapshot.id.clone())
                .collect(),
            member_count,
            need,
            flaw: known_flaw(point),
            is_degraded: usable
                .values()
                .any(|snapshot| snapshot.verdict() == Some(Verdict::Degraded)),
            is_shrunk: point.shrunk,
            is_intact_minority: (1..quorum(member_count)).contains(&usable.len())
                && usable.values().all(is_ok),
            follows_damage: verdicts.damages_quorum(point, usable.values().copied()),
            original: Some(point.slot),
            follows_blank_volumes: false,
            members: usable
                .into_iter()
                .map(|(member, snapshot)| (member.clone(), source(snapshot)))
                .collect(),
        });
    }
    entries.reverse();
    entries
}
