//! Stops the control-plane nodes, and waits until none of them can run an etcd any more.

use super::action::{Action, Call, Due, call_all, stop_if};
use super::nodes::Nodes;
use super::observed::{Group, Instance, InstanceState, Lifecycle};
use crate::contract::advice::{Shell, Text, join};
use crate::contract::recover::Way;
use crate::model::ec2::ids::InstanceId;
use crate::model::ec2::volume::Volume;
use crate::model::recovery::record::Size;
use crate::text;

const NO_NEW_NODE: &str = "No new node starts while an old one may run";
const IF_THE_ZONE_IS_DOWN: &str = "If the zone is down, read docs/restore.md#a-zone-is-lost";

impl<'a> Nodes<'a> {
    /// Sets the groups to 0, and terminates their instances through EC2. That passes protection
    /// from scale-in, and waits for no load balancer and no lifecycle hook, whose handler needs the
    /// Kubernetes API.
    pub(super) fn stop(self) -> Due {
        stop_if(self.cannot_stop())?;
        let running: Vec<&Group> = self
            .groups()
            .filter(|group| group.size != Size::default())
            .collect();
        if let Some(Group { name, .. }) =
            running.iter().find(|group| self.sizes_of(group).is_none())
        {
            let why = format!(
                "the group {name} was made during the recovery. Set it to 0 until the recovery \
                 has ended"
            );
            return Err(Action::stop(why));
        }
        self.end_the_slow_ones_first()?;
        call_all(
            running
                .into_iter()
                .map(|group| group.resize(Size::default())),
        )?;
        call_all(self.alive().map(|node| Call::Terminate(node.id.clone())))?;
        if let Some(node) = self
            .instances()
            .find(|node| node.state != InstanceState::Terminated)
        {
            return Err(self.shutting_down(node));
        }
        self.wait_until_all_are_listed()?;
        match self.held_volumes().next() {
            Some(volume) => Err(being_detached(volume)),
            None => Ok(()),
        }
    }

    /// A node on a bad host can stay `shutting-down` for hours (EC2's user guide, on
    /// troubleshooting terminations). As long as the other nodes are a quorum, they are touched
    /// only when it has ended.
    ///
    /// Its group keeps its size, because it may have healthy nodes too. A replacement is stopped
    /// with all the others.
    fn end_the_slow_ones_first(self) -> Due {
        let slow: Vec<&Instance> = self
            .instances()
            .filter(|node| self.may_be_slow(node))
            .collect();
        if slow.is_empty() || !self.others_keep_a_quorum() {
            return Ok(());
        }
        let alive = slow
            .iter()
            .filter(|node| node.state == InstanceState::Alive);
        call_all(alive.map(|node| Call::Terminate(node.id.clone())))?;
        if let Some(node) = slow
            .iter()
            .find(|node| node.state == InstanceState::ShuttingDown)
        {
            return Err(self.shutting_down(node));
        }
        match slow.iter().find_map(|node| self.volumes_of(node).next()) {
            Some(volume) => Err(being_detached(volume)),
            None => Ok(()),
        }
    }

    /// Whether a node is impaired, or has begun to end and is not through. EC2 checks only the
    /// status of running instances, so a later run knows an impaired node only by the latter.
    fn may_be_slow(self, node: &Instance) -> bool {
        match node.state {
            InstanceState::Alive => self.observed.status_checks.is_impaired(&node.id),
            InstanceState::ShuttingDown => true,
            InstanceState::Terminated => self.volumes_of(node).next().is_some(),
        }
    }

    /// Whether some etcd cluster has a quorum on nodes that are not slow, and whose groups have not
    /// been set to 0.
    fn others_keep_a_quorum(self) -> bool {
        let is_wanted = |node: &Instance| {
            self.groups()
                .any(|group| node.group() == Some(&group.name) && group.size.desired > 0)
        };
        let serving: Vec<&Instance> = self
            .alive()
            .filter(|node| !self.may_be_slow(node) && is_wanted(node))
            .collect();
        let is_served = |volume: &Volume| {
            serving
                .iter()
                .any(|node| volume.attached_to.contains(&node.id))
        };
        self.observed
            .with_volumes()
            .iter()
            .any(|name| self.observed.has_quorum(name, is_served))
    }

    /// A group may have launched an instance a moment ago. One on standby was launched long before:
    /// if EC2 does not list it, it was terminated more than an hour ago.
    fn wait_until_all_are_listed(self) -> Due {
        for member in self.groups().flat_map(|group| &group.members) {
            if member.lifecycle == Lifecycle::Staying
                && self.instances().all(|node| node.id != member.id)
            {
                return Err(Action::wait(format!("EC2 does not list {} yet", member.id)));
            }
        }
        Ok(())
    }

    /// The attached etcd volumes that are waited for. An undo does not wait until EC2 has detached
    /// one from a terminated node: no etcd runs there, and the other members can start without it.
    fn held_volumes(self) -> impl Iterator<Item = &'a Volume> {
        let has_ended = move |id: &InstanceId| {
            self.instances()
                .any(|node| node.id == *id && node.state == InstanceState::Terminated)
        };
        let is_left_over = move |volume: &Volume| {
            self.record.way() == Way::Back
                && !volume.attached_to.is_empty()
                && volume.attached_to.iter().all(has_ended)
        };
        self.volumes()
            .filter(move |volume| volume.is_attached() && !is_left_over(volume))
    }

    /// Those of a node.
    fn volumes_of(self, node: &Instance) -> impl Iterator<Item = &'a Volume> {
        let id = node.id.clone();
        self.held_volumes()
            .filter(move |volume| volume.attached_to.contains(&id))
    }

    fn shutting_down(self, node: &Instance) -> Action {
        Action::Wait {
            why: text![format!("{} in {} is shutting down", node.id, node.zone)],
            help: Some(text![
                "{NO_NEW_NODE}. {IF_THE_ZONE_IS_DOWN}. ",
                self.how_to_force(node)
            ]),
        }
    }

    /// `recover` never forces a termination by itself, because that may damage a volume that an
    /// undo needs.
    fn how_to_force(self, node: &Instance) -> Text {
        let mut volumes: Vec<_> = self.volumes_of(node).map(|volume| &volume.id).collect();
        volumes.sort();
        volumes.dedup();
        let risk = if volumes.is_empty() {
            String::new()
        } else {
            format!(
                ". That flushes no file system, so it may damage {}, which an undo would need",
                join(volumes)
            )
        };
        let force = Shell::terminate([&node.id]).with("--force");
        text![
            "If only its host is bad, you can force its termination{risk}: ",
            force
        ]
    }
}

fn being_detached(Volume { id, zone, .. }: &Volume) -> Action {
    Action::Wait {
        why: text!["{id} in {zone} is being detached"],
        help: Some(text!["{NO_NEW_NODE}. {IF_THE_ZONE_IS_DOWN}"]),
    }
}
