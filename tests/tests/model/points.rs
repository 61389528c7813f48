//! The model's independent grouping of EC2 snapshots into recovery points.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use scenarios::resources::SimulatedSnapshot;

use super::verdicts::{self, RetentionVerdict};

/// The names of a kops cluster and of one of its etcd clusters.
pub(super) type ModelClusterKey = (String, String);

/// An etcd cluster's recovery points, keyed by slot in seconds since the Unix epoch.
pub(super) type PointsBySlot = BTreeMap<i64, BackupModelPoint>;

/// Points by etcd cluster.
pub(super) type PointsByCluster = BTreeMap<ModelClusterKey, PointsBySlot>;

/// The snapshots of one etcd cluster for one slot.
#[derive(Clone, Debug, Default)]
pub(super) struct BackupModelPoint(pub(super) Vec<BackupModelSnapshot>);

/// The model's view of a snapshot created by this tool.
#[derive(Clone, Debug)]
pub(super) struct BackupModelSnapshot {
    pub(super) id: String,
    pub(super) member: String,
    pub(super) members: Vec<String>,
    pub(super) volume: String,
    pub(super) was_created_blank: bool,
    pub(super) state: String,
    pub(super) started: i64,
    pub(super) pinned: bool,
    pub(super) is_manual: bool,
    pub(super) verdict: RetentionVerdict,
}

/// Groups the managed snapshots into recovery points. A managed snapshot belongs to `account`, has
/// the backup tags, and comes from the volume that its tags name.
pub(super) fn group_points(account: &str, snapshots: &[SimulatedSnapshot]) -> PointsByCluster {
    let mut all = PointsByCluster::new();
    for snapshot in snapshots
        .iter()
        .filter(|snapshot| snapshot.owner == account)
    {
        if let Some((etcd_cluster, slot, parsed)) = parse_managed(snapshot) {
            all.entry(etcd_cluster)
                .or_default()
                .entry(slot)
                .or_default()
                .0
                .push(parsed);
        }
    }
    all
}

fn parse_managed(
    snapshot: &SimulatedSnapshot,
) -> Option<(ModelClusterKey, i64, BackupModelSnapshot)> {
    let tags = &snapshot.tags;
    let slot: Timestamp = tags.get("etcd-backup/recovery-point")?.parse().ok()?;
    let tagged_volume = tags
        .get("etcd-backup/volume")?
        .split(' ')
        .find_map(|word| word.strip_prefix("id="))?;
    if tagged_volume != snapshot.volume {
        return None;
    }
    let (cluster, etcd) = (
        tags.get("etcd-backup/cluster")?,
        tags.get("etcd-backup/etcd-cluster")?,
    );
    let (member, members) = tags.get("etcd-backup/member")?.split_once('/')?;
    let parsed = BackupModelSnapshot {
        id: snapshot.id.clone(),
        member: member.to_owned(),
        members: members.split(',').map(str::to_owned).collect(),
        volume: snapshot.volume.clone(),
        was_created_blank: tags["etcd-backup/volume"].contains(" made=blank"),
        state: snapshot.state.clone(),
        started: snapshot.start_time.as_millisecond(),
        pinned: tags
            .get("etcd-backup/keep")
            .is_some_and(|value| value != "false"),
        is_manual: tags.get("etcd-backup/trigger")? == "manual",
        verdict: RetentionVerdict::parse(tags.get(verdicts::TAG).map(String::as_str)),
    };
    Some(((cluster.clone(), etcd.clone()), slot.as_second(), parsed))
}

impl BackupModelSnapshot {
    pub(super) fn is_usable(&self) -> bool {
        self.state == "pending" || self.state == "completed"
    }
}

impl BackupModelPoint {
    pub(super) fn members(&self) -> BTreeSet<&str> {
        self.0
            .iter()
            .flat_map(|snapshot| &snapshot.members)
            .map(String::as_str)
            .collect()
    }

    /// The number of a member's snapshots that have one of these states.
    pub(super) fn count(&self, member: &str, states: &[&str]) -> usize {
        self.0
            .iter()
            .filter(|snapshot| {
                snapshot.member == member && states.contains(&snapshot.state.as_str())
            })
            .count()
    }

    pub(super) fn is_complete(&self) -> bool {
        !self.0.is_empty()
            && self
                .members()
                .iter()
                .all(|member| self.count(member, &["completed"]) > 0)
    }

    /// Returns whether most members have a completed snapshot that counts.
    pub(super) fn has_quorum(&self, counts: impl Fn(&BackupModelSnapshot) -> bool) -> bool {
        let completed = self.0.iter().filter(|it| it.state == "completed");
        let counted = completed.filter(|snapshot| counts(snapshot));
        let members: BTreeSet<&String> = counted.map(|snapshot| &snapshot.member).collect();
        members.len() > self.members().len() / 2
    }

    /// Returns whether every member has a usable snapshot, but some are still pending.
    pub(super) fn is_pending(&self) -> bool {
        !self.is_complete()
            && self
                .members()
                .iter()
                .all(|member| self.count(member, &["completed", "pending"]) > 0)
    }

    pub(super) fn is_manual(&self) -> bool {
        self.0.iter().all(|snapshot| snapshot.is_manual)
    }

    pub(super) fn is_pinned(&self) -> bool {
        self.0.iter().any(|snapshot| snapshot.pinned)
    }

    /// The volume whose snapshot a restore would use for this member.
    pub(super) fn volume(&self, member: &str) -> Option<&str> {
        self.least_skewed_set()
            .into_iter()
            .find(|snapshot| snapshot.member == member)
            .map(|snapshot| snapshot.volume.as_str())
    }

    /// The skew of the snapshots that a restore would use, in milliseconds.
    pub(super) fn skew(&self) -> Option<i64> {
        skew(&self.least_skewed_set())
    }

    /// Whether one of the snapshots that a restore would use is corrupt.
    pub(super) fn is_corrupt(&self) -> bool {
        self.least_skewed_set()
            .iter()
            .any(|snapshot| snapshot.verdict == RetentionVerdict::Corrupt)
    }

    /// Returns whether a member has usable snapshots of several volumes, because its volume was
    /// replaced during the slot.
    pub(super) fn has_conflicting_volumes(&self) -> bool {
        self.members().iter().any(|member| {
            let member_snapshots = self
                .0
                .iter()
                .filter(|snapshot| snapshot.member == *member && snapshot.is_usable());
            member_snapshots
                .map(|snapshot| snapshot.volume.as_str())
                .collect::<BTreeSet<_>>()
                .len()
                > 1
        })
    }

    /// Returns whether the point is corrupt or has conflicting volumes, and so does not count even
    /// if it is complete.
    pub(super) fn is_defective(&self) -> bool {
        self.is_corrupt() || self.has_conflicting_volumes()
    }

    /// Whether all snapshots that a restore would use are `ok`.
    pub(super) fn is_verified(&self) -> bool {
        self.is_complete()
            && self
                .least_skewed_set()
                .iter()
                .all(|snapshot| snapshot.verdict == RetentionVerdict::Ok)
    }

    /// Returns the snapshots that a restore would use: one completed snapshot per member, with the
    /// smallest skew. Ties go to the earliest set. The result is empty unless the point is
    /// complete.
    fn least_skewed_set(&self) -> Vec<&BackupModelSnapshot> {
        let mut sets: Vec<Vec<&BackupModelSnapshot>> = vec![Vec::new()];
        for member in self.members() {
            let is_candidate = |snapshot: &&BackupModelSnapshot| {
                snapshot.member == member && snapshot.state == "completed"
            };
            let candidates: Vec<&BackupModelSnapshot> =
                self.0.iter().filter(is_candidate).collect();
            let extend = |set: &Vec<_>| {
                candidates
                    .iter()
                    .map(|snapshot| [&set[..], &[*snapshot]].concat())
                    .collect::<Vec<_>>()
            };
            sets = sets.iter().flat_map(extend).collect();
        }
        let order = |set: &Vec<&BackupModelSnapshot>| {
            let mut starts: Vec<_> = set
                .iter()
                .map(|snapshot| (snapshot.started, snapshot.id.clone()))
                .collect();
            starts.sort_unstable();
            (skew(set), starts)
        };
        sets.into_iter().min_by_key(order).unwrap_or_default()
    }

    /// Returns a copy of the point without the given snapshots.
    pub(super) fn without(&self, deleted: &BTreeSet<String>) -> Self {
        Self(
            self.0
                .iter()
                .filter(|snapshot| !deleted.contains(&snapshot.id))
                .cloned()
                .collect(),
        )
    }
}

fn skew(set: &[&BackupModelSnapshot]) -> Option<i64> {
    let starts = || set.iter().map(|snapshot| snapshot.started);
    Some(starts().max()? - starts().min()?)
}

/// The ids of all snapshots.
pub(super) fn ids<'a>(
    points: impl IntoIterator<Item = &'a PointsBySlot>,
) -> impl Iterator<Item = &'a str> {
    points
        .into_iter()
        .flat_map(PointsBySlot::values)
        .flat_map(|point| &point.0)
        .map(|snapshot| snapshot.id.as_str())
}

/// Formats a slot as an RFC 3339 timestamp.
pub(super) fn slot_name(slot: i64) -> String {
    Timestamp::from_second(slot).unwrap().to_string()
}
