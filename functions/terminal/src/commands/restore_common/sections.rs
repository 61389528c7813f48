//! Output sections shared by the restore screens.

use etcd_backup_contract::advice::{Part, Remedy, Step};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::restore::{Headline, Outcome, RestoreResult, Tone};
use etcd_backup_contract::text;
use etcd_backup_operations::aws::time;

use crate::screen::{HeadlineTone, Screen};

pub(super) const NEXT_STEPS: &str = "Next steps";
/// The argument that makes [`Screen::steps`] include each step's details.
pub(super) const WITH_DETAILS: bool = true;

/// Starts a screen with the restore's headline.
pub(super) fn render_headline(result: &RestoreResult) -> Screen {
    let Headline { tone, text } = result.headline(time::now());
    let tone = match tone {
        Tone::Good => HeadlineTone::Good,
        Tone::Attention => HeadlineTone::Attention,
        Tone::Bad => HeadlineTone::Bad,
    };
    let mut screen = Screen::new(tone, text);
    if let Some(diagnosis) = result.describe_diagnosis() {
        screen.paragraph(diagnosis.trim_end_matches('.'));
    }
    screen
}

/// Renders the common start of a restore screen: the headline, member table and warnings.
pub(super) fn render_overview(result: &RestoreResult) -> Screen {
    let mut screen = render_headline(result);
    render_members(&mut screen, result);
    screen.warn(&result.warnings);
    screen
}

pub(super) fn render_members(screen: &mut Screen, result: &RestoreResult) {
    let columns = match result.outcome {
        Outcome::Planned => ["MEMBER", "ZONE", "SNAPSHOT", "OLD VOLUME", "STAGE"],
        Outcome::Applied | Outcome::Interrupted => {
            ["MEMBER", "ZONE", "NEW VOLUME", "OLD VOLUME", "STAGE"]
        }
        Outcome::Undone => ["MEMBER", "ZONE", "RETIRED VOLUME", "VOLUME", "STAGE"],
    };
    let members = result
        .parts()
        .flat_map(|part| part.members.iter().map(move |it| (part, it)));
    let has_several_stages = members.clone().any(|(_, member)| member.stage > Some(1));
    let mut rows = Vec::new();
    for (part, member) in members {
        let name = if result.also.is_empty() {
            member.member.clone()
        } else {
            format!("{} of {}", member.member, part.etcd_cluster)
        };
        let snapshot_or_volume = if result.outcome == Outcome::Planned {
            &member.snapshot
        } else {
            &member.new_volume
        };
        let stage = match member.stage {
            Some(stage) if has_several_stages => stage.to_string(),
            _ => String::new(),
        };
        rows.push([
            name,
            member.zone.clone().unwrap_or_default(),
            snapshot_or_volume.clone().unwrap_or_default(),
            member.old_volume.clone().unwrap_or_default(),
            stage,
        ]);
    }
    screen.table(None, columns, rows);
}

/// Renders the reasons why a plan is refused. Members usually share the same refusals, so only one
/// per kind is shown unless `verbose` is set. Refusals that suggest a command come last.
pub(crate) fn render_refusals(screen: &mut Screen, all: &[Refusal], verbose: bool) {
    let mut shown: Vec<&Refusal> = Vec::new();
    for refusal in all {
        let is_first_of_kind = shown.iter().all(|other| other.kind != refusal.kind);
        if verbose || is_first_of_kind {
            shown.push(refusal);
        }
    }
    shown.sort_by_key(|refusal| has_command(refusal));

    for refusal in shown {
        let same_kind = all
            .iter()
            .filter(|other| other.kind == refusal.kind)
            .count();
        let note = if verbose {
            format!(" ({})", refusal.kind)
        } else if same_kind > 1 {
            format!(" (1 of {same_kind}; --verbose shows all)")
        } else {
            String::new()
        };
        screen.paragraph(text!["Reason{note}: ", &refusal.message]);
    }
}

fn has_command(refusal: &Refusal) -> bool {
    refusal
        .message
        .parts()
        .any(|part| matches!(part, Part::Do(_)))
}

/// Renders the steps up to and including the `next` CLI command. Later steps are shown once they
/// are reached, or if `verbose` is set.
pub(crate) fn render_steps(screen: &mut Screen, all: &[Step], next: Option<Remedy>, verbose: bool) {
    let Some(next) = next.map(Part::Do) else {
        screen.steps(NEXT_STEPS, all, verbose);
        return;
    };
    let next_index = all
        .iter()
        .position(|step| step.what.parts().any(|part| *part == next));
    match next_index {
        Some(index) if !verbose => {
            let has_later_steps = index + 1 < all.len();
            let title = if has_later_steps {
                format!("{NEXT_STEPS} (--verbose also shows the later ones)")
            } else {
                NEXT_STEPS.to_owned()
            };
            screen.steps(title, &all[..index], verbose);
            screen.paragraph(&all[index].what);
        }
        _ => {
            screen.steps(NEXT_STEPS, all, WITH_DETAILS);
            screen.paragraph(text!["When you reach that step, ", next]);
        }
    }
}
