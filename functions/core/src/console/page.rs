//! The layout and size limit shared by all views.

use maud::{Markup, PreEscaped, html};
use serde_json::Value;

use super::action::anchor;
use super::badge::Badge;
use super::formatting::format_time;
use super::view::{Theme, ViewContext};

/// Maximum size of a view, in bytes. A Lambda response is limited to 6 MB, in which the HTML is a
/// JSON string with escaped quotes. Browsers render a tenth of that without delay.
pub const MAX_VIEW_BYTES: usize = 600_000;

const STYLE: &str = include_str!("style.css");

/// Renders a view from its title, actions and body. `view_event` is the event that opens it.
pub(crate) fn render_page(
    viewer: &ViewContext,
    view_event: &Value,
    title: &Markup,
    actions: &Markup,
    body: &Markup,
) -> String {
    let rendered = render_layout(viewer, view_event, title, actions, body);
    debug_assert!(
        rendered.matches(r#"class="btn primary""#).count() <= 1,
        "a page should have at most one prominent button: {rendered}"
    );
    #[cfg(test)]
    dashboard_buttons::check_labels(&rendered);
    if rendered.len() <= MAX_VIEW_BYTES {
        return rendered;
    }
    let fallback = html! {
        p { "There is more here than a dashboard can show. Name the cluster in the widget's \
             parameters, or invoke the function yourself." }
    };
    render_layout(viewer, view_event, title, actions, &fallback)
}

fn render_layout(
    viewer: &ViewContext,
    view_event: &Value,
    title: &Markup,
    actions: &Markup,
    body: &Markup,
) -> String {
    let theme = match viewer.theme {
        Theme::Light => "color-scheme: light",
        Theme::Dark => "color-scheme: dark",
        Theme::Auto => "color-scheme: light dark",
    };
    // Only a static HTML file has several views that need anchors.
    let id = match viewer.functions {
        Some(_) => None,
        None => Some(anchor(view_event)),
    };
    let rendered = html! {
        // Disable CloudWatch's default styles, which are meant for unstyled HTML.
        div class="evb cwdb-no-default-styles" style=(theme) id=[id] {
            header {
                div {
                    h2 { (title) }
                    p class="soft" { "As of " (format_time(viewer.now)) }
                }
                div class="actions" { (actions) }
            }
            // `<style>` must not be the first element, because a browser would move it into
            // `<head>`, which the dashboard does not use. Views in a static HTML file omit it,
            // because they share one stylesheet.
            @if viewer.functions.is_some() { style { (PreEscaped(STYLE)) } }
            (body)
        }
    };
    rendered.into_string()
}

/// Renders a table that may be wider than the dashboard. It is focusable, to allow keyboard
/// scrolling.
pub(crate) fn table(name: &str, columns: &[&str], rows: &Markup) -> Markup {
    html! {
        div class="scroll" role="region" tabindex="0" aria-label=(name) {
            table {
                @if !columns.is_empty() { thead { tr { @for column in columns { th scope="col" { (column) } } } } }
                tbody { (rows) }
            }
        }
    }
}

/// Renders a message box in the badge's color.
pub(crate) fn notice(badge: Badge, headline: &str, body: &Markup) -> Markup {
    html! {
        div class={ "box " (badge.css_class()) } {
            span class="state" { (badge.icon()) span { (headline) } }
            (body)
        }
    }
}

/// Renders numbered steps with checkboxes.
pub(crate) fn checklist(steps: impl Iterator<Item = Markup>) -> Markup {
    html! {
        ol class="steps" {
            @for (n, step) in steps.enumerate() {
                li {
                    input type="checkbox" aria-label={ "Step " (n + 1) " is done" };
                    div { (step) }
                }
            }
        }
    }
}
