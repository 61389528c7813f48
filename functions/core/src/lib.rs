//! Decides what is backed up, pruned, verified and restored. Pure: no SDK, no runtime, no
//! environment, no clock.
//!
//! # Vocabulary
//! - A **cluster** is a kops cluster, by its `KubernetesCluster` tag; an **etcd cluster** is the
//!   `<name>` of a volume's tag key `k8s.io/etcd/<name>`; a **member** is the token before `/` in
//!   that tag's value.
//! - A **slot** is the scheduled time, rounded down to the schedule's period. A **recovery point**
//!   is the snapshots of one etcd cluster's members for one slot. Its **skew** is the time between
//!   the first and the last of them.
//! - A `MemberRef` names a member with its etcd cluster and its cluster, and without its volume. So
//!   its history continues when the volume is replaced.
//! - A snapshot is **ours**, doubtful, a copy or foreign: [`model::snapshot::provenance`] decides. Only
//!   ours count, and only ours are ever deleted.
//! - A volume **claims** a member if protokube or etcd-manager would use it for that member. To
//!   **retire** a volume means to remove its discovery tags and its `Name`, after saving them
//!   in other tags of the volume. **Cut-over** means to retire the old volumes, and then
//!   to tag the new ones.
//! - A **verdict** is what `verify` found in a snapshot. [`model::point::recovery_point`] decides what
//!   makes a point **corrupt** or **verified**.
//!
//! # Invariants
//! - A plan leaves no decision open: its executor makes exactly the planned calls, or fewer if one
//!   fails.
//! - A plan makes every new volume from a snapshot, and never deletes a volume.
//! - A retirement saves every tag before it removes it. If the saved tags would not fit, the plan
//!   is refused before anything changes.
//! - A plan deletes only snapshots that are *ours* and within the request's scope.
//! - A plan never deletes the newest complete recovery point of an etcd cluster, nor a pending
//!   snapshot.
//! - A verdict of `verify` never causes an additional deletion: a corrupt point does not count, but
//!   it is kept for as long as if nobody had read it.
//! - Retention does not use the clock. It measures windows from the newest complete point, so the
//!   last good points survive when the schedule stops.

pub mod backup;
pub mod console;
pub mod export;
#[cfg(test)]
mod layers;
pub mod model;
pub mod objects;
pub mod recover;
pub mod restore;
pub mod status;
pub mod verify;
