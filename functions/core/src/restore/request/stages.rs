//! Validates the fields that an apply copies from its plan: the stages and the confirmed plan.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::{defaults, field};

use super::validated::{ApplyParams, ConfirmedPlan};
use super::values::{parse_members, parse_snapshots, parse_volume_ids};
use crate::model::ec2::ids::Member;
use crate::model::recovery::record::FIRST_STAGE;

/// The hint that explains how to obtain a valid apply event.
pub(crate) const PLAN_FIRST_HINT: &str = "plan first, and apply what the plan returns";

const MAX_STAGES: usize = 2;

/// Parses the list of stages, the stage to apply and the confirmed plan.
pub(super) fn parse_apply_params(event: &Event) -> Result<ApplyParams, Text> {
    let stages = parse_stages(event)?;
    // An event without `stages` has a single stage.
    let last_stage = stages.len().max(FIRST_STAGE);
    let stage = event.stage.unwrap_or(defaults::STAGE) as usize;
    if !(FIRST_STAGE..=last_stage).contains(&stage) {
        return Err(field_error(
            field!(restore.stage),
            format!("{stage} does not exist; `stages` lists {last_stage}"),
        ));
    }
    Ok(ApplyParams {
        stages,
        stage,
        confirmed: parse_confirmed_plan(event, stage)?,
    })
}

/// Parses the members of each stage.
fn parse_stages(event: &Event) -> Result<Vec<BTreeSet<Member>>, Text> {
    let mut stages = Vec::new();
    for names in event.stages.iter().flatten() {
        stages.push(parse_members(field!(restore.stages), names)?);
    }
    let mentions: usize = stages.iter().map(BTreeSet::len).sum();
    let members: BTreeSet<&Member> = stages.iter().flatten().collect();
    let has_duplicate = mentions != members.len();
    if stages.len() > MAX_STAGES || has_duplicate || stages.iter().any(BTreeSet::is_empty) {
        return Err(field_error(
            field!(restore.stages),
            "specify one or two lists of members, with each member in only one list",
        ));
    }
    Ok(stages)
}

/// Parses the confirmed plan, which keeps the apply from deviating from what the operator saw.
fn parse_confirmed_plan(event: &Event, stage: usize) -> Result<ConfirmedPlan, Text> {
    let is_first_stage = stage == FIRST_STAGE;

    // Version 0.1 events have none of these fields. The planner lets such an event resume a
    // restore, but not start one.
    let all_absent = event.snapshots.is_none() && event.retire.is_none() && event.plan.is_none();
    if is_first_stage && all_absent {
        return Ok(ConfirmedPlan {
            is_legacy: true,
            ..ConfirmedPlan::default()
        });
    }

    let Some(snapshots) = &event.snapshots else {
        return Err(missing_field_error(field!(restore.snapshots), stage));
    };
    let snapshots = parse_snapshots(snapshots)?;

    let Some(retire) = &event.retire else {
        return Err(missing_field_error(field!(restore.retire), stage));
    };
    let retire = parse_volume_ids(field!(restore.retire), retire)?;

    if is_first_stage && event.plan.is_none() {
        return Err(missing_field_error(field!(restore.plan), stage));
    }
    if !is_first_stage && event.plan.is_some() {
        return Err(field_error(
            field!(restore.plan),
            "cannot be combined with `stage` 2, which does not create or retire volumes",
        ));
    }
    Ok(ConfirmedPlan {
        snapshots,
        retire,
        digest: event.plan.clone(),
        is_legacy: false,
    })
}

/// Builds the error for a missing field, with a hint on where to get the complete event for this
/// stage.
fn missing_field_error(field: FieldName, stage: usize) -> Text {
    if stage == FIRST_STAGE {
        field_error(field, format!("is missing; {PLAN_FIRST_HINT}"))
    } else {
        field_error(
            field,
            "is missing; use the `then` event that the first stage returned",
        )
    }
}
