//! Chooses between a question and an offer for one etcd cluster's recommended data.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::text;

use super::offer::{Advisor, Offer, describe};
use super::question::Question;
use crate::model::evidence::EtcdClusterEvidence;

/// What the operator should do about one etcd cluster, other than follow a plan's steps.
pub(crate) enum Suggestion {
    /// Plan it in this way. Other etcd clusters can join that plan.
    Plan(Box<Offer>),
    /// Choose between a new etcd's data and the data that it replaced.
    Question(Box<Question>),
    /// Say which recovery point a time without seconds means.
    WhichPoint(Text),
    /// Repair it, or restore another etcd cluster instead.
    NoRestore(Text),
    /// Make a decision, or continue with another restore.
    Other(Text),
}

impl From<Question> for Suggestion {
    fn from(question: Question) -> Self {
        Self::Question(Box::new(question))
    }
}

impl From<Offer> for Suggestion {
    fn from(offer: Offer) -> Self {
        Self::Plan(Box::new(offer))
    }
}

impl Advisor<'_> {
    /// Returns the advice to restore the recommended data, which also names any that it skips.
    pub(crate) fn advise(&self, evidence: &EtcdClusterEvidence<'_>) -> Option<Suggestion> {
        let best = self.catalog.recommend(self.wanted)?;
        if let Some(question) = self.question(&best) {
            return Some(question.into());
        }
        if let Some(offer) = self.ask_about_loss(evidence, best.entry) {
            return Some(offer.into());
        }
        let mut offer = self.offer(&best);
        let mut description = describe(&best, self.now);
        let skipped = self.catalog.newer_data(best.entry.time, self.wanted);
        let mut skipped = skipped.filter(|_| !best.is_searching);
        if let Some(region) = self.copied_from {
            let id = self.etcd_cluster;
            description = text!["For {id}, use the copies from {region}. ", description];
            for undo in self.catalog.lineage.late_undos() {
                description.push(text![". In the source, ", undo.finding()]);
            }
            // This region may have a point of the same time.
            if let Some(skipped) = &mut skipped {
                skipped.name = format!("{} of {region}", skipped.name);
            }
        }
        offer.explanations.insert(0, description);
        if let Some(skipped) = skipped {
            offer.explanations.insert(0, skipped.describe().into());
        }
        Some(offer.into())
    }
}
