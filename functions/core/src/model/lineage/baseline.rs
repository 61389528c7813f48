//! Compares a member's verdict with the earlier verdicts on a line.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::raft::RaftPosition;
use crate::model::snapshot::ManagedSnapshot;

/// Which etcd a snapshot holds, compared with a line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    Same,
    Other,
    /// It has the same IDs and less data, as a volume does that was just restored beside a survivor.
    Behind,
}

impl Comparison {
    pub(super) fn other_if(is_other: bool) -> Self {
        if is_other { Self::Other } else { Self::Same }
    }
}

/// Each member's last verified position on a line.
#[derive(Clone, Default)]
pub(super) struct Baseline<'a>(BTreeMap<&'a Member, LastVerified<'a>>);

#[derive(Clone)]
struct LastVerified<'a> {
    /// `None` if the position is from before a restore, so that it holds for the restored volume.
    volume: Option<&'a VolumeId>,
    started: Timestamp,
    position: RaftPosition,
}

impl<'a> Baseline<'a> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn record(&mut self, snapshot: &'a ManagedSnapshot, position: RaftPosition) {
        let verified = LastVerified {
            volume: Some(&snapshot.volume.id),
            started: snapshot.started,
            position,
        };
        self.0.insert(&snapshot.member_ref.member, verified);
    }

    /// Returns the baseline of volumes that were restored from these snapshots, or from later ones.
    pub(super) fn inherited_from(snapshots: impl Iterator<Item = &'a ManagedSnapshot>) -> Self {
        let inherited = snapshots.filter_map(|snapshot| {
            let verified = LastVerified {
                volume: None,
                started: snapshot.started,
                position: snapshot.position()?,
            };
            Some((&snapshot.member_ref.member, verified))
        });
        Self(inherited.collect())
    }

    /// Returns `None` if nothing on the line is verified. `has_just_joined` says that the volume was
    /// created blank, and is new to the line.
    ///
    /// A member is compared with its own earlier position, so the skew between members does not
    /// matter.
    pub(super) fn compare(
        &self,
        snapshot: &ManagedSnapshot,
        position: &RaftPosition,
        has_just_joined: bool,
    ) -> Option<Comparison> {
        let positions = || self.0.values().map(|verified| &verified.position);
        let own = self.0.get(&snapshot.member_ref.member);
        let Some(own) = own.filter(|own| own.started < snapshot.started) else {
            let is_other = if has_just_joined {
                position.has_lost_data_since(positions().min_by_key(|known| known.revision)?)
            } else {
                position.is_in_other_cluster(positions().max_by_key(|known| known.revision)?)
            };
            return Some(Comparison::other_if(is_other));
        };
        if !position.has_lost_data_since(&own.position) {
            return Some(Comparison::Same);
        }
        let volume = &snapshot.volume;
        let is_restored = volume.is_restored() && own.volume.is_some_and(|id| *id != volume.id);
        if is_restored && !position.is_in_other_cluster(&own.position) {
            return Some(Comparison::Behind);
        }
        Some(Comparison::Other)
    }
}
