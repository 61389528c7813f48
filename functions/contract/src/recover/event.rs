//! The event of the function `recover`.

use super::command::Recover;

event! {
    /// A request to `recover`. Without `id` and `follow`, it only plans.
    pub struct Event {
        /// The name of the kops cluster.
        cluster: String = Described("the only cluster"),
        /// The etcd clusters to restore, separated by commas.
        etcd_cluster: String = Described("all that are lost; with `replace`, `main`"),
        /// Uses the last recovery point at or before this time, such as `2026-12-25 19:00` or
        /// `2h ago`. A time without an offset is in UTC.
        at: String = Described("the data of a survivor, or else the newest point"),
        /// Replaces existing volumes, to roll etcd back.
        replace: bool = Switch(false),
        /// Begins a new recovery even though the last one ended less than an hour ago, stopped
        /// before it had its new volumes, or restored an etcd that does not start.
        again: bool = Switch(false),
        /// Plans the undo of the last recovery.
        undo: bool = Switch(false),
        /// Takes no probe, and returns no `apply`.
        dry_run: bool = Switch(false),
        /// Makes EBS load all blocks of the new volumes right away, at this rate of 100 to 300
        /// MiB/s. AWS charges a fee for it.
        initialization_rate: u32 = Described("none"),
        /// Skips the check of etcd-manager's store. This is dangerous: a wrong file in the store
        /// makes etcd-manager destroy the restored data.
        skip_store_check: bool = Switch(false),
        /// Stops a control plane that has quorum even though one of its Auto Scaling groups is
        /// failing to launch a node. New nodes may then not start.
        allow_launch_failures: bool = Switch(false),
        /// The ARN of an execution. The response says how far it is, or how it has ended.
        follow: String,
        /// Only in an `apply` or a `then`: the id of the plan, which a new recovery takes over.
        id: String,
        /// Only in an `apply` or a `then`: a digest of the plan, by which the function notices
        /// whether anything has changed.
        plan: String,
        /// Only in an `apply` or a `then`: what the function has found out so far, packed. It has
        /// no keys or values of etcd.
        known: String,
        /// Only in a `then`: how far the execution has come, packed.
        step: String,
    }
}

impl From<Recover> for Event {
    fn from(flags: Recover) -> Self {
        Self {
            cluster: flags.cluster,
            etcd_cluster: flags.etcd_cluster,
            at: flags.at.map(|at| at.to_string()),
            replace: flags.replace.then_some(true),
            again: flags.again.then_some(true),
            undo: flags.undo.then_some(true),
            initialization_rate: flags.initialization_rate,
            skip_store_check: flags.skip_store_check.then_some(true),
            allow_launch_failures: flags.allow_launch_failures.then_some(true),
            ..Self::default()
        }
    }
}
