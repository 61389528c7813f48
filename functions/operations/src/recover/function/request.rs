//! Parses the `recover` function's events, and builds the follow-up events that it returns.

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::field;
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::recover::Event;
use etcd_backup_core::model::ec2::ids::Cluster;
use etcd_backup_core::model::restore_tags::id::RestoreId;
use etcd_backup_core::recover::function::{CachedReads, PlanConfirmation, RecoverEventOptions};
use serde::{Deserialize, Serialize};

use super::clients::RecoverService;
use super::encoding::{decode_token, encode_token};
use crate::aws::time;
use crate::recover::lifecycle::RunState;
use crate::recover::retry_state::RetryState;

/// A validated event for the `recover` function.
pub enum RecoverFunctionRequest {
    Plan(Box<RecoverEventOptions>),
    Apply(Box<ConfirmedRecovery>),
    Step(Box<ConfirmedRecovery>, Box<ExecutionCheckpoint>),
    /// Report on the execution with this name.
    Follow(String),
}

/// A plan that the operator has confirmed.
pub struct ConfirmedRecovery {
    pub(super) cluster: Cluster,
    pub(super) args: RecoverEventOptions,
    pub(super) confirmation: PlanConfirmation,
    pub(super) cached_reads: CachedReads,
}

/// The state passed between the steps of an execution. Later versions must be able to read it,
/// because the stack can be updated mid-execution.
#[derive(Serialize, Deserialize)]
pub struct ExecutionCheckpoint {
    /// The ID of the recovery that the execution is working on.
    pub(super) recovery: RestoreId,
    /// The run's job and timers. `None` in the execution's initial input.
    #[serde(rename = "course")]
    pub(super) run_state: Option<RunState>,
    #[serde(rename = "memory")]
    pub(super) retry_state: RetryState,
}

impl RecoverFunctionRequest {
    pub(super) fn from_event(event: &Event, function: &RecoverService) -> Result<Self, Text> {
        let config = &function.config;
        let args = RecoverEventOptions::from_event(
            event,
            &config.restore.shared.clusters,
            config.store.is_some(),
            time::now(),
        )?;
        if let Some(arn) = &event.follow {
            let allowed = [field!(recover.follow), field!(recover.cluster)];
            if let Some(other) = event.present().find(|field| !allowed.contains(field)) {
                return Err(field_error(other, "omit it to follow an execution"));
            }
            let Some(name) = function.state_machine.execution_name(arn.trim()) else {
                return Err(field_error(
                    field!(recover.follow),
                    "is not the ARN of an execution of this stack's state machine",
                ));
            };
            return Ok(Self::Follow(name.to_owned()));
        }
        if [&event.id, &event.plan, &event.known, &event.step]
            .into_iter()
            .all(Option::is_none)
        {
            return Ok(Self::Plan(Box::new(args)));
        }
        let confirmed = Box::new(ConfirmedRecovery::from_event(event, args)?);
        match &event.step {
            Some(step) => Ok(Self::Step(
                confirmed,
                require_field(field!(recover.step), decode_token(step))?,
            )),
            None => Ok(Self::Apply(confirmed)),
        }
    }
}

impl ConfirmedRecovery {
    fn from_event(event: &Event, mut args: RecoverEventOptions) -> Result<Self, Text> {
        if args.request.dry_run {
            return Err(field_error(
                field!(recover.dry_run),
                "only a plan can be a dry run, and this event would apply one",
            ));
        }
        let cluster = require_field(field!(recover.cluster), args.cluster.clone())?;
        let id = event
            .id
            .as_ref()
            .and_then(|id| RestoreId::parse(id.trim()).ok());
        let confirmation = PlanConfirmation {
            id: require_field(field!(recover.id), id)?,
            flags: args.flags(&cluster),
            digest: require_field(field!(recover.plan), event.plan.as_ref())?
                .trim()
                .to_owned(),
        };
        args.request.id = Some(confirmation.id.clone());
        let cached_reads: CachedReads = require_field(
            field!(recover.known),
            event.known.as_deref().and_then(decode_token),
        )?;
        // A replacement's plan is not rebuilt, so check here that it is the one that was shown.
        if args.replacement.is_some() || cached_reads.replacement.is_some() {
            let is_confirmed = |plan: &&_| {
                let PlanConfirmation { id, flags, .. } = confirmation.clone();
                PlanConfirmation::for_replacement(plan, flags, id) == confirmation
            };
            require_field(
                field!(recover.plan),
                cached_reads.replacement.as_ref().filter(is_confirmed),
            )?;
        }
        Ok(Self {
            cluster,
            args,
            confirmation,
            cached_reads,
        })
    }

    /// Returns the execution name. Dots are replaced, because Step Functions does not log an
    /// execution whose name contains a dot.
    pub(super) fn execution_name(&self) -> String {
        self.confirmation.id.as_str().replace('.', "-")
    }
}

/// Builds the `apply` event, or the `then` event if a step is given.
pub(super) fn build_event(
    confirmation: &PlanConfirmation,
    cached_reads: &CachedReads,
    step: Option<&ExecutionCheckpoint>,
) -> Event {
    Event {
        id: Some(confirmation.id.to_string()),
        plan: Some(confirmation.digest.clone()),
        known: Some(encode_token(cached_reads)),
        step: step.map(encode_token),
        ..confirmation.flags.clone().into()
    }
}

fn require_field<T>(field: FieldName, value: Option<T>) -> Result<T, Text> {
    value.ok_or_else(|| {
        field_error(
            field,
            "is missing or invalid; copy the whole `apply` event from a plan, unchanged",
        )
    })
}

#[cfg(test)]
mod released_formats {
    use recorded_formats::assert_round_trip;

    use super::*;

    #[test]
    fn execution_state_round_trips() {
        assert_round_trip::<ExecutionCheckpoint>("execution-step");
        assert_round_trip::<CachedReads>("execution-reads");
    }
}
