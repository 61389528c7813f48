//! Renders advice, with buttons for actions that the dashboard supports and copyable blocks for
//! other commands and events.

use etcd_backup_contract::advice::{
    CopyableCommand, Fields, Part, Remedy, Request, Span, Text, enabled_flag, join,
};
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
        let copyable = |part: &Part| match self.button_for(part) {
            Some(_) => None,
            None => self.copyable(part),
        };
        render_text_with(message, copyable, |span| {
            show(span).or_else(|| self.render_button(span))
        })
    }

    fn render_button(&self, span: Span<'_>) -> Option<Markup> {
        let Span::Part { part, rendered } = span else {
            return None;
        };
        if self.can_recover() && *part == Part::Fields(enabled_flag(field!(recover.undo))) {
            return Some(html! { "the " em { (UNDO_LABEL) } " button" });
        }
        let button = self.button_for(part)?;
        let begins_sentence = rendered.starts_with(char::is_uppercase);
        Some(html! { @if begins_sentence { "Choose " } @else { "choose " } (button) })
    }

    /// Renders a `status` step as complete sentences. If it suggests `recover` and the stack lacks
    /// that function, adds how to enable it.
    pub(crate) fn render_advice(&self, advice: &Text) -> Markup {
        let suggests_recover = advice
            .parts()
            .any(|part| matches!(part, Part::Do(Remedy::Recover(_))));
        let mut sentences = text![advice, "."];
        if suggests_recover && self.functions.is_some() && !self.can_recover() {
            sentences.push(text![
                " To recover from this page, set the `Recover` stack parameter to `on` (",
                links::ENABLE_RECOVER,
                ")."
            ]);
        }
        self.render_message(&sentences)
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

    fn button_for(&self, part: &Part) -> Option<Markup> {
        let called = self.functions.as_ref()?.called;
        match part {
            Part::Do(Remedy::Recover(flags)) if self.can_recover() => {
                Some(self.plan_recovery_button(flags, ButtonStyle::Link))
            }
            Part::Do(Remedy::PlanAgain(extra)) if called == ViewFunction::Plan => {
                self.added_fields_button(extra)
            }
            Part::Do(Remedy::Again(extra) | Remedy::PlanAgain(extra)) => {
                self.replan_button(extra, ButtonStyle::Link)
            }
            Part::Do(Remedy::Send(request)) => self.request_button(request),
            _ => None,
        }
    }

    /// Renders a button that plans this view's manual restore again, with these fields.
    fn added_fields_button(&self, extra: &Fields) -> Option<Markup> {
        if extra.0.is_empty() {
            return None;
        }
        let planned = Event::deserialize(&self.event).ok()?.with_name_list();
        let event = to_payload(&Event::deserialize(&extra.0).ok()?.or(planned));
        let label = format!("Plan with {}", join(extra.0.keys()));
        Some(self.call_button(ViewFunction::Plan, &event, ButtonStyle::Link, &label))
    }

    /// Renders a button for the request, or returns `None` if its function has no view for it.
    fn request_button(&self, request: &Request) -> Option<Markup> {
        let (function, label) = match request {
            Request::Verify(_) => (ViewFunction::Verify, "Verify now"),
            Request::Restore(event) => match event.mode? {
                Mode::Plan => (ViewFunction::Plan, "Plan a manual restore"),
                Mode::Apply if event.parts().iter().any(|part| part.stage > Some(1)) => {
                    (ViewFunction::Restore, "Next stage")
                }
                Mode::Undo => (ViewFunction::Restore, "Undo"),
                Mode::List => {
                    let view = navigation_event(
                        event.cluster.as_ref()?,
                        event.etcd_cluster.as_ref()?,
                        None,
                    );
                    return Some(self.open_button(
                        &view,
                        ButtonStyle::Link,
                        "Show the etcd cluster",
                    ));
                }
                Mode::Apply => return None,
            },
            Request::Backup(_) | Request::Export(_) | Request::Objects(_) => return None,
        };
        let event = Value::Object(request.fields().0);
        let confirm = confirmation::retry_prompt(function, &event);
        Some(self.button(
            function,
            &event,
            ButtonStyle::Link,
            label,
            confirm.as_deref(),
        ))
    }
}
