//! The instances of a cluster.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::model::ec2::ids::{InstanceId, VolumeId, Zone};
use crate::model::ec2::tags::{self, Tags};
use crate::model::groups::Group;

/// An EC2 instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Instance {
    /// Its id.
    pub id: InstanceId,
    /// Its zone.
    pub zone: Zone,
    /// Its state.
    pub state: InstanceState,
    /// When it was last started.
    pub launched: Timestamp,
    /// The volumes that its termination would delete, with their devices.
    pub deletes: BTreeMap<VolumeId, String>,
    /// Its tags.
    pub tags: Tags,
}

/// How far an instance is from its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InstanceState {
    /// It runs, or could run again.
    Alive,
    /// It is being terminated, and may still run.
    ShuttingDown,
    /// It has ended for good.
    Terminated,
}

impl Instance {
    /// Whether this group has launched it. Only AWS can write the tag that says so.
    pub(crate) fn is_in(&self, group: &Group) -> bool {
        tags::is(&self.tags, tags::AUTO_SCALING_GROUP, &group.name)
    }
}
