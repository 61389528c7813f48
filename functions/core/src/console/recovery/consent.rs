//! Requires the user to type the cluster name before a recovery starts. Widgets cannot run scripts,
//! so the function compares the name. This only prevents mistakes: IAM controls who may start a
//! recovery.

use etcd_backup_contract::advice::Fields;
use etcd_backup_contract::recover::Event;
use maud::{Markup, html};

use super::offer::without_confirmation;
use crate::console::action::{ButtonStyle, to_payload};
use crate::console::badge::Badge;
use crate::console::formatting::sanitize;
use crate::console::functions::ViewFunction;
use crate::console::page::{notice, render_page};
use crate::console::view::{TYPED_NAME_FIELD, ViewContext};

/// Renders the view that asks for the cluster name again, or returns `None` if the function may act
/// on the event.
#[must_use]
pub fn render_unconfirmed_recovery(viewer: &ViewContext, event: &Event) -> Option<String> {
    let typed = &viewer.typed_name;
    let cluster = event.cluster.as_ref();
    let is_confirmed = cluster.is_some_and(|cluster| cluster.eq_ignore_ascii_case(typed));
    if is_confirmed || !needs_consent(event) {
        return None;
    }
    let reason = html! {
        @if typed.is_empty() {
            p { "You did not type the cluster name." }
        } @else {
            p { code { (sanitize(typed)) } " does not match the cluster name." }
        }
    };
    let body = html! {
        (notice(Badge::Partial, "Nothing was started", &reason))
        (form(viewer, event))
    };
    let plan_again = viewer.replan_button(&Fields::default(), ButtonStyle::Normal);
    let actions = html! { (plan_again.unwrap_or_default()) (viewer.home_button()) };
    let title = html! { "Not confirmed" };
    Some(render_page(viewer, &viewer.event, &title, &actions, &body))
}

/// Returns whether the event does more than plan a recovery or follow an execution.
pub(super) fn needs_consent(event: &Event) -> bool {
    *event != without_confirmation(event.clone())
}

/// Renders the cluster name field and the button that sends the `apply` event.
pub(super) fn form(viewer: &ViewContext, apply: &Event) -> Markup {
    let cluster = apply.cluster.as_deref().unwrap_or_default();
    let event = to_payload(apply);
    // Only a rollback has `replace`, and the cluster may be healthy.
    let style = ButtonStyle::primary_if(apply.replace != Some(true));
    html! {
        form class="actions" method="dialog" {
            label for="evb-name" { "To confirm, type the cluster name, " code { (sanitize(cluster)) } }
            input type="text" id="evb-name" name=(TYPED_NAME_FIELD) autocomplete="off" spellcheck="false";
            (viewer.call_button(ViewFunction::Recover, &event, style, "Start"))
            (viewer.call_on_enter(ViewFunction::Recover, &event))
        }
    }
}
