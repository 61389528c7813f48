//! `export` reads, checks, compresses and uploads a database of 435 MB. We compare its time with
//! that of the longest step alone. To read, `export` first finds the file, with reads that depend
//! on each other. Then it fetches the file's blocks, as many at once as allowed.

use std::io::Write;
use std::time::{Duration, Instant};

use flate2::Compression;
use flate2::write::GzEncoder;
use scenarios::disk::LargeDisk;
use serde_json::{Value, json};

use crate::measured::{Measured, answer, milliseconds, number, print_head, print_targets, start};
use crate::verify::{LATENCY, SNAPSHOT, with_disk};

const STORE: &str = "s3://backups/{cluster}/backups/etcd/{etcd_cluster}";
/// `CONCURRENCY`, and the number of parts that are sent at once.
const BLOCKS_AT_ONCE: u32 = 16;
const PARTS_AT_ONCE: u32 = 4;
const RUNS: usize = 3;
const MIB: f64 = 1024.0 * 1024.0;

/// Returns whether all targets are met. `disk` is the path of a disk outside the repository.
pub(crate) async fn bench(binary: &str, disk: Option<&str>) -> Result<bool, String> {
    let disk = disk.map_or_else(|| LargeDisk::fixture("large-3.5"), LargeDisk::at);
    println!("export: the db of a snapshot.");
    print_head(LATENCY);
    let (mut runs, mut looks, mut answer) = (Vec::new(), Vec::new(), json!(null));
    for _ in 0..RUNS {
        let run = run(binary, &disk).await?;
        runs.push(run.export);
        looks.push(run.look);
        answer = run.answer;
    }
    let (measured, look) = (Measured::summary(runs), Measured::summary(looks));
    let mib = |bytes: &str| answer[bytes].as_f64().unwrap_or_default() / MIB;
    let (db, packed) = (mib("db_bytes"), mib("bytes"));
    let rounds =
        |calls: usize, at_once: u32| LATENCY.mul_f64((number(calls) / f64::from(at_once)).ceil());
    let of_db = measured.count("GetSnapshotBlock") - look.count("GetSnapshotBlock");
    let reading = look.wall + rounds(of_db, BLOCKS_AT_ONCE);
    let sending = rounds(measured.count("UploadPart"), PARTS_AT_ONCE);
    let compressing = compressing(&disk, db)?;
    look.print("examining it first", "");
    measured.print(
        "export",
        &format!("db {db:.0} MiB, compressed {packed:.0} MiB"),
    );
    for (step, took) in [
        ("reading", reading),
        ("compressing", compressing),
        ("sending", sending),
    ] {
        println!(
            "{step} alone: {:.0} ms, {:.0} MiB/s",
            milliseconds(took),
            db / took.as_secs_f64()
        );
    }
    let longest = reading.max(compressing).max(sending);
    let of_longest = 100.0 * measured.wall.div_duration_f64(longest);
    Ok(print_targets(&[
        ("peak memory, MiB", 256.0, measured.peak_mib),
        ("per cent of the longest alone", 130.0, of_longest),
    ]))
}

struct Run {
    export: Measured,
    /// A second export of the same snapshot. The function examines it again and then refuses,
    /// because the store has it.
    look: Measured,
    answer: Value,
}

async fn run(binary: &str, disk: &LargeDisk) -> Result<Run, String> {
    let aws = with_disk(disk).await;
    let at_once = BLOCKS_AT_ONCE.to_string();
    let function = start(
        "export",
        binary,
        &aws,
        &[("STORE", STORE), ("CONCURRENCY", &at_once)],
    )
    .await;
    let event = json!({"snapshot": SNAPSHOT, "allow_degraded": true});
    let answer = answer(&function, event.clone()).await?;
    if answer["revision"] != disk.truth["revision"] {
        return Err(format!(
            "the revision is {}, and it says {}",
            disk.truth["revision"], answer["revision"]
        ));
    }
    let first = aws.arrivals();
    let export = Measured::of(&function, &first, LATENCY)?;
    let again = function.invoke(event).await;
    if again
        .err()
        .is_none_or(|refused| refused.error_type != "AlreadyExported")
    {
        return Err("the same snapshot was exported twice".to_owned());
    }
    let look = Measured::of(&function, &aws.arrivals()[first.len()..], LATENCY)?;
    Ok(Run {
        export,
        look,
        answer,
    })
}

/// The time to compress this many MiB of the same disk at the same level.
fn compressing(disk: &LargeDisk, mib: f64) -> Result<Duration, String> {
    let mut gzip = GzEncoder::new(std::io::sink(), Compression::new(1));
    let (started, mut done) = (Instant::now(), 0.0);
    for block in disk.blocks.values() {
        if done >= mib {
            break;
        }
        gzip.write_all(block).map_err(|error| error.to_string())?;
        done += 0.5;
    }
    gzip.finish().map_err(|error| error.to_string())?;
    Ok(started.elapsed().mul_f64(mib / done))
}
