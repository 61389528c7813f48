//! The second region, and the steps that move the cluster between the two.
//!
//! Incidents happen where the cluster is meant to run. The other region only takes its backups and
//! copies. Each region calls itself [`THIS_REGION`], so that both can use the same zones.

use std::mem::swap;

use etcd_backup_contract::backup::Event as BackupEvent;
use etcd_backup_contract::restore::Event;
use jiff::Timestamp;

use super::History;
use super::ledger::Ledger;
use super::steps::{Cleanup, Outage};
use super::storage::{Leftovers, is_copy, is_tagged};
use super::undecidable::Undecidable;
use crate::model::ec2::tags;
use crate::model::recovery::record::GroupSize;
use crate::recover::tests::life::{ClusterLifecycle, ONLY_MAIN};
use crate::recover::tests::simulation::CLUSTER;

pub(super) const THIS_REGION: &str = "eu-central-1";
pub(super) const OTHER_REGION: &str = "eu-west-1";

#[derive(Clone)]
pub(super) struct OtherRegion {
    pub life: ClusterLifecycle,
    pub leftovers: Leftovers,
}

/// What it takes to call off a failover.
#[derive(Clone)]
pub(super) struct Failover {
    undo: Event,
    ledger_before: Ledger,
}

impl History {
    /// Adds a standby that has copied the newest point.
    pub(super) fn with_standby(mut self) -> Self {
        let mut life = ClusterLifecycle::new(ONLY_MAIN);
        life.sim.members.clone_from(&self.life.sim.members);
        life.sim.advance_seconds(0);
        (life.region, self.life.region) = (Some(THIS_REGION), Some(THIS_REGION));
        let leftovers = Leftovers {
            is_copying: true,
            ..Leftovers::default()
        };
        self.other = Some(Box::new(OtherRegion { life, leftovers }));
        self.in_other_region(|standby| standby.run_copy(false));
        self
    }

    /// Swaps the regions. The time, the disks and etcd's writes are common to both.
    pub(super) fn switch_region(&mut self) {
        let other = self.other.as_mut().expect("there should be two regions");
        swap(&mut self.life, &mut other.life);
        swap(&mut self.leftovers, &mut other.leftovers);
        self.life.etcds_mut().swap_writes(other.life.etcds_mut());
        let (here, there) = (&mut self.life.sim, &mut other.life.sim);
        here.now = there.now;
        swap(&mut here.disks, &mut there.disks);
        swap(&mut here.snapshot_contents, &mut there.snapshot_contents);
    }

    /// Returns `None` if there is no other region, or it is dark.
    pub(super) fn in_other_region<T>(&mut self, act: impl FnOnce(&mut Self) -> T) -> Option<T> {
        self.other.as_ref().filter(|it| !it.leftovers.is_dark)?;
        self.switch_region();
        let result = act(self);
        self.switch_region();
        Some(result)
    }

    fn set_node_count(&mut self, count: u32) {
        for group in &mut self.life.sim.aws.groups {
            group.size = GroupSize {
                min: count,
                desired: count,
            };
        }
    }

    fn stop_nodes(&mut self) {
        self.set_node_count(0);
        self.settle();
    }

    /// Follows the manual up to the start of the nodes, and returns the restore's undo event.
    fn restore_copies(&mut self) -> Option<Event> {
        self.life.update_cluster();
        self.set_node_count(0);
        let mut conversation = self.life.converse(Event::default().into());
        if conversation.offers_two_regions() {
            conversation = self.life.converse(conversation.options.pop()?.into());
        }
        if let Some(answer) = conversation.earliest_answer() {
            conversation = self.life.converse(answer.into());
        }
        let apply = conversation.plan?.apply?;
        let undo = self.life.invoke_restore(&apply).unwrap().result?.undo;
        self.pass_seconds(60);
        undo
    }

    pub(super) fn fail_over(&mut self, outage: Outage) -> Option<()> {
        let other = &mut self.other.as_mut()?.leftovers;
        if other.is_dark || !self.leftovers.lost_tags.is_empty() {
            return None;
        }
        other.is_copying |= outage == Outage::Planned;
        other.is_copying.then_some(())?;
        if outage != Outage::Unreachable {
            self.stop_nodes();
        }
        if outage == Outage::Planned {
            self.life.sim.latencies.snapshot = 5;
            self.life.create_verified_point().unwrap();
            self.in_other_region(|standby| standby.run_copy(true));
        }
        if !self.leftovers.switches.is_empty() {
            let since = Timestamp::MIN;
            self.note_between(Undecidable::UndatedSwitch, since..=self.life.sim.now);
        }
        self.leftovers.is_dark = outage == Outage::Dark;
        let ledger_before = self.ledger.clone();

        self.switch_region();
        self.life.data_alarms.clear();
        self.leftovers.undo_events.clear();
        self.leftovers.restore_times.clear();
        self.leftovers.switches.clear();
        self.leftovers.trashcan.clear();
        let undo = self.restore_copies()?;
        let data = self.live_data();
        self.ledger.record_failover(self.life.etcds(), data);
        self.failover = Some(Failover {
            undo,
            ledger_before,
        });
        self.set_node_count(1);
        Some(())
    }

    /// Restores the copies in the other region, and calls that off before any node starts there.
    pub(super) fn abandon_failover(&mut self, cleanup: Cleanup) -> Option<()> {
        self.in_other_region(|standby| {
            (standby.leftovers.is_copying && !standby.is_running()).then_some(())?;
            let undo = standby.restore_copies()?;
            standby.clean_up(cleanup, &undo)
        })?
    }

    fn clean_up(&mut self, cleanup: Cleanup, undo: &Event) -> Option<()> {
        match cleanup {
            Cleanup::Nothing => Some(()),
            Cleanup::Undo => self.life.invoke_restore(undo).ok().map(drop),
            Cleanup::DeleteVolumes => self.delete_volumes(|_| true),
        }
    }

    /// Undoes the last failover, and starts the nodes of its source.
    pub(super) fn call_off_failover(&mut self) -> Option<()> {
        let Failover {
            undo,
            ledger_before,
        } = self.failover.take()?;
        let leftovers = &self.leftovers;
        (leftovers.undo_events.is_empty() && leftovers.lost_tags.is_empty()).then_some(())?;
        self.stop_nodes();
        self.clean_up(Cleanup::Undo, &undo)?;
        self.switch_region();
        self.leftovers.is_dark = false;
        self.life.data_alarms.clear();
        self.ledger = ledger_before;
        self.record_undo(self.ledger.restore_count());
        self.set_node_count(1);
        Some(())
    }

    pub(super) fn end_outage(&mut self) -> Option<()> {
        std::mem::take(&mut self.other.as_mut()?.leftovers.is_dark).then_some(())
    }

    /// Follows the manual, with or without its last step.
    pub(super) fn fail_back(&mut self, accepts_deletion: bool) -> Option<()> {
        self.failover.as_ref()?;
        self.end_outage();
        self.in_other_region(Self::stop_nodes);
        self.fail_over(Outage::Planned)?;
        self.failover = None;
        self.in_other_region(|standby| {
            standby.delete_volumes(is_tagged);
            standby.leftovers.is_copying = true;
            standby.run_copy(false);
            if accepts_deletion {
                standby.accept_deletion()?;
            }
            Some(())
        })?
    }

    pub(super) fn delete_cluster(&mut self) -> Option<()> {
        let other = self.other.as_ref()?;
        // Otherwise the other region rightly reports its own cluster as lost.
        let mut backups = other
            .life
            .sim
            .aws
            .snapshots
            .iter()
            .filter(|it| !is_copy(it));
        let has_ended = backups
            .next_back()
            .is_none_or(|it| it.tags.contains_key(tags::DELETION_ACCEPTED));
        (other.leftovers.taken.is_empty() && has_ended && self.failover.is_none()).then_some(())?;
        self.complete_snapshots();
        self.life.delete_cluster();
        self.is_deleted = true;
        self.accept_deletion()
    }

    pub(super) fn accept_deletion(&mut self) -> Option<()> {
        let event = BackupEvent {
            cluster: Some(CLUSTER.to_owned()),
            accept_deletion: Some(true),
            ..BackupEvent::default()
        };
        self.life.invoke_backup(&event).ok()
    }
}
