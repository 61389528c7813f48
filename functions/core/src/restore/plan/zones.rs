//! Checks that the new volumes would be created in this region.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{field, text};

use super::context::RestoreContext;
use crate::restore::request::validated::SourceSelector;
use crate::restore::selection::zones::ZoneGuesser;

/// Refuses to restore a copy into its original's zone, if that is in another region.
pub(super) fn other_region_refusal(context: &RestoreContext<'_>) -> Option<Refusal> {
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
