//! What a function adds to its response for the person who reads it in the Lambda console.

use serde::{Deserialize, Serialize};

use crate::advice::{Part, Remedy, Span, Text};
use crate::recover::Recover;
use crate::status::EtcdClusterStatus;
use crate::words::count;
use crate::{restore, verify};

/// The verdict of a response, and the events that it suggests. Within a sentence, JSON
/// would put a backslash before each quote of an event, so that nobody could paste it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Summary {
    /// What has happened, and what to do next, for people. Only a Lambda function writes it.
    #[serde(rename = "summary")]
    pub sentences: String,
    /// The next event for the function `recover`. It only plans.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        test,
        schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")
    )]
    pub recover: Option<Recover>,
    /// The next event for the function `plan`. It changes nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        test,
        schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")
    )]
    pub plan: Option<restore::Event>,
    /// The event that makes `verify` read a recovery point which a plan cannot use yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        test,
        schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")
    )]
    pub verify: Option<verify::Event>,
    /// The event of the stage for which an unfinished restore waits.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        test,
        schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")
    )]
    pub then: Option<restore::Event>,
}

impl Summary {
    /// A summary that suggests no event.
    pub fn new(sentences: impl Into<String>) -> Self {
        Self {
            sentences: sentences.into(),
            recover: None,
            plan: None,
            verify: None,
            then: None,
        }
    }

    /// The headline of the most urgent etcd cluster, and its first step if etcd is at risk.
    #[must_use]
    pub fn of_status(most_urgent: &EtcdClusterStatus, others: &[EtcdClusterStatus]) -> Self {
        let mut summary = Self::new(most_urgent.headline());
        if let Some(step) = most_urgent.next_steps.first() {
            if most_urgent.need.is_urgent() {
                summary = summary.and_advice(&step.what);
            }
            summary = summary.and("`etcd_clusters` has all steps.");
        }
        let in_need = others.iter().filter(|other| other.need.is_any()).count();
        if in_need > 0 {
            let more = count(in_need, "more etcd cluster");
            summary = summary.and(&format!("Also check {more}."));
        }
        summary
    }

    /// The same with this message. If that suggests exactly one recovery, its event goes under
    /// `recover`, from where it can be pasted.
    #[must_use]
    pub fn and_advice(mut self, advice: &Text) -> Self {
        let only = only_recovery([advice]);
        let mut sentence = String::new();
        for span in advice.spans() {
            if let Span::Part {
                part: Part::Do(Remedy::Recover(_)),
                ..
            } = span
                && only.is_some()
            {
                sentence.push_str(
                    "send the event under `recover` to the `recover` function (requires \
                     `Recover=on`)",
                );
            } else {
                sentence.push_str(span.words());
            }
        }
        self.recover = only.cloned().or(self.recover);
        self.and(&format!("{sentence}."))
    }

    /// The same with one more sentence.
    #[must_use]
    pub fn and(mut self, sentence: &str) -> Self {
        self.sentences.push(' ');
        self.sentences.push_str(sentence);
        self
    }

    /// The same with the event of the next plan.
    #[must_use]
    pub fn with_plan(mut self, event: restore::Event) -> Self {
        self.plan = Some(event);
        self
    }

    /// The same with an event for `recover`.
    #[must_use]
    pub fn with_recover(mut self, event: Recover) -> Self {
        self.recover = Some(event);
        self
    }

    /// The same with an event for `verify`.
    #[must_use]
    pub fn with_verify(mut self, event: verify::Event) -> Self {
        self.verify = Some(event);
        self
    }
}

/// The recovery that these messages suggest. Among several, only the operator can choose.
pub fn only_recovery<'a>(messages: impl IntoIterator<Item = &'a Text>) -> Option<&'a Recover> {
    let parts = messages.into_iter().flat_map(Text::parts);
    let mut recoveries = parts.filter_map(|part| match part {
        Part::Do(Remedy::Recover(flags)) => Some(&**flags),
        _ => None,
    });
    let first = recoveries.next()?;
    recoveries.next().is_none().then_some(first)
}
