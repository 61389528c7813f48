//! Decides what is backed up, pruned, verified and restored. This crate is pure: it uses no SDK,
//! runtime, environment or clock.
//!
//! # Vocabulary
//! - A **cluster** is a kops cluster, identified by its `KubernetesCluster` tag. An **etcd
//!   cluster** is the `<name>` in a volume's tag key `k8s.io/etcd/<name>`. A **member** is the
//!   token before `/` in that tag's value.
//! - A **slot** is the scheduled time, rounded down to the backup interval. A **recovery point** is
//!   the snapshots of one etcd cluster's members for one slot. Its **skew** is the time between the
//!   first and the last of them.
//! - A `MemberRef` identifies a member by cluster, etcd cluster and name, but not by volume, so its
//!   history continues when the volume is replaced.
//! - A snapshot is **managed**, untrusted, a copy or foreign, as classified by
//!   [`model::snapshot::provenance`]. Only managed snapshots count as backups, and only they are
//!   ever deleted.
//! - A **scheduled copy** is a snapshot that `copy` pulled from another region. It counts as managed
//!   only within [that region's history](model::snapshot::scheduled_copy).
//! - A volume **claims** a member if protokube or etcd-manager would use it for that member. To
//!   **retire** a volume is to remove its discovery tags and its `Name`, after saving them in other
//!   tags on the volume. The **cutover** retires the old volumes and then tags the new ones.
//! - A **verdict** is the result of `verify` for a snapshot. [`model::point::recovery_point`]
//!   defines when a point is **corrupt** or **verified**.
//!
//! # Invariants
//! - A plan leaves no decision open: its executor makes exactly the planned calls, or fewer if one
//!   fails.
//! - A plan creates every new volume from a snapshot, and never deletes a volume.
//! - A retirement saves every tag before removing it. If the saved tags would not fit, the plan is
//!   refused before anything changes.
//! - A plan deletes only managed snapshots within the request's scope.
//! - A plan never deletes an etcd cluster's newest complete recovery point, or a pending snapshot.
//! - A verdict never causes an additional deletion: a corrupt point does not count as a backup, but
//!   is kept as long as an unverified one.
//! - Retention does not use the clock. It measures windows from the newest complete point, so the
//!   last good points survive when the schedule stops.

pub mod backup;
pub mod console;
pub mod copy;
pub mod export;
#[cfg(test)]
mod layers;
pub mod model;
pub mod objects;
pub mod recover;
pub mod restore;
pub mod status;
pub mod summary;
pub mod verify;
