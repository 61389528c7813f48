//! The mapping from members to their source snapshots.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::join;
use etcd_backup_contract::humanize;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use super::last_backups::LastBackups;
use crate::model::ec2::ids::{EtcdClusterId, Member, MemberRef, SnapshotId, Zone};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Membership, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::members::{MemberList, TagCorrections};
use crate::model::raft::etcdctl::EtcdctlVersion;
use crate::model::raft::verdict::VerdictTag;
use crate::model::snapshot::backup_tags::decode_volume_tags;
use crate::model::snapshot::{ManagedSnapshot, Snapshot};

/// The snapshot that one member is restored from, with metadata about its original volume.
#[derive(Debug)]
pub(crate) struct RestoreSource<'a> {
    pub membership: Membership,
    /// The exact value of the etcd tag.
    pub etcd_value: String,
    pub snapshot: &'a Snapshot,
    /// The original volume's settings, if they are known.
    pub recorded: Option<RecordedVolume>,
    /// The original volume's tags, as far as they are known.
    pub volume_tags: Tags,
    /// The zone of the new volume.
    pub zone: Zone,
}

impl<'a> RestoreSource<'a> {
    /// Creates a source from one of this tool's snapshots, in the original volume's zone. Returns
    /// `None` if the snapshot is not in `listed`.
    pub(crate) fn from_managed(managed: &ManagedSnapshot, listed: &'a [Snapshot]) -> Option<Self> {
        let snapshot = listed.iter().find(|snapshot| snapshot.id == managed.id)?;
        let etcd_value = snapshot.tags.get(tags::SNAPSHOT_MEMBER)?;
        Some(Self {
            membership: Membership::parse(etcd_value).ok()?,
            etcd_value: etcd_value.clone(),
            snapshot,
            recorded: Some((*managed.volume).clone()),
            volume_tags: saved_volume_tags(snapshot),
            zone: managed.volume.zone.clone(),
        })
    }

    pub(crate) fn member(&self) -> &Member {
        &self.membership.member
    }

    /// Returns the recovery point that the snapshot or its original belongs to, going by its tags.
    pub(crate) fn tagged_slot(&self) -> Option<Slot> {
        Slot::parse(self.snapshot.tags.get(tags::RECOVERY_POINT)?)
    }

    /// Returns when the data was captured. For a copy without tags, that is only an upper bound.
    pub(crate) fn captured(&self) -> Timestamp {
        self.tagged_slot().map_or(self.snapshot.started, Slot::time)
    }

    /// Returns the original volume's size, in GiB.
    pub(crate) fn size_gib(&self) -> u32 {
        match &self.recorded {
            Some(recorded) => recorded.size_gib.max(self.snapshot.size_gib),
            None => self.snapshot.size_gib,
        }
    }

    /// Returns the snapshot's verification result, if it has one.
    pub(crate) fn verification(&self) -> Option<VerdictTag> {
        VerdictTag::parse(self.snapshot.tags.get(tags::VERIFIED)?)
    }
}

/// Returns the original volume's tags: those encoded in the snapshot's tags, or else those that
/// another tool copied to it.
pub(crate) fn saved_volume_tags(snapshot: &Snapshot) -> Tags {
    match decode_volume_tags(&snapshot.tags) {
        Some(decoded) if !decoded.is_empty() => decoded,
        _ => tags::filter_by_key(&snapshot.tags, |key| key != tags::DLM_MANAGED),
    }
}

/// The sources of all members that are restored together.
#[derive(Debug)]
pub(crate) struct RestoreSources<'a> {
    pub etcd_cluster: EtcdClusterId,
    /// The members that the etcd cluster had when the snapshots were taken.
    pub expected: BTreeSet<Member>,
    /// The members that will rejoin on blank volumes.
    pub joining_empty: BTreeSet<Member>,
    /// The members that are restored.
    pub members: Vec<RestoreSource<'a>>,
    /// Each member's snapshot in the latest point that [shows which volumes had
    /// data](crate::model::members::data::latest_point_with_data).
    pub snapshots_with_data: BTreeMap<Member, ManagedSnapshot>,
    pub corrections: TagCorrections,
    pub last_backups: LastBackups,
    /// Another snapshot of the same volume that `verify` found full. Set only if the selected
    /// snapshot is unverified.
    pub full_volume_snapshot: Option<SnapshotId>,
}

impl<'a> RestoreSources<'a> {
    /// Creates sources without any information from other recovery points. No member is set to
    /// rejoin empty.
    pub(crate) fn new(
        etcd_cluster: EtcdClusterId,
        expected: BTreeSet<Member>,
        members: Vec<RestoreSource<'a>>,
    ) -> Self {
        Self {
            etcd_cluster,
            expected,
            joining_empty: BTreeSet::new(),
            members,
            snapshots_with_data: BTreeMap::new(),
            corrections: TagCorrections::default(),
            last_backups: LastBackups::default(),
            full_volume_snapshot: None,
        }
    }

    pub(crate) fn etcdctl(&self) -> EtcdctlVersion {
        EtcdctlVersion::from_verdicts(self.members.iter().filter_map(RestoreSource::verification))
    }

    /// Returns the etcd cluster's current members.
    pub(crate) fn member_list<'v>(&self, volumes: &'v [Volume]) -> MemberList<'v> {
        MemberList::from_volumes(&self.etcd_cluster, volumes, &self.corrections)
    }

    /// Returns whether every member is either restored or rejoins empty.
    pub(crate) fn covers_all_members(&self) -> bool {
        self.members.len() + self.joining_empty.len() >= self.expected.len()
    }

    /// Returns the names of the restored members.
    pub(crate) fn restored_members(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().map(RestoreSource::member)
    }

    /// Returns a member's source, if the member is being restored.
    pub(crate) fn find(&self, member: &Member) -> Option<&RestoreSource<'a>> {
        self.members.iter().find(|source| source.member() == member)
    }

    /// Returns the fully qualified reference to a member of this etcd cluster.
    pub(crate) fn member_ref(&self, member: &Member) -> MemberRef {
        MemberRef {
            etcd_cluster: self.etcd_cluster.clone(),
            member: member.clone(),
        }
    }

    /// Sets every source's member list to the expected members, and warns about each list that
    /// differed. kops updates the volumes' lists one at a time, and a backup may have run in
    /// between.
    pub(crate) fn align_member_lists(&mut self) -> Vec<Warning> {
        let mut warnings = Vec::new();
        for source in &mut self.members {
            if source.membership.members == self.expected {
                continue;
            }
            let message = format!(
                "when {} was taken, its volume listed only {}, but etcd had members {}. \
                 The new volume will list all of them. If the snapshots were not taken at the \
                 same time, choose different ones",
                source.snapshot.id,
                humanize::members(&source.membership.members),
                join(&self.expected)
            );
            warnings.push(
                self.etcd_cluster
                    .warning(WarningType::MembersChanged, message),
            );
            source.membership.members.clone_from(&self.expected);
            source.etcd_value = source.membership.to_string();
        }
        warnings
    }
}
