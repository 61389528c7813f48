//! What a run knows of the etcd clusters that it reads. So it notices when one has other data than
//! before.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::findings::ExaminationOutcome;
use super::plan::{Examination, Observed};
use crate::contract::findings::{EtcdId, Findings};
use crate::contract::verify::Spread;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::outcomes::with_outcomes;
use crate::model::point::advice::ways_out;
use crate::model::point::recovery_point::{RecoveryPoint, group};
use crate::model::point::replaced_data::{Replacement, replacements};
use crate::model::raft::set::Set;
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::text;

/// The observed recovery points of these etcd clusters, with everything that is known of them so
/// far.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownPoints(BTreeMap<EtcdClusterId, Vec<RecoveryPoint>>);

impl KnownPoints {
    /// The points of the etcd clusters to which these examinations belong.
    #[must_use]
    pub fn of(observed: &Observed, examinations: &[Examination]) -> Self {
        let read: BTreeSet<&EtcdClusterId> = examinations
            .iter()
            .map(|one| &one.lineage.etcd_cluster)
            .collect();
        if read.is_empty() {
            return Self(BTreeMap::new());
        }
        let ours = observed.snapshots.iter().filter_map(Snapshot::ours);
        Self(group(
            ours.filter(|one| read.contains(&one.lineage.etcd_cluster))
                .collect(),
        ))
    }

    /// Adds what was found in snapshots of one recovery point. Returns the replacements of data
    /// that this shows for the first time. One that only turns out to be earlier or later than it
    /// seemed is not new.
    pub fn learn(
        &mut self,
        examinations: &[Examination],
        outcomes: &[ExaminationOutcome],
        now: Timestamp,
    ) -> Vec<(EtcdClusterId, Replacement)> {
        let Some(etcd_cluster) = examinations.first().map(|one| &one.lineage.etcd_cluster) else {
            return Vec::new();
        };
        let Some(points) = self.0.get_mut(etcd_cluster) else {
            return Vec::new();
        };
        let known = replacements(points);
        for (examination, outcome) in with_outcomes(examinations, outcomes) {
            let ExaminationOutcome::Found { findings, .. } = outcome else {
                continue;
            };
            let mut snapshots = points.iter_mut().flat_map(|point| &mut point.snapshots);
            if let Some(snapshot) = snapshots.find(|snapshot| snapshot.id == examination.snapshot) {
                // EC2's list may lag behind, but a snapshot that was read is complete.
                snapshot.state = SnapshotState::Completed;
                let tag = examination
                    .tag(findings, now)
                    .map(|verified| verified.to_string());
                snapshot.verified = tag.or_else(|| snapshot.verified.take());
            }
        }
        let is_known = |one: &Replacement| {
            known
                .iter()
                .any(|it| it.before == one.before || it.after == one.after)
        };
        let new = replacements(points)
            .into_iter()
            .filter(|one| !is_known(one));
        new.map(|one| (etcd_cluster.clone(), one)).collect()
    }
}

/// The result of the comparison.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Comparison {
    pub spread: Option<Spread>,
    pub best_member: Option<Member>,
    pub warnings: Vec<Warning>,
}

/// Compares the findings of one recovery point. Only restorable members are compared by revision
/// and index. Members of different etcd clusters are not comparable, so nothing is reported for
/// them. Surplus snapshots are left out. If members contradict each other, the best one is that of
/// the set. `examination` is any one of the point.
pub(super) fn compare(
    examination: &Examination,
    found: &[(&Examination, &Findings)],
    set: &Set,
) -> Comparison {
    let found = found
        .iter()
        .filter(|(one, _)| !one.surplus)
        .map(|(one, findings)| (&one.lineage.member, *findings));
    let restorable: Vec<(&Member, &Findings)> = found
        .filter(|(_, findings)| findings.verdict.is_restorable())
        .collect();
    let clusters: BTreeSet<EtcdId> = restorable
        .iter()
        .filter_map(|(_, findings)| findings.cluster_id)
        .collect();
    let spread = if clusters.len() > 1 {
        None
    } else {
        spread(&restorable)
    };
    match set.contradiction() {
        Some(contradiction) => {
            let ways = ways_out(
                &examination.lineage.etcd_cluster,
                examination.slot,
                contradiction,
                false,
            );
            let message = text![
                "the members must not be restored together: {contradiction}. ",
                ways
            ];
            let warning = examination
                .lineage
                .etcd_cluster
                .warning(WarningType::MembersContradict, message);
            Comparison {
                spread,
                best_member: contradiction.agreement.best.clone(),
                warnings: vec![warning],
            }
        }
        None => Comparison {
            spread,
            best_member: best(&restorable).cloned(),
            warnings: Vec::new(),
        },
    }
}

fn spread(found: &[(&Member, &Findings)]) -> Option<Spread> {
    let revisions: Vec<i64> = found
        .iter()
        .filter_map(|(_, findings)| findings.revision)
        .collect();
    let indexes: Vec<u64> = found
        .iter()
        .filter_map(|(_, findings)| findings.wal_last_index)
        .collect();
    let are_several = revisions.len() > 1 && indexes.len() > 1;
    Some(Spread {
        revisions: revisions.iter().max()?.abs_diff(*revisions.iter().min()?),
        indexes: indexes.iter().max()?.abs_diff(*indexes.iter().min()?),
    })
    .filter(|_| are_several)
}

/// The member with the highest revision, because a new etcd is built from the database. In a tie:
/// the highest WAL index, then the better verdict, then the first name.
fn best<'a>(found: &[(&'a Member, &Findings)]) -> Option<&'a Member> {
    let furthest = found.iter().max_by_key(|(member, findings)| {
        (
            findings.revision,
            findings.wal_last_index,
            Reverse(findings.verdict),
            Reverse(*member),
        )
    });
    furthest.map(|(member, _)| *member)
}
