//! The worst case: all volumes of etcd `main` are lost, and are restored from the newest complete
//! recovery point.

use etcd_backup_core::contract::point::PointState;
use etcd_backup_core::contract::restore::{
    ListResult, MemberReport, Outcome, RestoreResult, StepState, VolumeSettings,
};
use jiff::Timestamp;
use scenarios::contract::read;
use scenarios::ledger::claims;
use scenarios::observed::Volume;
use scenarios::{Account, RunningFunction};
use serde_json::json;

use crate::hours::minute;
use crate::made::made;
use crate::points::existing;
use crate::restored::{about, invoke};
use crate::scene::{CLUSTER, MEMBERS, Scene};
use crate::text::{paragraph, promise, spaced, table};
use crate::{Demo, positions, steps};

const ETCD: &str = "main";
/// How many recovery points are listed.
const LISTED: usize = 3;

/// The lost volumes, and the instances that will use the new ones.
#[derive(Default)]
struct Lost {
    volumes: Vec<Volume>,
    /// Each member with its instance.
    masters: Vec<(String, String)>,
}

pub(crate) async fn show(scene: &mut Scene<'_>, restore: &RunningFunction) -> Demo {
    let lost = lose(scene).await?;
    scene.account.forget_calls().await;
    let latest = list(scene.account, restore).await?;
    println!();
    positions::show(&positions::read(scene.account, ETCD, latest).await?)?;
    scene.account.forget_calls().await;
    let plan = plan(restore, latest).await?;
    next(&plan, &lost.masters)?;
    promise(
        scene.account.writes().await.is_empty(),
        "neither list nor plan made a call that changes anything",
    )?;

    println!();
    paragraph(
        "With the control-plane nodes down, the operator sends the event under apply of the \
         plan's response:",
    );
    paragraph(&spaced(&plan.apply));
    println!();
    let applied = invoke(restore, &plan.apply, Outcome::Applied).await?;
    steps::members(&applied);
    steps::taken(&applied)?;
    let second = second_stage(scene.account, restore, &plan, &applied, &lost.masters).await?;
    check(scene.account, &plan, &second, &lost.volumes).await?;
    apply_again(scene.account, restore, &plan, &second).await
}

/// Starts the members of the first stage, and then applies the second stage.
async fn second_stage(
    account: &Account,
    restore: &RunningFunction,
    plan: &RestoreResult,
    applied: &RestoreResult,
    masters: &[(String, String)],
) -> Demo<RestoreResult> {
    let Some([_, waiting]) = plan.stages.as_deref() else {
        return Err("the plan has not two stages".into());
    };
    let volumes = account.volumes().await;
    let claimed = |member: &String| {
        volumes
            .iter()
            .any(|one| claims(&one.tags, CLUSTER, ETCD, member))
    };
    promise(
        !waiting.iter().any(claimed),
        &format!(
            "{} waits: no control-plane node finds its volume yet",
            waiting.join(", ")
        ),
    )?;
    println!();
    paragraph(
        "The control-plane nodes start on the volumes of the first stage. When etcd is healthy, \
         the operator sends the event under then:",
    );
    paragraph(&spaced(&applied.then));
    println!();
    positions::start(account, applied, masters).await?;
    let second = invoke(restore, &applied.then, Outcome::Applied).await?;
    steps::taken(&second)?;
    Ok(second)
}

/// Starts a master for each member, and deletes the members' volumes.
async fn lose(scene: &mut Scene<'_>) -> Demo<Lost> {
    let volumes = scene.account.volumes().await;
    let mut lost = Lost::default();
    for member in MEMBERS {
        let zone = scene.cluster.get(ETCD, member).zone.clone();
        let master = scene.cluster.master(&zone).await;
        let id = scene.cluster.lose(ETCD, member).await;
        let volume = volumes.iter().find(|volume| volume.id == id);
        lost.volumes
            .push(volume.ok_or_else(|| format!("{id} was not there"))?.clone());
        lost.masters.push((member.to_owned(), master));
    }
    let ids: Vec<&str> = lost
        .volumes
        .iter()
        .map(|volume| volume.id.as_str())
        .collect();
    paragraph(&format!(
        "Somebody has deleted {}. At its next update kops would make blank ones, and etcd would \
         start empty. (The masters of this scene are instances that hold no volume.)",
        ids.join(", ")
    ));
    println!();
    Ok(lost)
}

/// Shows the newest recovery points. Returns the newest complete one.
async fn list(account: &Account, restore: &RunningFunction) -> Demo<Timestamp> {
    let event = about(ETCD, json!({ "mode": "list", "limit": LISTED }));
    paragraph(&format!("What can be restored? {}", spaced(&event)));
    println!();
    let listed: ListResult = read(restore.invoke(event).await?)?;
    steps::points(&listed.recovery_points);
    let times = listed
        .recovery_points
        .iter()
        .map(|point| (point.recovery_point, point.state));
    let existing = existing(account).await?;
    let newest = existing
        .iter()
        .filter(|point| point.etcd == ETCD)
        .take(LISTED);
    promise(
        times.eq(newest.map(|point| (point.slot, point.state()))),
        "these are main's newest points by the snapshots in EC2",
    )?;
    let complete = listed
        .recovery_points
        .iter()
        .find(|point| point.state == PointState::Complete);
    Ok(complete.ok_or("no point is complete")?.recovery_point)
}

async fn plan(restore: &RunningFunction, latest: Timestamp) -> Demo<RestoreResult> {
    let event = about(ETCD, json!({ "mode": "plan", "recovery_point": "latest" }));
    println!();
    paragraph(&format!("What would a restore do? {}", spaced(&event)));
    println!();
    let plan = invoke(restore, &event, Outcome::Planned).await?;
    let point = plan.recovery_point.map_or("-".to_owned(), minute);
    paragraph(&format!(
        "From the point {point} it would make these volumes:"
    ));
    println!();
    let row = |one: &MemberReport| {
        let (snapshot, zone) = (
            one.snapshot.clone().unwrap_or_default(),
            one.zone.clone().unwrap_or_default(),
        );
        Ok([
            one.member.clone(),
            snapshot,
            zone,
            words(settings_of(&plan, &one.member)?),
        ])
    };
    let rows: Vec<[String; 4]> = plan.members.iter().map(row).collect::<Demo<_>>()?;
    table(["member", "from snapshot", "in zone", "with"], &rows);
    println!();
    promise(
        plan.recovery_point == Some(latest),
        "latest is the newest point that is complete and was read",
    )?;
    let stages: Vec<String> = plan
        .stages
        .iter()
        .flatten()
        .map(|stage| stage.join(" and "))
        .collect();
    promise(
        stages.len() == 2,
        &format!("its stages: {}", stages.join(", then ")),
    )?;
    Ok(plan)
}

/// The settings that a plan has for a member's new volume.
fn settings_of<'a>(plan: &'a RestoreResult, member: &str) -> Demo<&'a VolumeSettings> {
    let mut of_member = plan
        .steps
        .iter()
        .filter(|step| step.member.as_deref() == Some(member));
    let settings = of_member.find_map(|step| step.settings.as_ref());
    settings.ok_or_else(|| format!("the plan has no settings for member {member}").into())
}

fn words(settings: &VolumeSettings) -> String {
    let VolumeSettings {
        volume_type,
        size_gib,
        encrypted,
        ..
    } = settings;
    let [iops, throughput] = [settings.iops, settings.throughput].map(Option::unwrap_or_default);
    let encrypted = if *encrypted {
        "encrypted"
    } else {
        "not encrypted"
    };
    format!("{volume_type} {size_gib} GiB {iops} IOPS {throughput} MiB/s {encrypted}")
}

fn next(plan: &RestoreResult, masters: &[(String, String)]) -> Demo {
    println!();
    paragraph("These are the operator's steps, in order:");
    println!();
    steps::next(plan);
    let names = |step: &String, master: &String| {
        step.contains(master) && step.contains("Auto Scaling group")
    };
    let is_named = |(_, master): &(String, String)| {
        plan.next_steps
            .sentences()
            .iter()
            .any(|step| names(step, master))
    };
    promise(
        masters.iter().all(is_named),
        "the steps name every control-plane node with its Auto Scaling group",
    )
}

/// Compares the answers with what EC2 lists.
async fn check(
    account: &Account,
    plan: &RestoreResult,
    applied: &RestoreResult,
    lost: &[Volume],
) -> Demo {
    let new = made(account, applied, lost).await?;
    let is_planned = |(new, member): (&Volume, &MemberReport)| {
        let planned = settings_of(plan, &member.member);
        planned.is_ok_and(|planned| settings(new) == *planned)
            && member.zone.as_ref() == Some(&new.zone)
    };
    promise(
        new.iter().zip(&plan.members).all(is_planned),
        "each is as planned",
    )?;
    let pairs = || new.iter().zip(lost);
    promise(
        pairs().all(|(new, lost)| settings(new) == settings(lost) && new.zone == lost.zone),
        "each has the lost one's zone, type, size, IOPS, throughput and encryption",
    )?;
    promise(
        pairs().all(|(new, lost)| new.tags == lost.tags),
        "each has exactly the tags that the lost one had",
    )?;
    let volumes = account.volumes().await;
    let claimants = |member: &str| {
        volumes
            .iter()
            .filter(|one| claims(&one.tags, CLUSTER, ETCD, member))
            .count()
    };
    promise(
        MEMBERS.iter().all(|member| claimants(member) == 1),
        "no other volume claims one of these members",
    )
}

fn settings(volume: &Volume) -> VolumeSettings {
    VolumeSettings {
        volume_type: volume.volume_type.clone(),
        size_gib: volume.size,
        iops: volume.iops,
        throughput: volume.throughput,
        encrypted: volume.encrypted,
        kms_key: volume.kms_key.clone(),
        initialization_rate: None,
    }
}

/// Sends the event again, as an operator would who has lost the answer.
async fn apply_again(
    account: &Account,
    restore: &RunningFunction,
    plan: &RestoreResult,
    first: &RestoreResult,
) -> Demo {
    println!();
    paragraph("A response can get lost, so the operator sends the same event again:");
    println!();
    account.forget_calls().await;
    let again = invoke(restore, &plan.apply, Outcome::Applied).await?;
    let calls = account.all_calls().await.len();
    let already = again
        .steps
        .iter()
        .filter(|step| step.state == StepState::Already)
        .count();
    promise(
        already == again.steps.len(),
        &format!("{already} of {} steps: already", again.steps.len()),
    )?;
    promise(
        account.writes().await.is_empty(),
        &format!("none of its {calls} calls changed anything"),
    )?;
    promise(
        again.undo == first.undo && first.undo.is_some(),
        "the response has the same event to undo it",
    )
}
