//! The readiness check: its button and its result.

use etcd_backup_contract::readiness::{Event, Outcome, Response, SkipReason};
use maud::{Markup, html};

use super::action::{ButtonStyle, to_payload};
use super::badge::Badge;
use super::formatting::{format_list, format_time, render_text, sanitize};
use super::functions::ViewFunction;
use super::notes::{render_left_out, render_warnings};
use super::page::{notice, render_page};
use super::view::ViewContext;

/// Renders the button that checks the readiness of one cluster, or of all clusters. The button
/// invokes the `recover` function if the stack has it, because that function runs more checks.
pub(super) fn button(viewer: &ViewContext, cluster: Option<&str>) -> Markup {
    let event = Event {
        check: Some(true),
        cluster: cluster.map(str::to_owned),
    };
    viewer.call_button(
        check_function(viewer),
        &to_payload(&event),
        ButtonStyle::Normal,
        "Check readiness",
    )
}

fn check_function(viewer: &ViewContext) -> ViewFunction {
    match &viewer.functions {
        Some(functions) if functions.has_recover => ViewFunction::Recover,
        _ => ViewFunction::Restore,
    }
}

/// Renders the result of a readiness check.
#[must_use]
pub fn render_readiness(viewer: &ViewContext, response: &Response) -> String {
    let report = &response.report;
    let function = check_function(viewer);
    let badge = match response.outcome {
        Outcome::NotReady => Badge::Partial,
        Outcome::Ready if report.checked.is_empty() => Badge::Pending,
        Outcome::Ready if report.unverified().next().is_some() => Badge::Pending,
        Outcome::Ready => Badge::Verified,
    };
    let explanation = html! {
        p { "This was a dry run. Nothing was changed, and a problem here is no reason to restore." }
        @if function == ViewFunction::Recover {
            p { "The " code { "restore" } " function has its own role, so check it too." }
            div class="actions" {
                (viewer.call_button(ViewFunction::Restore, &viewer.event, ButtonStyle::Normal, "Check restore"))
            }
        }
    };
    let body = html! {
        (notice(badge, &response.headline(), &explanation))
        (section("Problems", &report.problems, |problem| html! {
            @if let Some(cluster) = &problem.cluster { strong { (sanitize(cluster)) } ": " }
            (render_text(&problem.message))
        }))
        @if !report.missed.is_empty() {
            h3 { "Out of time" }
            p { "Check these clusters one at a time: " (format_list(&report.missed)) }
        }
        (render_left_out(&report.left_out))
        (render_warnings(viewer, &report.warnings))
        (section("Checked", &report.checked, |checked| html! {
            (checked.etcd_cluster) " of " (checked.cluster) ": the point of " (format_time(checked.recovery_point))
        }))
        (section("Skipped", &report.skipped, |skipped| html! {
            (skipped.etcd_cluster) " of " (skipped.cluster) ": " (skip_reason_label(skipped.reason))
        }))
        (section("Not checked", &report.unchecked, |unchecked| render_text(unchecked.message.as_str())))
    };
    let title = html! { "Readiness of the " (function.suffix()) " function" };
    let actions =
        html! { (viewer.retry_button("Check again", ButtonStyle::Normal)) (viewer.home_button()) };
    render_page(viewer, &viewer.event, &title, &actions, &body)
}

fn section<T>(title: &str, entries: &[T], item: impl Fn(&T) -> Markup) -> Markup {
    html! {
        @if !entries.is_empty() {
            h3 { (title) }
            ul class="notes" { @for entry in entries { li { (item(entry)) } } }
        }
    }
}

fn skip_reason_label(reason: SkipReason) -> &'static str {
    match reason {
        SkipReason::Deleted => "deleted",
        SkipReason::BeingRestored => "a restore is in progress",
        SkipReason::TooNew => "too new to have a recovery point",
    }
}
