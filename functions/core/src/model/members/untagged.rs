//! Detects volumes that only appear lost because their tags were removed.

use etcd_backup_contract::advice::{Shell, Text, Tool};
use etcd_backup_contract::recover::Way;
use etcd_backup_contract::text;
use serde_json::{Value, json};

use super::assessment::MembershipHealth;
use super::data::latest_point_with_data;
use crate::model::ec2::ids::{Member, MemberRef, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::kops::discovery::{claiming_volumes, claims_member};
use crate::model::lineage::Lineage;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::{Milestone, RecoveryRecord};
use crate::model::restore_tags::retirement::decode_saved_tags;
use crate::model::snapshot::backup_tags::decode_volume_tags;
use crate::model::snapshot::{ManagedSnapshot, Snapshot};

/// The volume on which a member last had the wanted data.
pub(crate) struct LastVolume<'a> {
    /// The member's last snapshot with that data, or else its newest snapshot. Its volume is this
    /// one, unless a restore followed.
    pub snapshot: &'a ManagedSnapshot,
    pub id: VolumeId,
}

impl<'a> LastVolume<'a> {
    fn new(snapshot: &'a ManagedSnapshot, volumes: &[Volume], records: &[RecoveryRecord]) -> Self {
        let mut restored = Vec::new();
        for record in records.iter().filter(|it| it.direction() == Way::Forward) {
            let mut members = record.members().into_iter();
            let new = members.find(|member| *member.snapshot == snapshot.id);
            let started = record.reached_at(Way::Forward, Milestone::Started);
            restored.extend(started.zip(new.and_then(|member| member.new.cloned())));
        }
        for old in volumes.iter().filter(|old| !old.is_retired_for_blank()) {
            if let Some(replaced) = old.role().as_replaced().filter(|it| !it.joins_empty)
                && let Some(retired) = replaced.retired_at
                && let Ok(new) = VolumeId::parse(replaced.replacement)
                && decode_saved_tags(&old.tags)
                    .is_some_and(|saved| claims_member(&saved, &snapshot.member_ref))
            {
                restored.push((retired.time(), new));
            }
        }
        restored.retain(|(time, _)| *time >= snapshot.started);
        let last = restored.into_iter().max().map(|(_, id)| id);
        Self {
            snapshot,
            id: last.unwrap_or_else(|| snapshot.volume.id.clone()),
        }
    }

    /// Finds the volume. A tag can name any volume as a replacement, so EC2's own records must show
    /// that it has the member's data. `points` include the copies.
    pub(crate) fn find<'v, 'p>(
        &self,
        volumes: &'v [Volume],
        points: impl Iterator<Item = &'p RecoveryPoint>,
    ) -> Option<&'v Volume> {
        let volume = volumes.iter().find(|volume| volume.id == self.id)?;
        let mut backups = points.flat_map(RecoveryPoint::all_snapshots);
        let has_members_data = backups.any(|backup| {
            backup.member_ref == self.snapshot.member_ref
                && (backup.volume.id == volume.id || volume.snapshot.as_ref() == Some(&backup.id))
        });
        // An unfinished restore has yet to give its volumes the tags.
        (has_members_data && volume.target_member().is_none()).then_some(volume)
    }
}

impl MembershipHealth<'_> {
    /// Returns the volumes to look for: one for each member that no longer has the wanted data.
    pub(crate) fn last_volumes<'p>(
        &self,
        points: &'p [RecoveryPoint],
        lineage: &Lineage,
        records: &[RecoveryRecord],
    ) -> Vec<LastVolume<'p>> {
        let branch = lineage.branch(None);
        let members = if branch.ends_in_new_etcd() {
            self.names()
        } else {
            self.lost_members()
        };
        let points = self.member_list.own_points(points);
        let before = latest_point_with_data(points);
        let mut found = Vec::new();
        for member in members {
            let mut newest_first = points
                .iter()
                .filter(|point| branch.continuity(point.slot).is_wanted())
                .filter_map(|point| Some((point, *point.started_snapshots().get(&member)?)));
            // A later or corrupt snapshot may be of a blank volume, but a restored one has data.
            let last = newest_first.find(|(point, snapshot)| {
                let is_early = before.is_none_or(|before| point.slot <= before.slot);
                (is_early && !snapshot.is_corrupt()) || !snapshot.volume.created_blank
            });
            // A restore cannot retire an untagged volume, but discards its later writes all the same.
            let is_current = last.is_some_and(|(point, _)| !branch.is_before_restore(point.slot));
            // After a failback, only discarded points may be left to say which tags the member has.
            let mut snapshots = points.iter().flat_map(|point| &point.snapshots);
            let any = || snapshots.find(|snapshot| snapshot.member_ref.member == member);
            let Some(snapshot) = last.map(|(_, snapshot)| snapshot).or_else(any) else {
                continue;
            };
            let last = LastVolume::new(snapshot, self.signals.volumes, records);
            if is_current || last.id != snapshot.volume.id {
                found.push(last);
            }
        }
        found
    }

    /// Returns whether the volume appears to have been untagged on purpose. When there is a
    /// survivor, this tool advises untagging a broken member's volume.
    pub(crate) fn is_untagged_on_purpose(
        &self,
        member: &Member,
        volume: &Volume,
        points: &[RecoveryPoint],
    ) -> bool {
        let Some(fault) =
            self.signals
                .detect_fault(&self.etcd_cluster.cluster, member, volume, points)
        else {
            return false;
        };
        if self.survivors().is_empty() {
            // The volume may hold the last copy of the data, unless it is both damaged and detached.
            return fault.is_damaged() && !volume.is_attached();
        }
        fault.may_be_permanent()
    }
}

/// Returns the finding and its remedy, if the snapshot's volume has lost its tags without being
/// retired. It then has newer data than the snapshot.
pub(crate) fn retag_advice(
    volume: &Volume,
    member_ref: &MemberRef,
    snapshot: &Snapshot,
    all: &[Volume],
) -> Option<[Text; 2]> {
    let is_gone = volume.is_deleting_or_deleted() || volume.state == VolumeState::Error;
    if is_gone || volume.is_retired() || claims_member(&volume.tags, member_ref) {
        return None;
    }
    let former_tags = decode_volume_tags(&snapshot.tags)?;
    let to_write: Value = tags::filter_by_key(&former_tags, tags::is_discovery_key)
        .iter()
        .map(|(key, value)| json!({"Key": key, "Value": value}))
        .collect();

    let id = &volume.id;
    let mut remedy = text!["If its data is bad, delete it. Otherwise tag it again"];
    if let Some(blank) = claiming_volumes(all, member_ref).next() {
        remedy.push(format!(
            ", and delete {}, which kops created in its place",
            blank.id
        ));
    }
    let tag_args = [
        "ec2",
        "create-tags",
        "--resources",
        id.as_str(),
        "--tags",
        &to_write.to_string(),
    ];
    remedy.push(text![": ", Shell::new(Tool::Aws, tag_args)]);
    Some([
        text![
            "only the tags are missing from ",
            member_ref.volume_subject(id, &[]),
            ", so that data is not lost"
        ],
        remedy,
    ])
}
