//! The event of the `recover` function.

use super::command::Recover;

event! {
    /// A request to `recover`. If neither `id` nor `follow` is set, the function only plans.
    pub struct Event {
        /// The kops cluster name.
        cluster: String = Described("the only cluster"),
        /// The etcd clusters to restore, separated by commas.
        etcd_cluster: String = Described("all that are lost; with `replace`, `main`"),
        /// Replaces this lost member with a blank one while etcd has quorum, instead of recovering
        /// the control plane. It combines only with `cluster`, `etcd_cluster` and `dry_run`.
        replace_member: String,
        /// Uses the latest recovery point at or before this [time](restore.md#times), such as
        /// `2026-12-25 19:00` or `2h ago`. The default time zone is UTC.
        at: String = Described("a survivor's data, or else the latest point"),
        /// Replaces existing volumes, to roll etcd back.
        replace: bool = Switch(false),
        /// Starts a new recovery even if the last one ended less than an hour ago, stopped before
        /// it had new volumes, or restored an etcd that does not start.
        again: bool = Switch(false),
        /// Plans the undo of the last recovery.
        undo: bool = Switch(false),
        /// Plans without taking temporary snapshots or returning an `apply` event.
        dry_run: bool = Switch(false),
        /// Initializes the new volumes at this rate, from 100 to 300 MiB/s. AWS charges for this.
        initialization_rate: u32 = Described("none"),
        /// The KMS key that encrypts the new volumes, or `snapshot` to keep the snapshots'
        /// encryption.
        kms_key: String = Described("the members', if their volumes are encrypted"),
        /// Skips checking etcd-manager's backup store. Dangerous: an incorrect control file there
        /// makes etcd-manager destroy the restored data.
        skip_store_check: bool = Switch(false),
        /// Stops a control plane that has quorum even if an Auto Scaling group is failing to launch
        /// nodes. New nodes might not start.
        allow_launch_failures: bool = Switch(false),
        /// Reports the progress or result of the execution with this ARN.
        follow: String,
        /// Set in `apply` and `then`: the plan ID, which also becomes the ID of a new recovery.
        id: String,
        /// Set in `apply` and `then`: a digest that detects changes to the plan.
        plan: String,
        /// Set in `apply` and `then`: encoded results of reading the snapshots, without etcd keys
        /// or values.
        known: String,
        /// Set in `then`: the execution's encoded progress.
        step: String,
    }
}

impl From<Recover> for Event {
    fn from(flags: Recover) -> Self {
        Self {
            cluster: flags.cluster,
            etcd_cluster: flags.etcd_cluster,
            replace_member: flags.replace_member,
            at: flags.at,
            replace: flags.replace.then_some(true),
            again: flags.again.then_some(true),
            undo: flags.undo.then_some(true),
            initialization_rate: flags.initialization_rate,
            kms_key: flags.kms_key,
            skip_store_check: flags.skip_store_check.then_some(true),
            allow_launch_failures: flags.allow_launch_failures.then_some(true),
            ..Self::default()
        }
    }
}
