//! Proves from members' logs that they run.
//!
//! Only an elected leader writes an entry of a new term, and a member syncs it at once. So an etcd
//! cluster has had a quorum if a majority of its logs end in the same term, and that is later than
//! every term before the start. The term that a member knows, or the time that it has run, proves
//! nothing: a lone member raises its term with each election that it loses.

use std::collections::{BTreeMap, BTreeSet};

use crate::model::ec2::ids::VolumeId;
use crate::model::raft::{LogEnd, Position, quorum};

/// What the volumes of an etcd cluster held before the nodes started.
#[derive(Debug, Clone)]
pub(crate) struct Baseline {
    /// The latest term in which a log ended.
    term: u64,
    /// etcd's own id of the cluster.
    cluster_id: Option<u64>,
    /// etcd's own id of the member on each volume.
    member_ids: BTreeMap<VolumeId, Option<u64>>,
    quorum: usize,
}

/// The logs that end in one term.
struct LogsOfTerm<'a> {
    volumes: BTreeSet<&'a VolumeId>,
    /// The end of the shortest one.
    shortest: LogEnd,
}

impl Baseline {
    /// `None` if fewer positions are known than a quorum of this many members. A leader of a later
    /// term could then have been elected before.
    pub(crate) fn of(members: usize, positions: &BTreeMap<VolumeId, Position>) -> Option<Self> {
        let quorum = quorum(members);
        if positions.len() < quorum {
            return None;
        }
        let furthest = positions.values().max_by_key(|position| position.last)?;
        let member_ids = positions
            .iter()
            .map(|(volume, position)| (volume.clone(), position.member))
            .collect();
        Some(Self {
            term: furthest.last.term,
            cluster_id: furthest.cluster,
            member_ids,
            quorum,
        })
    }

    /// The end of a log, if a new leader of the same etcd cluster has written to it.
    pub(crate) fn advanced(&self, volume: &VolumeId, now: &Position) -> Option<LogEnd> {
        // A member on a volume that was not read before has joined empty, and has a new id.
        let is_same_member = self
            .member_ids
            .get(volume)
            .is_none_or(|id| *id == now.member);
        if self.is_foreign(now) || !is_same_member || now.last.term <= self.term {
            return None;
        }
        Some(now.last)
    }

    /// Whether the volume has an etcd of another cluster.
    pub(crate) fn is_foreign(&self, now: &Position) -> bool {
        now.cluster != self.cluster_id
    }

    /// What every log of the first quorum has reached, if these probes show one. A member has
    /// joined when its log has reached that too.
    pub(crate) fn quorum<'a>(
        &self,
        probes: impl IntoIterator<Item = (&'a VolumeId, &'a Position)>,
    ) -> Option<LogEnd> {
        let mut by_term: BTreeMap<u64, LogsOfTerm<'a>> = BTreeMap::new();
        for (volume, position) in probes {
            // Only the members of the baseline count towards its quorum.
            if !self.member_ids.contains_key(volume) {
                continue;
            }
            let Some(end) = self.advanced(volume, position) else {
                continue;
            };
            let logs = by_term.entry(end.term).or_insert(LogsOfTerm {
                volumes: BTreeSet::new(),
                shortest: end,
            });
            logs.volumes.insert(volume);
            logs.shortest = logs.shortest.min(end);
        }
        let first_quorum = by_term
            .into_values()
            .find(|logs| logs.volumes.len() >= self.quorum)?;
        Some(first_quorum.shortest)
    }
}
