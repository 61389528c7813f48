//! The tag changes that withdraw the volumes of a restore that cannot continue.

use jiff::Timestamp;

use super::lookup::{find_volume, has_work_for};
use crate::model::ec2::tags::Tags;
use crate::model::ec2::volume::Volume;
use crate::model::restore_tags::retirement::{self, TagChange, discovery_tags};
use crate::model::volume_plan::member_plan::{MemberRestoreState, NewVolumeIds};
use crate::restore::plan::restore_plan::RestorePlan;

impl RestorePlan {
    /// Returns whether an earlier attempt has begun to retire a volume or has cut a member over.
    /// `volumes` is the listing that the plan was built from.
    #[must_use]
    pub fn has_begun_cutover(&self, volumes: &[Volume]) -> bool {
        let is_retired = |volume: &Volume| {
            volume
                .role()
                .replaced_by_restore(self.id.as_str())
                .is_some()
        };
        let mut states = self.members.iter().map(|member| member.state);
        volumes.iter().any(is_retired) || states.any(|state| state == MemberRestoreState::Live)
    }

    /// Returns the tag changes that withdraw this restore's volumes, so that they claim no member.
    /// A later stage withdraws only its own volumes, and the first-stage members keep running.
    #[must_use]
    pub fn withdrawal_changes(
        &self,
        created: &NewVolumeIds,
        volumes: &[Volume],
        now: Timestamp,
    ) -> Vec<TagChange> {
        // Volumes for inspection never belonged to a member.
        if !self.cut_over {
            return Vec::new();
        }
        let mut withdrawals = Vec::new();
        let own = created
            .iter()
            .filter(|(member, _)| has_work_for(self, member));
        let known = own.filter_map(|(_, id)| find_volume(volumes, id));
        // A `CreateVolume` call may have lost its response.
        let unreported = volumes.iter().filter(|volume| {
            volume.target_member().is_some_and(|(target, tags)| {
                tags.restore == self.id.as_str()
                    && target.etcd_cluster == self.etcd_cluster
                    && !created.contains_key(&target.member)
            })
        });
        for volume in known.chain(unreported) {
            let change = withdrawal_change(volume, now);
            if !change.remove.is_empty() {
                withdrawals.push(change);
            }
        }
        withdrawals
    }
}

/// Returns the change that retires a new volume. Retiring normally saves the discovery tags in
/// other tags. If that would exceed the tag limit, the discovery tags are removed without being
/// saved, since the snapshot has a copy.
fn withdrawal_change(volume: &Volume, now: Timestamp) -> TagChange {
    retirement::retire(volume, None, None, now).unwrap_or_else(|_| TagChange {
        volume: volume.id.clone(),
        write: Tags::new(),
        remove: discovery_tags(&volume.tags),
    })
}
