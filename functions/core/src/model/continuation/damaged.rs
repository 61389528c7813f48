//! When a member that still has its volume may count as lost.
//!
//! An etcd with a damaged database can run for a long time, and can have acknowledged writes that
//! the survivor lacks. Its log shows both.

use std::collections::BTreeMap;

use etcd_backup_contract::findings::Findings;

use crate::model::ec2::ids::Member;
use crate::model::raft::LogEnd;

/// Why it is not proven that the survivors have every write.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Doubt {
    #[error(
        "the log of member {0} cannot be read completely, so it may have writes that no survivor \
         has"
    )]
    Unreadable(Member),
    #[error(
        "the log of member {member} is ahead of every survivor's: it reaches entry {} of term {}, \
         while theirs reach only entry {} of term {}", own.index, own.term, survivors.index, survivors.term
    )]
    Ahead {
        member: Member,
        own: LogEnd,
        survivors: LogEnd,
    },
}

/// Where the log ends, whatever the verdict is. `None` also if it has lost entries that the
/// member has applied.
pub(crate) fn log_end(found: &Findings) -> Option<LogEnd> {
    let end = LogEnd {
        term: found.wal_last_term?,
        index: found.wal_last_index?,
    };
    match found.consistent_index.max(found.commit) {
        Some(known) if known > end.index => None,
        _ => Some(end),
    }
}

/// Checks that no log ends after the longest of the survivors'. An entry counts even if its member
/// does not know it to be committed: the leader tells the client before it tells its followers.
pub(crate) fn check_none_is_ahead(
    logs: &BTreeMap<&Member, Option<LogEnd>>,
    is_survivor: impl Fn(&Member) -> bool,
) -> Result<(), Doubt> {
    let of_survivors = logs.iter().filter(|(member, _)| is_survivor(member));
    let longest = of_survivors.filter_map(|(_, end)| *end).max();
    for (&member, end) in logs {
        let Some(own) = *end else {
            return Err(Doubt::Unreadable(member.clone()));
        };
        if let Some(survivors) = longest
            && own > survivors
        {
            return Err(Doubt::Ahead {
                member: member.clone(),
                own,
                survivors,
            });
        }
    }
    Ok(())
}
