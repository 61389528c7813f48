//! Explains a plan to the operator: the diagnosis, the steps, and what to send next. Nothing here
//! changes what an apply does.

mod advise;
mod data_refusal;
mod diagnosis;
pub(super) mod explanation;
mod joint_offer;
pub(super) mod joint_plan;
pub(super) mod list;
mod loss;
pub(super) mod offer;
mod other_clusters;
pub(super) mod other_history;
mod question;
mod skipped;
pub(super) mod split_zones;
pub(super) mod steps;
mod suggestion;
mod typed_minute;
pub(super) mod zone_outage;
