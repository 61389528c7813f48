//! A member's state, from comparing its volume's tags with the recovery points.

use etcd_backup_contract::advice::join;

use super::discovery::{DiscoveredMember, SnapshotTarget};
use super::problem::{DuplicateData, MemberProblem};
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::members::data::latest_point_with_data;
use crate::model::members::lost::MemberLoss;
use crate::model::members::{DuplicateChoice, MemberList};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::restores::in_progress::InProgressRestore;

/// One member of an etcd cluster. If several volumes claim the member, there is one entry per
/// volume.
#[derive(Debug)]
pub(crate) struct MemberState<'a> {
    /// The member name, or `None` if the volume's tag cannot be parsed.
    pub member: Option<Member>,
    pub volume: Option<&'a Volume>,
    /// The member and volume that a backup snapshots, even if there is a problem.
    pub snapshot_target: Option<SnapshotTarget<'a>>,
    /// Whether the member appears in a recovery point, rather than only in a volume's tag.
    pub is_known: bool,

    /// The problem with the member's volume or tags, if any.
    pub problem: Option<MemberProblem>,
    /// The member's previous volume, if the member's volume was replaced other than by a restore.
    pub replaced: Option<ReplacedVolume>,
}

/// A member's previous volume.
#[derive(Debug)]
pub(crate) struct ReplacedVolume {
    pub volume: VolumeId,
    /// The recovery point that has a snapshot of this volume.
    pub point: Slot,
}

impl MemberState<'_> {
    /// Creates the state for a previously backed-up member when its etcd cluster has no volumes.
    pub(super) fn volumes_gone(member: &Member) -> Self {
        Self {
            member: Some(member.clone()),
            volume: None,
            snapshot_target: None,
            is_known: true,

            problem: Some(MemberProblem::VolumesGone),
            replaced: None,
        }
    }
}

/// An etcd cluster's recovery points and restores, used to interpret its volume tags.
pub(super) struct MemberHistory<'a> {
    /// The recovery points, newest first.
    pub points: &'a [RecoveryPoint],
    pub restores: &'a [InProgressRestore],
    /// The records of all recoveries.
    pub records: &'a [RecoveryRecord],
    pub lost: Option<&'a MemberLoss>,
    pub member_list: &'a MemberList<'a>,
}

impl MemberHistory<'_> {
    pub(super) fn member_state<'v>(&self, discovered: DiscoveredMember<'v>) -> MemberState<'v> {
        let mut state = MemberState {
            snapshot_target: discovered.snapshot_target(),
            member: discovered.member,
            volume: discovered.volume,
            is_known: false,

            problem: discovered.problem,
            replaced: None,
        };
        let Some(member) = &state.member else {
            return state;
        };
        state.is_known = self
            .latest_valid_point()
            .is_some_and(|point| point.expected_members().contains(member));
        if state.problem == Some(MemberProblem::NoVolume)
            && let Some(being_restored) = self.pending_restore_problem(member)
        {
            state.problem = Some(being_restored);
        }
        if let Some(MemberProblem::DuplicateClaim { data, .. }) = &mut state.problem {
            *data = self.duplicate_data(member);
        }
        let MemberList {
            members, leftover, ..
        } = self.member_list;
        let is_removed = !leftover.is_empty() && !members.is_empty() && !members.contains(member);
        if state.problem == Some(MemberProblem::NoVolume) && is_removed {
            state.problem = Some(MemberProblem::ListedByLeftover {
                volumes: join(leftover.iter().map(|(_, volume)| &volume.id)),
            });
        }
        if let Some(volume) = state.volume {
            state.replaced = self.replaced_volume(member, volume);
        }
        state
    }

    fn latest_valid_point(&self) -> Option<&RecoveryPoint> {
        self.points.iter().find(|point| point.is_valid())
    }

    fn duplicate_data(&self, member: &Member) -> Option<DuplicateData> {
        let members = self.member_list;
        let own = members.volumes.iter().filter(|(owner, _)| owner == member);
        let own: Vec<&Volume> = own.map(|(_, volume)| *volume).collect();
        match members.choose_duplicate(member, &own, self.points, self.records) {
            DuplicateChoice::Keep(volume) => Some(DuplicateData::Newer(volume.id.clone())),
            DuplicateChoice::Diverged {
                earlier,
                attached,
                since,
            } => Some(DuplicateData::Diverged {
                earlier: earlier.id.clone(),
                attached: attached.id.clone(),
                since,
            }),
            DuplicateChoice::Unknown => None,
        }
    }

    /// Returns the problem to report if an unfinished restore is creating the member's missing
    /// volume.
    fn pending_restore_problem(&self, member: &Member) -> Option<MemberProblem> {
        self.restores.iter().find_map(|restore| {
            let (volume, _) = restore.waiting.get(member)?;
            Some(MemberProblem::BeingRestored {
                volume: volume.clone(),
                restore: restore.id.clone(),
            })
        })
    }

    /// Returns the member's previous volume, if `volume` has replaced it. The previous volume is
    /// taken from the latest valid point or, if the member has lost its data, from the latest point
    /// that still has the data.
    fn replaced_volume(&self, member: &Member, volume: &Volume) -> Option<ReplacedVolume> {
        let is_lost = self.lost.is_some_and(|lost| lost.members.contains(member));
        let point = if is_lost {
            latest_point_with_data(self.points)?
        } else if self.is_restored(member, volume) {
            return None;
        } else {
            self.latest_valid_point()?
        };
        let previous = &point.selected_snapshots().get(member)?.volume.id;
        if *previous == volume.id {
            return None;
        }
        Some(ReplacedVolume {
            volume: previous.clone(),
            point: point.slot,
        })
    }

    /// Returns whether the volume was created from one of the member's own snapshots or volumes, or
    /// assigned to it by a recovery or undo.
    fn is_restored(&self, member: &Member, volume: &Volume) -> bool {
        let has_own_data = self
            .points
            .iter()
            .flat_map(|point| &point.snapshots)
            .filter(|snapshot| snapshot.member_ref.member == *member)
            .any(|snapshot| {
                volume.snapshot.as_ref() == Some(&snapshot.id)
                    || volume.cloned_from.as_ref() == Some(&snapshot.volume.id)
            });
        has_own_data
            || self
                .records
                .iter()
                .any(|record| record.is_reinstated_volume(&volume.id))
    }
}
