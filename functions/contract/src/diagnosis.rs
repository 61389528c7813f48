//! Status labels and headlines for an etcd cluster, shared by all front ends.

use crate::status::{EtcdClusterStatus, FindingKind, Need};

/// An etcd cluster's most urgent problem, if it has any.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Diagnosis {
    /// The most urgent action required.
    pub need: Need,
    /// The cluster-wide cause, if no single member explains the problem.
    pub finding: Option<FindingKind>,
}

impl Diagnosis {
    /// Returns a short label for use in tables.
    #[must_use]
    pub fn label(self) -> &'static str {
        let (label, _) = self.label_and_predicate();
        label
    }

    /// Returns a one-sentence summary that names the etcd cluster.
    #[must_use]
    pub fn headline(self, cluster: &str, etcd_cluster: &str) -> String {
        let (_, predicate) = self.label_and_predicate();
        format!("etcd {etcd_cluster} of {cluster} {predicate}.")
    }

    fn label_and_predicate(self) -> (&'static str, &'static str) {
        if let Some(finding) = self.finding {
            return match finding {
                FindingKind::MissingVoters => ("Voters missing", "is missing voters"),
                FindingKind::NoProgress => ("No writes", "has stopped writing"),
                FindingKind::UnreadVolumes => {
                    ("Volumes unverified", "has new volumes that may be blank")
                }
                FindingKind::CopiesNotRestored => {
                    ("Not restored", "is not restored from its copies")
                }
            };
        }
        match self.need {
            Need::FinishRestore => ("Restore not finished", "has an unfinished restore"),
            Need::Restore => ("Quorum lost", "has lost quorum"),
            Need::Start => ("Nodes stopped", "has members without a running node"),
            Need::Attach => ("Volumes detached", "has detached volumes"),
            Need::Outage => ("No quorum", "has too few working members for quorum"),
            Need::Rejoin => ("Member lost", "has lost a member"),
            Need::Enlarge => ("Volume full", "has a full volume"),
            Need::Compact => ("Database full", "has a full database and rejects writes"),
            Need::Impaired => ("Member impaired", "has an impaired member"),
            Need::Repair => ("Member not working", "has a member that is not working"),
            Need::CorrectStore => ("Unsafe store", "could be wiped by etcd-manager"),
            Need::Mend => ("Backup incomplete", "cannot be backed up completely"),
            Need::Backup => ("No recent backup", "has no recent backup"),
            Need::Verify => ("Not verified recently", "has no recently verified backup"),
            Need::Migrate => ("Old points ignored", "has backups that need migration"),
            Need::Compare => ("Data replaced", "has had its data replaced"),
            Need::Correct => ("Damage found", "has damage in its last verified snapshots"),
            Need::Recount => (
                "Snapshots ignored",
                "has no volumes and no trusted snapshot",
            ),
            Need::Nothing => ("Backed up", "is backed up"),
            Need::Deleted => ("Deleted", "has no volumes and is treated as deleted"),
        }
    }
}

impl From<Need> for Diagnosis {
    fn from(need: Need) -> Self {
        Self {
            need,
            finding: None,
        }
    }
}

impl EtcdClusterStatus {
    /// Returns the etcd cluster's most urgent problem.
    #[must_use]
    pub fn diagnosis(&self) -> Diagnosis {
        Diagnosis {
            need: self.need,
            finding: self.finding,
        }
    }

    /// Returns the diagnosis as one sentence.
    #[must_use]
    pub fn headline(&self) -> String {
        self.diagnosis().headline(&self.cluster, &self.etcd_cluster)
    }
}
