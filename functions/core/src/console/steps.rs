//! Shows the steps of `status`. The dashboard has no advice of its own.

use maud::{Markup, html};

use super::action::{ButtonStyle, open_etcd_cluster};
use super::recovery::recorded;
use super::view::Viewer;
use crate::status::Health;

/// The first step, and the way to the others.
pub(super) fn first(viewer: &Viewer, health: &Health) -> Markup {
    html! {
        @if let Some(recovery) = &health.recovery { (recorded::under_way(viewer, recovery)) }
        @if let Some(step) = health.steps.first() {
            p {
                (viewer.advice(&step.what))
                @if health.steps.len() > 1 || !step.details.is_empty() {
                    " " (viewer.open(&open_etcd_cluster(&health.etcd_cluster), ButtonStyle::Name, "Show all steps"))
                }
            }
        }
    }
}

pub(super) fn all(viewer: &Viewer, health: &Health) -> Markup {
    html! {
        @if let Some(recovery) = &health.recovery { (recorded::under_way(viewer, recovery)) }
        ol class="next" {
            @for step in &health.steps {
                li {
                    p { (viewer.advice(&step.what)) }
                    @if !step.details.is_empty() { p { (viewer.advice(&step.details)) } }
                }
            }
        }
    }
}
