//! Detects volumes that only appear lost because their tags were removed.

use etcd_backup_contract::advice::{Shell, Text, Tool};
use etcd_backup_contract::text;
use serde_json::{Value, json};

use super::assessment::MembershipHealth;
use super::data::latest_point_with_data;
use crate::model::ec2::ids::{Member, MemberRef};
use crate::model::ec2::tags;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::kops::discovery::{claiming_volumes, claims_member};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::backup_tags::decode_volume_tags;
use crate::model::snapshot::{ManagedSnapshot, Snapshot};

impl MembershipHealth<'_> {
    /// Returns the lost members' last snapshots with data, which name the volumes to look for.
    pub(crate) fn snapshots_of_lost_members<'p>(
        &self,
        points: &'p [RecoveryPoint],
    ) -> Vec<&'p ManagedSnapshot> {
        let points = self.member_list.own_points(points);
        let before = latest_point_with_data(points);
        let mut found = Vec::new();
        for member in self.lost_members() {
            // A later point may be of a blank volume, but a restored one has data.
            let mut newest_first = points
                .iter()
                .filter_map(|point| Some((point, *point.selected_snapshots().get(&member)?)));
            let last = newest_first.find(|(point, snapshot)| {
                before.is_none_or(|before| point.slot <= before.slot)
                    || !snapshot.volume.created_blank
            });
            found.extend(last.map(|(_, snapshot)| snapshot));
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
        text!["{id} of {member_ref} is not lost: it has only lost its tags"],
        remedy,
    ])
}
