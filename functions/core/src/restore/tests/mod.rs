//! Table-driven and property tests for the restore planner. The submodules share this module's
//! imports.

mod acceptance;
mod account;
mod apply_event;
mod changed_encryption;
mod choices;
mod confirmed_plan;
mod edge_cases;
mod fixtures;
mod generations;
mod in_progress;
mod invariants;
mod joins_empty;
mod kops_clusters;
mod lists;
mod lost_members;
mod lost_zone;
mod membership;
mod moved_members;
mod progress;
mod refusals;
mod released_formats;
mod requests;
mod required_tags;
mod resize;
mod responses;
mod retirement;
mod self_listed;
mod short_plans;
mod single_snapshot;
mod sources;
mod stages;
mod step_check;
mod undo;
mod version_0_1;
mod volume_settings;

use etcd_backup_contract::warning::WarningType;
use fixtures::*;
use jiff::SignedDuration;

use super::*;
use crate::model::ec2::ids::{
    Cluster, EtcdCluster, EtcdClusterId, Member, SnapshotId, VolumeId, Zone,
};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Membership, Tags};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::ec2::warning::has_warning;
use crate::model::fixtures::{MEMBERS, main_etcd_cluster, ok_verdict_tag, point};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::{Snapshot, SnapshotState};
