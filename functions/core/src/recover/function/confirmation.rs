//! Binds an `apply` event to exactly one plan.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::recover::{Recover, Way};
use etcd_backup_contract::text;
use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::digest::DigestBuilder;
use crate::model::recovery::history;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::restore_tags::id::RestoreId;
use crate::recover::observed::ObservedCluster;
use crate::recover::proposal::outcome::RecoveryProposal;
use crate::recover::replacement::ReplacementPlan;

/// How long a plan stays valid.
const MAX_PLAN_AGE: SignedDuration = SignedDuration::from_hours(1);

/// The identity of the plan that an `apply` event confirms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlanConfirmation {
    /// The plan's ID, which includes the planning time. It is also the execution's name, and the ID
    /// of a new recovery.
    pub id: RestoreId,
    /// The flags that the plan was created with.
    pub flags: Recover,
    /// A digest of everything that the operator confirmed.
    pub digest: String,
}

impl PlanConfirmation {
    /// Creates the confirmation for a proposal. A plan for a new recovery uses that recovery's ID.
    /// A plan for an existing recovery uses the `fresh` argument instead, because the plan's ID
    /// becomes the execution's name, and an earlier execution may already be named after the
    /// recovery.
    #[must_use]
    pub fn for_proposal(
        proposal: &RecoveryProposal,
        observed: &ObservedCluster,
        flags: Recover,
        fresh: RestoreId,
    ) -> Self {
        let is_new = observed.record(&proposal.record.id).is_none();
        let id = if is_new {
            proposal.record.id.clone()
        } else {
            fresh
        };
        Self {
            digest: digest(&id, &flags, proposal, observed),
            id,
            flags,
        }
    }

    /// Creates the confirmation for a member replacement.
    #[must_use]
    pub fn for_replacement(plan: &ReplacementPlan, flags: Recover, id: RestoreId) -> Self {
        let mut digest = DigestBuilder::new();
        digest.write_text(&id);
        digest.write_text(&flags);
        digest.write_text(&serde_json::json!(plan));
        Self {
            id,
            flags,
            digest: digest.finish(),
        }
    }

    /// Refuses a plan that is too old.
    pub fn check_age(&self, now: Timestamp) -> Result<(), Refusal> {
        if now.duration_since(self.id.planned_at()) > MAX_PLAN_AGE {
            return Err(self.refusal("the plan is over an hour old"));
        }
        Ok(())
    }

    /// Refuses unless the current proposal matches the confirmed one.
    pub fn check(
        &self,
        current: &RecoveryProposal,
        observed: &ObservedCluster,
    ) -> Result<(), Refusal> {
        if current.unverified.is_some()
            || digest(&self.id, &self.flags, current, observed) != self.digest
        {
            return Err(self.outdated_refusal());
        }
        Ok(())
    }

    /// Returns an unfinished recovery that another operator has started since the plan, if it does
    /// exactly what was confirmed.
    #[must_use]
    pub fn find_equivalent_recovery(&self, observed: &ObservedCluster) -> Option<RestoreId> {
        let records = observed.records();
        let other =
            history::active_record(&records).filter(|other| other.direction() == Way::Forward)?;
        self.check_age(other.started_at()).ok()?;
        let other_digest = record_digest(&self.id, &self.flags, &self.id, other, observed);
        (other_digest.finish() == self.digest).then(|| other.id.clone())
    }

    /// Returns the refusal for a plan that no longer matches the current state.
    #[must_use]
    pub fn outdated_refusal(&self) -> Refusal {
        self.refusal(
            "the plan is no longer valid: volumes, recovery points or recoveries have changed, a \
             survivor's temporary snapshot is gone or over an hour old, or the event was edited",
        )
    }

    fn refusal(&self, reason: &str) -> Refusal {
        Refusal::new(
            RefusalKind::PlanChanged,
            text!["{reason}. For a new plan, ", self.flags.clone()],
        )
    }
}

fn digest(
    id: &RestoreId,
    flags: &Recover,
    proposal: &RecoveryProposal,
    observed: &ObservedCluster,
) -> String {
    let record = &proposal.record;
    let mut digest = record_digest(id, flags, &record.id, record, observed);
    // Include the undo's consequences in the digest. An undo that was harmless when planned can
    // stop nodes and lose writes once the recovery has progressed, and must then be confirmed
    // again.
    if record.direction() == Way::Back {
        digest.write_text(&proposal.response.stops_nodes);
        digest.write_text(&proposal.response.loses_since.is_some());
    }
    digest.finish()
}

fn record_digest(
    id: &RestoreId,
    flags: &Recover,
    recovery: &RestoreId,
    record: &RecoveryRecord,
    observed: &ObservedCluster,
) -> DigestBuilder {
    let mut digest = DigestBuilder::new();
    digest.write_text(id);
    digest.write_text(flags);
    digest.write_text(recovery);
    for member in record.members() {
        digest.write_text(member.snapshot);
        for retired in member.old {
            digest.write_text(retired);
        }
        digest.write_terminator();
    }
    for survivor in record.survivor_volumes() {
        digest.write_text(survivor);
    }
    digest.write_terminator();
    // Include the other recoveries' IDs, so that any recovery since the plan changes the digest.
    // After a recovery is undone, the volumes are as they were before, so an older plan would
    // otherwise still match and could start the recovery again.
    let mut others: Vec<RestoreId> = observed
        .records()
        .into_iter()
        .map(|other| other.id)
        .filter(|other| *other != record.id)
        .collect();
    others.sort();
    for other in &others {
        digest.write_text(other);
    }
    digest
}
