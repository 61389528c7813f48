//! The volume that a restore makes from a snapshot, and its tags at each step.

use std::borrow::Cow;
use std::collections::BTreeSet;

use jiff::Timestamp;

use crate::contract::advice::{Text, about};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::restore::VolumeSettings;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Lineage, SnapshotId, Zone};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::required_tags::labels_beside;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::{
    Volume, iops_range, sizes, takes_iops, takes_throughput, throughput_range,
};
use crate::model::kops::discovery::claimants;
use crate::model::raft::verdict::Verified;
use crate::model::restoration::encryption::DefaultEncryption;
use crate::model::restoration::encryption::of_new_volume;
use crate::model::restoration::overrides::Overrides;
use crate::model::restore_marks::id::RestoreId;
use crate::model::restore_marks::parking::{TagsError, could_be_retired, fits};
use crate::model::settings::RestoreSettings;
use crate::model::snapshot::Snapshot;
use crate::restore::plan::stages::Mark;
use crate::restore::request::accepted::RestoreRequest;
use crate::restore::selection::source::{Source, Sources};
use crate::{field, text};

/// A volume to make. It must be exactly the same whenever the same restore makes it for the same
/// member; otherwise EC2 refuses the client token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewVolume {
    /// The snapshot that it is made from.
    pub snapshot: SnapshotId,
    /// Its zone.
    pub zone: Zone,
    /// Its settings.
    pub settings: VolumeSettings,
    /// A KMS key, if it is not the snapshot's own.
    pub kms_key: Option<String>,
    /// The token by which EC2 recognises a repeated call, so that it makes only one volume.
    pub client_token: String,
    /// The tags of the create call. Because of `Name` and `KubernetesCluster`, kops sees two
    /// volumes and stops, instead of making a blank one. protokube and etcd-manager do not find the
    /// volume yet.
    pub tags: Tags,
    /// The labels of the member's volume, for costs and the like. They are in the create call too,
    /// because a policy of the organisation may require them there. Labels are left out if IAM
    /// could mistake them for tags of kops or of this tool, or for required tags.
    pub labels: Tags,
    /// The tags that policies require in the create call (`VOLUME_TAGS`). They are removed when the
    /// member gets the volume, because `kops update cluster` would remove them too.
    pub required: Tags,
}

impl NewVolume {
    /// All tags of the create call.
    #[must_use]
    pub fn all_tags(&self) -> Tags {
        let all = self.labels.iter().chain(&self.required).chain(&self.tags);
        all.map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    }

    /// The same volume without labels, for a policy that refuses one of them. This is another call,
    /// so it has another token.
    #[must_use]
    pub fn without_labels(&self) -> Self {
        Self {
            labels: Tags::new(),
            client_token: format!("{}-b", self.client_token),
            ..self.clone()
        }
    }

    /// Whether the tags fit at every step, also at those of an undo: an apply that cannot be undone
    /// must not start. `full` are the tags of the member's volume.
    fn fits_with(&self, full: &Tags, cut_over: bool, now: Timestamp) -> Result<(), TagsError> {
        let mut all = self.all_tags();
        if !cut_over {
            return fits(all.keys());
        }
        all.extend(full.clone());
        all.insert(tags::RESTORED_VOLUMES.to_owned(), String::new());
        fits(all.keys()).max(could_be_retired(&all, now))
    }

    /// Leaves out labels if there are too many tags, and returns their keys. A snapshot can have
    /// the labels of a volume with 50 tags, and nobody may change them there.
    pub(crate) fn leave_out_labels(
        &mut self,
        full: &mut Tags,
        cut_over: bool,
        now: Timestamp,
    ) -> Vec<String> {
        let Err(TagsError::TooManyTags(over)) = self.fits_with(full, cut_over, now) else {
            return Vec::new();
        };
        let is_label = |key: &&String| !tags::is_kops(key) && !self.required.contains_key(*key);
        let labels: BTreeSet<&String> = full
            .keys()
            .chain(self.labels.keys())
            .filter(is_label)
            .collect();
        let left_out: Vec<String> = labels.into_iter().take(over).cloned().collect();
        for key in &left_out {
            full.remove(key);
            self.labels.remove(key);
        }
        left_out
    }

    /// Refuses a volume that has too many tags even without custom tags.
    pub(crate) fn cannot_be_tagged(
        &self,
        lineage: &Lineage,
        (full, cut_over): (&Tags, bool),
        now: Timestamp,
    ) -> Option<Refusal> {
        let TagsError::TooManyTags(over) = self.fits_with(full, cut_over, now).err()? else {
            return None;
        };
        let (needed, most) = (tags::MOST + over, tags::MOST);
        let remedy = if self.required.is_empty() {
            String::new()
        } else {
            format!(". Remove {over} tags from the stack's parameter VolumeTags")
        };
        let message = format!(
            "the new volume of {lineage} would need {needed} tags, even without custom tags, and \
             EC2 allows {most}{remedy}"
        );
        Some(Refusal::new(RefusalKind::TooManyTags, message))
    }

    pub(crate) fn of(
        source: &Source<'_>,
        etcd_cluster: &EtcdClusterId,
        (request, configured): (&RestoreRequest, &RestoreSettings),
        mark: Option<Mark>,
        default: Option<&DefaultEncryption>,
    ) -> Result<Self, Text> {
        let lineage = Lineage {
            etcd_cluster: etcd_cluster.clone(),
            member: source.membership.member.clone(),
        };
        let name = etcd_cluster.volume_name(lineage.member.as_str());
        if name.chars().count() > tags::MOST_VALUE {
            return Err(about(
                field!(restore.member),
                format!(
                    "this name is too long for kops. The `Name` of its volume would be longer \
                     than {}: {name}",
                    tags::MOST_VALUE
                ),
            ));
        }
        let mut labels = full_tags(source, etcd_cluster);
        labels.retain(|key, _| configured.copy_labels && !tags::is_kops(key));
        let mut tags = private_tags(&request.id, &lineage, mark);
        if request.cut_over {
            tags.insert(tags::NAME.to_owned(), name);
            tags.insert(tags::CLUSTER.to_owned(), etcd_cluster.cluster.to_string());
        } else {
            tags.insert(
                tags::NAME.to_owned(),
                format!("inspection of {name}")
                    .chars()
                    .take(tags::MOST_VALUE)
                    .collect(),
            );
        }
        Ok(Self {
            snapshot: source.snapshot.id.clone(),
            zone: source.zone.clone(),
            settings: settings(
                source.recorded.as_ref(),
                source.snapshot,
                &request.overrides,
                default,
            )?,
            kms_key: request.overrides.kms_key.clone(),
            client_token: request.id.client_token(&etcd_cluster.name, &lineage.member),
            tags,
            labels: labels_beside(&configured.required_tags, labels),
            required: configured.required_tags.clone(),
        })
    }
}

/// The tags that mark a volume as one that a restore is making. They are removed when the member
/// gets the volume.
pub(crate) fn private_tags(id: &RestoreId, lineage: &Lineage, mark: Option<Mark>) -> Tags {
    let mut tags = Tags::from([
        (tags::RESTORE.to_owned(), id.to_string()),
        (tags::LINEAGE.to_owned(), lineage_value(lineage)),
    ]);
    tags.extend(mark.map(|mark| (tags::STAGE.to_owned(), mark.to_string())));
    tags
}

/// The keys of those tags.
pub(crate) const PRIVATE: [&str; 4] = [
    tags::RESTORE,
    tags::LINEAGE,
    tags::STAGE,
    tags::RESTORED_VOLUMES,
];

fn lineage_value(lineage: &Lineage) -> String {
    format!("{}/{}", lineage.etcd_cluster.name, lineage.member)
}

/// The tags that every version of kops gives to the member's volume, and all other tags of the old
/// one, except those of AWS and of this project. The remaining tags depend on the
/// [generation](super::Generation).
pub(crate) fn full_tags(source: &Source<'_>, etcd_cluster: &EtcdClusterId) -> Tags {
    let foreign =
        |key: &str| key.starts_with(tags::AWS_PREFIX) || key.starts_with(tags::OURS_PREFIX);
    // With another cluster's tags, that cluster's etcd-manager would find the volume.
    let others =
        |key: &str| key.starts_with(tags::OWNED_PREFIX) || key.starts_with(tags::ETCD_PREFIX);
    let mut full = source.volume_tags();
    full.retain(|key, _| !foreign(key) && !others(key));
    full.extend([
        (
            tags::NAME.to_owned(),
            etcd_cluster.volume_name(source.membership.member.as_str()),
        ),
        (tags::CLUSTER.to_owned(), etcd_cluster.cluster.to_string()),
        (etcd_cluster.etcd_key(), source.etcd_value.clone()),
        (tags::ROLE_MASTER.to_owned(), tags::ROLE.to_owned()),
    ]);
    full
}

/// The volume type that kops uses since 1.20 (`pkg/model/master_volumes.go`).
const DEFAULT_TYPE: &str = "gp3";
const GP3_IOPS: u32 = 3000;
const GP3_THROUGHPUT: u32 = 125;

/// The error names the wrong field and what is accepted.
pub(crate) fn settings(
    recorded: Option<&RecordedVolume>,
    snapshot: &Snapshot,
    overrides: &Overrides,
    default: Option<&DefaultEncryption>,
) -> Result<VolumeSettings, Text> {
    let (encrypted, kms_key) = of_new_volume(snapshot, overrides.kms_key.as_ref(), default);
    let recorded_type = recorded.map_or(DEFAULT_TYPE, |recorded| recorded.volume_type.as_str());
    let volume_type = overrides.volume_type.as_deref().unwrap_or(recorded_type);
    // The values of another volume type do not apply to this one.
    let recorded_if_same = recorded.filter(|_| volume_type == recorded_type);
    let is_gp3 = volume_type == "gp3";
    let takes_iops = takes_iops(volume_type);
    if overrides.iops.is_some() && !takes_iops {
        return Err(about(
            field!(restore.iops),
            format!("a {volume_type} volume takes none; gp3, io1 and io2 do"),
        ));
    }
    let takes_throughput = takes_throughput(volume_type);
    if overrides.throughput.is_some() && !takes_throughput {
        return Err(about(
            field!(restore.throughput),
            format!("a {volume_type} volume takes none; gp3 does"),
        ));
    }
    let iops = overrides
        .iops
        .or_else(|| recorded_if_same?.iops)
        .or(is_gp3.then_some(GP3_IOPS));
    if takes_iops && iops.is_none() {
        return Err(about(
            field!(restore.iops),
            format!("is missing, and a {volume_type} volume needs it"),
        ));
    }
    let throughput = overrides
        .throughput
        .or_else(|| recorded_if_same?.throughput)
        .or(is_gp3.then_some(GP3_THROUGHPUT));
    let old_size = recorded
        .map_or(0, |recorded| recorded.size_gib)
        .max(snapshot.size_gib);
    let (least, most) = sizes(volume_type);
    let size_gib = overrides.size.unwrap_or(old_size);
    let is_asked_for = overrides.size.is_some() || volume_type != recorded_type;
    if is_asked_for && !(old_size.max(least)..=most).contains(&size_gib) {
        return Err(about(
            field!(restore.size),
            format!(
                "{size_gib} GiB is not accepted. A {volume_type} volume from {} can have {} to \
                 {most} GiB",
                snapshot.id,
                old_size.max(least)
            ),
        ));
    }
    let settings = VolumeSettings {
        volume_type: volume_type.to_owned(),
        size_gib,
        iops: iops.filter(|_| takes_iops),
        throughput: throughput.filter(|_| takes_throughput),
        encrypted,
        kms_key,
        initialization_rate: overrides.initialization_rate,
    };
    within_limits(&settings, overrides)?;
    Ok(settings)
}

/// Checks what the request asks for. EC2 has already accepted what was recorded, and may raise its
/// limits.
fn within_limits(settings: &VolumeSettings, asked: &Overrides) -> Result<(), Text> {
    let VolumeSettings {
        volume_type,
        size_gib,
        iops: Some(iops),
        throughput,
        ..
    } = settings
    else {
        return Ok(());
    };
    let accepted = iops_range(volume_type, *size_gib);
    if asked.iops.is_some() && !accepted.contains(iops) {
        let (least, most) = accepted.into_inner();
        return Err(about(
            field!(restore.iops),
            format!(
                "{iops} is not accepted. A {volume_type} volume of {size_gib} GiB can have \
                 {least} to {most} IOPS"
            ),
        ));
    }
    let accepted = throughput_range(*iops);
    match throughput.filter(|_| asked.iops.is_some() || asked.throughput.is_some()) {
        Some(throughput) if !accepted.contains(&throughput) => Err(about(
            field!(restore.throughput),
            format!(
                "{throughput} MiB/s is not accepted. A {volume_type} volume with {iops} IOPS can \
                 have {} to {} MiB/s",
                accepted.start(),
                accepted.end()
            ),
        )),
        _ => Ok(()),
    }
}

/// Adds a `size` to the request, twice the old one, if `verify` found a volume full and the event
/// gives none. If somebody has enlarged the volume since, the new ones are at least as large. An
/// apply does what its plan showed, whatever `verify` has found since.
pub(crate) fn propose<'r>(
    request: &'r RestoreRequest,
    sources: &Sources<'_>,
    volumes: &[Volume],
) -> (Cow<'r, RestoreRequest>, Option<Warning>) {
    if request.apply.is_none()
        && request.cut_over
        && let Some(size) = request.overrides.size
    {
        return (
            Cow::Borrowed(request),
            larger_than_the_spec(size, sources, volumes),
        );
    }
    let is_open = request.apply.is_none() && request.cut_over;
    let chosen = sources
        .members
        .iter()
        .find(|source| is_full(source))
        .map(|source| &source.snapshot.id);
    let Some(full) = chosen.or(sources.full.as_ref()).filter(|_| is_open) else {
        return (Cow::Borrowed(request), None);
    };
    let old = sources
        .members
        .iter()
        .map(Source::size_gib)
        .max()
        .unwrap_or_default();
    let size = largest_living(sources, volumes).max(old.saturating_mul(2));
    let message = text![
        "the volume of {full} was full, and etcd would not start from a new one of the same size. \
         So the new volumes get {size} GiB instead of {old}, and kops will want `volumeSize: \
         {size}`. You can choose another ",
        field!(restore.size),
    ];
    let mut larger = request.clone();
    larger.overrides.size = Some(size);
    (
        Cow::Owned(larger),
        Some(
            sources
                .etcd_cluster
                .warning(WarningType::NewVolumeDiffers, message),
        ),
    )
}

/// The size of the largest volume that one of the members has now, in GiB. 0 if they have none.
fn largest_living(sources: &Sources<'_>, volumes: &[Volume]) -> u32 {
    let living = |source: &Source<'_>| {
        let lineage = Lineage {
            etcd_cluster: sources.etcd_cluster.clone(),
            member: source.membership.member.clone(),
        };
        claimants(volumes, &lineage)
            .map(|volume| volume.size_gib)
            .max()
    };
    sources
        .members
        .iter()
        .filter_map(living)
        .max()
        .unwrap_or_default()
}

/// The warning that the operator has asked for larger volumes than the members have, or had.
fn larger_than_the_spec(size: u32, sources: &Sources<'_>, volumes: &[Volume]) -> Option<Warning> {
    let known = sources
        .members
        .iter()
        .map(Source::size_gib)
        .fold(largest_living(sources, volumes), u32::max);
    let message = format!(
        "the new volumes get {size} GiB instead of {known}. kops will want `volumeSize: {size}` \
         for each member of `{}` in the cluster's spec, or `kops update cluster` fails",
        sources.etcd_cluster.name
    );
    (size > known).then(|| {
        sources
            .etcd_cluster
            .warning(WarningType::NewVolumeDiffers, message)
    })
}

fn is_full(source: &Source<'_>) -> bool {
    source
        .snapshot
        .tags
        .get(tags::VERIFIED)
        .and_then(|value| Verified::parse(value))
        .is_some_and(|found| found.full)
}
