//! Compares the findings for the members of one recovery point.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use etcd_backup_contract::findings::{EtcdId, Findings};
use etcd_backup_contract::text;
use etcd_backup_contract::verify::Spread;
use etcd_backup_contract::warning::{Warning, WarningType};

use super::plan::SnapshotInspection;
use crate::model::ec2::ids::Member;
use crate::model::point::advice::{contradiction_remedies, voters_missing_warning};
use crate::model::raft::MemberRank;
use crate::model::raft::startup::StartupAssessment;

/// A member whose snapshot was read.
#[derive(Clone, Copy)]
pub(super) struct InspectedMember<'a> {
    pub member: &'a Member,
    pub findings: &'a Findings,
}

/// The result of comparing a recovery point's members.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct PointComparison {
    pub spread: Option<Spread>,
    pub best_member: Option<Member>,
    pub warnings: Vec<Warning>,
}

/// Compares the findings for one recovery point. Only restorable members are compared by revision
/// and index. If members contradict each other, the best member comes from `set`. `inspection` can
/// be any of the point's inspections.
pub(super) fn compare(
    inspection: &SnapshotInspection,
    inspected: &[InspectedMember<'_>],
    set: &StartupAssessment,
) -> PointComparison {
    let restorable: Vec<InspectedMember<'_>> = inspected
        .iter()
        .copied()
        .filter(|member| member.findings.verdict.is_restorable())
        .collect();
    let spread = spread(&restorable);
    let etcd_cluster = &inspection.member_ref.etcd_cluster;
    let Some(contradiction) = set.contradiction() else {
        let warning = set
            .no_majority()
            .map(|numbers| voters_missing_warning(etcd_cluster, numbers));
        return PointComparison {
            spread,
            best_member: best_member(&restorable).cloned(),
            warnings: Vec::from_iter(warning),
        };
    };

    let remedies = contradiction_remedies(etcd_cluster, inspection.slot, contradiction);
    let message = text![
        "the members must not be restored together: {contradiction}. ",
        remedies
    ];
    PointComparison {
        spread,
        best_member: contradiction.consistent.best.clone(),
        warnings: vec![etcd_cluster.warning(WarningType::MembersContradict, message)],
    }
}

/// Returns the range of the members' revisions and indexes. Returns `None` if there are fewer than
/// two, or if their etcd cluster IDs differ.
fn spread(members: &[InspectedMember<'_>]) -> Option<Spread> {
    let findings = || members.iter().map(|member| member.findings);
    let cluster_ids: BTreeSet<EtcdId> = findings().filter_map(|member| member.cluster_id).collect();
    if cluster_ids.len() > 1 {
        return None;
    }
    let revisions: Vec<i64> = findings().filter_map(|member| member.revision).collect();
    let indexes: Vec<u64> = findings()
        .filter_map(|member| member.wal_last_index)
        .collect();
    if revisions.len() < 2 || indexes.len() < 2 {
        return None;
    }
    Some(Spread {
        revisions: revisions.iter().max()?.abs_diff(*revisions.iter().min()?),
        indexes: indexes.iter().max()?.abs_diff(*indexes.iter().min()?),
    })
}

/// The member with the newest database, because a new etcd is built from the database.
fn best_member<'a>(members: &[InspectedMember<'a>]) -> Option<&'a Member> {
    let most_advanced = members
        .iter()
        .max_by_key(|InspectedMember { member, findings }| MemberRank {
            revision: findings.revision,
            last_index: findings.wal_last_index,
            verdict: Some(Reverse(findings.verdict)),
            applied: findings.consistent_index,
            member: Reverse(member),
        })?;
    Some(most_advanced.member)
}
