//! Interprets advice as the simulated operator, who skips a command only if its precondition does
//! not hold.

use etcd_backup_contract::advice::{Part, Precondition, Remedy, Request, Span, Text, Tool};
use etcd_backup_contract::links::{self, DocLink};
use jiff::Timestamp;

use super::ClusterLifecycle;
use super::shell::node_to_terminate;

/// Returns whether the part is a command to run. Replanning is excluded, because the simulated
/// operator does that anyway.
pub(super) fn is_command(part: &Part) -> bool {
    matches!(part, Part::Do(_) | Part::Run(_)) && !matches!(part, Part::Do(Remedy::PlanAgain(_)))
}

fn is_restore_command(part: &Part) -> bool {
    match part {
        Part::Do(Remedy::Recover(_) | Remedy::Again(_)) => true,
        Part::Do(Remedy::Send(request)) => matches!(**request, Request::Restore(_)),
        _ => false,
    }
}

/// The etcd cluster whose new data this command accepts.
fn accepted_etcd_cluster(part: &Part) -> Option<&str> {
    if let Part::Do(Remedy::Send(request)) = part
        && let Request::Backup(event) = &**request
        && event.accept_data.is_some()
    {
        return event.etcd_cluster.as_deref();
    }
    None
}

fn restore_time(part: &Part) -> Option<Timestamp> {
    match part {
        Part::Do(Remedy::Recover(command)) => command.time(),
        Part::Do(Remedy::Send(request)) if let Request::Restore(event) = &**request => {
            event.recovery_point.as_ref()?.parse().ok()
        }
        _ => None,
    }
}

impl ClusterLifecycle {
    /// Runs all commands except recoveries and restores, and returns the one of those to follow.
    pub(super) fn execute_steps(
        &mut self,
        default_etcd: &str,
        advice: &Text,
    ) -> Result<Option<Part>, String> {
        let mut etcd = self.etcdctl_target(advice).unwrap_or(default_etcd);
        let spans = advice.spans();
        let steps: Vec<&[Span<'_>]> = spans.split(Span::ends_step).collect();
        let mut restore_commands = Vec::new();
        let mut accepts_data = false;
        let mut skip_to_last = false;
        for (index, step) in steps.iter().enumerate() {
            if skip_to_last && index + 1 < steps.len() {
                continue;
            }
            let step_text: String = step.iter().map(|span| span.as_str()).collect();
            etcd = self.etcdctl_target(&step_text).unwrap_or(etcd);
            let mut stops_here = false;
            let mut applies = true;
            let mut checks_ids = false;
            for span in *step {
                match *span {
                    Span::Link(link) => self.repair_nodes(link),
                    Span::Precondition(precondition) => {
                        if precondition == Precondition::PreviousNodeIsBack {
                            self.settle();
                        }
                        applies = self.precondition_holds(
                            precondition,
                            etcd,
                            advice,
                            &steps[index..].concat(),
                        );
                        // Accepting the data is the alternative to any restore.
                        accepts_data |=
                            applies && precondition == Precondition::DataReplacedOnPurpose;
                        stops_here = applies && precondition == Precondition::MainWouldLoseQuorum;
                        self.log(format!("  {precondition:?}: {applies}"));
                        checks_ids = precondition == Precondition::OldIdIsListed;
                        skip_to_last |= !applies
                            && matches!(
                                precondition,
                                Precondition::MajorityIsHealthy | Precondition::OthersAreHealthy
                            );
                    }
                    Span::Part { part, .. } if applies && is_command(part) => match part {
                        Part::Run(command) if command.tool == Tool::Etcdctl => {
                            let is_excluded = checks_ids
                                && self
                                    .member_to_remove(command)
                                    .is_some_and(|member| self.old_id(etcd, member).is_none());
                            if !is_excluded {
                                self.run_etcdctl(etcd, command)?;
                            }
                        }
                        Part::Do(Remedy::Recover(command))
                            if let Some(member) = &command.replace_member =>
                        {
                            if self.uses_replace_member {
                                return self.replace_member(etcd, member);
                            }
                        }
                        _ if is_restore_command(part) => restore_commands.push(part.clone()),
                        _ => self.follow(part)?,
                    },
                    _ => {}
                }
            }
            if stops_here {
                break;
            }
        }
        if accepts_data {
            return Ok(None);
        }
        Ok(self.choose_restore(restore_commands))
    }

    /// Among commands that each name a time, chooses the earliest data, unless that was replaced on
    /// purpose. Otherwise the last command is the recommended one.
    fn choose_restore(&self, mut commands: Vec<Part>) -> Option<Part> {
        if commands.iter().any(|it| restore_time(it).is_none()) {
            return commands.pop();
        }
        commands.sort_by_key(restore_time);
        if let Some(Part::Do(Remedy::Recover(earliest))) = commands.first()
            && let Some(names) = &earliest.etcd_cluster
            && let Some(restored) = names.split(',').find_map(|name| self.restored.get(name))
            && earliest.time() <= Some(*restored)
        {
            return commands.pop();
        }
        commands.into_iter().next()
    }

    /// Returns the first etcd cluster that the advice sets up `etcdctl` for.
    fn etcdctl_target(&self, advice: &str) -> Option<&'static str> {
        let (_, rest) = advice.split_once("etcdctl for ")?;
        self.etcd_clusters
            .iter()
            .copied()
            .find(|etcd| rest.starts_with(etcd))
    }

    fn precondition_holds(
        &self,
        precondition: Precondition,
        etcd: &str,
        advice: &Text,
        remaining: &[Span<'_>],
    ) -> bool {
        let works = self.has_quorum(etcd) && self.has_expected_data(etcd);
        let to_replace: Vec<&str> = advice
            .parts()
            .filter_map(|part| match part {
                Part::Run(command) => self.member_to_remove(command),
                _ => None,
            })
            .collect();
        match precondition {
            Precondition::ClusterWorks => works,
            Precondition::ClusterIsLost => !works,
            Precondition::StillNoQuorum => !self.has_quorum(etcd),
            // Without quorum, etcd lists no members.
            Precondition::OldIdIsListed => self.has_quorum(etcd),
            Precondition::MajorityIsHealthy => {
                self.has_quorum(etcd)
                    && !to_replace
                        .iter()
                        .any(|member| self.is_member_working(etcd, member))
            }
            Precondition::OthersAreHealthy => {
                let mut members = self.sim.members.iter();
                members.all(|member| {
                    self.is_member_working(etcd, member) != to_replace.contains(member)
                })
            }
            Precondition::DataReplacedOnPurpose => self.was_replacement_intended(advice),
            Precondition::DataReplacedByMistake => !self.was_replacement_intended(advice),
            Precondition::DeletedOnPurpose | Precondition::RestoreWasJoint => false,
            Precondition::PreviousNodeIsBack => true,
            Precondition::MainWouldLoseQuorum => {
                let next_node = remaining.iter().find_map(|span| match span {
                    Span::Part {
                        part: Part::Run(command),
                        ..
                    } => node_to_terminate(command),
                    _ => None,
                });
                !self.has_quorum_without("main", next_node.as_slice())
            }
        }
    }

    /// Returns whether the operator replaced the data intentionally.
    fn was_replacement_intended(&self, advice: &Text) -> bool {
        let etcd = advice.parts().find_map(accepted_etcd_cluster).unwrap();
        match advice.parts().filter_map(restore_time).min() {
            Some(before) => self.restored.get(etcd).is_some_and(|at| before <= *at),
            None => self.has_expected_data(etcd),
        }
    }

    /// Repairs the node faults that this documentation link would lead the operator to find.
    fn repair_nodes(&mut self, link: DocLink) {
        if link == links::ETCDCTL_ON_NODE {
            self.etcds_mut().hung.clear();
        }
        // The member replacement steps tell the operator to terminate each node without a volume.
        if link == links::DETACHED_VOLUMES || link == links::ONE_MEMBER_LOST {
            self.sim.fail_to_attach.clear();
            let volumes = &self.sim.aws.volumes;
            let has_volume = |node: &_| {
                volumes
                    .iter()
                    .any(|volume| volume.attached_to.contains(node))
            };
            self.sim.stopped.retain(has_volume);
        }
    }
}
