//! Events and stored values that released versions serialized. The `0.8` folder has every field and
//! enum variant of that version, and each later folder has those that its version added.
//!
//! The fixtures in `tests/released` leave many fields empty, and `#[serde(default)]` ignores a
//! missing field, so they would not detect a rename. Never edit these files to make a test pass.
//! Keep the released spelling with `#[serde(rename)]` instead.

#![expect(clippy::expect_used, reason = "only tests use this crate")]

use std::fs;
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Asserts that each line of every `<version>/<name>.jsonl` deserializes as `T` and serializes to
/// the same text.
///
/// # Panics
///
/// Panics if a value changes, if a file is empty, or if no version has the file.
#[track_caller]
pub fn assert_round_trip<T: Serialize + DeserializeOwned>(name: &str) {
    let entries = fs::read_dir(env!("CARGO_MANIFEST_DIR")).expect("the directory should exist");
    let paths: Vec<String> = entries
        .map(|entry| entry.expect("the entry should be readable").path())
        .map(|folder| format!("{}/{name}.jsonl", folder.display()))
        .filter(|path| Path::new(path).exists())
        .collect();
    assert!(!paths.is_empty(), "no version has {name}.jsonl");
    for path in paths {
        let recorded = fs::read_to_string(&path).expect(&path);
        assert!(!recorded.is_empty(), "{path} is empty");
        for line in recorded.lines() {
            let value: T = serde_json::from_str(line).expect(&path);
            assert_eq!(serde_json::to_string(&value).expect(&path), line, "{path}");
        }
    }
}
