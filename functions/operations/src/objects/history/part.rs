//! Periods that follow each other without a gap, and the objects in them, each at its own moment.

use std::mem;
use std::sync::Arc;

use etcd_backup_contract::error::Refusal;
use etcd_backup_kubernetes::Wanted;
use etcd_backup_kubernetes::timeline::{Damage, Revisions, TakenBack, Timeline};

use super::period::HistoryPeriod;
use crate::blocks::blocking;
use crate::objects::error::ObjectsError;
use crate::objects::reader::{Read, incomplete};

/// A part of the history without a gap.
pub struct HistoryPart {
    /// What has happened to the wanted objects.
    pub timeline: Timeline,
    /// Those that may still be read, newest first. Each keeps a database and a log on this machine.
    pub periods: Vec<HistoryPeriod>,
}

impl HistoryPart {
    /// A part that has no period yet.
    #[must_use]
    pub fn new(wanted: &Wanted) -> Self {
        Self {
            timeline: Timeline::new(wanted),
            periods: Vec::new(),
        }
    }

    /// Adds the period before those that it has. After an error, its timeline is empty.
    pub async fn add(
        &mut self,
        period: HistoryPeriod,
        wanted: &Wanted,
    ) -> Result<(), ObjectsError> {
        let timeline = mem::replace(&mut self.timeline, Timeline::new(wanted));
        self.timeline = period.add_to(timeline).await?;
        self.periods.push(period);
        Ok(())
    }

    /// All objects as they were at this revision.
    pub async fn read_at(&self, revision: i64, wanted: &Wanted) -> Result<Read, ObjectsError> {
        let period = self.periods.iter().rfind(|period| period.has(revision));
        let period = period.ok_or(Refusal::invalid(
            "the history does not cover that point in time",
        ))?;
        period
            .read(self.timeline.clock().moment(revision), wanted)
            .await
    }

    /// The objects that these revisions have deleted or changed, each as it was before. The moment
    /// of the result is the last one before them all.
    pub async fn read(
        &self,
        revisions: Revisions,
        damage: Damage,
        wanted: &Wanted,
    ) -> Result<(Read, TakenBack), ObjectsError> {
        let mut taken_back = self.timeline.taken_back(revisions, damage);
        let periods = self.periods.iter();
        let histories = periods.map(|period| Arc::clone(&period.history)).collect();
        let wanted = wanted.clone();
        let (index, taken_back) =
            blocking(move || (taken_back.index(histories, &wanted), taken_back)).await?;
        let index = index?;

        let mut warnings: Vec<_> = self
            .periods
            .iter()
            .flat_map(HistoryPeriod::doubts)
            .collect();
        let doubts = self
            .timeline
            .doubts()
            .into_iter()
            .chain(index.doubts.clone());
        warnings.extend(doubts.map(|doubt| incomplete(doubt.into())));
        let moment = self.timeline.clock().moment(revisions.first - 1);
        let period = self
            .periods
            .iter()
            .rfind(|period| period.has(moment.revision));
        let read = Read {
            index,
            source: period.and_then(|period| period.source.clone()),
            moment: Some(moment),
            taken: None,
            warnings,
        };
        Ok((read, taken_back))
    }
}
