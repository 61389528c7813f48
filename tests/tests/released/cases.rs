//! Reads and writes the files in `tests/released`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write;
use std::ops::Index;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::normalization::normalize;

/// The kinds of fixtures, which are also their file names without `.json`.
const FIXTURE_KINDS: [&str; 18] = [
    // An account with recovery points, and one with the points of version 0.1 after a migration.
    "points",
    "migrated",
    // An account before and after `accept_data`.
    "accepted-data",
    // A restore: finished, killed at each call, between its stages, and as `--save` writes it.
    "restored",
    "stopped",
    "between",
    "saved",
    // A restore of two etcd clusters, before and after its first stage.
    "joint",
    // Both regions after a scheduled copy, and the standby at each step of a failover.
    "copies",
    "failovers",
    // The `recover` command killed in each phase, and the events of the `recover` function.
    "roll-backs",
    "undos",
    "losses",
    "executions",
    // A member replacement after its plan and after each change.
    "replacements",
    // The `undelete` command killed after some writes. Each case also has two etcd databases.
    "undeletes",
    // The stack's resources, which `accepted.py` and `lasting.py` in `tools/stack` extract.
    "resources",
    "lasting",
];

/// A recorded test case: state that a release produced.
pub(crate) struct ReleasedCase {
    /// The release whose directory contains this case.
    pub(crate) version: String,
    value: Value,
}

impl ReleasedCase {
    pub(crate) fn text(&self, field: &str) -> &str {
        self[field].as_str().unwrap()
    }

    /// Returns an array field. Panics if it is empty, because a test that iterates over it would
    /// pass vacuously.
    pub(crate) fn list(&self, field: &str) -> &[Value] {
        let list = self[field].as_array().unwrap();
        assert!(!list.is_empty(), "{} has no {field}", self.version);
        list
    }
}

impl Index<&str> for ReleasedCase {
    type Output = Value;

    fn index(&self, field: &str) -> &Value {
        &self.value[field]
    }
}

/// Returns the cases of this kind from all releases, oldest first. Panics if there are none.
pub(crate) fn cases(kind: &str) -> Vec<ReleasedCase> {
    let cases = read(kind);
    assert!(!cases.is_empty(), "no version has recorded {kind}");
    cases
}

/// Returns the first case of this kind that `version` recorded.
pub(crate) fn first_case(version: &str, kind: &str) -> ReleasedCase {
    let found = cases(kind).into_iter().find(|case| case.version == version);
    found.unwrap_or_else(|| panic!("{version} has not recorded {kind}"))
}

/// Returns the recorded case that equals `value` after normalization.
pub(super) fn find_equivalent(kind: &str, value: &Value) -> ReleasedCase {
    let wanted = normalize(value);
    let is_same = |case: &ReleasedCase| normalize(&case.value) == wanted;
    cases(kind).into_iter().find(is_same).unwrap()
}

/// The version that `make record` records.
pub(crate) fn new_version() -> String {
    std::env::var("RECORD").expect("`make record` should set RECORD")
}

/// Records the values that no release has recorded yet.
pub(crate) fn add(kind: &str, values: impl IntoIterator<Item = Value>) {
    let mut values: Vec<Value> = values.into_iter().collect();
    assert!(!values.is_empty(), "there should be {kind} to record");
    let mut known: BTreeSet<_> = read(kind)
        .iter()
        .map(|case| normalize(&case.value))
        .collect();
    values.retain(|value| known.insert(normalize(value)));
    if values.is_empty() {
        return;
    }
    let version = new_version();
    fs::create_dir_all(version_dir(&version)).unwrap();
    let mut file = fs::File::create_new(fixture_path(&version, kind)).unwrap();
    writeln!(file, "[{}]", join_indented(values.iter().map(format_json))).unwrap();
}

fn fixtures_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("released")
}

pub(crate) fn version_dir(version: &str) -> PathBuf {
    fixtures_dir().join(version)
}

fn fixture_path(version: &str, kind: &str) -> PathBuf {
    version_dir(version).join(format!("{kind}.json"))
}

fn list_dir(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).unwrap();
    entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect()
}

fn versions() -> Vec<String> {
    let mut versions = list_dir(&fixtures_dir());
    versions.retain(|name| version_dir(name).is_dir());
    versions.sort_by_key(|version| {
        let numbers = version.split('.').map(|number| number.parse().unwrap());
        numbers.collect::<Vec<u32>>()
    });
    versions
}

fn read(kind: &str) -> Vec<ReleasedCase> {
    assert!(
        FIXTURE_KINDS.contains(&kind),
        "{kind} should be in FIXTURE_KINDS"
    );
    let mut cases = Vec::new();
    for version in versions() {
        let path = fixture_path(&version, kind);
        if !path.exists() {
            continue;
        }
        let values: Vec<Value> = serde_json::from_slice(&fs::read(&path).unwrap())
            .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        for value in values {
            let version = version.clone();
            cases.push(ReleasedCase { version, value });
        }
    }
    cases
}

/// Formats JSON so that each event, volume or snapshot is on one line.
fn format_json(value: &Value) -> String {
    const MAX_LINE_LEN: usize = 1500;
    let line = value.to_string();
    if line.len() <= MAX_LINE_LEN {
        return line;
    }
    match value {
        Value::Array(items) => format!("[{}]", join_indented(items.iter().map(format_json))),
        Value::Object(fields) => {
            let fields = fields
                .iter()
                .map(|(name, field)| format!("{}: {}", json!(name), format_json(field)));
            format!("{{{}}}", join_indented(fields))
        }
        _ => line,
    }
}

fn join_indented(parts: impl Iterator<Item = String>) -> String {
    let lines = parts.collect::<Vec<_>>().join(",\n");
    format!("\n  {}\n", lines.replace('\n', "\n  "))
}

#[test]
fn every_fixture_kind_has_cases_without_duplicates() {
    for kind in FIXTURE_KINDS {
        let mut versions = BTreeMap::new();
        for ReleasedCase { version, value } in cases(kind) {
            let earlier = versions.insert(normalize(&value), version.clone());
            assert_eq!(earlier, None, "{version} repeats one of the {kind}");
        }
    }
}

#[test]
fn every_fixture_file_has_known_kind() {
    for version in versions() {
        for name in list_dir(&version_dir(&version)) {
            let is_known = match name.strip_suffix(".json") {
                Some(kind) => FIXTURE_KINDS.contains(&kind),
                None => {
                    name.starts_with("undelete-") && fixture_path(&version, "undeletes").exists()
                }
            };
            assert!(is_known, "no test reads {version}/{name}");
        }
    }
}
