//! The event that is sent by hand.

use crate::defaults;

event! {
    /// An event sent by hand: it names a snapshot, or a recovery point of an etcd cluster.
    pub struct Event {
        /// Verifies only this snapshot. The only other field that you can combine with it is
        /// `deep`.
        snapshot: String,
        /// The name of the kops cluster.
        cluster: String = Described("required, unless you give a `snapshot`"),
        /// The name of the etcd cluster, such as `main`, `events` or `cilium`.
        etcd_cluster: String = Described("required, unless you give a `snapshot`"),
        /// The time of the recovery point to verify, or `latest`.
        recovery_point: String = Value(defaults::LATEST),
        /// Reads every page of the database and every record of the raft log. Without `deep`,
        /// `verify` reads only some of the pages and records.
        deep: bool = Switch(false),
    }
}
