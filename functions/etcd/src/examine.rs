//! Reads a volume and judges it.

use std::sync::Arc;

use etcd_backup_core::contract::findings::{EtcdId, Findings};
use etcd_backup_core::contract::point::Verdict;

use crate::bbolt::Db;
use crate::blocks::{Blocks, Unreadable};
use crate::examined::{Depth, ExaminedVolume};
use crate::fault::Fault;
use crate::files::{self, Files};
use crate::log::{self, Log};
use crate::problems::Problems;
use crate::store::{self, Store};
use crate::version::V3_7;
use crate::wal::Replay;
use crate::{after_start, data_dir, pki, room, start, state};

/// This also applies to the volume of a new cluster whose etcd has not started yet.
const NO_DATA_DIRECTORY: &str = "no etcd data directory: neither data/<token>/member nor \
                                 var/etcd/data*/member; has etcd ever started on this volume?";

/// Reads the volume and says whether an etcd is structurally restorable from it.
///
/// Only a failure of the source is an error. Everything that is on the disk leads to a verdict.
pub fn examine(blocks: Arc<dyn Blocks>, depth: Depth) -> Result<Findings, Unreadable> {
    match mount_and_examine(blocks, depth)? {
        (examined, Some(files)) => judge_volume(examined, files.as_ref()),
        (examined, None) => Ok(examined.found),
    }
}

/// Adds what keeps etcd from starting on this volume, although its data are whole: a copy of the
/// data starts elsewhere. So it makes the verdict `degraded`, and never `corrupt`.
pub fn judge_volume(examined: ExaminedVolume, files: &dyn Files) -> Result<Findings, Unreadable> {
    let ExaminedVolume {
        mut found,
        data_dir,
        ..
    } = examined;
    let Some(path) = data_dir.filter(|_| found.verdict.is_restorable()) else {
        return Ok(found);
    };
    let lacks = room::lacks(files, &path)?;
    found.full = lacks.is_some();
    let of_etcd_manager: Vec<String> = state::unfit(files, &path)?
        .into_iter()
        .chain(pki::unfit(files, &path)?)
        .collect();
    found.unstartable = !of_etcd_manager.is_empty();
    let around: Vec<String> = lacks.into_iter().chain(of_etcd_manager).collect();
    if !around.is_empty() {
        found.verdict = Verdict::Degraded;
        found.reason = Some(
            around
                .into_iter()
                .chain(found.reason)
                .collect::<Vec<_>>()
                .join("; "),
        );
    }
    Ok(found)
}

/// Judges only etcd's data, for a copy of them. It also returns the members, the data directory and
/// the file system, if they can be read.
pub fn mount_and_examine(
    blocks: Arc<dyn Blocks>,
    depth: Depth,
) -> Result<(ExaminedVolume, Option<Box<dyn Files>>), Unreadable> {
    let volume = blocks.size();
    let mut problems = Problems::default();
    match problems.note(files::mount(blocks))? {
        Some(files) => Ok((survey(files.as_ref(), depth, volume)?, Some(files))),
        None => Ok((nothing(problems), None)),
    }
}

/// Judges the data directory at this path, which has the folder `member`. It is for a folder that
/// is no volume.
pub fn examine_data_dir(files: &dyn Files, path: &str) -> Result<Findings, Unreadable> {
    Ok(Survey::of(files, path, Depth::Shallow, u64::MAX)?
        .examined()
        .found)
}

/// Judges the contents of a file system.
fn survey(files: &dyn Files, depth: Depth, volume: u64) -> Result<ExaminedVolume, Unreadable> {
    let mut problems = Problems::default();
    let Some(found) = problems.note(data_dir::find(files))? else {
        return Ok(nothing(problems));
    };
    let surveys = found
        .iter()
        .map(|path| Survey::of(files, path, depth, volume));
    // If there are several data directories, the most recently used one counts. etcd-manager leaves
    // only one, so somebody else made the others.
    let newest = surveys
        .collect::<Result<Vec<_>, _>>()?
        .into_iter()
        .max_by_key(Survey::index);
    let Some(mut survey) = newest else {
        problems.corrupt(NO_DATA_DIRECTORY);
        return Ok(nothing(problems));
    };
    if found.len() > 1 {
        survey.problems.degraded(format!(
            "{} etcd data directories: {}",
            found.len(),
            found.join(", ")
        ));
    }
    Ok(survey.examined())
}

fn nothing(problems: Problems) -> ExaminedVolume {
    Survey {
        problems,
        path: None,
        db_bytes: None,
        store: None,
        log: None,
    }
    .examined()
}

/// The problems in one data directory.
struct Survey {
    problems: Problems,
    path: Option<String>,
    db_bytes: Option<u64>,
    store: Option<Store>,
    log: Option<Replay>,
}

impl Survey {
    fn of(files: &dyn Files, path: &str, depth: Depth, volume: u64) -> Result<Self, Unreadable> {
        let mut problems = Problems::default();
        // The log is fetched while the database is read page by page.
        log::hint(files, path, depth);
        let (db_bytes, store) = db(
            files,
            &format!("{path}/member/snap/db"),
            depth,
            &mut problems,
        )?;
        let mut survey = Self {
            problems,
            path: Some(path.to_owned()),
            db_bytes,
            store,
            log: None,
        };
        if let Some(unknown) = survey
            .store
            .as_ref()
            .and_then(|store| store.unknown_version.clone())
        {
            // The rules do not apply to an unknown version.
            survey.problems.unsupported(unknown);
            return Ok(survey);
        }
        if let Some(log) = survey.problems.note(Log::of(files, path, depth, volume))? {
            survey.judge(&log)?;
        }
        Ok(survey)
    }

    fn judge(&mut self, log: &Log<'_>) -> Result<(), Unreadable> {
        self.log = start::judge(log, self.store.as_ref(), &mut self.problems)?;
        let Some(store) = &self.store else {
            return Ok(());
        };
        if let Some(torn) = self.problems.note(log.half_replaced_db(store))?.flatten() {
            self.problems.corrupt(torn);
        }
        if let Some((own, _)) = self.log.as_ref().and_then(|log| log.identity) {
            after_start::judge(store, own, &mut self.problems);
        }
        Ok(())
    }

    /// How far its data go.
    fn index(&self) -> u64 {
        let log = self.log.as_ref().map_or(0, |log| log.last.index);
        log.max(
            self.store
                .as_ref()
                .map_or(0, |store| store.consistent_index),
        )
    }

    fn examined(self) -> ExaminedVolume {
        let (verdict, reason) = self.problems.verdict();
        let replay = self.log;
        let identity = replay.as_ref().and_then(|replay| replay.identity);
        let etcd_version = self
            .store
            .as_ref()
            .and_then(|store| store.etcd_version.clone());
        let store = self
            .store
            .as_ref()
            .filter(|store| store.unknown_version.is_none());
        let found = Findings {
            verdict,
            reason,
            etcd_version,
            cluster_id: identity.map(|(_, cluster)| EtcdId(cluster)),
            member_id: identity.map(|(member, _)| EtcdId(member)),
            revision: store.map(|store| store.revision),
            consistent_index: store.map(|store| store.consistent_index),
            wal_last_index: replay.as_ref().map(|replay| replay.last.index),
            wal_last_term: replay.as_ref().map(|replay| replay.last.term),
            // Without a readable WAL it is the term of the last entry in the database (since 3.5).
            term: replay
                .as_ref()
                .map(|replay| replay.state.term)
                .or_else(|| store.and_then(|store| store.term)),
            commit: replay.as_ref().map(|replay| replay.state.commit),
            commit_term: replay.as_ref().map(|replay| replay.state.commit_term),
            db_bytes: self.db_bytes,
            full: false,
            unstartable: false,
            voters: store.and_then(|store| {
                Some(
                    voters(store, identity?.0)?
                        .into_iter()
                        .map(EtcdId)
                        .collect(),
                )
            }),
        };
        let members = store.map(|store| store.members.clone()).unwrap_or_default();
        ExaminedVolume {
            found,
            members,
            data_dir: self.path,
        }
    }
}

/// The members that have a vote, according to a list that contains this member.
///
/// `confState` (since 3.5) is raft's own list, and `etcdutl snapshot restore` leaves the old
/// cluster's list in it. `members` is rebuilt by that command, but can contain members that were
/// removed (etcd-io/etcd#20967). So `confState` counts if it contains this member. Since 3.7, etcd
/// rebuilds it from `members` when it starts.
fn voters(store: &Store, member: u64) -> Option<Vec<u64>> {
    let with_a_vote = store
        .members
        .iter()
        .filter(|one| !one.is_learner)
        .map(|one| one.id)
        .collect();
    let is_of_raft = store.version.is_none_or(|version| version < V3_7);
    let of_raft = store
        .conf_state
        .as_ref()
        .and_then(|raft| raft.as_ref().ok())
        .filter(|_| is_of_raft);
    let lists = [
        of_raft.map(|raft| raft.voters().to_vec()),
        Some(with_a_vote),
    ];
    lists
        .into_iter()
        .flatten()
        .find(|voters| voters.contains(&member))
}

/// etcd up to 3.5 never reads `confState`. etcd 3.6.0 to 3.6.4 panics if it cannot read it
/// (`UnsafeConfStateFromBackend`).
fn conf_state(store: &Store) -> Option<String> {
    let why = store
        .conf_state
        .as_ref()?
        .as_ref()
        .err()
        .filter(|_| store.version < Some(V3_7))?;
    Some(format!(
        "confState in `meta`: {why}; etcd 3.6 before 3.6.5 would not accept it"
    ))
}

/// The size of the database, and the facts in it.
fn db(
    files: &dyn Files,
    path: &str,
    depth: Depth,
    problems: &mut Problems,
) -> Result<(Option<u64>, Option<Store>), Unreadable> {
    let Some(file) = problems.note(files.open(path))? else {
        return Ok((None, None));
    };
    let size = Some(file.size());
    let place = |fault: Fault| fault.within(&format!("/{path}"));
    let Some(db) = problems.note(Db::open(file.as_ref()).map_err(place))? else {
        return Ok((size, None));
    };
    if let Some(weakness) = &db.weakness {
        problems.degraded(format!(
            "/{path}: {weakness}; the other meta page is used, which may be one transaction older"
        ));
    }
    let store = problems.note(store::read(&db).map_err(place))?;
    if let Some(weakness) = store.as_ref().and_then(conf_state) {
        problems.degraded(format!("/{path}: {weakness}"));
    }
    if depth == Depth::Deep
        && store
            .as_ref()
            .is_some_and(|store| store.unknown_version.is_none())
    {
        problems.note(store::read_all(&db).map_err(place))?;
    }
    Ok((size, store))
}

#[cfg(test)]
mod tests;
