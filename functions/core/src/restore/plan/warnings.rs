//! What the operator should know before she applies the plan.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::restore_plan::{EmptiedPlan, MemberPlan};
use crate::contract::advice::{Remedy, Text, fields, join, valued};
use crate::contract::restore::{Acceptance, Event};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Lineage, Member, VolumeId};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::ec2::{printable, tags};
use crate::model::kops::acceptance::{acceptance, complaints};
use crate::model::restoration::encryption::comparable;
use crate::model::restoration::overrides::Overrides;
use crate::restore::request::accepted::RestoreRequest;
use crate::restore::selection::source::{Source, Sources};
use crate::{field, text};

/// Applies the programs' filters to the volumes as they would be after the restore.
pub(crate) fn forecast(
    volumes: &[Volume],
    members: &[MemberPlan],
    emptied: &[EmptiedPlan],
    now: Timestamp,
) -> Acceptance {
    let mut volumes = volumes.to_vec();
    volumes.retain(|volume| !emptied.iter().any(|member| member.old.contains(&volume.id)));
    let mut expected = Vec::new();
    for member in members {
        let Some(id) = member.made.clone().or_else(|| new_volume_of(member)) else {
            continue;
        };
        let leaves: BTreeSet<&VolumeId> = member.old.iter().chain([&id]).collect();
        volumes.retain(|volume| !leaves.contains(&volume.id));
        volumes.push(after(member, id.clone(), now));
        expected.push(member.expected(id));
    }
    acceptance(&volumes, &expected)
}

/// The warning that the masters or kops would not find the right volumes, if so.
pub(crate) fn not_found(etcd_cluster: &EtcdClusterId, forecast: &Acceptance) -> Option<Warning> {
    let starts_etcd = [&forecast.protokube, &forecast.etcd_manager]
        .iter()
        .all(|said| *said == Acceptance::OK);
    let why = complaints(forecast);
    let message = if starts_etcd {
        format!(
            "after this restore, `kops update cluster` would stop with an error, or change the \
             volumes. Correct that before you run it: {why}"
        )
    } else {
        format!(
            "after this restore, the control-plane nodes would not find the right volumes. \
             Correct that before they start: {why}"
        )
    };
    (!forecast.is_ok()).then(|| etcd_cluster.warning(WarningType::VolumesNotAccepted, message))
}

fn new_volume_of(member: &MemberPlan) -> Option<VolumeId> {
    VolumeId::parse(&format!("vol-from-{}", member.new.snapshot)).ok()
}

fn after(member: &MemberPlan, id: VolumeId, now: Timestamp) -> Volume {
    let settings = &member.new.settings;
    Volume {
        id,
        state: VolumeState::Available,
        zone: member.new.zone.clone(),
        size_gib: settings.size_gib,
        volume_type: settings.volume_type.clone(),
        iops: settings.iops,
        throughput: settings.throughput,
        encrypted: settings.encrypted,
        kms_key: settings.kms_key.clone(),
        created: now,
        snapshot: Some(member.new.snapshot.clone()),
        attached_to: Vec::new(),
        attached_since: None,
        tags: member.full.clone(),
    }
}

/// What the operator should know about the encryption of the new volumes.
pub(crate) fn of_encryption(
    members: &[MemberPlan],
    sources: &Sources<'_>,
    request: &RestoreRequest,
) -> Vec<Warning> {
    let mut warnings = Vec::new();
    let mut warn = |message: Text| {
        warnings.push(
            sources
                .etcd_cluster
                .warning(WarningType::NewVolumeDiffers, message),
        )
    };
    let names = |differs: &dyn Fn(&MemberPlan, &Source<'_>) -> bool| {
        let pairs = members.iter().filter_map(|member| {
            let source = sources
                .members
                .iter()
                .find(|source| source.membership.member == member.lineage.member)?;
            differs(member, source).then(|| member.lineage.member.to_string())
        });
        Some(pairs.collect::<Vec<_>>().join(", ")).filter(|names| !names.is_empty())
    };
    let was_encrypted =
        |member: &MemberPlan| member.encryption.as_ref().map(|old| old.is_encrypted);
    let is_new_to_kops = |member: &MemberPlan, _: &Source<'_>| {
        member.new.settings.encrypted && was_encrypted(member) == Some(false)
    };
    if let Some(names) = names(&is_new_to_kops) {
        let why = if request.overrides.kms_key.is_some() {
            text!["as ", field!(restore.kms_key), " asks"]
        } else {
            "as EBS does here by default".into()
        };
        warn(text![
            "the new volumes of {names} are encrypted, ",
            why,
            ", but the old ones were not. `kops update cluster` would stop with `Field cannot be \
             changed: Encrypted`, and Terraform would replace the restored volume by a blank one. \
             Before the apply, set `encryptedVolume: true` for these members in the cluster's \
             spec (`kops edit cluster`)",
        ]);
    }
    let is_lost = |member: &MemberPlan, _: &Source<'_>| {
        !member.new.settings.encrypted && was_encrypted(member) == Some(true)
    };
    if let Some(names) = names(&is_lost) {
        warn(text![
            "the new volumes of {names} are not encrypted, but those of the etcd cluster are. \
             `kops update cluster` would stop with `Field cannot be changed: Encrypted`. ",
            Remedy::PlanAgain(valued(field!(restore.kms_key), "alias/aws/ebs")),
            ", or a key of yours",
        ]);
    }
    let has_new_key = |member: &MemberPlan, _: &Source<'_>| {
        let before = member.encryption.as_ref().and_then(|old| old.key.as_ref());
        // A key may be named by its id alone, which is the end of its ARN.
        let now = comparable(member.new.settings.kms_key.as_ref());
        before
            .zip(now)
            .is_some_and(|(before, now)| !before.ends_with(now.as_str()))
    };
    if let Some(names) = names(&has_new_key) {
        warn(text![
            "the new volumes of {names} are encrypted with another key than the old ones. kops \
             cannot change a volume's key: if the cluster's spec has `kmsKeyId` for these \
             members, set it to the new key before the apply (`kops edit cluster`)",
        ]);
    }
    let has_anothers_key = |member: &MemberPlan, source: &Source<'_>| {
        !source.snapshot.is_of_account && source.snapshot.encrypted && member.new.kms_key.is_none()
    };
    if let Some(names) = names(&has_anothers_key) {
        warn(text![
            "the snapshots of {names} belong to another account and are encrypted with its key. \
             EC2 encrypts the new volumes with this account's default key for EBS, unless ",
            field!(restore.kms_key),
            " names another",
        ]);
    }
    warnings
}

/// What the operator should know about these differences. Those in the encryption are in
/// [`of_encryption`].
pub(crate) fn of_differences(request: &RestoreRequest, sources: &Sources<'_>) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for source in &sources.members {
        let lineage = Lineage {
            etcd_cluster: sources.etcd_cluster.clone(),
            member: source.membership.member.clone(),
        };
        let name = sources.etcd_cluster.volume_name(lineage.member.as_str());
        let other_name = source
            .volume_tags()
            .remove(tags::NAME)
            .filter(|found| *found != name && source.recorded.is_some());
        warnings.extend(other_name.map(|found| {
            let message = format!(
                "the volume of {} had the tag `Name` `{}`; the new volume gets `{name}`, by which \
                 kops finds it",
                source.snapshot.id,
                printable::value(&found)
            );
            lineage.warning(WarningType::NewVolumeDiffers, message)
        }));
        let unreadable = source
            .snapshot
            .tags
            .get(tags::VOLUME)
            .filter(|_| source.recorded.is_none());
        warnings.extend(unreadable.map(|found| {
            let message = format!(
                "the tag `{}` of {} cannot be read: `{}`. So the new volume gets the type, IOPS \
                 and throughput that kops gives by default, unless you name others",
                tags::VOLUME,
                source.snapshot.id,
                printable::value(found)
            );
            lineage.warning(WarningType::NewVolumeDiffers, message)
        }));
        let moved = source
            .recorded
            .as_ref()
            .filter(|recorded| recorded.zone != source.zone);
        warnings.extend(moved.map(|recorded| {
            let message = format!(
                "{lineage} moves from {} to {}. Restore its other etcd clusters to that zone too, \
                 and give its instance group a subnet there \
                 (docs/restore.md#the-only-member-was-in-that-zone)",
                recorded.zone, source.zone
            );
            lineage.warning(WarningType::NewVolumeDiffers, message)
        }));
    }
    if request.overrides.kms_key.is_some() {
        let message =
            "kops cannot change a volume's KMS key: set the same key in the cluster's spec";
        warnings.push(
            sources
                .etcd_cluster
                .warning(WarningType::NewVolumeDiffers, message),
        );
    }
    warnings
}

/// Warnings about members whose volume has got other settings since the backup, and how to keep
/// these.
pub(crate) fn since_the_backup(
    members: &[MemberPlan],
    volumes: &[Volume],
    request: &RestoreRequest,
) -> Vec<Warning> {
    let Overrides {
        volume_type,
        size,
        iops,
        throughput,
        ..
    } = &request.overrides;
    let is_same_type = volume_type.is_none();
    let mut changed: BTreeMap<(String, String, Text), Vec<&MemberPlan>> = BTreeMap::new();
    for member in members {
        let Some(old) = volumes
            .iter()
            .find(|volume| member.old.contains(&volume.id))
        else {
            continue;
        };
        let (old, new) = (old.recorded(), &member.new.settings);
        let was = settings(&old.volume_type, old.size_gib, old.iops, old.throughput);
        let will_be = settings(&new.volume_type, new.size_gib, new.iops, new.throughput);
        let keeps = Event {
            volume_type: (is_same_type && old.volume_type != new.volume_type)
                .then_some(old.volume_type),
            size: Some(old.size_gib).filter(|old| size.is_none() && *old > new.size_gib),
            iops: old
                .iops
                .filter(|_| is_same_type && iops.is_none() && old.iops != new.iops),
            throughput: old.throughput.filter(|_| {
                is_same_type && throughput.is_none() && old.throughput != new.throughput
            }),
            ..Event::default()
        };
        if keeps != Event::default() {
            changed
                .entry((was, will_be, Remedy::PlanAgain(fields(&keeps)).into()))
                .or_default()
                .push(member);
        }
    }
    let warning = |((was, will_be, keeps), members): ((String, String, Text), Vec<&MemberPlan>)| {
        let names: Vec<&Member> = members
            .iter()
            .map(|member| &member.lineage.member)
            .collect();
        let message = text![
            format!(
                "the settings of the volumes have changed since the backup (members {}): they are \
                 {was}, and the new volumes will be {will_be}, as then. To keep today's settings, ",
                join(names)
            ),
            keeps,
        ];
        Some(
            members
                .first()?
                .lineage
                .etcd_cluster
                .warning(WarningType::NewVolumeDiffers, message),
        )
    };
    changed.into_iter().filter_map(warning).collect()
}

fn settings(volume_type: &str, size: u32, iops: Option<u32>, throughput: Option<u32>) -> String {
    let iops = iops
        .map(|iops| format!(", {iops} IOPS"))
        .unwrap_or_default();
    let throughput = throughput
        .map(|throughput| format!(", {throughput} MiB/s"))
        .unwrap_or_default();
    format!("{volume_type}, {size} GiB{iops}{throughput}")
}

/// The warning about labels that the new volume does not get, if there are any.
pub(crate) fn left_out(plan: &MemberPlan) -> Option<Warning> {
    let labels = Some(&plan.left_out).filter(|labels| !labels.is_empty())?;
    let message = format!(
        "{}: there are too many tags. The new volume does not get these custom tags: {}. `kops \
         update cluster` writes those that are in the cluster's spec. Write the others by hand \
         when you no longer want to undo the restore: an undo needs some free tags",
        plan.lineage,
        printable::list(labels)
    );
    Some(plan.lineage.warning(WarningType::LabelsLeftOut, message))
}
