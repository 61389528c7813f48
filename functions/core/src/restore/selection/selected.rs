//! The result of snapshot selection.

use std::collections::BTreeMap;

use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::warning::Warning;
use jiff::SignedDuration;
use jiff::Timestamp;

use crate::model::catalog::{DataCatalog, DataEntry};
use crate::model::ec2::ids::{Member, Region, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::raft::startup::StartupAssessment;
use crate::model::volume_plan::source::RestoreSource;
use crate::model::volume_plan::source::RestoreSources;

/// The snapshots selected for a restore, with related refusals and warnings.
#[derive(Debug)]
pub(crate) struct RestoreSelection<'a> {
    pub sources: RestoreSources<'a>,
    /// The zones that come from neither the request nor the snapshots. The apply event pins them.
    pub moved: BTreeMap<Member, Zone>,
    /// The recovery point that the snapshots belong to, if any.
    pub slot: Option<Slot>,
    /// The time between the first and the last snapshot, if it is known.
    pub skew: Option<SignedDuration>,
    /// Whether the members can start together or need a specific order. `None` if that does not
    /// apply.
    pub start_order: Option<StartupAssessment>,
    /// How far the revision will drop, compared with a newer verified point of the same etcd. This
    /// is a lower bound.
    pub rollback: Option<RevisionRollback>,
    /// Set if planning again would select a different snapshot than the confirmed plan did. Holds
    /// the reason.
    pub superseded: Option<String>,
    /// Refusals caused by the selected snapshots.
    pub refusals: Vec<Refusal>,
    pub warnings: Vec<Warning>,
}

impl<'a> RestoreSelection<'a> {
    /// Returns the recovery point of the snapshots, if they are all trusted and share one.
    pub(crate) fn trusted_slot(&self) -> Option<Slot> {
        let mut slots = self
            .sources
            .members
            .iter()
            .map(|source| Some(source.snapshot.to_managed()?.slot));
        let first = slots.next().unwrap_or(self.slot)?;
        slots.all(|slot| slot == Some(first)).then_some(first)
    }

    /// Returns the region of the originals, if the snapshots are scheduled copies.
    pub(crate) fn copied_from(&self) -> Option<&Region> {
        self.sources.members.first()?.snapshot.copied_from.as_ref()
    }

    /// Returns whether any snapshot is one that `verify` refuses to read.
    pub(crate) fn is_untrusted(&self) -> bool {
        let mut sources = self.sources.members.iter();
        sources.any(|source| source.snapshot.to_managed().is_none())
    }

    /// Returns when the oldest of the data was captured. `None` for a copy without backup tags.
    pub(crate) fn data_time(&self) -> Option<Timestamp> {
        let sources = || self.sources.members.iter();
        if sources().any(|source| source.snapshot.is_copy() && source.tagged_slot().is_none()) {
            return None;
        }
        sources()
            .map(RestoreSource::captured)
            .min()
            .or(self.slot.map(Slot::time))
    }

    /// Returns the entry that has the first of the snapshots.
    pub(crate) fn entry<'c>(&self, catalog: &'c DataCatalog) -> Option<&'c DataEntry> {
        match self.sources.members.first() {
            Some(source) => catalog.containing(&source.snapshot.id),
            None => catalog.point(self.slot?),
        }
    }

    /// Creates a selection with only its sources set.
    pub(super) fn new(sources: RestoreSources<'a>) -> Self {
        Self {
            sources,
            moved: BTreeMap::new(),
            slot: None,
            skew: None,
            start_order: None,
            rollback: None,

            superseded: None,
            refusals: Vec::new(),
            warnings: Vec::new(),
        }
    }
}

/// The drop in etcd's revision that a restore causes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RevisionRollback {
    /// The revision after the restore, which is the highest among the restored members.
    pub to: i64,
    /// The newest point of the same etcd in which `verify` has found a higher revision.
    pub newest: Slot,
    /// The revision at the `newest` point.
    pub from: i64,
}
