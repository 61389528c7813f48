//! Drives one object through its write steps and handles the API server's responses. Each step
//! checks the last observed state of the object and is skipped if already done, so the same steps
//! also resume an interrupted run.

use serde_json::Value;

use super::managers::{ResolvedOwner, merge_owner_references};
use super::redact::redact_secrets;
use super::write_step::WriteStep;
use super::{body, status};
use crate::decoding::metadata::{OVERWRITE_MANAGER, ObjectMetadata, UnfinishedWrite};
use crate::json::{items, set};
use crate::kinds::table::KindRule;
use crate::manifest::addresses::ServiceAllocation;
use crate::undelete::api::{ErrorResponse, ObjectRequest};
use crate::undelete::catalog::ObjectId;
use crate::undelete::comparison::describe_if_recreated;
use crate::undelete::outcome::{UndeleteOutcome, UndeleteWarning, UndeleteWarnings, WriteBlocker};
use crate::undelete::report::OverwriteRecord;
use crate::undelete::write::{PlannedWrite, WriteAction};

/// Number of API calls after which a reconciler stops polling for a controller to act.
const MAX_POLLING_CALLS: u32 = 150;
/// Number of API calls after which a write conflict is no longer retried. Each attempt takes two
/// calls: a read and a write.
const MAX_CONFLICT_RETRY_CALLS: u32 = 20;

/// The parameters of one reconciliation pass, which determine the steps that may run.
#[derive(Debug)]
pub(super) struct ReconcilePass {
    /// Whether this is the object's first pass in this run.
    pub(super) is_first: bool,
    /// The object's owners, or `None` while any of them is missing.
    pub(super) owners: Option<Vec<ResolvedOwner>>,
    /// Whether all objects restored along with this one are finished.
    pub(super) can_finish: bool,
}

impl ReconcilePass {
    /// Returns the owners if this is the final pass, which removes the unfinished marker.
    pub(super) fn final_pass_owners(&self) -> Option<&[ResolvedOwner]> {
        if self.can_finish {
            self.owners.as_deref()
        } else {
            None
        }
    }
}

/// A state machine that yields the API calls for one pass over one object. It does not implement
/// `Debug`, because it may hold a Secret.
pub struct Reconciler {
    id: ObjectId,
    pub(super) write: PlannedWrite,
    pub(super) pass: ReconcilePass,
    /// The cluster's Kubernetes minor version.
    pub(super) minor_version: u32,
    /// The object in the snapshot.
    pub(super) stored: Value,
    /// Spec overrides that pause the object's controller until the status is restored.
    pub(super) pause_spec: Option<Value>,
    /// The body of the create request.
    pub(super) body: Value,
    /// The error from the create request. The request may have failed only because an earlier
    /// attempt, whose response was lost, already created the object.
    create_error: Option<ErrorResponse>,
    /// The body of the replace request, if one is needed.
    pub(super) replacement: Option<Value>,
    overwritten: Option<OverwriteRecord>,
    /// The last observed state of the live object, or `null` if it must be read.
    pub(super) live: Value,
    /// The last observed state of the claim's volume.
    pub(super) live_volume: Value,
    /// The current step, or `None` once the pass is finished.
    step: Option<WriteStep>,
    /// The number of responses received in this pass.
    call_count: u32,
    /// The object's outcome, if the pass ended before its last step.
    early_outcome: Option<UndeleteOutcome>,
    warnings: UndeleteWarnings,
}

/// The result of one [`Reconciler`] pass.
#[derive(Debug)]
pub struct ReconcileResult {
    pub(super) id: ObjectId,
    /// The live object's UID, if known.
    pub(super) uid: Option<String>,
    /// The final outcome, or `None` if the object needs another pass.
    pub(super) outcome: Option<UndeleteOutcome>,
    pub(super) has_owners: bool,
    pub(super) overwritten: Option<OverwriteRecord>,
    pub(super) warnings: UndeleteWarnings,
}

impl Reconciler {
    pub(super) fn new(
        id: ObjectId,
        write: PlannedWrite,
        stored: Value,
        pass: ReconcilePass,
        minor_version: u32,
    ) -> Self {
        let pause_spec = if write.action.is_create() {
            status::pause_overrides(&write.identity.kind, &stored, minor_version)
        } else {
            None
        };
        let mut step = WriteStep::Read;
        let mut body = Value::Null;
        if pass.is_first
            && matches!(
                write.action,
                WriteAction::Create | WriteAction::CreateOrReplace
            )
        {
            step = WriteStep::Create;
            body = body::for_create(&write, &stored, pause_spec.as_ref());
            if write.identity.kind.has_rule(KindRule::AfterOwner)
                && let Some(links) = &pass.owners
                && let Some(owners) = merge_owner_references(&stored, &Value::Null, links)
            {
                set(&mut body["metadata"], "ownerReferences", owners);
            }
        }
        Self {
            id,
            write,
            pass,
            minor_version,
            stored,
            pause_spec,
            body,
            create_error: None,
            replacement: None,
            overwritten: None,
            live: Value::Null,
            live_volume: Value::Null,
            step: Some(step),
            call_count: 0,
            early_outcome: None,
            warnings: UndeleteWarnings::default(),
        }
    }

    /// Returns the next API call, or `None` when the pass is finished. Pass the call's response to
    /// [`Self::handle_response`].
    pub fn next_call(&mut self) -> Option<ObjectRequest> {
        while let Some(step) = self.step {
            if let Some(call) = self.call_for_step(step) {
                return Some(call);
            }
            self.step = step.next();
        }
        None
    }

    /// Records a warning that the API server sent with its response.
    pub fn handle_warning(&mut self, warning: &str) {
        let identity = &self.write.identity;
        let text = self.redact(warning);
        let text = text.trim_end_matches('.').to_owned();
        self.warnings
            .add(UndeleteWarning::FromServer(text), identity);
    }

    /// Handles the response to the last call.
    pub fn handle_response(&mut self, response: Result<Value, ErrorResponse>) {
        let Some(step) = self.step else { return };
        self.call_count += 1;
        // Advance by default. The handlers below may return to an earlier step or end the pass.
        self.step = step.next();
        match response {
            Ok(object) => self.on_success(step, object),
            Err(rejection) => self.on_rejection(step, rejection),
        }
    }

    fn on_success(&mut self, step: WriteStep, object: Value) {
        match step {
            WriteStep::ReadVolume | WriteStep::BindVolume => self.live_volume = object,
            WriteStep::Read => self.on_found(object),
            WriteStep::Wait if self.call_count > MAX_POLLING_CALLS => {
                self.fail(wait_timeout_error(&object));
            }
            WriteStep::Wait => {
                self.live = object;
                self.step = Some(WriteStep::Wait);
            }
            _ => {
                self.write.uid = object_uid(&object);
                self.live = object;
                if step == WriteStep::Replace {
                    self.record_overwrite();
                }
            }
        }
    }

    fn on_rejection(&mut self, step: WriteStep, rejection: ErrorResponse) {
        if step == WriteStep::Replace
            && self.is_service()
            && let Some(replacement) = &mut self.replacement
            && body::drop_rejected_addresses(replacement, &self.stored, &rejection)
        {
            self.step = Some(WriteStep::Replace);
            return;
        }
        let can_retry = self.call_count < MAX_CONFLICT_RETRY_CALLS;
        match (step, rejection.code) {
            // The next step reads the object, which shows whether the error matters.
            (WriteStep::Create, _) => self.create_error = Some(rejection),
            (WriteStep::Replace, ErrorResponse::CONFLICT) if can_retry => {
                self.live = Value::Null;
                self.step = Some(WriteStep::Read);
            }
            (WriteStep::Replace, ErrorResponse::INVALID)
                if self.requires_recreation(&rejection) =>
            {
                self.fail(WriteBlocker::Immutable {
                    message: self.redact(&rejection.message),
                    point_in_time: self.write.point_in_time,
                });
            }
            (WriteStep::BindVolume, ErrorResponse::CONFLICT) if can_retry => {
                self.step = Some(WriteStep::ReadVolume);
            }
            // A missing volume is not an error. The claim waits for the volume, which the next run
            // creates.
            (WriteStep::ReadVolume, ErrorResponse::NOT_FOUND) => {}
            (_, ErrorResponse::NOT_FOUND) => self.on_not_found(),
            _ => self.fail_with_rejection(&rejection),
        }
    }

    /// Handles finding a live object with this name. The pass continues only if we wrote the object
    /// or plan to replace it.
    fn on_found(&mut self, live: Value) {
        self.create_error = None;
        let metadata = ObjectMetadata::from_json(&live);
        if metadata.deletion_timestamp.is_some() {
            self.live = Value::Null;
            self.on_deleted(WriteBlocker::Terminating {
                object: self.write.identity.clone(),
                blocked_by: metadata.finalizers.join("; "),
            });
            return;
        }
        self.live = live;

        let action = self.write.action;
        let has_known_uid = self.write.uid.as_ref() == Some(&metadata.uid);
        // We wrote the object if it has the unfinished marker, or the UID seen in an earlier pass.
        let is_ours =
            metadata.unfinished_write().is_some() || (!self.pass.is_first && has_known_uid);
        if action.can_replace() && self.pass.is_first {
            self.prepare_replacement();
            return;
        }
        if is_ours {
            return;
        }
        if action.is_resume() && has_known_uid {
            // Another run has finished the object in the meantime.
            self.finish(action.outcome());
            return;
        }
        let identity = &self.write.identity;
        let served = &self.write.address.collection.resource.kind;
        if let Some(name) = describe_if_recreated(identity, served, &self.stored, &self.live) {
            self.warnings.add(UndeleteWarning::Recreated, name);
        }
        self.finish(UndeleteOutcome::Existing);
    }

    fn prepare_replacement(&mut self) {
        let was_sent = self.replacement.take().is_some();
        match self.unfinished_marker() {
            // We created the object ourselves, so it does not need to be replaced.
            Some(UnfinishedWrite::Creating) => {}
            // The write succeeded, but its response was lost.
            Some(UnfinishedWrite::Replacing) if was_sent => self.record_overwrite(),
            _ => match body::for_replace(&self.write, &self.stored, &self.live) {
                Ok(replacement) => self.replacement = replacement,
                Err(blocker) => self.fail(blocker),
            },
        }
    }

    /// Records that the object was overwritten. Its `resourceVersion` is the etcd revision of the
    /// write.
    fn record_overwrite(&mut self) {
        let version = self.live["metadata"]["resourceVersion"].as_str();
        if self.write.action == WriteAction::Replace
            && let Some(Ok(revision)) = version.map(str::parse)
        {
            self.overwritten = Some(OverwriteRecord {
                object: self.write.identity.clone().into(),
                revision,
                manager: self.unfinished_marker().map(|_| OVERWRITE_MANAGER),
            });
        }
    }

    /// Handles a missing live object. If the create request was rejected, this confirms that it
    /// really failed.
    fn on_not_found(&mut self) {
        self.live = Value::Null;
        let Some(rejection) = self.create_error.take() else {
            self.on_deleted(WriteBlocker::DeletedAgain);
            return;
        };
        if self.is_service()
            && body::drop_rejected_addresses(&mut self.body, &self.stored, &rejection)
        {
            self.step = Some(WriteStep::Create);
        } else {
            self.fail_with_rejection(&rejection);
        }
    }

    /// Handles an object that was deleted during the run. Normal controller cleanup is not a
    /// failure: controllers delete long-finished Jobs and objects beyond their history limit, just
    /// as they would have before.
    fn on_deleted(&mut self, blocker: WriteBlocker) {
        let kind = &self.write.identity.kind;
        let was_created = self.write.uid.is_some();
        let may_be_cleaned_up = kind.has_rule(KindRule::Transient) && kind.built_in_name() != "Pod";
        if was_created && may_be_cleaned_up {
            self.finish(self.write.action.outcome());
        } else {
            self.fail(blocker);
        }
    }

    /// Returns whether the object must be recreated to restore its contents, and can be deleted
    /// without cascading. Immutability can only be detected from the error message
    /// (`FieldImmutableErrorMsg` in `k8s.io/apimachinery`, and `ValidateStatefulSetUpdate`).
    fn requires_recreation(&self, rejection: &ErrorResponse) -> bool {
        let kind = &self.write.identity.kind;
        let cascades = kind.is_custom()
            || matches!(
                kind.built_in_name(),
                "CustomResourceDefinition" | "Namespace"
            );
        let patterns = ["immutable", "Forbidden: updates to", "cannot change"];
        !cascades
            && patterns
                .iter()
                .any(|pattern| rejection.message.contains(pattern))
    }

    /// Redacts the Secret data of both the stored and the live object, because an error about a
    /// replace may quote either.
    fn redact(&self, message: &str) -> String {
        let kind = &self.write.identity.kind;
        redact_secrets(
            &redact_secrets(message, kind, &self.stored),
            kind,
            &self.live,
        )
    }

    fn fail_with_rejection(&mut self, rejection: &ErrorResponse) {
        self.fail(WriteBlocker::Rejected(self.redact(&rejection.message)));
    }

    fn fail(&mut self, blocker: WriteBlocker) {
        self.finish(UndeleteOutcome::Failed(blocker));
    }

    fn finish(&mut self, outcome: UndeleteOutcome) {
        self.early_outcome = Some(outcome);
        self.step = None;
    }

    fn is_service(&self) -> bool {
        self.write.identity.kind.built_in_name() == "Service"
    }

    /// Returns a warning if a restored Service lost one of its addresses or ports. A replaced
    /// Service keeps its cluster IP, so only its ports are checked.
    fn address_warning(&self) -> Option<UndeleteWarning> {
        if !self.is_service() {
            return None;
        }
        let mut moved = ServiceAllocation::all(&self.stored);
        moved.retain(|allocated| allocated.value(&self.stored) != allocated.value(&self.live));
        if self.write.action.is_create() {
            return (!moved.is_empty()).then_some(UndeleteWarning::AddressChanged);
        }
        let has_other_port = moved
            .iter()
            .any(|allocated| *allocated != ServiceAllocation::ClusterIp);
        has_other_port.then_some(UndeleteWarning::NodePortChanged)
    }

    /// Returns the result of the pass. Call this once there are no more API calls.
    #[must_use]
    pub fn into_result(mut self) -> ReconcileResult {
        let mut outcome = self.early_outcome.take();
        if outcome.is_none() {
            if let Some(warning) = self.address_warning() {
                self.warnings.add(warning, &self.write.identity);
            }
            if self.pass.final_pass_owners().is_some() {
                outcome = Some(self.write.action.outcome());
            }
        }
        ReconcileResult {
            id: self.id,
            uid: object_uid(&self.live),
            outcome,
            overwritten: self.overwritten,
            has_owners: self.pass.owners.is_some(),
            warnings: self.warnings,
        }
    }
}

fn object_uid(object: &Value) -> Option<String> {
    object["metadata"]["uid"].as_str().map(str::to_owned)
}

/// Returns the error for a timeout while waiting for a StatefulSet or CRD.
fn wait_timeout_error(live: &Value) -> WriteBlocker {
    if live["kind"] == "StatefulSet" {
        return WriteBlocker::NoController;
    }
    let reasons: Vec<&str> = items(&live["status"]["conditions"])
        .iter()
        .filter(|condition| condition["status"] == "False")
        .filter_map(|condition| condition["message"].as_str())
        .collect();
    WriteBlocker::NotEstablished(reasons.join("; "))
}
