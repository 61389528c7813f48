//! Members that have their volumes and do not work: what EC2 or their snapshots show, and what to
//! do about it.

use std::collections::BTreeSet;

use crate::backup::{EtcdClusterPlan, Observed};
use crate::contract::advice::{Remedy, Shell, Text, Tool, join};
use crate::contract::recover::Recover;
use crate::contract::status::{MemberTrouble, Need, TroubleKind};
use crate::contract::{backup, verify};
use crate::model::ec2::ids::{EtcdClusterId, InstanceId, Member};
use crate::model::ec2::status_checks::{Impairment, VolumeFault};
use crate::model::ec2::volume::Volume;
use crate::model::point::ailment::Ailment;
use crate::model::point::lost::{Leftovers, join_empty};
use crate::model::raft::quorum;
use crate::text;

const LOOK_AT_ETCD: &str = "See which members are healthy: `etcdctl endpoint health --cluster` \
                            (docs/restore.md#etcdctl-on-a-master). On the node of one that is \
                            not, read `/var/log/etcd*.log`";

/// One member in trouble.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trouble {
    /// The member.
    pub member: Member,
    volume: Volume,
    sign: Sign,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Sign {
    Impaired(Impairment),
    Ailing(Ailment),
}

impl Trouble {
    /// Those of an etcd cluster's members that are not lost. What EC2 reports comes first: it also
    /// explains a log that stands still.
    pub(super) fn all(plan: &EtcdClusterPlan, observed: &Observed) -> Vec<Self> {
        let mut troubles = Vec::new();
        for planned in &plan.members {
            let Some(member) = &planned.member else {
                continue;
            };
            if plan
                .lost
                .as_ref()
                .is_some_and(|lost| lost.members.contains(member))
            {
                continue;
            }
            let Some(volume) = observed
                .volumes
                .iter()
                .find(|one| Some(&one.id) == planned.volume.as_ref())
            else {
                continue;
            };
            let impaired = observed
                .status_checks
                .of_member(volume, &observed.volumes)
                .map(Sign::Impaired);
            if let Some(sign) = impaired.or(planned.ailment.map(Sign::Ailing)) {
                troubles.push(Self {
                    member: member.clone(),
                    volume: volume.clone(),
                    sign,
                });
            }
        }
        troubles
    }

    /// What kind of trouble it is.
    #[must_use]
    pub fn kind(&self) -> TroubleKind {
        match self.sign {
            Sign::Impaired(_) => TroubleKind::Impaired,
            Sign::Ailing(Ailment::Full { .. }) => TroubleKind::Full,
            Sign::Ailing(Ailment::Damaged { .. }) => TroubleKind::Damaged,
            Sign::Ailing(Ailment::Stalled { .. }) => TroubleKind::Stalled,
        }
    }

    pub(super) fn report(&self) -> MemberTrouble {
        MemberTrouble {
            member: self.member.to_string(),
            zone: self.volume.zone.to_string(),
            trouble: self.kind(),
        }
    }

    /// What was seen of the member.
    pub(super) fn seen(&self) -> String {
        let Volume { id, zone, .. } = &self.volume;
        match &self.sign {
            Sign::Impaired(Impairment::VolumeAndHost(node)) => {
                format!("EC2 finds {id} and the host of {node} impaired, so {zone} may be down")
            }
            Sign::Impaired(Impairment::Volume(VolumeFault::Stalled)) => {
                format!("EC2 finds {id} in {zone} impaired")
            }
            Sign::Impaired(Impairment::Volume(VolumeFault::IoDisabled)) => {
                format!(
                    "EBS has disabled the I/O of {id} in {zone}, because its data may be \
                     inconsistent"
                )
            }
            Sign::Impaired(Impairment::Node(node)) => {
                format!("EC2 finds {node} in {zone} impaired")
            }
            Sign::Ailing(ailment) => ailment.to_string(),
        }
    }

    /// What may bring an impaired member back with its data.
    fn against_impairment(&self) -> Option<Text> {
        let Sign::Impaired(impairment) = &self.sign else {
            return None;
        };
        let Volume { id, zone, .. } = &self.volume;
        Some(match impairment {
            Impairment::VolumeAndHost(node) => text![
                "Look at the AWS Health Dashboard. If {zone} is down, the member comes back with \
                 it (docs/restore.md#a-zone-is-lost). If only the host is bad, terminate the \
                 node, and its group starts another: ",
                Shell::terminate([node]),
            ],
            Impairment::Volume(VolumeFault::Stalled) => {
                text![
                    "{id} is not lost, and EBS may repair it. Look at its events in the EC2 \
                     console, and at the AWS Health Dashboard"
                ]
            }
            Impairment::Volume(VolumeFault::IoDisabled) => text![
                "{id} is not lost. Enable its I/O, and then reboot its node: ",
                Shell::new(
                    Tool::Aws,
                    ["ec2", "enable-volume-io", "--volume-id", id.as_str()]
                ),
            ],
            Impairment::Node(node) => text![
                "If {node} stays impaired, terminate it. Its group starts another node on the \
                 same volumes: ",
                Shell::terminate([node]),
            ],
        })
    }
}

/// Whether the members that are neither lost nor out of order are too few for a quorum. A member
/// with a full volume may still run.
pub(super) fn cost_the_quorum(plan: &EtcdClusterPlan, troubles: &[Trouble]) -> bool {
    let all: BTreeSet<&Member> = plan
        .members
        .iter()
        .filter_map(|one| one.member.as_ref())
        .collect();
    let mut out: BTreeSet<&Member> = plan.lost.iter().flat_map(|lost| &lost.members).collect();
    out.extend(
        troubles
            .iter()
            .filter(|one| one.kind() != TroubleKind::Full)
            .map(|one| &one.member),
    );
    !out.is_empty() && all.difference(&out).count() < quorum(all.len())
}

/// What to do about the troubles that are the reason of this need. The first step says what was
/// seen.
pub(super) fn steps(
    need: Need,
    plan: &EtcdClusterPlan,
    troubles: &[Trouble],
    volumes: &[Volume],
) -> Vec<Text> {
    let those = |kinds: &[TroubleKind]| {
        troubles
            .iter()
            .filter(|one| kinds.contains(&one.kind()))
            .collect::<Vec<_>>()
    };
    let etcd_cluster = &plan.etcd_cluster;
    match need {
        Need::Outage => in_an_outage(
            plan,
            &those(&[
                TroubleKind::Impaired,
                TroubleKind::Damaged,
                TroubleKind::Stalled,
            ]),
        ),
        Need::Enlarge => to_enlarge(etcd_cluster, &those(&[TroubleKind::Full])),
        Need::Impaired => {
            let impaired = those(&[TroubleKind::Impaired]);
            let first = text![
                all_seen(&impaired),
                ". Restore nothing: the other members are a quorum"
            ];
            let for_good = text![
                "If a volume stays impaired for good, replace its member \
                 (docs/restore.md#one-of-three-members-is-lost)"
            ];
            [first]
                .into_iter()
                .chain(impaired.iter().filter_map(|one| one.against_impairment()))
                .chain([for_good])
                .collect()
        }
        Need::Repair => to_repair(
            etcd_cluster,
            &those(&[TroubleKind::Damaged, TroubleKind::Stalled]),
            volumes,
        ),
        _ => Vec::new(),
    }
}

fn all_seen(troubles: &[&Trouble]) -> Text {
    Text::join(
        troubles
            .iter()
            .map(|one| format!("Member {}: {}", one.member, one.seen())),
        ". ",
    )
}

fn in_an_outage(plan: &EtcdClusterPlan, troubles: &[&Trouble]) -> Vec<Text> {
    let EtcdClusterId { cluster, name } = &plan.etcd_cluster;
    let mut first = all_seen(troubles);
    if let Some(lost) = &plan.lost {
        first.push(format!(
            ". Also, the data of {} are lost",
            join(&lost.members)
        ));
    }
    first.push(
        ". etcd has its quorum again, with all its data, when enough of these members come back. \
         Replace no member until then",
    );
    let mut steps = vec![first];
    steps.extend(troubles.iter().filter_map(|one| one.against_impairment()));
    if troubles
        .iter()
        .any(|one| one.kind() != TroubleKind::Impaired)
    {
        steps.push(LOOK_AT_ETCD.into());
    }
    // `recover` refuses while a zone may be down.
    if troubles
        .iter()
        .any(|one| matches!(one.sign, Sign::Impaired(Impairment::VolumeAndHost(_))))
    {
        steps.push(
            "If you cannot wait for the zone, restore etcd without it \
             (docs/restore.md#a-zone-is-lost)"
                .into(),
        );
    } else {
        let roll_back = Recover {
            etcd_cluster: Some(name.to_string()),
            replace: true,
            ..Recover::of(cluster)
        };
        steps.push(text![
            "If they do not come back, go back to a recovery point. To see what that would do, ",
            roll_back
        ]);
    }
    steps
}

/// etcd-manager grows the file system at each start (`pkg/volumes/mounter.go`), in kops since 1.21.
fn to_enlarge(etcd_cluster: &EtcdClusterId, troubles: &[&Trouble]) -> Vec<Text> {
    let EtcdClusterId { cluster, name } = etcd_cluster;
    let members = join(troubles.iter().map(|one| &one.member));
    let mut steps = vec![text![
        "`verify` found no room for etcd on the volume of {members}. The data are whole, so \
         restore nothing, and enlarge it"
    ]];
    let still_as_small = |one: &&Trouble| match one.sign {
        Sign::Ailing(Ailment::Full { size_gib }) if one.volume.size_gib <= size_gib => {
            Some(size_gib)
        }
        _ => None,
    };
    if let Some(size) = troubles.iter().filter_map(still_as_small).max() {
        let twice = size.saturating_mul(2);
        steps.push(text![
            "Set `volumeSize: {twice}` for each member of `{name}` in the cluster's spec: ",
            Shell::kops("edit", cluster, &[]),
        ]);
        steps.push(text![
            "Let kops enlarge the volumes: ",
            Shell::kops("update", cluster, &["--yes"])
        ]);
    }
    let nodes: BTreeSet<&InstanceId> = troubles
        .iter()
        .flat_map(|one| &one.volume.attached_to)
        .collect();
    let reboot = |node: &InstanceId| {
        Shell::new(
            Tool::Aws,
            ["ec2", "reboot-instances", "--instance-ids", node.as_str()],
        )
    };
    let mut grow = text![
        "When the volumes have their new size, reboot their nodes, one after the other if etcd \
         still runs. etcd-manager then grows the file systems \
         (docs/restore.md#etcd-filled-its-volume)"
    ];
    if !nodes.is_empty() {
        grow.push(text![": ", Text::join(nodes.into_iter().map(reboot), ", ")]);
    }
    steps.extend([grow, read_a_new_point(etcd_cluster)]);
    steps
}

fn to_repair(etcd_cluster: &EtcdClusterId, troubles: &[&Trouble], volumes: &[Volume]) -> Vec<Text> {
    let members: BTreeSet<Member> = troubles.iter().map(|one| one.member.clone()).collect();
    let leftovers = Leftovers::of(volumes, etcd_cluster, &members, |_| true);
    let mut steps = vec![
        text![
            all_seen(troubles),
            ". Restore nothing: the other members are a quorum"
        ],
        text![
            LOOK_AT_ETCD,
            format!(
                ". The next steps replace {}. Take them only if that cannot be repaired, and all \
                 others are healthy",
                join(&members)
            ),
        ],
    ];
    steps.extend(join_empty(
        members.len(),
        &leftovers,
        Some(&etcd_cluster.cluster),
    ));
    steps.push(read_a_new_point(etcd_cluster));
    steps
}

/// Only a newer snapshot can show that an ailment has ended. One from the first minute of a member
/// can have its files empty.
pub(super) fn read_a_new_point(EtcdClusterId { cluster, name }: &EtcdClusterId) -> Text {
    let (cluster, etcd_cluster) = (Some(cluster.to_string()), Some(name.to_string()));
    let take = backup::Event {
        cluster: cluster.clone(),
        ..backup::Event::default()
    };
    let read = verify::Event {
        cluster,
        etcd_cluster,
        ..verify::Event::default()
    };
    text![
        "Only a newer recovery point shows that the member works again. When it has run for two \
         minutes, ",
        Remedy::send(take),
        ". To have it read when it is complete, ",
        Remedy::send(read),
    ]
}
