//! Checks the fields that an apply has from its plan: the stages, and what the plan showed.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, about};
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::{defaults, field};

use super::accepted::{Apply, Pins};
use super::fields::{ApplyFields, PinnedFields};
use super::values::{member_names, snapshots_by_member, volume_ids};
use crate::model::ec2::ids::Member;
use crate::model::recovery::record::FIRST_STAGE;

/// How to get an apply event.
pub(crate) const PLAN_FIRST: &str = "plan first, and apply what the plan returns";

const MOST_STAGES: usize = 2;

/// The stages that the event names, the one to apply, and what its plan showed.
pub(super) fn stage_to_apply(fields: &ApplyFields) -> Result<Apply, Text> {
    let stages = stages(&fields.pinned)?;
    // An event that names no stages has one.
    let last_stage = stages.len().max(FIRST_STAGE);
    let stage = fields.pinned.stage.unwrap_or(defaults::STAGE) as usize;
    if !(FIRST_STAGE..=last_stage).contains(&stage) {
        return Err(about(
            field!(restore.stage),
            format!("{stage} does not exist; `stages` lists {last_stage}"),
        ));
    }
    Ok(Apply {
        stages,
        stage,
        pins: pins(fields, stage)?,
    })
}

/// The members of each stage.
fn stages(pinned: &PinnedFields) -> Result<Vec<BTreeSet<Member>>, Text> {
    let mut stages = Vec::new();
    for names in pinned.stages.iter().flatten() {
        stages.push(member_names(field!(restore.stages), names)?);
    }
    let mentions: usize = stages.iter().map(BTreeSet::len).sum();
    let members: BTreeSet<&Member> = stages.iter().flatten().collect();
    let repeats_a_member = mentions != members.len();
    if stages.len() > MOST_STAGES || repeats_a_member || stages.iter().any(BTreeSet::is_empty) {
        return Err(about(
            field!(restore.stages),
            "specify one or two lists of members, with each member in only one list",
        ));
    }
    Ok(stages)
}

/// What the plan showed. Without it, an apply could do something else.
fn pins(fields: &ApplyFields, stage: usize) -> Result<Pins, Text> {
    let ApplyFields { planned, pinned } = fields;
    let is_first_stage = stage == FIRST_STAGE;

    // An event of version 0.1 names none of them. The planner lets it only continue a restore.
    let names_none =
        planned.snapshots.is_none() && pinned.retire.is_none() && pinned.plan.is_none();
    if is_first_stage && names_none {
        return Ok(Pins {
            are_missing: true,
            ..Pins::default()
        });
    }

    let Some(snapshots) = &planned.snapshots else {
        return Err(missing(field!(restore.snapshots), stage));
    };
    let snapshots = snapshots_by_member(snapshots)?;

    let Some(retire) = &pinned.retire else {
        return Err(missing(field!(restore.retire), stage));
    };
    let retire = volume_ids(field!(restore.retire), retire)?;

    if is_first_stage && pinned.plan.is_none() {
        return Err(missing(field!(restore.plan), stage));
    }
    if !is_first_stage && pinned.plan.is_some() {
        return Err(about(
            field!(restore.plan),
            "cannot be combined with `stage` 2, which does not create or retire volumes",
        ));
    }
    Ok(Pins {
        snapshots,
        retire,
        digest: pinned.plan.clone(),
        are_missing: false,
    })
}

/// The error for a missing field. It says where the whole event of this stage comes from.
fn missing(field: FieldName, stage: usize) -> Text {
    if stage == FIRST_STAGE {
        about(field, format!("is missing; {PLAN_FIRST}"))
    } else {
        about(
            field,
            "is missing; use the `then` event that the first stage returned",
        )
    }
}
