//! What has to be done about an etcd cluster, the most urgent first.

use jiff::{SignedDuration, Timestamp};

use crate::contract::advice::Text;
use crate::contract::status::Need;
use crate::model::ec2::slot::Period;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::trouble::Troubles;

/// The newest point may be this many periods old.
const RECENT_PERIODS: i32 = 3;

/// The newest verified point may be this much older than the newest point, in addition to those
/// periods. `verify` may be set up to read one point a day.
const READ_WITHIN: SignedDuration = SignedDuration::from_hours(24);

/// What says what has to be done, besides the etcd cluster's state.
pub(super) struct Symptoms<'a> {
    pub troubles: &'a Troubles<'a>,
    /// Whether a backup would fail for a member.
    pub has_member_problem: bool,
    /// Whether a recovery, a restore or an undo is not finished.
    pub is_being_restored: bool,
    /// What to do, if there are recovery points of version 0.1.
    pub migration: Option<&'a Text>,
    /// What happened, if its data were replaced without a restore of volumes.
    pub replaced_data: Option<&'a Text>,
    /// What `verify` has last found on its members' volumes, if that is `degraded`.
    pub damage: Option<&'a Text>,
}

impl Need {
    pub(super) fn of(
        state: &EtcdClusterState<'_>,
        symptoms: &Symptoms<'_>,
        period: Period,
        now: Timestamp,
    ) -> Self {
        if symptoms.is_being_restored {
            Self::FinishRestore
        } else if state.only_uncounted().is_some() {
            Self::Recount
        } else if state.is_deleted() {
            Self::Deleted
        } else if state
            .lost
            .as_ref()
            .is_some_and(|lost| !lost.leaves_quorum())
        {
            Self::Restore
        } else if let Some(need) = symptoms.troubles.need() {
            need
        } else if symptoms.has_member_problem {
            Self::Mend
        } else if let Some(overdue) = Self::overdue(state, period, now) {
            overdue
        } else if symptoms.migration.is_some() {
            Self::Migrate
        } else if symptoms.replaced_data.is_some() {
            Self::Compare
        } else if symptoms.damage.is_some() {
            Self::Correct
        } else {
            Self::Nothing
        }
    }

    /// A backup if there is no recent point, or else its verification if none was verified lately.
    fn overdue(state: &EtcdClusterState<'_>, period: Period, now: Timestamp) -> Option<Self> {
        let recent = period.length() * RECENT_PERIODS;
        let Some(newest) = state.newest_complete() else {
            return Some(Self::Backup);
        };
        if now.duration_since(newest.time()) > recent {
            return Some(Self::Backup);
        }
        match state.newest_verified() {
            Some(verified) if newest.since(verified) <= recent + READ_WITHIN => None,
            _ => Some(Self::Verify),
        }
    }

    /// What is wrong, in a few words.
    #[must_use]
    pub fn in_words(self) -> &'static str {
        match self {
            Self::FinishRestore => "Restore not finished",
            Self::Restore => "Volumes lost",
            Self::Start => "Nodes stopped",
            Self::Outage => "No quorum",
            Self::Rejoin => "Member lost",
            Self::Enlarge => "Volume full",
            Self::Compact => "Database full",
            Self::Impaired => "Member impaired",
            Self::Repair => "Member not working",
            Self::Mend => "Backup incomplete",
            Self::Backup => "No recent point",
            Self::Verify => "Not verified lately",
            Self::Migrate => "Old points do not count",
            Self::Compare => "Other data than before",
            Self::Correct => "Damage found",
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
