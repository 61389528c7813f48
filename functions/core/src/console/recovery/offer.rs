//! The buttons that lead to the plan of a recovery. None of them starts one.

use etcd_backup_contract::advice::{Fields, fields};
use etcd_backup_contract::recover::{Event, Recover};

use maud::Markup;
use serde::Deserialize as _;
use serde_json::Value;

use crate::console::action::{ButtonStyle, sent};
use crate::console::functions::ViewFunction;
use crate::console::view::Viewer;

pub(crate) const UNDO: &str = "Undo the recovery";

impl Viewer {
    /// Whether the stack is known to have the function `recover`.
    pub(crate) fn can_recover(&self) -> bool {
        let functions = self.functions.as_ref();
        functions.is_some_and(|functions| functions.has_recover)
    }

    /// The event of this view, if the function `recover` has got it.
    pub(super) fn asked_of_recover(&self) -> Option<Event> {
        if self.functions.as_ref()?.called != ViewFunction::Recover {
            return None;
        }
        Event::deserialize(&self.asked).ok()
    }

    /// A button that plans what this command would do.
    pub(crate) fn plan_recovery(&self, flags: &Recover, style: ButtonStyle) -> Markup {
        let label = if flags.undo {
            UNDO
        } else if flags.replace || flags.at.is_some() {
            "Roll back"
        } else {
            "Recover"
        };
        let event = sent(&Event::from(flags.clone()));
        self.call(ViewFunction::Recover, &event, style, label)
    }

    /// A button that plans the request of this view anew, with these further fields. `None` if the
    /// view follows an execution, because its event then has no request.
    pub(crate) fn plan_recovery_again(&self, more: &Fields, style: ButtonStyle) -> Option<Markup> {
        let asked = self.asked_of_recover()?;
        if asked.follow.is_some() {
            return None;
        }
        let Fields(mut event) = fields(&without_confirmation(asked));
        event.extend(more.0.clone());
        let label = if more.0.is_empty() {
            "Plan again"
        } else {
            "Plan anyway"
        };
        Some(self.call(ViewFunction::Recover, &Value::Object(event), style, label))
    }
}

/// The event without the fields that make it more than a plan.
pub(super) fn without_confirmation(event: Event) -> Event {
    Event {
        id: None,
        plan: None,
        known: None,
        step: None,
        ..event
    }
}
