//! Buttons that open a recovery plan without starting the recovery.

use etcd_backup_contract::advice::{Fields, fields};
use etcd_backup_contract::recover::{Event, Recover};

use maud::Markup;
use serde::Deserialize as _;
use serde_json::Value;

use crate::console::action::{ButtonStyle, to_payload};
use crate::console::functions::ViewFunction;
use crate::console::labels::recovery_label;
use crate::console::view::ViewContext;

pub(crate) const UNDO_LABEL: &str = "Undo the recovery";

impl ViewContext {
    /// Returns whether the stack is known to have the `recover` function.
    pub(crate) fn can_recover(&self) -> bool {
        let functions = self.functions.as_ref();
        functions.is_some_and(|functions| functions.has_recover)
    }

    /// Returns this view's event if it was sent to the `recover` function.
    pub(super) fn recover_event(&self) -> Option<Event> {
        if self.functions.as_ref()?.called != ViewFunction::Recover {
            return None;
        }
        Event::deserialize(&self.event).ok()
    }

    /// Renders a button that plans this `recover` command.
    pub(crate) fn plan_recovery_button(&self, flags: &Recover, style: ButtonStyle) -> Markup {
        let label = if flags.undo {
            UNDO_LABEL.to_owned()
        } else if flags.replace_member.is_some() {
            "Replace member".to_owned()
        } else {
            recovery_label(flags)
        };
        let event = to_payload(&Event::from(flags.clone()));
        self.call_button(ViewFunction::Recover, &event, style, &label)
    }

    /// Renders a button that plans this view's request again with additional fields. Returns `None`
    /// if the view follows an execution, whose event contains no request.
    pub(crate) fn replan_button(&self, extra: &Fields, style: ButtonStyle) -> Option<Markup> {
        let request = self.recover_event()?;
        if request.follow.is_some() {
            return None;
        }
        let Fields(mut event) = fields(&without_confirmation(request));
        event.extend(extra.0.clone());
        let label = if extra.0.is_empty() {
            "Plan again"
        } else {
            "Plan anyway"
        };
        Some(self.call_button(ViewFunction::Recover, &Value::Object(event), style, label))
    }
}

/// Strips the confirmation fields from an event, leaving a plan request.
pub(super) fn without_confirmation(event: Event) -> Event {
    Event {
        id: None,
        plan: None,
        known: None,
        step: None,
        ..event
    }
}
