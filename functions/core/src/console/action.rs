//! Buttons. CloudWatch binds a `<cwdb-action>` to the element before it.

use maud::{Markup, PreEscaped, html};
use serde::Serialize;
use serde_json::{Value, json};

use super::functions::Function;
use super::view::Viewer;
use super::words::list;
use crate::contract::console;
use crate::contract::restore::{self, Event, Mode};
use crate::model::ec2::ids::EtcdClusterId;
use crate::status::SurveyedPoint;

/// How a button looks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ButtonStyle {
    /// The recommended next action.
    Primary,
    Normal,
    /// A name that works as a button.
    Name,
}

impl ButtonStyle {
    fn class(self) -> &'static str {
        match self {
            Self::Primary => "btn primary",
            Self::Normal => "btn",
            Self::Name => "name",
        }
    }
}

impl Viewer {
    /// A button that calls a function and shows its answer. In a file there are no buttons.
    pub(crate) fn call(
        &self,
        function: Function,
        event: &Value,
        style: ButtonStyle,
        label: &str,
    ) -> Markup {
        self.button(function, event, style, label, None)
    }

    /// A button like that of [`Self::call`], but the viewer first has to confirm what will happen.
    pub(crate) fn call_once_confirmed(
        &self,
        function: Function,
        event: &Value,
        style: ButtonStyle,
        label: &str,
        what_happens: &str,
    ) -> Markup {
        self.button(function, event, style, label, Some(what_happens))
    }

    /// Calls a function when somebody presses Enter in a text field of the same form, because a
    /// browser then clicks the form's first submit button. The form must have `method="dialog"`:
    /// outside a dialog, submitting it does nothing. Any other form would load the whole page
    /// again.
    pub(crate) fn call_on_enter(&self, function: Function, event: &Value) -> Markup {
        html! { button type="submit" hidden {} (self.action(function, event, None)) }
    }

    fn button(
        &self,
        function: Function,
        event: &Value,
        style: ButtonStyle,
        label: &str,
        confirm: Option<&str>,
    ) -> Markup {
        html! {
            @if self.functions.is_some() {
                button type="button" class=(style.class()) { (label) }
                (self.action(function, event, confirm))
            }
        }
    }

    /// The call that CloudWatch makes when somebody clicks the element before it.
    pub(crate) fn action(
        &self,
        function: Function,
        event: &Value,
        confirm: Option<&str>,
    ) -> Markup {
        html! {
            @if let Some(functions) = &self.functions {
                cwdb-action action="call" display="widget" endpoint=(functions.arn(function)) confirmation=[confirm] {
                    (parameters(event))
                }
            }
        }
    }

    /// A button that opens another view of `console`. In a file it is a link to that view.
    pub(crate) fn open(&self, event: &Value, style: ButtonStyle, label: &str) -> Markup {
        html! {
            @if self.functions.is_some() {
                (self.call(Function::Console, event, style, label))
            } @else {
                a class=(style.class()) href={ "#" (anchor(event)) } { (label) }
            }
        }
    }

    /// A button that shows the current state of the same view. A file has no such button.
    pub(crate) fn refresh(&self, event: &Value) -> Markup {
        self.call(Function::Console, event, ButtonStyle::Normal, "Refresh")
    }

    /// A button that sends the event of this view once more, to the function that answered.
    pub(crate) fn again(&self, label: &str, style: ButtonStyle) -> Markup {
        let called = self.functions.as_ref().map(|functions| functions.called);
        html! {
            @if let Some(called) = called {
                (self.button(called, &self.asked, style, label, again(called, &self.asked).as_deref()))
            }
        }
    }

    /// The button that leads back to the widget's first view.
    pub(crate) fn home(&self) -> Markup {
        self.open(&self.home, ButtonStyle::Normal, "All etcd clusters")
    }
}

/// The anchor of a view in a file.
pub(crate) fn anchor(event: &Value) -> String {
    let fields = ["cluster", "etcd_cluster", "recovery_point"]
        .into_iter()
        .filter_map(|field| event[field].as_str());
    let fields: Vec<&str> = fields.collect();
    if fields.is_empty() {
        "all".to_owned()
    } else {
        fields.join("/")
    }
}

/// The parameters of a call, in the form that the user guide describes: JSON between the tags. None
/// of its characters has a meaning in HTML, so CloudWatch reads the same text in whichever way it
/// extracts it.
fn parameters(event: &Value) -> Markup {
    let json = event.to_string();
    PreEscaped(
        json.replace('&', "\\u0026")
            .replace('<', "\\u003c")
            .replace('>', "\\u003e"),
    )
}

/// An event of the contract, as a button sends it. It has only texts and numbers, which JSON can
/// always represent.
pub(crate) fn sent(event: &impl Serialize) -> Value {
    json!(event)
}

/// The event that opens an etcd cluster.
pub(crate) fn open_etcd_cluster(etcd_cluster: &EtcdClusterId) -> Value {
    sent(&of_etcd_cluster(etcd_cluster))
}

/// The event that opens a recovery point.
pub(crate) fn open_point(etcd_cluster: &EtcdClusterId, point: &SurveyedPoint) -> Value {
    let recovery_point = point.listed.recovery_point.to_string();
    sent(&console::Event {
        recovery_point: Some(recovery_point),
        ..of_etcd_cluster(etcd_cluster)
    })
}

fn of_etcd_cluster(EtcdClusterId { cluster, name }: &EtcdClusterId) -> console::Event {
    console::Event {
        cluster: Some(cluster.to_string()),
        etcd_cluster: Some(name.to_string()),
        ..console::Event::default()
    }
}

/// The event that plans a restore of the newest restorable point.
pub(crate) fn plan_latest(etcd_cluster: &EtcdClusterId) -> Value {
    sent(&plan(etcd_cluster, "latest".to_owned()))
}

/// The event that plans a restore of a point.
pub(crate) fn plan(etcd_cluster: &EtcdClusterId, recovery_point: String) -> restore::Event {
    restore::Event {
        mode: Some(restore::Mode::Plan),
        cluster: Some(etcd_cluster.cluster.to_string()),
        etcd_cluster: Some(etcd_cluster.name.to_string()),
        recovery_point: Some(recovery_point),
        ..restore::Event::default()
    }
}

/// What `verify` will do with a recovery point.
pub(crate) const READ: &str = "Reads the snapshots of this point and stores the result in the \
                               tags of each. No volume is touched.";

/// Describes what happens if the viewer sends this event to the same function again. `None` if that
/// changes nothing.
pub(crate) fn again(called: Function, event: &Value) -> Option<String> {
    if called == Function::Verify {
        return Some(READ.to_owned());
    }
    let event: Event = serde_json::from_value(event.clone()).ok()?;
    let what = match event.mode {
        Some(Mode::Apply) => match later_stage(&event) {
            Some(volumes) => joined(&volumes, &event),
            None => applied(&event),
        },
        Some(Mode::Undo) => undone(&event),
        _ => return None,
    };
    Some(format!(
        "{what} What has been done already is not repeated."
    ))
}

/// The volumes of the stage that the event is for, unless that is the first one. The event only
/// names their members.
fn later_stage(event: &Event) -> Option<String> {
    let before = usize::try_from(event.stage?)
        .ok()?
        .checked_sub(1)
        .filter(|before| *before > 0)?;
    let members = event.stages.as_ref()?.get(before)?;
    Some(list(
        members
            .iter()
            .map(|member| format!("{member}'s new volume")),
    ))
}

/// What an apply will do, with its volumes.
pub(crate) fn applied(apply: &Event) -> String {
    let made = list(apply.snapshots.iter().flatten().map(|(member, _)| member));
    let etcd_cluster = etcd_cluster(apply);
    if apply.cut_over == Some(false) {
        return format!(
            "This makes new volumes for {made} of {etcd_cluster}, and retires no volume. No \
             member uses them. Delete them by hand when you are done."
        );
    }
    let retired = apply
        .retire
        .as_deref()
        .filter(|retire| !retire.is_empty())
        .map_or("no volume".to_owned(), list);
    format!(
        "This makes new volumes for {made} of {etcd_cluster}, and retires {retired}. Nothing is \
         deleted, and it can be undone."
    )
}

/// What the next stage will do. `waiting`: its volumes.
pub(crate) fn joined(waiting: &str, then: &Event) -> String {
    format!(
        "{} also gets {waiting}. Only do this when the members of the first stage are healthy.",
        etcd_cluster(then)
    )
}

/// What an undo will do, with its volumes.
pub(crate) fn undone(undo: &Event) -> String {
    let new = list(undo.volumes.iter().flatten().map(|(_, volume)| volume));
    let old = undo.old_volumes.as_deref().filter(|old| !old.is_empty());
    let given_back = old.map_or("gives no old volume back".to_owned(), |old| {
        format!("gives {} all tags back", list(old))
    });
    format!(
        "This retires {new}, and {given_back}. What etcd has written since the restore is lost. \
         The control-plane nodes must be down."
    )
}

fn etcd_cluster(event: &Event) -> String {
    match (&event.etcd_cluster, &event.cluster) {
        (Some(etcd_cluster), Some(cluster)) => format!("etcd {etcd_cluster} ({cluster})"),
        // A restore of a single snapshot: its tags say it.
        _ => "the snapshot's etcd".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn parameters_end_no_element_and_read_the_same() {
        let event = json!({"find": "</cwdb-action><script>alert('&amp;')</script>"});
        let parameters = parameters(&event).into_string();
        assert!(!parameters.contains(['<', '>', '&']), "{parameters}");
        assert_eq!(
            serde_json::from_str::<Value>(&parameters).expect("JSON"),
            event
        );
    }

    #[test]
    fn an_event_that_is_sent_again_says_what_happens_to_which_volumes() {
        let apply = json!({"mode": "apply", "cluster": "k8s.example.com", "etcd_cluster": "main", "retire": ["vol-1", "vol-2"],
            "snapshots": {"a": "snap-1", "b": "snap-2", "c": "snap-3"}, "stages": [["a", "b"], ["c"]]});
        let mut then = apply.clone();
        then["stage"] = json!(2);
        let undo = json!({"mode": "undo", "volumes": {"a": "vol-3"}, "old_volumes": ["vol-1"]});
        for (event, what) in [
            (
                &apply,
                "This makes new volumes for a, b and c of etcd main (k8s.example.com), and \
                 retires vol-1 and vol-2.",
            ),
            (
                &then,
                "etcd main (k8s.example.com) also gets c's new volume.",
            ),
            (&undo, "This retires vol-3, and gives vol-1 all tags back."),
        ] {
            let told = again(Function::Restore, event).expect("a confirmation");
            assert!(
                told.starts_with(what) && told.ends_with("is not repeated."),
                "{told}"
            );
        }
        assert_eq!(
            again(Function::Verify, &json!({"recovery_point": "latest"})).as_deref(),
            Some(READ)
        );
        assert_eq!(again(Function::Plan, &json!({"mode": "plan"})), None);
    }
}
