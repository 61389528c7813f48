//! The calls for one object. Each step looks at the object as the cluster last showed it, and is
//! passed over if it is done. So the same steps finish what a killed run has begun.

mod steps;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};

use self::steps::{STEPS, Step};
use super::api::{Call, Refused};
use super::catalog::At;
use super::report::{Caution, Cautions, Fate, Obstacle};
use super::task::{Action, Task};
use super::{body, status};
use crate::addresses::Allocated;
use crate::metadata::Metadata;
use crate::origin::items;
use crate::rules::Rule;

/// How often a controller is asked whether it has done its part.
const POLLS: u32 = 150;
/// How often a write is repeated because somebody else has changed the object since it was read.
const CONFLICTS: u32 = 10;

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
        let hold =
            status::hold(&task.identity.kind, &stored, minor).filter(|_| task.action.creates());
        let creates = part.is_first && matches!(task.action, Action::Create | Action::TakeOver);
        let (step, body) = if creates {
            (Step::Create, body::new(&task, &stored, hold.as_ref()))
        } else {
            (Step::Read, Value::Null)
        };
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
        let next = STEPS
            .into_iter()
            .filter(|step| *step >= from)
            .find_map(|step| Some((step, self.call_of(step)?)));
        self.step = next.as_ref().map(|(step, _)| *step);
        next.map(|(_, call)| call)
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
            (_, Ok(live)) => {
                (self.task.uid, self.live) =
                    (live["metadata"]["uid"].as_str().map(str::to_owned), live)
            }
            (Step::Create, Err(refused)) => self.refusal = Some(refused),
            (
                Step::Replace,
                Err(Refused {
                    code: Refused::CONFLICT,
                    ..
                }),
            ) if self.repeats < 2 * CONFLICTS => {
                (self.live, self.step) = (Value::Null, Some(Step::Read));
            }
            (
                Step::Bind,
                Err(Refused {
                    code: Refused::CONFLICT,
                    ..
                }),
            ) if self.repeats < 2 * CONFLICTS => {
                self.step = Some(Step::ReadVolume);
            }
            // The claim then waits for its volume, which the next run creates.
            (
                Step::ReadVolume,
                Err(Refused {
                    code: Refused::NOT_FOUND,
                    ..
                }),
            ) => {}
            (
                _,
                Err(Refused {
                    code: Refused::NOT_FOUND,
                    ..
                }),
            ) => self.absent(),
            (_, Err(refused)) => self.refused(&refused),
        }
    }

    /// The cluster has an object of this name. It is ours if it has our mark, or the id that we
    /// got.
    fn found(&mut self, live: Value) {
        (self.live, self.refusal) = (live, None);
        let metadata = Metadata::of(&self.live);
        let is_ours = metadata.begun().is_some()
            || (!self.part.is_first && self.task.uid.as_ref() == Some(&metadata.uid));
        if metadata.deletion_timestamp.is_some() {
            self.live = Value::Null;
            return self.gone(Obstacle::Leaving(
                self.task.identity.clone(),
                metadata.finalizers.join("; "),
            ));
        }
        match self.task.action {
            _ if is_ours => {}
            Action::Replace | Action::TakeOver if self.part.is_first => {}
            // Another run has finished it meanwhile.
            Action::Finish | Action::FinishReplacing
                if self.task.uid.as_ref() == Some(&metadata.uid) =>
            {
                self.end(self.task.action.fate());
            }
            _ => {
                if let Some(named) = Task::made_anew(&self.task.identity, &self.stored, &self.live)
                {
                    self.cautions.add(Caution::MadeAnew, named);
                }
                self.end(Fate::Existing);
            }
        }
    }

    fn absent(&mut self) {
        self.live = Value::Null;
        let Some(refused) = self.refusal.take() else {
            return self.gone(Obstacle::DeletedAgain);
        };
        let is_service = self.task.identity.kind.built_in() == "Service";
        if is_service && body::give_up_addresses(&mut self.body, &self.stored, &refused) {
            self.step = Some(Step::Create);
        } else {
            self.refused(&refused);
        }
    }

    /// A controller deletes a Job that has ended long ago, and what exceeds its history, as it
    /// would have before.
    fn gone(&mut self, obstacle: Obstacle) {
        let was_created = self.task.uid.is_some();
        let is_tidied = self.task.identity.kind.is(Rule::Transient)
            && self.task.identity.kind.built_in() != "Pod";
        self.end(if was_created && is_tidied {
            self.task.action.fate()
        } else {
            Fate::Failed(obstacle)
        });
    }

    /// A webhook or a validation may quote the Secret that it refuses.
    fn refused(&mut self, refused: &Refused) {
        let mut message = refused.message.clone();
        let data = self.stored["data"]
            .as_object()
            .filter(|_| self.task.identity.kind.built_in() == "Secret");
        for encoded in data
            .into_iter()
            .flat_map(|data| data.values())
            .filter_map(Value::as_str)
        {
            let plain =
                String::from_utf8_lossy(&BASE64_STANDARD.decode(encoded).unwrap_or_default())
                    .into_owned();
            for secret in [encoded]
                .into_iter()
                .chain(plain.lines().map(str::trim))
                .filter(|it| it.len() > 3)
            {
                let quoted = json!(secret).to_string();
                message = message
                    .replace(quoted.trim_matches('"'), "(hidden)")
                    .replace(secret, "(hidden)");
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
        let Self {
            at,
            task,
            part,
            stored,
            live,
            fate,
            mut cautions,
            ..
        } = self;
        let is_moved = |one: &Allocated| one.value(&stored) != one.value(&live);
        let is_new_service =
            fate.is_none() && task.action.creates() && task.identity.kind.built_in() == "Service";
        if is_new_service && Allocated::all(&stored).iter().any(is_moved) {
            cautions.add(Caution::OtherAddress, &task.identity);
        }
        let fate =
            fate.or_else(|| (part.links.is_some() && part.may_finish).then(|| task.action.fate()));
        let uid = live["metadata"]["uid"].as_str().map(str::to_owned);
        End {
            at,
            uid,
            fate,
            is_linked: part.links.is_some(),
            cautions,
        }
    }
}

fn not_taken_up(live: &Value) -> Obstacle {
    let conditions = items(&live["status"]["conditions"])
        .iter()
        .filter(|one| one["status"] == "False");
    let told: Vec<&str> = conditions
        .filter_map(|one| one["message"].as_str())
        .collect();
    if live["kind"] == "StatefulSet" {
        Obstacle::NoController
    } else {
        Obstacle::NotEstablished(told.join("; "))
    }
}
