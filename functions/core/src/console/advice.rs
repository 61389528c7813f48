//! Renders advice, with buttons for actions that the dashboard supports and copyable blocks for
//! other commands and events.

use etcd_backup_contract::advice::{
    CopyableCommand, Fields, Part, Remedy, Request, Span, Text, enabled_flag, join,
};
use etcd_backup_contract::humanize::{etcd_clusters, format_utc};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::{field, links, text};
use maud::{Markup, html};
use serde::Deserialize as _;
use serde_json::Value;

use super::action::{ButtonStyle, navigation_event, to_payload};
use super::confirmation;
use super::formatting::render_text_with;
use super::functions::ViewFunction;
use super::recovery::offer::UNDO_LABEL;
use super::view::ViewContext;

impl ViewContext {
    /// Renders a message with its buttons and commands.
    pub(crate) fn render_message(&self, message: &Text) -> Markup {
        self.render_message_with(message, |_| None)
    }

    /// Like [`Self::render_message`], but `show` may render any span instead.
    pub(super) fn render_message_with(
        &self,
        message: &Text,
        show: impl Fn(Span<'_>) -> Option<Markup>,
    ) -> Markup {
        let copyable = |part: &Part| match self.button_for(part, ButtonStyle::Link) {
            Some(_) => None,
            None => self.copyable(part),
        };
        render_text_with(message, copyable, |span| {
            show(span).or_else(|| self.render_button(span, ButtonStyle::Link))
        })
    }

    fn render_button(&self, span: Span<'_>, style: ButtonStyle) -> Option<Markup> {
        let Span::Part { part, rendered } = span else {
            return None;
        };
        if self.can_recover() && *part == Part::Fields(enabled_flag(field!(recover.undo))) {
            return Some(html! { "the " em { (UNDO_LABEL) } " button" });
        }
        let button = self.button_for(part, style)?;
        let begins_sentence = rendered.starts_with(char::is_uppercase);
        Some(html! { @if begins_sentence { "Choose " } @else { "choose " } (button) })
    }

    /// Renders advice as complete sentences, with each action as a link.
    pub(crate) fn render_advice(&self, advice: &Text) -> Markup {
        self.render_advice_as(advice, ButtonStyle::Link)
    }

    /// Renders advice whose only action gets this style. With several, the operator must choose, so
    /// all are links.
    pub(super) fn render_advice_as(&self, advice: &Text, style: ButtonStyle) -> Markup {
        let style = if advice.action_count() == 1 {
            style
        } else {
            ButtonStyle::Link
        };
        let mut sentences = text![advice, "."];
        let suggests_recover = advice
            .parts()
            .any(|part| matches!(part, Part::Do(Remedy::Recover(_))));
        if suggests_recover && self.functions.is_some() && !self.can_recover() {
            sentences.push(text![
                " To recover from this page, set the stack parameters `Recover=on` and `Store` (",
                links::ENABLE_RECOVER,
                ")."
            ]);
        }
        let steps = sentences.steps();
        let passages =
            steps.chunk_by(|left, right| !left.offers_deletion() && !right.offers_deletion());
        html! {
            @for passage in passages {
                @let text = Text::from_steps(passage.iter().cloned());
                @let shown = self.render_message_with(&text, |span| self.render_button(span, style));
                @if text.offers_deletion() {
                    details { summary { "Was the cluster deleted?" } (shown) }
                } @else {
                    (shown)
                }
            }
        }
    }

    /// Returns a copyable command for the part. Adds the region to a CLI command, because the
    /// operator's shell may default to a different one.
    pub(super) fn copyable(&self, part: &Part) -> Option<CopyableCommand> {
        let mut copyable = CopyableCommand::from_part(part)?;
        if let (Part::Do(Remedy::Recover(_)), Some(functions)) = (part, &self.functions) {
            copyable.line = format!("{} --region {}", copyable.line, functions.region());
        }
        if let (Part::Do(Remedy::Send(request)), Some(functions)) = (part, &self.functions) {
            let function = functions.name(request.function());
            copyable.intro =
                format!("send this event from the Test tab of the `{function}` Lambda function");
        }
        Some(copyable)
    }

    fn button_for(&self, part: &Part, style: ButtonStyle) -> Option<Markup> {
        let called = self.functions.as_ref()?.called;
        match part {
            Part::Do(Remedy::Recover(flags)) if self.can_recover() => {
                Some(self.plan_recovery_button(flags, style))
            }
            Part::Do(Remedy::PlanAgain(extra)) if called == ViewFunction::Plan => {
                self.added_fields_button(extra)
            }
            Part::Do(Remedy::Again(extra) | Remedy::PlanAgain(extra)) => {
                self.replan_button(extra, ButtonStyle::Link)
            }
            Part::Do(Remedy::Send(request)) => self.request_button(request, style),
            _ => None,
        }
    }

    /// Renders a button that plans this view's manual restore again, with these fields.
    fn added_fields_button(&self, extra: &Fields) -> Option<Markup> {
        if extra.0.is_empty() {
            return None;
        }
        let planned = Event::deserialize(&self.event).ok()?.with_name_list();
        let event = Event::deserialize(&extra.0).ok()?.or(planned);
        let label = if self.adds_replace(&event) {
            self.plan_label(&event)
        } else {
            format!("Plan with {}", join(extra.0.keys()))
        };
        let event = to_payload(&event);
        Some(self.call_button(ViewFunction::Plan, &event, ButtonStyle::Link, &label))
    }

    /// Renders a button for the request, or returns `None` if its function has no view for it.
    fn request_button(&self, request: &Request, mut style: ButtonStyle) -> Option<Markup> {
        let (function, label) = match request {
            Request::Verify(_) => (ViewFunction::Verify, "Verify now"),
            Request::Restore(event) => match event.mode? {
                Mode::Plan => {
                    let (payload, label) = (to_payload(event), self.plan_label(event));
                    return Some(self.call_button(ViewFunction::Plan, &payload, style, &label));
                }
                Mode::Apply if event.parts().iter().any(|part| part.stage > Some(1)) => {
                    // The status leads to nothing else between two stages.
                    if self.functions.as_ref()?.called == ViewFunction::Console {
                        style = ButtonStyle::Primary;
                    }
                    (ViewFunction::Restore, "Next stage")
                }
                Mode::Undo => (ViewFunction::Restore, "Undo"),
                Mode::List => {
                    let view = navigation_event(
                        event.cluster.as_ref()?,
                        event.etcd_cluster.as_ref()?,
                        None,
                    );
                    return Some(self.open_button(&view, style, "Show the etcd cluster"));
                }
                Mode::Apply => return None,
            },
            Request::Backup(_) | Request::Export(_) | Request::Objects(_) => return None,
        };
        let event = Value::Object(request.fields().0);
        let confirm = confirmation::retry_prompt(function, &event);
        Some(self.button(function, &event, style, label, confirm.as_deref()))
    }

    /// Labels a plan by what it adds, so that it differs from the button that led to it, and from the
    /// other answer to a question.
    fn plan_label(&self, event: &Event) -> String {
        let parts = event.parts();
        if self.shown_parts().len() > parts.len() {
            return format!(
                "Plan only {}",
                etcd_clusters(parts.iter().map(Event::part_name))
            );
        }
        let time = event.recovery_point.as_ref().or(event.at.as_ref());
        let time = time.and_then(|time| time.parse().ok()).map(format_utc);
        let label = match time {
            Some(time) if event.replace == Some(true) => format!("Plan a rollback to {time}"),
            Some(time) => format!("Plan a restore to {time}"),
            None if self.adds_replace(event) => "Plan a restore".to_owned(),
            None => "Plan a manual restore".to_owned(),
        };
        if self.adds_replace(event) {
            return format!("{label} that discards the volumes' data");
        }
        label
    }

    /// Returns whether this view is a plan that keeps volumes which `event` would replace.
    fn adds_replace(&self, event: &Event) -> bool {
        let replaced = |parts: &[Event]| parts.iter().filter(|it| it.replace == Some(true)).count();
        let called = self.functions.as_ref().map(|it| it.called);
        called == Some(ViewFunction::Plan)
            && replaced(&event.parts()) > replaced(&self.shown_parts())
    }

    fn shown_parts(&self) -> Vec<Event> {
        let shown = Event::deserialize(&self.event);
        shown.map(|it| it.parts()).unwrap_or_default()
    }
}
