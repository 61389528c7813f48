//! Converts a snapshot's findings into a Raft position and a verdict tag.

use etcd_backup_contract::findings::Findings;
use jiff::Timestamp;

use crate::model::raft::position::{LogEnd, RaftPosition, Voters};
use crate::model::raft::startup::PositionUnknown;
use crate::model::raft::verdict::{Verdict, VerdictTag, early_version};

/// Returns the member's Raft position if its data is restorable, or an error with the verdict.
pub(crate) fn position(findings: &Findings) -> Result<RaftPosition, PositionUnknown> {
    if findings.verdict.is_restorable()
        && let Some(position) = complete_position(findings)
    {
        return Ok(position);
    }
    Err(PositionUnknown::NotRestorable(findings.verdict))
}

/// Builds the position, or returns `None` if a required Raft value was not read.
fn complete_position(findings: &Findings) -> Option<RaftPosition> {
    Some(RaftPosition {
        last: LogEnd {
            term: findings.wal_last_term?,
            index: findings.wal_last_index?,
        },
        term: findings.term?,
        commit: findings.commit?,
        commit_term: findings.commit_term?,
        revision: findings.revision,
        index: findings.consistent_index,
        cluster: findings.cluster_id.map(|id| id.0),
        member: findings.member_id.map(|id| id.0),
        voters: findings
            .voters
            .as_ref()
            .map(|ids| Voters::from_ids(ids.iter().map(|id| id.0))),
        can_start: !findings.unstartable,
    })
}

/// Converts findings into the value of the snapshot's verdict tag.
pub(crate) fn verdict_tag(findings: &Findings, now: Timestamp) -> VerdictTag {
    let position = position(findings).ok();
    let verified = VerdictTag {
        full: findings.full,
        database_full: findings.database_full,
        early_version: findings.etcd_version.as_deref().and_then(early_version),
        layout: findings.layout.filter(|_| position.is_some()),
        position,
        ..VerdictTag::new(findings.verdict, now)
    };
    match &findings.reason {
        Some(reason) if findings.verdict != Verdict::Ok => verified.with_reason(reason),
        _ => verified,
    }
}
