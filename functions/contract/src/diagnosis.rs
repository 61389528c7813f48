//! Status labels and headlines for an etcd cluster, shared by all front ends.

use crate::humanize::{agree, etcd_clusters_at_start};
use crate::status::{EtcdClusterStatus, FindingKind, Need};

/// The verbs that change for several etcd clusters.
const IS: &str = "is";
const HAS: &str = "has";
const HAS_HAD: &str = "has had its";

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
        let [label, ..] = self.wording();
        label
    }

    /// Returns a one-sentence summary that names the etcd clusters with this diagnosis.
    #[must_use]
    pub fn headline(self, cluster: &str, etcd_clusters: &[&str]) -> String {
        let (names, predicate) = (
            etcd_clusters_at_start(etcd_clusters),
            self.predicate(etcd_clusters.len()),
        );
        format!("{names} of {cluster} {predicate}.")
    }

    /// Returns what follows the names of this many etcd clusters, such as `have lost quorum`.
    #[must_use]
    pub fn predicate(self, count: usize) -> String {
        let [_, verb, rest] = self.wording();
        let verb = match verb {
            IS => agree(count, IS, "are"),
            HAS => agree(count, HAS, "have"),
            HAS_HAD => agree(count, HAS_HAD, "have had their"),
            other => other,
        };
        format!("{verb} {rest}")
    }

    /// Returns the label, and the verb and the rest of the predicate.
    fn wording(self) -> [&'static str; 3] {
        if let Some(finding) = self.finding {
            return match finding {
                FindingKind::MissingVoters => ["Voters missing", IS, "missing voters"],
                FindingKind::NoProgress => ["No writes", HAS, "stopped writing"],
                FindingKind::NoControlPlane => ["No control plane", HAS, "no control plane"],
                FindingKind::Parked => ["Parked", IS, "parked and backed up"],
                FindingKind::UnreadVolumes => {
                    ["Volumes unverified", HAS, "new volumes that may be blank"]
                }
                FindingKind::CopiesNotRestored => {
                    ["Not restored", IS, "not restored from the copies"]
                }
            };
        }
        match self.need {
            Need::FinishRestore => ["Restore not finished", HAS, "an unfinished restore"],
            Need::Restore => ["Quorum lost", HAS, "lost quorum"],
            Need::Start => ["Nodes stopped", HAS, "members without a running node"],
            Need::Attach => ["Volumes detached", HAS, "detached volumes"],
            Need::Outage => ["No quorum", HAS, "too few working members for quorum"],
            Need::Rejoin => ["Member lost", HAS, "lost a member"],
            Need::Enlarge => ["Volume full", HAS, "a full volume"],
            Need::Compact => [
                "Database full",
                HAS,
                "a full database, which rejects writes",
            ],
            Need::Impaired => ["Member impaired", HAS, "an impaired member"],
            Need::Repair => ["Member not working", HAS, "a member that is not working"],
            Need::CorrectStore => ["Unsafe store", "could", "be wiped by etcd-manager"],
            Need::Mend => ["Backup incomplete", "cannot", "be backed up completely"],
            Need::Backup => ["No recent backup", HAS, "no recent backup"],
            Need::Verify => ["Not verified recently", HAS, "no recently verified backup"],
            Need::Migrate => ["Old points ignored", HAS, "backups that need migration"],
            Need::Compare => ["Data replaced", HAS_HAD, "data replaced"],
            Need::Correct => ["Damage found", HAS, "damage in the last verified snapshots"],
            Need::Recount => [
                "Snapshots ignored",
                HAS,
                "no volumes and no trusted snapshot",
            ],
            Need::Nothing => ["Backed up", IS, "backed up"],
            Need::Deleted => ["Deleted", IS, "without volumes, and treated as deleted"],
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
        self.diagnosis()
            .headline(&self.cluster, &[&self.etcd_cluster])
    }
}

/// Groups the etcd clusters that have the same cluster and diagnosis. The statuses are sorted by
/// need, and then by cluster.
pub fn group_by_diagnosis<'s>(
    statuses: impl IntoIterator<Item = &'s EtcdClusterStatus>,
) -> Vec<Vec<&'s EtcdClusterStatus>> {
    let statuses = Vec::from_iter(statuses);
    let groups = statuses.chunk_by(|left, right| {
        left.cluster == right.cluster && left.diagnosis() == right.diagnosis()
    });
    groups.map(<[_]>::to_vec).collect()
}

/// Returns the headline of one such group.
#[must_use]
pub fn shared_headline(group: &[&EtcdClusterStatus]) -> String {
    let names: Vec<&str> = group.iter().map(|it| it.etcd_cluster.as_str()).collect();
    group[0].diagnosis().headline(&group[0].cluster, &names)
}
