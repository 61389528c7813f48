//! The views returned by the `recover` function.

use etcd_backup_contract::advice::{Fields, Text};
use etcd_backup_contract::recover::{
    Change, Event, Execution, MemberReplacement, Outcome, Recover, Response, Way,
};
use maud::{Markup, html};

use super::consent::{form, needs_consent};
use crate::console::action::{ButtonStyle, to_payload};
use crate::console::badge::Badge;
use crate::console::formatting::{first_line, format_list, render_text, sanitize};
use crate::console::functions::ViewFunction;
use crate::console::notes::render_warnings;
use crate::console::page::{checklist, notice, render_page, table};
use crate::console::view::ViewContext;

/// Renders a `recover` response.
#[must_use]
pub fn render_recovery(viewer: &ViewContext, response: &Response) -> String {
    let (state, body) = match response.outcome {
        Outcome::Planned => ("Plan", render_plan(viewer, response)),
        Outcome::Waiting => ("No plan yet", render_waiting(viewer, response)),
        Outcome::Refused => ("Refused", render_refused(viewer, response)),
        Outcome::Started | Outcome::Running => ("In progress", render_running(viewer, response)),
        Outcome::Stopped => ("Stopped", render_stopped(viewer, response)),
        Outcome::Recovered | Outcome::Undone | Outcome::Withdrawn => {
            ("Finished", render_finished(viewer, response))
        }
    };
    let subject = response.operation_name();
    let title = html! { (state) ": " (sanitize(&subject)) " of " (sanitize(&response.cluster)) };
    let body = html! {
        (body)
        @if let Some(execution) = &response.execution { (render_execution_link(execution)) }
    };
    render_page(viewer, &viewer.event, &title, &viewer.home_button(), &body)
}

/// Renders a `recover` error. The view does not claim that nothing happened, because an execution
/// may be running even if the call to start or describe it failed.
#[must_use]
pub fn render_recovery_error(viewer: &ViewContext, reason: &Text) -> String {
    let reason = html! { p { (render_text(first_line(reason))) } };
    let body = html! {
        (notice(Badge::Partial, "The request failed", &reason))
        @if let Some(apply) = viewer.recover_event().filter(needs_consent) {
            p { "It is safe to try again, because a plan starts only once." }
            (form(viewer, &apply))
        } @else {
            p { "This does not affect a recovery in progress." }
            div class="actions" { (viewer.retry_button("Try again", ButtonStyle::Primary)) }
        }
    };
    let title = html! { "Error" };
    render_page(viewer, &viewer.event, &title, &viewer.home_button(), &body)
}

fn render_plan(viewer: &ViewContext, plan: &Response) -> Markup {
    let consequences = html! {
        @if let Some(replacement) = &plan.replacement {
            @for paragraph in replacement.consequences() { p { (render_text(paragraph)) } }
        } @else {
            p { (viewer.render_message(&plan.consequences(viewer.now))) }
            @if let Some(groups) = plan.describe_stopped_groups() { p { (sanitize(&groups)) } }
        }
    };
    html! {
        p { strong { (render_text(plan.proposal_headline(viewer.now))) } }
        @if plan.replacement.is_none() { (render_data_sources(viewer, plan)) }
        (notice(Badge::Untrusted, "Before you start", &consequences))
        // Show warnings above the button, since they may be a reason not to start.
        (render_warnings(viewer, &plan.warnings))
        @if let Some(apply) = &plan.apply { (form(viewer, apply)) }
        (render_temp_snapshots(plan))
    }
}

fn render_data_sources(viewer: &ViewContext, plan: &Response) -> Markup {
    let has_new_volumes = plan.began.is_some() || plan.way == Way::Back;
    let volumes = if has_new_volumes {
        "Old volumes"
    } else {
        "Volumes"
    };
    let rows = html! {
        @for etcd in &plan.etcd_clusters {
            tr {
                td { (etcd.etcd_cluster) }
                td {
                    (etcd.volumes) " of " (etcd.members)
                    @if etcd.change == Change::Restore { ", " span class="bad" { "no quorum" } }
                }
                td class="long" { (etcd.describe_new_data(plan.way, viewer.now).as_deref().unwrap_or("its current volumes")) }
            }
        }
    };
    table("etcd clusters", &["etcd", volumes, "Data source"], &rows)
}

fn render_temp_snapshots(response: &Response) -> Markup {
    html! {
        @if !response.probes.is_empty() {
            p class="soft" {
                "Planning only took temporary snapshots, which the recovery or a later plan will \
                 delete: "
                span class="id" { (sanitize(&format_list(&response.probes))) }
            }
        }
    }
}

fn render_waiting(viewer: &ViewContext, response: &Response) -> Markup {
    let body = html! {
        p { "The plan needs " (response.describe_awaited_snapshots()) ". This usually takes a \
             few minutes. Nothing starts until you confirm the plan." }
        div class="actions" { (viewer.retry_button("Check again", ButtonStyle::Primary)) }
    };
    html! {
        (notice(Badge::Pending, "Waiting for a snapshot", &body))
        (render_warnings(viewer, &response.warnings))
        (render_options(viewer, response))
        (render_temp_snapshots(response))
    }
}

fn render_refused(viewer: &ViewContext, response: &Response) -> Markup {
    let reasons = html! {
        ul class="notes" { @for refusal in &response.refusals { li { (viewer.render_message(&refusal.message)) } } }
    };
    let plan_again = viewer.replan_button(&Fields::default(), ButtonStyle::Normal);
    html! {
        (notice(Badge::Partial, "Cannot continue", &reasons))
        (render_nodes(response))
        (render_warnings(viewer, &response.warnings))
        @if let Some(button) = plan_again { div class="actions" { (button) } }
        (render_next_steps(viewer, response))
        (render_temp_snapshots(response))
    }
}

fn render_running(viewer: &ViewContext, response: &Response) -> Markup {
    let headline = match &response.phase {
        Some(phase) => format!("The stack is at this step: {}", sanitize(phase)),
        None => "Started".to_owned(),
    };
    let follow = response.execution.as_ref().map(|execution| Event {
        cluster: Some(response.cluster.clone()),
        follow: Some(execution.arn.clone()),
        ..Event::default()
    });
    let body = html! {
        p { "You can close this page; the result will be sent to the alarm topic. This view \
             updates only when you choose Refresh." }
        @if let Some(follow) = follow {
            div class="actions" { (viewer.call_button(ViewFunction::Recover, &to_payload(&follow), ButtonStyle::Primary, "Refresh")) }
        }
    };
    html! {
        (notice(Badge::Pending, &headline, &body))
        (render_warnings(viewer, &response.warnings))
    }
}

fn render_stopped(viewer: &ViewContext, response: &Response) -> Markup {
    let body = html! {
        @if let Some(reason) = &response.stopped { p { "Reason: " (viewer.render_message(reason)) } }
        (render_nodes(response))
    };
    html! {
        (notice(Badge::Corrupt, "Stopped before completion", &body))
        (render_warnings(viewer, &response.warnings))
        @if response.replacement.is_some() {
            (render_next_steps(viewer, response))
        } @else {
            (render_options(viewer, response))
        }
    }
}

/// Renders the next steps as an unnumbered list, because they are alternatives.
fn render_options(viewer: &ViewContext, response: &Response) -> Markup {
    html! {
        ul class="notes" { @for step in response.next_steps.iter() { li { (viewer.render_message(&step.full_text())) } } }
    }
}

fn render_next_steps(viewer: &ViewContext, response: &Response) -> Markup {
    let steps = response.next_steps.iter();
    html! {
        @if !response.next_steps.is_empty() {
            h3 { "Next steps" }
            (checklist(steps.map(|step| viewer.render_message(&step.full_text()))))
        }
    }
}

fn render_nodes(response: &Response) -> Markup {
    html! { @if let Some(nodes) = &response.nodes { p { (sanitize(&nodes.describe())) } } }
}

fn render_finished(viewer: &ViewContext, response: &Response) -> Markup {
    if let Some(replacement) = &response.replacement {
        return render_replaced_member(viewer, response, replacement);
    }
    let has_started_etcd = response.outcome != Outcome::Withdrawn;
    let badge = if has_started_etcd && response.is_success() {
        Badge::Verified
    } else {
        Badge::Partial
    };
    let state = html! {
        (render_nodes(response))
        @if has_started_etcd { p { (render_text(response.describe_downtime_and_health())) } }
    };
    let can_be_undone =
        response.outcome == Outcome::Recovered && response.names_without_old_quorum().is_empty();
    let undo = Recover {
        cluster: Some(response.cluster.clone()),
        undo: true,
        ..Recover::default()
    };
    html! {
        (notice(badge, &response.completion_headline(viewer.now), &state))
        @if has_started_etcd { (render_health_table(viewer, response)) }
        (render_warnings(viewer, &response.warnings))
        (render_next_steps(viewer, response))
        @if can_be_undone { div class="actions" { (viewer.plan_recovery_button(&undo, ButtonStyle::Normal)) } }
    }
}

/// Renders a finished replacement. It has no undo, because etcd has removed the member's old ID.
fn render_replaced_member(
    viewer: &ViewContext,
    response: &Response,
    replacement: &MemberReplacement,
) -> Markup {
    let result = html! { p { (render_text(replacement.describe_result())) } };
    html! {
        (notice(Badge::Verified, &response.completion_headline(viewer.now), &result))
        (render_warnings(viewer, &response.warnings))
        (render_next_steps(viewer, response))
    }
}

/// Renders a table of each etcd cluster's data and the members confirmed to be running.
fn render_health_table(viewer: &ViewContext, response: &Response) -> Markup {
    let rows = html! {
        @for etcd in &response.etcd_clusters {
            @let unconfirmed = etcd.unproven.as_deref().unwrap_or_default();
            tr {
                td { (etcd.etcd_cluster) }
                td class="long" { (etcd.describe_new_data(response.way, viewer.now).as_deref().unwrap_or("unchanged")) }
                td {
                    (etcd.members.saturating_sub(unconfirmed.len())) " of " (etcd.members)
                    @if !unconfirmed.is_empty() { ", " span class="bad" { "but not " (format_list(unconfirmed)) } }
                }
            }
        }
    };
    table(
        "etcd clusters",
        &["etcd", "Data", "Confirmed running"],
        &rows,
    )
}

fn render_execution_link(execution: &Execution) -> Markup {
    html! {
        div class="actions" { a class="name" href=(execution.link) { "View the execution in Step \
            Functions" } }
    }
}
