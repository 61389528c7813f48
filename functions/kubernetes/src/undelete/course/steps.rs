//! The call of each step, if the object needs it.

use serde_json::{Value, json};

use super::super::api::Call;
use super::super::status::{self, with};
use super::super::task::{Action, Task, claim_of};
use super::super::{body, managers};
use super::Course;
use crate::manifest::is_retained;
use crate::metadata::{Begun, CREATOR, Metadata, REPLACER};
use crate::origin::{has_condition, has_ended};

/// The manager of a volume's `claimRef`. Under a name of ours, the patch would mark a volume that
/// we have not created.
const BINDER: &str = "kube-controller-manager";

/// The steps, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Step {
    Create,
    Read,
    Replace,
    /// Waits until a definition is served, or the controller of a held StatefulSet has written its
    /// first status.
    Wait,
    Status,
    Release,
    ReadVolume,
    Bind,
    /// Alone in its patch. With the managers in the same one, ours would keep an entry.
    Owners,
    Managers,
    /// If the API server has not taken the old managers, it has kept ours.
    Unmark,
}

pub(super) const STEPS: [Step; 11] = {
    use Step::{
        Bind, Create, Managers, Owners, Read, ReadVolume, Release, Replace, Status, Unmark, Wait,
    };
    [
        Create, Read, Replace, Wait, Status, Release, ReadVolume, Bind, Owners, Managers, Unmark,
    ]
};

impl Course {
    pub(super) fn call_of(&self, step: Step) -> Option<Call> {
        let Self {
            task, stored, live, ..
        } = self;
        let (kind, address) = (&task.identity.kind, || task.address.clone());
        let manager = if task.action.creates() {
            CREATOR
        } else {
            REPLACER
        };
        // With the id, a patch cannot hit another object of the same name.
        let uid = || json!({"uid": live["metadata"]["uid"]});
        let of_metadata = |part| {
            Call::Patch(
                address(),
                manager,
                json!({"metadata": with(part, "uid", live["metadata"]["uid"].clone())}),
            )
        };
        let hold = self
            .hold
            .as_ref()
            .filter(|hold| status::is_held(live, hold));
        let last_links = self.part.links.as_ref().filter(|_| self.part.may_finish);
        match step {
            Step::Create => Some(Call::Create(
                address().collection,
                CREATOR,
                body::encoded(kind, &self.body),
            )),
            Step::Read => live.is_null().then(|| Call::Read(address())),
            // An earlier course of this run has taken these steps.
            _ if step < Step::Owners && !self.part.is_first => None,
            Step::Replace => {
                let may = matches!(task.action, Action::Replace | Action::TakeOver)
                    && self.begun() != Some(Begun::Creating);
                let body = may.then(|| body::replacement(task, stored, live))??;
                Some(Call::Replace(
                    address(),
                    REPLACER,
                    body::encoded(kind, &body),
                ))
            }
            Step::Wait => match kind.built_in() {
                "CustomResourceDefinition" => !has_condition(live, "Established"),
                "StatefulSet" => {
                    hold.is_some()
                        && live["status"]["observedGeneration"] != live["metadata"]["generation"]
                }
                _ => false,
            }
            .then(|| Call::Poll(address())),
            Step::Status => {
                let status = if hold.is_some() {
                    self.status_of_held()
                } else {
                    self.status_of_custom()
                }?;
                Some(Call::PatchStatus(
                    address(),
                    manager,
                    json!({"metadata": uid(), "status": status}),
                ))
            }
            Step::Release => Some(Call::Patch(
                address(),
                manager,
                json!({"metadata": uid(), "spec": status::release(stored, hold?)}),
            )),
            Step::ReadVolume => task
                .volume
                .as_ref()
                .map(|(_, volume)| Call::Read(volume.clone())),
            Step::Bind => Some(Call::Patch(
                task.volume.as_ref()?.1.clone(),
                BINDER,
                self.binding()?,
            )),
            Step::Owners => Some(of_metadata(
                json!({"ownerReferences": managers::owners(stored, live, self.part.links.as_ref()?)?}),
            )),
            Step::Managers => Some(of_metadata(managers::restored(stored, live, last_links?))),
            Step::Unmark => last_links
                .and(self.begun())
                .map(|_| of_metadata(managers::without_ours(live))),
        }
    }

    fn begun(&self) -> Option<Begun> {
        Metadata::of(&self.live).begun()
    }

    fn status_of_held(&self) -> Option<Value> {
        let kind = &self.task.identity.kind;
        (!has_ended(kind, &self.live)).then(|| status::of_held(kind, &self.stored, self.minor))
    }

    fn status_of_custom(&self) -> Option<Value> {
        let Task {
            identity,
            address,
            action,
            ..
        } = &self.task;
        let has_one = identity.kind.is_custom()
            && address.collection.resource.has_status
            && !self.stored["status"].is_null();
        let generation = self.live["metadata"]["generation"].as_i64().unwrap_or(1);
        (has_one && action.creates() && !managers::has_our_status(&self.live))
            .then(|| status::of_custom(&self.stored, generation))
    }

    /// The patch that gives a released volume to the new claim, if it is still reserved for the old
    /// one of that name.
    fn binding(&self) -> Option<Value> {
        let (volume, uid) = (&self.volume, &self.live["metadata"]["uid"]);
        let waits_for = &volume["spec"]["claimRef"]["uid"];
        let is_released =
            claim_of(volume)? == self.task.identity && waits_for.is_string() && waits_for != uid;
        (is_released && is_retained(volume)).then(|| {
            let unchanged = json!({"resourceVersion": volume["metadata"]["resourceVersion"]});
            json!({"metadata": unchanged, "spec": {"claimRef": {"uid": uid, "resourceVersion": null}}})
        })
    }
}
