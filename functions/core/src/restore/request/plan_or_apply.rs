//! Validates plan and apply events.
//!
//! If several fields are invalid, the order of the checks determines which one is reported.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, field_error, field_value};
use etcd_backup_contract::{defaults, field, text};
use jiff::{SignedDuration, Timestamp};

use super::fields::{ApplyFields, PinnedFields, PlanFields, first_present};
use super::overrides::parse_overrides;
use super::selector::{parse_selector, parse_zones};
use super::stages::{PLAN_FIRST_HINT, parse_apply_params};
use super::validated::{
    AllowedRisk, ApplyParams, RestorePointSelector, RestoreRequest, SourceSelector,
};
use crate::model::ec2::fields::{parse_etcd_cluster_id, parse_source_region, parse_zone};
use crate::model::ec2::ids::Zone;
use crate::model::ec2::scope::ClusterSet;
use crate::model::point::time_limit::parse_time_field;
use crate::model::restore_tags::id::RestoreId;

/// The maximum clock skew allowed between two Lambda functions.
const MAX_LAMBDA_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(5);

/// Validates a plan event. `misplaced` holds any apply-only fields in it, and `fresh` is the ID to
/// use if it has none.
pub(super) fn plan_request(
    fields: &PlanFields,
    misplaced: &PinnedFields,
    clusters: &ClusterSet,
    fresh: RestoreId,
) -> Result<RestoreRequest, Text> {
    let now = fresh.planned_at();
    let id = match &fields.id {
        Some(id) => parse_restore_id(id, now)?,
        None => fresh,
    };
    let selector = parse_selector(fields, misplaced, clusters, now)?;
    let empty_others = parse_others(fields)?;
    reject_apply_only_fields(fields, misplaced, &selector)?;
    if !fields.should_cut_over() {
        reject_retirement_fields(fields, no_cutover_text())?;
    }
    Ok(RestoreRequest {
        id,
        is_main_implied: fields.etcd_cluster.is_none() && selector.snapshot_ids().is_empty(),
        next_at: selector.time_limit().or(parse_next_at(fields, now)?),
        selector,
        source_region: parse_source_region(fields.source_region.as_deref())?,
        zone: parse_optional_zone(fields)?,
        zones: parse_zones(fields)?,
        replace: fields.should_replace(),
        cut_over: fields.should_cut_over(),
        empty_others,
        apply: None,
        allowed: allowed_risks(fields),
        overrides: parse_overrides(fields)?,
    })
}

/// Validates an apply event, which must specify everything that its plan decided.
pub(super) fn apply_request(
    fields: &ApplyFields,
    clusters: &ClusterSet,
    now: Timestamp,
) -> Result<RestoreRequest, Text> {
    let ApplyFields {
        planned,
        apply_only,
    } = fields;
    let Some(id) = &planned.id else {
        return Err(field_error(
            field!(restore.id),
            format!("is missing; {PLAN_FIRST_HINT}"),
        ));
    };
    let id = parse_restore_id(id, now)?;
    let names_snapshots = planned.snapshot.is_some()
        || (planned.snapshots.is_some() && planned.recovery_point.is_none());
    if !names_snapshots {
        // Only a plan may leave the etcd cluster to a default.
        parse_etcd_cluster_id(
            planned.cluster.as_deref(),
            planned.etcd_cluster.as_deref(),
            clusters,
            PLAN_FIRST_HINT,
        )?;
    }
    let selector = parse_selector(planned, apply_only, clusters, now)?;
    reject_latest(&selector)?;
    let empty_others = parse_others(planned)?;
    let apply = parse_apply_params(fields)?;
    reject_inapplicable_fields(fields, &apply)?;
    Ok(RestoreRequest {
        id,
        selector,
        is_main_implied: false,
        next_at: parse_next_at(planned, now)?,
        source_region: parse_source_region(planned.source_region.as_deref())?,
        zone: parse_optional_zone(planned)?,
        zones: parse_zones(planned)?,
        replace: planned.should_replace(),
        cut_over: planned.should_cut_over(),
        empty_others,
        apply: Some(apply),
        allowed: allowed_risks(planned),
        overrides: parse_overrides(planned)?,
    })
}

impl PlanFields {
    fn should_cut_over(&self) -> bool {
        self.cut_over.unwrap_or(defaults::CUT_OVER)
    }

    fn should_replace(&self) -> bool {
        self.replace.unwrap_or(false)
    }
}

/// Parses `id`, which must come from an earlier plan.
fn parse_restore_id(text: &str, now: Timestamp) -> Result<RestoreId, Text> {
    let id = RestoreId::parse(text)
        .map_err(|error| field_error(field!(restore.id), format!("{error}; {PLAN_FIRST_HINT}")))?;
    if id.planned_at().duration_since(now) > MAX_LAMBDA_CLOCK_SKEW {
        return Err(field_error(
            field!(restore.id),
            format!("`{id}` is dated in the future; {PLAN_FIRST_HINT}"),
        ));
    }
    Ok(id)
}

fn reject_latest(selector: &SourceSelector) -> Result<(), Text> {
    if let SourceSelector::Point { point, .. } = selector
        && matches!(point, RestorePointSelector::Latest { .. })
    {
        return Err(field_error(
            field!(restore.recovery_point),
            format!("`latest` may have changed since the plan; {PLAN_FIRST_HINT}"),
        ));
    }
    Ok(())
}

/// Parses `others`, and returns whether the members that are not restored should rejoin empty.
fn parse_others(fields: &PlanFields) -> Result<bool, Text> {
    let Some(others) = &fields.others else {
        return Ok(false);
    };
    if others != "empty" {
        return Err(field_error(
            field!(restore.others),
            text![
                "`{others}` is not valid. The only value is `empty`: it retires the volumes of \
                 the members that ",
                field!(restore.members),
                " does not list",
            ],
        ));
    }
    if fields.members.is_none() && fields.snapshots.is_none() {
        return Err(field_error(
            field!(restore.others),
            text![
                "needs ",
                field!(restore.members),
                ", which lists the members to restore"
            ],
        ));
    }
    Ok(true)
}

/// Rejects a plan event that contains an apply-only field. `snapshots` is apply-only unless the
/// event uses it to select what to restore.
fn reject_apply_only_fields(
    fields: &PlanFields,
    misplaced: &PinnedFields,
    selector: &SourceSelector,
) -> Result<(), Text> {
    let invalid_field = if fields.snapshots.is_some() && !matches!(selector, SourceSelector::Set(_))
    {
        Some(field!(restore.snapshots))
    } else {
        first_present!(
            misplaced.retire,
            misplaced.stages,
            misplaced.stage,
            misplaced.plan
        )
    };
    match invalid_field {
        Some(invalid_field) => Err(field_error(
            invalid_field,
            "is accepted only in an apply, which gets it from its plan",
        )),
        None => Ok(()),
    }
}

/// Rejects fields that have no effect in this apply: the stage fields if there is no cutover, and
/// the fields that retire volumes if there is no cutover or this is a later stage.
fn reject_inapplicable_fields(fields: &ApplyFields, apply: &ApplyParams) -> Result<(), Text> {
    let ApplyFields {
        planned,
        apply_only,
    } = fields;
    if !planned.should_cut_over() {
        if let Some(invalid_field) = first_present!(apply_only.stages, apply_only.stage) {
            return Err(field_error(
                invalid_field,
                text![
                    "cannot be combined with ",
                    no_cutover_text(),
                    ", which tags nothing"
                ],
            ));
        }
        return reject_retirement_fields(planned, no_cutover_text());
    }
    if apply.is_later_stage() {
        return reject_retirement_fields(planned, Text::from("the second stage"));
    }
    Ok(())
}

/// Rejects the fields that retire volumes. `reason` names the part of the event that they conflict
/// with.
fn reject_retirement_fields(fields: &PlanFields, reason: Text) -> Result<(), Text> {
    let invalid_field = if fields.should_replace() {
        field!(restore.replace)
    } else if fields.others.is_some() {
        field!(restore.others)
    } else {
        return Ok(());
    };
    Err(field_error(
        invalid_field,
        text![
            "cannot be combined with ",
            reason,
            ", which retires nothing"
        ],
    ))
}

/// Returns the text `"cut_over": false`, for use in messages.
fn no_cutover_text() -> Text {
    field_value(field!(restore.cut_over), false).into()
}

fn parse_next_at(fields: &PlanFields, now: Timestamp) -> Result<Option<Timestamp>, Text> {
    parse_time_field(field!(restore.next_at), fields.next_at.as_deref(), now)
}

fn parse_optional_zone(fields: &PlanFields) -> Result<Option<Zone>, Text> {
    match &fields.zone {
        Some(zone) => parse_zone(field!(restore.zone), zone).map(Some),
        None => Ok(None),
    }
}

fn allowed_risks(fields: &PlanFields) -> BTreeSet<AllowedRisk> {
    let switches = [
        (AllowedRisk::Partial, fields.allow_partial),
        (AllowedRisk::Attached, fields.allow_attached),
        (AllowedRisk::Rollback, fields.allow_rollback),
        (AllowedRisk::Corrupt, fields.allow_corrupt),
        (AllowedRisk::Unordered, fields.allow_unordered),
        (AllowedRisk::Unattached, fields.allow_unattached),
        (AllowedRisk::Foreign, fields.allow_foreign),
    ];
    let mut allowed = BTreeSet::new();
    for (risk, switch) in switches {
        if switch == Some(true) {
            allowed.insert(risk);
        }
    }
    allowed
}
