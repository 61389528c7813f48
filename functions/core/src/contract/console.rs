//! The function `console`. Its answers are HTML, unless the event asks for the
//! [`Status`](super::status::Status).

event! {
    /// The parameters of a widget or of a button. They choose the view.
    pub struct Event {
        /// CloudWatch asks for a description of the function.
        describe: bool,
        /// Returns the state of each etcd cluster as JSON, instead of a view.
        status: bool,
        /// One kops cluster.
        cluster: String,
        /// One etcd cluster.
        etcd_cluster: String,
        /// The time of one of its recovery points.
        recovery_point: String,
    }
}
