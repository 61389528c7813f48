//! Predicts whether protokube, etcd-manager and kops will accept the volumes after the restore.

use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::restore::Acceptance;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use crate::model::ec2::ids::{EtcdClusterId, MemberRef, VolumeId};
use crate::model::ec2::tags::Tags;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::kops::acceptance::{ExpectedVolume, check_acceptance, describe_problems};
use crate::model::volume_plan::member_plan::{MemberRestorePlan, RetireOnlyPlan};
use crate::model::volume_plan::new_volume::{Blank, NewVolume, VolumeSource};

/// Applies the discovery filters of protokube, etcd-manager and kops to the volumes as they will be
/// after the restore.
pub(crate) fn predict_discovery(
    volumes: &[Volume],
    restored: &[MemberRestorePlan],
    retire_only: &[RetireOnlyPlan],
    now: Timestamp,
) -> Acceptance {
    let mut after_restore = volumes.to_vec();
    for member in retire_only {
        after_restore.retain(|volume| !member.old.contains(&volume.id));
    }
    let mut expected = Vec::new();
    for member in restored {
        let Some(id) = new_volume_id(member) else {
            continue;
        };
        after_restore.retain(|volume| volume.id != id && !member.old.contains(&volume.id));
        after_restore.push(listed_volume(
            &member.new,
            member.final_tags.clone(),
            id.clone(),
            now,
        ));
        expected.push(member.expected_discovery(id));
    }
    check_acceptance(&after_restore, &expected)
}

/// Like [`predict_discovery`], for a blank volume that takes the place of `old`.
pub(crate) fn predict_blank_discovery(
    volumes: &[Volume],
    member_ref: &MemberRef,
    old: &VolumeId,
    new: &NewVolume<Blank>,
) -> Acceptance {
    let mut afterwards = volumes.to_vec();
    afterwards.retain(|volume| volume.id != *old);
    afterwards.push(listed_volume(
        new,
        new.all_tags(),
        old.clone(),
        Timestamp::MAX,
    ));
    let expected = ExpectedVolume {
        member_ref: member_ref.clone(),
        volume: old.clone(),
        zone: new.zone.clone(),
        encrypted: None,
        generation: None,
        layout: Some(Layout::EtcdManager),
    };
    check_acceptance(&afterwards, &[expected])
}

/// Returns a warning if the control-plane nodes or kops would not find the right volumes.
pub(crate) fn discovery_warning(
    etcd_cluster: &EtcdClusterId,
    forecast: &Acceptance,
) -> Option<Warning> {
    if forecast.is_ok() {
        return None;
    }
    let reason = describe_problems(forecast);
    let message = if forecast.starts_etcd() {
        format!(
            "with the new volumes, `kops update cluster` would fail or modify the volumes. Fix this \
             before you run it: {reason}"
        )
    } else {
        format!(
            "with the new volumes, the control-plane nodes would not find the right volumes. Fix \
             this before they start: {reason}"
        )
    };
    Some(etcd_cluster.warning(WarningType::VolumesNotAccepted, message))
}

/// Returns the ID of the member's new volume, or a placeholder based on its snapshot if it does not
/// exist yet.
fn new_volume_id(member: &MemberRestorePlan) -> Option<VolumeId> {
    match &member.created {
        Some(created) => Some(created.clone()),
        None => VolumeId::parse(&format!("vol-from-{}", member.new.snapshot)).ok(),
    }
}

/// Returns the new volume as EC2 will list it, once it has the member's tags.
fn listed_volume(
    new: &NewVolume<impl VolumeSource>,
    tags: Tags,
    id: VolumeId,
    now: Timestamp,
) -> Volume {
    let settings = &new.settings;
    Volume {
        id,
        state: VolumeState::Available,
        zone: new.zone.clone(),
        size_gib: settings.size_gib,
        volume_type: settings.volume_type.clone(),
        iops: settings.iops,
        throughput: settings.throughput,
        encrypted: settings.encrypted,
        kms_key: settings.kms_key.clone(),
        created: now,
        snapshot: new.snapshot.snapshot_id().cloned(),
        cloned_from: None,
        attached_to: Vec::new(),
        attached_since: None,
        tags,
    }
}
