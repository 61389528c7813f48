//! What is known when the members of a restore are planned.

use jiff::Timestamp;

use crate::model::ec2::volume::Volume;
use crate::model::members::lost::Lost;
use crate::model::members::{Members, Signs};
use crate::model::restoration::point::RecoveryPoints;
use crate::model::restoration::source::Sources;
use crate::model::restores::under_way::under_way;
use crate::model::snapshot::Snapshot;
use crate::restore::observed::Observed;
use crate::restore::request::accepted::RestoreRequest;

/// A request, its sources, and what EC2 lists.
pub(super) struct Situation<'a> {
    pub request: &'a RestoreRequest,
    pub sources: &'a Sources<'a>,
    pub volumes: &'a [Volume],
    pub snapshots: &'a [Snapshot],
    /// How the members stand today. `None` if a restore has begun: then only that matters.
    pub members: Option<Members<'a>>,
    pub now: Timestamp,
}

impl<'a> Situation<'a> {
    pub(super) fn new(
        observed: &'a Observed,
        request: &'a RestoreRequest,
        sources: &'a Sources<'a>,
        now: Timestamp,
    ) -> Self {
        Self {
            request,
            sources,
            volumes: &observed.volumes,
            snapshots: &observed.snapshots,
            members: judge_members(observed, request, sources),
            now,
        }
    }

    pub(super) fn lost(&self) -> Option<Lost> {
        self.members.as_ref()?.lost()
    }
}

fn judge_members<'a>(
    observed: &'a Observed,
    request: &RestoreRequest,
    sources: &Sources<'_>,
) -> Option<Members<'a>> {
    let volumes = &observed.volumes;
    let etcd_cluster = &sources.etcd_cluster;
    let has_begun = request.apply.is_some()
        || under_way(volumes)
            .iter()
            .any(|restore| restore.etcd_cluster == *etcd_cluster);
    if !request.cut_over || has_begun {
        return None;
    }
    let points = RecoveryPoints::new(etcd_cluster, &observed.snapshots);
    Some(Members::judge(
        etcd_cluster,
        Signs::of(volumes),
        &points.newest_first,
    ))
}
