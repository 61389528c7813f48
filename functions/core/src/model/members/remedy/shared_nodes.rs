//! Orders repairs and adds safeguards to them. Each control-plane node runs a member of every etcd
//! cluster, so stopping a node to repair one etcd cluster can break the quorum of another.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Precondition, Text, join};
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::status::Need;
use etcd_backup_contract::text;

use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, InstanceId, Member, Zone};
use crate::model::members::assessment::MembershipHealth;
use crate::model::members::quorum_state::QuorumState;
use crate::model::members::repair::Repair;
use crate::model::point::advice::back_up_and_verify;
use crate::model::store::before_start::check_store_step;

/// The etcd cluster to repair, and the others on the same nodes.
pub(crate) struct SharedNodes<'a> {
    pub(crate) target: &'a MembershipHealth<'a>,
    /// All etcd clusters on the nodes, including `target`.
    pub(super) etcd_clusters: Vec<&'a MembershipHealth<'a>>,
}

/// The effect of stopping a node on an etcd cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NodeStopImpact {
    /// The etcd cluster keeps its quorum, or has none to lose.
    Harmless,
    /// Quorum is lost until the node returns.
    Outage,
    /// Quorum may depend on a member that would not start again.
    PermanentOutage,
}

impl<'a> SharedNodes<'a> {
    /// Collects the etcd clusters that share `target`'s nodes. `known` may include the target
    /// itself and other kops clusters' etcd clusters.
    pub(crate) fn new(
        target: &'a MembershipHealth<'a>,
        known: impl IntoIterator<Item = &'a MembershipHealth<'a>>,
    ) -> Self {
        let EtcdClusterId { cluster, name } = &target.etcd_cluster;
        let mut etcd_clusters = vec![target];
        etcd_clusters.extend(known.into_iter().filter(|other| {
            other.etcd_cluster.cluster == *cluster && other.etcd_cluster.name != *name
        }));
        Self {
            target,
            etcd_clusters,
        }
    }

    /// Returns the manual steps for the target's most urgent problem, or for the repair that must
    /// precede it.
    pub(crate) fn steps(&self) -> Vec<Text> {
        self.steps_for(self.target.repair())
    }

    /// Like [`Self::steps`], for a specific repair of the target.
    pub(crate) fn steps_for(&self, repair: Repair) -> Vec<Text> {
        let (mut steps, first) = self.steps_or_wait(repair);
        let Some(first) = first else {
            return steps;
        };
        let name = &first.etcd_cluster.name;
        if first.needs_recovery() && !first.survivors().is_empty() {
            // Name the etcd cluster that must be recovered first. Otherwise `recover` could send
            // the operator back to the target's repair.
            let recover = Recover {
                etcd_cluster: Some(name.to_string()),
                ..commands::recover(&first.etcd_cluster.cluster)
            };
            steps.push(text!["To plan the recovery of {name}, ", recover]);
        } else {
            let nodes = Self::new(first, self.etcd_clusters.iter().copied());
            steps.extend(nodes.with_safeguards(first.repair()));
        }
        steps
    }

    /// Returns the repair's steps, for a report that covers every etcd cluster. If another etcd
    /// cluster must be repaired first, returns that etcd cluster and, in place of the repair, a
    /// single step that says to repair it first.
    pub(crate) fn steps_or_wait(
        &self,
        repair: Repair,
    ) -> (Vec<Text>, Option<&'a MembershipHealth<'a>>) {
        let Some(first) = self.find_prerequisite(&repair) else {
            return (self.with_store_check(self.with_safeguards(repair)), None);
        };
        let (name, own_name) = (&first.etcd_cluster.name, &self.target.etcd_cluster.name);
        let reason = if loses_quorum(first, &repair) {
            format!("the repair of {own_name} stops a node that {name} needs for quorum")
        } else {
            format!("it shares its nodes with {own_name}")
        };
        let wait = text!["Repair {name} first, because {reason}. Then check the status again"];
        (vec![wait], Some(first))
    }

    /// Returns the steps that protect the other etcd clusters before a manual restore stops the
    /// nodes in `only_zones`, or all nodes.
    pub(crate) fn steps_before_restore(&self, only_zones: Option<&BTreeSet<&Zone>>) -> Vec<Text> {
        let mut steps = Vec::new();
        for other in self.others() {
            let nodes = nodes_in_zones(other, only_zones);
            let (name, node) = (&other.etcd_cluster.name, join(&nodes));
            match stop_impact(other, &nodes) {
                NodeStopImpact::PermanentOutage => steps.push(other.restart_risk_message()),
                NodeStopImpact::Outage if only_zones.is_some() => steps.push(text![
                    "{name} has no quorum without {node}. To keep it available, first repair it as \
                     the status describes"
                ]),
                NodeStopImpact::Outage | NodeStopImpact::Harmless => {}
            }
        }
        steps
    }

    fn others(&self) -> impl Iterator<Item = &'a MembershipHealth<'a>> {
        let all = self.etcd_clusters.iter().copied();
        all.filter(|other| other.etcd_cluster != self.target.etcd_cluster)
    }

    /// Returns the etcd cluster that must be repaired before the target, if any.
    ///
    /// Repairs are ranked: `main` comes first if it is down. Otherwise repairs that preserve every
    /// quorum come first, and `main` wins ties. A repair waits only for a repair that ranks
    /// strictly ahead of it, so no two repairs wait for each other.
    pub(super) fn find_prerequisite(&self, repair: &Repair) -> Option<&'a MembershipHealth<'a>> {
        // If a restore left one of the target's old nodes behind, the target goes first: other
        // repairs run kops, which must stay paused until that node is terminated.
        if repair.stopped_nodes().next().is_none() || self.target.has_stranded_nodes() {
            return None;
        }
        let rank = |members: &MembershipHealth<'_>, repair: &Repair| {
            let breaks_quorum = self
                .etcd_clusters
                .iter()
                .any(|health| loses_quorum(health, repair));
            (
                !is_main_and_down(members),
                breaks_quorum,
                !members.etcd_cluster.is_main(),
            )
        };
        let should_wait_for = |other: &&MembershipHealth<'_>| {
            other.etcd_cluster.is_main()
                || (other.quorum() == QuorumState::Available && loses_quorum(other, repair))
        };
        self.others()
            .filter(|other| other.need().is_some())
            .filter(should_wait_for)
            .find(|other| rank(other, &other.repair()) < rank(self.target, repair))
    }

    /// Returns whether a node that starts would find a volume that was made from a backup.
    pub(crate) fn has_detached_restored_volume(&self) -> bool {
        let mut volumes = self
            .etcd_clusters
            .iter()
            .flat_map(|it| &it.member_list.volumes);
        volumes.any(|(_, volume)| volume.snapshot.is_some() && !volume.is_attached())
    }

    /// Puts the store's check into the first step, if the steps would start nodes on restored
    /// volumes. Abbreviated output shows only that step.
    fn with_store_check(&self, mut steps: Vec<Text>) -> Vec<Text> {
        let starts_nodes = matches!(
            self.target.need(),
            Some(Need::Start | Need::Attach | Need::Rejoin)
        );
        if !starts_nodes || !self.has_detached_restored_volume() {
            return steps;
        }
        let Some(first) = steps.first_mut() else {
            return steps;
        };
        // A replacement assumes that the other members run, but their restore stopped them.
        if self.target.need() == Some(Need::Rejoin) {
            *first = text![
                "Start any restored member's node that is stopped. ",
                &*first
            ];
        }
        if let Some(check) = check_store_step(&self.target.etcd_cluster.cluster, self.target.layout)
        {
            *first = check.what.and(Some(&*first));
        }
        steps
    }

    fn with_safeguards(&self, repair: Repair) -> Vec<Text> {
        // Ask the operator to bring back an absent member only if the repair would break quorum
        // without that member. The absence is not a problem in itself: it happens in every rolling
        // update.
        let at_risk = self
            .etcd_clusters
            .iter()
            .filter(|members| loses_quorum(members, &repair));
        let can_wait = |members: &&&MembershipHealth<'_>| {
            members.etcd_cluster.is_main() || !is_main_and_down(self.target)
        };
        if !self.target.has_stranded_nodes()
            && let Some(steps) = at_risk
                .filter(can_wait)
                .find_map(|members| members.absent_member_steps())
        {
            return steps;
        }
        let mut steps = Vec::new();
        let mut stopped = BTreeSet::new();
        for step in repair.steps {
            if !step.stops.is_subset(&stopped) {
                // Wait for the previously stopped nodes to return only if they may have been
                // serving. A node that was already down, as in a zone outage, is not worth waiting
                // for.
                if self
                    .etcd_clusters
                    .iter()
                    .any(|members| !possibly_serving_on(members, &stopped).is_empty())
                {
                    steps.push(Precondition::PreviousNodeIsBack.into());
                }
                steps.extend(
                    self.etcd_clusters
                        .iter()
                        .filter_map(|members| self.safeguard(members, &step.stops)),
                );
                stopped.extend(step.stops);
            }
            steps.push(step.text);
        }
        steps
    }

    /// Returns the warning or check that one etcd cluster needs before `nodes` are stopped.
    fn safeguard(
        &self,
        members: &MembershipHealth<'_>,
        nodes: &BTreeSet<InstanceId>,
    ) -> Option<Text> {
        let etcd_cluster = &members.etcd_cluster;
        let (name, node) = (&etcd_cluster.name, join(nodes));
        let stops_main_for_another = etcd_cluster.is_main()
            && !self.target.etcd_cluster.is_main()
            && !members
                .members_on_nodes(nodes)
                .is_disjoint(&members.serving());
        match stop_impact(members, nodes) {
            NodeStopImpact::PermanentOutage => Some(text![
                "The member of {name} on {node} would not start again, and {name} may need it for \
                 quorum. If {name} is still running, first save its data ",
                members.etcdctl.save_instructions(name, members.layout)
            ]),
            NodeStopImpact::Outage if etcd_cluster.is_main() => Some(text![
                "Expect {name}, and with it the Kubernetes API, to be unavailable from when {node} \
                 stops until its member runs again"
            ]),
            NodeStopImpact::Outage => Some(text![
                "Expect {name} to be unavailable from when {node} stops until its member runs again"
            ]),
            // Stopping the node looks harmless, but a member may have failed since the last
            // verified point. Only querying etcd would reveal that, so ask the operator to check.
            NodeStopImpact::Harmless if stops_main_for_another => Some(text![
                "Check that {name} can spare {node}, ",
                members.etcdctl.health_instructions(name),
                ". ",
                Precondition::MainWouldLoseQuorum,
                ", and check the status after a new backup. To take one, ",
                back_up_and_verify(etcd_cluster)
            ]),
            NodeStopImpact::Harmless => None,
        }
    }
}

/// Returns whether replacing all nodes would stop members that are needed for quorum and cannot
/// restart.
pub(crate) fn would_not_survive_restart(members: &MembershipHealth<'_>) -> bool {
    members.quorum() == QuorumState::Damaged
        || stop_impact(members, &nodes_in_zones(members, None)) == NodeStopImpact::PermanentOutage
}

fn nodes_in_zones(
    members: &MembershipHealth<'_>,
    only_zones: Option<&BTreeSet<&Zone>>,
) -> BTreeSet<InstanceId> {
    let volumes = members.member_list.volumes.iter();
    volumes
        .filter(|(_, volume)| only_zones.is_none_or(|zones| zones.contains(&volume.zone)))
        .flat_map(|(_, volume)| volume.attached_to.clone())
        .collect()
}

fn is_main_and_down(members: &MembershipHealth<'_>) -> bool {
    members.etcd_cluster.is_main() && members.serving().len() < members.quorum_size()
}

fn possibly_serving_on(
    members: &MembershipHealth<'_>,
    nodes: &BTreeSet<InstanceId>,
) -> BTreeSet<Member> {
    &members.members_on_nodes(nodes) & &members.possibly_serving()
}

/// Returns whether any step of `repair` would break quorum. Nodes stop one at a time, so each step
/// is checked separately.
pub(super) fn loses_quorum(members: &MembershipHealth<'_>, repair: &Repair) -> bool {
    repair
        .steps
        .iter()
        .any(|step| stop_impact(members, &step.stops) != NodeStopImpact::Harmless)
}

fn stop_impact(members: &MembershipHealth<'_>, nodes: &BTreeSet<InstanceId>) -> NodeStopImpact {
    let quorum = members.quorum_size();
    let stopping = possibly_serving_on(members, nodes);
    let remaining = &members.serving() - &stopping;
    if stopping.is_empty() || remaining.len() >= quorum || members.possibly_serving().len() < quorum
    {
        return NodeStopImpact::Harmless;
    }
    let unable_to_start = members.unable_to_start();
    let able_to_start = &members.survivors() - &unable_to_start;
    if stopping.is_disjoint(&unable_to_start) || able_to_start.len() >= quorum {
        NodeStopImpact::Outage
    } else {
        NodeStopImpact::PermanentOutage
    }
}
