//! What the operator does about an incident, and which writes that discards.

use etcd_backup_contract::backup::Event as BackupEvent;
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::restore::RestoreResult;

use super::History;
use super::operator::{Conversation, Way};
use super::regions::OTHER_REGION;
use super::steps::Recovery;
use super::storage::{is_tagged, slot};
use super::undecidable::Undecidable;
use crate::model::ec2::tags;
use crate::recover::tests::life::etcds::last_write;
use crate::recover::tests::operator::undo_request;
use crate::recover::tests::simulation::CLUSTER;
use crate::recover::{Outcome, ProposalOutcome, RecoveryRequest};

impl History {
    /// Putting the tags back also undoes any restore that was made meanwhile.
    pub(super) fn put_tags_back(&mut self) -> Option<()> {
        let restores = self.leftovers.restores_before_lost_tags;
        if self.leftovers.lost_tags.is_empty() || self.ledger.restore_count() < restores {
            return None;
        }
        self.delete_volumes(is_tagged);
        for (id, tags) in std::mem::take(&mut self.leftovers.lost_tags) {
            self.life.sim.volume(id.as_str()).tags = tags;
        }
        self.life.detach_volumes();
        self.record_undo(restores);
        self.ledger.record_return(&self.live_data());
        Some(())
    }

    pub(super) fn move_data_back(&mut self) -> Option<()> {
        let trashcan = std::mem::take(&mut self.leftovers.trashcan);
        let volumes = self.member_volumes();
        if trashcan.is_empty() || !trashcan.keys().all(|id| volumes.contains(id)) {
            return None;
        }
        for (id, disk) in trashcan {
            let wiped = &self.life.sim.disks[&id];
            if wiped.verdict != Verdict::Ok {
                return None;
            }
            if wiped.cluster_id == disk.cluster_id {
                self.note(Undecidable::SameIds);
            }
            self.life.sim.disks.insert(id, disk);
        }
        self.ledger.record_return(&self.live_data());
        self.life.detach_volumes();
        Some(())
    }

    pub(super) fn accept(&mut self) -> Option<()> {
        let event = BackupEvent {
            cluster: Some(CLUSTER.to_owned()),
            accept_data: Some(true),
            ..BackupEvent::default()
        };
        let before = self.life.sim.aws.snapshots.clone();
        self.life.invoke_backup(&event).ok()?;
        let sim = &self.life.sim;
        let tagged = sim.aws.snapshots.iter().filter(|snapshot| {
            snapshot.tags.contains_key(tags::DATA_ACCEPTED) && !before.contains(snapshot)
        });
        let accepted = tagged
            .filter_map(|snapshot| last_write(&sim.snapshot_contents[&snapshot.id]))
            .max()?;
        if self.ledger.kept.unaccepted.contains(&accepted) {
            self.ledger.record_acceptance(self.life.etcds(), accepted);
        }
        Some(())
    }

    pub(super) fn restore(&mut self, way: Way) -> Option<()> {
        let (event, _) = self.first_event(way)?;
        let plan = if way == Way::NewestPointAnyway {
            self.life.detach_volumes();
            self.life.invoke_restore(&event).ok()?.result
        } else {
            let conversation = self.life.converse(event.into());
            self.choose_own_earliest_data(conversation)
        };
        let applied = self.life.invoke_restore(&plan?.apply?).unwrap().result?;
        self.life.detach_volumes();
        self.leftovers.undo_events.push(applied.undo);
        self.record_restore(true);
        Some(())
    }

    /// Answers each question with this region's data, from before any new etcd.
    fn choose_own_earliest_data(&mut self, conversation: Conversation) -> Option<RestoreResult> {
        let answer = if conversation.offers_two_regions() {
            let mut options = conversation.options.iter();
            options
                .find(|it| it.source_region.as_deref() != Some(OTHER_REGION))
                .cloned()
        } else {
            conversation.earliest_answer()
        };
        let Some(answer) = answer else {
            return conversation.plan;
        };
        let answered = self.life.converse(answer.into());
        self.choose_own_earliest_data(answered)
    }

    pub(super) fn recover(&mut self, recovery: Recovery) -> Option<()> {
        let oldest = self.own_snapshots().find_map(slot);
        let request = RecoveryRequest {
            replace: recovery != Recovery::AfterLoss,
            at: oldest.filter(|_| recovery == Recovery::ToOldestPoint),
            again: true,
            ..RecoveryRequest::default()
        };
        let before = self.member_volumes();
        self.run_recovery(&request)?;
        self.leftovers.undo_events.push(None);
        // A rebuild continues the survivors' etcd, and does not accept it if it is new.
        let is_rebuild = self.member_volumes().iter().any(|id| before.contains(id));
        let has_new_etcd = !self.live_data().is_disjoint(&self.ledger.kept.unaccepted);
        self.record_restore(!(is_rebuild && has_new_etcd));
        Some(())
    }

    fn run_recovery(&mut self, request: &RecoveryRequest) -> Option<()> {
        let sim = &mut self.life.sim;
        sim.latencies.snapshot = 5;
        let ProposalOutcome::Ready(proposal) = sim.propose(request) else {
            return None;
        };
        let outcome = sim.confirm(&proposal).finish(sim).outcome;
        matches!(outcome, Outcome::Recovered | Outcome::Undone).then_some(())
    }

    pub(super) fn undo(&mut self) -> Option<()> {
        if let Some(event) = self.leftovers.undo_events.last()?.clone() {
            self.life.detach_volumes();
            self.life.invoke_restore(&event).ok()?;
        } else {
            self.run_recovery(&undo_request())?;
        }
        self.record_undo(self.ledger.restore_count() - 1);
        Some(())
    }

    pub(super) fn replace_member(&mut self) -> Option<()> {
        let volume = self.life.member_volume("main", "b");
        let mut others = self.life.etcds().serving["main"].clone();
        others.retain(|other| Some(other) != volume.as_ref());
        if others.len() < 2 || !self.is_running() {
            return None;
        }
        self.delete_volumes(|other| Some(&other.id) == volume.as_ref());
        self.create_blank_volumes()
    }

    fn record_restore(&mut self, chooses_data: bool) {
        // The verifications that led to the restore may have raised the alarm.
        self.ledger.kept.is_loss_reported |= self.has_replacement_alarm();
        if chooses_data {
            let data = self.live_data();
            self.ledger.record_restore(self.life.etcds(), data);
        } else {
            self.ledger.record_restore_without_choice(self.life.etcds());
        }
        self.leftovers.restore_times.push(self.life.sim.now);
    }

    pub(super) fn record_undo(&mut self, remaining: usize) {
        self.note_late_undo(remaining);
        self.leftovers.restore_times.truncate(remaining);
        let data = self.live_data();
        self.ledger.record_undo(self.life.etcds(), remaining, &data);
        self.leftovers.undo_events.truncate(remaining);
    }
}
