//! How the masters of the restored members are stopped and started again.

use std::collections::BTreeSet;

use crate::contract::advice::{Shell, Step, Text, Tool, join};
use crate::model::ec2::ids::{InstanceId, Zone};
use crate::model::ec2::volume::Volume;
use crate::restore::observed::{Master, Observed};
use crate::text;

/// The masters that a restore is about.
pub(crate) struct Masters<'a> {
    /// The masters to stop, with their groups.
    to_stop: Vec<&'a Master>,
    /// The instances that hold an old volume, but are no masters by their tags.
    others: BTreeSet<&'a InstanceId>,
    /// The zones whose masters are left out, because they must not start yet.
    except: String,
}

impl<'a> Masters<'a> {
    pub(crate) fn of(
        observed: &'a Observed,
        zones: &BTreeSet<&Zone>,
        attached: &[&'a Volume],
        whole: bool,
    ) -> Self {
        let holds = |master: &Master| {
            attached
                .iter()
                .any(|volume| volume.attached_to.contains(&master.instance))
        };
        let concerned = |master: &&Master| whole || holds(master) || zones.contains(&master.zone);
        let is_master = |id: &&InstanceId| {
            observed
                .masters
                .iter()
                .any(|master| master.instance == **id)
        };
        let others = attached
            .iter()
            .flat_map(|volume| &volume.attached_to)
            .filter(|id| !is_master(id));
        Self {
            to_stop: observed.masters.iter().filter(concerned).collect(),
            others: others.collect(),
            except: String::new(),
        }
    }

    /// The same without the masters in these zones.
    pub(crate) fn outside(&self, zones: &BTreeSet<&Zone>) -> Self {
        let to_stop = self
            .to_stop
            .iter()
            .copied()
            .filter(|master| !zones.contains(&master.zone))
            .collect();
        Self {
            to_stop,
            others: self.others.clone(),
            except: join(zones.iter().copied()),
        }
    }

    /// All masters must be down before any of them starts: a member that goes back in time must not
    /// meet one that kept running.
    pub(crate) fn down(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        let groups: Vec<_> = self
            .groups()
            .into_iter()
            .filter(|(_, instances)| !instances.is_empty())
            .collect();
        if !groups.is_empty() {
            let named: Vec<String> = groups
                .iter()
                .map(|(group, instances)| format!("{group} ({instances})"))
                .collect();
            let commands = Text::join(groups.iter().map(|(group, _)| resize(group, 0)), ", ");
            let step = Step::new(text![
                "Stop the control-plane nodes. Note the sizes of their Auto Scaling groups, and \
                 set them to 0: ",
                commands
            ]);
            steps.push(step.with(format!(
                "That terminates the instances of {}",
                named.join(", ")
            )));
        }
        let single: Vec<&InstanceId> = self.single().collect();
        if !single.is_empty() {
            steps.push(Step::new(format!(
                "Stop these instances, which belong to no Auto Scaling group, and detach their \
                 etcd volumes: {}",
                join(single)
            )));
        }
        if !self.others.is_empty() {
            let others = join(&self.others);
            steps.push(Step::new(format!(
                "Stop etcd on these instances, and detach their etcd volumes: {others}"
            )));
        }
        if steps.is_empty() {
            steps.push(Step::new(
                "Make sure that no control-plane node of these members runs. None was found by \
                 its tags",
            ));
        }
        steps
    }

    /// Since 1.26, kops allows no other size than 1 (`pkg/apis/kops/validation/instancegroup.go`).
    pub(crate) fn up(&self, several: bool) -> Step {
        let resized = self.groups().into_iter().map(|(group, _)| resize(group, 1));
        let single: Vec<&str> = self.single().map(InstanceId::as_str).collect();
        let start = ["ec2", "start-instances", "--instance-ids"]
            .iter()
            .chain(&single);
        let commands: Vec<Shell> = resized
            .chain((!single.is_empty()).then(|| Shell::new(Tool::Aws, start)))
            .collect();
        let together = "together. If one has run since you stopped it, stop it again first";
        let what = if !self.except.is_empty() {
            format!(
                "Start the control-plane nodes outside {} {together}",
                self.except
            )
        } else if several {
            format!("Start all control-plane nodes {together}")
        } else {
            "Start the control-plane node".to_owned()
        };
        let how = (!commands.is_empty()).then(|| {
            text![
                "Give each group the size that it had, which is usually 1: ",
                Text::join(commands, ", ")
            ]
        });
        Step::new(Text::from(what).and(how)).with(
            "If a control-plane node kept running with its old volume, replace it: once \
             etcd-manager has mounted a volume, it looks for no other",
        )
    }

    /// The groups, each with its instances that still exist.
    fn groups(&self) -> Vec<(&'a str, String)> {
        let names: BTreeSet<&str> = self
            .to_stop
            .iter()
            .filter_map(|master| master.group.as_deref())
            .collect();
        let instances = |group: &str| {
            let of_group = self
                .to_stop
                .iter()
                .filter(|master| master.group.as_deref() == Some(group) && !master.is_terminated);
            join(of_group.map(|master| &master.instance))
        };
        names
            .into_iter()
            .map(|group| (group, instances(group)))
            .collect()
    }

    fn single(&self) -> impl Iterator<Item = &'a InstanceId> {
        self.to_stop
            .iter()
            .filter(|master| master.group.is_none() && !master.is_terminated)
            .map(|master| &master.instance)
    }
}

fn resize(group: &str, size: u32) -> Shell {
    let size = &size.to_string();
    let call = [
        "autoscaling",
        "update-auto-scaling-group",
        "--auto-scaling-group-name",
        group,
    ];
    Shell::new(
        Tool::Aws,
        call.into_iter()
            .chain(["--min-size", size, "--desired-capacity", size]),
    )
}
