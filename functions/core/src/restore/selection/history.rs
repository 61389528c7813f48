//! Resolves `source_region`: whether a request restores this region's data or scheduled copies.

use std::borrow::Cow;

use etcd_backup_contract::advice::field_error;
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::field;

use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::point::advice::no_copies_refusal;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::scheduled_copy::copies_by_region;
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::RestoreRequest;
use crate::restore::request::validated::{RestorePointSelector, SourceSelector};

const SECONDS_PER_MINUTE: i64 = 60;

/// A request, and the snapshots from which it selects.
pub(crate) struct SelectedHistory<'a> {
    /// The request, with any `source_region` that its snapshot IDs imply.
    pub request: Cow<'a, RestoreRequest>,
    /// If the request selects copies, only those, in their originals' place.
    pub observed: Cow<'a, RestoreObservation>,
}

impl<'a> SelectedHistory<'a> {
    pub(crate) fn new(
        request: &'a RestoreRequest,
        observed: &'a RestoreObservation,
        id: &EtcdClusterId,
    ) -> Result<Self, Refusal> {
        let mut history = Self::in_region(request, observed, id)?;
        if let Some(exact) = history.point_in_named_minute(id)
            && let SourceSelector::Point { point, .. } = &mut history.request.to_mut().selector
        {
            *point = RestorePointSelector::Slot(exact);
        }
        Ok(history)
    }

    /// Returns the only point in the minute that a plan names, because people omit the seconds.
    fn point_in_named_minute(&self, id: &EtcdClusterId) -> Option<Slot> {
        let SourceSelector::Point {
            point: RestorePointSelector::Slot(named),
            ..
        } = self.request.selector
        else {
            return None;
        };
        let minute = |slot: Slot| slot.time().as_second() / SECONDS_PER_MINUTE;
        let has_seconds = named.time().as_second() % SECONDS_PER_MINUTE != 0;
        let slots = self
            .observed
            .snapshots
            .points(id)
            .iter()
            .map(|point| point.slot);
        let in_minute: Vec<Slot> = slots
            .filter(|slot| minute(*slot) == minute(named))
            .collect();
        match in_minute[..] {
            [only] if !has_seconds && self.request.apply.is_none() => Some(only),
            _ => None,
        }
    }

    fn in_region(
        request: &'a RestoreRequest,
        observed: &'a RestoreObservation,
        id: &EtcdClusterId,
    ) -> Result<Self, Refusal> {
        let ids = request.selector.snapshot_ids();
        let snapshots = observed.snapshots.iter();
        let named: Vec<&Snapshot> = snapshots
            .filter(|listed| ids.contains(&&listed.id))
            .collect();
        let origin = |snapshot: &Snapshot| Some(snapshot.copy_description()?.region);
        let region = match &request.source_region {
            Some(region) if observed.region.as_deref() == Some(region.as_str()) => None,
            Some(region) => Some(region.clone()),
            None => named.first().copied().and_then(origin),
        };
        let mut history = Self {
            request: Cow::Borrowed(request),
            observed: Cow::Borrowed(observed),
        };
        if let Some(other) = named.iter().find(|snapshot| origin(snapshot) != region) {
            // Snapshots of several regions are no history, and count as manual copies.
            let Some(chosen) = &request.source_region else {
                return Ok(history);
            };
            let reason = format!("{} is not from {chosen}; omit this field", other.id);
            let message = field_error(field!(restore.source_region), reason);
            return Err(Refusal::invalid(message));
        }
        let Some(region) = region else {
            return Ok(history);
        };

        let copies = copies_by_region(&observed.snapshots).remove(&region);
        let copies = copies.unwrap_or_default();
        let is_own = |copy: &Snapshot| {
            tags::has_value(&copy.tags, tags::SNAPSHOT_ETCD_CLUSTER, id.name.as_str())
        };
        if !copies.iter().any(is_own) {
            // Only an implied region may have no copies: their tags have then been changed.
            return match request.source_region {
                Some(_) => Err(no_copies_refusal(&region)),
                None => Ok(history),
            };
        }
        history.request.to_mut().source_region = Some(region);
        history.observed.to_mut().snapshots = copies.into();
        Ok(history)
    }
}
