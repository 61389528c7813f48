//! Prints the answers of `restore` as tables.

use etcd_backup_core::contract::restore::{Acceptance, ListedPoint, RestoreResult, StepReport};
use jiff::SignedDuration;

use crate::Demo;
use crate::hours::minute;
use crate::text::{item, paragraph, promise, quote, table};

/// Prints recovery points from an answer of `list`.
pub(crate) fn points<'a>(points: impl IntoIterator<Item = &'a ListedPoint>) {
    let row = |point: &ListedPoint| {
        let skew = point
            .skew_ms
            .map_or("-".to_owned(), |skew| format!("{skew} ms"));
        let members: Vec<&str> = point
            .members
            .iter()
            .map(|member| member.member.as_str())
            .collect();
        [
            minute(point.recovery_point),
            point.state.to_string(),
            skew,
            members.join(", "),
            age(point.age_seconds),
        ]
    };
    let rows: Vec<[String; 5]> = points.into_iter().map(row).collect();
    table(["point (UTC)", "state", "skew", "members", "age"], &rows);
    println!();
}

fn age(seconds: i64) -> String {
    let minutes = SignedDuration::from_secs(seconds).as_mins();
    format!("{} h {:02} min", minutes / 60, minutes % 60)
}

/// Prints each member's old volume, new volume and snapshot.
pub(crate) fn members(result: &RestoreResult) {
    let or_none = |id: &Option<String>| id.clone().unwrap_or_else(|| "none".to_owned());
    let members = result.members.iter();
    let rows: Vec<[String; 4]> = members
        .map(|one| {
            [
                one.member.clone(),
                or_none(&one.old_volume),
                or_none(&one.new_volume),
                or_none(&one.snapshot),
            ]
        })
        .collect();
    table(
        ["member", "old volume", "new volume", "made from snapshot"],
        &rows,
    );
    println!();
}

/// Prints the steps, and checks that protokube, etcd-manager and kops find the right volumes.
pub(crate) fn taken(result: &RestoreResult) -> Demo {
    table(["step", "volumes", "members", "state"], &rows(result));
    println!();
    let Acceptance {
        protokube,
        etcd_manager,
        kops,
    } = result
        .acceptance
        .as_ref()
        .ok_or("restore does not say what the programs find")?;
    let found = [
        ("protokube", protokube),
        ("etcd-manager", etcd_manager),
        ("kops", kops),
    ];
    table(
        ["program", "acceptance"],
        &found.map(|(program, finds)| [program.to_owned(), finds.clone()]),
    );
    println!();
    promise(
        found.iter().all(|(_, finds)| *finds == Acceptance::OK),
        "all three programs take these volumes for the members",
    )
}

pub(crate) fn warnings(result: &RestoreResult) {
    println!();
    paragraph("It warns:");
    for warning in &result.warnings {
        quote(&warning.message, 6);
    }
}

/// Members that are alike in a step share a row.
fn rows(result: &RestoreResult) -> Vec<[String; 4]> {
    let mut rows: Vec<[String; 4]> = Vec::new();
    for step in &result.steps {
        let member = step.member.as_deref().unwrap_or("all");
        let row = [
            step.step.to_string(),
            generation(result, step).to_owned(),
            member.to_owned(),
            step.state.to_string(),
        ];
        match rows
            .last_mut()
            .filter(|last| (&last[..2], &last[3]) == (&row[..2], &row[3]))
        {
            Some(alike) => alike[2] = format!("{}, {}", alike[2], row[2]),
            None => rows.push(row),
        }
    }
    rows
}

/// Whether a step is about a new volume or an old one.
fn generation(result: &RestoreResult, step: &StepReport) -> &'static str {
    let is = |volume: &Option<String>| volume.is_some() && *volume == step.volume;
    match result
        .members
        .iter()
        .find(|one| is(&one.old_volume) || is(&one.new_volume))
    {
        Some(one) if is(&one.new_volume) => "new",
        Some(_) => "old",
        None => "all",
    }
}

/// Prints the operator's next steps, numbered.
pub(crate) fn next(result: &RestoreResult) {
    for (n, step) in (1..).zip(&result.next_steps.sentences()) {
        item(&format!("{n}."), step);
    }
    println!();
}
