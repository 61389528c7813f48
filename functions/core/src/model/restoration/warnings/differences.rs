//! How the new volumes differ from those that the snapshots were taken of.

use crate::contract::advice::Text;
use crate::contract::links;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::Lineage;
use crate::model::ec2::{printable, tags};
use crate::model::restoration::member_plan::MemberPlan;
use crate::model::restoration::overrides::Overrides;
use crate::model::restoration::source::{Source, Sources};
use crate::text;

/// Warnings about another name, other settings, another zone, and a key that the operator has
/// named.
pub(crate) fn differences_from_the_backup(
    sources: &Sources<'_>,
    overrides: &Overrides,
) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for source in &sources.members {
        let lineage = sources.lineage(source.member());
        let differences = [
            other_name(source, &lineage),
            unreadable_settings(source),
            other_zone(source, &lineage),
        ];
        for message in differences.into_iter().flatten() {
            warnings.push(lineage.warning(WarningType::NewVolumeDiffers, message));
        }
    }
    if overrides.kms_key.is_some() {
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

fn other_name(source: &Source<'_>, lineage: &Lineage) -> Option<Text> {
    let old_name = source.volume_tags().remove(tags::NAME)?;
    let name = lineage.etcd_cluster.volume_name(lineage.member.as_str());
    if old_name == name || source.recorded.is_none() {
        return None;
    }
    Some(Text::from(format!(
        "the volume of {} had the tag `Name` `{}`; the new volume gets `{name}`, by which kops \
         finds it",
        source.snapshot.id,
        printable::value(&old_name)
    )))
}

/// The snapshot has the tag that records its volume's settings, but that tag cannot be read.
fn unreadable_settings(source: &Source<'_>) -> Option<Text> {
    if source.recorded.is_some() {
        return None;
    }
    let value = source.snapshot.tags.get(tags::VOLUME)?;
    Some(Text::from(format!(
        "the tag `{}` of {} cannot be read: `{}`. So the new volume gets the type, IOPS and \
         throughput that kops gives by default, unless you name others",
        tags::VOLUME,
        source.snapshot.id,
        printable::value(value)
    )))
}

fn other_zone(source: &Source<'_>, lineage: &Lineage) -> Option<Text> {
    let old_zone = &source.recorded.as_ref()?.zone;
    let new_zone = &source.zone;
    if old_zone == new_zone {
        return None;
    }
    Some(text![
        "{lineage} moves from {old_zone} to {new_zone}. Restore its other etcd clusters to that \
         zone too, and give its instance group a subnet there (",
        links::THE_ONLY_MEMBER_WAS_IN_THAT_ZONE,
        ")",
    ])
}

/// A warning for each member whose new volume has no room for some of its labels.
pub(crate) fn labels_left_out(members: &[MemberPlan]) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for member in members {
        if member.left_out.is_empty() {
            continue;
        }
        let message = format!(
            "{}: there are too many tags. The new volume does not get these custom tags: {}. \
             `kops update cluster` writes those that are in the cluster's spec. Write the others \
             by hand when you no longer want to undo the restore: an undo needs some free tags",
            member.lineage,
            printable::list(&member.left_out)
        );
        warnings.push(member.lineage.warning(WarningType::LabelsLeftOut, message));
    }
    warnings
}
