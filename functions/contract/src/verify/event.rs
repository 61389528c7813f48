//! The event for a manual invocation.

use crate::defaults;

event! {
    /// A manual event: it names a snapshot, or a recovery point of an etcd cluster.
    pub struct Event {
        /// The ID of a single snapshot to verify. Can be combined only with `deep`.
        snapshot: String,
        /// The kops cluster name.
        cluster: String = Described("required, unless you give a `snapshot`"),
        /// The etcd cluster name, such as `main`.
        etcd_cluster: String = Described("required, unless you give a `snapshot`"),
        /// The time of the recovery point, or `latest`.
        recovery_point: String = Value(defaults::LATEST),
        /// Reads every database page and WAL record, instead of a subset.
        deep: bool = Switch(false),
    }
}
