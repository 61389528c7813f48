//! Compares two snapshots of a volume, to see whether its member is running.

use std::collections::BTreeMap;

use etcd_backup_contract::findings::{EtcdId, Findings};
use jiff::Timestamp;

use crate::model::ec2::ids::SnapshotId;
use crate::model::raft::quorum;
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::Snapshot;

/// One volume's contents at two times.
#[derive(Clone, Copy)]
pub(crate) struct Sample<'a> {
    pub earlier: &'a Findings,
    pub later: &'a Findings,
    pub from: Timestamp,
    pub to: Timestamp,
}

/// Returns the findings of the member that has applied the most, and so knows the current members.
pub(crate) fn most_current<'a>(samples: &[Sample<'a>]) -> Option<&'a Findings> {
    samples
        .iter()
        .map(|sample| sample.later)
        .max_by_key(|findings| findings.consistent_index)
}

/// Returns the voters that these members list, apart from themselves.
pub(crate) fn other_voters(peers: &[Sample<'_>]) -> Vec<EtcdId> {
    let mut voters = most_current(peers)
        .and_then(|findings| findings.voters.clone())
        .unwrap_or_default();
    voters.retain(|id| peers.iter().all(|peer| peer.later.member_id != Some(*id)));
    voters
}

impl<'a> Sample<'a> {
    /// Returns `None` unless both snapshots have been read.
    pub(crate) fn new(
        earlier: &Snapshot,
        later: &Snapshot,
        findings: &'a BTreeMap<SnapshotId, Findings>,
    ) -> Option<Self> {
        Some(Self {
            earlier: findings.get(&earlier.id)?,
            later: findings.get(&later.id)?,
            from: earlier.started,
            to: later.started,
        })
    }

    pub(crate) fn is_advancing(self) -> bool {
        self.earlier.wal_last_index.is_some()
            && self.later.wal_last_index > self.earlier.wal_last_index
    }

    /// Returns whether nothing shows progress. The database does so even if the WAL is unreadable.
    pub(crate) fn stands_still(self) -> bool {
        self.later.wal_last_index <= self.earlier.wal_last_index
            && self.later.consistent_index <= self.earlier.consistent_index
    }

    pub(crate) fn cannot_start(self) -> bool {
        self.later.verdict == Verdict::Corrupt || self.later.unstartable
    }

    /// Returns whether etcd cannot start from the volume, and is not running on it either.
    pub(crate) fn is_dead(self) -> bool {
        self.cannot_start() && self.stands_still()
    }

    /// Returns whether a quorum of the member's own etcd has moved on, and no longer lists it.
    pub(crate) fn is_removed(self, peers: &[Sample<'_>]) -> bool {
        let own = self.later;
        let (Some(id), Some(former_voters)) = (own.member_id, &own.voters) else {
            return false;
        };
        let has_removed_it = |peer: &&Sample<'_>| {
            let peer = peer.later;
            peer.cluster_id == own.cluster_id
                && peer.consistent_index >= own.consistent_index
                && peer
                    .voters
                    .as_ref()
                    .is_some_and(|voters| !voters.contains(&id))
        };
        self.stands_still()
            && peers.iter().filter(has_removed_it).count() >= quorum(former_voters.len())
    }

    /// Returns the ID of the etcd that a quorum of the peers runs, if the member runs another one.
    pub(crate) fn other_etcd(self, peers: &[Sample<'_>]) -> Option<EtcdId> {
        let current = most_current(peers)?;
        let id = current.cluster_id?;
        let agreeing = peers
            .iter()
            .filter(|peer| peer.later.cluster_id == Some(id));
        let has_quorum = agreeing.count() >= quorum(current.voters.as_ref()?.len());
        (has_quorum && self.later.cluster_id? != id).then_some(id)
    }

    /// Returns whether the member is a voter in the peers' cluster, and has all that they had
    /// committed one round earlier. `unstartable` is ignored, because etcd-manager's files reach
    /// the disk minutes after it has joined.
    pub(crate) fn has_caught_up(self, peers: &[Sample<'_>]) -> bool {
        let own = self.later;
        own.verdict.is_restorable()
            && own
                .member_id
                .is_some_and(|id| other_voters(peers).contains(&id))
            && peers.iter().all(|peer| {
                own.cluster_id == peer.later.cluster_id && own.wal_last_index >= peer.earlier.commit
            })
    }
}
