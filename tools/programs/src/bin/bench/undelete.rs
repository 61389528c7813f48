//! `undelete` beside `kubectl apply`, on a real API server. It must be twice as fast, and need no
//! more memory for a snapshot that has a hundred times as many other objects.

use std::fs::{self, OpenOptions};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{io, thread};

use scenarios::database;
use scenarios::kubernetes::{Kubernetes, Setup};

use crate::measured::{number, peak_kib, print_targets};

const OBJECTS: usize = 2_000;
const OTHERS: usize = 100 * OBJECTS;
const RUNS: usize = 5;

/// Returns whether all targets are met.
pub(crate) async fn bench(binary: &str) -> io::Result<bool> {
    println!(
        "undelete: {OBJECTS} ConfigMaps of 1 KB into a real API server, beside kubectl apply of the same.\n"
    );
    let cluster = Kubernetes::start(Setup {
        is_bare: true,
        ..Setup::default()
    })
    .await;
    let folder = std::env::temp_dir().join(format!("undelete-{}", std::process::id()));
    fs::create_dir(&folder)?;
    let measured = measure(binary, &cluster, &folder);
    fs::remove_dir_all(folder)?;
    measured
}

fn measure(binary: &str, cluster: &Kubernetes, folder: &Path) -> io::Result<bool> {
    fs::write(
        folder.join("config"),
        cluster.kubeconfig("default").to_string(),
    )?;
    let run = |line: String| {
        let mut shell = Command::new("/bin/sh");
        let own = [
            ("PATH", &*cluster.path),
            ("HOME", "."),
            ("KUBECONFIG", "config"),
            ("PROGRAM", binary),
            ("AWS_EC2_METADATA_DISABLED", "true"),
        ];
        timed(
            shell
                .args(["-c", &format!("exec {line}")])
                .current_dir(folder)
                .env_clear()
                .envs(own),
        )
    };
    // Each run has a namespace of its own, which is empty.
    let prepare = |namespace: &str, others: usize| {
        cluster.run(&format!("kubectl create namespace {namespace}"));
        write(&folder.join("db"), namespace, others)
    };
    let ours = |namespace: String, others| {
        prepare(&namespace, others)?;
        run(format!(
            "\"$PROGRAM\" undelete --db db -n {namespace} --other-cluster --yes --json"
        ))
    };
    let (mut times, mut peak) = ([Vec::new(), Vec::new()], 0_f64);
    // They take turns, so that a slow minute of the machine hits both.
    for nth in 0..RUNS {
        let (time, memory) = ours(format!("ours-{nth}"), 0)?;
        prepare(&format!("theirs-{nth}"), 0)?;
        run("\"$PROGRAM\" objects get --db db 2> /dev/null > all.yaml".to_owned())?;
        times[0].push(time);
        times[1].push(run("kubectl apply -f all.yaml".to_owned())?.0);
        peak = peak.max(memory);
    }
    let [ours_took, theirs_took] = times.map(|mut times| {
        times.sort();
        times[RUNS / 2].as_secs_f64()
    });
    let (_, among_many) = ours("among-many".to_owned(), OTHERS)?;
    println!(
        "undelete       {ours_took:>5.1} s, {:.1} times as fast",
        theirs_took / ours_took
    );
    println!("kubectl apply  {theirs_took:>5.1} s");
    println!("memory: {peak:.0} MB, and {among_many:.0} MB among {OTHERS} other objects");
    Ok(print_targets(&[
        (
            "per cent of kubectl's time",
            50.0,
            100.0 * ours_took / theirs_took,
        ),
        (
            "memory among others, per cent",
            125.0,
            100.0 * among_many / peak,
        ),
    ]))
}

/// Writes a database without a checksum.
fn write(path: &Path, namespace: &str, others: usize) -> io::Result<()> {
    let text = "a line of text\n".repeat(64);
    let object = |nth: usize| {
        let (namespace, name) = (
            if nth < OBJECTS {
                namespace.to_owned()
            } else {
                format!("team-{}", nth % 1000)
            },
            format!("object-{nth}"),
        );
        (
            format!("/registry/configmaps/{namespace}/{name}"),
            database::config_map(&namespace, &name, &[("text", &text)]),
        )
    };
    database::write(path, (0..OBJECTS + others).map(object));
    OpenOptions::new()
        .write(true)
        .open(path)?
        .set_len(fs::metadata(path)?.len() - 32)
}

/// The time, and the peak memory in MB.
fn timed(command: &mut Command) -> io::Result<(Duration, f64)> {
    let (started, mut kib) = (Instant::now(), 0);
    let mut program = command
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()?;
    loop {
        kib = peak_kib(program.id()).unwrap_or(kib);
        match program.try_wait()? {
            None => thread::sleep(Duration::from_millis(10)),
            Some(ended) if ended.success() => {
                return Ok((started.elapsed(), number(kib) * 1024.0 / 1e6));
            }
            Some(ended) => {
                return Err(io::Error::other(format!(
                    "{:?}: {ended}",
                    command.get_args().last()
                )));
            }
        }
    }
}
