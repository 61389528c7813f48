//! Inspects one data directory: its database, its WAL and their consistency.

use etcd_backup_contract::findings::{EtcdId, Findings};

use crate::bbolt::BoltDb;
use crate::blocks::BlockSourceError;
use crate::error::DataError;
use crate::files::{FileSystem, ReadOnlyFile};
use crate::inspection::{InspectionDepth, VolumeInspection};
use crate::log::{self, RaftFiles};
use crate::problems::VolumeProblems;
use crate::store::{self, ConfState, DbMetadata};
use crate::version::{EtcdVersion, V3_7};
use crate::wal::WalReplay;
use crate::{etcd_2, runtime_checks, startup};

/// The result of inspecting one data directory: its problems, and whatever could be read.
#[derive(Default)]
pub(super) struct DataDirInspection {
    pub(super) problems: VolumeProblems,
    path: Option<String>,
    /// The size of the database's file.
    db_bytes: Option<u64>,
    store: Option<DbMetadata>,
    /// The etcd version, if this is an etcd 2 directory, which has no database.
    etcd_2_version: Option<EtcdVersion>,
    replay: Option<WalReplay>,
}

impl DataDirInspection {
    /// Creates the result for a data directory that is missing, or unreachable because of
    /// `problems`.
    pub(super) fn not_found(problems: VolumeProblems) -> Self {
        Self {
            problems,
            ..Self::default()
        }
    }

    /// Inspects the data directory at `path`. `volume_bytes` bounds the size of its WAL.
    pub(super) fn inspect(
        files: &dyn FileSystem,
        path: &str,
        depth: InspectionDepth,
        volume_bytes: u64,
    ) -> Result<Self, BlockSourceError> {
        let mut directory = Self {
            path: Some(path.to_owned()),
            ..Self::default()
        };
        // Prefetch the WAL while the database is read page by page.
        log::prefetch(files, path, depth);
        let db_path = format!("{path}/member/snap/db");
        let db = files.open(&db_path);
        let log = RaftFiles::list(files, path, depth, volume_bytes);
        if let (Err(DataError::Missing(_)), Ok(log)) = (&db, &log)
            && let Some(version) = etcd_2::detect_version(log)?
        {
            directory.etcd_2_version = Some(version);
            directory.replay = startup::check_legacy(log, version, None, &mut directory.problems)?;
            return Ok(directory);
        }
        if let Some(db) = directory.problems.ok_or_record(db)? {
            directory.read_db(db.as_ref(), &db_path, depth)?;
        }
        if let Some(store) = &directory.store
            && let Some(unknown) = &store.unknown_version
        {
            // Skip the startup checks, because their rules hold only for known etcd versions.
            directory.problems.add_unsupported(unknown);
            return Ok(directory);
        }
        if let Some(log) = directory.problems.ok_or_record(log)? {
            directory.check_startup(&log)?;
        }
        Ok(directory)
    }

    /// Reads the size and metadata of the database at `path`.
    fn read_db(
        &mut self,
        file: &dyn ReadOnlyFile,
        path: &str,
        depth: InspectionDepth,
    ) -> Result<(), BlockSourceError> {
        let problems = &mut self.problems;
        let add_context = |error: DataError| error.with_context(&format!("/{path}"));

        self.db_bytes = Some(file.size());

        let Some(db) = problems.ok_or_record(BoltDb::open(file).map_err(add_context))? else {
            return Ok(());
        };
        if let Some(defect) = &db.meta_defect {
            problems.add_degraded(format!(
                "/{path}: {defect}; the other meta page is used, which may be one transaction \
                 older"
            ));
        }

        let Some(store) = problems.ok_or_record(store::read(&db).map_err(add_context))? else {
            return Ok(());
        };
        if let Some(defect) = conf_state_problem(&store) {
            problems.add_degraded(format!("/{path}: {defect}"));
        }
        if depth == InspectionDepth::Deep && store.unknown_version.is_none() {
            problems.ok_or_record(store::check_all_pages(&db).map_err(add_context))?;
        }
        self.store = Some(store);
        Ok(())
    }

    /// Replays the WAL and checks whether etcd would start and serve requests.
    fn check_startup(&mut self, log: &RaftFiles<'_>) -> Result<(), BlockSourceError> {
        self.replay = startup::check(log, self.store.as_ref(), &mut self.problems)?;
        let Some(store) = &self.store else {
            return Ok(());
        };
        if let Some(half_replaced) = self
            .problems
            .ok_or_record(log.detect_interrupted_install(store))?
            .flatten()
        {
            self.problems.add_corrupt(half_replaced);
        }
        if let Some(replay) = &self.replay
            && let Some(identity) = replay.identity
        {
            runtime_checks::check(store, identity.member, &mut self.problems);
        }
        Ok(())
    }

    /// Returns the highest Raft index in the WAL or the database.
    pub(super) fn last_index(&self) -> u64 {
        let in_log = self.replay.as_ref().map_or(0, |replay| replay.last.index);
        let in_db = self
            .store
            .as_ref()
            .map_or(0, |store| store.consistent_index);
        in_log.max(in_db)
    }

    /// Converts this into the result for the whole volume, with this as its active data directory.
    pub(super) fn into_volume(self) -> VolumeInspection {
        let (verdict, reason) = self.problems.into_verdict();
        let replay = self.replay.as_ref();
        let identity = replay.and_then(|replay| replay.identity);
        let etcd_version = match &self.store {
            Some(store) => store.etcd_version.clone(),
            None => self.etcd_2_version.map(|version| version.to_string()),
        };
        // If the database version is unknown, none of its other fields were read.
        let store = self
            .store
            .as_ref()
            .filter(|store| store.unknown_version.is_none());
        let term = match replay {
            Some(replay) => Some(replay.state.term),
            // Without a readable WAL, use the term of the last entry in the database (stored since
            // 3.5).
            None => store.and_then(|store| store.term),
        };
        let voters = match (store, replay, identity) {
            (Some(store), Some(replay), Some(identity)) => voters(store, replay, identity.member),
            _ => None,
        };
        let has_learner = store
            .zip(identity)
            .is_some_and(|(store, identity)| has_learner(store, identity.member));
        let findings = Findings {
            has_learner,
            verdict,
            reason,
            etcd_version,
            version_to_start: None,
            cluster_id: identity.map(|identity| EtcdId(identity.cluster)),
            member_id: identity.map(|identity| EtcdId(identity.member)),
            revision: store.map(|store| store.revision),
            consistent_index: store.map(|store| store.consistent_index),
            wal_last_index: replay.map(|replay| replay.last.index),
            wal_last_term: replay.map(|replay| replay.last.term),
            term,
            commit: replay.map(|replay| replay.state.commit),
            commit_term: replay.map(|replay| replay.state.commit_term),
            db_bytes: self.db_bytes,
            layout: None,
            full: false,
            database_full: store.is_some_and(DbMetadata::is_out_of_space),
            unstartable: false,
            quarantined: false,
            has_alarm: store.is_some_and(|store| !store.alarms.is_empty()),
            snapshot_index: replay.map_or(0, |replay| replay.start.index),
            voters: voters.map(|ids| ids.into_iter().map(EtcdId).collect()),
        };
        let members = store.map(|store| store.members.clone()).unwrap_or_default();
        VolumeInspection {
            findings,
            members,
            data_dir: self.path,
        }
    }
}

/// Returns the voting members, taken from a member list that includes `member`.
///
/// The database has two such lists, and either can be wrong. `confState` (since 3.5) is Raft's
/// list, but it still holds the old cluster's members after `etcdutl snapshot restore`. The
/// `members` bucket is rebuilt by that command, but can contain removed members
/// (etcd-io/etcd#20967). `confState` is therefore preferred if it includes this member. Since 3.7,
/// `members` is always used, because etcd rebuilds `confState` from it at startup.
///
/// A restore with etcd 3.4.16 leaves the old cluster's members in `members`, and there is no
/// `confState`. Only the Raft files show that those members have no vote.
pub(super) fn voters(store: &DbMetadata, replay: &WalReplay, member: u64) -> Option<Vec<u64>> {
    if let Some(raft) = current_conf_state(store, member) {
        return Some(raft.voters().to_vec());
    }
    let voters: Vec<u64> = store
        .members
        .iter()
        .filter(|listed| !listed.is_learner)
        .map(|listed| listed.id)
        .filter(|id| !is_before_3_7(store) || replay.may_have_member(*id))
        .collect();
    if voters.contains(&member) {
        Some(voters)
    } else {
        None
    }
}

/// Returns `confState` if it is the list to believe. See [`voters`].
fn current_conf_state(store: &DbMetadata, member: u64) -> Option<&ConfState> {
    let raft = store.conf_state.as_ref()?.as_ref().ok()?;
    (is_before_3_7(store) && raft.voters().contains(&member)).then_some(raft)
}

fn has_learner(store: &DbMetadata, member: u64) -> bool {
    match current_conf_state(store, member) {
        Some(raft) => !raft.learners().is_empty(),
        None => store.members.iter().any(|listed| listed.is_learner),
    }
}

/// Describes why `confState` is unreadable, if that affects this version. etcd up to 3.5 never
/// reads it, but 3.6.0 to 3.6.4 panic if it is invalid (`UnsafeConfStateFromBackend`).
fn conf_state_problem(store: &DbMetadata) -> Option<String> {
    match &store.conf_state {
        Some(Err(reason)) if is_before_3_7(store) => Some(format!(
            "confState in `meta`: {reason}; etcd 3.6 before 3.6.5 would not accept it"
        )),
        _ => None,
    }
}

/// Returns whether the database predates etcd 3.7. A database without a version counts as older.
fn is_before_3_7(store: &DbMetadata) -> bool {
    store.version.is_none_or(|version| version < V3_7)
}
