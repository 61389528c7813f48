//! Member health, quorum and the matching remedies. `backup`, `status`, `plan` and `recover` all
//! use this module, so they agree when given the same evidence.

// Evidence.
mod confirmed_outage;
pub(crate) mod data;
mod duplicates;
mod evidence;
mod fault;
pub(crate) mod fresh;
mod history;
mod member_list;
pub(crate) mod sample;

// Repair steps that need no assessment.
pub mod lost;
mod repair;
pub(crate) mod replacement;

// Assessment.
mod assessment;
mod quorum_state;

// Remedies chosen by the assessment.
pub(crate) mod diagnosis;
mod remedy;
pub(crate) mod untagged;

pub(crate) use assessment::MembershipHealth;
pub(crate) use duplicates::DuplicateChoice;
pub use fault::HealthFault;
pub(crate) use fault::HealthSignals;
pub(crate) use member_list::{MemberList, TagCorrections};
pub(crate) use quorum_state::QuorumState;
pub(crate) use remedy::finding::unverified_volumes_advice;
pub(crate) use remedy::offer::replace_member_offer;
pub(crate) use remedy::outage::abandon_members_advice;
pub(crate) use remedy::shared_nodes::{SharedNodes, would_not_survive_restart};
pub(crate) use repair::confirm_fix_step;
