//! Shows the headline and the steps of `status`. The dashboard has no advice of its own.

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::status::Need;
use etcd_backup_contract::summary::single_suggested_recovery;
use maud::{Markup, html};

use super::action::{ButtonStyle, etcd_cluster_event};
use super::recovery::recorded;
use super::view::ViewContext;
use crate::status::HealthReport;

/// Returns whether the overview can advise on both etcd clusters at once.
pub(super) fn share_first_step(left: &HealthReport, right: &HealthReport) -> bool {
    let [first, other] = [left, right].map(|health| health.steps.first().map(|step| &step.what));
    left.etcd_cluster.cluster == right.etcd_cluster.cluster
        && left.diagnosis() == right.diagnosis()
        && left.cautions == right.cautions
        && first == other
}

/// Renders the headline, the cautions and the first step that these etcd clusters share. Only the
/// overview's first row `is_most_urgent`.
pub(super) fn render_first(
    viewer: &ViewContext,
    group: &[&HealthReport],
    is_most_urgent: bool,
) -> Markup {
    let health = group[0];
    let names: Vec<&str> = group
        .iter()
        .map(|it| it.etcd_cluster.name.as_str())
        .collect();
    let headline = health
        .diagnosis()
        .headline(health.etcd_cluster.cluster.as_str(), &names);
    let has_own_button = viewer.can_recover() && health.need == Need::Restore;
    let is_prominent = is_most_urgent && offers_restore(health) && !has_own_button;
    let (cautions, steps) = (&health.cautions, &health.steps);
    html! {
        (render_headline(viewer, health, &headline))
        @for caution in cautions { div { (viewer.render_advice(&caution.full_text())) } }
        @if let Some(step) = steps.first() { div { (render_what(viewer, step, is_prominent)) } }
        // The row looks healthy after a restore, so its first step could pass for the last.
        @if health.has_closing_steps && steps.len() > 1 {
            p { "More steps follow on each etcd cluster's page." }
        }
    }
}

/// Renders an etcd cluster's button in the overview. If the first step is just to run a recovery,
/// the button plans that recovery. Otherwise it opens the view that lists all steps.
pub(super) fn button(
    viewer: &ViewContext,
    health: &HealthReport,
    is_most_urgent: bool,
) -> Option<Markup> {
    let step = health.steps.first()?;
    if viewer.can_recover()
        && is_single_action(step)
        && let Some(recovery) = single_suggested_recovery([&step.what])
        && !recovery.undo
    {
        return Some(
            viewer.plan_recovery_button(recovery, ButtonStyle::primary_if(is_most_urgent)),
        );
    }
    if health.all_steps().count() == 1 && step.details.is_empty() {
        return None;
    }
    let is_recommended = is_most_urgent && health.need.is_urgent() && !offers_restore(health);
    Some(viewer.open_button(
        &etcd_cluster_event(&health.etcd_cluster),
        ButtonStyle::primary_if(is_recommended),
        "All steps",
    ))
}

/// Returns whether the step has exactly one action. If a step has several, a button for one of them
/// would let the operator skip another command or a decision.
fn is_single_action(step: &Step) -> bool {
    step.what.parts().count() == 1
}

/// Returns whether the first step is just to plan a restore or a recovery.
fn offers_restore(health: &HealthReport) -> bool {
    (health.need == Need::Restore || health.explains_replaced_data())
        && health.steps.first().is_some_and(is_single_action)
}

pub(super) fn render_all(viewer: &ViewContext, health: &HealthReport) -> Markup {
    html! {
        (render_headline(viewer, health, &health.headline()))
        ol class="next" {
            @for (index, step) in health.all_steps().enumerate() {
                li {
                    div { (render_what(viewer, step, index == health.cautions.len() && offers_restore(health))) }
                    @if !step.details.is_empty() { div class="more" { (viewer.render_advice(&step.details)) } }
                }
            }
        }
    }
}

fn render_what(viewer: &ViewContext, step: &Step, is_prominent: bool) -> Markup {
    let style = if is_prominent {
        ButtonStyle::Primary
    } else {
        ButtonStyle::Link
    };
    viewer.render_advice_as(&step.what, style)
}

fn render_headline(viewer: &ViewContext, health: &HealthReport, headline: &str) -> Markup {
    html! {
        p { strong { (headline) } }
        (recorded::render_progress(viewer, health).unwrap_or_default())
    }
}
