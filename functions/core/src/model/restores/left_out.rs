//! Names the etcd clusters that have no volume from a restore. If a joint restore stops before one
//! of its parts has a volume, its tags are those of a restore that never covered that part.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Precondition, Remedy, Step};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;

use super::started::StartedRestore;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::live_member_volumes;
use crate::model::snapshot::ManagedSnapshot;

impl StartedRestore<'_> {
    /// Returns the step that names those of `others` that keep their data, with the plan that
    /// restores them to the same time. Returns `None` before the restore has a volume.
    pub(crate) fn left_out_step<'o>(
        &self,
        others: impl IntoIterator<Item = &'o EtcdClusterId>,
    ) -> Option<Step> {
        let new = self.new_volumes(self.etcd_cluster);
        let point = self.source_point(new.first()?);
        let left_out = others.into_iter().filter(|it| self.leaves_out(it, point));
        let left_out: Vec<&EtcdClusterId> = left_out.collect();
        let plans = left_out.iter().map(|other| {
            let plan = Event {
                at: point.map(|it| it.max(self.same_time(other, it)).to_string()),
                replace: Some(true),
                ..other.event(Mode::Plan)
            };
            plan.or(self.placement(&new))
        });
        let plan = Event::join(plans)?;

        let own = etcd_clusters([&self.etcd_cluster.name]);
        let names = etcd_clusters(left_out.iter().map(|other| &other.name));
        let step = Step::new(format!(
            "The restore of {own} has no volume for {names}, whose data stays as it is"
        ));
        Some(step.with_details(text![
            Precondition::RestoreWasJoint,
            ", do so before any node starts. To plan that, check the time and the volume settings, \
             and ",
            Remedy::send(plan)
        ]))
    }

    /// Returns whether etcd may have run on a restored volume. EC2 forgets an attachment when it
    /// ends, so a backup counts too, unless `verify` found the log as it was restored.
    pub(crate) fn may_have_run(&self, volume: &Volume) -> bool {
        let log_end = |backup: &ManagedSnapshot| Some(backup.position()?.last);
        let restored = self.source(volume).and_then(log_end);
        let is_unchanged = |backup| restored.is_some() && log_end(backup) == restored;
        volume.is_attached() || !self.backups_of(volume).all(is_unchanged)
    }

    fn backups_of(&self, volume: &Volume) -> impl Iterator<Item = &ManagedSnapshot> {
        self.managed.iter().filter(|it| it.volume.id == volume.id)
    }

    fn leaves_out(&self, other: &EtcdClusterId, point: Option<Slot>) -> bool {
        let is_restored_too = |volume: &Volume| {
            let is_later = volume.snapshot.is_some() && volume.created >= self.id.planned_at();
            let predates_plan = |backup: &ManagedSnapshot| backup.started < self.id.planned_at();
            let was_backed_up = || self.backups_of(volume).any(predates_plan);
            let points = point.zip(self.source_point(volume));
            let has_same_point = points
                .is_some_and(|(own, source)| [own, self.same_time(other, own)].contains(&source));
            is_later || (has_same_point && !was_backed_up())
        };
        let mut live = live_member_volumes(self.volumes, other);
        self.new_volumes(other).is_empty() && !live.any(|(volume, _)| is_restored_too(volume))
    }

    /// Returns the latest point of `other` whose time would have selected `point` too. Going back any
    /// further would lose writes.
    fn same_time(&self, other: &EtcdClusterId, point: Slot) -> Slot {
        let slots_of = |id: &EtcdClusterId| -> BTreeSet<Slot> {
            let backups = self.managed.iter();
            let own = backups.filter(|backup| backup.member_ref.etcd_cluster == *id);
            own.map(|backup| backup.slot).collect()
        };
        let next = slots_of(self.etcd_cluster)
            .into_iter()
            .find(|it| *it > point);
        let is_in_time = |slot: &Slot| {
            next.is_none_or(|next| *slot < next) && slot.time() <= self.id.planned_at()
        };
        let latest = slots_of(other).into_iter().rfind(is_in_time);
        latest.unwrap_or(point)
    }

    fn source_point(&self, volume: &Volume) -> Option<Slot> {
        Some(self.source(volume)?.slot)
    }
}
