//! The runs of `copy`. Each copy is complete and verified by the next run.

use jiff::SignedDuration;

use super::History;
use super::regions::OTHER_REGION;
use super::storage::{is_copy, is_tagged};
use super::undecidable::Undecidable;
use crate::copy::{self, CopyObservation, CopyPlan, CopyRequest, CopySettings};
use crate::model::ec2::ids::{Region, SnapshotId};
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::slot::SlotInterval;
use crate::model::ec2::tags::Tags;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::point::retention::RetentionPolicy;
use crate::model::snapshot::Snapshot;
use crate::recover::tests::life::ClusterLifecycle;
use crate::verify::{VerifyPolicy, VerifyRequest, VerifySchedule};

/// Long enough that most points are never copied.
pub(super) const COPY_INTERVAL: SignedDuration = SignedDuration::from_hours(4);

fn settings() -> CopySettings {
    CopySettings {
        source: Region::parse(OTHER_REGION).unwrap(),
        interval: SlotInterval::new(COPY_INTERVAL).unwrap(),
        policy: RetentionPolicy::parse("keep-last=2,keep-daily=2").unwrap(),
        kms_key: None,
        prune: true,
        max_prune: 30,
        required_tags: Tags::new(),
        is_verified: true,
    }
}

impl ClusterLifecycle {
    /// Returns what `backup` and `copy` list, which has no retired volumes.
    pub(super) fn listing_for_backup(&self) -> Ec2Listing {
        let mut listing = self.listing();
        listing.volumes.retain(is_tagged);
        listing
    }
}

impl History {
    pub(super) fn plan_copy(&self, is_manual: bool) -> CopyPlan {
        let source = self.other.as_ref().filter(|it| !it.leftovers.is_dark);
        let copies = self.life.sim.aws.snapshots.iter().filter(|it| is_copy(it));
        let observed = CopyObservation {
            source: source
                .map(|source| source.life.listing_for_backup())
                .ok_or("no response".into()),
            local: self.life.listing_for_backup(),
            copies: copies.cloned().collect(),
        };
        let request = CopyRequest {
            is_manual,
            ..CopyRequest::scheduled(&ClusterSet::ALL)
        };
        copy::plan(observed, &request, &settings(), self.life.sim.now)
    }

    pub(super) fn run_copy(&mut self, is_manual: bool) {
        if !self.leftovers.is_copying {
            return;
        }
        let plan = self.plan_copy(is_manual);
        let before_pruning = self.best_verified_write();
        let sim = &mut self.life.sim;
        for (_, deletion) in &plan.deletions {
            sim.aws.snapshots.retain(|it| it.id != deletion.snapshot);
        }
        let source = &self.other.as_ref().unwrap().life.sim.aws;
        for due in &plan.copies {
            let original = source.snapshot(&due.original.id).unwrap();
            assert!(!is_copy(original), "a copy should not be copied");
            let new = due.prepare(original, &settings()).unwrap();
            let id = SnapshotId::parse(&format!("snap-{}", sim.snapshot_contents.len())).unwrap();
            let disk = sim.snapshot_contents[&original.id].clone();
            sim.aws.snapshots.push(Snapshot {
                started: sim.now,
                description: new.description.to_string(),
                tags: new.tags,
                ..original.clone().into_copy_with_id(id.as_str())
            });
            sim.snapshot_contents.insert(id, disk);
        }
        if !plan.copies.is_empty() {
            self.verify_copies();
        }
        if self.has_uncopied_parent() {
            self.note_until(Undecidable::UncopiedParent, self.life.sim.now);
        }
        let after_pruning = self.last_verified_wanted().map(|it| it.last_write);
        self.leftovers.has_pruned_wanted |= after_pruning < before_pruning;
    }

    /// Verifies the copies, and leaves this region's own points as they are.
    fn verify_copies(&mut self) {
        let snapshots = &mut self.life.sim.aws.snapshots;
        let own: Vec<_> = snapshots.extract_if(.., |it| !is_copy(it)).collect();
        let (every, slot) = (self.life.period, self.life.period);
        let policy = VerifyPolicy::Periodic(VerifySchedule { every, slot });
        let own_alarms = self.life.data_alarms.len();
        self.life.verify(&VerifyRequest::Sweep, policy).unwrap();
        self.leftovers
            .copy_alarms
            .extend(self.life.data_alarms.drain(own_alarms..));
        self.life.sim.aws.snapshots.splice(..0, own);
    }
}
