//! Availability Zones for snapshots that do not record one in this region.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{field, text};

use super::context::RestoreContext;
use crate::model::ec2::ids::{Member, Zone};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::tags;
use crate::model::kops::discovery::claiming_volumes;
use crate::model::snapshot::Snapshot;
use crate::restore::request::validated::SourceSelector;

/// Refuses to restore a copy into its original's zone, if that is in another region.
pub(super) fn other_region_refusal(context: &RestoreContext<'_>) -> Option<Refusal> {
    let field = match context.request.selector {
        SourceSelector::Point { .. } => return None,
        SourceSelector::Snapshot(..) => field!(restore.zone),
        SourceSelector::Set(_) => field!(restore.zones),
    };
    let mut zones = context.sources.members.iter().map(|source| &source.zone);
    let zone = zones.find(|zone| !is_in_region(context, zone))?;
    let message = text![
        "{zone} is not in this region. Specify the zone of the member's node in ",
        field
    ];
    Some(Refusal::new(RefusalKind::NotOurs, message))
}

fn is_in_region(context: &RestoreContext<'_>, zone: &Zone) -> bool {
    context
        .region
        .is_none_or(|region| zone.as_str().starts_with(region))
}

/// Returns the zone in which the member's node most likely runs. The operator has to confirm it.
pub(super) fn likely_zone(
    context: &RestoreContext<'_>,
    member: &Member,
    snapshot: &Snapshot,
) -> Option<Zone> {
    if let Some(source) = context.sources.find(member)
        && is_in_region(context, &source.zone)
    {
        return Some(source.zone.clone());
    }
    let member_ref = context.sources.member_ref(member);
    if let Some(volume) = claiming_volumes(context.volumes, &member_ref).next() {
        return Some(volume.zone.clone());
    }
    let recorded = RecordedVolume::parse(snapshot.tags.get(tags::VOLUME)?)?.zone;
    if is_in_region(context, &recorded) {
        return Some(recorded);
    }
    let letter = recorded.as_str().chars().last()?;
    Zone::parse(&format!("{}{letter}", context.region?)).ok()
}
