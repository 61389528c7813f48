//! The event that is sent by hand.

use crate::contract::defaults;

event! {
    /// An event sent by hand: it names a snapshot, or a recovery point of an etcd cluster.
    pub struct Event {
        /// One snapshot. Of the other fields, only `deep` can be combined with it.
        snapshot: String,
        /// The kops cluster.
        cluster: String = Described("needed, unless you give a `snapshot`"),
        /// `main`, `events`, `cilium` or another one.
        etcd_cluster: String = Described("needed, unless you give a `snapshot`"),
        /// The point's time, or `latest`.
        recovery_point: String = Value(defaults::LATEST),
        /// Reads every page of the database and every record of the log.
        deep: bool = Switch(false),
    }
}
