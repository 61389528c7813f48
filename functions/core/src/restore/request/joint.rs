//! Validates an event that may cover several etcd clusters, one part for each.

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::restore::{Event, MAX_PARTS, Mode, too_many_parts};
use etcd_backup_contract::{field, printable, text};

use super::parse::default_mode;
use super::validated::{ListRequest, RestoreOperation, RestoreRequest, UndoRequest};
use crate::model::ec2::scope::ClusterSet;
use crate::model::restore_tags::id::RestoreId;

/// One etcd cluster's share of an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventPart<R> {
    /// The event that asks for this part alone.
    pub event: Event,
    /// The validated form of that event.
    pub request: R,
}

/// A validated request to the `restore` function, by mode. Each list has at least one part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JointOperation {
    /// List the recovery points.
    List(ListRequest),
    /// Show what a restore would do.
    Plan(Vec<EventPart<RestoreRequest>>),
    /// Execute a planned restore.
    Apply(Vec<EventPart<RestoreRequest>>),
    /// Undo a restore.
    Undo(Vec<EventPart<UndoRequest>>),
}

impl JointOperation {
    /// Validates an event. `fresh` is a newly generated ID, used for a plan whose event has none.
    /// The error names the first invalid field and its accepted values.
    pub fn from_event(
        event: &Event,
        clusters: &ClusterSet,
        fresh: &RestoreId,
    ) -> Result<Self, Text> {
        let parts = event.parts();
        check_parts_agree(&parts)?;
        let mut names = parts.iter().filter_map(|part| part.etcd_cluster.as_ref());
        if names.any(|name| name.contains(',')) {
            let reason = "takes several names only in a plan of recovery points; specify one name";
            return Err(field_error(field!(restore.etcd_cluster), reason));
        }
        let (mut restores, mut undos) = (Vec::new(), Vec::new());
        for (index, event) in parts.into_iter().enumerate() {
            let parsed = RestoreOperation::from_event(event.clone(), clusters, fresh.clone());
            match parsed.map_err(|reason| in_part(reason, index, &event))? {
                RestoreOperation::List(request) => return Ok(Self::List(request)),
                RestoreOperation::Plan(request) | RestoreOperation::Apply(request) => {
                    restores.push(EventPart { event, request });
                }
                RestoreOperation::Undo(request) => undos.push(EventPart { event, request }),
            }
        }
        Ok(match event.mode {
            Some(Mode::Undo) => Self::Undo(undos),
            Some(Mode::Apply) => Self::Apply(restores),
            _ => Self::Plan(restores),
        })
    }
}

fn in_part(reason: Text, index: usize, event: &Event) -> Text {
    if index == 0 {
        return reason;
    }
    let name = printable::value(event.part_name());
    text![reason, " (in the part for {name})"]
}

fn check_parts_agree(parts: &[Event]) -> Result<(), Text> {
    let [first, others @ ..] = parts else {
        return Ok(());
    };
    let invalid = |reason: String| Err(field_error(field!(restore.also), reason));
    if parts.len() > MAX_PARTS {
        return invalid(too_many_parts());
    }
    let mode = |event: &Event| event.mode.unwrap_or_else(|| default_mode(event));
    let is_inspection = |event: &Event| event.cut_over == Some(false);
    for (index, part) in others.iter().enumerate() {
        if mode(first) == Mode::List {
            return invalid("needs the first etcd cluster's plan, apply or undo event".to_owned());
        }
        if part.also.is_some() {
            return invalid("cannot be nested; list all parts in the first event".to_owned());
        }
        let name = printable::value(part.part_name());
        let differences = [
            (field!(restore.mode), mode(part) != mode(first)),
            (field!(restore.id), part.id != first.id),
            (
                field!(restore.cut_over),
                is_inspection(part) != is_inspection(first),
            ),
            (
                field!(restore.cluster),
                first.cluster.is_some() && part.cluster != first.cluster,
            ),
        ];
        if let Some((field, _)) = differences.into_iter().find(|(_, differs)| *differs) {
            let reason = format!("must be the same in all parts, but differs for {name}");
            return Err(field_error(field, reason));
        }
        if parts[..=index]
            .iter()
            .any(|earlier| earlier.part_name() == part.part_name())
        {
            let reason =
                format!("`{name}` is named twice; each part restores another etcd cluster");
            return Err(field_error(field!(restore.etcd_cluster), reason));
        }
    }
    Ok(())
}
