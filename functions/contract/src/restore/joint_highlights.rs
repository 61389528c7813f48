//! States each fact of a joint plan's diagnosis once, for all parts that share it.

use std::collections::BTreeSet;

use super::highlights::join_sentences;
use super::{EtcdState, Highlights, NextAction, RestoreResult};
use crate::humanize::{agree, etcd_clusters, etcd_clusters_at_start};

impl RestoreResult {
    /// Returns the diagnosis of all parts, worded to follow the headline.
    #[must_use]
    pub fn describe_diagnosis(&self) -> Option<String> {
        // A response that was read from JSON has only the text.
        if self
            .parts()
            .all(|part| part.highlights == Highlights::default())
        {
            return join_sentences(self.parts().filter_map(|part| part.diagnosis.clone()));
        }
        let details =
            self.of_each_part(|part| part.highlights.details(self.describe_newer_data(part)));
        let sentences = self.describe_states().into_iter().chain(details);
        join_sentences(sentences.chain(self.describe_dry_run()))
    }

    /// Returns the state of all parts, worded to follow the headline.
    #[must_use]
    pub fn describe_states(&self) -> Option<String> {
        let mut sentences = Vec::new();
        let count = self.parts().count();
        if self
            .parts()
            .all(|part| part.highlights.state == self.highlights.state)
        {
            let own = etcd_clusters_at_start([&self.etcd_cluster]);
            let subject = agree(count, &own, "The etcd clusters");
            let state = self.highlights.state?;
            sentences.push(format!("{subject} {}.", state.predicate(count)));
        } else {
            for part in self.parts() {
                let name = etcd_clusters_at_start([&part.etcd_cluster]);
                let state = part.highlights.state;
                sentences.extend(state.map(|state| format!("{name} {}.", state.predicate(1))));
            }
        }
        sentences.extend(self.of_each_part(|part| Vec::from_iter(part.highlights.repair())));
        join_sentences(sentences)
    }

    /// Names the newest data that a part skips, and says why. Parts that skip the same data get the
    /// same sentence, so that it is shown once. If their reasons differ, it has the reason of each.
    #[must_use]
    pub fn describe_newer_data(&self, part: &Self) -> Option<String> {
        let own = part.highlights.newer.as_ref()?;
        let mut drawbacks = Vec::new();
        let mut has_other_drawback = false;
        for other in self.parts() {
            let Some(newer) = &other.highlights.newer else {
                continue;
            };
            let has_same_advice = self.advises_against(other) == self.advises_against(part);
            if newer.name != own.name || !has_same_advice {
                continue;
            }
            has_other_drawback |= newer.drawback != own.drawback;
            if let Some(drawback) = &newer.drawback {
                let name = etcd_clusters([&other.etcd_cluster]);
                drawbacks.push(format!("for {name} {drawback}"));
            }
        }
        let mut shared = own.clone();
        if has_other_drawback {
            shared.drawback = Some(drawbacks.join(", and "));
        }
        Some(format!("{}.", shared.describe()))
    }

    /// Reports a successful dry run, unless the operator needs another plan anyway.
    #[must_use]
    pub fn describe_dry_run(&self) -> Option<String> {
        let follows_steps = matches!(self.next_action(), NextAction::Steps(_));
        let is_permitted = self.parts().all(|part| part.highlights.is_permitted);
        let sentence = if self.parts().any(|part| part.highlights.needs_customer_key) {
            "EC2's dry run passed, but does not check KMS keys."
        } else {
            "EC2's dry run passed."
        };
        (follows_steps && is_permitted).then(|| sentence.to_owned())
    }

    /// Returns whether this plan would roll back etcd clusters that all appear to work.
    #[must_use]
    pub fn is_healthy_rollback(&self) -> bool {
        let mut states = self.parts().map(|part| part.highlights.state);
        states.all(|state| state == Some(EtcdState::NoFailedMember))
    }

    /// Returns each distinct sentence once. Those that do not hold for all parts come last, after
    /// the names of their own.
    pub fn of_each_part(&self, sentences_of: impl Fn(&Self) -> Vec<String>) -> Vec<String> {
        let all: Vec<Vec<String>> = self.parts().map(sentences_of).collect();
        let mut seen = BTreeSet::new();
        let mut shared = Vec::new();
        let mut of_some: Vec<(Vec<&String>, String)> = Vec::new();
        for sentence in all
            .iter()
            .flatten()
            .filter(|sentence| seen.insert(*sentence))
        {
            let parts = self
                .parts()
                .zip(&all)
                .filter(|(_, own)| own.contains(sentence));
            let names: Vec<&String> = parts.map(|(part, _)| &part.etcd_cluster).collect();
            if names.len() == all.len() {
                shared.push(sentence.clone());
            } else if let Some((_, text)) = of_some.iter_mut().find(|(known, _)| *known == names) {
                *text = format!("{text} {sentence}");
            } else {
                let text = format!("For {}: {sentence}", etcd_clusters(&names));
                of_some.push((names, text));
            }
        }
        shared.extend(of_some.into_iter().map(|(_, text)| text));
        shared
    }
}
