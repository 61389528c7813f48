//! The function `console`. Its answers are HTML, unless the event asks for the
//! [`Status`](super::status::Status).

event! {
    /// The parameters of a widget or of a button. They choose the view.
    pub struct Event {
        /// Set by CloudWatch when it asks for a description of the widget.
        describe: bool,
        /// Returns the state of each etcd cluster as JSON, instead of a view.
        status: bool,
        /// Shows only this kops cluster.
        cluster: String,
        /// Shows only this etcd cluster.
        etcd_cluster: String,
        /// Shows the recovery point of that etcd cluster that has this time.
        recovery_point: String,
    }
}
