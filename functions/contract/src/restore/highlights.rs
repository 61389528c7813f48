//! The facts of a plan's diagnosis, for one etcd cluster.

use super::Event;
use crate::diagnosis::Diagnosis;
use crate::humanize::{agree, etcd_clusters_at_start};

/// What a plan's diagnosis consists of. The optional strings are whole sentences.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Highlights {
    /// The state of the etcd cluster.
    pub state: Option<EtcdState>,
    /// Whether a repair would keep the data that the restore discards.
    pub is_repairable: bool,
    /// What becomes of the etcd clusters that the plan leaves out.
    pub others: Option<String>,
    /// The plan events of those that need a restore, if this one must be planned again anyway.
    pub joining: Vec<Event>,
    /// Says that the point has writes from after the requested time, and names the point before.
    pub late_start: Option<String>,
    /// The newest data that the restore skips.
    pub newer: Option<NewerData>,
    /// Any other data that it skips and that the operator may want.
    pub skipped: Option<String>,
    /// Says that etcd-manager's store may have newer data than the newest recovery point.
    pub newer_in_store: Option<String>,
    /// The new volumes that the restore takes for blank, although they may hold newer data.
    pub unverified: Vec<String>,
    /// How this region's data compares with the scheduled copies, if both are candidates.
    pub other_history: Option<String>,
    /// The members whose volumes in another etcd cluster stay in another zone.
    pub split_zones: Option<String>,
    /// Lists the signs of failure that the plan has not checked, and that `state` may thus miss.
    pub not_checked: Option<String>,
    /// Whether EC2 has confirmed in a dry run that no policy denies the restore.
    pub is_permitted: bool,
    /// Whether the restore needs a KMS key that may be customer managed, which no dry run checks.
    pub needs_customer_key: bool,
}

/// A backup that is newer than the restored one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewerData {
    /// The start of a sentence that names it.
    pub name: String,
    /// Why it is not simply restored instead, if there is a reason.
    pub drawback: Option<String>,
}

impl NewerData {
    /// Returns a sentence without a final period.
    #[must_use]
    pub fn describe(&self) -> String {
        match &self.drawback {
            Some(drawback) => format!("{} is newer, but {drawback}", self.name),
            None => format!("{} is newer", self.name),
        }
    }
}

/// The state of an etcd cluster, as far as a plan can see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EtcdState {
    /// A restore would be a deliberate rollback.
    NoFailedMember,
    /// It has this problem.
    Diagnosed(Diagnosis),
}

impl EtcdState {
    /// Returns what follows the names of this many etcd clusters.
    #[must_use]
    pub fn predicate(self, count: usize) -> String {
        match self {
            Self::NoFailedMember => format!("{} no failed member", agree(count, "shows", "show")),
            Self::Diagnosed(diagnosis) => diagnosis.predicate(count),
        }
    }
}

impl Highlights {
    /// Returns the diagnosis of one etcd cluster, for the field of that name.
    #[must_use]
    pub fn describe(&self, cluster: &str, etcd_cluster: &str) -> Option<String> {
        let name = etcd_clusters_at_start([etcd_cluster]);
        let state = self
            .state
            .map(|state| format!("{name} of {cluster} {}.", state.predicate(1)));
        let newer = self.newer.as_ref().map(|it| format!("{}.", it.describe()));
        let sentences = state.into_iter().chain(self.repair());
        join_sentences(sentences.chain(self.details(newer)))
    }

    pub(super) fn repair(&self) -> Option<String> {
        self.is_repairable
            .then(|| "A repair would keep the data.".to_owned())
    }

    pub(super) fn details(&self, newer: Option<String>) -> Vec<String> {
        let details = [
            self.others.clone(),
            self.late_start.clone(),
            newer,
            self.skipped.clone(),
            self.newer_in_store.clone(),
            self.other_history.clone(),
            self.not_checked.clone(),
        ];
        details.into_iter().flatten().collect()
    }
}

pub(super) fn join_sentences(sentences: impl IntoIterator<Item = String>) -> Option<String> {
    let sentences: Vec<String> = sentences.into_iter().collect();
    (!sentences.is_empty()).then(|| sentences.join(" "))
}
