//! Converts an event into a request. Errors name the invalid field and its accepted values.

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::field;
use etcd_backup_contract::restore::{Event, Mode};

pub use super::fields::accepts_field;
use super::fields::{ApplyFields, ListFields, PinnedFields, PlanFields, UndoFields};
use super::plan_or_apply::{apply_request, plan_request};
pub(crate) use super::stages::PLAN_FIRST_HINT;
use super::undo::undo_request;
use super::validated::{ListRequest, RestoreOperation};
use crate::model::ec2::fields::{limit, parse_source_region};
use crate::model::ec2::scope::ClusterSet;
use crate::model::restore_tags::id::RestoreId;

impl RestoreOperation {
    /// Validates an event. `fresh` is a newly generated ID, used for a plan whose event has none.
    /// The error names the first invalid field and its accepted values.
    pub fn from_event(
        mut event: Event,
        clusters: &ClusterSet,
        fresh: RestoreId,
    ) -> Result<Self, Text> {
        let is_dry_run = event.dry_run.take() == Some(true);
        let resolved = ResolvedMode::take(&mut event);
        if is_dry_run && matches!(resolved.mode, Mode::Apply | Mode::Undo) {
            let mode = resolved.mode;
            let reason = format!("`{mode}` has no dry run; omit this field to {mode} the restore");
            return Err(field_error(field!(restore.dry_run), reason));
        }
        match resolved.mode {
            Mode::List => {
                let fields = ListFields::take(&mut event);
                resolved.reject_extra_fields(&event)?;
                list_request(&fields, clusters)
            }
            Mode::Plan => {
                let fields = PlanFields::take(&mut event);
                // Take out the apply-only fields, so that `plan_request` rejects them with a
                // specific message instead of the generic one for extra fields.
                let misplaced = PinnedFields::take(&mut event);
                resolved.reject_extra_fields(&event)?;
                plan_request(&fields, &misplaced, clusters, fresh).map(Self::Plan)
            }
            Mode::Apply => {
                let fields = ApplyFields::take(&mut event);
                resolved.reject_extra_fields(&event)?;
                apply_request(&fields, clusters, fresh.planned_at()).map(Self::Apply)
            }
            Mode::Undo => {
                let fields = UndoFields::take(&mut event);
                resolved.reject_extra_fields(&event)?;
                undo_request(&fields, clusters).map(Self::Undo)
            }
        }
    }
}

/// An event's explicit or default mode.
struct ResolvedMode {
    mode: Mode,
    /// Whether the event omitted `mode`, so that the default applies.
    is_implied: bool,
}

impl ResolvedMode {
    /// Moves `mode` out of the event. It defaults to `list` for an event with `limit`, or
    /// with no field but `source_region`, and to `plan` otherwise.
    fn take(event: &mut Event) -> Self {
        let explicit = event.mode.take();
        let is_empty = event
            .present()
            .all(|name| name == field!(restore.source_region));
        let mode = match explicit {
            Some(mode) => mode,
            None if is_empty || event.limit.is_some() => Mode::List,
            None => Mode::Plan,
        };
        Self {
            mode,
            is_implied: explicit.is_none(),
        }
    }

    /// Rejects any field left in the event after the mode's own fields have been removed.
    fn reject_extra_fields(&self, rest: &Event) -> Result<(), Text> {
        let Some(invalid_field) = rest.present().next() else {
            return Ok(());
        };
        let mode = self.mode.name();
        let implied = if self.is_implied {
            ", the default when `mode` is omitted"
        } else {
            ""
        };
        Err(field_error(
            invalid_field,
            format!("cannot be combined with the mode `{mode}`{implied}"),
        ))
    }
}

fn list_request(fields: &ListFields, clusters: &ClusterSet) -> Result<RestoreOperation, Text> {
    let scope = clusters.narrow(fields.cluster.as_deref(), fields.etcd_cluster.as_deref())?;
    Ok(RestoreOperation::List(ListRequest {
        scope,
        limit: limit(fields.limit)?,
        source_region: parse_source_region(fields.source_region.as_deref())?,
    }))
}
