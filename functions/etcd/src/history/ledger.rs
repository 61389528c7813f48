//! Reads what a replay needs from a database besides its versions.

use std::collections::BTreeSet;

use super::stored::StoredDatabase;
use crate::bbolt::Db;
use crate::error::{DataError, broken};
use crate::files::File;
use crate::store::{self, Alarm};

/// The most leases. Kubernetes shares one among the events of a minute.
pub(super) const MOST_LEASES: usize = 1 << 20;

/// etcd's own records in a database.
pub(super) struct Ledger {
    /// The last entry of the log that the database says it has applied.
    pub(super) index: u64,
    pub(super) leases: BTreeSet<i64>,
    /// Only those that refuse requests.
    pub(super) alarms: BTreeSet<Alarm>,
    pub(super) has_authentication: bool,
    /// The ids of its members, and of those that were removed.
    pub(super) members: BTreeSet<u64>,
}

impl Ledger {
    pub(super) fn of(stored: &StoredDatabase) -> Result<Self, DataError> {
        stored.with_db(|db| {
            let store = store::read_known(db)?;
            let mut alarms = BTreeSet::from_iter(store.alarms);
            alarms.retain(|alarm| !matches!(alarm, Alarm::Other(_)));
            let mut members = BTreeSet::from_iter(store.removed);
            members.extend(store.members.iter().map(|member| member.id));
            Ok(Self {
                index: store.consistent_index,
                leases: leases(db)?,
                alarms,
                has_authentication: has_authentication(db)?,
                members,
            })
        })
    }
}

/// The raft index up to which a database has applied the log. It reads only a few pages.
pub fn consistent_index(db: &dyn File) -> Result<u64, DataError> {
    Ok(store::read_known(&Db::open(db)?)?.consistent_index)
}

/// Each key in the bucket `lease` is an id (`schema/lease.go`).
fn leases(db: &Db<'_>) -> Result<BTreeSet<i64>, DataError> {
    let mut leases = BTreeSet::new();
    let Some(bucket) = db.bucket("lease")? else {
        return Ok(leases);
    };
    db.each(&bucket, |key, _, _| {
        let id = key
            .try_into()
            .map_err(|_| broken("an invalid key in `lease`"))?;
        leases.insert(i64::from_be_bytes(id));
        if leases.len() > MOST_LEASES {
            return Err(DataError::Unsupported(format!(
                "more than {MOST_LEASES} leases"
            )));
        }
        Ok(())
    })?;
    Ok(leases)
}

/// As in etcd's `schema/auth.go`.
fn has_authentication(db: &Db<'_>) -> Result<bool, DataError> {
    let Some(bucket) = db.bucket("auth")? else {
        return Ok(false);
    };
    Ok(db
        .get(&bucket, "authEnabled")?
        .is_some_and(|value| value == [1]))
}
