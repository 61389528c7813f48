//! Warnings about differences between the new volumes and the backed-up ones.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, links, printable, text};

use crate::model::ec2::ids::{EtcdClusterId, MemberRef};
use crate::model::ec2::shared_warning::{AffectedMembers, SharedWarnings};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claiming_volumes;
use crate::model::volume_plan::member_plan::MemberRestorePlan;
use crate::model::volume_plan::source::{RestoreSource, RestoreSources};

const NAME_CHANGE_MESSAGE: &str = "kops finds a volume by its `Name` tag, so that tag changes";

/// A difference between a member's new volume and the backed-up one.
#[derive(PartialEq)]
enum VolumeDifference {
    Name,
    /// The tag that records the volume's settings cannot be read.
    UnknownSettings,
    Zone,
    UnclearZone,
}

/// Returns warnings about a changed name, unknown settings or a changed zone.
pub(crate) fn volume_difference_warnings(
    sources: &RestoreSources<'_>,
    volumes: &[Volume],
) -> Vec<Warning> {
    let mut differences = SharedWarnings::new();
    for source in &sources.members {
        let member = source.member();
        if source.recorded.is_some()
            && let Some(renaming) =
                describe_name_change(&source.volume_tags, &sources.member_ref(member))
        {
            differences.add(VolumeDifference::Name, member, renaming);
        }
        if let Some(value) = unreadable_settings(source) {
            differences.add(VolumeDifference::UnknownSettings, member, value);
        }
        // Once the new volume exists, the old one may be retired and no longer show its zone.
        let mut created = volumes.iter().filter_map(Volume::target_member);
        if created.any(|(target, _)| target == sources.member_ref(member)) {
            continue;
        }
        if let Some(change) = describe_zone_change(source, sources, volumes) {
            differences.add(VolumeDifference::Zone, member, change);
        } else if let Some(doubt) = describe_unclear_zone(source, sources, volumes) {
            differences.add(VolumeDifference::UnclearZone, member, doubt);
        }
    }
    let etcd_cluster = &sources.etcd_cluster;
    let kind = WarningType::NewVolumeDiffers;
    differences.into_warnings(etcd_cluster, kind, VolumeDifference::message)
}

impl VolumeDifference {
    fn message(&self, affected: &AffectedMembers) -> Text {
        match self {
            Self::Name => text!["{NAME_CHANGE_MESSAGE}: {affected}"],
            Self::UnknownSettings => Text::from(format!(
                "the `{}` tag cannot be read on {affected}. The restore uses kops' default type, \
                 IOPS and throughput unless you specify others",
                tags::VOLUME
            )),
            Self::UnclearZone => text![
                "the current volumes and the newest snapshots are in different zones. Check that \
                 each member's instance group is in its planned zone: {affected}. If one is not, \
                 its node cannot attach the volume, so use `plan` with ",
                field!(restore.zones)
            ],
            Self::Zone => text![
                "{affected}. A member's instance group needs a subnet in its new zone (",
                links::SINGLE_MEMBER_ZONE_LOST,
                ")",
            ],
        }
    }
}

/// Warns if the member's new volume gets another `Name` than the one in `old_tags`.
pub(crate) fn name_change_warning(old_tags: &Tags, member_ref: &MemberRef) -> Option<Warning> {
    let change = describe_name_change(old_tags, member_ref)?;
    Some(member_ref.warning(
        WarningType::NewVolumeDiffers,
        format!("{NAME_CHANGE_MESSAGE}: {change}"),
    ))
}

fn describe_name_change(old_tags: &Tags, member_ref: &MemberRef) -> Option<String> {
    let old_name = old_tags.get(tags::NAME)?;
    let name = member_ref
        .etcd_cluster
        .volume_name(member_ref.member.as_str());
    if *old_name == name {
        return None;
    }
    Some(format!("`{}` becomes `{name}`", printable::value(old_name)))
}

/// Formats the snapshot ID and the value of its volume settings tag, if that value cannot be
/// parsed.
fn unreadable_settings(source: &RestoreSource<'_>) -> Option<String> {
    if source.recorded.is_some() {
        return None;
    }
    let value = source.snapshot.tags.get(tags::VOLUME)?;
    Some(format!(
        "{} (`{}`)",
        source.snapshot.id,
        printable::value(value)
    ))
}

fn describe_zone_change(
    source: &RestoreSource<'_>,
    sources: &RestoreSources<'_>,
    volumes: &[Volume],
) -> Option<String> {
    let member_ref = &sources.member_ref(source.member());
    let old_zone = if source.snapshot.copied_from.is_some() {
        // A scheduled copy always leaves its original's zone.
        &claiming_volumes(volumes, member_ref).next()?.zone
    } else {
        let recorded = source.recorded.as_ref().map(|recorded| &recorded.zone);
        sources
            .last_backups
            .current_zone(member_ref, volumes)
            .or(recorded)?
    };
    let new_zone = &source.zone;
    if old_zone == new_zone {
        return None;
    }
    let member = source.member();
    Some(format!(
        "member {member} moves from {old_zone} to {new_zone}"
    ))
}

fn describe_unclear_zone(
    source: &RestoreSource<'_>,
    sources: &RestoreSources<'_>,
    volumes: &[Volume],
) -> Option<String> {
    let member = source.member();
    let zones = sources
        .last_backups
        .possible_zones(&sources.member_ref(member), volumes);
    if zones.len() < 2 || source.snapshot.copied_from.is_some() {
        return None;
    }
    Some(format!("{member} in {}", source.zone))
}

/// Returns warnings about custom tags that are omitted because of the tag limit.
pub(crate) fn custom_tag_warnings(
    etcd_cluster: &EtcdClusterId,
    members: &[MemberRestorePlan],
) -> Vec<Warning> {
    let mut omitted = SharedWarnings::new();
    for plan in members {
        if !plan.omitted_tags.is_empty() {
            let member = &plan.member_ref.member;
            omitted.add(&plan.omitted_tags, member, member);
        }
    }
    omitted.into_warnings(etcd_cluster, WarningType::LabelsLeftOut, |custom_tags, affected| {
        Text::from(format!(
            "{} of {etcd_cluster}: there are too many tags. The restore omits these custom tags: \
             {}. `kops update cluster` adds the ones in the cluster spec. An undo needs room for \
             extra tags, so add the rest manually only once you are sure you will not undo the \
             restore",
            affected.describe_members(),
            printable::list(custom_tags)
        ))
    })
}
