//! Converts a validated request back into an event, so that suggested events keep every option.

use std::collections::BTreeMap;
use std::collections::BTreeSet;

use etcd_backup_contract::restore::{Event, Mode};

use super::validated::{
    AllowedRisk, RestorePointSelector, RestoreRequest, SnapshotIdentity, SourceSelector,
};
use crate::model::ec2::ids::{Member, Zone};
use crate::model::time_input::format_limit;

impl RestoreRequest {
    /// Returns the zones that the operator chose, given the members that the request restores.
    pub(crate) fn chosen_zones(&self, members: BTreeSet<Member>) -> BTreeMap<Member, Zone> {
        match &self.zone {
            Some(zone) if members.len() == 1 => members.into_iter().zip([zone.clone()]).collect(),
            _ => self.zones.clone(),
        }
    }

    /// Returns the request as if the operator had also chosen these zones.
    pub(crate) fn with_zones(&self, zones: &BTreeMap<Member, Zone>) -> Self {
        let mut request = self.clone();
        if matches!(self.selector, SourceSelector::Snapshot(..)) {
            request.zone = request.zone.or(zones.values().next().cloned());
        } else {
            request.zones.extend(zones.clone());
        }
        request
    }

    /// Returns the event that plans this request under a new ID.
    pub(crate) fn plan_event(&self) -> Event {
        let allowed = |risk| self.allows(risk).then_some(true);
        let overrides = self.overrides.clone();
        // A later stage has no `replace`, but lists what the first stage has retired.
        let later_stage = self.apply.as_ref().filter(|apply| apply.is_later_stage());
        let has_replaced = later_stage.is_some_and(|apply| !apply.confirmed.retire.is_empty());
        let format = |at| format_limit(at, self.typed_minute);
        Event {
            mode: Some(Mode::Plan),
            at: self.selector.time_limit().map(format),
            next_at: self.next_at.map(format),
            source_region: self.source_region.as_ref().map(ToString::to_string),
            zone: self.zone.as_ref().map(ToString::to_string),
            zones: (!self.zones.is_empty()).then(|| to_string_map(&self.zones)),
            replace: (self.replace || has_replaced).then_some(true),
            cut_over: (!self.cut_over).then_some(false),
            others: self.empty_others.then(|| "empty".to_owned()),
            allow_partial: allowed(AllowedRisk::Partial),
            allow_attached: allowed(AllowedRisk::Attached),
            allow_rollback: allowed(AllowedRisk::Rollback),
            allow_corrupt: allowed(AllowedRisk::Corrupt),
            allow_unordered: allowed(AllowedRisk::Unordered),
            allow_foreign: allowed(AllowedRisk::Foreign),
            allow_impaired_zone: allowed(AllowedRisk::ImpairedZone),
            allow_split_zones: allowed(AllowedRisk::SplitZones),
            volume_type: overrides.volume_type,
            size: overrides.size,
            iops: overrides.iops,
            throughput: overrides.throughput,
            kms_key: self.overrides.key_field(),
            initialization_rate: overrides.initialization_rate,
            ..selection_event(&self.selector)
        }
    }
}

/// Builds an event with only the fields that select what to restore, other than a time.
fn selection_event(selector: &SourceSelector) -> Event {
    match selector {
        SourceSelector::Point {
            etcd_cluster,
            point,
            members,
        } => {
            let mut event = etcd_cluster.event(Mode::Plan);
            if let Some(members) = members {
                event.members = Some(members.iter().map(ToString::to_string).collect());
            }
            match point {
                RestorePointSelector::Slot(slot) => event.recovery_point = Some(slot.to_string()),
                RestorePointSelector::Latest { verified, .. } => {
                    event.verified = verified.then_some(true);
                }
            }
            event
        }
        SourceSelector::Set(set) => Event {
            snapshots: Some(to_string_map(&set.snapshots)),
            ..identity_event(&set.identity)
        },
        SourceSelector::Snapshot(snapshot, identity) => Event {
            snapshot: Some(snapshot.to_string()),
            ..identity_event(identity)
        },
    }
}

fn identity_event(identity: &SnapshotIdentity) -> Event {
    Event {
        cluster: identity.cluster.as_ref().map(ToString::to_string),
        etcd_cluster: identity.etcd_cluster.as_ref().map(ToString::to_string),
        member: identity.membership.as_ref().map(ToString::to_string),
        ..Event::default()
    }
}

pub(crate) fn to_string_map(
    by_member: &BTreeMap<impl ToString, impl ToString>,
) -> BTreeMap<String, String> {
    by_member
        .iter()
        .map(|(member, value)| (member.to_string(), value.to_string()))
        .collect()
}
