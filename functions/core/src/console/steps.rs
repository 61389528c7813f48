//! Shows the headline and the steps of `status`. The dashboard has no advice of its own.

use etcd_backup_contract::advice::{Request, Step, Text};
use etcd_backup_contract::summary::single_suggested_recovery;
use maud::{Markup, html};

use super::action::{ButtonStyle, etcd_cluster_event};
use super::recovery::recorded;
use super::view::ViewContext;
use crate::model::point::advice::manual_restore_advice;
use crate::status::HealthReport;

/// Renders the headline and the first step.
pub(super) fn render_first(viewer: &ViewContext, health: &HealthReport) -> Markup {
    html! {
        (headline(viewer, health))
        @if let Some(step) = health.steps.first() {
            p { (viewer.render_advice(&step.what)) }
            @if let Some(advice) = manual_restore(viewer, step) { p { (viewer.render_advice(&advice)) } }
        }
    }
}

/// Returns the manual alternative from a step's details, if the step suggests a recovery that this
/// stack cannot run.
fn manual_restore(viewer: &ViewContext, step: &Step) -> Option<Text> {
    if viewer.functions.as_ref()?.has_recover {
        return None;
    }
    single_suggested_recovery([&step.what])?;
    let plan = step
        .details
        .requests()
        .find(|request| matches!(request, Request::Restore(_)))?;
    Some(manual_restore_advice(plan.clone()))
}

/// Renders an etcd cluster's button in the overview. If the first step is just to run a recovery,
/// the button plans that recovery. Otherwise it opens the view that lists all steps.
pub(super) fn button(viewer: &ViewContext, health: &HealthReport) -> Option<Markup> {
    let step = health.steps.first()?;
    if viewer.can_recover()
        && is_single_action(step)
        && let Some(recovery) = single_suggested_recovery([&step.what])
        && !recovery.undo
    {
        return Some(viewer.plan_recovery_button(recovery, ButtonStyle::Primary));
    }
    if health.steps.len() == 1 && step.details.is_empty() {
        return None;
    }
    let style = if health.need.is_urgent() {
        ButtonStyle::Primary
    } else {
        ButtonStyle::Normal
    };
    Some(viewer.open_button(
        &etcd_cluster_event(&health.etcd_cluster),
        style,
        "All steps",
    ))
}

/// Returns whether the step has exactly one action. If a step has several, a button for one of them
/// would let the operator skip another command or a decision.
fn is_single_action(step: &Step) -> bool {
    step.what.parts().count() == 1
}

pub(super) fn render_all(viewer: &ViewContext, health: &HealthReport) -> Markup {
    html! {
        (headline(viewer, health))
        ol class="next" {
            @for step in &health.steps {
                li {
                    p { (viewer.render_advice(&step.what)) }
                    @if !step.details.is_empty() { p class="more" { (viewer.render_advice(&step.details)) } }
                }
            }
        }
    }
}

fn headline(viewer: &ViewContext, health: &HealthReport) -> Markup {
    html! {
        p { strong { (health.headline()) } }
        (recorded::render_progress(viewer, health).unwrap_or_default())
    }
}
