//! Benchmarks `undelete` against `kubectl apply` on a real API server. `undelete` must be 2.5 times
//! as fast, take at most twelve times as long for ten times the objects, and need little extra
//! memory when the snapshot has a hundred times as many unrelated objects.

use std::fs::{self, OpenOptions};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{io, thread};

use scenarios::database;
use scenarios::kubernetes::{KubernetesOptions, LocalKubernetes};

use crate::measurement::{peak_kib, print_targets, to_f64};

const OBJECTS: usize = 2_000;
const MANY_OBJECTS: usize = 10 * OBJECTS;
const UNRELATED_OBJECTS: usize = 100 * OBJECTS;
const RUNS: usize = 5;

/// The number of objects in a benchmark snapshot.
#[derive(Clone, Copy)]
struct DatasetSize {
    /// Objects in the namespace to restore.
    selected: usize,
    /// Objects in other namespaces.
    unrelated: usize,
}

const BASE_DATASET: DatasetSize = DatasetSize {
    selected: OBJECTS,
    unrelated: 0,
};
const MIXED_DATASET: DatasetSize = DatasetSize {
    selected: OBJECTS,
    unrelated: UNRELATED_OBJECTS,
};
const LARGE_DATASET: DatasetSize = DatasetSize {
    selected: MANY_OBJECTS,
    unrelated: 0,
};

/// Runs the benchmark and returns whether all targets are met.
pub(crate) async fn bench(binary: &str) -> io::Result<bool> {
    println!(
        "undelete: {OBJECTS} ConfigMaps of 1 KB into a real API server, beside kubectl apply of the same.\n"
    );
    let cluster = LocalKubernetes::start(KubernetesOptions {
        no_controllers: true,
        ..KubernetesOptions::default()
    })
    .await;
    let directory = std::env::temp_dir().join(format!("undelete-{}", std::process::id()));
    fs::create_dir(&directory)?;
    let measured = measure(binary, &cluster, &directory);
    fs::remove_dir_all(directory)?;
    measured
}

fn measure(binary: &str, cluster: &LocalKubernetes, directory: &Path) -> io::Result<bool> {
    fs::write(
        directory.join("config"),
        cluster.kubeconfig("default").to_string(),
    )?;
    let run = |line: String| {
        let mut shell = Command::new("/bin/sh");
        let env = [
            ("PATH", &*cluster.path),
            ("HOME", "."),
            ("KUBECONFIG", "config"),
            ("PROGRAM", binary),
            ("AWS_EC2_METADATA_DISABLED", "true"),
        ];
        run_timed(
            shell
                .args(["-c", &format!("exec {line}")])
                .current_dir(directory)
                .env_clear()
                .envs(env),
        )
    };
    // Each run gets its own empty namespace.
    let prepare = |namespace: &str, size: DatasetSize| {
        cluster.run(&format!("kubectl create namespace {namespace}"));
        write_database(&directory.join("db"), namespace, size)
    };
    let undelete = |namespace: String, size| {
        prepare(&namespace, size)?;
        run(format!(
            "\"$PROGRAM\" undelete --db db -n {namespace} --other-cluster --yes --json"
        ))
    };
    let (mut times, mut peak) = ([Vec::new(), Vec::new()], 0_f64);
    // Interleave the runs, so that machine noise affects both equally.
    for index in 0..RUNS {
        let (time, memory) = undelete(format!("ours-{index}"), BASE_DATASET)?;
        prepare(&format!("theirs-{index}"), BASE_DATASET)?;
        run("\"$PROGRAM\" objects get --db db 2> /dev/null > all.yaml".to_owned())?;
        times[0].push(time);
        times[1].push(run("kubectl apply -f all.yaml".to_owned())?.0);
        peak = peak.max(memory);
    }
    let [undelete_secs, kubectl_secs] = times.map(|mut times| {
        times.sort();
        times[RUNS / 2].as_secs_f64()
    });
    let (_, mixed_peak) = undelete("among-many".to_owned(), MIXED_DATASET)?;
    let (tenfold_time, _) = undelete("tenfold".to_owned(), LARGE_DATASET)?;
    let tenfold_secs = tenfold_time.as_secs_f64();
    println!(
        "undelete       {undelete_secs:>5.1} s, {:.1} times as fast",
        kubectl_secs / undelete_secs
    );
    println!("kubectl apply  {kubectl_secs:>5.1} s");
    println!("undelete of {MANY_OBJECTS} objects: {tenfold_secs:.1} s");
    println!(
        "memory: {peak:.0} MB, and {mixed_peak:.0} MB among {UNRELATED_OBJECTS} other objects"
    );
    Ok(print_targets(&[
        (
            "percent of kubectl's time",
            40.0,
            100.0 * undelete_secs / kubectl_secs,
        ),
        (
            "time ratio with ten times the objects",
            12.0,
            tenfold_secs / undelete_secs,
        ),
        (
            "memory among others, percent",
            125.0,
            100.0 * mixed_peak / peak,
        ),
    ]))
}

/// Writes a database without a checksum.
fn write_database(path: &Path, namespace: &str, size: DatasetSize) -> io::Result<()> {
    let text = "a line of text\n".repeat(64);
    let object = |index: usize| {
        let (namespace, name) = (
            if index < size.selected {
                namespace.to_owned()
            } else {
                format!("team-{}", index % 1000)
            },
            format!("object-{index}"),
        );
        (
            format!("/registry/configmaps/{namespace}/{name}"),
            database::config_map(&namespace, &name, &[("text", &text)]),
        )
    };
    database::write(path, (0..size.selected + size.unrelated).map(object));
    OpenOptions::new()
        .write(true)
        .open(path)?
        .set_len(fs::metadata(path)?.len() - 32)
}

/// Runs `command` and returns its duration and peak memory in MB.
fn run_timed(command: &mut Command) -> io::Result<(Duration, f64)> {
    let (started, mut kib) = (Instant::now(), 0);
    let mut program = command
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()?;
    loop {
        kib = peak_kib(program.id()).unwrap_or(kib);
        match program.try_wait()? {
            None => thread::sleep(Duration::from_millis(10)),
            Some(status) if status.success() => {
                return Ok((started.elapsed(), to_f64(kib) * 1024.0 / 1e6));
            }
            Some(status) => {
                return Err(io::Error::other(format!(
                    "{:?}: {status}",
                    command.get_args().last()
                )));
            }
        }
    }
}
