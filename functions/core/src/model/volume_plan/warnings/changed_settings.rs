//! Warnings about volume settings that changed after the backup. A manual restore reverts such
//! changes, and a recovery keeps them.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Text, fields, join};
use etcd_backup_contract::restore::{Event, VolumeSettings};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::shared_warning::SharedWarnings;
use crate::model::ec2::volume::Volume;
use crate::model::volume_plan::member_plan::MemberRestorePlan;
use crate::model::volume_plan::overrides::VolumeOverrides;
use crate::model::volume_plan::source::RestoreSources;

/// A change in a volume's settings, formatted for a warning.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SettingsChange {
    current: String,
    restored: String,
    remedy: Text,
}

/// Returns warnings about volume settings that changed after the backup, with advice on keeping
/// them. Members with the same change share a warning.
pub(crate) fn changed_settings_warnings(
    sources: &RestoreSources<'_>,
    members: &[MemberRestorePlan],
    volumes: &[Volume],
    overrides: &VolumeOverrides,
) -> Vec<Warning> {
    let etcd_cluster = &sources.etcd_cluster;
    let mut members_by_change: BTreeMap<SettingsChange, Vec<&Member>> = BTreeMap::new();
    for member in members {
        if let Some(change) = find_settings_change(member, sources, volumes, overrides) {
            members_by_change
                .entry(change)
                .or_default()
                .push(&member.member_ref.member);
        }
    }
    let mut warnings = Vec::new();
    for (change, names) in members_by_change {
        let message = text![
            format!(
                "the volume settings have changed since the backup (members {}): they are now {}, \
                 but the new volumes will be {}, as in the backup. To keep the current settings, ",
                join(names),
                change.current,
                change.restored
            ),
            change.remedy,
        ];
        warnings.push(etcd_cluster.warning(WarningType::NewVolumeDiffers, message));
    }
    warnings
}

/// Returns warnings about members whose new volume inherits settings from their current one.
pub(crate) fn kept_settings_warnings(
    etcd_cluster: &EtcdClusterId,
    members: &[&MemberRestorePlan],
) -> Vec<Warning> {
    let mut kept = SharedWarnings::new();
    for plan in members {
        let member = &plan.member_ref.member;
        kept.add(&plan.new.settings, member, member);
    }
    kept.into_warnings(
        etcd_cluster,
        WarningType::NewVolumeDiffers,
        |new, affected| {
            let name = &etcd_cluster.name;
            let members = affected.describe_members();
            let settings =
                format_settings(&new.volume_type, new.size_gib, new.iops, new.throughput);
            text![
                "the volume settings of {name} have changed since the backup ({members}). The new \
                 volumes keep the current type and the higher values: {settings}. Check that the \
                 kops cluster spec matches"
            ]
        },
    )
}

/// Describes the settings that the restore would revert, if any. For a lost volume, those of its
/// newest snapshot count as current.
fn find_settings_change(
    member: &MemberRestorePlan,
    sources: &RestoreSources<'_>,
    volumes: &[Volume],
    overrides: &VolumeOverrides,
) -> Option<SettingsChange> {
    let name = &member.member_ref.member;
    let current = match volumes.iter().find(|it| member.has_old_volume(&it.id)) {
        Some(old) => old.to_recorded(),
        None => sources.last_backups.volume(name)?.clone(),
    };
    let new = &member.new.settings;
    let needed_fields = fields_to_keep_settings(&current, new, overrides);
    if needed_fields == Event::default() {
        return None;
    }
    Some(SettingsChange {
        current: format_settings(
            &current.volume_type,
            current.size_gib,
            current.iops,
            current.throughput,
        ),
        restored: format_settings(&new.volume_type, new.size_gib, new.iops, new.throughput),
        remedy: Remedy::PlanAgain(fields(&needed_fields)).into(),
    })
}

/// Returns the event fields that would preserve the current settings, except for settings that the
/// operator has overridden.
fn fields_to_keep_settings(
    current: &RecordedVolume,
    new: &VolumeSettings,
    overrides: &VolumeOverrides,
) -> Event {
    let mut event = Event::default();
    if overrides.size.is_none() && current.size_gib > new.size_gib {
        event.size = Some(current.size_gib);
    }
    // The current IOPS and throughput do not apply to an overridden volume type.
    if overrides.volume_type.is_some() {
        return event;
    }
    if current.volume_type != new.volume_type {
        event.volume_type = Some(current.volume_type.clone());
    }
    if overrides.iops.is_none() && current.iops != new.iops {
        event.iops = current.iops;
    }
    if overrides.throughput.is_none() && current.throughput != new.throughput {
        event.throughput = current.throughput;
    }
    event
}

/// Formats volume settings, for example `gp3, 20 GiB, 3000 IOPS, 125 MiB/s`.
fn format_settings(
    volume_type: &str,
    size: u32,
    iops: Option<u32>,
    throughput: Option<u32>,
) -> String {
    let mut parts = vec![volume_type.to_owned(), format!("{size} GiB")];
    if let Some(iops) = iops {
        parts.push(format!("{iops} IOPS"));
    }
    if let Some(throughput) = throughput {
        parts.push(format!("{throughput} MiB/s"));
    }
    parts.join(", ")
}
