//! Buttons. CloudWatch binds a `<cwdb-action>` to the element before it.

use etcd_backup_contract::{console, field, restore};
use jiff::Timestamp;
use maud::{Markup, PreEscaped, html};
use serde::Serialize;
use serde_json::{Value, json};

use super::confirmation;
use super::functions::ViewFunction;
use super::view::Viewer;
use crate::model::ec2::ids::EtcdClusterId;
use crate::status::PointDetails;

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
    /// A button that calls a function and shows its response. In a file there are no buttons.
    pub(crate) fn call(
        &self,
        function: ViewFunction,
        event: &Value,
        style: ButtonStyle,
        label: &str,
    ) -> Markup {
        self.button(function, event, style, label, None)
    }

    /// A button like that of [`Self::call`], but the viewer first has to confirm what will happen.
    pub(crate) fn call_once_confirmed(
        &self,
        function: ViewFunction,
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
    pub(crate) fn call_on_enter(&self, function: ViewFunction, event: &Value) -> Markup {
        html! { button type="submit" hidden {} (self.action(function, event, None)) }
    }

    pub(super) fn button(
        &self,
        function: ViewFunction,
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
        function: ViewFunction,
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
                (self.call(ViewFunction::Console, event, style, label))
            } @else {
                a class=(style.class()) href={ "#" (anchor(event)) } { (label) }
            }
        }
    }

    /// A button that shows the current state of the same view. A file has no such button.
    pub(crate) fn refresh(&self, event: &Value) -> Markup {
        self.call(ViewFunction::Console, event, ButtonStyle::Normal, "Refresh")
    }

    /// A button that sends the event of this view once more, to the function that answered.
    pub(crate) fn again(&self, label: &str, style: ButtonStyle) -> Markup {
        let called = self.functions.as_ref().map(|functions| functions.called);
        html! {
            @if let Some(called) = called {
                (self.button(called, &self.asked, style, label, confirmation::again(called, &self.asked).as_deref()))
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
    let fields = [
        field!(console.cluster),
        field!(console.etcd_cluster),
        field!(console.recovery_point),
    ];
    let fields: Vec<&str> = fields
        .into_iter()
        .filter_map(|field| event[field.as_str()].as_str())
        .collect();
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

/// The event that names an etcd cluster of a result, and perhaps one of its points.
pub(crate) fn naming(cluster: &str, etcd_cluster: &str, point: Option<Timestamp>) -> Value {
    sent(&console::Event {
        cluster: Some(cluster.to_owned()),
        etcd_cluster: Some(etcd_cluster.to_owned()),
        recovery_point: point.map(|point| point.to_string()),
        ..console::Event::default()
    })
}

/// The event that opens an etcd cluster.
pub(crate) fn open_etcd_cluster(etcd_cluster: &EtcdClusterId) -> Value {
    sent(&of_etcd_cluster(etcd_cluster))
}

/// The event that opens a recovery point.
pub(crate) fn open_point(etcd_cluster: &EtcdClusterId, point: &PointDetails) -> Value {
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
}
