//! Repeats the steps with which a restore or an undo starts the nodes.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Step, Text};
use etcd_backup_contract::{links, text};
use jiff::Timestamp;

use crate::model::ec2::ids::Zone;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::members::MembershipHealth;
use crate::model::restores::closing_steps::recently_restored;
use crate::model::restores::node_steps::{
    start_nodes_step, stopped_groups, with_missing_groups_advice,
};
use crate::model::snapshot::Snapshot;
use crate::model::store::before_start::prepare_store_step;

/// The steps that come before etcd runs on the volumes that it has just been given.
pub(super) struct Restart {
    pub steps: Vec<Step>,
    /// Whether groups are known to be at 0, and too few nodes run for a quorum.
    pub is_stopped: bool,
    /// Whether these steps are all that the members on the nodes need.
    pub is_sufficient: bool,
}

impl Restart {
    /// `on_nodes` has all etcd clusters of the cluster, including `own`.
    pub(super) fn new(
        own: &MembershipHealth<'_>,
        on_nodes: &[&MembershipHealth<'_>],
        snapshots: &ClassifiedSnapshots,
        now: Timestamp,
    ) -> Self {
        let (mut copied, mut local) = (Vec::new(), Vec::new());
        let mut main_first = on_nodes.to_vec();
        main_first.sort_by_key(|health| health.etcd_cluster.main_first());
        for health in main_first {
            let Some((_, volume)) = recently_restored(&health.member_list, now).pop() else {
                continue;
            };
            let is_source = |copy: &Snapshot| volume.snapshot.as_ref() == Some(&copy.id);
            if snapshots.copies.iter().any(is_source) {
                copied.push(&health.etcd_cluster.name);
            } else {
                local.push(&health.etcd_cluster.name);
            }
        }
        let cluster = &own.etcd_cluster.cluster;
        let store = prepare_store_step(cluster, own.layout, &copied, &local);
        let groups = own.signals.groups.unwrap_or_default();
        let stopped = stopped_groups(groups, cluster, &zones_with_volumes(own));
        let mut start = start_nodes_step(
            "Start the control-plane nodes together",
            &stopped,
            Vec::new(),
        );
        // A list reads the groups only while a volume is detached, so at any other time an empty
        // listing does not mean that they are gone.
        let lacks_groups =
            !own.detached().is_empty() && !groups.iter().any(|it| it.is_control_plane(cluster));
        if lacks_groups && !local.is_empty() {
            start = with_missing_groups_advice(start);
        }
        Self {
            steps: store.into_iter().chain([start]).collect(),
            is_stopped: !stopped.is_empty() && !own.has_quorum_on(Volume::is_attached),
            is_sufficient: on_nodes.iter().all(|health| health.only_lacks_nodes()),
        }
    }

    /// Returns the steps as one, because a summary shows only the first step of a repair.
    pub(super) fn as_repair(&self) -> Text {
        text![
            Text::from_steps(self.steps.iter().map(Step::full_text)),
            ". If a volume is still detached ten minutes later, see ",
            links::DETACHED_VOLUMES
        ]
    }
}

/// A restore that leaves out a zone must not start its node.
fn zones_with_volumes<'a>(health: &MembershipHealth<'a>) -> BTreeSet<&'a Zone> {
    let current = health.member_list.volumes.iter().map(|(_, volume)| *volume);
    let waiting = health.signals.volumes.iter().filter(|volume| {
        volume
            .target_member()
            .is_some_and(|(member, _)| member.etcd_cluster == health.etcd_cluster)
    });
    current.chain(waiting).map(|volume| &volume.zone).collect()
}
