//! A member's new volume, from the create call to the tags with which the member finds it.

use jiff::Timestamp;

use super::new_volume::{NewVolume, PRIVATE, full_tags};
use crate::contract::error::Refusal;
use crate::model::ec2::ids::{Lineage, Member};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::generation::Generation;
use crate::model::restore_marks::parking::TagChange;
use crate::model::settings::RestoreSettings;
use crate::restore::observed::Observed;
use crate::restore::plan::stages::{Mark, Stages};
use crate::restore::request::accepted::RestoreRequest;
use crate::restore::selection::snapshots::sources;
use crate::restore::selection::source::Source;

/// A member's new volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Blueprint {
    /// The volume to make.
    pub new: NewVolume,
    /// Its tags when the member has it.
    pub full: Tags,
    /// The labels for which it has no room.
    pub left_out: Vec<String>,
}

/// What all volumes of a restore are drawn from.
pub(crate) struct Drawing<'a> {
    pub observed: &'a Observed,
    pub request: &'a RestoreRequest,
    pub settings: &'a RestoreSettings,
    pub stages: &'a Stages,
    pub generation: Generation,
    pub now: Timestamp,
}

impl Drawing<'_> {
    pub(crate) fn of(&self, source: &Source<'_>, lineage: &Lineage) -> Result<Blueprint, Refusal> {
        let (etcd_cluster, mark) = (
            &lineage.etcd_cluster,
            Mark::new(self.stages, &lineage.member),
        );
        let (asked, default) = (
            (self.request, self.settings),
            self.observed.encryption.as_ref(),
        );
        let mut new =
            NewVolume::of(source, etcd_cluster, asked, mark, default).map_err(Refusal::invalid)?;
        let mut full = full_tags(source, etcd_cluster);
        full.extend(self.generation.tags(etcd_cluster));
        let left_out = new.leave_out_labels(&mut full, self.request.cut_over, self.now);
        Ok(Blueprint {
            new,
            full,
            left_out,
        })
    }
}

/// The volumes of a restore whose stages are decided, whatever has become of it since.
pub(crate) fn blueprints(
    observed: &Observed,
    request: &RestoreRequest,
    stages: Vec<Vec<Member>>,
    settings: &RestoreSettings,
) -> Result<Vec<Blueprint>, Refusal> {
    let sources = sources(request, &observed.snapshots, settings)?;
    let generation = Generation::known(
        &observed.volumes,
        &observed.snapshots,
        &sources.etcd_cluster.cluster,
    );
    let drawing = Drawing {
        observed,
        request,
        settings,
        stages: &Stages(stages),
        generation,
        now: request.id.planned(),
    };
    let one = |source: &Source<'_>| {
        let lineage = Lineage {
            etcd_cluster: sources.etcd_cluster.clone(),
            member: source.membership.member.clone(),
        };
        drawing.of(source, &lineage)
    };
    sources.members.iter().map(one).collect()
}

impl Blueprint {
    /// Gives the volume kops' tags, and takes the restore's marks away.
    pub(crate) fn tagging(&self, volume: &Volume) -> TagChange {
        let write = tags::those(&self.full, tags::is_kops);
        let write = if tags::has(&volume.tags, &write) {
            Tags::new()
        } else {
            write
        };
        TagChange {
            volume: volume.id.clone(),
            write,
            take: tags::those(&volume.tags, |key| PRIVATE.contains(&key)),
        }
    }

    /// Writes the labels that the create call has left out, and removes the tags that only policies
    /// required there. No program looks for either.
    pub(crate) fn labelling(&self, volume: &Volume) -> TagChange {
        let write = tags::those(&self.full, |key| {
            !tags::is_kops(key) && volume.tags.get(key) != self.full.get(key)
        });
        let take = tags::those(&self.new.required, |key| {
            !self.full.contains_key(key) && volume.tags.contains_key(key)
        });
        TagChange {
            volume: volume.id.clone(),
            write,
            take,
        }
    }
}
