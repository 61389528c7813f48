//! What has to be done about an etcd cluster, the most urgent first.

use jiff::{SignedDuration, Timestamp};

use super::trouble::{Trouble, cost_the_quorum};
use crate::backup::EtcdClusterPlan;
use crate::contract::status::{Need, TroubleKind};
use crate::model::ec2::slot::{Period, Slot};

/// The newest verified point may be this much older than the newest point, in addition to three
/// periods. `verify` may be set up to read one point a day.
const READ_WITHIN: SignedDuration = SignedDuration::from_hours(24);

/// What else says what has to be done.
pub(super) struct Signs<'a> {
    pub troubles: &'a [Trouble],
    pub is_being_restored: bool,
    /// Whether there are recovery points of version 0.1.
    pub has_former_points: bool,
    /// Whether its data were replaced without a restore of volumes.
    pub is_replaced: bool,
}

impl Need {
    pub(super) fn of(
        plan: &EtcdClusterPlan,
        signs: &Signs<'_>,
        period: Period,
        now: Timestamp,
    ) -> Self {
        let old = period.length() * 3;
        let is_old = |slot: Slot| now.duration_since(slot.time()) > old;
        let is_unread = |slot: Slot| {
            plan.newest_verified
                .is_none_or(|verified| slot.since(verified) > old + READ_WITHIN)
        };
        let has = |kind| signs.troubles.iter().any(|trouble| trouble.kind() == kind);
        if signs.is_being_restored {
            Self::FinishRestore
        } else if plan.only_uncounted.is_some() {
            Self::Recount
        } else if plan.is_deleted() {
            Self::Deleted
        } else if plan.lost.as_ref().is_some_and(|lost| !lost.leaves_quorum()) {
            Self::Restore
        } else if cost_the_quorum(plan, signs.troubles) {
            Self::Outage
        } else if plan.lost.is_some() {
            Self::Rejoin
        } else if has(TroubleKind::Full) {
            Self::Enlarge
        } else if has(TroubleKind::Impaired) {
            Self::Impaired
        } else if has(TroubleKind::Damaged) || has(TroubleKind::Stalled) {
            Self::Repair
        } else if plan.members.iter().any(|member| member.problem.is_some()) {
            Self::Mend
        } else if plan.newest_complete.is_none_or(is_old) {
            Self::Backup
        } else if plan.newest_complete.is_some_and(is_unread) {
            Self::Verify
        } else if signs.has_former_points {
            Self::Migrate
        } else if signs.is_replaced {
            Self::Compare
        } else {
            Self::Nothing
        }
    }

    /// What is wrong, in a few words.
    #[must_use]
    pub fn in_words(self) -> &'static str {
        match self {
            Self::FinishRestore => "Restore not finished",
            Self::Restore => "Volumes lost",
            Self::Outage => "No quorum",
            Self::Rejoin => "Member lost",
            Self::Enlarge => "Volume full",
            Self::Impaired => "Member impaired",
            Self::Repair => "Member not working",
            Self::Mend => "Backup incomplete",
            Self::Backup => "No recent point",
            Self::Verify => "Not verified lately",
            Self::Migrate => "Old points do not count",
            Self::Compare => "Other data than before",
            Self::Recount => "Snapshots do not count",
            Self::Nothing => "Backed up",
            Self::Deleted => "No volumes for a week",
        }
    }

    /// Whether an etcd may be down, or could not start again, until somebody does it.
    #[must_use]
    pub fn is_urgent(self) -> bool {
        self <= Self::Repair
    }

    /// Whether there is anything to do.
    #[must_use]
    pub fn is_any(self) -> bool {
        self < Self::Nothing
    }
}
