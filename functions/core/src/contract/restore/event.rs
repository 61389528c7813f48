//! The event as an operator sends it, and as a plan or a result returns it.

use std::collections::BTreeMap;

use crate::contract::defaults;

event! {
    /// An event. Which fields belong together, and their defaults, are in docs/reference/restore.md.
    pub struct Event {
        /// What is asked for.
        mode: Mode = Described("`plan`; `list` if the event is `{}`"),
        /// The kops cluster.
        cluster: String = Described("needed, unless a snapshot's tags say it"),
        /// `main`, `events`, `cilium` or another one.
        etcd_cluster: String = Described("needed, unless a snapshot's tags say it"),
        /// Its time, or `latest`: the newest complete point that is not corrupt and that `verify` has read.
        recovery_point: String = Value(defaults::LATEST),
        /// `latest` takes the newest point that `verify` found `ok`.
        verified: bool = Switch(false),
        /// Restores only some members of the point.
        members: Vec<String> = Described("all"),
        /// Restores one member from this snapshot, whoever took it.
        snapshot: String,
        /// For a foreign snapshot: the whole value of the etcd tag, e.g. `a/a,b,c`.
        member: String = Described("from the tags"),
        /// For a single member: another zone than the recorded one.
        zone: String = Described("from the tags"),
        /// Retires the volumes that claim a member. Without it, such a volume is a refusal.
        replace: bool = Switch(false),
        /// `false` makes volumes for [inspection](../restore.md#inspect-a-volume), which no member uses.
        cut_over: bool = Switch(defaults::CUT_OVER),
        /// `empty` retires the volumes of all members that are not in `members`; you then
        /// [replace](../restore.md#one-of-three-members-is-lost) these members. `members` must be at least a quorum.
        others: String,
        /// Restores the members that have a snapshot, if others have none: takes the risk of the refusal
        /// [`IncompleteRecoveryPoint`](errors.md).
        allow_partial: bool = Switch(false),
        /// Retires volumes although they are attached (`VolumeAttached`).
        allow_attached: bool = Switch(false),
        /// Lets restored members meet live ones that are ahead of them (`MemberRollback`).
        allow_rollback: bool = Switch(false),
        /// Has no effect. Version 0.1 refused points whose snapshots were taken too far apart.
        allow_skew: bool = Switch(false),
        /// Tags all members at once although their order is not known (`PositionUnknown`).
        allow_unordered: bool = Switch(false),
        /// Applies the next stage although the first one's volumes are not attached (`QuorumNotUp`).
        allow_unattached: bool = Switch(false),
        /// Restores a snapshot that this tool did not take, or that somebody has changed (`Foreign`).
        allow_foreign: bool = Switch(false),
        /// Restores a snapshot that `verify` found corrupt (`CorruptSnapshot`).
        allow_corrupt: bool = Switch(false),
        /// The type of the new volumes. If nothing is recorded: gp3 with 3000 IOPS and 125 MiB/s.
        volume_type: String = Described("as recorded"),
        /// Their size in GiB. It cannot be less than that of a snapshot.
        size: u32 = Described("as before; [twice that](../restore.md#etcd-filled-its-volume) if the volume was full"),
        /// Their provisioned IOPS. For each GiB, EC2 accepts up to 500 for gp3, 50 for io1, and 1,000 for io2.
        iops: u32 = Described("as recorded"),
        /// Their provisioned throughput in MiB/s: up to a quarter of the IOPS.
        throughput: u32 = Described("as recorded"),
        /// The KMS key that encrypts them.
        kms_key: String = Described("the snapshot's"),
        /// 100 to 300 MiB/s. EBS then reads all blocks at once, for a fee.
        initialization_rate: u32 = Described("none"),
        /// For a list: the most recovery points of each etcd cluster.
        limit: u32 = Number(defaults::LIMIT),
        /// Without `recovery_point`: restores these snapshots together, one of each member
        /// (`"snapshots": {"a": "snap-…"}`): copies of a recovery point, also from another region, or those of other
        /// tools. In an `apply`: the snapshots that its plan showed.
        snapshots: BTreeMap<String, String>,
        /// With `snapshots`: each member's zone (`"zones": {"a": "us-east-1a"}`), needed if the tags name none of this
        /// region.
        zones: BTreeMap<String, String> = Described("from the tags"),
        /// Only in an `apply`: the volumes to retire.
        retire: Vec<String>,
        /// Only in an `apply`: the members of each [stage](../restore.md#two-stages).
        stages: Vec<Vec<String>>,
        /// Only in an `apply`: the stage to tag, from 1.
        stage: u32 = Number(defaults::STAGE),
        /// Only in an `apply`: a digest of the plan.
        plan: String,
        /// The restore's id. Two events with the same id are about the same restore. In a plan, it only looks at a
        /// restore that is under way.
        id: String = Described("a fresh one"),
        /// Only in an `undo`: the restored volume of each member.
        volumes: BTreeMap<String, String>,
        /// Only in an `undo`: the volumes that get their tags back.
        old_volumes: Vec<String>,
    }
}

impl Event {
    /// The event that plans anew what this one applies.
    #[must_use]
    pub fn as_plan(&self) -> Self {
        // With a recovery point or a single snapshot, `snapshots` only says what the plan showed.
        let snapshots = if self.recovery_point.is_none() && self.snapshot.is_none() {
            self.snapshots.clone()
        } else {
            None
        };
        Self {
            mode: Some(Mode::Plan),
            snapshots,
            allow_unattached: None,
            retire: None,
            stages: None,
            stage: None,
            plan: None,
            id: None,
            ..self.clone()
        }
    }
}

names! {
    /// What is asked for.
    pub enum Mode {
        /// List the recovery points.
        List = "list",
        /// Show what a restore would do.
        Plan = "plan",
        /// Do it.
        Apply = "apply",
        /// Undo it.
        Undo = "undo",
    }
}
