//! Converts an event into a request. Errors name the invalid field and its accepted values.

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::field;
use etcd_backup_contract::restore::{Event, Mode};

pub use super::fields::accepts_field;
use super::plan_or_apply::{apply_request, plan_request};
pub(crate) use super::stages::PLAN_FIRST_HINT;
use super::undo::undo_request;
use super::validated::{ListRequest, RestoreOperation};
use crate::model::ec2::fields::{limit, parse_source_region};
use crate::model::ec2::scope::ClusterSet;
use crate::model::restore_tags::id::RestoreId;

impl RestoreOperation {
    /// Validates one etcd cluster's event. `fresh` is a newly generated ID, used for a plan whose event has none.
    /// The error names the first invalid field and its accepted values.
    pub fn from_event(
        mut event: Event,
        clusters: &ClusterSet,
        fresh: RestoreId,
    ) -> Result<Self, Text> {
        let is_dry_run = event.dry_run.take() == Some(true);
        let mode = event.mode.unwrap_or_else(|| default_mode(&event));
        if is_dry_run && matches!(mode, Mode::Apply | Mode::Undo) {
            let reason = format!("`{mode}` has no dry run; omit this field to {mode} the restore");
            return Err(field_error(field!(restore.dry_run), reason));
        }
        reject_other_modes_fields(&event, mode)?;
        match mode {
            Mode::List => list_request(&event, clusters).map(Self::List),
            Mode::Plan => plan_request(&event, clusters, fresh).map(Self::Plan),
            Mode::Apply => apply_request(&event, clusters, fresh.planned_at()).map(Self::Apply),
            Mode::Undo => undo_request(&event, clusters).map(Self::Undo),
        }
    }
}

/// Returns `list` for an event with `limit`, or with no field but `source_region`, and `plan`
/// otherwise.
pub(super) fn default_mode(event: &Event) -> Mode {
    let is_empty = event
        .present()
        .all(|name| name == field!(restore.source_region));
    if is_empty || event.limit.is_some() {
        Mode::List
    } else {
        Mode::Plan
    }
}

fn reject_other_modes_fields(event: &Event, mode: Mode) -> Result<(), Text> {
    // `plan_request` rejects an apply's fields with a more specific message.
    let widest = if mode == Mode::Plan {
        Mode::Apply
    } else {
        mode
    };
    let mut present = event.present();
    let Some(invalid_field) = present.find(|field| !accepts_field(widest, field.as_str())) else {
        return Ok(());
    };
    let implied = if event.mode.is_none() {
        ", the default when `mode` is omitted"
    } else {
        ""
    };
    Err(field_error(
        invalid_field,
        format!("cannot be combined with the mode `{mode}`{implied}"),
    ))
}

fn list_request(event: &Event, clusters: &ClusterSet) -> Result<ListRequest, Text> {
    Ok(ListRequest {
        scope: clusters.narrow(event.cluster.as_deref(), event.etcd_cluster.as_deref())?,
        limit: limit(event.limit)?,
        source_region: parse_source_region(event.source_region.as_deref())?,
    })
}
