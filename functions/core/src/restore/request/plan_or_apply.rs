//! Validates plan and apply events.
//!
//! If several fields are invalid, the order of the checks determines which one is reported.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, field_error, field_value};
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::{defaults, field, text};
use jiff::{SignedDuration, Timestamp};

use super::fields::{APPLY_ONLY_FIELDS, first_present};
use super::overrides::parse_overrides;
use super::selector::{parse_selector, parse_zones};
use super::stages::{PLAN_FIRST_HINT, parse_apply_params};
use super::validated::{
    AllowedRisk, ApplyParams, RestorePointSelector, RestoreRequest, SourceSelector,
};
use crate::model::ec2::fields::{parse_etcd_cluster_id, parse_source_region, parse_zone};
use crate::model::ec2::ids::Zone;
use crate::model::ec2::scope::ClusterSet;
use crate::model::point::time_limit::{check_rollback_time, parse_time_field, typed_minute};
use crate::model::restore_tags::id::RestoreId;

/// The maximum clock skew allowed between two Lambda functions.
const MAX_LAMBDA_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(5);

/// Validates a plan event. `fresh` is the ID to use if it has none.
pub(super) fn plan_request(
    event: &Event,
    clusters: &ClusterSet,
    fresh: RestoreId,
) -> Result<RestoreRequest, Text> {
    let now = fresh.planned_at();
    let id = match &event.id {
        Some(id) => parse_restore_id(id, now)?,
        None => fresh,
    };
    let selector = parse_selector(event, clusters, now)?;
    let empty_others = parse_others(event)?;
    reject_apply_only_fields(event, &selector)?;
    if !should_cut_over(event) {
        reject_retirement_fields(event, no_cutover_text())?;
    }
    let is_new_cutover = should_cut_over(event) && event.id.is_none();
    let rollback_time = event.at.as_deref().filter(|_| is_new_cutover);
    check_rollback_time(rollback_time, now)?;
    Ok(RestoreRequest {
        id,
        is_main_implied: event.etcd_cluster.is_none() && selector.snapshot_ids().is_empty(),
        typed_minute: typed_minute(event.at.as_deref().or(event.next_at.as_deref()), now),
        next_at: selector.time_limit().or(parse_next_at(event, now)?),
        selector,
        source_region: parse_source_region(event.source_region.as_deref())?,
        zone: parse_optional_zone(event)?,
        zones: parse_zones(event)?,
        replace: should_replace(event),
        cut_over: should_cut_over(event),
        empty_others,
        apply: None,
        allowed: allowed_risks(event),
        overrides: parse_overrides(event)?,
    })
}

/// Validates an apply event, which must specify everything that its plan decided.
pub(super) fn apply_request(
    event: &Event,
    clusters: &ClusterSet,
    now: Timestamp,
) -> Result<RestoreRequest, Text> {
    let Some(id) = &event.id else {
        return Err(field_error(
            field!(restore.id),
            format!("is missing; {PLAN_FIRST_HINT}"),
        ));
    };
    let id = parse_restore_id(id, now)?;
    let names_snapshots =
        event.snapshot.is_some() || (event.snapshots.is_some() && event.recovery_point.is_none());
    if !names_snapshots {
        // Only a plan may leave the etcd cluster to a default.
        parse_etcd_cluster_id(
            event.cluster.as_deref(),
            event.etcd_cluster.as_deref(),
            clusters,
            PLAN_FIRST_HINT,
        )?;
    }
    let selector = parse_selector(event, clusters, now)?;
    reject_latest(&selector)?;
    let empty_others = parse_others(event)?;
    let apply = parse_apply_params(event)?;
    reject_inapplicable_fields(event, &apply)?;
    Ok(RestoreRequest {
        id,
        selector,
        is_main_implied: false,
        typed_minute: typed_minute(event.next_at.as_deref(), now),
        next_at: parse_next_at(event, now)?,
        source_region: parse_source_region(event.source_region.as_deref())?,
        zone: parse_optional_zone(event)?,
        zones: parse_zones(event)?,
        replace: should_replace(event),
        cut_over: should_cut_over(event),
        empty_others,
        apply: Some(apply),
        allowed: allowed_risks(event),
        overrides: parse_overrides(event)?,
    })
}

fn should_cut_over(event: &Event) -> bool {
    event.cut_over.unwrap_or(defaults::CUT_OVER)
}

fn should_replace(event: &Event) -> bool {
    event.replace.unwrap_or(false)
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
fn parse_others(event: &Event) -> Result<bool, Text> {
    let Some(others) = &event.others else {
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
    if event.members.is_none() && event.snapshots.is_none() {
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
fn reject_apply_only_fields(event: &Event, selector: &SourceSelector) -> Result<(), Text> {
    let invalid_field = if event.snapshots.is_some() && !matches!(selector, SourceSelector::Set(_))
    {
        Some(field!(restore.snapshots))
    } else {
        first_present(event, &APPLY_ONLY_FIELDS)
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
fn reject_inapplicable_fields(event: &Event, apply: &ApplyParams) -> Result<(), Text> {
    if !should_cut_over(event) {
        if let Some(invalid_field) =
            first_present(event, &[field!(restore.stages), field!(restore.stage)])
        {
            return Err(field_error(
                invalid_field,
                text![
                    "cannot be combined with ",
                    no_cutover_text(),
                    ", which tags nothing"
                ],
            ));
        }
        return reject_retirement_fields(event, no_cutover_text());
    }
    if apply.is_later_stage() {
        return reject_retirement_fields(event, Text::from("the second stage"));
    }
    Ok(())
}

/// Rejects the fields that retire volumes. `reason` names the part of the event that they conflict
/// with.
fn reject_retirement_fields(event: &Event, reason: Text) -> Result<(), Text> {
    let invalid_field = if should_replace(event) {
        field!(restore.replace)
    } else if event.others.is_some() {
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

fn parse_next_at(event: &Event, now: Timestamp) -> Result<Option<Timestamp>, Text> {
    parse_time_field(field!(restore.next_at), event.next_at.as_deref(), now)
}

fn parse_optional_zone(event: &Event) -> Result<Option<Zone>, Text> {
    match &event.zone {
        Some(zone) => parse_zone(field!(restore.zone), zone).map(Some),
        None => Ok(None),
    }
}

fn allowed_risks(event: &Event) -> BTreeSet<AllowedRisk> {
    let switches = [
        (AllowedRisk::Partial, event.allow_partial),
        (AllowedRisk::Attached, event.allow_attached),
        (AllowedRisk::Rollback, event.allow_rollback),
        (AllowedRisk::Corrupt, event.allow_corrupt),
        (AllowedRisk::Unordered, event.allow_unordered),
        (AllowedRisk::Unattached, event.allow_unattached),
        (AllowedRisk::Foreign, event.allow_foreign),
        (AllowedRisk::ImpairedZone, event.allow_impaired_zone),
        (AllowedRisk::SplitZones, event.allow_split_zones),
    ];
    let mut allowed = BTreeSet::new();
    for (risk, switch) in switches {
        if switch == Some(true) {
            allowed.insert(risk);
        }
    }
    allowed
}
