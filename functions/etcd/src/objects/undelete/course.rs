//! The calls for one object. Each step looks at the object as the cluster last showed it, and is passed over if it is done.
//! So the same steps finish what a killed run has begun.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};

use super::api::{Call, Refused};
use super::catalog::At;
use super::report::{Caution, Cautions, Fate, Obstacle};
use super::status::{self, with};
use super::task::{Action, Task, claim_of};
use super::{body, managers};
use crate::objects::addresses::Allocated;
use crate::objects::manifest::is_retained;
use crate::objects::metadata::{Begun, CREATOR, Metadata, REPLACER};
use crate::objects::origin::{has_condition, has_ended, items};
use crate::objects::rules::Rule;

/// How often a controller is asked whether it has done its part.
const POLLS: u32 = 150;
/// How often a write is repeated because somebody else has changed the object since it was read.
const CONFLICTS: u32 = 10;
/// The manager of a volume's `claimRef`. Under a name of ours, the patch would mark a volume that we have not created.
const BINDER: &str = "kube-controller-manager";

/// An owner.
#[derive(Debug, Clone)]
pub(super) struct Link {
    /// Its id in the snapshot.
    pub(super) old: String,
    /// Its id in the cluster.
    pub(super) new: String,
    pub(super) api_version: String,
}

/// How far a course goes.
#[derive(Debug)]
pub(super) struct Part {
    /// Whether it is the first one of this run for this object.
    pub(super) is_first: bool,
    /// `None` while an owner is missing.
    pub(super) links: Option<Vec<Link>>,
    pub(super) may_finish: bool,
}

/// The steps, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Create,
    Read,
    Replace,
    /// Waits until a definition is served, or the controller of a held StatefulSet has written its first status.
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

const STEPS: [Step; 11] = {
    use Step::{Bind, Create, Managers, Owners, Read, ReadVolume, Release, Replace, Status, Unmark, Wait};
    [Create, Read, Replace, Wait, Status, Release, ReadVolume, Bind, Owners, Managers, Unmark]
};

/// The calls of a [`Turn`](super::Turn). It has no `Debug`, because it may hold a Secret.
pub struct Course {
    at: At,
    task: Task,
    part: Part,
    minor: u32,
    stored: Value,
    hold: Option<Value>,
    /// What is sent to create it.
    body: Value,
    /// Why that was refused. An earlier attempt whose answer was lost may be the reason.
    refusal: Option<Refused>,
    /// The object and its volume, as the cluster last showed them.
    live: Value,
    volume: Value,
    /// The step whose call is next, or under way. `None` at the end.
    step: Option<Step>,
    repeats: u32,
    /// What has become of it, if that is not what was planned.
    fate: Option<Fate>,
    cautions: Cautions,
}

/// How a course has ended.
#[derive(Debug)]
pub struct End {
    pub(super) at: At,
    pub(super) uid: Option<String>,
    /// `None` if it needs another turn.
    pub(super) fate: Option<Fate>,
    pub(super) is_linked: bool,
    pub(super) cautions: Cautions,
}

impl Course {
    pub(super) fn new(at: At, task: Task, stored: Value, part: Part, minor: u32) -> Self {
        let hold = status::hold(&task.identity.kind, &stored, minor).filter(|_| task.action.creates());
        let creates = part.is_first && matches!(task.action, Action::Create | Action::TakeOver);
        let (step, body) =
            if creates { (Step::Create, body::new(&task, &stored, hold.as_ref())) } else { (Step::Read, Value::Null) };
        let (live, volume, refusal, fate, cautions) = Default::default();
        Self {
            at,
            task,
            part,
            minor,
            stored,
            hold,
            body,
            refusal,
            live,
            volume,
            step: Some(step),
            repeats: 0,
            fate,
            cautions,
        }
    }

    /// Whether it is the first course of its object.
    #[must_use]
    pub fn is_first(&self) -> bool {
        self.part.is_first
    }

    /// The next call, whose answer [`Self::hear`] must get. `None` at the end.
    pub fn call(&mut self) -> Option<Call> {
        let from = self.step?;
        let next = STEPS.into_iter().filter(|step| *step >= from).find_map(|step| Some((step, self.call_of(step)?)));
        self.step = next.as_ref().map(|(step, _)| *step);
        next.map(|(_, call)| call)
    }

    fn call_of(&self, step: Step) -> Option<Call> {
        let Self { task, stored, live, .. } = self;
        let (kind, address) = (&task.identity.kind, || task.address.clone());
        let manager = if task.action.creates() { CREATOR } else { REPLACER };
        // With the id, a patch cannot hit another object of the same name.
        let uid = || json!({"uid": live["metadata"]["uid"]});
        let of_metadata = |part| {
            Call::Patch(address(), manager, json!({"metadata": with(part, "uid", live["metadata"]["uid"].clone())}))
        };
        let hold = self.hold.as_ref().filter(|hold| status::is_held(live, hold));
        let last_links = self.part.links.as_ref().filter(|_| self.part.may_finish);
        match step {
            Step::Create => Some(Call::Create(address().collection, CREATOR, body::encoded(kind, &self.body))),
            Step::Read => live.is_null().then(|| Call::Read(address())),
            // An earlier course of this run has taken these steps.
            _ if step < Step::Owners && !self.part.is_first => None,
            Step::Replace => {
                let may =
                    matches!(task.action, Action::Replace | Action::TakeOver) && self.begun() != Some(Begun::Creating);
                let body = may.then(|| body::replacement(task, stored, live))??;
                Some(Call::Replace(address(), REPLACER, body::encoded(kind, &body)))
            }
            Step::Wait => match kind.built_in() {
                "CustomResourceDefinition" => !has_condition(live, "Established"),
                "StatefulSet" => {
                    hold.is_some() && live["status"]["observedGeneration"] != live["metadata"]["generation"]
                }
                _ => false,
            }
            .then(|| Call::Poll(address())),
            Step::Status => {
                let status = if hold.is_some() { self.status_of_held() } else { self.status_of_custom() }?;
                Some(Call::PatchStatus(address(), manager, json!({"metadata": uid(), "status": status})))
            }
            Step::Release => Some(Call::Patch(
                address(),
                manager,
                json!({"metadata": uid(), "spec": status::release(stored, hold?)}),
            )),
            Step::ReadVolume => task.volume.as_ref().map(|(_, volume)| Call::Read(volume.clone())),
            Step::Bind => Some(Call::Patch(task.volume.as_ref()?.1.clone(), BINDER, self.binding()?)),
            Step::Owners => Some(of_metadata(
                json!({"ownerReferences": managers::owners(stored, live, self.part.links.as_ref()?)?}),
            )),
            Step::Managers => Some(of_metadata(managers::restored(stored, live, last_links?))),
            Step::Unmark => last_links.and(self.begun()).map(|_| of_metadata(managers::without_ours(live))),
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
        let Task { identity, address, action, .. } = &self.task;
        let has_one =
            identity.kind.is_custom() && address.collection.resource.has_status && !self.stored["status"].is_null();
        let generation = self.live["metadata"]["generation"].as_i64().unwrap_or(1);
        (has_one && action.creates() && !managers::has_our_status(&self.live))
            .then(|| status::of_custom(&self.stored, generation))
    }

    /// The patch that gives a released volume to the new claim, if it is still reserved for the old one of that name.
    fn binding(&self) -> Option<Value> {
        let (volume, uid) = (&self.volume, &self.live["metadata"]["uid"]);
        let waits_for = &volume["spec"]["claimRef"]["uid"];
        let is_released = claim_of(volume)? == self.task.identity && waits_for.is_string() && waits_for != uid;
        (is_released && is_retained(volume)).then(|| {
            let unchanged = json!({"resourceVersion": volume["metadata"]["resourceVersion"]});
            json!({"metadata": unchanged, "spec": {"claimRef": {"uid": uid, "resourceVersion": null}}})
        })
    }

    /// Takes the answer to the last call.
    pub fn hear(&mut self, answer: Result<Value, Refused>) {
        let Some(step) = self.step else { return };
        self.step = STEPS.into_iter().find(|next| *next > step);
        self.repeats += 1;
        match (step, answer) {
            (Step::ReadVolume | Step::Bind, Ok(volume)) => self.volume = volume,
            (Step::Read, Ok(live)) => self.found(live),
            (Step::Wait, Ok(live)) if self.repeats > POLLS => self.fail(not_taken_up(&live)),
            (Step::Wait, Ok(live)) => (self.live, self.step) = (live, Some(Step::Wait)),
            (_, Ok(live)) => (self.task.uid, self.live) = (live["metadata"]["uid"].as_str().map(str::to_owned), live),
            (Step::Create, Err(refused)) => self.refusal = Some(refused),
            (Step::Replace, Err(Refused { code: Refused::CONFLICT, .. })) if self.repeats < 2 * CONFLICTS => {
                (self.live, self.step) = (Value::Null, Some(Step::Read));
            }
            (Step::Bind, Err(Refused { code: Refused::CONFLICT, .. })) if self.repeats < 2 * CONFLICTS => {
                self.step = Some(Step::ReadVolume);
            }
            // The claim then waits for its volume, which the next run creates.
            (Step::ReadVolume, Err(Refused { code: Refused::NOT_FOUND, .. })) => {}
            (_, Err(Refused { code: Refused::NOT_FOUND, .. })) => self.absent(),
            (_, Err(refused)) => self.refused(&refused),
        }
    }

    /// The cluster has an object of this name. It is ours if it has our mark, or the id that we got.
    fn found(&mut self, live: Value) {
        (self.live, self.refusal) = (live, None);
        let metadata = Metadata::of(&self.live);
        let is_ours =
            metadata.begun().is_some() || (!self.part.is_first && self.task.uid.as_ref() == Some(&metadata.uid));
        if metadata.deletion_timestamp.is_some() {
            self.live = Value::Null;
            return self.gone(Obstacle::Leaving(self.task.identity.clone(), metadata.finalizers.join("; ")));
        }
        match self.task.action {
            _ if is_ours => {}
            Action::Replace | Action::TakeOver if self.part.is_first => {}
            // Another run has finished it meanwhile.
            Action::Finish | Action::FinishReplacing if self.task.uid.as_ref() == Some(&metadata.uid) => {
                self.end(self.task.action.fate());
            }
            _ => {
                if let Some(named) = Task::made_anew(&self.task.identity, &self.stored, &self.live) {
                    self.cautions.add(Caution::MadeAnew, named);
                }
                self.end(Fate::Existing);
            }
        }
    }

    fn absent(&mut self) {
        self.live = Value::Null;
        let Some(refused) = self.refusal.take() else { return self.gone(Obstacle::DeletedAgain) };
        let is_service = self.task.identity.kind.built_in() == "Service";
        if is_service && body::give_up_addresses(&mut self.body, &self.stored, &refused) {
            self.step = Some(Step::Create);
        } else {
            self.refused(&refused);
        }
    }

    /// A controller deletes a Job that has ended long ago, and what exceeds its history, as it would have before.
    fn gone(&mut self, obstacle: Obstacle) {
        let was_created = self.task.uid.is_some();
        let is_tidied = self.task.identity.kind.is(Rule::Transient) && self.task.identity.kind.built_in() != "Pod";
        self.end(if was_created && is_tidied { self.task.action.fate() } else { Fate::Failed(obstacle) });
    }

    /// A webhook or a validation may quote the Secret that it refuses.
    fn refused(&mut self, refused: &Refused) {
        let mut message = refused.message.clone();
        let data = self.stored["data"].as_object().filter(|_| self.task.identity.kind.built_in() == "Secret");
        for encoded in data.into_iter().flat_map(|data| data.values()).filter_map(Value::as_str) {
            let plain = String::from_utf8_lossy(&BASE64_STANDARD.decode(encoded).unwrap_or_default()).into_owned();
            for secret in [encoded].into_iter().chain(plain.lines().map(str::trim)).filter(|it| it.len() > 3) {
                let quoted = json!(secret).to_string();
                message = message.replace(quoted.trim_matches('"'), "(hidden)").replace(secret, "(hidden)");
            }
        }
        self.fail(Obstacle::Refused(message));
    }

    fn fail(&mut self, obstacle: Obstacle) {
        self.end(Fate::Failed(obstacle));
    }

    fn end(&mut self, fate: Fate) {
        (self.fate, self.step) = (Some(fate), None);
    }

    /// What has become of the object, when there are no more calls.
    #[must_use]
    pub fn into_end(self) -> End {
        let Self { at, task, part, stored, live, fate, mut cautions, .. } = self;
        let is_moved = |one: &Allocated| one.value(&stored) != one.value(&live);
        let is_new_service = fate.is_none() && task.action.creates() && task.identity.kind.built_in() == "Service";
        if is_new_service && Allocated::all(&stored).iter().any(is_moved) {
            cautions.add(Caution::OtherAddress, &task.identity);
        }
        let fate = fate.or_else(|| (part.links.is_some() && part.may_finish).then(|| task.action.fate()));
        let uid = live["metadata"]["uid"].as_str().map(str::to_owned);
        End { at, uid, fate, is_linked: part.links.is_some(), cautions }
    }
}

fn not_taken_up(live: &Value) -> Obstacle {
    let conditions = items(&live["status"]["conditions"]).iter().filter(|one| one["status"] == "False");
    let told: Vec<&str> = conditions.filter_map(|one| one["message"].as_str()).collect();
    if live["kind"] == "StatefulSet" { Obstacle::NoController } else { Obstacle::NotEstablished(told.join("; ")) }
}
