//! Selects the view that `console` renders, and parses the dashboard context.

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::console::Event;
use etcd_backup_contract::{field, text};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::functions::FunctionArns;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;

/// A page of the dashboard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DashboardView {
    /// All etcd clusters of a scope.
    Overview(Scope),
    /// One etcd cluster.
    EtcdCluster(EtcdClusterId),
    /// One recovery point of an etcd cluster.
    Point(EtcdClusterId, Slot),
}

impl DashboardView {
    /// Validates an event and selects its view. An error names the invalid field.
    pub fn from_event(event: &Event, clusters: &ClusterSet) -> Result<Self, Text> {
        let scope = clusters.narrow(event.cluster.as_deref(), event.etcd_cluster.as_deref())?;
        let etcd_cluster = match (&event.cluster, &scope.etcd_cluster) {
            (Some(name), Some(etcd_cluster)) => Some(EtcdClusterId {
                cluster: clusters.resolve(name)?,
                name: etcd_cluster.clone(),
            }),
            _ => None,
        };
        match (event.recovery_point.as_deref(), etcd_cluster) {
            (None, None) => Ok(Self::Overview(scope)),
            (None, Some(etcd_cluster)) => Ok(Self::EtcdCluster(etcd_cluster)),
            (Some(time), Some(etcd_cluster)) => {
                let Some(slot) = Slot::parse(time) else {
                    let reason = format!("`{time}` is not a time such as `2026-11-23T02:00:00Z`");
                    return Err(field_error(field!(console.recovery_point), reason));
                };
                Ok(Self::Point(etcd_cluster, slot))
            }
            (Some(_), None) => Err(field_error(
                field!(console.recovery_point),
                text![
                    "requires ",
                    field!(console.cluster),
                    " and ",
                    field!(console.etcd_cluster)
                ],
            )),
        }
    }

    /// Returns the scope to list from AWS for this view.
    #[must_use]
    pub fn scope(&self, clusters: &ClusterSet) -> Scope {
        match self {
            Self::Overview(scope) => scope.clone(),
            Self::EtcdCluster(etcd_cluster) | Self::Point(etcd_cluster, _) => Scope {
                clusters: clusters.only([etcd_cluster.cluster.clone()]),
                etcd_cluster: Some(etcd_cluster.name.clone()),
            },
        }
    }
}

/// The event field that holds CloudWatch's dashboard context. Events without it get the normal
/// response instead of HTML.
const WIDGET_CONTEXT_FIELD: &str = "widgetContext";

/// The form field in which the user types the cluster name.
pub(super) const TYPED_NAME_FIELD: &str = "typed_name";

/// The rendering context for a dashboard widget or a static HTML file.
#[derive(Debug, Clone, PartialEq)]
pub struct ViewContext {
    pub(crate) theme: Theme,
    /// The functions that buttons can invoke, or `None` if there are none, as in a static HTML
    /// file.
    pub(crate) functions: Option<FunctionArns>,
    /// The widget's parameters, used to return to its initial view.
    pub(crate) home: Value,
    /// The text in the search field.
    pub(crate) query: String,
    /// The cluster name typed into the [`TYPED_NAME_FIELD`] form field.
    pub(crate) typed_name: String,
    /// The event without CloudWatch's additions, so that it can be sent again.
    pub(crate) event: Value,
    /// Whether the view has several kops clusters, so that a button's label must name its own.
    pub(crate) has_several_clusters: bool,
    pub(crate) now: Timestamp,
}

/// The dashboard's color scheme.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Theme {
    Light,
    Dark,
    /// Follow the browser's preference.
    Auto,
}

impl ViewContext {
    /// Removes CloudWatch's widget context from an event and parses it. `invoked` is the invoked
    /// function's ARN. Returns `None` if the event is not from a dashboard.
    #[must_use]
    pub fn extract(event: &mut Value, invoked: &str, now: Timestamp) -> Option<Self> {
        let context = event.as_object_mut()?.remove(WIDGET_CONTEXT_FIELD)?;
        let parameters = &context["params"];
        let form_value = |field: &str| {
            let text = context["forms"]["all"][field].as_str();
            text.unwrap_or_default().trim().to_owned()
        };
        Some(Self {
            theme: if context["theme"] == "dark" {
                Theme::Dark
            } else {
                Theme::Light
            },
            functions: FunctionArns::from_invoked_arn(invoked),
            home: if parameters.is_object() {
                parameters.clone()
            } else {
                json!({})
            },
            query: form_value("find"),
            typed_name: form_value(TYPED_NAME_FIELD),
            has_several_clusters: false,
            event: event.clone(),
            now,
        })
    }

    /// Enables the buttons that invoke the `recover` function.
    pub fn enable_recover(&mut self) {
        if let Some(functions) = &mut self.functions {
            functions.has_recover = true;
        }
    }

    /// Creates the context for a static HTML file, whose views are read-only and link to each
    /// other.
    #[must_use]
    pub fn for_file(now: Timestamp) -> Self {
        Self {
            theme: Theme::Auto,
            functions: None,
            home: json!({}),
            query: String::new(),
            typed_name: String::new(),
            has_several_clusters: false,
            event: json!({}),
            now,
        }
    }
}

/// The widget's documentation. CloudWatch displays it and copies the parameters in its first code
/// block into the widget.
const DESCRIPTION: &str = "\
# etcd-volume-backup

Shows the recovery points of your kops clusters' etcd, and guides you through a restore. Viewing changes nothing. The buttons \
call the `plan`, `restore`, `recover` and `verify` functions with your own permissions.

Without parameters it shows all clusters. To show one:

``` yaml
cluster: k8s.example.com
```
";

/// The response to `describe`, in Markdown.
#[must_use]
pub fn describe() -> &'static str {
    DESCRIPTION
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn view(event: Value) -> Result<DashboardView, Text> {
        DashboardView::from_event(
            &serde_json::from_value(event).map_err(|error| error.to_string())?,
            &ClusterSet::ALL,
        )
    }

    #[test]
    fn event_fields_select_view() {
        let (cluster, etcd_cluster, recovery_point) =
            ("k8s.example.com", "main", "2026-11-23T02:00:00Z");
        assert!(matches!(view(json!({})), Ok(DashboardView::Overview(_))));
        assert!(matches!(
            view(json!({"cluster": cluster})),
            Ok(DashboardView::Overview(_))
        ));
        assert!(matches!(
            view(json!({"etcd_cluster": "main"})),
            Ok(DashboardView::Overview(_))
        ));
        let point = json!({"cluster": cluster, "etcd_cluster": etcd_cluster, "recovery_point": recovery_point});
        assert!(matches!(view(point), Ok(DashboardView::Point(..))));
        assert!(matches!(
            view(json!({"cluster": cluster, "etcd_cluster": "main"})),
            Ok(DashboardView::EtcdCluster(_))
        ));
    }

    #[test]
    fn invalid_event_error_names_field() {
        for (event, field) in [
            (json!({"cluster": "*"}), "cluster"),
            (
                json!({"recovery_point": "2026-11-23T02:00:00Z"}),
                "recovery_point",
            ),
            (
                json!({"cluster": "a", "etcd_cluster": "b", "recovery_point": "now"}),
                "recovery_point",
            ),
            (json!({"mode": "apply"}), "mode"),
        ] {
            let reason = view(event).expect_err(field);
            assert!(reason.contains(field), "{reason:?}");
        }
    }

    fn now() -> Timestamp {
        "2026-11-23T02:30:00Z".parse().expect("a time")
    }

    #[test]
    fn widget_context_is_removed_from_event() {
        let context = json!({"theme": "dark", "params": {"cluster": "k8s.example.com"}, "width": 588, "height": 369,
            "forms": {"all": {"find": " prod "}}, "timeRange": {"mode": "relative"}});
        let mut event = json!({"mode": "plan", "widgetContext": context});
        let viewer = ViewContext::extract(&mut event, "", now()).expect("a dashboard event");
        assert_eq!(event, json!({"mode": "plan"}));
        assert_eq!((viewer.theme, viewer.query.as_str()), (Theme::Dark, "prod"));
        assert_eq!(
            (viewer.home, viewer.event),
            (json!({"cluster": "k8s.example.com"}), event)
        );
    }

    #[test]
    fn non_dashboard_event_is_unchanged() {
        for event in [json!({}), json!({"mode": "plan"}), json!([]), json!(null)] {
            let mut copy = event.clone();
            assert_eq!(ViewContext::extract(&mut copy, "", now()), None);
            assert_eq!(copy, event);
        }
    }

    #[test]
    fn malformed_widget_context_uses_defaults() {
        let viewer = ViewContext::extract(&mut json!({"widgetContext": "?"}), "", now())
            .expect("a dashboard event");
        assert_eq!(
            (viewer.theme, viewer.query.as_str(), viewer.home),
            (Theme::Light, "", json!({}))
        );
    }
}
