//! Simulates the commands of other tools. A command that is wrong for the cluster's true state
//! fails the test.

use etcd_backup_contract::advice::{Shell, Tool};
use etcd_backup_contract::findings::EtcdId;
use serde_json::Value;

use super::ClusterLifecycle;
use super::invariants::LifecycleResult;
use crate::model::ec2::ids::InstanceId;
use crate::model::recovery::record::GroupSize;
use crate::recover::AwsCall;
use crate::recover::tests::simulation::{ZoneFault, etcd_name, zone_member};

pub(super) fn node_to_terminate(command: &Shell) -> Option<&str> {
    match &command.arguments[..] {
        [_, verb, _, node] if verb == "terminate-instances" => Some(node),
        _ => None,
    }
}

impl ClusterLifecycle {
    /// Returns the member whose ID, or placeholder for one, the command removes.
    pub(super) fn member_to_remove<'a>(&'a self, command: &'a Shell) -> Option<&'a str> {
        let [_, verb, id] = &command.arguments[..] else {
            return None;
        };
        if verb != "remove" {
            return None;
        }
        match EtcdId::try_from(id.clone()) {
            Ok(id) => Some(&self.etcds().names[&id]),
            Err(_) => id.strip_prefix("OLD_ID_OF_"),
        }
    }

    pub(super) fn run_in_shell(&mut self, shell: &Shell) -> LifecycleResult {
        let arguments: Vec<&str> = shell.arguments.iter().map(String::as_str).collect();
        match (shell.tool, &arguments[..]) {
            (Tool::Kops, _) if self.has_stranded_node() => {
                return Err("kops runs while an old member may come back".to_owned());
            }
            (Tool::Aws, [_, "delete-tags", _, id, ..]) if self.belongs_to_working_member(id) => {
                return Err("a working member loses its volume".to_owned());
            }
            (Tool::Kops, ["update", "cluster", ..]) => self.update_cluster(),
            (Tool::Aws, [_, "update-auto-scaling-group", _, group, ..]) => {
                let size = GroupSize { min: 1, desired: 1 };
                self.sim.execute(&AwsCall::Resize {
                    group: (*group).to_owned(),
                    size,
                    max: None,
                });
            }
            (Tool::Aws, [_, "start-instances", _, node]) => {
                self.sim.stopped.remove(&InstanceId::parse(node).unwrap());
            }
            (Tool::Aws, [_, "terminate-instances", _, node, "--force"]) => {
                self.sim
                    .hang_on_shutdown
                    .remove(&InstanceId::parse(node).unwrap());
                self.terminate(&[node])?;
            }
            (Tool::Aws, [_, "terminate-instances", _, nodes @ ..]) => self.terminate(nodes)?,
            (Tool::Aws, [_, "delete-tags" | "create-tags", _, id, _, listed]) => {
                let snapshot = self
                    .sim
                    .aws
                    .snapshots
                    .iter_mut()
                    .find(|snapshot| snapshot.id.as_str() == *id);
                let tags = match snapshot {
                    Some(snapshot) => &mut snapshot.tags,
                    None => &mut self.sim.volume(id).tags,
                };
                for tag in serde_json::from_str::<Vec<Value>>(listed).unwrap() {
                    let key = tag["Key"].as_str().unwrap();
                    match tag["Value"].as_str() {
                        Some(value) => tags.insert(key.to_owned(), value.to_owned()),
                        None => tags.remove(key),
                    };
                }
            }
            // The model has neither Terraform's state nor a store's files.
            (Tool::Terraform, _) | (Tool::Aws, ["s3", "ls" | "cp", ..]) => {}
            _ => return Err("the simulation does not support this command".to_owned()),
        }
        Ok(())
    }

    /// Terminates the nodes, and fails if `main` would lose quorum. Repairing `main` first would
    /// always avoid that.
    fn terminate(&mut self, nodes: &[&str]) -> LifecycleResult {
        if self.has_quorum("main") && !self.has_quorum_without("main", nodes) {
            return Err("a step makes `main` lose quorum".to_owned());
        }
        for node in nodes {
            self.sim.shut_down(&InstanceId::parse(node).unwrap());
        }
        self.sim.advance_seconds(0);
        Ok(())
    }

    pub(super) fn has_quorum_without(&self, etcd: &str, nodes: &[&str]) -> bool {
        let mut without = self.clone();
        for node in nodes {
            without.sim.shut_down(&InstanceId::parse(node).unwrap());
        }
        without.sim.advance_seconds(0);
        without.has_quorum(etcd)
    }

    /// Whether a node that cannot be terminated still has a retired volume.
    fn has_stranded_node(&self) -> bool {
        self.sim.aws.volumes.iter().any(|volume| {
            volume.is_retired()
                && volume.is_attached()
                && self
                    .sim
                    .faults
                    .contains(&(ZoneFault::TerminationHangs, volume.zone.clone()))
        })
    }

    fn belongs_to_working_member(&self, id: &str) -> bool {
        let mut volumes = self.sim.aws.volumes.iter();
        volumes.any(|volume| {
            volume.id.as_str() == id
                && self.is_member_working(etcd_name(volume), zone_member(&volume.zone))
        })
    }

    pub(super) fn run_etcdctl(&mut self, etcd: &str, command: &Shell) -> LifecycleResult {
        self.log(format!("  {etcd}: {command}"));
        if let Some(member) = self.member_to_remove(command) {
            let id = self
                .old_id(etcd, member)
                .ok_or("the member has no old ID to remove")?;
            for volume in self.etcds().serving[etcd].clone() {
                let disk = self.sim.disks.get_mut(&volume).unwrap();
                disk.voters.as_mut().unwrap().retain(|voter| *voter != id);
            }
            return Ok(());
        }
        let arguments: Vec<&str> = command.arguments.iter().map(String::as_str).collect();
        match (self.has_etcd_2, &arguments[..]) {
            // Let the nodes settle before checking their health.
            (true, ["cluster-health"]) | (false, ["endpoint", "health", "--cluster"]) => {
                self.settle();
            }
            (_, ["member", "list"]) | (false, ["snapshot", "save", _]) => {}
            _ => return Err("unsupported etcdctl command".to_owned()),
        }
        Ok(())
    }

    /// Returns the ID under which the quorum still lists a broken member.
    pub(super) fn old_id(&self, etcd: &str, member: &str) -> Option<EtcdId> {
        if self.is_member_working(etcd, member) {
            return None;
        }
        let leader = self.sim.disks.get(self.etcds().serving[etcd].first()?)?;
        let mut voters = leader.voters.iter().flatten().copied();
        voters.find(|id| self.etcds().names[id] == member)
    }
}
