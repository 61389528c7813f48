//! The event `apply` is the yes to one plan, and to no other.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::recover::{Recover, Way};
use etcd_backup_contract::text;
use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::digest::Digest;
use crate::model::recovery::history;
use crate::model::recovery::record::Record;
use crate::model::restore_marks::id::RestoreId;
use crate::recover::observed::Observed;
use crate::recover::proposal::proposed::Proposal;

/// How long a plan can be applied.
const HOLDS_FOR: SignedDuration = SignedDuration::from_hours(1);

/// What an `apply` says of its plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Confirmation {
    /// The plan's id, which has its time. It names the execution, and a new recovery.
    pub id: RestoreId,
    /// The flags of the plan.
    pub flags: Recover,
    /// The digest of all that the operator has confirmed.
    pub digest: String,
}

impl Confirmation {
    /// The yes to this proposal. A plan for a recovery that exists gets the id `fresh`, because
    /// that recovery may already have had an execution.
    #[must_use]
    pub fn of(proposal: &Proposal, observed: &Observed, flags: Recover, fresh: RestoreId) -> Self {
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

    /// Refuses a plan that is too old.
    pub fn check_age(&self, now: Timestamp) -> Result<(), Refusal> {
        if now.duration_since(self.id.planned()) > HOLDS_FOR {
            return Err(self.refusal("the plan is over an hour old"));
        }
        Ok(())
    }

    /// Refuses unless the present proposal is the one that was confirmed.
    pub fn check(&self, present: &Proposal, observed: &Observed) -> Result<(), Refusal> {
        if present.unjudged.is_some()
            || digest(&self.id, &self.flags, present, observed) != self.digest
        {
            return Err(self.outdated());
        }
        Ok(())
    }

    /// The unfinished recovery that somebody else has started since the plan, if it does exactly what
    /// was confirmed.
    #[must_use]
    pub fn started_by_another(&self, observed: &Observed) -> Option<RestoreId> {
        let records = observed.records();
        let other = history::open(&records).filter(|other| other.way() == Way::Forward)?;
        self.check_age(other.began()).ok()?;
        let as_own = digest_of_record(&self.id, &self.flags, &self.id, other, observed);
        (as_own.finish() == self.digest).then(|| other.id.clone())
    }

    /// The refusal of a plan that would now be another.
    #[must_use]
    pub fn outdated(&self) -> Refusal {
        self.refusal(
            "the plan is no longer valid: volumes, recovery points or recoveries have changed, a \
             survivor's temporary snapshot is gone or over an hour old, or the event was edited",
        )
    }

    fn refusal(&self, why: &str) -> Refusal {
        Refusal::new(
            RefusalKind::PlanChanged,
            text!["{why}. For a new plan, ", self.flags.clone()],
        )
    }
}

fn digest(id: &RestoreId, flags: &Recover, proposal: &Proposal, observed: &Observed) -> String {
    let record = &proposal.record;
    let mut digest = digest_of_record(id, flags, &record.id, record, observed);
    // An undo that was shown as harmless stops nodes and loses writes once its recovery has gone on.
    if record.way() == Way::Back {
        digest.text(&proposal.response.stops_nodes);
        digest.text(&proposal.response.loses_since.is_some());
    }
    digest.finish()
}

fn digest_of_record(
    id: &RestoreId,
    flags: &Recover,
    recovery: &RestoreId,
    record: &Record,
    observed: &Observed,
) -> Digest {
    let mut digest = Digest::new();
    digest.text(id);
    digest.text(flags);
    digest.text(recovery);
    for member in record.members() {
        digest.text(member.snapshot);
        for retired in member.old {
            digest.text(retired);
        }
        digest.end();
    }
    for survivor in record.kept_volumes() {
        digest.text(survivor);
    }
    digest.end();
    // A recovery that was undone leaves the volumes as they were. A plan from before it must not
    // begin it anew.
    let mut others: Vec<RestoreId> = observed
        .records()
        .into_iter()
        .map(|other| other.id)
        .filter(|other| *other != record.id)
        .collect();
    others.sort();
    for other in &others {
        digest.text(other);
    }
    digest
}
