//! Checks that the new volumes would be created in zones of this region.

use etcd_backup_contract::advice::{field_error, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{field, text};

use super::context::RestoreContext;
use crate::restore::request::validated::SourceSelector;
use crate::restore::selection::zones::ZoneGuesser;

pub(super) fn refusal(context: &RestoreContext<'_>) -> Option<Refusal> {
    other_region_refusal(context).or_else(|| unknown_zone_refusal(context))
}

/// Refuses a mistyped zone now, because EC2 would do so only after the nodes have stopped.
fn unknown_zone_refusal(context: &RestoreContext<'_>) -> Option<Refusal> {
    let existing = context.situation.observed.existing_zones.as_ref()?;
    let mut zones = context.sources.members.iter().map(|source| &source.zone);
    let zone = zones.find(|zone| !existing.contains(zone))?;
    let field = if context.request.zone.is_some() {
        field!(restore.zone)
    } else {
        field!(restore.zones)
    };
    let reason = format!("{zone} does not exist. This region has {}", join(existing));
    Some(Refusal::invalid(field_error(field, reason)))
}

/// Refuses to restore a copy into its original's zone, if that is in another region.
fn other_region_refusal(context: &RestoreContext<'_>) -> Option<Refusal> {
    let field = match context.request.selector {
        SourceSelector::Snapshot(..) => field!(restore.zone),
        SourceSelector::Point { .. } | SourceSelector::Set(_) => field!(restore.zones),
    };
    let mut zones = context.sources.members.iter().map(|source| &source.zone);
    let zone =
        zones.find(|zone| !ZoneGuesser::new(context.situation.observed).is_in_region(zone))?;
    let message = text![
        "{zone} is not in this region. Specify the zone of the member's node in ",
        field
    ];
    Some(Refusal::new(RefusalKind::NotOurs, message))
}
