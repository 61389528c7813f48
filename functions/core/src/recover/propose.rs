//! Says what a recovery would do, after it has checked all that can be checked before the first
//! change.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};

use super::action::Call;
use super::observed::{Observed, Settings};
use super::outage;
use super::point::{Points, as_read};
use super::propose_undo::undo;
use crate::contract::advice::{Fields, Remedy, Text};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::recover::{Answer, Recover, Way};
use crate::contract::restore::{Event, Mode};
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::recovery::history::{self, Unfinished};
use crate::model::recovery::record::{Mark, Record, Restored};
use crate::model::restore_marks::id::RestoreId;
use crate::model::snapshot::Snapshot;
use crate::text;

/// For this long after its end, the same command only reports a recovery. It may have been killed
/// before it could.
pub(super) const REPORTED_FOR: SignedDuration = SignedDuration::from_hours(1);

/// What the operator asks for.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a flag by its own name"
)]
pub struct Request {
    /// Only these etcd clusters. If there are none: those that are lost, or `main` for a roll-back.
    pub etcd_clusters: BTreeSet<EtcdCluster>,
    /// The time to go back to.
    pub at: Option<Timestamp>,
    /// How fast EBS loads the blocks of the new volumes, in MiB/s.
    pub initialization_rate: Option<u32>,
    /// Whether etcd clusters that have their volumes go back in time.
    pub replace: bool,
    /// Whether another recovery may follow one that has just ended.
    pub again: bool,
    /// Whether the last recovery is taken back.
    pub undo: bool,
    /// Whether the stores must be checked, and nothing says where they are.
    pub lacks_store: bool,
}

/// What can be said about a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Proposed {
    /// Nothing yet. These snapshots must be read first.
    Read(Vec<SnapshotId>),
    /// It is refused.
    Refused(Vec<Refusal>),
    /// It was done a moment ago.
    Ended(Box<Record>),
    /// It can begin, or go on.
    Ready(Box<Proposal>),
}

/// Why there is no proposal.
pub(super) enum Halt {
    Read(Vec<SnapshotId>),
    Refused(Vec<Refusal>),
}

impl From<Refusal> for Halt {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(vec![refusal])
    }
}

/// What would happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    /// The recovery.
    pub record: Record,
    /// For the operator, who has to confirm it.
    pub answer: Answer,
    /// Calls like those that it will make. AWS must allow them.
    pub asked: Vec<Call>,
    /// The calls that begin it, one after the other.
    pub begin: Vec<Call>,
}

/// Decides what a request leads to. A new recovery gets this id, whose time is now.
#[must_use]
pub fn propose(
    observed: &Observed,
    request: &Request,
    settings: &Settings,
    id: &RestoreId,
) -> Proposed {
    let proposing = Proposing {
        observed,
        request,
        settings,
        id,
        now: id.planned(),
        records: observed.records(),
    };
    let proposed = if request.undo {
        undo(&proposing)
    } else {
        proposing.recovery()
    };
    proposed.unwrap_or_else(|halt| match halt {
        Halt::Read(snapshots) => Proposed::Read(snapshots),
        Halt::Refused(refusals) => Proposed::Refused(refusals),
    })
}

/// The way by `plan` and `apply`, for a recovery that cannot act.
#[must_use]
pub fn by_hand(record: &Record) -> Text {
    let plan = |(name, restored): (&EtcdCluster, &Restored)| {
        let etcd_cluster = EtcdClusterId {
            cluster: record.cluster.clone(),
            name: name.clone(),
        };
        by_hand_for(&etcd_cluster, Some(Slot::at(restored.point)))
    };
    // `main` matters most, so it ends the screen.
    let mut etcd: Vec<_> = record.intent.etcd.iter().collect();
    etcd.sort_by_key(|(name, _)| name.as_str() == MAIN);
    Text::join(etcd.into_iter().map(plan), ". ")
}

pub(super) fn by_hand_for(etcd_cluster: &EtcdClusterId, point: Option<Slot>) -> Text {
    let recovery_point = point.map(|point| point.to_string());
    let plan = Event {
        recovery_point,
        replace: Some(true),
        ..etcd_cluster.event(Mode::Plan)
    };
    text![
        format!("To restore {} by hand, ", etcd_cluster.name),
        Remedy::send(plan)
    ]
}

pub(super) const MAIN: &str = "main";

pub(super) struct Proposing<'a> {
    pub observed: &'a Observed,
    pub request: &'a Request,
    pub settings: &'a Settings,
    pub id: &'a RestoreId,
    pub now: Timestamp,
    pub records: Vec<Record>,
}

impl Proposing<'_> {
    /// The record is read before the loss is judged: once the first stage is tagged, nothing looks
    /// lost.
    fn recovery(&self) -> Result<Proposed, Halt> {
        let Self {
            observed, request, ..
        } = self;
        let snapshots = as_read(observed, self.now);
        let last = history::last(&self.records);
        let is_early = |record: &Record| {
            record.is_newer_than(&observed.volumes, record.id.planned(), self.now)
        };
        let fits_the_volumes =
            |record: &Record| is_early(record) || record.contradiction(&observed.volumes).is_none();
        let valid = last.filter(|record| !record.is_given_up() && fits_the_volumes(record));
        // Retired volumes look lost, but have the newest data.
        let needs_undo = |record: &&Record| {
            record.stuck(&observed.volumes).is_some()
                && (!request.replace || record.has_retired(&observed.volumes))
        };
        if let Some(record) = last
            .filter(needs_undo)
            .filter(|_| valid.is_none() && !request.again)
        {
            let message = text![
                "the last recovery is not finished. ",
                Unfinished::of(record, &observed.volumes).advice()
            ];
            return Err(Refusal::new(RefusalKind::RestoreInProgress, message).into());
        }
        // etcd may never start on its volumes. Then only another recovery helps.
        let may_follow = |record: &Record| {
            let is_other = record.way() == Way::Back || !self.fits(record, &snapshots);
            request.again && (record.has(Mark::Ended) || (record.has(Mark::Started) && is_other))
        };
        match valid.filter(|record| !may_follow(record)) {
            Some(record) if !record.has(Mark::Ended) => self.go_on(record, &snapshots),
            Some(record) if record.way() == Way::Forward && self.has_just_ended(record) => {
                self.after(record, &snapshots)
            }
            _ => self.begin(&snapshots),
        }
    }

    pub(super) fn has_just_ended(&self, record: &Record) -> bool {
        record
            .when(record.way(), Mark::Ended)
            .is_some_and(|at| self.now.duration_since(at) < REPORTED_FOR)
    }

    /// Whether the request names no other etcd clusters and no other time than the record.
    fn fits(&self, record: &Record, snapshots: &[Snapshot]) -> bool {
        let (
            Request {
                etcd_clusters, at, ..
            },
            intent,
        ) = (self.request, &record.intent);
        let leads_to = |(name, restored): (&EtcdCluster, &Restored)| {
            Points::of(self.observed, snapshots, name)
                .up_to(*at)
                .next()
                .is_some_and(|point| point.slot.time() == restored.point)
        };
        (etcd_clusters.is_empty() || etcd_clusters.iter().eq(intent.etcd.keys()))
            && (at.is_none() || *at == intent.at || intent.etcd.iter().all(leads_to))
    }

    fn go_on(&self, record: &Record, snapshots: &[Snapshot]) -> Result<Proposed, Halt> {
        if record.way() == Way::Back || !self.fits(record, snapshots) {
            let points = record
                .intent
                .etcd
                .iter()
                .map(|(name, restored)| format!("{name} to {}", restored.point));
            let points = points.collect::<Vec<_>>().join(", ");
            let volumes = &self.observed.volumes;
            let undo = (record.way() == Way::Forward && record.can_be_undone(volumes)).then(|| {
                text![
                    "To take it back, ",
                    Recover::going(&record.cluster, Way::Back),
                    ". "
                ]
            });
            let message = text![
                "this cluster has a recovery of {points}. ",
                undo.unwrap_or_default(),
                Unfinished::of(record, volumes).advice()
            ];
            return Err(Refusal::new(RefusalKind::RestoreInProgress, message).into());
        }
        // Once it has come to the nodes, a run may find them stopped. It must be able to give their
        // groups their sizes back.
        if !record.has_come_to_the_nodes()
            && let Some(outage) = outage::described(self.observed)
        {
            let undo = Recover::going(&record.cluster, Way::Back);
            let message = text![
                outage,
                ". If the zone is down, this recovery cannot go on. To take it back, ",
                undo
            ];
            return Err(Refusal::new(RefusalKind::ZoneImpaired, message).into());
        }
        self.ready(record.clone(), Vec::new(), Vec::new(), Vec::new())
    }

    fn after(&self, record: &Record, snapshots: &[Snapshot]) -> Result<Proposed, Halt> {
        let (request, intent) = (self.request, &record.intent);
        let is_of_main = intent.etcd.keys().map(EtcdCluster::as_str).eq([MAIN]);
        let is_same = self.fits(record, snapshots)
            && request.replace == intent.replace
            && request.at.is_some() == intent.at.is_some();
        let report = || Ok(Proposed::Ended(Box::new(record.clone())));
        if !request.replace {
            return match self.begin(snapshots) {
                Err(Halt::Refused(all))
                    if is_same && all.iter().all(|one| one.kind == RefusalKind::NothingLost) =>
                {
                    report()
                }
                proposed => proposed,
            };
        }
        if is_same && (is_of_main || !request.etcd_clusters.is_empty()) {
            return report();
        }
        let message = text![
            "a recovery of this cluster has ended less than an hour ago. If etcd must go back in \
             time once more, ",
            Remedy::Again(Fields(
                [("again".to_owned(), true.into())].into_iter().collect()
            )),
        ];
        Err(Refusal::new(RefusalKind::AlreadyApplied, message).into())
    }
}

pub(super) fn refuse(refusals: Vec<Refusal>) -> Result<(), Halt> {
    if refusals.is_empty() {
        Ok(())
    } else {
        Err(Halt::Refused(refusals))
    }
}
