//! Lists of warnings, untrusted snapshots and clusters without backups, shared by several views.

use etcd_backup_contract::left_out::LeftOutCluster;
use etcd_backup_contract::warning::{Warning, merge_warnings};
use maud::{Markup, html};

use super::formatting::{count, format_time, render_text};
use super::view::ViewContext;
use crate::status::UntrustedSnapshotDetails;

/// Maximum number of warnings to show.
const MAX_WARNINGS: usize = 10;

pub(crate) fn render_warnings(viewer: &ViewContext, warnings: &[Warning]) -> Markup {
    let warnings = merge_warnings(warnings);
    html! {
        @if !warnings.is_empty() {
            h3 { "Warnings" }
            ul class="notes" { @for warning in warnings.iter().take(MAX_WARNINGS) { li { (viewer.render_message(&warning.message)) } } }
            @if warnings.len() > MAX_WARNINGS {
                p class="soft" {
                    (count(warnings.len() - MAX_WARNINGS, "more warning")) ". To see them all, send " code { "{}" }
                    " to the " code { "plan" } " function."
                }
            }
        }
    }
}

/// Renders the clusters that the stack does not back up, each with the parameter that causes this.
pub(super) fn render_left_out(left_out: &[LeftOutCluster]) -> Markup {
    html! {
        @if !left_out.is_empty() {
            h3 { "Not backed up" }
            ul class="notes" {
                @for it in left_out { li { strong { (it.cluster) } ": " (render_text(it.parameter.reason())) } }
            }
        }
    }
}

/// Renders a list of snapshots, each with the reason that it is untrusted.
pub(super) fn render_untrusted_snapshots(untrusted: &[&UntrustedSnapshotDetails]) -> Markup {
    html! {
        ul class="notes" {
            @for snapshot in untrusted {
                li { span class="id" { (snapshot.snapshot) } ", taken " (format_time(snapshot.started)) ": " (render_text(&snapshot.reason)) }
            }
        }
    }
}
