//! Names the etcd clusters that have no volume from a restore. If a joint restore stops before one
//! of its parts has a volume, its tags are those of a restore that never covered that part.

use etcd_backup_contract::advice::{Precondition, Remedy, Step};
use etcd_backup_contract::humanize::format_list;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;

use super::volumes::find_restored_volumes;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::live_member_volumes;
use crate::model::restore_tags::id::RestoreId;
use crate::model::snapshot::ManagedSnapshot;

/// A restore of one etcd cluster, with the listing that shows it.
pub(crate) struct StartedRestore<'a> {
    pub etcd_cluster: &'a EtcdClusterId,
    pub id: &'a RestoreId,
    pub volumes: &'a [Volume],
    pub managed: &'a [ManagedSnapshot],
}

impl StartedRestore<'_> {
    /// Returns the volumes that the restore has created for this etcd cluster.
    pub(crate) fn new_volumes(&self, etcd_cluster: &EtcdClusterId) -> Vec<&Volume> {
        let created = find_restored_volumes(self.volumes, etcd_cluster, self.id.as_str());
        let is_new = |volume: &&Volume| created.values().any(|id| id == volume.id.as_str());
        self.volumes.iter().filter(is_new).collect()
    }

    /// Returns the step that names those of `others` that keep their data, with the plan that
    /// restores them to the same time. Returns `None` before the restore has a volume.
    pub(crate) fn left_out_step<'o>(
        &self,
        others: impl IntoIterator<Item = &'o EtcdClusterId>,
    ) -> Option<Step> {
        let point = self.source_point(self.new_volumes(self.etcd_cluster).first()?);
        let left_out = others.into_iter().filter(|it| self.leaves_out(it, point));
        let left_out: Vec<&EtcdClusterId> = left_out.collect();
        let plans = left_out.iter().map(|other| Event {
            at: point.map(|point| point.to_string()),
            replace: Some(true),
            ..other.event(Mode::Plan)
        });
        let plan = Event::join(plans)?;

        let own = &self.etcd_cluster.name;
        let names = format_list(left_out.iter().map(|other| &other.name));
        let step = Step::new(format!(
            "The restore of etcd {own} has no volume for etcd {names}, whose data stays as it is"
        ));
        Some(step.with_details(text![
            Precondition::RestoreWasJoint,
            ", do so before any node starts. To plan that, ",
            Remedy::send(plan)
        ]))
    }

    fn leaves_out(&self, other: &EtcdClusterId, point: Option<Slot>) -> bool {
        let is_restored_too = |volume: &Volume| {
            let is_later = volume.snapshot.is_some() && volume.created >= self.id.planned_at();
            let is_backed_up = || self.managed.iter().any(|it| it.volume.id == volume.id);
            let has_same_point = point.is_some() && self.source_point(volume) == point;
            is_later || (has_same_point && !is_backed_up())
        };
        let mut live = live_member_volumes(self.volumes, other);
        self.new_volumes(other).is_empty() && !live.any(|(volume, _)| is_restored_too(volume))
    }

    fn source_point(&self, volume: &Volume) -> Option<Slot> {
        let source = volume.snapshot.as_ref()?;
        let backup = self.managed.iter().find(|backup| backup.id == *source)?;
        Some(backup.slot)
    }
}
