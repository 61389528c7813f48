//! Repair steps for members that still have their volumes but are not working.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Precondition, Shell, Text, Tool};
use etcd_backup_contract::status::{Need, TroubleKind};
use etcd_backup_contract::{humanize, links, text};

use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, InstanceId, Member};
use crate::model::ec2::node_state::{InactiveNode, InactiveState};
use crate::model::ec2::status_checks::{Impairment, VolumeFault};
use crate::model::ec2::volume::Volume;
use crate::model::groups::ScalingGroup;
use crate::model::members::assessment::MembershipHealth;
use crate::model::members::fault::{FaultCause, HealthFault};
use crate::model::members::lost::MemberLoss;
use crate::model::members::repair::{Repair, confirm_fix_step};
use crate::model::members::replacement::{ManualReplacement, MemberResources};
use crate::model::point::symptom::MemberSymptom;
use crate::model::raft::etcdctl;

/// Notes that an early snapshot can have empty `state` and key files. etcd-manager does not sync
/// them, so they reach the disk late (`writeState`).
const EARLY_SNAPSHOT_NOTE: &str = "If all members are healthy, skip to the last step: a snapshot from \
                               a member's first minute can have empty files";

impl MembershipHealth<'_> {
    /// Returns the repair for the most urgent problem. It is empty if quorum is lost.
    pub(crate) fn repair(&self) -> Repair {
        self.need()
            .map(|need| self.repair_for(need))
            .unwrap_or_default()
    }

    /// Returns the repair for the faults behind `need`. The first step describes what was observed.
    pub(super) fn repair_for(&self, need: Need) -> Repair {
        use TroubleKind::{
            Damaged, DatabaseFull, Detached, Full, Impaired, Stalled, Stopped, Unstartable,
        };

        let etcd_cluster = &self.etcd_cluster;
        match need {
            Need::Start => {
                let start = Repair::from(start_nodes_steps(
                    etcd_cluster,
                    &self.faults_by_kind(&[Stopped]),
                ));
                let Some(lost) = self.member_loss().filter(MemberLoss::has_stranded_nodes) else {
                    return start;
                };
                // Insert the steps that start the restored members after the first step, which
                // warns about the old node, and before the etcdctl steps, which need those members
                // running.
                let mut repair = lost.stranded_node_steps(etcd_cluster);
                repair.steps.splice(1..1, start.steps);
                repair
            }
            Need::Attach => {
                let mut step = detached_volume_step(&self.faults_by_kind(&[Detached]));
                if !self.has_quorum_on(Volume::is_attached) {
                    step = text!["Too few volumes are attached for a quorum. ", step];
                }
                vec![step].into()
            }
            Need::Rejoin => self.replace_lost_steps(),
            Need::Outage => self.outage_steps(),
            Need::Enlarge => enlarge_volume_steps(etcd_cluster, &self.faults_by_kind(&[Full])),
            Need::Compact => {
                compaction_steps(etcd_cluster, &self.faults_by_kind(&[DatabaseFull])).into()
            }
            Need::Impaired => impaired_member_steps(&self.faults_by_kind(&[Impaired])),
            Need::Repair => {
                let faults = self.faults_by_kind(&[Damaged, Stalled, Unstartable]);
                if faults.iter().any(|fault| self.may_be_unsynced(fault)) {
                    return self.just_joined_steps(&faults);
                }
                self.broken_member_steps(&faults)
            }
            _ => Repair::default(),
        }
    }

    /// Returns whether every member has its data, and only waits for a node to be started.
    pub(crate) fn only_lacks_nodes(&self) -> bool {
        let awaits_start = |fault: &HealthFault| match &fault.cause {
            FaultCause::Stopped(groups) => {
                !groups.is_empty() && groups.iter().all(|group| group.size.desired == 0)
            }
            cause => *cause == FaultCause::Detached,
        };
        self.member_loss().is_none() && self.faults().all(awaits_start)
    }

    fn replace_lost_steps(&self) -> Repair {
        let mut repair = self
            .member_loss()
            .map(|lost| lost.repair(&self.etcd_cluster))
            .unwrap_or_default();
        let inactive: Vec<Text> = repair
            .stopped_nodes()
            .filter_map(|node| self.signals.inactive_node(node))
            .map(|node| text!["Node {node}. "])
            .collect();
        if let Some(first) = repair.steps.first_mut() {
            first.text = text![Text::join(inactive, ""), &first.text];
        }
        repair
    }

    /// Returns the steps that bring back healthy members that are not serving, or `None` if there
    /// are none.
    pub(super) fn absent_member_steps(&self) -> Option<Vec<Text>> {
        let absent = &self.healthy() - &self.serving();
        if absent.is_empty() {
            return None;
        }
        let (name, members) = (&self.etcd_cluster.name, humanize::members(&absent));
        let mut steps = vec![text![
            "Do not stop any node yet: {name} would lose quorum. First bring back {members}"
        ]];
        let absences = self.absence_faults();
        let (detached, stopped): (Vec<&HealthFault>, Vec<&HealthFault>) = absences
            .iter()
            .partition(|fault| fault.cause == FaultCause::Detached);
        if !stopped.is_empty() {
            steps.extend(start_nodes_steps(&self.etcd_cluster, &stopped));
        }
        if !detached.is_empty() {
            steps.push(detached_volume_step(&detached));
        }
        steps.push(self.health_check_step());
        steps.push(confirm_fix_step(&self.etcd_cluster));
        Some(steps)
    }

    /// Returns whether the fault may only be that a new member's files had not reached the disk.
    pub(super) fn may_be_unsynced(&self, fault: &HealthFault) -> bool {
        is_unstartable(fault) && self.history.just_joined.contains(&fault.member)
    }

    fn just_joined_steps(&self, faults: &[&HealthFault]) -> Repair {
        Repair::from([
            text![
                describe_faults(faults),
                ". Do not restore or replace anything yet: empty files are normal in a member that \
                 has just joined"
            ],
            confirm_fix_step(&self.etcd_cluster),
        ])
    }

    fn broken_member_steps(&self, faults: &[&HealthFault]) -> Repair {
        let members: BTreeSet<Member> = faults.iter().map(|fault| fault.member.clone()).collect();
        let names = humanize::members(&members);
        let how_to_fix = if faults.iter().copied().all(is_unstartable) {
            format!(
                "{EARLY_SNAPSHOT_NOTE}. Do not repair the files: the WAL on that volume may no longer \
                 match the other members'"
            )
        } else if faults.iter().any(|fault| fault.has_diverged()) {
            "A diverged member passes the health check. The fault persists if `endpoint status` \
             shows it with the others' Raft index, but a different revision"
                .to_owned()
        } else {
            "Fix the cause if you can".to_owned()
        };
        let resources = self.resources(&members, |_| true);
        let mut steps = Repair::from([no_restore_advice(faults)]);
        steps.append(resources.store_check_step());
        steps.append(resources.unblock_join_step(&members));
        steps.append([
            self.health_check_step(),
            text![
                "{how_to_fix}. The next steps replace {names}. ",
                Precondition::OthersAreHealthy
            ],
        ]);
        steps.append(self.replacement_steps(&members, &resources));
        steps
    }

    pub(super) fn replacement_steps(
        &self,
        members: &BTreeSet<Member>,
        resources: &MemberResources,
    ) -> Repair {
        let replacement = ManualReplacement {
            etcd_cluster: &self.etcd_cluster,
            members,
            resources,
            etcdctl: self.etcdctl,
        };
        let mut steps = replacement.steps();
        steps.push(confirm_fix_step(&self.etcd_cluster));
        steps
    }

    /// Returns the steps that repair etcd-manager's files in place. These members are needed for
    /// quorum, so none can be replaced.
    pub(super) fn in_place_repair_steps(&self, faults: &[&HealthFault]) -> Vec<Text> {
        let members = humanize::members(faults.iter().map(|fault| &fault.member));
        vec![
            text![
                "etcd-manager cannot start {members}, because the `state` file or the keys are \
                 empty or damaged. Do not restore: the data is intact. Do not replace a member \
                 either: the others are too few for quorum"
            ],
            text![self.health_check_step(), ". ", EARLY_SNAPSHOT_NOTE],
            repair_files_step(),
            confirm_fix_step(&self.etcd_cluster),
        ]
    }

    pub(super) fn health_check_step(&self) -> Text {
        text![
            "Check the members' health, ",
            self.etcdctl.health_instructions(&self.etcd_cluster.name),
            ". On the node of an unhealthy member, read `/var/log/etcd*.log`"
        ]
    }
}

/// Returns advice on starting the members' nodes. It is a single step, so that abbreviated output
/// still shows the commands.
fn start_nodes_steps(etcd_cluster: &EtcdClusterId, faults: &[&HealthFault]) -> Vec<Text> {
    // Members that share a zone have the same groups.
    let mut groups: BTreeMap<&str, &ScalingGroup> = BTreeMap::new();
    for fault in faults {
        if let FaultCause::Stopped(empty) = &fault.cause {
            groups.extend(empty.iter().map(|group| (group.name.as_str(), group)));
        }
    }
    let (at_zero, not_launching): (Vec<&ScalingGroup>, Vec<&ScalingGroup>) = groups
        .into_values()
        .partition(|group| group.size.desired == 0);

    let members = humanize::members(faults.iter().map(|fault| &fault.member));
    // A plan leaves no trace, so groups at 0 may be waiting for an apply.
    let advice = if at_zero.is_empty() {
        "Do not restore"
    } else {
        "If you stopped the nodes for a restore or an undo, continue with that. Otherwise do not restore"
    };
    let mut sentences = vec![text![
        "No node is running for {members}. {advice}: the volumes are still there"
    ]];
    for fault in faults {
        if let FaultCause::NodeInactive(node) = &fault.cause {
            sentences.push(inactive_node_advice(node));
        }
    }
    if !at_zero.is_empty() {
        sentences.push(text![
            "Instead, start each Auto Scaling group that is at 0: ",
            Text::join(at_zero.into_iter().map(ScalingGroup::start_command), ", "),
        ]);
    }
    if !not_launching.is_empty() {
        sentences.push(text![
            "See why Auto Scaling has not launched a node: ",
            Text::join(not_launching.into_iter().map(list_activities_command), ", "),
        ]);
    }
    let has_no_group = |fault: &&HealthFault| fault.cause == FaultCause::Stopped(Vec::new());
    if faults.iter().any(has_no_group) {
        sentences.push(text![
            "If a control-plane Auto Scaling group is missing, check that the cluster spec still \
             lists its member. Unless you failed over to another region, let kops recreate it: ",
            commands::kops("update", &etcd_cluster.cluster, &["--yes"]),
            ". After `kops delete cluster`, instead follow ",
            links::DELETED_CLUSTER
        ]);
    }
    vec![Text::join(sentences, ". ")]
}

/// Returns advice on starting or terminating an inactive node. No other node can attach its volumes
/// until it has terminated (kops#4128).
fn inactive_node_advice(node: &InactiveNode) -> Text {
    let id = &node.id;
    match node.state {
        InactiveState::Stopped => text![
            "Node {node}. Unless you are about to apply a restore, start it: ",
            commands::start(id)
        ],
        InactiveState::ShuttingDown => text![
            "Node {node}, and still holds its volumes. If that lasts ten minutes, force it to \
             terminate, which does not flush its file systems (",
            links::NODE_NOT_RUNNING,
            "): ",
            commands::terminate([id]).with_flag("--force")
        ],
        InactiveState::Pending
        | InactiveState::Stopping
        | InactiveState::Terminated
        | InactiveState::LeavingGroup => text![
            "Node {node}, and still holds its volumes. If that lasts ten minutes, see ",
            links::NODE_NOT_RUNNING
        ],
    }
}

fn detached_volume_step(faults: &[&HealthFault]) -> Text {
    let members = humanize::members(faults.iter().map(|fault| &fault.member));
    text![
        "No node has attached the volume of {members}. The nodes may still be booting. Do not \
         restore: the volumes are still there. If they are still detached in ten minutes, \
         check that the control-plane nodes run, and read their logs (",
        links::DETACHED_VOLUMES,
        ")"
    ]
}

fn list_activities_command(group: &ScalingGroup) -> Shell {
    let arguments = [
        "autoscaling",
        "describe-scaling-activities",
        "--auto-scaling-group-name",
        group.name.as_str(),
        "--max-items",
        "3",
    ];
    Shell::new(Tool::Aws, arguments)
}

pub(super) fn is_unstartable(fault: &HealthFault) -> bool {
    fault.kind() == TroubleKind::Unstartable
}

pub(super) fn repair_files_step() -> Text {
    text![
        "On the node of each member that cannot start, repair `state` and the keys (",
        links::ETCD_NOT_STARTING,
        ")"
    ]
}

/// Returns the steps that compact a full database. The NOSPACE alarm stays set until it is
/// explicitly cleared (etcd maintenance guide, "Space quota").
fn compaction_steps(etcd_cluster: &EtcdClusterId, faults: &[&HealthFault]) -> Vec<Text> {
    let name = &etcd_cluster.name;
    let members = humanize::members(faults.iter().map(|fault| &fault.member));
    vec![
        text![
            "etcd has raised its NOSPACE alarm on {members}: the {name} database has reached its \
             size limit. Do not restore: the data is intact. Compact and defragment the database (",
            links::DATABASE_FULL,
            ")"
        ],
        text!["Clear the alarm: ", etcdctl::disarm_alarms()],
        confirm_fix_step(etcd_cluster),
    ]
}

fn impaired_member_steps(faults: &[&HealthFault]) -> Repair {
    let mut repair = Repair::from([no_restore_advice(faults)]);
    repair.append(impairment_remedies(faults));
    let replace = text![
        "If a volume does not recover, replace its member (",
        links::ONE_MEMBER_LOST,
        ")"
    ];
    repair.push_stop(affected_nodes(faults), replace);
    repair
}

/// Returns the steps that may bring impaired members back with their data.
pub(super) fn impairment_remedies(faults: &[&HealthFault]) -> Repair {
    let mut repair = Repair::default();
    for HealthFault { cause, volume, .. } in faults {
        let FaultCause::Impaired(impairment) = cause else {
            continue;
        };
        let step = impairment_advice(impairment, volume);
        if *impairment == Impairment::Volume(VolumeFault::Stalled) {
            repair.push(step);
        } else {
            repair.push_stop(&volume.attached_to, step);
        }
    }
    repair
}

fn impairment_advice(impairment: &Impairment, volume: &Volume) -> Text {
    let Volume { id, zone, .. } = volume;
    match impairment {
        Impairment::VolumeAndHost(node) => text![
            "Check the AWS Health Dashboard. If {zone} is down, the member comes back with it (",
            links::ZONE_LOST,
            "). If only the host has failed, terminate the node so that its group replaces it: ",
            commands::terminate([node]),
        ],
        Impairment::Volume(VolumeFault::Stalled) => text![
            "{id} is not lost, and EBS may repair it. Check its events in the EC2 console, and \
             the AWS Health Dashboard"
        ],
        Impairment::Volume(VolumeFault::IoDisabled) => text![
            "{id} is not lost. Enable its I/O, and then reboot its node: ",
            Text::join(enable_io_and_reboot(volume), ", "),
        ],
        Impairment::Node(node) => text![
            "If {node} stays impaired, terminate it. Its group starts another node on the same \
             volumes: ",
            commands::terminate([node]),
        ],
    }
}

fn enable_io_and_reboot(volume: &Volume) -> Vec<Shell> {
    let enable = ["ec2", "enable-volume-io", "--volume-id", volume.id.as_str()];
    let mut commands = vec![Shell::new(Tool::Aws, enable)];
    commands.extend(volume.attached_to.iter().map(commands::reboot));
    commands
}

/// Returns the steps that enlarge full volumes. Since kops 1.21, etcd-manager grows the file system
/// on each start (`pkg/volumes/mounter.go`).
fn enlarge_volume_steps(etcd_cluster: &EtcdClusterId, faults: &[&HealthFault]) -> Repair {
    let EtcdClusterId { cluster, name } = etcd_cluster;
    let members = humanize::members(faults.iter().map(|fault| &fault.member));
    let mut steps = Repair::from([text![
        "The volume of {members} is full. Do not restore: the data is intact. Enlarge the volume \
         instead"
    ]]);
    if let Some(size) = faults
        .iter()
        .copied()
        .filter_map(size_if_not_enlarged)
        .max()
    {
        let doubled_size = size.saturating_mul(2);
        steps.push(text![
            "Set `volumeSize: {doubled_size}` for each member of `{name}` in the cluster spec: ",
            commands::kops("edit", cluster, &[]),
        ]);
        steps.push(text![
            "Let kops enlarge the volumes: ",
            commands::kops("update", cluster, &["--yes"])
        ]);
    }
    steps.push(text![
        "Wait until the volumes have their new size. etcd-manager grows a file system when its \
         node starts (",
        links::VOLUME_FULL,
        ")"
    ]);
    for node in affected_nodes(faults) {
        steps.push_stop([node], text!["Reboot {node}: ", commands::reboot(node)]);
    }
    steps.push(confirm_fix_step(etcd_cluster));
    steps
}

/// Returns the size in GiB at which the volume filled up, unless it has been enlarged since.
fn size_if_not_enlarged(fault: &HealthFault) -> Option<u32> {
    match fault.cause {
        FaultCause::Unhealthy(MemberSymptom::Full { size_gib })
            if fault.volume.size_gib <= size_gib =>
        {
            Some(size_gib)
        }
        _ => None,
    }
}

fn affected_nodes<'t>(faults: &[&'t HealthFault]) -> BTreeSet<&'t InstanceId> {
    faults
        .iter()
        .flat_map(|fault| &fault.volume.attached_to)
        .collect()
}

/// Describes each fault once, with the members that have it.
pub(super) fn describe_faults(faults: &[&HealthFault]) -> Text {
    let mut groups: Vec<Vec<&HealthFault>> = Vec::new();
    for fault in faults {
        match groups
            .iter_mut()
            .find(|group| group[0].describe() == fault.describe())
        {
            Some(group) => group.push(fault),
            None => groups.push(vec![fault]),
        }
    }
    let sentences = groups.iter().map(|group| {
        let fault = group[0].describe();
        if let [only] = group.as_slice() {
            return format!("Member {}: {fault}", only.member);
        }
        let members = humanize::members(group.iter().map(|fault| &fault.member));
        format!("Each of {members}: {fault}")
    });
    Text::join(sentences, ". ")
}

fn no_restore_advice(faults: &[&HealthFault]) -> Text {
    text![
        describe_faults(faults),
        ". Do not restore: the other members are enough for quorum"
    ]
}
