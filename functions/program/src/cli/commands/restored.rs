//! What `plan`, `apply` and `undo` share: their screens, and the commands that lead from one to the
//! next.

use std::path::Path;

use etcd_backup_core::contract::advice::{Part, Remedy, Step, Text};
use etcd_backup_core::contract::error::{Refusal, RefusalKind};
use etcd_backup_core::contract::restore::{
    Acceptance, Answer, Event, MemberReport, Outcome, RestoreResult,
};
use etcd_backup_core::text;

use crate::aws::time;
use crate::cli::failure::way_on;
use crate::cli::line::Line;
use crate::cli::output::Shown;
use crate::cli::save;
use crate::cli::screen::{Screen, Tone, moment};
use crate::cli::session::{Answered, Session};
use crate::cli::suggest::Related;
use crate::operations::restore::Restore;
use crate::operations::{Done, Stopped};

/// The commands around a plan that is saved in this file. The result of its apply is saved too,
/// because the next stage and the undo need it.
pub(super) fn after_plan(plan: Line, file: Option<&Path>) -> Related {
    let (plan, applied) = (plan.saving(file), file.map(save::for_applied));
    Related {
        asked: plan.clone(),
        plan: Some(plan),
        apply: file.map(|file| Line::reading("apply", file).saving(applied.as_deref())),
        next_stage: applied
            .as_deref()
            .map(|applied| Line::reading("apply", applied)),
        undo: applied
            .as_deref()
            .map(|applied| Line::reading("undo", applied)),
    }
}

/// The current command with its file. If that will be gone or overwritten, the command has the
/// `whole` JSON instead.
pub(super) fn again(whole: Line, file: &Path, session: &Session) -> Line {
    let save = session.options.save.as_deref();
    let stays = file.is_file() && save.is_none_or(|save| !save::is_same(file, save));
    if stays {
        Line::reading(&whole.command, file)
    } else {
        whole
    }
    .saving(save)
}

/// Applies or undoes.
pub(super) async fn change(event: Event, session: &mut Session) -> Result<Shown, Stopped> {
    let answered = session.ask::<Restore>(event).await;
    let result = match &answered {
        Ok(Answered {
            answer: Answer::Restore(result),
            ..
        }) => Some(&**result),
        Err(Stopped {
            done: Some(done), ..
        }) if let Done::Restore(result) = &**done => Some(result),
        _ => None,
    };
    let next = |event: &Event| match (Line::of(event.clone()), &session.options.save) {
        (whole, Some(file)) => Line::reading(&whole.command, file),
        (whole, None) => whole,
    };
    if let Some(result) = result {
        let undo = session
            .related
            .undo
            .take()
            .filter(|_| session.options.save.is_none());
        session.related.undo = undo.or_else(|| result.undo.as_ref().map(next));
        session.related.next_stage = result.then.as_ref().map(next);
    }
    shown(answered?, session, false)
}

/// `fails_if_refused`: a refused plan has the exit code 1.
pub(super) fn shown(
    answered: Answered<Answer>,
    session: &Session,
    fails_if_refused: bool,
) -> Result<Shown, Stopped> {
    let Answered {
        answer: Answer::Restore(result),
        json,
    } = answered
    else {
        return Err(Stopped::outside("the function returned a list"));
    };
    let in_full = session.options.verbose;
    let screen = match result.outcome {
        Outcome::Planned if result.refusals.is_empty() => ready(&result, in_full),
        Outcome::Planned => refused(&result, &session.related.asked, in_full),
        Outcome::Applied | Outcome::Interrupted => applied(&result, in_full),
        Outcome::Undone => undone(&result),
    };
    Ok(Shown::Result {
        screen,
        json,
        is_trouble: fails_if_refused && !result.refusals.is_empty(),
    })
}

/// `main of k8s.example.com`, and ` to 2026-11-23 02:00 UTC (30m ago)`.
fn what(
    RestoreResult {
        cluster,
        etcd_cluster,
        recovery_point,
        ..
    }: &RestoreResult,
) -> (String, String) {
    let to = recovery_point.map(|point| format!(" to {}", moment(point, time::now())));
    (
        format!("{etcd_cluster} of {cluster}"),
        to.unwrap_or_default(),
    )
}

fn ready(result: &RestoreResult, in_full: bool) -> Screen {
    let (etcd, to) = what(result);
    let verdict = match result.acceptance {
        Some(_) => {
            format!("Ready: {etcd} can be restored{to}. What was written since is lost then")
        }
        None => format!(
            "Ready: volumes to look at can be made of {etcd}, going back{}",
            if to.is_empty() {
                " to the snapshot"
            } else {
                &to
            }
        ),
    };
    let mut screen = Screen::new(Tone::Good, format!("{verdict}. Nothing was changed yet"));
    members(&mut screen, result);
    screen.warn(&result.warnings);
    steps(
        &mut screen,
        &result.next_steps,
        Some(Remedy::Apply),
        in_full,
    );
    screen
}

fn refused(result: &RestoreResult, asked: &Line, in_full: bool) -> Screen {
    let (etcd, to) = what(result);
    let only_waits = result
        .refusals
        .iter()
        .all(|refusal| refusal.kind == RefusalKind::VolumeAttached);
    let why = match result
        .refusals
        .iter()
        .map(|one| one.kind)
        .find(|kind| *kind != RefusalKind::VolumeAttached)
    {
        None => " while its volumes are attached",
        Some(RefusalKind::MemberClaimed) => " while its members have volumes",
        Some(RefusalKind::RestoreInProgress) => " while another restore is not finished",
        Some(_) => " as you asked",
    };
    let mut screen = Screen::new(
        Tone::Bad,
        format!("Refused: {etcd} cannot be restored{to}{why}. Nothing was changed"),
    );
    members(&mut screen, result);
    screen.warn(&result.warnings);
    // The steps say how to stop the nodes, when nothing else is in the way.
    let is_due = |refusal: &&Refusal| in_full || refusal.kind != RefusalKind::VolumeAttached;
    refusals(
        &mut screen,
        &result
            .refusals
            .iter()
            .filter(is_due)
            .cloned()
            .collect::<Vec<_>>(),
        in_full,
    );
    match result.next_steps.first() {
        Some(_) if only_waits => steps(
            &mut screen,
            &result.next_steps,
            Some(Remedy::plan_again()),
            in_full,
        ),
        // Lost members can join the others, and nothing has to be restored.
        Some(_) if in_full => screen.steps("Instead", &result.next_steps, true),
        Some(first) => {
            screen.say(&first.what);
            screen.command(
                "To see what to do instead",
                Line::status(Some(&result.cluster)).switch("verbose"),
            );
        }
        None => {}
    }
    let asked = asked
        .clone()
        .flag("cluster", Some(&result.cluster))
        .flag("etcd_cluster", Some(&result.etcd_cluster));
    if let Some(first) = result.refusals.first() {
        way_on(&mut screen, first.kind, &asked);
    }
    screen
}

/// The members mostly have the same refusals, so one of each kind is enough. Those that have a
/// command come last.
pub(super) fn refusals(screen: &mut Screen, all: &[Refusal], in_full: bool) {
    let is_first = |(nth, one): &(usize, &Refusal)| {
        in_full || all[..*nth].iter().all(|other| other.kind != one.kind)
    };
    let mut shown: Vec<&Refusal> = all
        .iter()
        .enumerate()
        .filter(is_first)
        .map(|(_, refusal)| refusal)
        .collect();
    shown.sort_by_key(|refusal| {
        refusal
            .message
            .parts()
            .any(|part| matches!(part, Part::Do(_)))
    });
    for refusal in shown {
        let alike = all
            .iter()
            .filter(|other| other.kind == refusal.kind)
            .count();
        let note = match alike {
            _ if in_full => format!(" ({})", refusal.kind),
            1 => String::new(),
            _ => format!(" (1 of {alike}; --verbose shows all)"),
        };
        screen.say(text!["Reason{note}: ", &refusal.message]);
    }
}

fn applied(result: &RestoreResult, in_full: bool) -> Screen {
    let (etcd, to) = what(result);
    let (tone, verdict) = match result.stage.zip(result.of_stages) {
        _ if !result.acceptance.as_ref().is_none_or(Acceptance::is_ok) => (
            Tone::Bad,
            format!("Applied, but {etcd} would not start right with these volumes"),
        ),
        Some((stage, of)) if stage < of => (
            Tone::Attention,
            format!("Stage {stage} of {of} is done: {etcd} is being restored{to}"),
        ),
        Some(_) => (
            Tone::Good,
            format!("Restored: the volumes of {etcd} are back{to}"),
        ),
        None => (
            Tone::Good,
            format!("The volumes to look at are made, of {etcd}"),
        ),
    };
    let mut screen = Screen::new(tone, verdict);
    members(&mut screen, result);
    screen.warn(&result.warnings);
    if result.stage == Some(1)
        && result
            .members
            .iter()
            .any(|member| member.old_volume.is_none())
    {
        screen
            .say("If another etcd cluster is lost too, restore it before you take the steps below");
    }
    if result.undo.is_some() && !in_full {
        screen.say(text![
            "Only if you change your mind: with the control-plane nodes stopped, ",
            Remedy::Undo
        ]);
    }
    steps(
        &mut screen,
        &result.next_steps,
        result.then.as_ref().map(|_| Remedy::NextStage),
        in_full,
    );
    if result.then.is_none() {
        if !in_full
            && result
                .next_steps
                .iter()
                .any(|step| !step.details.is_empty())
        {
            screen.say(
                "The same command with --verbose shows the details of each step, and does nothing \
                 twice",
            );
        }
        screen.command(
            "To see how things stand",
            Line::status(Some(&result.cluster)),
        );
    }
    screen
}

fn undone(result: &RestoreResult) -> Screen {
    let (etcd, _) = what(result);
    let mut screen = if result
        .members
        .iter()
        .all(|member| member.old_volume.is_some())
    {
        Screen::new(
            Tone::Good,
            format!("Undone: {etcd} has its old volumes again"),
        )
    } else {
        Screen::new(
            Tone::Attention,
            format!("Undone: {etcd} is as it was before the restore"),
        )
    };
    members(&mut screen, result);
    screen.warn(&result.warnings);
    steps(&mut screen, &result.next_steps, None, true);
    screen.command(
        "To see how things stand",
        Line::status(Some(&result.cluster)),
    );
    screen
}

/// The screen of an apply or an undo that stopped half-way.
pub(crate) fn interrupted(result: &RestoreResult, why: &Text) -> Screen {
    let mut screen = Screen::new(
        Tone::Bad,
        format!("Failed: the work on {} is not finished", what(result).0),
    );
    members(&mut screen, result);
    screen.warn(&result.warnings);
    screen.say(text!["The reason: ", why]);
    screen.otherwise(
        "To see how to finish or undo it",
        Line::status(Some(&result.cluster)).switch("verbose"),
    );
    screen
}

fn members(screen: &mut Screen, result: &RestoreResult) {
    let is_staged = result.members.iter().any(|member| member.stage > Some(1));
    let row = |one: &MemberReport, other: &Option<String>| {
        let stage = one
            .stage
            .filter(|_| is_staged)
            .map(|stage| stage.to_string());
        let cells = [
            &Some(one.member.clone()),
            &one.zone,
            other,
            &one.old_volume,
            &stage,
        ];
        cells.map(|cell| cell.clone().unwrap_or_default())
    };
    let is_plan = result.outcome == Outcome::Planned;
    let columns = match result.outcome {
        Outcome::Planned => ["MEMBER", "ZONE", "SNAPSHOT", "OLD VOLUME", "STAGE"],
        Outcome::Applied | Outcome::Interrupted => {
            ["MEMBER", "ZONE", "NEW VOLUME", "OLD VOLUME", "STAGE"]
        }
        Outcome::Undone => ["MEMBER", "ZONE", "RETIRED VOLUME", "VOLUME", "STAGE"],
    };
    let rows = result.members.iter().map(|one| {
        row(
            one,
            if is_plan {
                &one.snapshot
            } else {
                &one.new_volume
            },
        )
    });
    screen.table(None, columns, rows);
}

/// The steps up to the next command of this program, and then that command. The later steps are
/// shown when they are due.
pub(super) fn steps(screen: &mut Screen, all: &[Step], next: Option<Remedy>, in_full: bool) {
    const TITLE: &str = "Next steps";
    let Some(next) = next.map(Part::Do) else {
        return screen.steps(TITLE, all, in_full);
    };
    let at = all
        .iter()
        .position(|step| step.what.parts().any(|part| *part == next));
    // An older stack has only sentences.
    let Some(at) = at.filter(|_| !in_full) else {
        screen.steps(TITLE, all, true);
        return screen.say(text!["When its step has come, ", next]);
    };
    let title = if at + 1 < all.len() {
        format!("{TITLE} (--verbose also shows the later ones)")
    } else {
        TITLE.into()
    };
    screen.steps(title, &all[..at], false);
    screen.say(&all[at].what);
}
