//! Reads etcd-manager's `state` file at the volume's root. etcd-manager starts etcd only if this
//! file has a cluster token, and uses the data directory named after that token.

use crate::blocks::BlockSourceError;
use crate::error::DataError;
use crate::files::FileSystem;
use crate::protobuf::{MalformedProtobuf, ProtobufValue, as_bytes, fields};
use crate::version::EtcdVersion;

/// Advice for a member that etcd-manager cannot start. It recommends replacing the member rather
/// than repairing its files. If the other members have continued without it, for example after a
/// restore, its log may no longer match theirs.
pub(crate) const UNSTARTABLE_ADVICE: &str = "If the member is down, replace it. Repair its files only if the \
                                 other members are too few for a quorum \
                                 (docs/repairs.md#etcd-manager-does-not-start-etcd)";

const STATE_FILE: &str = "state";
/// Maximum number of bytes to read from the state file. With five members it is under 2 KiB.
const MAX_STATE_SIZE: u64 = 64 << 10;
/// The field numbers of `EtcdState.cluster` and `EtcdCluster.cluster_token` (etcd-manager's
/// `etcdapi.proto`).
const CLUSTER_FIELD: u64 = 2;
const TOKEN_FIELD: u64 = 5;
/// The field numbers of `etcd_version` and `quarantined` in `EtcdState`.
const VERSION_FIELD: u64 = 3;
const QUARANTINED_FIELD: u64 = 4;

/// Returns the reason, if any, that etcd-manager would not start etcd from `data_dir`.
///
/// The state file is written without `fsync` (`writeState`), so it can be empty after a crash or on
/// a full volume. etcd-manager then waits to join an etcd cluster (`runOnce`). A missing file is
/// not reported. A crash cannot lose the file itself, because its directory entry was written
/// before anything that etcd has synced. A volume without the file was therefore created without
/// etcd-manager.
pub(crate) fn find_problem(
    files: &dyn FileSystem,
    data_dir: &str,
) -> Result<Option<String>, BlockSourceError> {
    // protokube uses a different data directory and has no state file.
    let Some(dir_name) = data_dir.strip_prefix("data/") else {
        return Ok(None);
    };
    let state = match read(files) {
        Ok(state) => state,
        Err(DataError::Missing(_)) => return Ok(None),
        Err(DataError::Unreadable(error)) => return Err(error),
        Err(_) => Vec::new(),
    };
    let problem = match cluster_token(&state) {
        Ok(Some(token)) if token == dir_name.as_bytes() => return Ok(None),
        Ok(Some(_)) => "names another etcd cluster",
        Ok(None) | Err(MalformedProtobuf) => "is empty or damaged",
    };
    Ok(Some(format!(
        "etcd-manager's file `state` {problem}, so it starts no etcd. The data are whole. {UNSTARTABLE_ADVICE}"
    )))
}

/// Returns whether etcd-manager would start etcd in quarantine, on a port that clients do not use
/// (`startEtcdProcess`).
pub(crate) fn is_quarantined(files: &dyn FileSystem) -> Result<bool, BlockSourceError> {
    let state = read_or_empty(files)?;
    let is_set =
        |(id, value)| id == QUARANTINED_FIELD && matches!(value, ProtobufValue::Number(1..));
    Ok(fields(&state).map_while(Result::ok).any(is_set))
}

/// Returns the etcd version that etcd-manager would start (`startEtcdProcess`). An upgrade changes
/// this one member at a time, while all databases keep the old version until the last member is
/// upgraded.
pub(crate) fn version_to_start(
    files: &dyn FileSystem,
) -> Result<Option<EtcdVersion>, BlockSourceError> {
    let state = read_or_empty(files)?;
    let Ok(Some(version)) = find_bytes_field(&state, VERSION_FIELD) else {
        return Ok(None);
    };
    let version = String::from_utf8_lossy(version);
    Ok(EtcdVersion::parse(version.trim_start_matches('v')))
}

/// Reads the state file, treating a missing or damaged one as empty.
fn read_or_empty(files: &dyn FileSystem) -> Result<Vec<u8>, BlockSourceError> {
    match read(files) {
        Ok(state) => Ok(state),
        Err(DataError::Unreadable(error)) => Err(error),
        Err(_) => Ok(Vec::new()),
    }
}

fn read(files: &dyn FileSystem) -> Result<Vec<u8>, DataError> {
    let file = files.open(STATE_FILE)?;
    let mut state = vec![0; usize::try_from(file.size().min(MAX_STATE_SIZE)).unwrap_or_default()];
    file.read_at(0, &mut state)?;
    Ok(state)
}

/// Returns the cluster token, which is also the name of the data directory (`startEtcdProcess`).
fn cluster_token(state: &[u8]) -> Result<Option<&[u8]>, MalformedProtobuf> {
    let Some(cluster) = find_bytes_field(state, CLUSTER_FIELD)? else {
        return Ok(None);
    };
    Ok(find_bytes_field(cluster, TOKEN_FIELD)?.filter(|token| !token.is_empty()))
}

/// Returns the value of a bytes field. As in protobuf, the last occurrence wins.
fn find_bytes_field(message: &[u8], field_number: u64) -> Result<Option<&[u8]>, MalformedProtobuf> {
    let mut found = None;
    for field in fields(message) {
        let (id, value) = field?;
        if id == field_number {
            found = Some(as_bytes(value)?);
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::InMemoryFs;

    /// The encoding of `{new_cluster: true, cluster: {desired_cluster_size: 1, cluster_token:
    /// "abc"}, etcd_version: "3.5.9"}`.
    const SAMPLE_STATE: &[u8] = b"\x08\x01\x12\x07\x08\x01\x2a\x03abc\x1a\x053.5.9";

    fn problem_message(state: &[u8], data_dir: &str) -> String {
        let tree = InMemoryFs::new([("state", state.to_vec())]);
        find_problem(&tree, data_dir)
            .expect("the check should run")
            .unwrap_or_default()
    }

    #[test]
    fn quarantine_flag_is_detected() {
        let check = |state: Vec<u8>| is_quarantined(&InMemoryFs::new([("state", state)]));
        assert_eq!(check(SAMPLE_STATE.to_vec()), Ok(false));
        // The appended bytes encode `quarantined: true`.
        assert_eq!(check([SAMPLE_STATE, b"\x20\x01"].concat()), Ok(true));
    }

    #[test]
    fn state_must_match_data_dir() {
        assert_eq!(problem_message(SAMPLE_STATE, "data/abc"), "");
        assert!(
            problem_message(SAMPLE_STATE, "data/other")
                .contains("`state` names another etcd cluster, so it starts no etcd")
        );
        // The last case is a state file with a version but no cluster, as etcd-manager leaves it
        // after `StopEtcd`.
        for broken in [&b""[..], &[0; 40], &SAMPLE_STATE[..8], b"\x1a\x053.5.9"] {
            assert!(
                problem_message(broken, "data/abc")
                    .contains("`state` is empty or damaged, so it starts no etcd"),
                "{broken:?}"
            );
        }
        assert_eq!(
            problem_message(b"", "var/etcd/data"),
            "",
            "protokube should need no state file"
        );
        assert_eq!(
            find_problem(&InMemoryFs::new([("x", Vec::new())]), "data/abc"),
            Ok(None),
            "a volume created without etcd-manager should need no state file"
        );
    }
}
