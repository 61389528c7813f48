//! The accepted requests.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use crate::contract::advice::Part;
use crate::model::ec2::ids::{
    Cluster, EtcdCluster, EtcdClusterId, Member, SnapshotId, VolumeId, Zone,
};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::{CLOCKS_DIFFER, Slot};
use crate::model::ec2::tags::{Membership, Tags};

/// One invocation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// List the recovery points of a scope, at most this many per etcd cluster.
    List(Scope, usize),
    /// Show what a restore would do.
    Plan(RestoreRequest),
    /// Do it.
    Apply(RestoreRequest),
    /// Undo a restore.
    Undo(UndoRequest),
}

/// A restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoreRequest {
    /// Two requests with the same id are the same restore.
    pub id: RestoreId,
    /// What is restored.
    pub which: WhichSnapshots,
    /// A zone other than the recorded one, for a single member.
    pub zone: Option<Zone>,
    /// Whether volumes that claim a member may be retired.
    pub replace: bool,
    /// Whether the members get the new volumes. If not, the volumes are for inspection.
    pub cut_over: bool,
    /// Whether the volumes of the other members are retired too, so that these join empty.
    pub empty_others: bool,
    /// The stage to apply; `None` for a plan.
    pub apply: Option<Apply>,
    /// The risks that the operator accepts.
    pub allowed: BTreeSet<Allow>,
    /// Settings other than the recorded ones.
    pub overrides: Overrides,
}

impl RestoreRequest {
    pub(super) fn allows(&self, what: Allow) -> bool {
        self.allowed.contains(&what)
    }

    /// Whether the first stage is already done.
    pub(super) fn is_later_stage(&self) -> bool {
        self.apply.as_ref().is_some_and(Apply::is_later)
    }
}

/// The stage that an apply tags, and what its plan showed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Apply {
    /// The members of each stage; empty if the event does not name them.
    pub stages: Vec<BTreeSet<Member>>,
    /// The stage to tag, from 1.
    pub stage: usize,
    /// What its plan showed.
    pub pins: Pins,
}

impl Apply {
    /// Whether this is a later stage. It makes and retires no volumes.
    #[must_use]
    pub fn is_later(&self) -> bool {
        self.stage > 1
    }
}

/// What the plan showed: the snapshots, the volumes to retire, and a digest of the rest.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Pins {
    /// The snapshot for each member.
    pub snapshots: BTreeMap<Member, SnapshotId>,
    /// All volumes that are retired.
    pub retire: BTreeSet<VolumeId>,
    /// A digest of the plan. `None` after the first stage, because later stages make and retire
    /// nothing.
    pub digest: Option<String>,
    /// Whether the event names none of these, as those of version 0.1. It may only continue a
    /// restore.
    pub are_missing: bool,
}

/// A risk that an operator may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Allow {
    /// `allow_partial`
    Partial,
    /// `allow_attached`
    Attached,
    /// `allow_rollback`
    Rollback,
    /// `allow_corrupt`
    Corrupt,
    /// `allow_unordered`
    Unordered,
    /// `allow_unattached`
    Unattached,
    /// `allow_foreign`
    Foreign,
}

/// What is restored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WhichSnapshots {
    /// A recovery point, or some members of it.
    Point {
        /// Of this etcd cluster.
        etcd_cluster: EtcdClusterId,
        /// Which one.
        point: WhichPoint,
        /// The members to restore; `None` for all.
        members: Option<BTreeSet<Member>>,
    },
    /// One snapshot, and what the event says about it.
    Snapshot(SnapshotId, Described),
    /// Several snapshots that are no recovery point here.
    Set(NamedSet),
}

/// The snapshots of several members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedSet {
    /// Of this etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// The snapshot of each member.
    pub snapshots: BTreeMap<Member, SnapshotId>,
    /// Zones other than the recorded ones.
    pub zones: BTreeMap<Member, Zone>,
}

/// Which recovery point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WhichPoint {
    /// The newest complete one that is not corrupt and whose members can start in a known order.
    Latest {
        /// Whether `verify` must have found every member `ok`.
        verified: bool,
    },
    /// The point of this slot.
    Slot(Slot),
}

/// What an event says about a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Described {
    /// `cluster`
    pub cluster: Option<Cluster>,
    /// `etcd_cluster`
    pub etcd_cluster: Option<EtcdCluster>,
    /// `member`
    pub membership: Option<Membership>,
}

/// Settings other than the recorded ones.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Overrides {
    /// `volume_type`
    pub volume_type: Option<String>,
    /// `size`, in GiB
    pub size: Option<u32>,
    /// `iops`
    pub iops: Option<u32>,
    /// `throughput`, in MiB/s
    pub throughput: Option<u32>,
    /// `kms_key`
    pub kms_key: Option<String>,
    /// `initialization_rate`, in MiB/s
    pub initialization_rate: Option<u32>,
}

/// An undo.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UndoRequest {
    /// The etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// The volume that the restore made for each member.
    pub volumes: BTreeMap<Member, VolumeId>,
    /// The volumes that the restore had replaced. `None` if the event does not name them.
    pub old_volumes: Option<BTreeSet<VolumeId>>,
}

impl UndoRequest {
    /// Whether it undoes the volume with this id.
    pub(super) fn names(&self, new: &str) -> bool {
        self.volumes.values().any(|volume| volume.as_str() == new)
    }
}

/// The function's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// `CLUSTERS`.
    pub clusters: ClusterSet,
    /// `MAX_SKEW`.
    pub max_skew: SignedDuration,
    /// `FOREIGN_SNAPSHOTS`.
    pub foreign: ForeignSnapshots,
    /// `VOLUME_TAGS`: the tags that policies require on every new volume.
    pub required_tags: Tags,
    /// `COPY_LABELS`: whether the volumes get their labels when they are made, or only at the end.
    pub copy_labels: bool,
}

/// Which snapshots may be restored that this tool did not take in this account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum ForeignSnapshots {
    /// None.
    #[default]
    Off,
    /// Any of this account.
    Account,
    /// Any that this account may use.
    Any,
}

impl ForeignSnapshots {
    /// Its name in the configuration.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Account => "account",
            Self::Any => "any",
        }
    }

    /// The advice to choose it.
    pub(crate) fn setting(self) -> Part {
        Part::Setting {
            name: "FOREIGN_SNAPSHOTS".to_owned(),
            value: self.word().to_owned(),
        }
    }
}

const FORMAT: &str = "%Y%m%dT%H%M%S%.3fZ";

/// `<time of planning>-<eight random hex digits>`, e.g. `20261123T021500.041Z-1a2b3c4d`. Ids sort
/// by time of planning.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RestoreId(String);

/// The text is not an id that a plan gave.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not an id that a plan gave, such as `20261123T021500.041Z-1a2b3c4d`")]
pub struct InvalidRestoreId(String);

impl RestoreId {
    /// The id of a restore planned now.
    #[must_use]
    pub fn new(now: Timestamp, random: u32) -> Self {
        Self(format!("{}-{random:08x}", now.strftime(FORMAT)))
    }

    /// Reads an id that [`Self::new`] made.
    pub fn parse(text: &str) -> Result<Self, InvalidRestoreId> {
        let is_hex = |c: char| c.is_ascii_digit() || matches!(c, 'a'..='f');
        let read = text
            .split_once('-')
            .filter(|(_, random)| random.len() == 8 && random.chars().all(is_hex));
        let time = read
            .and_then(|(time, _)| planned(time))
            .filter(|time| text.starts_with(&time.strftime(FORMAT).to_string()));
        time.map(|_| Self(text.to_owned()))
            .ok_or_else(|| InvalidRestoreId(text.to_owned()))
    }

    /// The time of planning, by the function's clock, truncated to milliseconds like EC2's times.
    #[must_use]
    pub fn planned(&self) -> Timestamp {
        self.0
            .split_once('-')
            .and_then(|(time, _)| planned(time))
            .unwrap_or(Timestamp::UNIX_EPOCH)
    }

    /// The earliest creation time that EC2 can give to a volume of this restore. EC2's clock may be
    /// behind the function's.
    #[must_use]
    pub fn earliest(&self) -> Timestamp {
        self.planned()
            .checked_sub(CLOCKS_DIFFER)
            .unwrap_or(Timestamp::UNIX_EPOCH)
    }

    /// The client token for a member's volume. EC2 accepts at most 64 ASCII characters, and a
    /// member's name may be longer.
    #[must_use]
    pub fn client_token(&self, etcd_cluster: &EtcdCluster, member: &Member) -> String {
        format!(
            "{self}-{:016x}",
            fnv1a(format!("{etcd_cluster}/{member}").as_bytes())
        )
    }

    /// The text itself.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for RestoreId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

fn planned(time: &str) -> Option<Timestamp> {
    Some(
        DateTime::strptime(FORMAT, time)
            .ok()?
            .to_zoned(TimeZone::UTC)
            .ok()?
            .timestamp(),
    )
}

/// FNV-1a. It gives the same result in every version of this project; the standard library's hasher
/// does not promise that.
fn fnv1a(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_tells_when_it_was_planned_and_sorts_by_it() {
        let at = |time: &str, random| RestoreId::new(time.parse().unwrap(), random);
        let id = at("2026-11-23T02:15:00.0419Z", 0x1a2b_3c4d);
        assert_eq!(id.as_str(), "20261123T021500.041Z-1a2b3c4d");
        assert_eq!(RestoreId::parse(id.as_str()), Ok(id.clone()));
        assert_eq!(id.planned(), "2026-11-23T02:15:00.041Z".parse().unwrap());
        assert!(id < at("2026-11-23T02:15:01Z", 0) && id < at("2027-01-01T00:00:00Z", 0));
    }

    #[test]
    fn what_no_plan_gave_is_refused() {
        for bad in [
            "",
            "mine",
            "20261123T021500.041Z",
            "20261123T021500Z-1a2b3c4d",
            "20261123T021500.041Z-1A2B3C4D",
            "20261323T021500.041Z-1a2b3c4d",
        ] {
            let error = RestoreId::parse(bad).expect_err(bad).to_string();
            assert!(error.contains("is not an id that a plan gave"), "{error}");
        }
    }

    #[test]
    fn a_token_is_the_members_own_and_fits() {
        let id = RestoreId::parse("20261123T021500.041Z-1a2b3c4d").unwrap();
        let token = |etcd, member: &str| {
            id.client_token(
                &EtcdCluster::parse(etcd).unwrap(),
                &Member::parse(member).unwrap(),
            )
        };
        assert_eq!(token("main", "a"), token("main", "a"));
        assert!(
            token("main", "a") != token("main", "b") && token("main", "a") != token("events", "a")
        );
        let long = token("main", &"a".repeat(127));
        assert!(long.is_ascii() && long.len() + "-b".len() <= 64, "{long}");
    }
}
