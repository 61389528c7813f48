//! Buttons. CloudWatch binds a `<cwdb-action>` to the element before it.

use etcd_backup_contract::{console, field};
use jiff::Timestamp;
use maud::{Markup, PreEscaped, html};
use serde::Serialize;
use serde_json::{Value, json};

use super::confirmation;
use super::functions::ViewFunction;
use super::view::ViewContext;
use crate::model::ec2::ids::EtcdClusterId;
use crate::status::PointDetails;

/// The visual style of a button.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ButtonStyle {
    /// The recommended next action.
    Primary,
    Normal,
    /// Clickable text, styled like a link.
    Link,
}

impl ButtonStyle {
    /// Returns the prominent style only for a page's recommended action.
    pub(super) fn primary_if(is_recommended: bool) -> Self {
        if is_recommended {
            Self::Primary
        } else {
            Self::Normal
        }
    }

    fn class(self) -> &'static str {
        match self {
            Self::Primary => "btn primary",
            Self::Normal => "btn",
            Self::Link => "name",
        }
    }
}

impl ViewContext {
    /// Renders a button that invokes a function and shows its response. Renders nothing in a static
    /// HTML file.
    pub(crate) fn call_button(
        &self,
        function: ViewFunction,
        event: &Value,
        style: ButtonStyle,
        label: &str,
    ) -> Markup {
        self.button(function, event, style, label, None)
    }

    /// Like [`Self::call_button`], but asks the user for confirmation first.
    pub(crate) fn confirm_button(
        &self,
        function: ViewFunction,
        event: &Value,
        style: ButtonStyle,
        label: &str,
        prompt: &str,
    ) -> Markup {
        self.button(function, event, style, label, Some(prompt))
    }

    /// Renders a hidden submit button, so that pressing Enter in one of the form's text fields
    /// invokes a function. The form must have `method="dialog"`, which makes submission a no-op
    /// outside a dialog. Any other method would reload the page.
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
        let names_cluster = self.has_several_clusters && function != ViewFunction::Console;
        let cluster = event[field!(restore.cluster).as_str()].as_str();
        html! {
            @if self.functions.is_some() {
                button type="button" class=(style.class()) {
                    (label)
                    @if let Some(cluster) = cluster.filter(|_| names_cluster) { " (" (cluster) ")" }
                }
                (self.action(function, event, confirm))
            }
        }
    }

    /// Renders the action that CloudWatch runs when the preceding element is clicked.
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

    /// Renders a button that opens another `console` view, or a link to it in a static HTML file.
    pub(crate) fn open_button(&self, event: &Value, style: ButtonStyle, label: &str) -> Markup {
        html! {
            @if self.functions.is_some() {
                (self.call_button(ViewFunction::Console, event, style, label))
            } @else {
                a class=(style.class()) href={ "#" (anchor(event)) } { (label) }
            }
        }
    }

    /// Renders a button that reloads the view. Renders nothing in a static HTML file.
    pub(crate) fn refresh_button(&self, event: &Value) -> Markup {
        self.call_button(ViewFunction::Console, event, ButtonStyle::Normal, "Refresh")
    }

    /// Renders a button that resends this view's event to the same function.
    pub(crate) fn retry_button(&self, label: &str, style: ButtonStyle) -> Markup {
        let called = self.functions.as_ref().map(|functions| functions.called);
        html! {
            @if let Some(called) = called {
                (self.button(called, &self.event, style, label, confirmation::retry_prompt(called, &self.event).as_deref()))
            }
        }
    }

    /// Renders the button that returns to the widget's initial view.
    pub(crate) fn home_button(&self) -> Markup {
        self.open_button(&self.home, ButtonStyle::Normal, "All etcd clusters")
    }
}

/// Returns a view's anchor within a static HTML file.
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

/// Renders a call's parameters as JSON element content, as the user guide specifies. HTML
/// metacharacters are JSON-escaped, so CloudWatch gets the same text however it extracts it.
fn parameters(event: &Value) -> Markup {
    let json = event.to_string();
    PreEscaped(
        json.replace('&', "\\u0026")
            .replace('<', "\\u003c")
            .replace('>', "\\u003e"),
    )
}

/// Serializes a button's event. This cannot fail, because events contain only strings and numbers.
pub(crate) fn to_payload(event: &impl Serialize) -> Value {
    json!(event)
}

/// Builds the event that opens an etcd cluster by name, or one of its recovery points.
pub(crate) fn navigation_event(
    cluster: &str,
    etcd_cluster: &str,
    point: Option<Timestamp>,
) -> Value {
    to_payload(&console::Event {
        cluster: Some(cluster.to_owned()),
        etcd_cluster: Some(etcd_cluster.to_owned()),
        recovery_point: point.map(|point| point.to_string()),
        ..console::Event::default()
    })
}

/// The event that opens an etcd cluster.
pub(crate) fn etcd_cluster_event(etcd_cluster: &EtcdClusterId) -> Value {
    to_payload(&base_event(etcd_cluster))
}

/// The event that opens a recovery point.
pub(crate) fn point_event(etcd_cluster: &EtcdClusterId, point: &PointDetails) -> Value {
    let recovery_point = point.listed.recovery_point.to_string();
    to_payload(&console::Event {
        recovery_point: Some(recovery_point),
        ..base_event(etcd_cluster)
    })
}

fn base_event(EtcdClusterId { cluster, name }: &EtcdClusterId) -> console::Event {
    console::Event {
        cluster: Some(cluster.to_string()),
        etcd_cluster: Some(name.to_string()),
        ..console::Event::default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn parameters_are_html_safe_and_round_trip() {
        let event = json!({"find": "</cwdb-action><script>alert('&amp;')</script>"});
        let parameters = parameters(&event).into_string();
        assert!(!parameters.contains(['<', '>', '&']), "{parameters}");
        assert_eq!(
            serde_json::from_str::<Value>(&parameters).expect("JSON"),
            event
        );
    }
}
