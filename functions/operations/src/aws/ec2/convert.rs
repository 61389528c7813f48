//! Converts SDK types to this project's types, rejecting missing and unknown values.

use aws_sdk_ec2::types;
use aws_smithy_types::DateTime;
use etcd_backup_core::model::ec2::ids::{InstanceId, InvalidId, SnapshotId, VolumeId, Zone};
use etcd_backup_core::model::ec2::tags::{AUTO_SCALING_GROUP, Tags};
use etcd_backup_core::model::ec2::volume::{Volume, VolumeState};
use etcd_backup_core::model::snapshot::{Snapshot, SnapshotState};
use etcd_backup_core::recover::{Instance, InstanceState};
use etcd_backup_core::restore::ControlPlaneNode;
use jiff::Timestamp;

/// An error for a listing entry with a missing or unrecognized value.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnreadableEntry {
    #[error("{0} without an id")]
    MissingId(&'static str),
    #[error(transparent)]
    InvalidId(#[from] InvalidId),
    #[error("{entry} without {value}")]
    MissingValue { entry: String, value: &'static str },
}

pub(super) fn volume(volume: &types::Volume) -> Result<Volume, UnreadableEntry> {
    let id = volume
        .volume_id()
        .ok_or(UnreadableEntry::MissingId("a volume"))?;
    let missing = |value| UnreadableEntry::MissingValue {
        entry: format!("volume {id}"),
        value,
    };
    let cloned_from = volume
        .source_volume_id()
        .and_then(|id| VolumeId::parse(id).ok());
    // AWS does not document whether a clone lists a snapshot. It has its source's later writes too,
    // so no snapshot describes its data.
    let snapshot = volume
        .snapshot_id()
        .and_then(|id| SnapshotId::parse(id).ok())
        .filter(|_| cloned_from.is_none());
    Ok(Volume {
        id: VolumeId::parse(id)?,
        state: volume
            .state()
            .and_then(volume_state)
            .ok_or_else(|| missing("a known state"))?,
        zone: volume
            .availability_zone()
            .and_then(|zone| Zone::parse(zone).ok())
            .ok_or_else(|| missing("a zone"))?,
        size_gib: volume
            .size()
            .and_then(|size| size.try_into().ok())
            .ok_or_else(|| missing("a size"))?,
        volume_type: volume
            .volume_type()
            .ok_or_else(|| missing("a type"))?
            .as_str()
            .to_owned(),
        iops: volume.iops().and_then(|iops| iops.try_into().ok()),
        throughput: volume
            .throughput()
            .and_then(|throughput| throughput.try_into().ok()),
        encrypted: volume.encrypted().unwrap_or(false),
        kms_key: volume.kms_key_id().map(str::to_owned),
        snapshot,
        cloned_from,
        attached_to: volume
            .attachments()
            .iter()
            .filter_map(attached_instance)
            .collect(),
        attached_since: volume.attachments().iter().find_map(attached_since),
        created: volume
            .create_time()
            .and_then(time)
            .ok_or_else(|| missing("a creation time"))?,
        tags: tags(volume.tags()),
    })
}

/// Returns the instance that the volume is attached to, including while attaching or detaching.
fn attached_instance(attachment: &types::VolumeAttachment) -> Option<InstanceId> {
    if attachment.state() == Some(&types::VolumeAttachmentState::Detached) {
        return None;
    }
    InstanceId::parse(attachment.instance_id()?).ok()
}

fn attached_since(attachment: &types::VolumeAttachment) -> Option<Timestamp> {
    if attachment.state() != Some(&types::VolumeAttachmentState::Attached) {
        return None;
    }
    time(attachment.attach_time()?)
}

pub(super) fn instance(instance: &types::Instance) -> Result<Instance, UnreadableEntry> {
    let id = instance
        .instance_id()
        .ok_or(UnreadableEntry::MissingId("an instance"))?;
    let missing = |value| UnreadableEntry::MissingValue {
        entry: format!("instance {id}"),
        value,
    };
    let zone = instance
        .placement()
        .and_then(types::Placement::availability_zone);
    let deleted = |mapping: &types::InstanceBlockDeviceMapping| {
        let ebs = mapping
            .ebs()
            .filter(|ebs| ebs.delete_on_termination() == Some(true))?;
        Some((
            VolumeId::parse(ebs.volume_id()?).ok()?,
            mapping.device_name()?.to_owned(),
        ))
    };
    Ok(Instance {
        id: InstanceId::parse(id)?,
        zone: zone
            .and_then(|zone| Zone::parse(zone).ok())
            .ok_or_else(|| missing("a zone"))?,
        state: match instance.state().and_then(types::InstanceState::name) {
            Some(types::InstanceStateName::Terminated) => InstanceState::Terminated,
            Some(types::InstanceStateName::ShuttingDown) => InstanceState::ShuttingDown,
            _ => InstanceState::Alive,
        },
        launched: instance.launch_time().and_then(time).unwrap_or_default(),
        delete_on_termination: instance
            .block_device_mappings()
            .iter()
            .filter_map(deleted)
            .collect(),
        tags: tags(instance.tags()),
    })
}

pub(super) fn control_plane_node(
    sdk_instance: &types::Instance,
) -> Result<ControlPlaneNode, UnreadableEntry> {
    let Instance {
        id,
        zone,
        state,
        mut tags,
        ..
    } = instance(sdk_instance)?;
    let is_terminated = state == InstanceState::Terminated;
    Ok(ControlPlaneNode {
        instance: id,
        zone,
        group: tags.remove(AUTO_SCALING_GROUP),
        is_terminated,
    })
}

/// The account that owns the listed snapshots.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SnapshotOwner {
    ThisAccount,
    OtherAccount,
}

pub(super) fn snapshot(
    snapshot: &types::Snapshot,
    owner: SnapshotOwner,
) -> Result<Snapshot, UnreadableEntry> {
    let is_owned_by_account = owner == SnapshotOwner::ThisAccount;
    let id = snapshot
        .snapshot_id()
        .ok_or(UnreadableEntry::MissingId("a snapshot"))?;
    let missing = |value| UnreadableEntry::MissingValue {
        entry: format!("snapshot {id}"),
        value,
    };
    Ok(Snapshot {
        id: SnapshotId::parse(id)?,
        volume: snapshot
            .volume_id()
            .and_then(|id| VolumeId::parse(id).ok())
            .ok_or_else(|| missing("a volume"))?,
        state: snapshot_state(snapshot.state()),
        state_message: snapshot
            .state_message()
            .filter(|message| !message.is_empty())
            .map(str::to_owned),
        started: snapshot
            .start_time()
            .and_then(time)
            .ok_or_else(|| missing("a start time"))?,
        size_gib: snapshot
            .volume_size()
            .and_then(|size| size.try_into().ok())
            .ok_or_else(|| missing("a size"))?,
        encrypted: snapshot.encrypted().unwrap_or(false),
        kms_key: snapshot.kms_key_id().map(str::to_owned),
        archived: snapshot.storage_tier() == Some(&types::StorageTier::Archive),
        description: snapshot.description().unwrap_or_default().to_owned(),
        is_owned_by_account,
        owner: snapshot
            .owner_id()
            .ok_or_else(|| missing("an owner"))?
            .to_owned(),
        tags: tags(snapshot.tags()),
        copied_from: None,
    })
}

pub(super) fn snapshot_state(state: Option<&types::SnapshotState>) -> SnapshotState {
    match state {
        Some(types::SnapshotState::Pending) => SnapshotState::Pending,
        Some(types::SnapshotState::Completed) => SnapshotState::Completed,
        Some(types::SnapshotState::Error) => SnapshotState::Error,
        _ => SnapshotState::Other,
    }
}

fn volume_state(state: &types::VolumeState) -> Option<VolumeState> {
    Some(match state {
        types::VolumeState::Creating => VolumeState::Creating,
        types::VolumeState::Available => VolumeState::Available,
        types::VolumeState::InUse => VolumeState::InUse,
        types::VolumeState::Deleting => VolumeState::Deleting,
        types::VolumeState::Deleted => VolumeState::Deleted,
        types::VolumeState::Error => VolumeState::Error,
        _ => return None,
    })
}

pub(super) fn time(time: &DateTime) -> Option<Timestamp> {
    let nanos = time.subsec_nanos().try_into().ok()?;
    Timestamp::new(time.secs(), nanos).ok()
}

fn tags(tags: &[types::Tag]) -> Tags {
    tags.iter()
        .filter_map(|tag| {
            Some((
                tag.key()?.to_owned(),
                tag.value().unwrap_or_default().to_owned(),
            ))
        })
        .collect()
}
