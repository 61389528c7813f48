//! The nodes that a recovery replaces: those with etcd, and those with only an API server, whose
//! caches are newer than the restored data. They are chosen by their groups. Whoever runs on an
//! instance may be able to change its tags.

use std::collections::BTreeMap;

use super::action::{Action, Call, Due, call_all};
use super::observed::{FailedLaunch, Group, Instance, InstanceState, Launch, Observed};
use super::volumes::Volumes;
use crate::contract::advice::{Shell, Text, Tool, join};
use crate::contract::recover::GroupReport;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{Cluster, Zone};
use crate::model::ec2::volume::Volume;
use crate::model::ec2::{printable, tags};
use crate::model::recovery::history::LAG;
use crate::model::recovery::record::{Mark, Record, Size, Sizes};
use crate::text;

/// kops names a group `<instance group>.masters.<cluster>` or
/// `<instance group>.apiservers.<cluster>` (`AutoscalingGroupName` in `pkg/model/names.go`), and
/// tags it with its role.
const KINDS: [(&str, &[&str]); 2] = [
    ("masters", &[tags::ROLE_MASTER, tags::ROLE_CONTROL_PLANE]),
    ("apiservers", &[tags::ROLE_API_SERVER]),
];

/// Without these, a group does not replace an instance that EC2 has terminated.
const PROCESSES: [&str; 4] = ["HealthCheck", "Launch", "ReplaceUnhealthy", "Terminate"];

/// Without this, a group does not register its new instances with its load balancers.
const REGISTERS: &str = "AddToLoadBalancer";

/// The names of a control plane's groups, with EC2's wildcard.
#[must_use]
pub fn group_names(cluster: &Cluster) -> [String; 2] {
    KINDS.map(|(kind, _)| format!("*.{kind}.{cluster}"))
}

impl Group {
    fn has_role(&self, roles: &[&str]) -> bool {
        roles.iter().any(|role| self.tags.contains_key(*role))
    }

    fn runs_etcd(&self) -> bool {
        self.has_role(KINDS[0].1)
    }

    /// Its name without the cluster's, if kops has made it for the control plane.
    #[must_use]
    pub fn short_name(&self, cluster: &Cluster) -> Option<&str> {
        let short = self
            .name
            .strip_suffix(cluster.as_str())?
            .strip_suffix('.')?;
        let is_kops = KINDS
            .iter()
            .any(|(kind, roles)| short.ends_with(&format!(".{kind}")) && self.has_role(roles));
        (is_kops && tags::is(&self.tags, tags::CLUSTER, cluster.as_str())).then_some(short)
    }

    /// Its size after a recovery. The runbooks advise to set the groups with etcd to 0.
    fn running(&self, found: Size) -> Size {
        if found.desired == 0 && self.runs_etcd() {
            Size { min: 1, desired: 1 }
        } else {
            found
        }
    }

    pub(super) fn resize(&self, size: Size) -> Call {
        Call::Resize {
            group: self.name.clone(),
            size,
            max: (self.max < size.desired).then_some(size.desired),
        }
    }
}

/// The control plane of a cluster, during one recovery.
#[derive(Clone, Copy)]
pub(super) struct Nodes<'a> {
    pub observed: &'a Observed,
    pub record: &'a Record,
}

/// The groups' sizes now. If a recovery has stopped a group and not started it again, its record
/// knows better.
pub(super) fn sizes(observed: &Observed, before: Option<&Record>) -> Sizes {
    let has_stopped = |record: &&Record| {
        record.has_come_to_the_nodes() && !record.has(Mark::Quorum) && !record.has(Mark::Proven)
    };
    let recorded = before.filter(has_stopped).map(Record::sizes);
    let size = |group: &Group| {
        let name = group.short_name(&observed.cluster)?;
        Some((
            name.to_owned(),
            recorded
                .and_then(|sizes| sizes.get(name))
                .copied()
                .unwrap_or(group.size),
        ))
    };
    observed.groups.iter().filter_map(size).collect()
}

impl Record {
    fn sizes(&self) -> &Sizes {
        self.undo
            .as_ref()
            .map_or(&self.intent.sizes, |undo| &undo.sizes)
    }
}

impl<'a> Nodes<'a> {
    pub(super) fn groups(self) -> impl Iterator<Item = &'a Group> {
        self.observed
            .groups
            .iter()
            .filter(|group| group.short_name(&self.observed.cluster).is_some())
    }

    pub(super) fn instances(self) -> impl Iterator<Item = &'a Instance> {
        self.observed
            .nodes
            .iter()
            .filter(move |node| self.groups().any(|group| node.group() == Some(&group.name)))
    }

    pub(super) fn alive(self) -> impl Iterator<Item = &'a Instance> {
        self.instances()
            .filter(|node| node.state == InstanceState::Alive)
    }

    /// The size in which a group was found, and the one in which it starts. An undo leaves it as it
    /// was found if etcd cannot run on the old volumes, or if nobody has confirmed that undo.
    pub(super) fn sizes_of(self, group: &Group) -> Option<(Size, Size)> {
        let found = *self
            .record
            .sizes()
            .get(group.short_name(&self.observed.cluster)?)?;
        let stays_as_found = self
            .record
            .undo
            .as_ref()
            .is_some_and(|undo| !undo.returns || undo.automatic);
        Some((
            found,
            if stays_as_found {
                found
            } else {
                group.running(found)
            },
        ))
    }

    /// All volumes on which an etcd of the cluster has run, or will.
    pub(super) fn volumes(self) -> impl Iterator<Item = &'a Volume> {
        let Self { observed, record } = self;
        let live = observed
            .with_volumes()
            .into_iter()
            .flat_map(|name| observed.live(&name).map(|(volume, _)| volume));
        live.chain(record.volumes().filter_map(|id| observed.volume(id)))
    }

    /// Why stopping the nodes would not stop etcd, or would cost a volume.
    pub(super) fn cannot_stop(self) -> Option<Text> {
        let stranger = |volume: &'a Volume| {
            let holder = volume
                .attached_to
                .iter()
                .find(|id| self.instances().all(|node| node.id != **id))?;
            Some(text![format!(
                "{} is attached to {holder}, which is in no Auto Scaling group of the control \
                 plane. Stop etcd there, and detach the volume",
                volume.id
            )])
        };
        let deleted = |volume: &'a Volume| {
            let (node, device) = self
                .alive()
                .find_map(|node| Some((&node.id, node.deletes.get(&volume.id)?)))?;
            let keep =
                serde_json::json!([{"DeviceName": device, "Ebs": {"DeleteOnTermination": false}}])
                    .to_string();
            let call = [
                "ec2",
                "modify-instance-attribute",
                "--instance-id",
                node.as_str(),
                "--block-device-mappings",
                &keep,
            ];
            Some(text![
                format!("terminating {node} would delete {}. Keep it: ", volume.id),
                Shell::new(Tool::Aws, call)
            ])
        };
        self.volumes()
            .find_map(|volume| stranger(volume).or_else(|| deleted(volume)))
    }

    /// Why new nodes would not start for these members of one etcd cluster, by their zones.
    pub(super) fn cannot_start(self, zones: &[&Zone]) -> Vec<Text> {
        let Observed {
            cluster,
            groups,
            launches,
            ..
        } = self.observed;
        let is_other = |group: &&Group| {
            group.short_name(cluster).is_none()
                && KINDS.iter().any(|(_, roles)| group.has_role(roles))
        };
        let mut against: Vec<Text> = groups
            .iter()
            .filter(is_other)
            .map(|group| {
                text![format!(
                    "the group {} has a role of the control plane, but kops did not name it",
                    printable::value(&group.name)
                )]
            })
            .collect();
        let mut lacking: BTreeMap<&Zone, usize> = BTreeMap::new();
        for zone in zones {
            *lacking.entry(zone).or_default() += 1;
        }
        lacking.retain(|zone, members| {
            let there = self
                .groups()
                .filter(|group| group.runs_etcd() && group.zones.contains(*zone));
            there
                .filter_map(|group| self.sizes_of(group))
                .map(|(found, _)| found.desired.max(1) as usize)
                .sum::<usize>()
                < *members
        });
        if !lacking.is_empty() {
            let zones = join(lacking.into_keys());
            against.push(text![
                "no Auto Scaling group of kops starts a control-plane node for each member in \
                 {zones}. The groups are gone, or Spotinst runs the nodes"
            ]);
        }
        for group in self.groups() {
            let name = &group.name;
            let suspended: Vec<&str> = PROCESSES
                .into_iter()
                .chain([REGISTERS])
                .filter(|process| group.suspended.contains(*process))
                .collect();
            if !suspended.is_empty() {
                let resume = [
                    "autoscaling",
                    "resume-processes",
                    "--auto-scaling-group-name",
                    name,
                    "--scaling-processes",
                ];
                let resume = Shell::new(Tool::Aws, resume.iter().chain(&suspended));
                let fails_to = if suspended == [REGISTERS] {
                    "add no node to the API's load balancer"
                } else {
                    "replace no instance"
                };
                against.push(text![
                    "{name} would {fails_to}, because processes are suspended. Resume them: ",
                    resume
                ]);
            }
            // kops allows a pool for API servers (`ValidateInstanceGroup`). It is filled up to the
            // group's maximum.
            if group.has_warm_pool {
                let delete = [
                    "autoscaling",
                    "delete-warm-pool",
                    "--auto-scaling-group-name",
                    name,
                    "--force-delete",
                ];
                against.push(text![
                    "{name} cannot be stopped, because its warm pool would launch instances. \
                     Delete the pool, which kops makes again at its next update: ",
                    Shell::new(Tool::Aws, delete)
                ]);
            }
            against.extend(match launches.get(name) {
                Some(Launch::TemplateGone) => Some(text![
                    "{name} cannot launch an instance: its launch template is gone"
                ]),
                Some(Launch::ImageGone(image)) => Some(text![format!(
                    "{name} cannot launch an instance: its image {} is gone. Give its launch \
                     template another one",
                    printable::value(image)
                )]),
                Some(Launch::Possible(_)) | None => None,
            });
        }
        against
    }

    pub(super) fn warnings(self) -> Vec<Warning> {
        let has_changed = |group: &&Group| {
            let Some(Launch::Possible(Some(next))) = self.observed.launches.get(&group.name) else {
                return false;
            };
            group.members.iter().any(|member| {
                member
                    .template_version
                    .as_ref()
                    .is_some_and(|version| version != next)
            })
        };
        let changed = join(self.groups().filter(has_changed).map(|group| &group.name));
        let changed = (!changed.is_empty()).then(|| {
            format!(
                "the launch template of {changed} has changed since the nodes started. The new \
                 nodes get that change"
            )
        });
        let is_karpenters = |one: &&Instance| {
            one.tags
                .keys()
                .any(|key| key.starts_with(tags::KARPENTER_PREFIX))
        };
        let karpenter = self.observed.instances.iter().find(is_karpenters).map(|_| {
            "Karpenter will terminate those of its nodes that the restored data do not know, \
             without draining them"
                .to_owned()
        });
        changed
            .into_iter()
            .chain(karpenter)
            .map(|message| Warning::new(WarningType::NodesAffected, message))
            .collect()
    }

    /// Calls like those that stop the nodes.
    pub(super) fn to_ask(self) -> impl Iterator<Item = Call> {
        let terminate = self.alive().map(|node| Call::Terminate(node.id.clone()));
        terminate.chain(self.groups().map(|group| group.resize(group.size)))
    }

    /// Whether an undo changes a group. It does not if the recovery has neither stopped a node nor
    /// given one a new volume.
    pub(super) fn are_touched_by_an_undo(self, volumes: Volumes<'_>) -> bool {
        self.record.has_come_to_the_nodes() || !volumes.are_as_found()
    }

    /// Gives the groups the sizes in which they start.
    pub(super) fn start(self) -> Due {
        self.grow_to(|(_, starts)| starts)
    }

    /// Gives the groups the sizes in which they were found.
    pub(super) fn put_back_as_found(self) -> Due {
        self.grow_to(|(found, _)| found)
    }

    fn grow_to(self, wanted: fn((Size, Size)) -> Size) -> Due {
        call_all(self.groups().filter_map(|group| {
            let size = wanted(self.sizes_of(group)?);
            (group.size.min != size.min || group.size.desired < size.desired)
                .then(|| group.resize(size))
        }))
    }

    /// Whether a group with etcd is smaller than it was found, or all of them are at 0.
    pub(super) fn are_kept_down(self) -> bool {
        let is_smaller = |group: &Group| {
            self.sizes_of(group)
                .is_some_and(|(found, _)| group.size.desired < found.desired)
        };
        let with_etcd: Vec<&Group> = self.groups().filter(|group| group.runs_etcd()).collect();
        with_etcd.iter().any(|group| is_smaller(group))
            || with_etcd.iter().all(|group| group.size.desired == 0)
    }

    /// The group in this zone that has failed to launch a node since the nodes were stopped, with
    /// that launch.
    pub(super) fn failed_launch(self, zone: &Zone) -> Option<(&'a Group, &'a FailedLaunch)> {
        let down = self.record.when(self.record.way(), Mark::Down)?;
        // Auto Scaling lists the activities of six weeks.
        let is_recent = |failure: &&FailedLaunch| down.duration_since(failure.at) <= LAG;
        let mut there = self
            .groups()
            .filter(|group| group.runs_etcd() && group.zones.contains(zone));
        there.find_map(|group| Some((group, group.failure.as_ref().filter(is_recent)?)))
    }

    /// Why no node has attached a member's volume.
    pub(super) fn not_attached(self, Volume { id, zone, .. }: &Volume) -> Action {
        if let Some((Group { name, .. }, FailedLaunch { why, .. })) = self.failed_launch(zone) {
            let why = text![format!(
                "{name} cannot launch a node: {}",
                printable::sentence(why.trim_end_matches('.'))
            )];
            return Action::Wait {
                why,
                help: Some(text!["Correct that. The group tries again by itself"]),
            };
        }
        let runs_etcd = |node: &&Instance| {
            self.groups()
                .any(|group| group.runs_etcd() && node.group() == Some(&group.name))
        };
        let Some(Instance { id: node, .. }) = self
            .alive()
            .filter(runs_etcd)
            .find(|node| node.zone == *zone)
        else {
            let help =
                text!["Check that its Auto Scaling group exists, and that the zone responds"];
            return Action::Wait {
                why: text!["no control-plane node runs in {zone}"],
                help: Some(help),
            };
        };
        let output = Shell::new(
            Tool::Aws,
            [
                "ec2",
                "get-console-output",
                "--instance-id",
                node.as_str(),
                "--output",
                "text",
            ],
        );
        Action::Wait {
            why: text!["{node} has not attached {id}"],
            help: Some(text!["See how far it has booted: ", output]),
        }
    }

    pub(super) fn report(self) -> Vec<GroupReport> {
        let report = |group: &Group| {
            let (found, starts) = self.sizes_of(group)?;
            Some(GroupReport {
                group: group.name.clone(),
                runs_etcd: group.runs_etcd(),
                found: found.desired,
                starts: starts.desired,
            })
        };
        self.groups().filter_map(report).collect()
    }
}
