//! The snapshots that a restore is made from.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;

use crate::contract::advice::{Remedy, Text};
use crate::contract::error::Refusal;
use crate::contract::restore::{Event, Mode};
use crate::contract::verify;
use crate::contract::warning::Warning;
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId, Zone};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{Membership, Tags};
use crate::model::point::lost::Lost;
use crate::model::raft::Agreement;
use crate::model::raft::set::{Contradiction, Set};
use crate::model::snapshot::marks::unpack;
use crate::model::snapshot::{OurSnapshot, Snapshot};
use crate::text;

/// The source of one member.
#[derive(Debug)]
pub(super) struct Source<'a> {
    pub membership: Membership,
    /// The exact value of the etcd tag.
    pub etcd_value: String,
    pub snapshot: &'a Snapshot,
    pub recorded: Option<RecordedVolume>,
    pub zone: Zone,
}

impl Source<'_> {
    /// The tags that the volume had: those packed on the snapshot, or else those that another tool
    /// copied.
    pub(super) fn volume_tags(&self) -> Tags {
        let tags = &self.snapshot.tags;
        unpack(tags)
            .filter(|originals| !originals.is_empty())
            .unwrap_or_else(|| tags.clone())
    }

    /// The size that the volume had, in GiB.
    pub(super) fn size_gib(&self) -> u32 {
        self.recorded
            .as_ref()
            .map_or(0, |recorded| recorded.size_gib)
            .max(self.snapshot.size_gib)
    }
}

/// All sources of a restore.
#[derive(Debug)]
pub(super) struct Sources<'a> {
    pub etcd_cluster: EtcdClusterId,
    pub slot: Option<Slot>,
    pub skew: Option<SignedDuration>,
    /// The members that the etcd cluster had when the snapshots were taken.
    pub expected: BTreeSet<Member>,
    /// The members that are to join empty.
    pub emptied: BTreeSet<Member>,
    pub members: Vec<Source<'a>>,
    /// How the members can start together; `None` if the question does not arise.
    pub set: Option<Set>,
    /// How many revisions the newest point that `verify` has read is ahead of this one. The etcd
    /// cluster goes back at least that far.
    pub roll_back: Option<RollBack>,
    /// The members' snapshots in the newest point that [shows which volumes had
    /// data](crate::model::point::lost::with_data).
    pub with_data: BTreeMap<Member, OurSnapshot>,
    /// The members that have lost their data. The planner fills it in, because only it knows the
    /// volumes.
    pub lost: Option<Lost>,
    /// If `latest` was requested: a newer point that only has to be read before it can be restored.
    pub unread: Option<Slot>,
    /// If nobody has read a chosen snapshot: another one of the same volume, which `verify` found
    /// full.
    pub full: Option<SnapshotId>,
    /// Why the restore would now use another snapshot than the plan showed, if so.
    pub supplanted: Option<String>,
    pub refusals: Vec<Refusal>,
    pub warnings: Vec<Warning>,
}

impl Sources<'_> {
    /// Whether each member is restored or joins empty.
    pub(super) fn is_whole(&self) -> bool {
        self.members.len() + self.emptied.len() >= self.expected.len()
    }
}

/// How far an etcd cluster goes back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RollBack {
    /// The revision to which it goes back: the highest one of its members.
    pub to: i64,
    /// The newest point that `verify` has read.
    pub newest: Slot,
    /// Its revision.
    pub from: i64,
}

pub(crate) fn join<'a, T: ToString + 'a>(items: impl IntoIterator<Item = &'a T>) -> String {
    items
        .into_iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(", ")
}

/// The end of a message. `replace`: the operator allows that live volumes are retired.
pub(crate) fn ways_out(
    etcd_cluster: &EtcdClusterId,
    slot: Slot,
    contradiction: &Contradiction,
    replace: bool,
) -> Text {
    let Contradiction {
        agreement: Agreement { best, quorum },
        ..
    } = contradiction;
    let plan = |members: &[Member]| Event {
        recovery_point: Some(slot.to_string()),
        members: Some(members.iter().map(ToString::to_string).collect()),
        ..etcd_cluster.event(Mode::Plan)
    };
    let mut ways = vec![Text::from("Take another point")];
    if !quorum.is_empty() {
        let event = Event {
            others: Some("empty".to_owned()),
            replace: replace.then_some(true),
            ..plan(quorum)
        };
        ways.push(text![
            "Or, to restore the members that agree and replace the others afterwards, ",
            Remedy::send(event),
        ]);
    }
    if let Some(best) = best {
        let event = Event {
            cut_over: Some(false),
            ..plan(std::slice::from_ref(best))
        };
        ways.push(text![
            "Or make an etcd from {best}'s snapshot alone \
             (docs/restore.md#make-an-etcd-from-one-member). For its volume, ",
            Remedy::send(event),
        ]);
    }
    Text::join(ways, ". ")
}

pub(crate) fn verify_event(etcd_cluster: &EtcdClusterId, slot: Slot) -> verify::Event {
    verify::Event {
        cluster: Some(etcd_cluster.cluster.to_string()),
        etcd_cluster: Some(etcd_cluster.name.to_string()),
        recovery_point: Some(slot.to_string()),
        ..verify::Event::default()
    }
}
