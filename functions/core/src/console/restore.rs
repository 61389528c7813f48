//! The views of a restore: planned, unfinished, done or undone.

use etcd_backup_contract::advice::{Part, Remedy, Span, Step, Text};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::humanize::{etcd_clusters, etcd_clusters_at_start};
use etcd_backup_contract::restore::PlanState;
use etcd_backup_contract::restore::is_denied;
use etcd_backup_contract::restore::{
    Acceptance, Event, Headline, NextAction, Outcome, ResolvedRequest, RestoreResult, StepName,
    StepReport, StepState, Tone,
};

use maud::{Markup, html};

use super::action::{ButtonStyle, navigation_event, to_payload};
use super::badge::Badge;
use super::confirmation::{apply_prompt, next_stage_prompt, undo_prompt};
use super::formatting::{count, format_time, render_text};
use super::functions::ViewFunction;
use super::notes::render_warnings;
use super::page::{checklist, render_page, table};
use super::view::ViewContext;
use crate::model::point::time_limit::with_absolute_times;

/// Renders a `plan` or `restore` response.
#[must_use]
pub fn render_restore(viewer: &ViewContext, result: &RestoreResult) -> String {
    let mut viewer = viewer.clone();
    // The buttons that plan again must keep the point that this view shows.
    if result.outcome == Outcome::Planned
        && let Ok(event) = serde_json::from_value(viewer.event.clone())
    {
        let event = with_absolute_times(event, viewer.now);
        viewer.event = to_payload(&ResolvedRequest::from_plan(&event, result).plan());
    }
    render_result(&viewer, result, &html! {})
}

/// Renders an interrupted restore.
#[must_use]
pub fn render_interrupted(viewer: &ViewContext, reason: &Text, result: &RestoreResult) -> String {
    let can_resume = reason
        .parts()
        .any(|part| matches!(part, Part::Do(Remedy::Again(_))));
    let stopped = html! {
        div class="box bad" {
            span class="state" { (Badge::Partial.icon()) span { "Stopped before completion" } }
            p { (render_text(reason)) }
            @if can_resume {
                p { "Continue sends the same event again. The function resumes where it stopped, \
                     without repeating any steps." }
                div class="actions" {
                    (viewer.retry_button("Continue", ButtonStyle::Primary))
                    (undo_button(viewer, result, ButtonStyle::Normal))
                }
            } @else {
                div class="actions" {
                    @if result.undo.is_some() { (undo_button(viewer, result, ButtonStyle::Primary)) }
                    @else { (plan_again_button(viewer)) }
                }
            }
        }
    };
    render_result(viewer, result, &stopped)
}

/// Renders the button that plans the restore of this view's apply event under a new ID.
pub(super) fn plan_again_button(viewer: &ViewContext) -> Markup {
    let Ok(apply) = serde_json::from_value::<Event>(viewer.event.clone()) else {
        return html! {};
    };
    let plan = to_payload(&apply.to_plan());
    viewer.call_button(
        ViewFunction::Plan,
        &plan,
        ButtonStyle::Primary,
        "Plan again",
    )
}

fn render_result(viewer: &ViewContext, result: &RestoreResult, banner: &Markup) -> String {
    let view_event = navigation_event(&result.cluster, &result.etcd_cluster, None);
    let has_one_source = result.parts().all(|part| {
        (part.recovery_point, &part.source_region) == (result.recovery_point, &result.source_region)
    });
    let title = html! {
        (title(result)) " " (etcd_clusters(result.parts().map(|part| &part.etcd_cluster))) " of " (result.cluster)
        @if has_one_source {
            @if let Some(point) = result.recovery_point { " to " (format_time(point)) }
            @if let Some(region) = &result.source_region { " from " (region) }
        }
    };
    // An etcd cluster that has only copies has no view of its own.
    let may_lack_view = result.source_region.is_some() && result.outcome == Outcome::Planned;
    let back = html! {
        @if !may_lack_view { (viewer.open_button(&view_event, ButtonStyle::Normal, &format!("Back to etcd {}", result.etcd_cluster))) }
        (viewer.home_button())
    };
    let body = html! {
        (banner)
        (render_state(viewer, result))
        @if let Some(diagnosis) = result.describe_diagnosis() { p { (diagnosis) } }
        @if result.plan_state() == PlanState::Ready && result.parts().any(|part| part.nodes_running) {
            p { strong { "First stop the control-plane nodes that are still running." } }
        }
        // Show warnings above the buttons, since they may be a reason not to proceed.
        (render_warnings(viewer, &result.warnings))
        @if let NextAction::Suggestion(advice) = result.next_action() {
            div class="box" { (viewer.render_advice_as(advice, suggestion_style(result))) }
        }
        @if !result.refusals.is_empty() { (render_refusals(viewer, result)) }
        @for part in result.parts() { (render_members(part, result.outcome)) }
        @if !result.next_steps.is_empty() {
            h3 { (steps_heading(result)) }
            @let buttons = buttons(viewer, result);
            (checklist(result.next_steps.iter().map(|step| render_checklist_step(viewer, step, &buttons))))
            @if result.apply.is_some() || result.undo.is_some() { (render_permissions_note(viewer)) }
        }
        @if result.outcome == Outcome::Applied && viewer.functions.is_some() {
            div class="actions" { (undo_button(viewer, result, ButtonStyle::Normal)) }
        }
        (render_function_steps(result))
    };
    render_page(viewer, &view_event, &title, &back, &body)
}

/// Advice against a rollback is recommended even if the cluster is healthy.
fn suggestion_style(result: &RestoreResult) -> ButtonStyle {
    ButtonStyle::primary_if(result.discouraged || !result.is_healthy_rollback())
}

fn steps_heading(result: &RestoreResult) -> &'static str {
    let follows_steps = matches!(result.next_action(), NextAction::Steps(_));
    let stops_nodes =
        follows_steps && result.outcome == Outcome::Planned && !is_denied(&result.warnings);
    if stops_nodes && result.is_healthy_rollback() {
        "Unless this is a rehearsal, follow these steps in order. They take the API down"
    } else {
        "Follow these steps in order"
    }
}

/// Returns the style of the button to which the steps lead.
fn steps_style(result: &RestoreResult) -> ButtonStyle {
    let follows_steps = matches!(result.next_action(), NextAction::Steps(_));
    ButtonStyle::primary_if(
        follows_steps && !result.is_healthy_rollback() && !is_denied(&result.warnings),
    )
}

fn title(result: &RestoreResult) -> &'static str {
    match result.outcome {
        Outcome::Planned => "Plan: restore",
        Outcome::Applied if result.then.is_some() => "Restore in progress:",
        Outcome::Applied if !result.parts().any(RestoreResult::has_changed_volumes) => {
            "Already restored:"
        }
        Outcome::Applied => "Restored:",
        Outcome::Undone => "Undone:",
        Outcome::Interrupted => "Not finished:",
    }
}

/// Renders the restore's headline, and whether the kops components accept its volumes.
fn render_state(viewer: &ViewContext, result: &RestoreResult) -> Markup {
    // The view of an interrupted restore starts with the error instead.
    if result.outcome == Outcome::Interrupted {
        return html! {};
    }
    let Headline { tone, text } = result.headline(viewer.now);
    let badge = match tone {
        Tone::Good => Badge::Verified,
        Tone::Attention => Badge::Pending,
        Tone::Bad => Badge::Partial,
    };
    let mut acceptances: Vec<_> = result
        .parts()
        .filter_map(|part| part.acceptance.as_ref())
        .collect();
    acceptances.dedup();
    html! {
        span class={ "state " (badge.css_class()) } { (badge.icon()) span { (text.as_str()) } }
        @if result.refusals.is_empty() {
            @for acceptance in acceptances { (render_acceptance(acceptance, result.outcome)) }
        }
    }
}

fn render_acceptance(acceptance: &Acceptance, outcome: Outcome) -> Markup {
    html! {
        p class="soft" {
            @if outcome == Outcome::Planned {
                "Whether these programs will accept the volumes' tags"
            } @else {
                "Whether these programs accept the volumes' tags"
            }
        }
        dl class="facts" {
            div { dt { "protokube" } dd { (render_text(acceptance.protokube.as_str())) } }
            div { dt { "etcd-manager" } dd { (render_text(acceptance.etcd_manager.as_str())) } }
            div { dt { "kops update" } dd { (render_text(acceptance.kops.as_str())) } }
        }
    }
}

fn render_refusals(viewer: &ViewContext, result: &RestoreResult) -> Markup {
    html! {
        h3 { "What blocks the restore" }
        ul class="notes" { @for refusal in Refusal::merge(&result.refusals) { li { (viewer.render_message(&refusal.message)) } } }
        div class="actions" { (viewer.retry_button("Plan again", steps_style(result))) }
    }
}

/// Builds the buttons embedded in the checklist. A static HTML file has none.
fn buttons(viewer: &ViewContext, result: &RestoreResult) -> ChecklistButtons {
    if viewer.functions.is_none() {
        return ChecklistButtons::default();
    }
    let send = |event: &Event, label: &str, prompt: &str| {
        viewer.confirm_button(
            ViewFunction::Restore,
            &to_payload(event),
            steps_style(result),
            label,
            prompt,
        )
    };
    let dry_run = viewer.call_button(
        ViewFunction::Restore,
        &viewer.event,
        ButtonStyle::primary_if(result.plan_state() == PlanState::Denied),
        "Check policies with a dry run",
    );
    ChecklistButtons {
        dry_run: Some(dry_run),
        apply: result
            .apply
            .as_ref()
            .map(|apply| send(apply, "Apply this plan", &apply_prompt(apply))),
        next_stage: result
            .then
            .as_ref()
            .and_then(|then| Some(send(then, "Next stage", &next_stage_prompt(then)?))),
    }
}

/// Renders a note that the buttons use the viewer's permissions. CloudWatch itself reports any
/// denial.
fn render_permissions_note(viewer: &ViewContext) -> Markup {
    html! {
        @if let Some(functions) = &viewer.functions {
            p class="soft" {
                "Apply, Next stage and Undo invoke the " code { (functions.name(ViewFunction::Restore.suffix())) } " function \
                    with your own permissions. "
                "If CloudWatch says that you are not authorized, nothing was changed: ask someone \
                 who has permission to invoke it."
            }
        }
    }
}

fn undo_button(viewer: &ViewContext, result: &RestoreResult, style: ButtonStyle) -> Markup {
    html! {
        @if let Some(undo) = &result.undo {
            (viewer.confirm_button(ViewFunction::Restore, &to_payload(undo), style, "Undo", &undo_prompt(undo)))
        }
    }
}

fn render_members(part: &RestoreResult, outcome: Outcome) -> Markup {
    let members = &part.members;
    let planned = outcome == Outcome::Planned;
    let no_source = if outcome == Outcome::Undone {
        "none"
    } else {
        "nothing: this member only loses its volume"
    };
    let id = |id: &Option<String>, fallback: &str| html! { @match id { Some(id) => span class="id" { (id) }, None => (fallback) } };
    let rows = html! {
        @for member in members {
            tr {
                td { (member.member) }
                td { (id(&member.snapshot, no_source)) }
                td { (member.zone.as_deref().unwrap_or_default()) }
                td { (id(&member.old_volume, "none")) }
                td { (id(&member.new_volume, if planned { "planned" } else { "none" })) }
                td { @if let Some(stage) = member.stage { (stage) } }
            }
        }
    };
    html! {
        h3 { (count(members.len(), "member")) " of " (part.etcd_cluster) }
        (table("Members", &["Member", "Source", "Zone", "Old volume", "New volume", "Stage"], &rows))
    }
}

/// Renders the steps that the function performs, with their progress.
fn render_function_steps(result: &RestoreResult) -> Markup {
    html! {
        details {
            summary { "What the function does, step by step" }
            @for part in result.parts() {
                @if !result.also.is_empty() { p { (etcd_clusters_at_start([&part.etcd_cluster])) } }
                ul class="notes" { @for step in &part.steps { li { (render_step_report(step)) } } }
            }
        }
    }
}

fn render_step_report(step: &StepReport) -> Markup {
    let label = match step.step {
        StepName::Create => "Create a volume",
        StepName::Wait => "Wait until it is available",
        StepName::Retire => "Retire",
        StepName::Tag => "Add the member's tags",
        StepName::Accept => "Check what protokube, etcd-manager and kops find",
    };
    let state = match step.state {
        StepState::Planned => "to do",
        StepState::Done => "done",
        StepState::Already => "already done",
    };
    html! {
        (label)
        @if let Some(member) = &step.member { ", " (member) }
        @if let Some(volume) = &step.volume { " " span class="id" { (volume) } }
        ": " (state)
    }
}

/// Buttons embedded in the restore checklist: policy dry run, apply, and next stage.
#[derive(Default)]
pub(crate) struct ChecklistButtons {
    pub(crate) dry_run: Option<Markup>,
    pub(crate) apply: Option<Markup>,
    pub(crate) next_stage: Option<Markup>,
}

fn render_checklist_step(viewer: &ViewContext, step: &Step, buttons: &ChecklistButtons) -> Markup {
    let show = |text: &Text| viewer.render_message_with(text, |span| button_or_text(span, buttons));
    html! {
        (show(&step.what))
        @if !step.details.is_empty() { span class="more" { (show(&step.details)) } }
    }
}

fn button_or_text(span: Span<'_>, buttons: &ChecklistButtons) -> Option<Markup> {
    let Span::Part { part, .. } = span else {
        return None;
    };
    let button = |lead: &str, button: &Option<Markup>, fallback: &str| {
        if let Some(button) = button {
            html! { (lead) div class="actions" { (button) } }
        } else {
            html! { (fallback) }
        }
    };
    Some(match part {
        Part::Do(Remedy::AskRestore) => {
            button("choose", &buttons.dry_run, "ask the restore function")
        }
        // This button is a step of its own. The others end a sentence.
        Part::Do(Remedy::Apply) => button("", &buttons.apply, "Apply the plan"),
        Part::Do(Remedy::NextStage) => {
            button("choose", &buttons.next_stage, "apply the next stage")
        }
        Part::Do(Remedy::Undo) => html! { "choose Undo" },
        // The view has a separate button for planning again, and no buttons for the other remedies.
        _ => return None,
    })
}
