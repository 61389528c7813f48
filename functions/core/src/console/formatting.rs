//! Formatting of times, lists and messages for all views.

use etcd_backup_contract::advice::{CopyableCommand, MessageBlock, Part, Span, Text};
pub(crate) use etcd_backup_contract::humanize::count;
pub(crate) use etcd_backup_contract::humanize::format_list;
use etcd_backup_contract::point::SetReport;
use etcd_backup_contract::{humanize, printable};
use jiff::Timestamp;
use maud::{Markup, PreEscaped, Render as _, html};

use crate::model::ec2::slot::Slot;

/// Formats a time for display, such as `2026-11-23 02:00 UTC`.
pub(crate) fn format_time(time: Timestamp) -> String {
    humanize::format_utc(time)
}

/// Formats a relative time, using the largest unit that gives a count of at least 2.
pub(crate) fn format_relative(time: Timestamp, now: Timestamp) -> String {
    match humanize::age(time, now) {
        Some((number, unit)) => format!("{number} {} ago", unit.plural),
        None if now.duration_since(time).as_secs() < 0 => "in the future".to_owned(),
        None => "just now".to_owned(),
    }
}

/// Formats a recovery point's age, or "none" if there is no point.
pub(crate) fn format_age(slot: Option<Slot>, now: Timestamp) -> String {
    slot.map_or_else(
        || "none".to_owned(),
        |slot| format_relative(slot.time(), now),
    )
}

/// Placeholder for the documentation base URL, inserted before each documentation path in a view.
/// Untrusted text is escaped, so it cannot contain this marker.
pub const DOCS_URL_PLACEHOLDER: &str = "<!--docs-->";

/// Renders a message as HTML, with text in backticks shown as code.
pub(crate) fn render_text(message: impl Into<Text>) -> Markup {
    render_text_with(&message.into(), CopyableCommand::from_part, |_| None)
}

/// Renders a message with a command block for each part that is `copyable`, and the markup from
/// `show` for other parts.
pub(super) fn render_text_with(
    message: &Text,
    copyable: impl Fn(&Part) -> Option<CopyableCommand>,
    show: impl Fn(Span<'_>) -> Option<Markup>,
) -> Markup {
    let blocks = message.blocks(copyable);
    html! {
        @for (index, block) in blocks.iter().enumerate() {
            @match block {
                MessageBlock::Command(line) => code class="command" { (line) },
                MessageBlock::Paragraph(text) if index == 0 => (paragraph(text, &show)),
                MessageBlock::Paragraph(text) => span class="more" { (paragraph(text, &show)) },
            }
        }
    }
}

fn paragraph(message: &Text, show: impl Fn(Span<'_>) -> Option<Markup>) -> Markup {
    let spans = message.spans();
    let is_part = |span: &Span<'_>| matches!(span, Span::Part { .. });
    // Render all spans between two parts together, because code in backticks can contain a link.
    let chunks = spans.chunk_by(|left, right| !is_part(left) && !is_part(right));
    html! {
        @for chunk in chunks {
            (show(chunk[0]).unwrap_or_else(|| render_spans(chunk)))
        }
    }
}

/// Renders consecutive spans of a message.
fn render_spans(spans: &[Span<'_>]) -> Markup {
    let mut html = String::new();
    let mut is_code = false;
    for span in spans {
        if let Span::Precondition(precondition) = span {
            html! { strong { (precondition.as_str()) } }.render_to(&mut html);
            continue;
        }
        if matches!(span, Span::Link(_)) && !is_code {
            html.push_str(DOCS_URL_PLACEHOLDER);
        }
        for (index, segment) in span.as_str().split('`').enumerate() {
            // Every segment except the first follows a backtick.
            if index > 0 {
                html.push_str(if is_code { "</code>" } else { "<code>" });
                is_code = !is_code;
            }
            segment.render_to(&mut html);
        }
    }
    if is_code {
        html.push_str("</code>");
    }
    PreEscaped(html)
}

/// Returns an error's human-readable first line, without the machine-readable result that follows.
pub(super) fn first_line(error: &Text) -> Text {
    let line = error.lines().next().unwrap_or_default();
    error.truncated(line.chars().count())
}

/// Sanitizes untrusted text for display.
pub(crate) fn sanitize(text: &str) -> String {
    printable::sentence(text).to_string()
}

/// Renders whether a point's members can start together, and in which order.
pub(crate) fn render_startup_order(SetReport { set, set_reason }: &SetReport) -> Markup {
    html! {
        p {
            @match set {
                Some(set) if set.contradicts => { "Its members are inconsistent: " (set.why) "." },
                Some(set) if set.order.len() > 1 => {
                    "It can be restored in two stages: first " (format_list(&set.order[0])) ", then "
                    (format_list(set.order[1..].iter().flatten())) ". Reason: " (set.why) "."
                },
                Some(_) => "All members can be restored together.",
                None => {
                    "It is not known whether its members can start together: "
                    (set_reason.as_deref().unwrap_or("no reason was found")) "."
                },
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relative_time_uses_largest_suitable_unit() {
        let now: Timestamp = "2026-11-23T02:30:00Z".parse().expect("a time");
        for (time, expected) in [
            ("2026-11-23T02:29:00Z", "just now"),
            ("2026-11-23T02:00:00Z", "30 minutes ago"),
            ("2026-11-23T00:30:00Z", "2 hours ago"),
            ("2026-11-21T03:30:00Z", "47 hours ago"),
            ("2026-11-20T02:30:00Z", "3 days ago"),
            ("2026-11-23T02:31:00Z", "in the future"),
        ] {
            assert_eq!(
                format_relative(time.parse().expect("a time"), now),
                expected
            );
        }
    }

    #[test]
    fn backticks_become_code_and_html_is_escaped() {
        let rendered = render_text("send `then` of <b>that</b>").into_string();
        assert_eq!(
            rendered,
            "send <code>then</code> of &lt;b&gt;that&lt;/b&gt;"
        );
    }

    #[test]
    fn list_is_joined_with_commas_and_conjunction() {
        assert_eq!(
            (
                format_list(["a"]).as_str(),
                format_list(["a", "b", "c"]).as_str(),
                format_list([""; 0]).as_str()
            ),
            ("a", "a, b and c", "")
        );
    }
}
