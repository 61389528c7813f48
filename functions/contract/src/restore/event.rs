//! The event as an operator sends it, and as a plan or a result returns it.

use std::collections::BTreeMap;

use crate::defaults;

event! {
    /// A request to `plan` or `restore`. docs/reference/restore.md says which fields belong
    /// together, and lists their defaults.
    pub struct Event {
        /// What to do: `list`, `plan`, `apply` or `undo`.
        mode: Mode = Described("`plan`; `list` if the event is `{}`"),
        /// The name of the kops cluster.
        cluster: String = Described("required, unless you give a snapshot whose tags name it"),
        /// The name of the etcd cluster, such as `main`, `events` or `cilium`.
        etcd_cluster: String = Described("required, unless you give a snapshot whose tags name it"),
        /// The time of the recovery point to restore, or `latest`. `latest` is the newest complete
        /// point that `verify` has checked and not found corrupt.
        recovery_point: String = Value(defaults::LATEST),
        /// Makes `latest` stricter: it then means the newest recovery point with an `ok` verdict.
        verified: bool = Switch(false),
        /// Restores only these members of the recovery point.
        members: Vec<String> = Described("all"),
        /// Restores a single member from this snapshot. The snapshot may be one that another tool
        /// took.
        snapshot: String,
        /// For a snapshot that another tool took: the member that the snapshot belongs to. Specify
        /// the full value of kops' etcd tag, such as `a/a,b,c`.
        member: String = Described("read from the snapshot's tags"),
        /// When a single member is restored: creates its volume in this availability zone instead
        /// of the original one.
        zone: String = Described("read from the snapshot's tags"),
        /// Lets the restored volumes replace the members' current volumes. The old volumes are
        /// retired: they lose kops' tags, but are not deleted. Without `replace`, the restore is
        /// refused if a member still has a volume.
        replace: bool = Switch(false),
        /// With `false`, the restore only creates volumes that you can
        /// [mount and inspect](../restore.md#inspect-a-volume). No member uses the new volumes, and
        /// the members keep their current volumes.
        cut_over: bool = Switch(defaults::CUT_OVER),
        /// With the value `empty`, the restore also retires the volumes of all members that are not
        /// in `members`. You then [replace](../repairs.md#one-of-three-members-is-lost) those
        /// members with blank ones. The members in `members` must form a quorum.
        others: String,
        /// Restores the members that have a snapshot, even if other members have none. Overrides
        /// the [`IncompleteRecoveryPoint`](errors.md) refusal.
        allow_partial: bool = Switch(false),
        /// Retires the members' old volumes even if they are still attached to instances. Overrides
        /// the `VolumeAttached` refusal.
        allow_attached: bool = Switch(false),
        /// Restores members even if they may connect to running members that have newer data.
        /// Overrides the `MemberRollback` refusal.
        allow_rollback: bool = Switch(false),
        /// Has no effect. The field is accepted only so that events written for version 0.1 still
        /// work. That version refused a point whose snapshots were taken too far apart in time.
        allow_skew: bool = Switch(false),
        /// Gives all members their volumes at once, even if the safe order for starting them is not
        /// known. Overrides the `PositionUnknown` refusal.
        allow_unordered: bool = Switch(false),
        /// Applies the next stage even if the volumes of the first stage are not attached.
        /// Overrides the `QuorumNotUp` refusal.
        allow_unattached: bool = Switch(false),
        /// Restores a snapshot that this tool did not take, or whose tags were modified. Overrides
        /// the `Foreign` refusal.
        allow_foreign: bool = Switch(false),
        /// Restores a snapshot that `verify` found corrupt. Overrides the `CorruptSnapshot`
        /// refusal.
        allow_corrupt: bool = Switch(false),
        /// The EBS type of the new volumes. If the snapshot's tags do not record the original type,
        /// the default is gp3 with 3000 IOPS and 125 MiB/s.
        volume_type: String = Described("the original volume's"),
        /// The size of the new volumes in GiB. It cannot be smaller than any of the snapshots.
        size: u32 = Described("the original volume's, or [twice as \
                               large](../repairs.md#etcd-filled-its-volume) if the volume was full"),
        /// The provisioned IOPS of the new volumes. For each GiB of size, EC2 accepts up to 500
        /// IOPS for gp3, 50 for io1, and 1,000 for io2.
        iops: u32 = Described("the original volume's"),
        /// The provisioned throughput of the new volumes in MiB/s. This number can be at most a
        /// quarter of the number of IOPS.
        throughput: u32 = Described("the original volume's"),
        /// The KMS key that encrypts the new volumes.
        kms_key: String = Described("the snapshot's key"),
        /// Makes EBS load all blocks of the new volumes right away, at this rate of 100 to 300
        /// MiB/s. AWS charges a fee for it. By default, EBS loads a block when it is first read.
        initialization_rate: u32 = Described("none"),
        /// In `list` mode: the maximum number of recovery points that are shown for each etcd
        /// cluster.
        limit: u32 = Number(defaults::LIMIT),
        /// Restores these snapshots together instead of a recovery point. Specify one for each
        /// member, as in `"snapshots": {"a": "snap-…"}`. The snapshots can be copies of a recovery
        /// point's snapshots, even if you copied them from another region. They can also be
        /// snapshots that other tools took. In an `apply` event, this field lists the snapshots
        /// that the plan showed.
        snapshots: BTreeMap<String, String>,
        /// With `snapshots`: the availability zone of each member, as in
        /// `"zones": {"a": "us-east-1a"}`. You need this field if the snapshots' tags do not name a
        /// zone in this region.
        zones: BTreeMap<String, String> = Described("read from the snapshot's tags"),
        /// Only in an `apply`: the old volumes that the restore takes out of use (retires).
        retire: Vec<String>,
        /// Only in an `apply`: the members of each [stage](../restore.md#two-stages).
        stages: Vec<Vec<String>>,
        /// Only in an `apply`: the number of the stage whose members get their volumes now, counted
        /// from 1.
        stage: u32 = Number(defaults::STAGE),
        /// Only in an `apply`: a digest of the plan, used to detect changes since the plan was
        /// created.
        plan: String,
        /// The id of the restore. Two events with the same id belong to the same restore. In `plan`
        /// mode, an event with an `id` does not plan a new restore. It only shows the state of the
        /// unfinished restore with this id.
        id: String = Described("a new id"),
        /// Only in an `undo`: the restored volume of each member.
        volumes: BTreeMap<String, String>,
        /// Only in an `undo`: the retired volumes, which get their tags back so that the members
        /// use them again.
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
    /// What to do: `list`, `plan`, `apply` or `undo`.
    pub enum Mode {
        /// List the recovery points.
        List = "list",
        /// Show what a restore would do.
        Plan = "plan",
        /// Carry out a planned restore.
        Apply = "apply",
        /// Undo a restore.
        Undo = "undo",
    }
}
