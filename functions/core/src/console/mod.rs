//! Makes the HTML of a CloudWatch custom widget from the core's types.
//!
//! CloudWatch calls a function and shows the HTML that it answers. An element with a
//! `<cwdb-action>` after it is a button. It calls a function with the viewer's own rights, and the
//! answer replaces the widget's contents. So `console` shows what there is, and `plan`, `restore`,
//! `recover` and `verify` answer with their own views if the dashboard calls them. See "Custom
//! widgets" in the `CloudWatch` user guide (`add_custom_widget_dashboard_about`, `…_interactivity`,
//! `…_security`).
//!
//! CloudWatch removes scripts, `iframe` and `use`. The views need nothing from other servers. The
//! template library escapes all text, and [`etcd_backup_contract::printable`] makes text safe that
//! others wrote.

mod action;
mod advice;
mod badge;
mod confirmation;
mod etcd_cluster;
mod functions;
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
mod words;

pub use etcd_cluster::etcd_cluster;
pub use overview::overview;
pub use page::MOST_BYTES;
pub use point::{point, refused, verified};
pub use readiness::readiness;
pub use recovery::{recovery, recovery_error, unconfirmed_recovery};
pub use restore::{interrupted, restore};
pub use view::{View, Viewer, describe};
pub use words::DOCS_ADDRESS;
