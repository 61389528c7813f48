//! What the operator asks for.

use std::collections::BTreeSet;

use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::recover::Way;
use jiff::Timestamp;

use crate::model::ec2::ids::EtcdCluster;
use crate::model::ec2::volume::INITIALIZATION_RATES;
use crate::model::restore_marks::id::RestoreId;
use crate::recover::points::MAIN;

/// What the operator asks for.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a flag by its own name"
)]
pub struct Request {
    /// Only these etcd clusters. If there are none: those that are lost, or `main` for a roll-back.
    pub etcd_clusters: BTreeSet<EtcdCluster>,
    /// The time to go back to.
    pub at: Option<Timestamp>,
    /// How fast EBS loads the blocks of the new volumes, in MiB/s.
    pub initialization_rate: Option<u32>,
    /// Whether etcd clusters that have their volumes go back in time.
    pub replace: bool,
    /// Whether another recovery may follow one that has just ended.
    pub again: bool,
    /// Whether the last recovery is taken back.
    pub undo: bool,
    /// Whether the stores must be checked, and nothing says where they are.
    pub lacks_store: bool,
    /// Whether no probe will be taken, and nothing will begin.
    pub dry_run: bool,
    /// Whether working nodes are stopped although a group is failing to launch new ones.
    pub allow_launch_failures: bool,
    /// Whether this is a readiness check. Its proposal lists obstacles instead of being refused.
    pub is_check: bool,
    /// The id of a new recovery, if an earlier plan has fixed it.
    pub id: Option<RestoreId>,
}

impl Request {
    /// The readiness check of one etcd cluster: a dry run of a rollback.
    #[must_use]
    pub fn check(etcd_cluster: EtcdCluster, has_store: bool) -> Self {
        Self {
            etcd_clusters: [etcd_cluster].into(),
            replace: true,
            again: true,
            dry_run: true,
            lacks_store: !has_store,
            is_check: true,
            ..Self::default()
        }
    }

    /// The direction that it asks for.
    #[must_use]
    pub fn way(&self) -> Way {
        if self.undo { Way::Back } else { Way::Forward }
    }

    /// Whether it asks for the newest data of what is lost, wherever they are.
    #[must_use]
    pub fn wants_the_newest_data(&self) -> bool {
        self.at.is_none() && !self.replace && !self.undo
    }

    /// Whether it may restore this etcd cluster. If it names none, that is `main` for a roll-back,
    /// and otherwise each one that turns out to be lost.
    pub(super) fn is_about(&self, name: &EtcdCluster) -> bool {
        if !self.etcd_clusters.is_empty() {
            return self.etcd_clusters.contains(name);
        }
        !self.replace || name.as_str() == MAIN
    }
}

/// Reads a rate as a person has typed it.
pub fn initialization_rate(typed: &str) -> Result<u32, InvalidInput> {
    let (least, most) = INITIALIZATION_RATES.into_inner();
    let rate = typed
        .parse()
        .ok()
        .filter(|rate| INITIALIZATION_RATES.contains(rate));
    rate.ok_or_else(|| format!("it is not a whole number of MiB/s from {least} to {most}").into())
}
