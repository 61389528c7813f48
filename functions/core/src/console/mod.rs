//! Renders the HTML for a CloudWatch custom widget.
//!
//! CloudWatch invokes a function and displays the HTML that it returns. An element followed by
//! `<cwdb-action>` is a button, which invokes a function with the viewer's own permissions and
//! replaces the widget's contents with the response. `console` renders the current state, while
//! `plan`, `restore`, `recover` and `verify` return their own views when the dashboard invokes
//! them. See "Custom widgets" in the CloudWatch user guide (`add_custom_widget_dashboard_about`,
//! `…_interactivity`, `…_security`).
//!
//! CloudWatch strips scripts, `iframe` elements and SVG `use` elements. The views load no external
//! resources. The template library escapes all text, and [`etcd_backup_contract::printable`]
//! sanitizes untrusted text.

mod action;
mod advice;
mod badge;
mod confirmation;
mod copies;
mod etcd_cluster;
mod formatting;
mod functions;
mod labels;
mod need;
mod notes;
mod overview;
mod page;
mod point;
mod readiness;
mod recovery;
mod restore;
mod steps;
#[cfg(test)]
mod tests;
mod timeline;
mod view;

pub use etcd_cluster::render_etcd_cluster;
pub use formatting::DOCS_URL_PLACEHOLDER;
pub use overview::render_overview;
pub use page::MAX_VIEW_BYTES;
pub use point::{render_error, render_point, render_verification};
pub use readiness::render_readiness;
pub use recovery::{render_recovery, render_recovery_error, render_unconfirmed_recovery};
pub use restore::{render_interrupted, render_restore};
pub use view::{DashboardView, ViewContext, describe};
