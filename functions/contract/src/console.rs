//! The function `console`. Its answers are HTML, unless the event asks for the
//! [`Status`](super::status::Status).

event! {
    /// The parameters of a widget or of a button. They choose the view.
    pub struct Event {
        /// Set by CloudWatch to request the widget's documentation.
        describe: bool,
        /// Returns each etcd cluster's status as JSON instead of HTML.
        status: bool,
        /// Shows only this kops cluster.
        cluster: String,
        /// Shows only this etcd cluster.
        etcd_cluster: String,
        /// Shows the etcd cluster's recovery point with this time.
        recovery_point: String,
    }
}
