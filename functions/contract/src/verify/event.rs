//! The event for a manual invocation.

use crate::{defaults, restore};

event! {
    /// A manual event: it names a snapshot, or a recovery point of an etcd cluster.
    pub struct Event {
        /// The ID of a single snapshot to verify. Can be combined only with `deep` and `plan`.
        snapshot: String,
        /// The kops cluster name.
        cluster: String = Described("required, unless you give a `snapshot`"),
        /// The etcd cluster name, such as `main`.
        etcd_cluster: String = Value(defaults::ETCD_CLUSTER),
        /// Selects the [scheduled copies](../standby.md#rehearse) from this region.
        source_region: String = Described("the function's region"),
        /// The time of the recovery point, or `latest`.
        recovery_point: String = Value(defaults::LATEST),
        /// Selects the latest recovery point at or before this [time](#times), such as
        /// `2026-12-25 19:00` or `2h ago`. A time without an offset is in UTC.
        at: String,
        /// Reads every database page and WAL record, instead of a subset.
        deep: bool = Switch(false),
        /// An event for the `plan` function, whose options the suggested plan then keeps. It is only
        /// returned, and never run. It gets `at`. Without `at`, it gets the verified point, unless it
        /// has `mode` and both names.
        plan: Box<restore::Event>,
        /// Rejected if `true`, because verifying always records its verdicts.
        dry_run: bool = Switch(false),
    }
}
