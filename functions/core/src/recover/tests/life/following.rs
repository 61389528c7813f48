//! The operator. She reads no sentence, and follows the commands and events in our advice.

use etcd_backup_contract::advice::{Part, Remedy, Request, Shell, Step, Text, Tool};
use etcd_backup_contract::links::{self, Link};
use etcd_backup_contract::status::{EtcdClusterStatus, FindingKind, Need, Status};
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;
use serde_json::Value;

use super::Life;
use super::promises::Kept;
use crate::model::ec2::ids::{EtcdCluster, InstanceId};
use crate::model::ec2::scope::ClusterSet;
use crate::model::recovery::record::Size;
use crate::recover::tests::operator::undo;
use crate::recover::{self, AwsCall, Outcome, Proposal, Proposed, Recover};
use crate::{restore, verify};

/// With more rounds of `status`, or more refusals in a row, the advice has a circle.
const MOST_ROUNDS: usize = 16;
const MOST_REFUSALS: usize = 5;
/// By then, `verify` has read two more points.
const HOURS_UNTIL_EVIDENCE: usize = 7;

/// The commands and events of some advice, in their order. Of several ways to recover or restore,
/// she takes the last, with which a screen ends.
fn commands<'t>(advice: impl IntoIterator<Item = &'t Text>) -> Vec<Part> {
    let mut commands = Vec::new();
    for part in advice.into_iter().flat_map(Text::parts) {
        if restores(part) {
            commands.retain(|earlier| !restores(earlier));
        }
        if matches!(part, Part::Do(_) | Part::Run(_)) {
            commands.push(part.clone());
        }
    }
    commands
}

fn restores(part: &Part) -> bool {
    match part {
        Part::Do(Remedy::Recover(_) | Remedy::Again(_)) => true,
        Part::Do(Remedy::Send(request)) => matches!(**request, Request::Restore(_)),
        _ => false,
    }
}

/// The etcd cluster whose new data this command accepts.
fn accepts_data(part: &Part) -> Option<&str> {
    if let Part::Do(Remedy::Send(request)) = part
        && let Request::Backup(event) = &**request
        && event.accept_data.is_some()
    {
        return event.etcd_cluster.as_deref();
    }
    None
}

fn time_to_restore(part: &Part) -> Option<Timestamp> {
    match part {
        Part::Do(Remedy::Recover(command)) => command.at,
        Part::Do(Remedy::Send(request)) if let Request::Restore(event) = &**request => {
            event.recovery_point.as_ref()?.parse().ok()
        }
        _ => None,
    }
}

fn request_of(command: &Recover) -> recover::Request {
    let names = command
        .etcd_cluster
        .iter()
        .flat_map(|names| names.split(','));
    recover::Request {
        etcd_clusters: names
            .map(|name| EtcdCluster::parse(name).unwrap())
            .collect(),
        at: command.at,
        replace: command.replace,
        again: command.again,
        undo: command.undo,
        ..recover::Request::default()
    }
}

impl Life {
    /// She follows `status` until it is content, and comes back later if not all is well.
    pub(super) fn visit(&mut self) -> Kept {
        self.check_that_all_agree()?;
        let within_reach = self.data_within_reach();
        self.was_warned = false;
        self.follow_status()?;
        if !self.is_well() {
            self.check_that_aws_shows_no_fault()?;
            self.wait_hours(HOURS_UNTIL_EVIDENCE)?;
            self.follow_status()?;
        }
        if !self.is_well() {
            return Err("`status` says that all is well".to_owned());
        }
        self.check_that_etcd_has(&within_reach)
    }

    pub(super) fn follow_status(&mut self) -> Kept {
        for _ in 0..MOST_ROUNDS {
            let Status {
                etcd_clusters,
                warnings,
                ..
            } = self.status();
            // The screen shows this warning without `--verbose`.
            let shown = warnings
                .iter()
                .find(|warning| warning.kind == WarningType::GroupsUnknown);
            let first = &etcd_clusters[0];
            if first.need.is_any() || (first.need == Need::Deleted && !first.deletion_accepted) {
                self.follow_steps(first)?;
            } else if let Some(warning) = shown {
                warning
                    .message
                    .parts()
                    .try_for_each(|command| self.follow(command))?;
            } else {
                self.tell("status is content");
                return Ok(());
            }
            self.settle();
        }
        Err("the advice has a circle".to_owned())
    }

    fn follow_steps(&mut self, status: &EtcdClusterStatus) -> Kept {
        let EtcdClusterStatus {
            etcd_cluster,
            need,
            next_steps,
            ..
        } = status;
        self.tell(format!(
            "status of {etcd_cluster}: {need}: {}",
            next_steps[0].what.as_str()
        ));
        for step in next_steps.iter() {
            self.repair_the_nodes(&step.what);
        }
        let mut advised = commands(next_steps.iter().map(|step| &step.what));
        if advised.is_empty() {
            let with_details: Vec<Text> = next_steps.iter().map(Step::whole).collect();
            advised = commands(&with_details);
        }
        // The last of several steps in an outage is only for members that do not come back.
        let has_last_resort = status.finding != Some(FindingKind::NoProgress);
        if *need == Need::Outage
            && has_last_resort
            && next_steps.len() > 1
            && self.has_quorum(etcd_cluster)
        {
            advised = commands(
                next_steps[..next_steps.len() - 1]
                    .iter()
                    .map(|step| &step.what),
            );
        }
        // She can see whether the cluster works and has its objects.
        let works = self.has_quorum(etcd_cluster) && self.has_wanted_data(etcd_cluster);
        if status.finding == Some(FindingKind::UnreadVolumes) && advised.iter().any(restores) {
            advised.retain(|command| restores(command) != works);
        }
        self.choose_the_data(&mut advised);
        if self.is_healthy(etcd_cluster) || status.finding == Some(FindingKind::NoProgress) {
            Self::check_that_none_goes_back(&advised)?;
        }
        // These steps are only for members that do not work, while all others do.
        let in_trouble = |member: &str| {
            status
                .troubles
                .iter()
                .any(|trouble| trouble.member == member)
        };
        let is_as_said = self
            .world
            .members
            .iter()
            .all(|member| self.works(etcd_cluster, member) != in_trouble(member));
        if *need == Need::Repair && !is_as_said {
            advised.retain(|command| !matches!(command, Part::Run(_)));
        }
        advised.iter().try_for_each(|command| self.follow(command))
    }

    /// She finds a fault on a node only if the advice sends her there.
    fn repair_the_nodes(&mut self, advice: &Text) {
        let links_to = |link: Link| advice.contains(link.path());
        if links_to(links::ETCDCTL_ON_A_MASTER) && !self.etcds().hung.is_empty() {
            self.etcds_mut().hung.clear();
            self.settle();
        }
        // The steps that replace a member have her terminate each node without a volume.
        if links_to(links::VOLUMES_ARE_DETACHED) || links_to(links::ONE_OF_THREE_MEMBERS_IS_LOST) {
            self.world.attach_nothing.clear();
        }
    }

    /// She knows when she had the data replaced on purpose.
    fn choose_the_data(&self, advised: &mut Vec<Part>) {
        let Some(etcd) = advised.iter().find_map(accepts_data) else {
            return;
        };
        let is_hers = match advised.iter().find_map(time_to_restore) {
            Some(before) => self.restored.get(etcd).is_some_and(|at| before <= *at),
            None => self.has_wanted_data(etcd),
        };
        if is_hers {
            advised.retain(|command| !restores(command));
        } else {
            advised.retain(|command| accepts_data(command).is_none());
        }
    }

    pub(super) fn follow(&mut self, command: &Part) -> Kept {
        self.tell(format!("  {command}"));
        match command {
            Part::Run(shell) => self.run_in_shell(shell),
            Part::Do(Remedy::Recover(command)) => self.recover(&request_of(command)),
            Part::Do(Remedy::Send(request)) => match &**request {
                // She knows that she has not deleted it.
                Request::Backup(event) if event.accept_deletion.is_some() => Ok(()),
                Request::Backup(event) => {
                    self.settle();
                    self.send_to_backup(event)
                }
                Request::Verify(event) => {
                    let request = verify::Request::accept(event, &ClusterSet::All).unwrap();
                    self.verify(&request, verify::Reads::Off)
                }
                Request::Restore(event) => self.restore_by_hand(event),
                Request::Export(_) | Request::Objects(_) => Ok(()),
            },
            _ => Err("she cannot follow that".to_owned()),
        }
    }

    fn run_in_shell(&mut self, shell: &Shell) -> Kept {
        let arguments: Vec<&str> = shell.arguments.iter().map(String::as_str).collect();
        match (shell.tool, &arguments[..]) {
            (Tool::Kops, ["update", "cluster", ..]) => self.update_cluster(),
            (Tool::Aws, [_, "update-auto-scaling-group", _, group, ..]) => {
                let size = Size { min: 1, desired: 1 };
                self.world.make(&AwsCall::Resize {
                    group: (*group).to_owned(),
                    size,
                    max: None,
                });
            }
            (Tool::Aws, [_, "terminate-instances", _, nodes @ ..]) => {
                for node in nodes {
                    self.world.shut_down(&InstanceId::parse(node).unwrap());
                }
            }
            (Tool::Aws, [_, "delete-tags" | "create-tags", _, id, _, listed]) => {
                let snapshot = self
                    .world
                    .aws
                    .snapshots
                    .iter_mut()
                    .find(|one| one.id.as_str() == *id);
                let tags = match snapshot {
                    Some(snapshot) => &mut snapshot.tags,
                    None => &mut self.world.volume(id).tags,
                };
                for tag in serde_json::from_str::<Vec<Value>>(listed).unwrap() {
                    let key = tag["Key"].as_str().unwrap();
                    match tag["Value"].as_str() {
                        Some(value) => tags.insert(key.to_owned(), value.to_owned()),
                        None => tags.remove(key),
                    };
                }
            }
            _ => return Err("she cannot run that".to_owned()),
        }
        Ok(())
    }

    /// Runs `recover`, and follows its refusals.
    pub(super) fn recover(&mut self, request: &recover::Request) -> Kept {
        let mut request = request.clone();
        for _ in 0..MOST_REFUSALS {
            let refusals = match self.world.propose(&request) {
                Proposed::Ready(proposal) => return self.carry_out(&proposal),
                Proposed::Refused(refusals) => refusals,
                Proposed::Ended(_) if request.undo => return Ok(()),
                Proposed::Ended(_) | Proposed::Read(_) => {
                    return self.check_that_aws_shows_no_fault();
                }
            };
            for probe in recover::probes_of_survivors(&self.world.aws) {
                self.world.make(&AwsCall::Delete(probe));
            }
            self.tell(format!("  refused: {}", refusals[0].message.as_str()));
            if request.undo {
                return Ok(());
            }
            self.repair_the_nodes(&refusals[0].message);
            let mut advised = commands(refusals.iter().map(|refusal| &refusal.message));
            self.choose_the_data(&mut advised);
            let Some((last, before)) = advised.split_last() else {
                if refusals[0]
                    .message
                    .contains(links::VOLUMES_ARE_DETACHED.path())
                {
                    return Ok(());
                }
                return Err("`recover` refuses without a way on".to_owned());
            };
            before.iter().try_for_each(|command| self.follow(command))?;
            match last {
                Part::Do(Remedy::Recover(command)) => request = request_of(command),
                Part::Do(Remedy::Again(flags)) => request.again |= flags.0.contains_key("again"),
                _ => return self.follow(last),
            }
            self.settle();
        }
        Err("the refusals of `recover` have a circle".to_owned())
    }

    /// In a random life, the run is sometimes killed, and sometimes she undoes it then.
    fn carry_out(&mut self, proposal: &Proposal) -> Kept {
        let planned = &proposal.response;
        self.note(&planned.warnings);
        for report in &planned.etcd_clusters {
            let (name, point, from) = (
                &report.etcd_cluster,
                report.recovery_point,
                &report.continued_from,
            );
            self.tell(format!(
                "  {} of {name}: {}, {point:?}, {from:?}",
                planned.way, report.change
            ));
        }
        let mut run = self.world.confirm(proposal);
        if self.dice.is_some() && self.one_in(5) {
            let steps = self.below(45);
            run.take_steps(&mut self.world, steps);
            self.tell(format!("  killed after {:?}", run.log.last()));
            if self.one_in(3) {
                return self.recover(&undo());
            }
            let hours = self.below(2);
            return self.wait_hours(hours);
        }
        let response = run.finish(&mut self.world);
        self.tell(format!(
            "  {}: {}",
            response.outcome,
            response.stopped.unwrap_or_default().as_str()
        ));
        // An undo stops before it begins if the old volumes are damaged.
        if response.outcome == Outcome::Stopped && planned.way == recover::Way::Forward {
            return Err("a confirmed recovery stops".to_owned());
        }
        Ok(())
    }

    fn restore_by_hand(&mut self, event: &restore::Event) -> Kept {
        self.world.stop_all_nodes();
        let plan = self.plan(event.clone());
        let plan = plan.map_err(|refusal| format!("`plan` fails: {}", refusal.message.as_str()))?;
        if !plan.refusals.is_empty() {
            self.tell(format!("  refused: {}", plan.refusals[0].message.as_str()));
            let mut advised = commands(plan.refusals.iter().map(|refusal| &refusal.message));
            advised.retain(|command| !matches!(command, Part::Do(Remedy::PlanAgain(_))));
            if advised.is_empty() {
                return Err("`plan` refuses without a way on".to_owned());
            }
            return advised.iter().try_for_each(|command| self.follow(command));
        }
        self.note(&plan.warnings);
        self.apply(&plan);
        for group in &mut self.world.aws.groups {
            group.size = Size { min: 1, desired: 1 };
        }
        Ok(())
    }

    fn note(&mut self, warnings: &[Warning]) {
        for warning in warnings {
            if warning.kind == WarningType::WritesLost {
                self.tell(format!("  warned: {}", warning.message.as_str()));
                self.was_warned = true;
            }
        }
    }
}
