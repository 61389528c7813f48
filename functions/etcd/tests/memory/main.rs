//! Tests resource limits on hostile volumes. Memory is measured as the peak usage of a fresh
//! process. Time is the longest CPU time between cancellation checks, because an inspection could
//! overrun its deadline by that much.
#![cfg(target_os = "linux")]
#![allow(clippy::expect_used, reason = "a test fails by panicking")]

mod db;
mod files;
mod history;
#[path = "../volumes/image.rs"]
#[allow(dead_code, reason = "only the volume tests use some of these helpers")]
mod image;
mod log;
mod objects;
mod on_disk;
mod volume;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use etcd_backup_etcd::{InspectionDepth, Verdict, inspect};
use on_disk::FileBackedVolume;
use volume::EditableVolume;

/// Memory limit for an inspection, excluding its blocks. The Lambda function has 1024 MB, of which
/// 96 MiB is for blocks.
const MAX_MEMORY_BYTES: u64 = 192 << 20;
/// Maximum time between cancellation checks. The Lambda function has 5 s between its read deadline
/// and its timeout. The limit also allows for this test being built without optimizations.
const MAX_CHECK_INTERVAL: Duration = Duration::from_secs(3);

const DB_PATH: &str = "var/etcd/data/member/snap/db";
const SNAP_PATH: &str = "var/etcd/data/member/snap/.snap";
const WAL_PATH: &str = "var/etcd/data/member/wal/.wal";

/// The environment variables that pass the volume, the depth, and the expected verdict and reason
/// to [`measured`].
const VOLUME_VAR: &str = "HOSTILE_VOLUME";
const DEEP_VAR: &str = "HOSTILE_DEEP";
const VERDICT_VAR: &str = "HOSTILE_VERDICT";
const REASON_VAR: &str = "HOSTILE_REASON";

/// Inspects a volume at both depths and asserts the resource limits. The expected verdicts and
/// reasons confirm that the hostile data was actually read.
fn assert_within_limits(name: &str, volume: &EditableVolume, expected: [(Verdict, &str); 2]) {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}.img"));
    volume.write_to(&file);
    for (is_deep, (verdict, reason)) in [false, true].into_iter().zip(expected) {
        let mut command = test_subprocess();
        command.args(["--exact", "measured", "--ignored", "--nocapture"]);
        command
            .env(VOLUME_VAR, &file)
            .env(DEEP_VAR, is_deep.to_string());
        command
            .env(VERDICT_VAR, format!("{verdict:?}"))
            .env(REASON_VAR, reason);
        assert!(
            command
                .status()
                .expect("the child test should start")
                .success(),
            "{name}, deep: {is_deep}"
        );
    }
    std::fs::remove_file(file).expect("the file should be removed");
}

/// Returns a command that reruns this test binary. It is wrapped in `timeout`, which kills it with
/// a message if a reader hangs.
fn test_subprocess() -> Command {
    let mut command = Command::new("timeout");
    command.args(["--verbose", "20m"]);
    command.arg(std::env::current_exe().expect("the executable should have a path"));
    command
}

/// Returns this process's peak resident memory in bytes.
fn peak_memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("/proc should be readable");
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))
        .expect("the status should include VmHWM");
    line.trim()
        .trim_end_matches(" kB")
        .parse::<u64>()
        .expect("VmHWM should be a number")
        << 10
}

/// Measures one inspection. This runs in a fresh process, because an earlier memory peak would mask
/// the result.
#[test]
#[ignore = "run by the hostile volume tests, in a separate process"]
fn measured() {
    let env_value = |name| {
        let env_value = std::env::var_os(name).expect("the parent test should set the variable");
        env_value
            .into_string()
            .expect("the variable should be UTF-8")
    };
    let file = PathBuf::from(env_value(VOLUME_VAR));
    let depth = if env_value(DEEP_VAR) == "true" {
        InspectionDepth::Deep
    } else {
        InspectionDepth::Shallow
    };
    let volume = Arc::new(FileBackedVolume::new(
        File::open(&file).expect("the file should open"),
    ));
    let before = peak_memory();
    let findings = inspect(volume.clone(), depth).expect("the inspection should run");
    let used = peak_memory() - before;
    let check_interval = volume.max_check_interval();
    println!(
        "{}, {depth:?}: {} MiB, up to {check_interval:?} between deadline checks",
        file.display(),
        used >> 20
    );
    assert!(used <= MAX_MEMORY_BYTES, "{} MiB", used >> 20);
    assert!(check_interval <= MAX_CHECK_INTERVAL, "{check_interval:?}");
    let reason = findings.reason.unwrap_or_default();
    assert_eq!(
        format!("{:?}", findings.verdict),
        env_value(VERDICT_VAR),
        "{reason}"
    );
    assert!(reason.contains(&env_value(REASON_VAR)), "{reason}");
}

#[test]
fn hostile_databases_stay_within_limits() {
    let overlap = (Verdict::Corrupt, "elements that overlap");
    let too_wide = (
        Verdict::Unsupported,
        "branches of more keys than are kept in memory",
    );
    let intact = (Verdict::Ok, "");
    let check = |name: &str, build: fn(u64) -> Vec<u8>, expected| {
        let (mut volume, fixture) = EditableVolume::new();
        let bytes = build(
            fixture
                .number("consistent_index")
                .expect("the fixture should have the index"),
        );
        volume.set_contents(volume.inode(DB_PATH), &bytes);
        drop(bytes);
        assert_within_limits(name, &volume, expected);
    };
    check("values that overlap", db::overlapping_values, [overlap; 2]);
    check("keys that overlap", db::overlapping_keys, [overlap; 2]);
    check(
        "wide branches",
        db::wide_branches,
        [intact, (Verdict::Corrupt, "keys that belong elsewhere")],
    );
    check("long keys", db::long_keys, [intact, too_wide]);
    check("longest pages", db::max_size_pages, [intact; 2]);
    let too_long = (
        Verdict::Unsupported,
        "clusterVersion: 33554386 bytes, more than this tool reads",
    );
    check("longest version", db::oversized_version, [too_long; 2]);
}

#[test]
fn hostile_wals_stay_within_limits() {
    let (mut volume, _) = EditableVolume::new();
    volume.set_contents(volume.inode(WAL_PATH), &log::max_size_records());
    assert_within_limits(
        "longest records",
        &volume,
        [(Verdict::Corrupt, "the WAL ends at 1"); 2],
    );
    let (mut volume, fixture) = EditableVolume::new();
    let term = fixture
        .number("raft_term")
        .expect("the fixture should have a term");
    let snap = volume.inode(SNAP_PATH);
    log::write_large_snap(
        &mut volume,
        snap,
        fixture
            .number("snap_index")
            .expect("the fixture should have the index"),
        term,
    );
    assert_within_limits("a large snap", &volume, [(Verdict::Ok, ""); 2]);
}

#[test]
fn hostile_file_systems_stay_within_limits() {
    let (mut volume, _) = EditableVolume::new();
    let db = volume.inode(DB_PATH);
    files::write_large_journal(&mut volume, db);
    assert_within_limits(
        "a journal of many blocks",
        &volume,
        [(Verdict::Degraded, "meta page 0: no magic"); 2],
    );
    for (with_commits, expected) in [
        (
            false,
            (
                Verdict::Unsupported,
                "a journal of more blocks than this tool keeps in memory",
            ),
        ),
        (true, (Verdict::Ok, "")),
    ] {
        let (mut volume, _) = EditableVolume::new();
        files::write_revoke_journal(&mut volume, with_commits);
        assert_within_limits("a journal of revokes", &volume, [expected; 2]);
    }
    let (mut volume, _) = EditableVolume::new();
    for directory in ["var/etcd/data/member/wal", "var/etcd/data/member/snap"] {
        let directory = volume.inode(directory);
        files::fill_directory(&mut volume, directory);
    }
    assert_within_limits("large directories", &volume, [(Verdict::Ok, ""); 2]);
    let (mut volume, _) = EditableVolume::new();
    for file in [DB_PATH, WAL_PATH] {
        let file = volume.inode(file);
        files::add_max_extents(&mut volume, file);
    }
    assert_within_limits("many extents", &volume, [(Verdict::Ok, ""); 2]);
}
