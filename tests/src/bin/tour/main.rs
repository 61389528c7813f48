//! The tour: three days of hourly backups of a kops cluster, the verification of snapshots, two
//! restores, a backup for etcd-manager, and a deleted namespace. It runs the program as Lambda
//! would, on a local AWS.
//!
//! It checks everything that it shows. If something is not as promised, it says so and fails.

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command line tool prints"
)]

mod answer;
mod dashboard;
mod exported;
mod hours;
mod lost;
mod made;
mod objects;
mod points;
mod positions;
mod restored;
mod rollback;
mod scene;
mod steps;
mod tally;
mod text;
mod verified;

use std::error::Error;
use std::panic;
use std::process::ExitCode;
use std::time::Instant;

use etcd_backup_core::contract::backup::{Action, BackupResult};
use scenarios::contract::read;
use scenarios::{Function, LocalAws, RunningFunction, events};

use answer::{count, members};
use hours::{Hours, RETENTION};
use scene::Scene;
use text::{heading, paragraph, promise};

/// The error is a sentence that says why the demo cannot continue.
type Demo<T = ()> = Result<T, Box<dyn Error>>;

#[tokio::main]
async fn main() -> ExitCode {
    // The harness reports errors by panicking. Viewers do not need the source location.
    panic::set_hook(Box::new(|why| {
        eprintln!(
            "\nThe tour failed: {}",
            why.payload_as_str().unwrap_or("a panic")
        )
    }));
    match Box::pin(demo()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("\nThe tour failed: {why}");
            ExitCode::FAILURE
        }
    }
}

async fn demo() -> Demo {
    let started = Instant::now();
    heading("A highly available kops cluster on a local AWS");
    paragraph("Starting the local AWS (moto) ...");
    let account = LocalAws::account();
    let hours = Hours::until_now()?;
    let mut scene = Scene::set(&account, hours.first()).await?;
    println!();
    scene.show();

    backups(&scene, &hours).await?;

    heading("Is there an etcd in a snapshot?");
    verified::show().await?;

    Box::pin(restores(&mut scene, &hours)).await?;
    heading("A deleted namespace comes back without a restore");
    objects::show().await?;
    let shown = dashboard::write(&account).await?;

    println!();
    paragraph(&format!(
        "Everything was as promised. It took {:.0} s, and everything that it started ends with it.",
        started.elapsed().as_secs_f64()
    ));

    heading("Next");
    paragraph("make test    each promise by itself, and everything that can go wrong");
    paragraph("make bench   how fast the functions are, and how little memory they take");
    paragraph("README.md    what it does, how to deploy it, and where to read on");
    println!();
    paragraph("What the dashboard would show of all this, for your browser:");
    println!("   {}", shown.display());
    Ok(())
}

async fn backups(scene: &Scene<'_>, hours: &Hours) -> Demo {
    heading("Three days of hourly backups");
    paragraph(
        "The real binary of backup runs under a Lambda runtime. For each of 72 hours it gets the \
         event that EventBridge would send. New snapshots stay pending until the next hour, as \
         they can in EC2.",
    );
    paragraph(&format!("RETENTION={RETENTION}"));
    let function = Function::named("backup")
        .beside_this()
        .account(scene.account)
        .env("RETENTION", RETENTION)
        .start()
        .await;
    let tally = hours.run(scene, &function).await?;

    heading("What there is now");
    points::show(scene.account, &function, hours).await?;
    tally.show();
    println!();
    tally.check(scene).await?;
    scene.check_others().await?;

    heading("The last event is delivered a second time");
    deliver_again(scene, &function, hours).await
}

async fn restores(scene: &mut Scene<'_>, hours: &Hours) -> Demo {
    // From here on, EC2 uses the real time.
    scene.account.real_clock().await;
    let restore = Function::named("restore")
        .beside_this()
        .account(scene.account)
        .start()
        .await;

    heading("All three volumes of etcd main are lost");
    Box::pin(lost::show(scene, &restore)).await?;

    heading("etcd events is rolled back, and that is undone");
    rollback::show(scene, &restore, hours).await?;

    heading("etcd main as a backup of etcd-manager");
    exported::show(scene.account).await
}

/// EventBridge delivers an event at least once, so a second delivery must do nothing.
async fn deliver_again(scene: &Scene<'_>, function: &RunningFunction, hours: &Hours) -> Demo {
    let before = scene.account.snapshots().await;
    let answer: BackupResult = read(
        function
            .invoke(events::scheduled(&hours.last().to_string()))
            .await?,
    )?;
    let after = scene.account.snapshots().await;
    let existing = count(&answer, Action::Existing);
    promise(
        existing == 6 && members(&answer).count() == 6,
        &format!(
            "{existing} of {} members already had their snapshot",
            members(&answer).count()
        ),
    )?;
    promise(answer.pruned.is_empty(), "nothing was pruned")?;
    promise(
        before == after,
        &format!(
            "the {} snapshots of the account are the same, tags and all",
            after.len()
        ),
    )
}
