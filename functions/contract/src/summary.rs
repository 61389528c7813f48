//! The human-readable summary that a function adds to its response for the Lambda console.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize, Serializer};

use crate::advice::{Part, Remedy, Span, Text};
use crate::diagnosis::{group_by_diagnosis, shared_headline};
use crate::humanize::{agree, count, etcd_clusters, format_list, format_utc};
use crate::left_out::{self, LeftOutCluster};
use crate::nothing::NothingResult;
use crate::recover::Recover;
use crate::status::{EtcdClusterStatus, Need};
use crate::{restore, verify};

/// The sentence that ends the summary of a response with warnings.
pub const READ_WARNINGS: &str = "Read the `warnings`.";

/// The number of clusters with a problem that a summary names, besides those without quorum.
const MAX_NAMED_CLUSTERS: usize = 3;

/// A response's summary and suggested events. The events are separate fields, because JSON would
/// escape their quotes inside a string and they could not be pasted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Summary {
    /// A user-facing description of the result and the next step. Only Lambda functions include it.
    #[serde(rename = "summary")]
    pub sentences: String,
    /// The next event for the `recover` function. It only plans.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        test,
        schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")
    )]
    pub recover: Option<Recover>,
    /// The next event for the `plan` function. It changes nothing.
    #[serde(
        skip_serializing_if = "Option::is_none",
        serialize_with = "serialize_plan"
    )]
    #[cfg_attr(
        test,
        schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")
    )]
    pub plan: Option<restore::Event>,
    /// The `verify` event for a recovery point that a plan cannot use until it is verified.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        test,
        schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")
    )]
    pub verify: Option<verify::Event>,
    /// The event for the next stage of an unfinished restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        test,
        schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")
    )]
    pub then: Option<restore::Event>,
}

#[expect(clippy::ref_option, reason = "serde passes the field by reference")]
fn serialize_plan<S: Serializer>(
    plan: &Option<restore::Event>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let plan = plan.as_ref().map(restore::Event::with_name_list);
    plan.serialize(serializer)
}

impl Summary {
    /// Creates a summary with no suggested events.
    pub fn new(sentences: impl Into<String>) -> Self {
        Self {
            sentences: sentences.into(),
            recover: None,
            plan: None,
            verify: None,
            then: None,
        }
    }

    /// Creates the summary of a run that had nothing to do.
    #[must_use]
    pub fn from_no_op(result: &NothingResult) -> Self {
        let reason = result.reason.as_str();
        Self::new(format!("Nothing to do: {reason}."))
    }

    /// Creates a summary from the headline of the most urgent etcd cluster, and of those on its nodes
    /// that share it. If etcd is at risk, adds the first step that the operator should take.
    #[must_use]
    pub fn from_status(most_urgent: &EtcdClusterStatus, others: &[EtcdClusterStatus]) -> Self {
        let all = [most_urgent].into_iter().chain(others);
        let mut groups = group_by_diagnosis(all.clone()).into_iter();
        let first = groups.next().unwrap_or_default();
        let mut summary = Self::new(shared_headline(&first));
        if let Some(step) = most_urgent.next_steps.first() {
            if most_urgent.need.is_urgent() {
                let advice = step
                    .what
                    .steps()
                    .into_iter()
                    .filter(|it| !it.offers_deletion());
                summary = summary.with_advice(&Text::from_steps(advice));
            }
            summary = summary.with_sentence(if most_urgent.need == Need::Nothing {
                "A restore or an undo may have steps left, which `etcd_clusters` has."
            } else {
                "`etcd_clusters` has all steps."
            });
        }
        summary = summary.with_left_behind(all);
        let mut named = BTreeSet::from([&most_urgent.cluster]);
        let mut needing_action = 0;
        for group in groups {
            let need = group[0].need;
            // The operator must not take replaced data for a part of another etcd cluster's outage.
            let is_hidden_wipe = need == Need::Compare && most_urgent.need != Need::Compare;
            let is_next_cluster = need.requires_action()
                && named.len() < MAX_NAMED_CLUSTERS
                && named.insert(&group[0].cluster);
            if is_next_cluster || matches!(need, Need::Restore | Need::Outage) || is_hidden_wipe {
                summary = summary.with_sentence(&shared_headline(&group));
            } else if need.requires_action() {
                needing_action += group.len();
            }
        }
        if needing_action > 0 {
            let more = count(needing_action, "more etcd cluster");
            summary = summary.with_sentence(&format!("Also check {more}."));
        }
        summary
    }

    /// Names each point that a late undo has left behind.
    #[must_use]
    pub fn with_left_behind<'s>(
        mut self,
        statuses: impl IntoIterator<Item = &'s EtcdClusterStatus>,
    ) -> Self {
        for status in statuses {
            if status.left_behind.is_empty() {
                continue;
            }
            let (name, cluster) = (etcd_clusters([&status.etcd_cluster]), &status.cluster);
            let points = format_list(status.left_behind.iter().copied().map(format_utc));
            let count = status.left_behind.len();
            let (noun, has) = (agree(count, "point", "points"), agree(count, "has", "have"));
            self = self.with_sentence(&format!(
                "An undo has left behind writes to {name} of {cluster}, which recovery {noun} \
                 {points} still {has}."
            ));
        }
        self
    }

    /// Names the clusters that the stack does not back up.
    #[must_use]
    pub fn with_left_out(self, clusters: &[LeftOutCluster]) -> Self {
        match left_out::sentence(clusters) {
            Some(sentence) => self.with_sentence(&sentence),
            None => self,
        }
    }

    /// Appends `advice`. If it suggests exactly one recovery, that event goes in the `recover`
    /// field so that it can be pasted.
    #[must_use]
    pub fn with_advice(mut self, advice: &Text) -> Self {
        let recovery = single_suggested_recovery([advice]);
        let mut sentence = String::new();
        for span in advice.spans() {
            if let Span::Part {
                part: Part::Do(Remedy::Recover(_)),
                ..
            } = span
                && recovery.is_some()
            {
                sentence.push_str(
                    "send the event under `recover` to the `recover` function (requires \
                     `Recover=on` and `Store`)",
                );
            } else {
                sentence.push_str(span.as_str());
            }
        }
        self.recover = recovery.cloned().or(self.recover);
        self.with_sentence(&format!("{sentence}."))
    }

    /// Appends a sentence to the summary.
    #[must_use]
    pub fn with_sentence(mut self, sentence: &str) -> Self {
        self.sentences.push(' ');
        self.sentences.push_str(sentence);
        self
    }

    /// Sets the suggested `recover` event.
    #[must_use]
    pub fn with_recover(mut self, event: Recover) -> Self {
        self.recover = Some(event);
        self
    }
}

/// Returns the recovery that the messages suggest, if there is exactly one. With several, the
/// operator must choose.
pub fn single_suggested_recovery<'a>(
    messages: impl IntoIterator<Item = &'a Text>,
) -> Option<&'a Recover> {
    let parts = messages.into_iter().flat_map(Text::parts);
    let mut recoveries = parts.filter_map(|part| match part {
        Part::Do(Remedy::Recover(flags)) => Some(&**flags),
        _ => None,
    });
    let first = recoveries.next()?;
    recoveries.next().is_none().then_some(first)
}
