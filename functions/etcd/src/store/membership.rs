//! The members, according to etcd's own list and to raft's.

use crate::bbolt::Db;
use crate::error::{DataError, broken};
use crate::examined::EtcdMember;

/// `raftpb.ConfState` as JSON: the ids of members with a vote, and the ids of learners. Missing
/// lists are empty: `etcdutl migrate` makes a `ConfState` without members.
#[derive(Debug, Clone, PartialEq, Eq, Default, serde::Deserialize)]
pub(crate) struct ConfState {
    #[serde(default)]
    voters: Option<Vec<u64>>,
    #[serde(default)]
    learners: Option<Vec<u64>>,
}

impl ConfState {
    pub(crate) fn voters(&self) -> &[u64] {
        self.voters.as_deref().unwrap_or_default()
    }

    pub(crate) fn learners(&self) -> &[u64] {
        self.learners.as_deref().unwrap_or_default()
    }

    /// Whether it contains a member.
    pub(crate) fn names(&self, member: u64) -> bool {
        self.voters().contains(&member) || self.learners().contains(&member)
    }
}

/// Reads `confState`, or says why it cannot be read.
pub(super) fn conf_state(value: &[u8]) -> Result<ConfState, DataError> {
    json(value)
}

/// The error only names the position. serde's own message would quote the data, and on a damaged
/// page these may be anything.
fn json<T: serde::de::DeserializeOwned>(value: &[u8]) -> Result<T, DataError> {
    serde_json::from_slice(value).map_err(|error| {
        broken(format!(
            "its JSON cannot be read at byte {}",
            error.column()
        ))
    })
}

/// A value in `members`: etcd's `membership.Member`.
#[derive(serde::Deserialize)]
struct Member {
    id: u64,
    #[serde(default)]
    name: String,
    #[serde(default, rename = "peerURLs")]
    peer_urls: Option<Vec<String>>,
    #[serde(default, rename = "isLearner")]
    is_learner: bool,
}

/// Reads the bucket `members`.
pub(super) fn members(db: &Db<'_>) -> Result<Vec<EtcdMember>, DataError> {
    let mut members = Vec::new();
    for (id, value) in by_id(db, "members")? {
        let member: Member =
            json(&value).map_err(|fault| fault.within(&format!("member {id:x}")))?;
        members.push(EtcdMember {
            id: member.id,
            name: member.name,
            peer_urls: member.peer_urls.unwrap_or_default(),
            is_learner: member.is_learner,
        });
    }
    Ok(members)
}

/// Reads the bucket `members_removed`.
pub(super) fn removed(db: &Db<'_>) -> Result<Vec<u64>, DataError> {
    Ok(by_id(db, "members_removed")?
        .into_iter()
        .map(|(id, _)| id)
        .collect())
}

/// The values of a bucket whose keys are ids in hexadecimal. Since 3.6, etcd panics if a key is
/// none (`schema/membership.go`).
fn by_id(db: &Db<'_>, name: &str) -> Result<Vec<(u64, Vec<u8>)>, DataError> {
    let Some(bucket) = db.bucket(name)? else {
        return Ok(Vec::new());
    };
    let mut values = Vec::new();
    for (key, value) in db.entries(&bucket)? {
        let id =
            member_id(&key).ok_or_else(|| broken(format!("an invalid member id in `{name}`")))?;
        values.push((id, value));
    }
    Ok(values)
}

fn member_id(key: &[u8]) -> Option<u64> {
    let digits = std::str::from_utf8(key).ok()?;
    u64::from_str_radix(digits, 16).ok()
}
