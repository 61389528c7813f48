//! What to do about members that have their volumes and do not work.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Precondition, Shell, Text, Tool};
use etcd_backup_contract::status::{Need, TroubleKind};
use etcd_backup_contract::{links, text, words};

use super::judgement::Members;
use super::lost::Lost;
use super::replacement::{Remains, Replacement};
use super::trouble::{Cause, Trouble};
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, InstanceId, Member};
use crate::model::ec2::status_checks::{Impairment, VolumeFault};
use crate::model::ec2::volume::Volume;
use crate::model::groups::Group;
use crate::model::point::advice::back_up_and_verify;
use crate::model::point::symptom::Symptom;
use crate::model::raft::etcdctl;

/// etcd-manager does not sync these files, so they reach the disk late (`writeState`).
const IF_FIRST_MINUTE: &str = "If all members are healthy, skip to the last step: a snapshot from \
                               a member's first minute can have empty files";

impl Members<'_> {
    /// What to do about the troubles that are the reason of this need. The first step says what was
    /// seen.
    pub(crate) fn steps(&self, need: Need) -> Vec<Text> {
        use TroubleKind::{
            Damaged, DatabaseFull, Detached, Full, Impaired, Stalled, Stopped, Unstartable,
        };

        let etcd_cluster = &self.etcd_cluster;
        match need {
            Need::Start => {
                let start = to_start(etcd_cluster, &self.of_kinds(&[Stopped]));
                let Some(lost) = self.lost().filter(Lost::has_nodes_left_behind) else {
                    return start;
                };
                // The restored members start after the warning, and before etcdctl needs them.
                let mut steps = lost.while_old_nodes_may_run(etcd_cluster);
                steps.splice(1..1, start);
                steps
            }
            Need::Attach => to_attach(&self.of_kinds(&[Detached])),
            Need::Outage => self.in_an_outage(),
            Need::Enlarge => to_enlarge(etcd_cluster, &self.of_kinds(&[Full])),
            Need::Compact => to_compact(etcd_cluster, &self.of_kinds(&[DatabaseFull])),
            Need::Impaired => while_impaired(&self.of_kinds(&[Impaired])),
            Need::Repair => {
                let troubles = self.of_kinds(&[Damaged, Stalled, Unstartable]);
                self.to_repair(&troubles)
            }
            _ => Vec::new(),
        }
    }

    fn to_repair(&self, troubles: &[&Trouble]) -> Vec<Text> {
        let members: BTreeSet<Member> = troubles
            .iter()
            .map(|trouble| trouble.member.clone())
            .collect();
        let names = words::members(&members);
        let how_to_fix = if troubles.iter().copied().all(is_unstartable) {
            format!(
                "{IF_FIRST_MINUTE}. Do not repair the files: the WAL on that volume may no longer \
                 match the other members'"
            )
        } else {
            "Fix the cause if you can".to_owned()
        };
        let mut steps = vec![
            restore_nothing(troubles),
            self.look_at_etcd(),
            text![
                "{how_to_fix}. The next steps replace {names}. ",
                Precondition::OthersAreHealthy
            ],
        ];
        let is_useless = |_: &Volume| true;
        let remains = Remains::of(self.volumes, &self.etcd_cluster, &members, is_useless);
        steps.extend(self.to_replace(&members, &remains));
        steps
    }

    pub(super) fn to_replace(&self, members: &BTreeSet<Member>, remains: &Remains) -> Vec<Text> {
        let replacement = Replacement {
            etcd_cluster: &self.etcd_cluster,
            members,
            remains,
            etcdctl: self.etcdctl,
        };
        let mut steps = replacement.steps();
        steps.push(read_a_new_point(&self.etcd_cluster));
        steps
    }

    /// Without these members there is no quorum, so none of them can be replaced.
    pub(super) fn to_repair_files(&self, troubles: &[&Trouble]) -> Vec<Text> {
        let members = words::members(troubles.iter().map(|trouble| &trouble.member));
        vec![
            text![
                "etcd-manager cannot start {members}, because the `state` file or the keys are \
                 empty or damaged. Do not restore: the data is intact. Do not replace a member \
                 either: the others are too few for quorum"
            ],
            text![self.look_at_etcd(), ". ", IF_FIRST_MINUTE],
            repair_files(),
            read_a_new_point(&self.etcd_cluster),
        ]
    }

    pub(super) fn look_at_etcd(&self) -> Text {
        text![
            "Check the members' health, ",
            self.etcdctl.health(&self.etcd_cluster.name),
            ". On the node of an unhealthy member, read `/var/log/etcd*.log`"
        ]
    }
}

/// One step, so that a short screen has the commands too.
fn to_start(etcd_cluster: &EtcdClusterId, troubles: &[&Trouble]) -> Vec<Text> {
    // Members that share a zone have the same groups.
    let mut groups: BTreeMap<&str, &Group> = BTreeMap::new();
    for trouble in troubles {
        if let Cause::Stopped(empty) = &trouble.cause {
            groups.extend(empty.iter().map(|group| (group.name.as_str(), group)));
        }
    }
    let (at_zero, not_launching): (Vec<&Group>, Vec<&Group>) = groups
        .into_values()
        .partition(|group| group.size.desired == 0);

    let members = words::members(troubles.iter().map(|trouble| &trouble.member));
    let mut sentences = vec![text![
        "No node is running for {members}. Do not restore: the volumes have etcd's newest data"
    ]];
    if !at_zero.is_empty() {
        sentences.push(text![
            "Unless you are about to apply a restore, start each Auto Scaling group that is at 0: ",
            Text::join(at_zero.into_iter().map(start_one_node), ", "),
        ]);
    }
    if !not_launching.is_empty() {
        sentences.push(text![
            "See why Auto Scaling has not launched a node: ",
            Text::join(not_launching.into_iter().map(list_activities), ", "),
        ]);
    }
    let has_no_group = |trouble: &&Trouble| trouble.cause == Cause::Stopped(Vec::new());
    if troubles.iter().any(has_no_group) {
        sentences.push(text![
            "If a control-plane Auto Scaling group is missing, check that the cluster spec still \
             lists its member, and let kops recreate it: ",
            commands::kops("update", &etcd_cluster.cluster, &["--yes"])
        ]);
    }
    vec![Text::join(sentences, ". ")]
}

fn to_attach(troubles: &[&Trouble]) -> Vec<Text> {
    let members = words::members(troubles.iter().map(|trouble| &trouble.member));
    vec![text![
        "No node has attached the volume of {members}. The nodes may still be booting. Do not \
         restore: the volumes have etcd's newest data. If they are still detached in ten minutes, \
         check that the control-plane nodes run, and read their logs (",
        links::VOLUMES_ARE_DETACHED,
        ")"
    ]]
}

/// kops gives each group of the control plane one node. Auto Scaling refuses a desired capacity
/// above the maximum (`UpdateAutoScalingGroup` in its API reference).
fn start_one_node(group: &Group) -> Shell {
    let mut arguments = vec![
        "autoscaling",
        "update-auto-scaling-group",
        "--auto-scaling-group-name",
        group.name.as_str(),
        "--min-size",
        "1",
        "--desired-capacity",
        "1",
    ];
    if group.max == 0 {
        arguments.extend(["--max-size", "1"]);
    }
    Shell::new(Tool::Aws, arguments)
}

fn list_activities(group: &Group) -> Shell {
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

pub(super) fn is_unstartable(trouble: &Trouble) -> bool {
    trouble.kind() == TroubleKind::Unstartable
}

pub(super) fn repair_files() -> Text {
    text![
        "On the node of each member that cannot start, repair `state` and the keys (",
        links::ETCD_MANAGER_DOES_NOT_START_ETCD,
        ")"
    ]
}

/// etcd keeps the alarm until somebody clears it (etcd's maintenance guide, "Space quota").
fn to_compact(etcd_cluster: &EtcdClusterId, troubles: &[&Trouble]) -> Vec<Text> {
    let name = &etcd_cluster.name;
    let members = words::members(troubles.iter().map(|trouble| &trouble.member));
    vec![
        text![
            "etcd has raised its NOSPACE alarm on {members}: the {name} database has reached its \
             size limit. Do not restore: the data is intact. Compact and defragment the database (",
            links::ETCDS_DATABASE_IS_FULL,
            ")"
        ],
        text!["Clear the alarm: ", etcdctl::disarm_alarms()],
        read_a_new_point(etcd_cluster),
    ]
}

fn while_impaired(troubles: &[&Trouble]) -> Vec<Text> {
    let mut steps = vec![restore_nothing(troubles)];
    steps.extend(troubles.iter().copied().filter_map(against_impairment));
    steps.push(text![
        "If a volume does not recover, replace its member (",
        links::ONE_OF_THREE_MEMBERS_IS_LOST,
        ")"
    ]);
    steps
}

/// What may bring an impaired member back with its data.
pub(super) fn against_impairment(trouble: &Trouble) -> Option<Text> {
    let Cause::Impaired(impairment) = &trouble.cause else {
        return None;
    };
    let Volume { id, zone, .. } = &trouble.volume;
    Some(match impairment {
        Impairment::VolumeAndHost(node) => text![
            "Check the AWS Health Dashboard. If {zone} is down, the member comes back with it (",
            links::A_ZONE_IS_LOST,
            "). If only the host has failed, terminate the node so that its group replaces it: ",
            commands::terminate([node]),
        ],
        Impairment::Volume(VolumeFault::Stalled) => text![
            "{id} is not lost, and EBS may repair it. Check its events in the EC2 console, and \
             the AWS Health Dashboard"
        ],
        Impairment::Volume(VolumeFault::IoDisabled) => text![
            "{id} is not lost. Enable its I/O, and then reboot its node: ",
            Text::join(enable_io_and_reboot(&trouble.volume), ", "),
        ],
        Impairment::Node(node) => text![
            "If {node} stays impaired, terminate it. Its group starts another node on the same \
             volumes: ",
            commands::terminate([node]),
        ],
    })
}

fn enable_io_and_reboot(volume: &Volume) -> Vec<Shell> {
    let enable = ["ec2", "enable-volume-io", "--volume-id", volume.id.as_str()];
    let mut commands = vec![Shell::new(Tool::Aws, enable)];
    for node in &volume.attached_to {
        let reboot = ["ec2", "reboot-instances", "--instance-ids", node.as_str()];
        commands.push(Shell::new(Tool::Aws, reboot));
    }
    commands
}

/// etcd-manager grows the file system at each start (`pkg/volumes/mounter.go`), in kops since 1.21.
fn to_enlarge(etcd_cluster: &EtcdClusterId, troubles: &[&Trouble]) -> Vec<Text> {
    let EtcdClusterId { cluster, name } = etcd_cluster;
    let members = words::members(troubles.iter().map(|trouble| &trouble.member));
    let mut steps = vec![text![
        "The volume of {members} is full. Do not restore: the data is intact. Enlarge the volume \
         instead"
    ]];
    if let Some(size) = troubles
        .iter()
        .copied()
        .filter_map(size_if_not_enlarged)
        .max()
    {
        let twice = size.saturating_mul(2);
        steps.push(text![
            "Set `volumeSize: {twice}` for each member of `{name}` in the cluster spec: ",
            commands::kops("edit", cluster, &[]),
        ]);
        steps.push(text![
            "Let kops enlarge the volumes: ",
            commands::kops("update", cluster, &["--yes"])
        ]);
    }
    steps.push(reboot_the_nodes(troubles));
    steps.push(read_a_new_point(etcd_cluster));
    steps
}

/// The size at which the volume was full, unless somebody has enlarged it since.
fn size_if_not_enlarged(trouble: &Trouble) -> Option<u32> {
    match trouble.cause {
        Cause::Ailing(Symptom::Full { size_gib }) if trouble.volume.size_gib <= size_gib => {
            Some(size_gib)
        }
        _ => None,
    }
}

fn reboot_the_nodes(troubles: &[&Trouble]) -> Text {
    let mut step = text![
        "When the volumes have their new size, reboot the nodes of the full ones, one at a time \
         if etcd is still running. etcd-manager then grows the file systems (",
        links::ETCD_FILLED_ITS_VOLUME,
        ")"
    ];
    let nodes: BTreeSet<&InstanceId> = troubles
        .iter()
        .flat_map(|trouble| &trouble.volume.attached_to)
        .collect();
    if !nodes.is_empty() {
        let commands = nodes.into_iter().map(|node| {
            Shell::new(
                Tool::Aws,
                ["ec2", "reboot-instances", "--instance-ids", node.as_str()],
            )
        });
        step.push(text![": ", Text::join(commands, ", ")]);
    }
    step
}

/// What was seen of each member.
pub(super) fn observations(troubles: &[&Trouble]) -> Text {
    let sentences = troubles
        .iter()
        .map(|trouble| format!("Member {}: {}", trouble.member, trouble.observation()));
    Text::join(sentences, ". ")
}

fn restore_nothing(troubles: &[&Trouble]) -> Text {
    text![
        observations(troubles),
        ". Do not restore: the other members are enough for quorum"
    ]
}

/// Only a newer snapshot can show that a symptom has ended. One from the first minute of a member
/// can have its files empty.
pub(crate) fn read_a_new_point(etcd_cluster: &EtcdClusterId) -> Text {
    text![
        "When the member has been running for two minutes, confirm the fix with a new backup. To \
         take one, ",
        back_up_and_verify(etcd_cluster),
    ]
}
