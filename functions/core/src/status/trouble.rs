//! Members that have their volumes and do not work, as EC2 or their snapshots show it.

use crate::contract::status::{MemberTrouble, TroubleKind};
use crate::model::ec2::ids::Member;
use crate::model::ec2::status_checks::{Impairment, VolumeFault};
use crate::model::ec2::volume::Volume;
use crate::model::inventory::listing::Listing;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::point::ailment::Ailment;

/// One member in trouble.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trouble {
    /// The member.
    pub member: Member,
    pub(super) volume: Volume,
    pub(super) cause: Cause,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Cause {
    /// EC2's status checks show it.
    Impaired(Impairment),
    /// The member's snapshots show it.
    Ailing(Ailment),
}

impl Trouble {
    /// Those of an etcd cluster's members that are not lost. What EC2 reports comes first: it also
    /// explains a log that stands still.
    pub(super) fn all(state: &EtcdClusterState<'_>, listing: &Listing) -> Vec<Self> {
        let mut troubles = Vec::new();
        for member in &state.members {
            let (Some(name), Some(volume)) = (&member.member, member.volume) else {
                continue;
            };
            if state
                .lost
                .as_ref()
                .is_some_and(|lost| lost.members.contains(name))
            {
                continue;
            }
            let impairment = listing.status_checks.of_member(volume, &listing.volumes);
            let cause = match (impairment, member.ailment) {
                (Some(impairment), _) => Cause::Impaired(impairment),
                (None, Some(ailment)) => Cause::Ailing(ailment),
                (None, None) => continue,
            };
            troubles.push(Self {
                member: name.clone(),
                volume: volume.clone(),
                cause,
            });
        }
        troubles
    }

    /// What kind of trouble it is.
    #[must_use]
    pub fn kind(&self) -> TroubleKind {
        match self.cause {
            Cause::Impaired(_) => TroubleKind::Impaired,
            Cause::Ailing(Ailment::Full { .. }) => TroubleKind::Full,
            Cause::Ailing(Ailment::Damaged { .. }) => TroubleKind::Damaged,
            Cause::Ailing(Ailment::Stalled { .. }) => TroubleKind::Stalled,
        }
    }

    pub(super) fn report(&self) -> MemberTrouble {
        MemberTrouble {
            member: self.member.to_string(),
            zone: self.volume.zone.to_string(),
            trouble: self.kind(),
        }
    }

    /// What was seen of the member.
    pub(super) fn observation(&self) -> String {
        let Volume { id, zone, .. } = &self.volume;
        match &self.cause {
            Cause::Impaired(Impairment::VolumeAndHost(node)) => {
                format!("EC2 finds {id} and the host of {node} impaired, so {zone} may be down")
            }
            Cause::Impaired(Impairment::Volume(VolumeFault::Stalled)) => {
                format!("EC2 finds {id} in {zone} impaired")
            }
            Cause::Impaired(Impairment::Volume(VolumeFault::IoDisabled)) => {
                format!(
                    "EBS has disabled the I/O of {id} in {zone}, because its data may be \
                     inconsistent"
                )
            }
            Cause::Impaired(Impairment::Node(node)) => {
                format!("EC2 finds {node} in {zone} impaired")
            }
            Cause::Ailing(ailment) => ailment.to_string(),
        }
    }
}
