//! The restore event, which operators send and which plans and results return.

use std::collections::BTreeMap;
use std::fmt;

use serde::Deserializer;
use serde::de::{Error, SeqAccess, Visitor};

use crate::defaults;

/// The most etcd clusters in one event. kops creates at most four.
pub const MAX_PARTS: usize = 10;

event! {
    /// A request to `plan` or `restore`. docs/reference/restore.md says which fields belong
    /// together, and lists their defaults.
    pub struct Event {
        /// What to do: `list`, `plan`, `apply` or `undo`.
        mode: Mode = Described("`plan`; `list` for `{}`, or with `limit`"),
        /// The kops cluster name.
        cluster: String = Described("required, unless in the snapshot's tags"),
        /// The etcd cluster, such as `main`, `events` or `cilium`. A plan takes several, as in
        /// `main,events`, and applies the other fields to each.
        etcd_cluster: String = Described("`main`, or from the snapshot's tags; all in `list` mode"),
        /// Selects the [scheduled copies](../standby.md#fail-over) from this region. The function's
        /// own region selects its own recovery points.
        source_region: String = Described("the function's region, or that of a copy's original"),
        /// The recovery point's time, or `latest` for the [recommended
        /// point](#which-data-is-recommended). Omit the seconds if only one point is in that minute.
        recovery_point: String = Value(defaults::LATEST),
        /// Selects the recommended point at or before this [time](#times), such as
        /// `2026-12-25 19:00` or `2h ago`. A time without an offset is in UTC.
        at: String,
        /// Only suggested events set this. It remembers your `at` for the other etcd clusters'
        /// plans, and selects nothing.
        next_at: String = Described("`at`"),
        /// Restricts `latest` to recovery points with an `ok` verdict.
        verified: bool = Switch(false),
        /// Restores only these members.
        members: Vec<String> = Described("all"),
        /// Restores a single member from this snapshot, which may come from another tool.
        snapshot: String,
        /// For another tool's snapshot: the full value of the member's kops etcd tag, such as
        /// `a/a,b,c`.
        member: String = Described("from the snapshot's tags"),
        /// The Availability Zone for the new volume, when restoring a single member.
        zone: String = Described("as for `zones`"),
        /// Retires the members' current volumes: removes their kops tags, but does not delete them.
        /// Required if a member still has a volume.
        replace: bool = Switch(false),
        /// If `false`, only creates volumes for [inspection](../other-restores.md#inspect-a-volume). The
        /// members keep their current volumes.
        cut_over: bool = Switch(defaults::CUT_OVER),
        /// If set to `empty`, also retires the volumes of members not in `members`. You then
        /// [replace](../repairs.md#replace-a-lost-member) those members. `members` must form
        /// a quorum.
        others: String,
        /// Restores even if some members have no snapshot. Overrides
        /// [`IncompleteRecoveryPoint`](errors.md).
        allow_partial: bool = Switch(false),
        /// Retires volumes that are still attached. Overrides `VolumeAttached`.
        allow_attached: bool = Switch(false),
        /// Restores members that may connect to running members with newer data. Overrides
        /// `MemberRollback`.
        allow_rollback: bool = Switch(false),
        /// Restores without verification, and tags all members at once if the safe start order is
        /// unknown. Overrides `PositionUnknown`.
        allow_unordered: bool = Switch(false),
        /// Applies the next stage even if the first stage's volumes are not attached. Overrides
        /// `QuorumNotUp`.
        allow_unattached: bool = Switch(false),
        /// Restores a snapshot from another tool, or one with modified tags. Overrides `Foreign`.
        allow_foreign: bool = Switch(false),
        /// Restores a snapshot that `verify` found corrupt. Overrides `CorruptSnapshot`.
        allow_corrupt: bool = Switch(false),
        /// Creates volumes in a zone that seems to be down. Overrides `ZoneImpaired`.
        allow_impaired_zone: bool = Switch(false),
        /// Moves a member away from its node's other volumes. Overrides `ZonesSplit`.
        allow_split_zones: bool = Switch(false),
        /// The EBS volume type. If no volume is known, the default is gp3 with 3,000 IOPS and
        /// 125 MiB/s.
        volume_type: String = Described("[the member's](#volume-settings)"),
        /// The volume size in GiB, at least that of the largest snapshot.
        size: u32 = Described("the member's, or [twice as \
                               large](../repairs.md#etcd-filled-its-volume) if the volume was \
                               full"),
        /// Provisioned IOPS. The maximum per GiB is 500 for gp3, 50 for io1, and 1,000 for io2.
        iops: u32 = Described("the member's"),
        /// Provisioned throughput in MiB/s, at most a quarter of the IOPS.
        throughput: u32 = Described("the member's"),
        /// The KMS key that encrypts the new volumes, or `snapshot` to keep the snapshots'
        /// encryption.
        kms_key: String = Described("the member's, if its volume is encrypted"),
        /// Loads all blocks at this rate (100 to 300 MiB/s) instead of on first read. AWS charges
        /// for this.
        initialization_rate: u32 = Described("none"),
        /// Has no effect when listing or planning. An `apply` or `undo` event with it is rejected.
        dry_run: bool = Switch(false),
        /// In `list` mode: the maximum number of recovery points per etcd cluster.
        limit: u32 = Number(defaults::LIMIT),
        /// One snapshot per member, instead of a recovery point: `"snapshots": {"a": "snap-…"}`.
        /// Accepts copies, including those from another region, and other tools' snapshots. In
        /// `apply` mode: the planned snapshots.
        snapshots: BTreeMap<String, String>,
        /// Each member's Availability Zone: `"zones": {"a": "us-east-1a"}`. A plan pins the zone of
        /// a member that has moved. Without this field, an `apply` or an inspection of a local
        /// snapshot uses that snapshot's zone.
        zones: BTreeMap<String, String> = Described("that of the member's volume, or else of its \
                                                     newest snapshot"),
        /// In `apply` mode: the volumes to retire.
        retire: Vec<String>,
        /// In `apply` mode: the members of each [stage](../restore.md#two-stage-restores).
        stages: Vec<Vec<String>>,
        /// In `apply` mode: the stage to apply, starting at 1.
        stage: u32 = Number(defaults::STAGE),
        /// In `apply` mode: a digest that detects changes since planning.
        plan: String,
        /// The ID shared by all events of one restore. In `plan` mode, shows the unfinished restore
        /// with this ID instead of planning a new one.
        id: String = Described("a new ID"),
        /// In `undo` mode: each member's restored volume.
        volumes: BTreeMap<String, String>,
        /// In `undo` mode: the retired volumes to put back in use.
        old_volumes: Vec<String>,
        /// The events of the cluster's other etcd clusters, for a [joint
        /// restore](#joint-restores).
        #[serde(deserialize_with = "deserialize_parts")]
        also: Vec<Event>,
    }
}

impl Event {
    /// Returns whether the event has no mode but `plan`, and no field of another mode.
    #[must_use]
    pub fn is_plan(&self) -> bool {
        let as_plan = Self {
            mode: self.mode.and(Some(Mode::Plan)),
            id: self.id.clone(),
            dry_run: self.dry_run,
            limit: None,
            volumes: None,
            old_volumes: None,
            also: self.also.clone(),
            ..self.to_plan()
        };
        *self == as_plan && self.also.iter().flatten().all(Self::is_plan)
    }

    /// Converts an apply event into one that plans the same restore again.
    #[must_use]
    pub fn to_plan(&self) -> Self {
        // If the event selects a recovery point or a single snapshot, drop `snapshots`, because the
        // earlier plan filled it in rather than the user.
        let snapshots = if self.recovery_point.is_none() && self.snapshot.is_none() {
            self.snapshots.clone()
        } else {
            None
        };
        Self {
            mode: Some(Mode::Plan),
            snapshots,
            allow_unattached: None,
            dry_run: None,
            retire: None,
            stages: None,
            stage: None,
            plan: None,
            id: None,
            also: self
                .also
                .as_ref()
                .map(|parts| parts.iter().map(Self::to_plan).collect()),
            ..self.clone()
        }
    }
}

names! {
    /// The operation: `list`, `plan`, `apply` or `undo`.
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

/// Reads `also`, and stops at the first part that is too many. An empty part takes 3 bytes in JSON,
/// but about 900 as an [`Event`].
fn deserialize_parts<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Vec<Event>>, D::Error> {
    deserializer.deserialize_option(PartsVisitor)
}

struct PartsVisitor;

impl<'de> Visitor<'de> for PartsVisitor {
    type Value = Option<Vec<Event>>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of events")
    }

    fn visit_none<E>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_some<D: Deserializer<'de>>(self, list: D) -> Result<Self::Value, D::Error> {
        list.deserialize_seq(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        let mut parts = Vec::new();
        while let Some(part) = list.next_element()? {
            parts.push(part);
            // The event that has the list is a part too.
            if parts.len() == MAX_PARTS {
                return Err(A::Error::custom(too_many_parts()));
            }
        }
        Ok(Some(parts))
    }
}

/// Says why an event with more than [`MAX_PARTS`] is refused.
#[must_use]
pub fn too_many_parts() -> String {
    format!("a restore covers at most {MAX_PARTS} etcd clusters")
}
