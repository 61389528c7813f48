//! A plan, where its objects come from, and why from there.

use std::time::Duration;

use etcd_backup_contract::objects::{Log, Moment, Named, Source};
use etcd_backup_contract::warning::Warning;
use etcd_backup_kubernetes::timeline::{Namesake, Revisions};
use etcd_backup_kubernetes::undelete::{ObjectVersion, Plan};
use jiff::Timestamp;

/// When the moment is found, older periods are read for at most so long, only to complete the
/// picture. Somebody is waiting.
pub(super) const TIME_FOR_OLDER: Duration = Duration::from_secs(15);

pub(crate) struct Proposal {
    pub(crate) plan: Plan,
    /// `None` for a file.
    pub(crate) source: Option<Source>,
    /// `None` for a recovery point or a file as such. Of a period, it is the last one before it.
    pub(crate) moment: Option<Moment>,
    /// `None` if all objects come from one moment.
    pub(crate) period: Option<PlannedPeriod>,
    /// When the snapshot of a recovery point began.
    pub(crate) taken: Option<Timestamp>,
    /// Whether etcd was restored after its moment, so that its revision may mean another one now.
    pub(crate) is_before_restore: bool,
    /// What may be wrong with the snapshot.
    pub(crate) doubts: Vec<Warning>,
    pub(crate) choice: MomentReason,
    /// What else the history has, as far as it was read.
    pub(crate) log: Log,
    /// Whether there was time to read all of the last day.
    pub(crate) has_whole_day: bool,
    /// Of any object that may come back.
    pub(crate) namesakes: Vec<Namesake>,
}

/// The period that a plan takes back.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PlannedPeriod {
    pub(crate) revisions: Revisions,
    /// Whether naming these revisions gives the same plan.
    pub(crate) has_flags: bool,
    /// The times of its first and its last revision.
    pub(crate) since: Option<Timestamp>,
    pub(crate) until: Option<Timestamp>,
}

/// Why a proposal has its moment.
#[derive(Debug, Clone)]
pub(crate) enum MomentReason {
    /// The person has named it.
    Named,
    /// It is the end of the history, because the deletion or the change came later.
    Newest,
    /// The person has named its period.
    Period,
    /// It takes back the newest accident with a deletion.
    Accident {
        /// With `--overwrite`: the other objects that a later accident has changed.
        changed_later: Vec<Named>,
    },
    /// It is the last point before a period that cannot be seen, in which the deletion must lie.
    BeforeGap,
    /// It is a point from before the last day, whose history is not read.
    OldPoint,
    /// It is the last before the named object was changed.
    BeforeChange {
        /// When that was.
        changed: Option<Timestamp>,
        /// The versions before the chosen one, newest first, as far as there was time to read them.
        older: Vec<ObjectVersion>,
    },
    /// The named object has contents that it had before, or never had others. So nothing is to do.
    NoChange {
        /// Its other versions, newest first.
        others: Vec<ObjectVersion>,
    },
    /// Nothing was deleted.
    NoDeletion,
}

impl Proposal {
    pub(super) fn because(self, choice: MomentReason) -> Self {
        Self { choice, ..self }
    }

    /// The time of its objects.
    pub(crate) fn as_of(&self) -> Option<Timestamp> {
        match self.moment {
            Some(moment) => moment.as_of,
            None => self.taken,
        }
    }

    /// Adds warnings that it does not have yet.
    pub(super) fn doubt(&mut self, warnings: impl IntoIterator<Item = Warning>) {
        for warning in warnings {
            if !self.doubts.contains(&warning) {
                self.doubts.push(warning);
            }
        }
    }
}
