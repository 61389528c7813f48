//! What to do about members that have their volumes and do not work.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Shell, Text, Tool, join};
use etcd_backup_contract::status::{Need, TroubleKind};
use etcd_backup_contract::{links, text};

use super::judgement::Members;
use super::lost::{Remains, join_empty};
use super::trouble::{Cause, Trouble};
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, InstanceId, Member};
use crate::model::ec2::status_checks::{Impairment, VolumeFault};
use crate::model::ec2::volume::Volume;
use crate::model::groups::Group;
use crate::model::point::advice::back_up_and_verify;
use crate::model::point::symptom::Symptom;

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
            Need::Start => to_start(etcd_cluster, &self.of_kinds(&[Stopped])),
            Need::Attach => to_attach(&self.of_kinds(&[Detached])),
            Need::Outage => self.in_an_outage(),
            Need::Enlarge => to_enlarge(etcd_cluster, &self.of_kinds(&[Full])),
            Need::Compact => to_compact(etcd_cluster, &self.of_kinds(&[DatabaseFull])),
            Need::Impaired => while_impaired(&self.of_kinds(&[Impaired])),
            Need::Repair => {
                let troubles = self.of_kinds(&[Damaged, Stalled, Unstartable]);
                to_repair(etcd_cluster, &troubles, self.volumes)
            }
            _ => Vec::new(),
        }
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

    let members = join(troubles.iter().map(|trouble| &trouble.member));
    let mut sentences = vec![text![
        "No node runs for {members}. The volumes still have etcd's data, so a restore would only \
         lose the newest writes"
    ]];
    if !at_zero.is_empty() {
        sentences.push(text![
            "Unless you have stopped the nodes for a restore, start each Auto Scaling group that \
             is at 0: ",
            Text::join(at_zero.into_iter().map(start_one_node), ", "),
        ]);
    }
    if !not_launching.is_empty() {
        sentences.push(text![
            "See why Auto Scaling has launched no node: ",
            Text::join(not_launching.into_iter().map(list_activities), ", "),
        ]);
    }
    let has_no_group = |trouble: &&Trouble| trouble.cause == Cause::Stopped(Vec::new());
    if troubles.iter().any(has_no_group) {
        sentences.push(text![
            "If an Auto Scaling group of the control plane is gone, check that the cluster spec \
             still lists its member, and let kops make it again: ",
            commands::kops("update", &etcd_cluster.cluster, &["--yes"])
        ]);
    }
    vec![Text::join(sentences, ". ")]
}

fn to_attach(troubles: &[&Trouble]) -> Vec<Text> {
    let members = join(troubles.iter().map(|trouble| &trouble.member));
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

/// Without these members there is no quorum, so none of them can be replaced.
pub(super) fn to_repair_files(etcd_cluster: &EtcdClusterId, troubles: &[&Trouble]) -> Vec<Text> {
    let members = join(troubles.iter().map(|trouble| &trouble.member));
    vec![
        text![
            "`verify` found that etcd-manager cannot start {members}, because the file `state` or \
             the keys are empty or damaged. The data are intact, so restore nothing. Replace no \
             member either: the others are too few for a quorum"
        ],
        text![look_at_etcd(), ". ", IF_FIRST_MINUTE],
        repair_files(),
        read_a_new_point(etcd_cluster),
    ]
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
    let members = join(troubles.iter().map(|trouble| &trouble.member));
    vec![
        text![
            "`verify` found etcd's alarm NOSPACE on {members}: the database of {name} has reached \
             its size limit, and etcd accepts no writes. The data are intact, so restore nothing. \
             Compact and defragment the database, and then run `etcdctl alarm disarm` (",
            links::ETCDS_DATABASE_IS_FULL,
            ")"
        ],
        read_a_new_point(etcd_cluster),
    ]
}

fn while_impaired(troubles: &[&Trouble]) -> Vec<Text> {
    let mut steps = vec![restore_nothing(troubles)];
    steps.extend(troubles.iter().copied().filter_map(against_impairment));
    steps.push(text![
        "If a volume stays impaired for good, replace its member (",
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
            "Look at the AWS Health Dashboard. If {zone} is down, the member comes back with it (",
            links::A_ZONE_IS_LOST,
            "). If only the host is bad, terminate the node, and its group starts another: ",
            commands::terminate([node]),
        ],
        Impairment::Volume(VolumeFault::Stalled) => text![
            "{id} is not lost, and EBS may repair it. Look at its events in the EC2 console, and \
             at the AWS Health Dashboard"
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
    let members = join(troubles.iter().map(|trouble| &trouble.member));
    let mut steps = vec![text![
        "`verify` found no room for etcd on the volume of {members}. The data are intact, so \
         restore nothing, and enlarge the volume"
    ]];
    if let Some(size) = troubles
        .iter()
        .copied()
        .filter_map(size_if_not_enlarged)
        .max()
    {
        let twice = size.saturating_mul(2);
        steps.push(text![
            "Set `volumeSize: {twice}` for each member of `{name}` in the cluster's spec: ",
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
        "When the volumes have their new size, reboot their nodes, one after the other if etcd \
         still runs. etcd-manager then grows the file systems (",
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

fn to_repair(etcd_cluster: &EtcdClusterId, troubles: &[&Trouble], volumes: &[Volume]) -> Vec<Text> {
    let members: BTreeSet<Member> = troubles
        .iter()
        .map(|trouble| trouble.member.clone())
        .collect();
    let names = join(&members);
    let when_to_replace = if troubles.iter().copied().all(is_unstartable) {
        text![
            IF_FIRST_MINUTE,
            ". Otherwise the steps between replace {names}. Follow them if all other members are \
             healthy. Do not repair the files: the log on that volume may no longer fit the logs \
             of the other members",
        ]
    } else {
        text![
            "The next steps replace {names}. Follow them only if the fault cannot be repaired, and \
             all other members are healthy. Otherwise skip to the last step, as after a zone has \
             come back",
        ]
    };
    let mut steps = vec![
        restore_nothing(troubles),
        text![look_at_etcd(), ". ", when_to_replace],
    ];
    let is_useless = |_: &Volume| true;
    let remains = Remains::of(volumes, etcd_cluster, &members, is_useless);
    steps.extend(join_empty(members.len(), &remains, &etcd_cluster.cluster));
    steps.push(read_a_new_point(etcd_cluster));
    steps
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
        ". Restore nothing: the other members are a quorum"
    ]
}

pub(super) fn look_at_etcd() -> Text {
    text![
        "See which members are healthy: `etcdctl endpoint health --cluster` (",
        links::ETCDCTL_ON_A_MASTER,
        "). On the node of an unhealthy member, read `/var/log/etcd*.log`"
    ]
}

/// Only a newer snapshot can show that a symptom has ended. One from the first minute of a member
/// can have its files empty.
pub(crate) fn read_a_new_point(etcd_cluster: &EtcdClusterId) -> Text {
    text![
        "Only a newer recovery point shows that the member works again. When the member has run \
         for two minutes, ",
        back_up_and_verify(etcd_cluster),
    ]
}
