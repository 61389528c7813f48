//! Diagnoses a kops cluster across its etcd clusters, and chooses the remedies that lose the least
//! data. `status`, `plan`, `recover` and `backup` differ only in the evidence that they pass in.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::diagnosis::Diagnosis;
use etcd_backup_contract::humanize::etcd_clusters_at_start;
use etcd_backup_contract::restore::EtcdState;
use etcd_backup_contract::status::{FindingKind, Need};
use etcd_backup_contract::text;

use super::assessment::MembershipHealth;
use super::remedy::shared_nodes::SharedNodes;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::point::symptom::MemberSymptom;

/// Whether an etcd cluster is expected to be running.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lifecycle {
    Running,
    /// A restore, a recovery or an undo is unfinished.
    Restoring,
    Deleted,
}

/// The kinds of remedy, in order of how much data they lose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Treatment {
    /// Start, repair or replace members, which loses nothing.
    Repair,
    /// Rebuild etcd from its survivors, which loses only the writes that they lack.
    Rebuild,
    /// Restore a recovery point, which loses all later writes.
    Restore,
}

impl MembershipHealth<'_> {
    /// Returns the remedy that loses the least data, or `None` if no member has a known fault.
    pub(crate) fn treatment(&self) -> Option<Treatment> {
        if !self.needs_recovery() {
            return self.need().map(|_| Treatment::Repair);
        }
        if self.survivors().is_empty() {
            Some(Treatment::Restore)
        } else {
            Some(Treatment::Rebuild)
        }
    }
}

/// One etcd cluster's part of the diagnosis.
pub(crate) struct EtcdClusterDiagnosis<'a> {
    pub health: &'a MembershipHealth<'a>,
    /// The most urgent action, or `None` if no member has a known fault.
    pub need: Option<Need>,
    /// `None` unless the etcd cluster should be running and has a fault.
    pub treatment: Option<Treatment>,
    /// The steps of this etcd cluster's repair.
    pub repair: Vec<Text>,
    /// The etcd cluster to repair first, because this repair stops a node.
    pub prerequisite: Option<&'a MembershipHealth<'a>>,
    /// The advice to wait for a more urgent etcd cluster, which takes the place of the repair.
    pub wait: Option<Text>,
    pub nodes: SharedNodes<'a>,
}

/// Diagnoses these etcd clusters, in the same order. Only those of one kops cluster affect each
/// other.
pub(crate) fn diagnose<'a>(
    evidence: impl IntoIterator<Item = (&'a MembershipHealth<'a>, Lifecycle)>,
) -> Vec<EtcdClusterDiagnosis<'a>> {
    let evidence = Vec::from_iter(evidence);
    let mut all = Vec::new();
    for &(health, lifecycle) in &evidence {
        let nodes = SharedNodes::new(health, evidence.iter().map(|(other, _)| *other));
        all.push(EtcdClusterDiagnosis::new(nodes, lifecycle));
    }
    for index in 0..all.len() {
        if let Some(advice) = all[index].keep_nodes_stopped(&all) {
            all[index].wait = Some(advice);
            all[index].prerequisite = None;
        }
    }
    for index in 0..all.len() {
        if let Some(first) = all[index].find_blocking_outage(&all) {
            all[index].wait = Some(first.wait_advice());
        } else if let Some(first) = all[index].find_stranded_node(&all) {
            if matches!(first.need, Some(Need::Start | Need::Rejoin)) {
                let steps = first.repair.clone();
                all[index].repair = steps;
            } else {
                all[index].wait = Some(first.wait_advice());
            }
        }
    }
    all
}

impl<'a> EtcdClusterDiagnosis<'a> {
    fn new(nodes: SharedNodes<'a>, lifecycle: Lifecycle) -> Self {
        let health = nodes.target;
        let (need, treatment) = match lifecycle {
            Lifecycle::Running => (health.need(), health.treatment()),
            Lifecycle::Restoring => (Some(Need::FinishRestore), None),
            Lifecycle::Deleted => (Some(Need::Deleted), None),
        };
        let (steps, prerequisite) = match treatment {
            Some(_) => nodes.steps_or_wait(health.repair()),
            None => (Vec::new(), None),
        };
        Self {
            health,
            need,
            treatment,
            repair: nodes.with_replacement_offer(steps),
            prerequisite,
            wait: None,
            nodes,
        }
    }

    /// Returns whether too few members have intact data for a quorum.
    pub(crate) fn is_lost(&self) -> bool {
        matches!(
            self.treatment,
            Some(Treatment::Rebuild | Treatment::Restore)
        )
    }

    /// Returns the cluster-wide cause of an outage, if no single member explains it.
    pub(crate) fn finding(&self) -> Option<FindingKind> {
        let is_down = matches!(self.need, Some(Need::Restore | Need::Outage));
        self.health.finding_kind().filter(|_| is_down)
    }

    pub(crate) fn state(&self) -> EtcdState {
        match self.need {
            Some(need) => EtcdState::Diagnosed(Diagnosis {
                need,
                finding: self.finding(),
            }),
            None => EtcdState::NoFailedMember,
        }
    }

    pub(crate) fn headline(&self) -> String {
        let EtcdClusterId { cluster, name } = &self.health.etcd_cluster;
        let (name, predicate) = (etcd_clusters_at_start([name]), self.state().predicate(1));
        format!("{name} of {cluster} {predicate}.")
    }

    /// Returns the repair with everything that must precede it, for a response that covers only
    /// this etcd cluster.
    pub(crate) fn standalone_steps(&self) -> Vec<Text> {
        self.wait
            .iter()
            .cloned()
            .chain(self.nodes.steps())
            .collect()
    }

    /// Returns the members whose snapshots show a fault. Stalled members have their own metric.
    pub(crate) fn faulty_members(&self) -> BTreeSet<&'a Member> {
        self.health
            .faults()
            .filter(|fault| !matches!(fault.symptom, None | Some(MemberSymptom::Stalled { .. })))
            .map(|fault| &fault.member)
            .collect()
    }

    /// Returns all etcd clusters on the same nodes, most urgent first.
    fn siblings<'d>(&self, all: &'d [Self]) -> Vec<&'d Self> {
        let cluster = &self.health.etcd_cluster.cluster;
        let mut siblings: Vec<&Self> = all
            .iter()
            .filter(|other| other.health.etcd_cluster.cluster == *cluster)
            .collect();
        siblings.sort_by_key(|other| {
            (
                other.need.unwrap_or(Need::Nothing),
                !other.health.etcd_cluster.is_main(),
            )
        });
        siblings
    }

    fn awaits_restore(&self) -> bool {
        matches!(self.need, Some(Need::FinishRestore | Need::Restore))
    }

    fn keep_nodes_stopped(&self, all: &[Self]) -> Option<Text> {
        if !matches!(self.need, Some(Need::Start | Need::Attach)) {
            return None;
        }
        let first = self
            .siblings(all)
            .into_iter()
            .find(|other| other.awaits_restore())?;
        let id = &first.health.etcd_cluster;
        if first.need == Some(Need::FinishRestore) {
            // Its second stage needs running nodes.
            return Some(text![
                "Do not start any node until the steps for {id} say so"
            ]);
        }
        Some(text!["Do not start any node until {id} is restored"])
    }

    /// Returns whether the repair runs kops, which creates blank volumes for all etcd clusters.
    fn runs_kops(&self) -> bool {
        matches!(self.need, Some(Need::Rejoin | Need::Enlarge | Need::Repair))
    }

    fn find_blocking_outage<'d>(&self, all: &'d [Self]) -> Option<&'d Self> {
        if !self.runs_kops() {
            return None;
        }
        self.siblings(all).into_iter().find(|other| {
            other.need.is_some_and(|need| need <= Need::Outage) && other.prerequisite.is_none()
        })
    }

    /// Returns the etcd cluster whose restore left an old node in an excluded zone. That node must
    /// go before kops runs or another node starts.
    fn find_stranded_node<'d>(&self, all: &'d [Self]) -> Option<&'d Self> {
        if !self.runs_kops() && self.need != Some(Need::Start) {
            return None;
        }
        // Each etcd cluster must remove that node's member itself.
        if self.health.has_stranded_nodes() && matches!(self.need, Some(Need::Start | Need::Rejoin))
        {
            return None;
        }
        let siblings = self.siblings(all);
        if siblings.iter().any(|other| other.awaits_restore()) {
            return None;
        }
        siblings
            .into_iter()
            .find(|other| other.treatment.is_some() && other.health.has_stranded_nodes())
    }

    fn wait_advice(&self) -> Text {
        let etcd_cluster = &self.health.etcd_cluster;
        match self.need {
            Some(Need::Start) => text!["Do nothing until the nodes of {etcd_cluster} are running"],
            Some(Need::Attach) => {
                text!["Do nothing until the volumes of {etcd_cluster} are attached"]
            }
            Some(Need::Outage) => text!["Do nothing until {etcd_cluster} has quorum again"],
            _ => text!["Do nothing until {etcd_cluster} is restored"],
        }
    }
}
