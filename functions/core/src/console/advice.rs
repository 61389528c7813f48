//! Renders advice, with buttons for actions that the dashboard supports and copyable blocks for
//! other commands and events.

use etcd_backup_contract::advice::{
    CopyableCommand, Fields, Part, Remedy, Request, Span, Text, enabled_flag,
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
use super::labels::{plan_label, verify_label};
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
        Some(self.plan_button(&event, ButtonStyle::Link))
    }

    /// Renders a button for the request, or returns `None` if its function has no view for it.
    fn request_button(&self, request: &Request, mut style: ButtonStyle) -> Option<Markup> {
        let link_label;
        let (function, label) = match request {
            Request::Verify(event) if matches!(style, ButtonStyle::Link) => {
                link_label = verify_label(event);
                (ViewFunction::Verify, link_label.as_str())
            }
            Request::Verify(_) => (ViewFunction::Verify, "Verify now"),
            Request::Restore(event) => match event.mode? {
                Mode::Plan => return Some(self.plan_button(event, style)),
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

    /// Renders a button that plans a manual restore.
    pub(super) fn plan_button(&self, event: &Event, style: ButtonStyle) -> Markup {
        let shown = Event::deserialize(&self.event).map(|it| it.parts());
        let label = plan_label(event, &shown.unwrap_or_default());
        self.call_button(ViewFunction::Plan, &to_payload(event), style, &label)
    }
}
