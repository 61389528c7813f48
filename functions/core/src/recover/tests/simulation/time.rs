//! Advances the simulation over time.
//!
//! Groups and instances behave as documented in the Auto Scaling and EC2 user guides. A node
//! attaches one volume per etcd cluster and then stops looking (etcd-manager
//! `pkg/volumes/mounter.go`). A quorum of members elects a leader, which writes an entry with a new
//! term to each log.

use super::*;

impl RecoverySimulation {
    pub(crate) fn advance_minutes(&mut self, minutes: i64) {
        for _ in 0..minutes * 4 {
            self.advance_seconds(15);
        }
    }

    pub(crate) fn advance_seconds(&mut self, elapsed: i64) {
        self.now += seconds(elapsed);
        self.settle_storage();
        self.terminate_nodes();
        for index in 0..self.aws.groups.len() {
            self.scale(index);
        }
        self.attach_volumes();
        let inactive = |node: &Instance| Some((node.id.clone(), self.inactive_state(node)?));
        self.aws.inactive_nodes = self.aws.nodes.iter().filter_map(inactive).collect();
        let Some(mut etcds) = self.etcds.take() else {
            self.run_members();
            return;
        };
        etcds.run(self);
        self.etcds = Some(etcds);
    }

    fn settle_storage(&mut self) {
        let mut volumes = std::mem::take(&mut self.aws.volumes);
        for volume in volumes
            .iter_mut()
            .filter(|volume| volume.state == VolumeState::Creating)
        {
            if self.now >= volume.created + seconds(self.latencies.volume)
                && self.is_free_of(ZoneFault::VolumeCreationHangs, &volume.zone)
            {
                volume.state = VolumeState::Available;
            }
        }
        let mut snapshots = std::mem::take(&mut self.aws.snapshots);
        for snapshot in snapshots
            .iter_mut()
            .filter(|snapshot| snapshot.state == SnapshotState::Pending)
        {
            let Some(volume) = volumes.iter().find(|volume| volume.id == snapshot.volume) else {
                continue;
            };
            let is_due = self.now >= snapshot.started + seconds(self.latencies.snapshot);
            if is_due && self.is_free_of(ZoneFault::SnapshotHangs, &volume.zone) {
                snapshot.state = SnapshotState::Completed;
            }
        }
        (self.aws.volumes, self.aws.snapshots) = (volumes, snapshots);
    }

    fn terminate_nodes(&mut self) {
        for (node, hook_deadline) in self.hook_deadlines.clone() {
            if self.now >= hook_deadline {
                self.shut_down(&node);
                for group in &mut self.aws.groups {
                    group.members.retain(|member| member.id != node);
                }
            }
        }
        let mut nodes = std::mem::take(&mut self.aws.nodes);
        for node in &mut nodes {
            let is_due = self
                .termination_times
                .get(&node.id)
                .is_some_and(|end| self.now >= *end);
            if is_due
                && self.is_free_of(ZoneFault::TerminationHangs, &node.zone)
                && !self.hang_on_shutdown.contains(&node.id)
            {
                node.state = InstanceState::Terminated;
            }
            if node.state == InstanceState::Terminated
                && self.is_free_of(ZoneFault::DetachHangs, &node.zone)
            {
                for volume in self
                    .aws
                    .volumes
                    .iter_mut()
                    .filter(|volume| volume.attached_to.contains(&node.id))
                {
                    (volume.state, volume.attached_since) = (VolumeState::Available, None);
                    volume.attached_to.clear();
                }
            }
        }
        self.aws.nodes = nodes;
    }

    /// Reconciles one group, removing dead or surplus nodes and launching missing ones.
    fn scale(&mut self, index: usize) {
        let mut group = self.aws.groups[index].clone();
        let zone = group.zones.first().unwrap().clone();
        let mut staying = 0;
        for member in group
            .members
            .iter_mut()
            .filter(|member| member.lifecycle == GroupLifecycle::InService)
        {
            let Some(node) = self.aws.nodes.iter().find(|node| node.id == member.id) else {
                continue;
            };
            if node.state == InstanceState::Alive && staying < group.size.desired {
                staying += 1;
            } else {
                member.lifecycle = GroupLifecycle::Terminating;
                self.hook_deadlines
                    .insert(member.id.clone(), self.now + LIFECYCLE_HOOK_DELAY);
            }
        }
        group.failed_launch = None;
        if staying < group.size.desired {
            if self.is_free_of(ZoneFault::LaunchFails, &zone) {
                let id = self.launch(&group.name, zone);
                group.members.push(GroupMember {
                    id,
                    lifecycle: GroupLifecycle::InService,
                    template_version: None,
                });
            } else {
                group.failed_launch = Some(FailedLaunch {
                    at: self.now,
                    reason: "We currently do not have sufficient capacity".to_owned(),
                });
            }
        }
        self.aws.groups[index] = group;
    }

    /// Launches a node. The first node in zone a gets the ID `i-a1`.
    fn launch(&mut self, group: &str, zone: Zone) -> InstanceId {
        let earlier = self
            .aws
            .nodes
            .iter()
            .filter(|node| node.zone == zone)
            .count();
        let id = format!(
            "i-{}{}{}",
            self.id_prefix(),
            zone_member(&zone),
            earlier + 1
        );
        let id = InstanceId::parse(&id).unwrap();
        self.aws.nodes.push(Instance {
            id: id.clone(),
            zone,
            state: InstanceState::Alive,
            launched: self.now,
            delete_on_termination: BTreeMap::new(),
            tags: Tags::from([(tags::AUTO_SCALING_GROUP.to_owned(), group.to_owned())]),
        });
        id
    }

    fn attach_volumes(&mut self) {
        let has_booted = |node: &&Instance| {
            !self.fail_to_attach.contains(&node.id)
                && !self.stopped.contains(&node.id)
                && node.state == InstanceState::Alive
                && self.now >= node.launched + seconds(self.latencies.boot)
        };
        for node in self.aws.nodes.iter().filter(has_booted) {
            let attached = self
                .aws
                .volumes
                .iter()
                .filter(|volume| volume.attached_to.contains(&node.id));
            let mut mounted: BTreeSet<String> = attached
                .map(|volume| etcd_name(volume).to_owned())
                .collect();
            for volume in &mut self.aws.volumes {
                let is_found =
                    volume.zone == node.zone && tags::etcd_tags(&volume.tags).next().is_some();
                if is_found
                    && volume.state == VolumeState::Available
                    && mounted.insert(etcd_name(volume).to_owned())
                {
                    (volume.state, volume.attached_since) = (VolumeState::InUse, Some(self.now));
                    volume.attached_to = vec![node.id.clone()];
                }
            }
        }
    }

    /// Starts members and holds elections. Panics if an old member could run at the same time as a
    /// restored member, unless the old member is a survivor in a rebuild. etcd is assumed to run
    /// until its node is terminated.
    fn run_members(&mut self) {
        let mut running = BTreeSet::new();
        for etcd in self
            .aws
            .stores
            .keys()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
        {
            let volumes: Vec<&Volume> = self
                .aws
                .volumes
                .iter()
                .filter(|volume| etcd_name(volume) == etcd)
                .collect();
            let may_run = |volume: &&&Volume| {
                let holds = |node: &Instance| {
                    node.state != InstanceState::Terminated && volume.attached_to.contains(&node.id)
                };
                self.aws.nodes.iter().any(holds)
            };
            let records = self.aws.records();
            let is_survivor = |volume: &Volume| {
                let is_kept = |record: &RecoveryRecord| record.is_survivor_volume(&volume.id);
                records.iter().any(is_kept) && !volume.is_retired()
            };
            let generations: BTreeSet<Option<Timestamp>> = volumes
                .iter()
                .filter(may_run)
                .filter(|volume| !is_survivor(volume))
                .map(|volume| generation(volume))
                .collect();
            assert!(
                generations.len() <= 1,
                "members of two generations of {etcd} run at {}",
                self.now
            );

            let members: Vec<VolumeId> = volumes
                .iter()
                .filter(|volume| self.runs_etcd(volume))
                .map(|volume| volume.id.clone())
                .collect();
            let has_grown = members.iter().any(|volume| !self.running.contains(volume));
            if has_grown && members.len() >= quorum(self.members.len()) {
                self.elect(&members);
            }
            running.extend(members);
        }
        self.running = running;
    }

    pub(crate) fn runs_etcd(&self, volume: &Volume) -> bool {
        let has_started = volume
            .attached_since
            .is_some_and(|since| self.now >= since + seconds(self.latencies.etcd));
        has_started
            && !self.disks[&volume.id].unstartable
            && self.is_on_running_node(volume)
            && self.is_free_of(ZoneFault::EtcdFailsToStart, &volume.zone)
    }

    /// Simulates an election, after which all members' logs have the same length. Elections before
    /// the first backup are skipped, so that the logs in the first recovery point still differ and
    /// restoring it takes two stages.
    fn elect(&mut self, members: &[VolumeId]) {
        if self.aws.snapshots.is_empty() {
            return;
        }
        let disks = || members.iter().map(|volume| &self.disks[volume]);
        let term = disks()
            .filter_map(|disk| disk.term)
            .max()
            .map(|term| term + 1);
        let index = disks()
            .filter_map(|disk| disk.wal_last_index)
            .max()
            .map(|index| index + 1);
        for volume in members {
            let disk = self.disks.get_mut(volume).unwrap();
            (disk.term, disk.wal_last_term, disk.wal_last_index) = (term, term, index);
        }
    }
}
