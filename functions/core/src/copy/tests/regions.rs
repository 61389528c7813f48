//! A source region with one etcd cluster, and its standby.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::copy::CopyStatus;
use jiff::{SignedDuration, Timestamp};

use crate::copy::{
    self, CopyObservation, CopyOutcome, CopyPlan, CopyRequest, CopyRunReport, CopySettings, NewCopy,
};
use crate::model::ec2::ids::{Region, SnapshotId};
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::fixtures::{MEMBERS, point};
use crate::model::inventory::copies::CopyInventory;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::RetentionPolicy;
use crate::model::pruning::DeletionOutcome;
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::verify::{
    self, ObservedSnapshots, VerifyPlan, VerifyPolicy, VerifyRequest, VerifySettings,
};

const RUNS_PER_HOUR: i64 = 4;
/// The number of points that the source keeps.
const SOURCE_POINTS: usize = 3;

/// What becomes of new copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Complete,
    /// They complete, and `verify` finds them corrupt.
    Corrupt,
    /// They complete, but are never read.
    Unread,
    /// They get a kops tag, as from a policy that tags every snapshot.
    Retagged,
    Fail,
    Hang,
}

#[derive(Clone)]
pub(crate) struct Regions {
    pub now: Timestamp,
    pub settings: CopySettings,
    pub clusters: ClusterSet,
    pub volumes: Vec<Volume>,
    /// The source's snapshots.
    pub originals: Vec<Snapshot>,
    /// The standby's snapshots.
    pub copies: Vec<Snapshot>,
    pub fate: Fate,
    pub is_source_dark: bool,
    pub is_backed_up: bool,
    /// The cluster ID of the source's etcd.
    pub etcd_id: &'static str,
    /// Whether etcd would start from the source's new points.
    pub can_start: bool,
    /// How many members the source backs up.
    pub members: usize,
    /// The number of `CopySnapshot` calls so far.
    pub calls: usize,
    /// What `verify` would find in each original.
    contents: BTreeMap<SnapshotId, String>,
}

impl Regions {
    /// Starts just before the first run of a day. The source has no point yet.
    pub(crate) fn new(interval: &str) -> Self {
        Self {
            now: "2026-11-22T23:55:00Z".parse().unwrap(),
            settings: CopySettings {
                source: Region::parse("eu-central-1").unwrap(),
                interval: SlotInterval::new(interval.parse().unwrap()).unwrap(),
                policy: RetentionPolicy::parse("keep-last=4,keep-daily=7,keep-weekly=4").unwrap(),
                kms_key: None,
                prune: true,
                max_prune: 30,
                required_tags: Tags::new(),
                is_verified: true,
            },
            clusters: ClusterSet::ALL,
            volumes: MEMBERS.map(Volume::for_member).into(),
            originals: Vec::new(),
            copies: Vec::new(),
            fate: Fate::Complete,
            is_source_dark: false,
            is_backed_up: true,
            etcd_id: "c1",
            can_start: true,
            members: MEMBERS.len(),
            calls: 0,
            contents: BTreeMap::new(),
        }
    }

    pub(crate) fn with_retention(mut self, policy: &str) -> Self {
        self.settings.policy = RetentionPolicy::parse(policy).unwrap();
        self
    }

    /// Runs the schedules of both regions, and returns the number of failed runs.
    pub(crate) fn run_hours(&mut self, hours: i64) -> usize {
        let reports = (0..hours * RUNS_PER_HOUR).map(|_| self.run_quarter_hour().1);
        reports.filter(|report| report.failure.is_some()).count()
    }

    pub(crate) fn run_quarter_hour(&mut self) -> (CopyPlan, CopyRunReport) {
        let hourly = SlotInterval::new(SignedDuration::from_hours(1)).unwrap();
        let before = hourly.slot(self.now);
        self.now += SignedDuration::from_mins(15);
        let slot = hourly.slot(self.now);
        if self.is_backed_up && slot != before {
            self.add_point(&self.point(slot));
        }
        self.finish_copies();
        self.run(&CopyRequest::scheduled(&self.clusters))
    }

    pub(crate) fn run_manually(&mut self) -> CopyRunReport {
        let event = etcd_backup_contract::copy::Event::default();
        self.run(&CopyRequest::from_event(&event, &self.clusters).unwrap())
            .1
    }

    pub(crate) fn point(&self, slot: Slot) -> RecoveryPoint {
        let revision = slot.time().as_second().unsigned_abs();
        let mut point = point(&slot.to_string(), &[SnapshotState::Completed; 3])
            .with_etcd_state(self.etcd_id, revision);
        point.snapshots.truncate(self.members);
        for snapshot in point.snapshots.iter_mut().filter(|_| !self.can_start) {
            let verdict = snapshot.verified.as_deref().unwrap();
            snapshot.verified = Some(format!("{verdict} starts=no").into());
        }
        point
    }

    pub(crate) fn add_point(&mut self, point: &RecoveryPoint) {
        for snapshot in &point.snapshots {
            let verdict = snapshot.verified.as_deref().unwrap().to_owned();
            self.contents.insert(snapshot.id.clone(), verdict);
        }
        self.originals.extend(point.to_ec2_snapshots());
        let expired = self
            .originals
            .len()
            .saturating_sub(SOURCE_POINTS * MEMBERS.len());
        self.originals.drain(..expired);
    }

    /// Replaces the source's volumes and snapshots with those of another simulation.
    pub(crate) fn mirror(&mut self, volumes: Vec<Volume>, snapshots: Vec<Snapshot>) {
        for snapshot in &snapshots {
            if let Some(verdict) = snapshot.tags.get(tags::VERIFIED) {
                self.contents.insert(snapshot.id.clone(), verdict.clone());
            }
        }
        (self.volumes, self.originals, self.is_backed_up) = (volumes, snapshots, false);
    }

    pub(crate) fn standby(&self) -> Ec2Listing {
        Ec2Listing {
            snapshots: self.copies.iter().collect(),
            ..Ec2Listing::default()
        }
    }

    pub(crate) fn statuses(&self) -> Vec<CopyStatus> {
        let scope = CopyRequest::scheduled(&self.clusters).scope;
        let copies = CopyInventory::new(&self.copies, &scope, self.now);
        let histories = copies.histories.iter();
        histories
            .map(|history| copies.status(history, self.now))
            .collect()
    }

    /// Returns the slots that have copies.
    pub(crate) fn copied_slots(&self) -> BTreeSet<&str> {
        let slots = self
            .copies
            .iter()
            .map(|copy| &copy.tags[tags::RECOVERY_POINT]);
        slots.map(String::as_str).collect()
    }

    pub(crate) fn plan(&self, request: &CopyRequest, local: Ec2Listing) -> CopyPlan {
        let source = if self.is_source_dark {
            Err("no response".into())
        } else {
            Ok(Ec2Listing {
                volumes: self.volumes.clone(),
                snapshots: self.originals.iter().collect(),
                ..Ec2Listing::default()
            })
        };
        let observed = CopyObservation {
            source,
            local,
            copies: self.copies.clone(),
        };
        copy::plan(observed, request, &self.settings, self.now)
    }

    fn run(&mut self, request: &CopyRequest) -> (CopyPlan, CopyRunReport) {
        let plan = self.plan(request, Ec2Listing::default());
        for (_, deletion) in &plan.deletions {
            self.copies.retain(|copy| copy.id != deletion.snapshot);
        }
        let mut outcomes = Vec::new();
        for due in &plan.copies {
            let original = self.original(&due.original.id).clone();
            let copy = due.prepare(&original, &self.settings).unwrap();
            outcomes.push(CopyOutcome::Started(self.start_copy(original, copy)));
        }
        let deleted = vec![DeletionOutcome::Deleted; plan.deletions.len()];
        let report = copy::report(&plan, &outcomes, &deleted, request, &self.settings);
        (plan, report)
    }

    fn original(&self, id: &SnapshotId) -> &Snapshot {
        let mut originals = self.originals.iter();
        originals.find(|original| original.id == *id).unwrap()
    }

    /// A new copy has neither a size nor a volume, and is not encrypted yet.
    fn start_copy(&mut self, original: Snapshot, copy: NewCopy) -> SnapshotId {
        self.calls += 1;
        let mut pending = Snapshot {
            state: SnapshotState::Pending,
            started: self.now,
            size_gib: 0,
            encrypted: false,
            description: copy.description.to_string(),
            tags: copy.tags.into_iter().chain(copy.custom_tags).collect(),
            ..original.into_copy_with_id(&format!("snap-{:017}", self.calls))
        };
        if self.fate == Fate::Retagged {
            pending = pending.with_tag(tags::CLUSTER, "k8s.example.com");
        }
        self.copies.push(pending.clone());
        pending.id
    }

    fn finish_copies(&mut self) {
        let mut has_changed = false;
        for copy in &mut self.copies {
            if copy.state != SnapshotState::Pending || self.fate == Fate::Hang {
                continue;
            }
            has_changed = true;
            if self.fate == Fate::Fail {
                copy.state = SnapshotState::Error;
                copy.state_message = Some("Given key ID is not accessible".to_owned());
            } else {
                (copy.state, copy.size_gib, copy.encrypted) = (SnapshotState::Completed, 20, true);
            }
        }
        if has_changed && self.settings.is_verified && self.fate != Fate::Unread {
            self.verify();
        }
    }

    fn verify(&mut self) {
        let observed = ObservedSnapshots {
            snapshots: self.copies.clone(),
            unreadable: Vec::new(),
        };
        let settings = VerifySettings {
            clusters: ClusterSet::ALL,
            policy: VerifyPolicy::All,
        };
        let plan = verify::plan(&observed, &VerifyRequest::Sweep, &settings, self.now);
        let Ok(VerifyPlan::Inspect(plan)) = plan else {
            panic!("a sweep should be planned: {plan:?}");
        };
        for inspection in plan.list {
            let mut copies = self.copies.iter_mut();
            let copy = copies.find(|copy| copy.id == inspection.snapshot).unwrap();
            let verdict = match self.fate {
                Fate::Corrupt => {
                    "corrupt at=2026-11-23T02:01:07Z reason=both bbolt metas are broken"
                }
                _ => &self.contents[&copy.copy_description().unwrap().original],
            };
            copy.tags
                .insert(tags::VERIFIED.to_owned(), verdict.to_owned());
        }
    }
}
