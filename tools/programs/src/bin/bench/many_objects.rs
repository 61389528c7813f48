//! Benchmarks `objects get` printing every object in a snapshot file. Ten times the objects must
//! take at most twelve times as long, and use little memory.

use std::fs;
use std::io::{self, Read};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use scenarios::database;

use crate::measurement::{milliseconds, peak_kib, print_targets, to_f64};

const SMALL_COUNT: usize = 20_000;
const LARGE_COUNT: usize = 10 * SMALL_COUNT;
const RUNS: usize = 3;
/// Number of single-namespace runs. Each takes a fraction of a second, so more samples are needed.
const SHORT_RUNS: usize = 21;

/// Runs the benchmark and returns whether all targets are met. `before` is an optional other build
/// to compare single-namespace reads with.
pub(crate) fn bench(binary: &str, before: Option<&str>) -> io::Result<bool> {
    println!(
        "objects get: all objects of a snapshot file, as YAML. Half are stored as protobuf, and half as JSON.\n"
    );
    let directory = std::env::temp_dir().join(format!("many-objects-{}", std::process::id()));
    fs::create_dir(&directory)?;
    let measured = measure(binary, before, &directory);
    fs::remove_dir_all(directory)?;
    measured
}

fn measure(binary: &str, before: Option<&str>, directory: &Path) -> io::Result<bool> {
    let (small, file) = (&directory.join("few"), &directory.join("many"));
    for (file, count) in [(small, SMALL_COUNT), (file, LARGE_COUNT)] {
        database::write(file, (0..count).map(object));
        fs::File::open(file)?.sync_all()?;
    }
    // Interleave the runs, so that machine noise affects both equally.
    let both = |_| {
        Ok((
            run(binary, small, &[], SMALL_COUNT)?,
            run(binary, file, &[], LARGE_COUNT)?,
        ))
    };
    let (few, many) = (0..RUNS).map(both).collect::<io::Result<_>>()?;
    let report = |count: usize, file: &Path, runs| -> io::Result<(Duration, f64)> {
        let ((wall, peak), megabytes) = (summarize(runs), fs::metadata(file)?.len() / 1_000_000);
        println!(
            "{count:>7} objects, {megabytes:>3} MB: {:>6.0} ms, {peak:.0} MB of memory",
            milliseconds(wall)
        );
        Ok((wall, peak))
    };
    let ((few, _), (many, peak)) = (
        report(SMALL_COUNT, small, few)?,
        report(LARGE_COUNT, file, many)?,
    );
    let mut targets = vec![
        ("peak memory, MB", 150.0, peak),
        (
            "time ratio with ten times the objects",
            12.0,
            many.div_duration_f64(few),
        ),
    ];
    if let Some(before) = before {
        let read_namespace =
            |binary| run(binary, file, &["--namespace", "team-7"], LARGE_COUNT / 1000);
        let (current, previous) = (0..SHORT_RUNS)
            .map(|_| Ok((read_namespace(binary)?, read_namespace(before)?)))
            .collect::<io::Result<_>>()?;
        let (current, previous) = (summarize(current).0, summarize(previous).0);
        println!(
            "one namespace: {:.0} ms, and {:.0} ms with {before}",
            milliseconds(current),
            milliseconds(previous)
        );
        targets.push((
            "one namespace, percent of the other version",
            100.0,
            100.0 * current.div_duration_f64(previous),
        ));
    }
    Ok(print_targets(&targets))
}

/// Builds a 3 KB object with 40 settings, in one of 1,000 namespaces.
fn object(index: usize) -> (String, Vec<u8>) {
    const SETTINGS: usize = 40;
    let (namespace, name) = (
        format!("team-{}", index / 2 % 1000),
        format!("object-{index}"),
    );
    let keys: Vec<String> = (0..SETTINGS).map(|at| format!("setting-{at}")).collect();
    if index.is_multiple_of(2) {
        let value = format!("the value of {name:>14} in {namespace:>8}, which is a line of text");
        let data: Vec<(&str, &str)> = keys
            .iter()
            .map(|key| (key.as_str(), value.as_str()))
            .collect();
        return (
            format!("/registry/configmaps/{namespace}/{name}"),
            database::config_map(&namespace, &name, &data),
        );
    }
    let setting = |key: &String| {
        format!(r#"{{"name":"{key}","port":{index:>6},"valueFrom":{{"key":"{name:>14}"}}}}"#)
    };
    let settings: Vec<String> = keys.iter().map(setting).collect();
    let value = format!(
        r#"{{"apiVersion":"example.com/v1","kind":"Order","metadata":{{"name":"{name}","namespace":"{namespace}"}},"spec":[{}]}}"#,
        settings.join(",")
    );
    (
        format!("/registry/example.com/orders/{namespace}/{name}"),
        value.into_bytes(),
    )
}

/// Returns the median time and the highest peak memory.
fn summarize(mut runs: Vec<(Duration, f64)>) -> (Duration, f64) {
    runs.sort_by_key(|(wall, _)| *wall);
    (
        runs[runs.len() / 2].0,
        runs.iter().map(|(_, peak)| *peak).fold(0.0, f64::max),
    )
}

/// Runs `objects get` and returns its duration and peak memory in MB. Memory is sampled while
/// reading the output, because the process cannot exit until its output has been read.
fn run(binary: &str, file: &Path, filter: &[&str], objects: usize) -> io::Result<(Duration, f64)> {
    let (started, mut command) = (Instant::now(), Command::new(binary));
    let mut program = command
        .args(["objects", "get", "--db"])
        .arg(file)
        .args(filter)
        .stdout(Stdio::piped())
        .spawn()?;
    let mut output = program
        .stdout
        .take()
        .ok_or_else(|| io::Error::other("no output"))?;
    let (mut buffer, mut bytes, mut kib) = (vec![0; 1 << 16], 0, 0);
    while let length @ 1.. = output.read(&mut buffer)? {
        bytes += length;
        kib = peak_kib(program.id()).unwrap_or(kib);
    }
    if !program.wait()?.success() || bytes < objects * 2500 {
        return Err(io::Error::other(format!(
            "{binary} has written only {bytes} bytes"
        )));
    }
    Ok((started.elapsed(), to_f64(kib) * 1024.0 / 1e6))
}
