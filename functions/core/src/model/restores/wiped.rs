//! The way back to the data, if etcd has lost it between the stages of a restore.

use etcd_backup_contract::advice::{Precondition, Remedy, Step};
use etcd_backup_contract::humanize::etcd_clusters_at_start;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::{links, text};

use super::joint::undo_events_around;
use super::started::StartedRestore;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::point::advice::accept_data;

impl StartedRestore<'_> {
    /// Returns the step that takes the place of the second stage, if one of the restore's etcd clusters
    /// is among the `replaced` ones. `undo` has the parts that tags link.
    pub(crate) fn start_over_step<'r>(
        &self,
        undo: &Event,
        replaced: impl IntoIterator<Item = &'r EtcdClusterId>,
    ) -> Option<Step> {
        let mut undos = undo.parts();
        let (own, planned) = (self.etcd_cluster, self.id.planned_at());
        for other in undo_events_around(own, planned, self.volumes, self.managed, &[]) {
            if undos.iter().all(|it| it.part_name() != other.part_name()) {
                undos.push(other);
            }
        }
        // Every part then gets the same step.
        undos.sort_by_cached_key(|it| std::cmp::Reverse(it.part_name().to_owned()));
        let is_part =
            |id: &&EtcdClusterId| undos.iter().any(|it| it.part_name() == id.name.as_str());
        let wiped = replaced.into_iter().filter(is_part).max()?;
        let plan = Event::join(undos.iter().map(|undo| self.plan_after(undo)))?;

        let name = etcd_clusters_at_start([&wiped.name]);
        let step = Step::new(format!(
            "{name} has lost the restored data, so do not apply the second stage"
        ));
        Some(step.with_details(text![
            Precondition::DataReplacedOnPurpose,
            ", ",
            accept_data(wiped),
            ". ",
            Precondition::DataReplacedByMistake,
            ", stop the control-plane nodes, and find the cause in etcd-manager's store (",
            links::DESTRUCTIVE_ACTIONS,
            "). Then, to undo this restore, ",
            Remedy::send(Event::join(undos)?),
            ". After that, to plan it again, ",
            Remedy::send(plan)
        ]))
    }

    fn plan_after(&self, undo: &Event) -> Event {
        let new = undo.volumes.as_ref().map(|created| self.listed(created));
        let plan = Event {
            mode: Some(Mode::Plan),
            cluster: undo.cluster.clone(),
            etcd_cluster: undo.etcd_cluster.clone(),
            replace: Some(true),
            ..Event::default()
        };
        plan.or(new
            .and_then(|new| self.plan_event(&new))
            .unwrap_or_default())
    }
}
