//! Notices that a zone may be down.
//!
//! No node ends in such a zone, and no volume is detached. A recovery would stop the healthy nodes,
//! and then wait for as long as the outage lasts. So none begins. An undo is never refused for
//! this: it may be the only way to get the nodes back.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::text;

use super::observed::Observed;
use crate::model::ec2::commands;
use crate::model::ec2::ids::InstanceId;
use crate::model::ec2::status_checks::Impairment;
use crate::model::ec2::volume::Volume;

/// A member's volume that is impaired together with the host of its node.
pub(super) struct Outage<'a> {
    pub volume: &'a Volume,
    node: InstanceId,
}

impl<'a> Outage<'a> {
    /// The first one that EC2's status checks show.
    pub(super) fn find(observed: &'a Observed) -> Option<Self> {
        for volume in observed.all_live_volumes() {
            let impairment = observed.status_checks.of_member(volume, &observed.volumes);
            if let Some(Impairment::VolumeAndHost(node)) = impairment {
                return Some(Self { volume, node });
            }
        }
        None
    }

    /// What EC2 shows, and what to do if it is only one host.
    pub(super) fn message(&self) -> Text {
        let Volume { id, zone, .. } = self.volume;
        let node = &self.node;
        text![
            "{zone} may be down: EC2 reports {id} and the host of {node} as impaired. A recovery \
             would stop the other nodes and then wait for this one. If only its host has failed, \
             terminate the node, and try again once it has terminated: ",
            commands::terminate([node]),
        ]
    }
}
