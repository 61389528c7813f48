//! What is known when the members of a restore are planned.

use jiff::Timestamp;

use crate::model::ec2::ids::Member;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claimants;
use crate::model::point::lost::{Lost, has_data};
use crate::model::restoration::membership::listed_today;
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
    /// The members that have lost their data, of those that the live volumes list.
    pub lost: Option<Lost>,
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
            lost: lost_members(&observed.volumes, request, sources),
            now,
        }
    }
}

/// See [`Situation::lost`]. If a restore has begun, only that restore matters.
fn lost_members(
    volumes: &[Volume],
    request: &RestoreRequest,
    sources: &Sources<'_>,
) -> Option<Lost> {
    let etcd_cluster = &sources.etcd_cluster;
    let has_begun = request.apply.is_some()
        || under_way(volumes)
            .iter()
            .any(|restore| restore.etcd_cluster == *etcd_cluster);
    if !request.cut_over || has_begun {
        return None;
    }
    let still_has_data = |member: &Member| {
        let snapshot = sources.with_data.get(member);
        claimants(volumes, &sources.member_ref(member)).any(|volume| has_data(volume, snapshot))
    };
    let lost = Lost::among(&listed_today(volumes, etcd_cluster), still_has_data)?;
    Some(lost.with_leftovers(volumes, etcd_cluster))
}
