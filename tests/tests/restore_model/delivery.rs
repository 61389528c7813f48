//! Delivers one event, or two concurrently, and records the effects.

use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;

use proptest::prelude::TestCaseError;
use proptest::{prop_assert, prop_assert_eq};
use scenarios::resources::RecordedCall;
use scenarios::{InvocationError, clock, wait};
use serde_json::{Value, json};

use super::operations::RestoreModelFault;
use super::replay::{ReplayedChange, VolumeCreationBehavior, VolumeStates};
use super::simulation::{MEMBERS, RestoreSimulation, start_restore};
use crate::sequences::{ModelCheckResult, pick, trace_invocation};

/// How long a call is delayed while another actor makes a change.
const CALL_DELAY: Duration = Duration::from_millis(400);

pub(super) type RestoreInvocationResult = Result<Value, InvocationError>;

/// The kind of event that we send.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum RestoreEventKind {
    Apply,
    SecondStage { allow_unattached: bool },
    Undo,
}

/// One invocation of the function, and its effects.
pub(super) struct RestoreInvocation {
    /// The index of the restore whose event was sent.
    pub(super) restore: usize,
    pub(super) event_kind: RestoreEventKind,
    pub(super) fault: RestoreModelFault,
    /// Whether no other invocation ran concurrently.
    pub(super) is_exclusive: bool,
    pub(super) start: VolumeStates,
    pub(super) end: VolumeStates,
    pub(super) calls: Vec<RecordedCall>,
    pub(super) changes: Vec<ReplayedChange>,
    pub(super) response: RestoreInvocationResult,
    /// The volumes that had been attached for a minute.
    pub(super) long_attached: BTreeSet<String>,
}

/// Changes made by other actors during an invocation.
#[derive(Default)]
struct ConcurrentChanges {
    claimant: Option<String>,
    attached: Option<String>,
    creation: VolumeCreationBehavior,
    was_killed: bool,
}

impl RestoreInvocation {
    /// The stage whose members the run tags.
    pub(super) fn stage(&self) -> usize {
        if matches!(self.event_kind, RestoreEventKind::SecondStage { .. }) {
            2
        } else {
            1
        }
    }
}

impl RestoreSimulation<'_> {
    /// Returns the restore's event of the given kind, or `None` if it is not available yet.
    pub(super) fn event(&self, restore: usize, event_kind: RestoreEventKind) -> Option<Value> {
        let restore = &self.restores[restore];
        match event_kind {
            RestoreEventKind::Apply => Some(restore.apply.clone()),
            RestoreEventKind::SecondStage { allow_unattached } => {
                let mut then = restore.second_stage_event.clone()?;
                if allow_unattached {
                    then["allow_unattached"] = json!(true);
                }
                Some(then)
            }
            RestoreEventKind::Undo => (!restore.created.is_empty()).then(|| restore.undo_event()),
        }
    }

    pub(super) async fn deliver(
        &mut self,
        restore: usize,
        event_kind: RestoreEventKind,
        event: &Value,
        fault: RestoreModelFault,
    ) -> Result<RestoreInvocation, TestCaseError> {
        if let RestoreModelFault::Attached { index, .. } = fault {
            self.ensure_node(MEMBERS[usize::from(index)]).await;
        }
        let start = self.prepare(restore, event_kind).await;
        let mut event = event.clone();
        // If an old volume has been deleted, the undo asks the operator to remove it from the
        // event, so do that here.
        if let Some(old) = event.get_mut("old_volumes").and_then(Value::as_array_mut) {
            old.retain(|volume| {
                volume
                    .as_str()
                    .is_some_and(|id| start.tags.contains_key(id))
            });
        }
        let (response, mut interference) = self.invoke_with_fault(restore, fault, &event).await;
        interference.creation.deleted.clone_from(&self.deleted);
        self.tally.count_variant(&fault);
        if interference.was_killed {
            self.function = start_restore(self.account).await;
        }
        self.foreign
            .extend(interference.claimant.map(|volume| (volume, clock::now())));
        self.attached
            .extend(interference.attached.map(|volume| (volume, clock::now())));
        self.record(
            (restore, event_kind, fault, true),
            start,
            response,
            &interference.creation,
        )
        .await
    }

    /// Delivers the apply events of two restores concurrently. Both indexes may refer to the same
    /// restore.
    pub(super) async fn deliver_concurrently(
        &mut self,
        indexes: [usize; 2],
    ) -> Result<[RestoreInvocation; 2], TestCaseError> {
        let second = start_restore(self.account).await;
        let start = self.prepare(indexes[0], RestoreEventKind::Apply).await;
        self.prepare(indexes[1], RestoreEventKind::Apply).await;
        let events = indexes.map(|restore| self.restores[restore].apply.clone());
        let (first_result, second_result) = tokio::join!(
            self.function.invoke(events[0].clone()),
            second.invoke(events[1].clone())
        );
        let creation = VolumeCreationBehavior {
            deleted: self.deleted.clone(),
            ..VolumeCreationBehavior::default()
        };
        let first_run = self
            .record(
                (
                    indexes[0],
                    RestoreEventKind::Apply,
                    RestoreModelFault::None,
                    false,
                ),
                start.clone(),
                first_result,
                &creation,
            )
            .await?;
        let second_run = self
            .record(
                (
                    indexes[1],
                    RestoreEventKind::Apply,
                    RestoreModelFault::None,
                    false,
                ),
                start,
                second_result,
                &creation,
            )
            .await?;
        Ok([first_run, second_run])
    }

    /// Records the tags that an undo must restore, clears the call log and returns the starting
    /// state.
    async fn prepare(&mut self, restore: usize, event_kind: RestoreEventKind) -> VolumeStates {
        let start = self.current_state().await;
        let restore = &mut self.restores[restore];
        if event_kind == RestoreEventKind::Apply {
            for member in restore.members.iter().chain(&restore.emptied) {
                for volume in start.claimants(member) {
                    let tags = &start.tags[volume];
                    let is_untouched = !tags.keys().any(|key| key.starts_with("etcd-backup/"));
                    if is_untouched && !restore.has_created(volume) {
                        restore
                            .original_tags
                            .insert(volume.to_owned(), tags.clone());
                    }
                }
            }
        }
        self.account.clear_calls().await;
        start
    }

    async fn record(
        &mut self,
        (restore, event_kind, fault, is_exclusive): (
            usize,
            RestoreEventKind,
            RestoreModelFault,
            bool,
        ),
        start: VolumeStates,
        response: RestoreInvocationResult,
        creation: &VolumeCreationBehavior,
    ) -> Result<RestoreInvocation, TestCaseError> {
        let calls = self.wait_for_calls().await;
        let response_text = response
            .as_ref()
            .map_or_else(ToString::to_string, ToString::to_string);
        trace_invocation(
            &format!(
                "{event_kind:?} of {} with fault {fault:?}",
                self.restores[restore].id
            ),
            &calls,
            &response_text,
        );
        self.track_volumes(&calls)?;
        let (end, changes) = start.clone().replay(&calls, creation);
        let now = self.current_state().await;
        let volumes = end
            .tags
            .keys()
            .chain(now.tags.keys())
            .collect::<BTreeSet<_>>();
        for volume in volumes {
            let (replayed, actual) = (end.tags.get(volume), now.tags.get(volume));
            prop_assert_eq!(
                replayed,
                actual,
                "replaying the call log should reproduce the state of {}",
                volume
            );
        }
        let long_attached = self
            .attached
            .keys()
            .filter(|volume| self.is_long_attached(volume))
            .cloned()
            .collect();
        Ok(RestoreInvocation {
            restore,
            event_kind,
            fault,
            is_exclusive,
            start,
            end: now,
            calls,
            changes,
            response,
            long_attached,
        })
    }

    /// Records which volumes each restore created and retired.
    fn track_volumes(&mut self, calls: &[RecordedCall]) -> ModelCheckResult {
        for call in calls.iter().filter(|call| call.executed_at.is_some()) {
            let tags = call.tags();
            let Some(id) = tags.get("etcd-backup/restore") else {
                continue;
            };
            let restore = self.restores.iter_mut().find(|restore| restore.id == *id);
            let Some(restore) = restore else {
                return Err(TestCaseError::fail(format!(
                    "{id} should be a known restore"
                )));
            };
            if let Some(created) = &call.created_volume {
                let member = tags["etcd-backup/lineage"]
                    .trim_start_matches("main/")
                    .to_owned();
                let before = restore.created.insert(member.clone(), created.clone());
                prop_assert!(
                    before.as_ref().is_none_or(|before| before == created),
                    "{id} should create one volume for {member}, got {before:?} and {created}"
                );
            } else if call.action == "CreateTags" {
                restore
                    .retired
                    .extend(call.param("ResourceId.1").map(str::to_owned));
            }
        }
        Ok(())
    }

    /// Waits until all calls have finished, and returns them.
    async fn wait_for_calls(&self) -> Vec<RecordedCall> {
        wait::until_some("all calls have ended", async || {
            let calls = self.account.all_calls().await;
            calls
                .iter()
                .all(|call| call.ended.is_some())
                .then_some(calls)
        })
        .await
    }

    /// Invokes the function while injecting the given fault.
    async fn invoke_with_fault(
        &self,
        restore: usize,
        fault: RestoreModelFault,
        event: &Value,
    ) -> (RestoreInvocationResult, ConcurrentChanges) {
        self.arm_fault(fault).await;
        let mut interference = ConcurrentChanges::default();
        let mut invocation = pin!(self.function.invoke(event.clone()));
        let response = tokio::select! {
            biased;
            () = self.wait_for_fault_trigger(fault) => {
                self.trigger_fault(restore, fault, &mut interference).await;
                invocation.await
            }
            response = &mut invocation => response,
        };
        self.account.create_volumes_instantly().await;
        self.account.clear_faults().await;
        self.account.stop_injecting_faults().await;
        (response, interference)
    }

    async fn arm_fault(&self, fault: RestoreModelFault) {
        let next = |call: u8| self.account.fail_next("*").after(u32::from(call) - 1);
        match fault {
            RestoreModelFault::None => {}
            RestoreModelFault::Crash { call, after } => {
                if after {
                    next(call).drop_response().await;
                }
                next(call).drop_request().always().await;
            }
            RestoreModelFault::Refused { call, times } => {
                next(call)
                    .with_error("UnauthorizedOperation", 403)
                    .times(times.into())
                    .await;
            }
            RestoreModelFault::Throttled(call) => {
                next(call).with_error("RequestLimitExceeded", 503).await;
            }
            RestoreModelFault::ResponseLost(call) => next(call).drop_response().await,
            RestoreModelFault::Claimed { call, .. } | RestoreModelFault::Attached { call, .. } => {
                next(call).delay_request(CALL_DELAY).await;
            }
            RestoreModelFault::SlowCreation | RestoreModelFault::CreationFailure(_) => {
                self.account.keep_volumes_creating().await;
            }
            RestoreModelFault::RandomFaults(injection) => {
                self.account.inject_faults(injection).await;
            }
        }
    }

    /// Waits until the test must intervene to trigger the fault. Never returns for faults that only
    /// affect the function's calls.
    async fn wait_for_fault_trigger(&self, fault: RestoreModelFault) {
        match fault {
            RestoreModelFault::Crash { call, .. } => {
                self.account.wait_for_calls_finished(call.into()).await;
            }
            RestoreModelFault::Claimed { call, .. } | RestoreModelFault::Attached { call, .. } => {
                self.account.wait_for_calls_started(call.into()).await;
            }
            RestoreModelFault::SlowCreation | RestoreModelFault::CreationFailure(_) => {
                wait::until("the function waits for its volumes", async || {
                    is_waiting_for_volumes(&self.account.all_calls().await)
                })
                .await;
            }
            _ => std::future::pending().await,
        }
    }

    async fn trigger_fault(
        &self,
        restore: usize,
        fault: RestoreModelFault,
        interference: &mut ConcurrentChanges,
    ) {
        match fault {
            RestoreModelFault::Crash { .. } => {
                interference.was_killed = true;
                self.function.kill(self.account).await;
            }
            RestoreModelFault::Claimed { member, .. } => {
                interference.claimant =
                    Some(self.create_blank_volume(MEMBERS[usize::from(member)]).await);
            }
            RestoreModelFault::Attached { index, .. } => {
                let member = MEMBERS[usize::from(index)];
                let calls = self.account.calls("CreateVolume").await;
                let is_for_member = |call: &&RecordedCall| {
                    call.tags().get("etcd-backup/lineage") == Some(&format!("main/{member}"))
                };
                let created = calls
                    .iter()
                    .filter(is_for_member)
                    .find_map(|call| call.created_volume.clone());
                let Some(volume) =
                    created.or_else(|| self.restores[restore].created.get(member).cloned())
                else {
                    return;
                };
                let attach = self
                    .account
                    .ec2()
                    .attach_volume()
                    .volume_id(&volume)
                    .device("/dev/xvdz");
                // This can fail, because another node may have attached the volume, or it may have
                // been deleted.
                if attach.instance_id(&self.nodes[member]).send().await.is_ok() {
                    interference.attached = Some(volume);
                }
            }
            _ => self.finish_volume_creation(fault, interference).await,
        }
    }

    async fn finish_volume_creation(
        &self,
        fault: RestoreModelFault,
        interference: &mut ConcurrentChanges,
    ) {
        if let RestoreModelFault::CreationFailure(index) = fault {
            let calls = self.account.calls("CreateVolume").await;
            let created: Vec<String> = calls
                .into_iter()
                .filter_map(|call| call.created_volume)
                .collect();
            if let Some(failed) = pick(&created, index) {
                self.account.change_volumes(failed).state("error").await;
                interference.creation.failed = Some(failed.clone());
            }
        }
        // Pick a time between the last call and the next, which comes a millisecond later.
        let settled = clock::now().as_microsecond() + 500;
        #[expect(
            clippy::cast_precision_loss,
            reason = "the call log stores times as f64"
        )]
        let settled = settled as f64 / 1e6;
        interference.creation.usable_at = Some(settled);
        self.account.settle_volumes().await;
    }
}

/// Returns whether the function has listed volumes since its last `CreateVolume` call.
fn is_waiting_for_volumes(calls: &[RecordedCall]) -> bool {
    let created = calls.iter().rposition(|call| call.action == "CreateVolume");
    let listed = calls
        .iter()
        .rposition(|call| call.action == "DescribeVolumes");
    created.is_some_and(|created| listed.is_some_and(|listed| listed > created))
}
