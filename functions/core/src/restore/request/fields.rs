//! The event fields that each mode accepts.
//!
//! All modes share one [`Event`] on the wire. Each mode's struct moves its own fields out of the
//! event, so any remaining field is invalid for that mode.

use std::collections::BTreeMap;

use etcd_backup_contract::field;
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::restore::{Event, Mode};

/// Defines a struct with a subset of the optional fields of [`Event`]. It fails to compile if a
/// field is not in the event or has a different type there.
macro_rules! part_of_event {
    ($(#[$about:meta])* struct $name:ident { $($field:ident: $type:ty,)+ }) => {
        $(#[$about])*
        #[derive(Debug, PartialEq, Eq)]
        pub(super) struct $name {
            $(pub(super) $field: Option<$type>,)+
        }

        impl $name {
            const NAMES: &[FieldName] = &[$(field!(restore.$field),)+];

            /// Moves these fields out of the event.
            pub(super) fn take(event: &mut Event) -> Self {
                Self { $($field: event.$field.take(),)+ }
            }
        }
    };
}

/// The name of the first of these fields that is present: `first_present!(fields.zone, …)`.
macro_rules! first_present {
    ($($part:ident . $field:ident),+ $(,)?) => {
        [$((etcd_backup_contract::field!(restore.$field), $part.$field.is_some()),)+]
            .into_iter()
            .find(|(_, is_present)| *is_present)
            .map(|(name, _)| name)
    };
}
pub(super) use first_present;

part_of_event! {
    /// The event fields for `list` mode.
    struct ListFields {
        cluster: String,
        etcd_cluster: String,
        source_region: String,
        limit: u32,
    }
}

part_of_event! {
    /// The event fields for `plan` mode, which the apply event repeats.
    struct PlanFields {
        id: String,

        // Snapshot selection.
        cluster: String,
        etcd_cluster: String,
        source_region: String,
        recovery_point: String,
        at: String,
        next_at: String,
        verified: bool,
        members: Vec<String>,
        snapshot: String,
        member: String,
        snapshots: BTreeMap<String, String>,

        // Handling of the members' current volumes.
        replace: bool,
        cut_over: bool,
        others: String,

        // Settings for the new volumes.
        zone: String,
        zones: BTreeMap<String, String>,
        volume_type: String,
        size: u32,
        iops: u32,
        throughput: u32,
        kms_key: String,
        initialization_rate: u32,

        // Accepted risks.
        allow_partial: bool,
        allow_attached: bool,
        allow_rollback: bool,
        allow_unordered: bool,
        allow_unattached: bool,
        allow_foreign: bool,
        allow_corrupt: bool,
        // Ignored, but accepted because version 0.1 events may contain it.
        allow_skew: bool,
    }
}

part_of_event! {
    /// The event fields that only an apply has. Their values come from the plan's response.
    struct PinnedFields {
        retire: Vec<String>,
        stages: Vec<Vec<String>>,
        stage: u32,
        plan: String,
    }
}

/// The event fields for `apply` mode.
#[derive(Debug)]
pub(super) struct ApplyFields {
    pub(super) planned: PlanFields,
    pub(super) apply_only: PinnedFields,
}

impl ApplyFields {
    /// Moves these fields out of the event.
    pub(super) fn take(event: &mut Event) -> Self {
        Self {
            planned: PlanFields::take(event),
            apply_only: PinnedFields::take(event),
        }
    }
}

part_of_event! {
    /// The event fields for `undo` mode.
    struct UndoFields {
        cluster: String,
        etcd_cluster: String,
        volumes: BTreeMap<String, String>,
        old_volumes: Vec<String>,
    }
}

/// Returns whether the field belongs to this mode. `dry_run` belongs to none, and is checked first.
#[must_use]
pub fn accepts_field(mode: Mode, field: &str) -> bool {
    let is_among = |names: &[FieldName]| names.iter().any(|name| name.as_str() == field);
    if field == field!(restore.mode).as_str() {
        return true;
    }
    match mode {
        Mode::List => is_among(ListFields::NAMES),
        Mode::Plan => is_among(PlanFields::NAMES),
        Mode::Apply => is_among(PlanFields::NAMES) || is_among(PinnedFields::NAMES),
        Mode::Undo => is_among(UndoFields::NAMES),
    }
}
