//! The event fields that each mode accepts. All modes share one [`Event`].

use etcd_backup_contract::field;
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::restore::{Event, Mode};

const LIST_FIELDS: [FieldName; 5] = [
    field!(restore.mode),
    field!(restore.cluster),
    field!(restore.etcd_cluster),
    field!(restore.source_region),
    field!(restore.limit),
];

const UNDO_FIELDS: [FieldName; 6] = [
    field!(restore.mode),
    field!(restore.cluster),
    field!(restore.etcd_cluster),
    field!(restore.volumes),
    field!(restore.old_volumes),
    field!(restore.also),
];

/// An apply has every field of its plan, and these, whose values come from the plan's response.
pub(super) const APPLY_ONLY_FIELDS: [FieldName; 4] = [
    field!(restore.retire),
    field!(restore.stages),
    field!(restore.stage),
    field!(restore.plan),
];

/// The only fields that an apply does not have.
const NON_APPLY_FIELDS: [FieldName; 4] = [
    field!(restore.dry_run),
    field!(restore.limit),
    field!(restore.volumes),
    field!(restore.old_volumes),
];

/// Returns whether the field belongs to this mode. `dry_run` belongs to none, and is checked first.
#[must_use]
pub fn accepts_field(mode: Mode, field: &str) -> bool {
    let mut known = Event::FIELDS.iter().map(|known| known.name);
    let Some(field) = known.find(|name| name.as_str() == field) else {
        return false;
    };
    match mode {
        Mode::List => LIST_FIELDS.contains(&field),
        Mode::Plan => !NON_APPLY_FIELDS.contains(&field) && !APPLY_ONLY_FIELDS.contains(&field),
        Mode::Apply => !NON_APPLY_FIELDS.contains(&field),
        Mode::Undo => UNDO_FIELDS.contains(&field),
    }
}

/// Returns the first of `fields` that the event has.
pub(super) fn first_present(event: &Event, fields: &[FieldName]) -> Option<FieldName> {
    let is_present = |field: &FieldName| event.present().any(|name| name == *field);
    fields.iter().copied().find(is_present)
}
