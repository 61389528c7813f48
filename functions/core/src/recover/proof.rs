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
pub(super) struct Baseline {
    /// The latest term in which a log ended.
    term: u64,
    cluster: Option<u64>,
    /// The id of the member on each volume.
    members: BTreeMap<VolumeId, Option<u64>>,
    quorum: usize,
}

impl Baseline {
    /// `None` if fewer positions are known than a quorum. A leader of a later term could then have
    /// been elected before.
    pub(super) fn of(members: usize, positions: &BTreeMap<VolumeId, Position>) -> Option<Self> {
        let furthest = positions.values().max_by_key(|position| position.last)?;
        (positions.len() >= quorum(members)).then(|| Self {
            term: furthest.last.term,
            cluster: furthest.cluster,
            members: positions
                .iter()
                .map(|(volume, position)| (volume.clone(), position.member))
                .collect(),
            quorum: quorum(members),
        })
    }

    /// The end of a log that a new leader of the same etcd cluster has written to. A member on a
    /// volume that was not read before has joined empty, and has a new id.
    pub(super) fn advanced(&self, volume: &VolumeId, now: &Position) -> Option<LogEnd> {
        let is_same = now.cluster == self.cluster
            && self.members.get(volume).is_none_or(|id| *id == now.member);
        (is_same && now.last.term > self.term).then_some(now.last)
    }

    /// Whether the volume has an etcd of another cluster.
    pub(super) fn is_foreign(&self, now: &Position) -> bool {
        now.cluster != self.cluster
    }

    /// What every log of the first quorum has reached, if these probes show one. A member has
    /// joined when its log has reached that too.
    pub(super) fn quorum<'a>(
        &self,
        probes: impl IntoIterator<Item = (&'a VolumeId, &'a Position)>,
    ) -> Option<LogEnd> {
        let mut terms: BTreeMap<u64, (BTreeSet<&VolumeId>, LogEnd)> = BTreeMap::new();
        for (volume, position) in probes
            .into_iter()
            .filter(|(volume, _)| self.members.contains_key(*volume))
        {
            if let Some(end) = self.advanced(volume, position) {
                let (volumes, least) = terms.entry(end.term).or_insert((BTreeSet::new(), end));
                volumes.insert(volume);
                *least = end.min(*least);
            }
        }
        terms
            .into_values()
            .find(|(volumes, _)| volumes.len() >= self.quorum)
            .map(|(_, least)| least)
    }
}
