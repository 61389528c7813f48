//! The only exceptions to the guarantees: pasts that the evidence cannot tell apart.

use std::ops::RangeInclusive;

use etcd_backup_contract::findings::Findings;
use jiff::Timestamp;

use super::History;
use super::storage::{Switch, UsablePoint, is_copy};
use super::violation::{Fault, Violation};
use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::tags;
use crate::model::point::deletion::ASSUME_DELETED_AFTER;
use crate::model::snapshot::Snapshot;
use crate::recover::tests::life::etcds::last_write;

/// A reason why two different pasts leave the same evidence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Undecidable {
    /// An empty etcd with the old IDs passed the old revision before `verify` read it, or the old
    /// data came back with the same IDs. Either looks like progress.
    SameIds,
    /// Two empty etcds with the same IDs followed each other, and look like one that ran for longer.
    MergedEtcds,
    /// The data was moved back, and lost again before `verify` had read it.
    UnverifiedReturn,
    /// etcd-manager restored a backup that has every verified write. A verdict shows the new cluster
    /// ID, but not which writes are left.
    CompleteStoreBackup,
    /// A manual restore's volumes were lost before their first backup, and only they recorded its
    /// point. The retired volumes show that there was a restore, so the plan must warn.
    LostRestore,
    /// The volumes of a restore, an undo or a retagging were lost before their first backup, and no
    /// retired volume shows that step.
    UnrecordedSwitch,
    /// Such volumes have lost their tags instead, and no snapshot or other volume's tag refers to
    /// one of them as current, or the region has no snapshot that says which tags they had.
    UntraceableVolumes,
    /// No volume is left to show at what time between two backups such a step was taken, or the
    /// volumes are in the other region, or no backup followed a restore whose point has been pruned.
    UndatedSwitch,
    /// An undo or a retagging brought back volumes that have no point. To `verify` and
    /// the standby, they look like blank volumes on which protokube has started an empty etcd.
    ForgottenVolumes,
    /// Such volumes had themselves been restored. To `verify`, they look like a new rollback.
    ForgottenRestore,
    /// The same in the standby, which has no copy of them.
    UncopiedRestore,
    /// The same, if they have replaced an accepted etcd, which no undo explains.
    UncopiedReturn,
    /// The other region has restored this region's data, and started no node. Its backups look as if
    /// etcd had written there, because equal positions do not prove equal data.
    UnusedRestore,
    /// An etcd started on blank volumes a week or more after the last usable point. Once the
    /// unusable ones are pruned, that is how a deleted and recreated cluster looks.
    LongOutage,
    /// The source has no volumes, and has taken no snapshot for a week, as after a long failover.
    /// That is how a cluster looks that was deleted a week ago, whose copies must raise no alarm.
    AssumedDeleted,
    /// The operator restored a new etcd's point that is still unverified. Until `verify` reads that
    /// point, the etcd may as well have replaced the restored data.
    UnverifiedParent,
    /// The source has taken no usable backup since a restore, an undo or a retagging. Only its
    /// volumes show that step, and the standby cannot see them.
    UncopiedSwitch,
    /// No usable point shows that etcd ran after a failover, and the source has more writes than the
    /// restored copy. That is how a failover looks that was called off.
    UnrecordedFailover,
    /// The source restored a point that has no copy, and now has an etcd that was once unaccepted.
    /// The standby cannot tell whether the operator chose that etcd, or it replaced the restored one.
    UncopiedParent,
    /// A restored etcd has reached the very position of a point whose writes it lacks.
    SamePosition,
}

impl Undecidable {
    /// These are the exceptions that SEMANTICS.md lists under "Pruning limits".
    fn excuses_deletion(self, violation: &Violation) -> bool {
        match self {
            Self::SameIds | Self::LongOutage | Self::UnrecordedFailover => true,
            Self::UncopiedSwitch => violation.is_before_backup,
            _ => false,
        }
    }

    pub(super) fn excuses(self, violation: &Violation) -> bool {
        use Fault::{
            DiscardedWrites, FalseAlarm, FalseStatus, NeedlessQuestion, NoAlarm, NoUndoAlarm,
            PrunedWanted, QuietStatus, SilentLoss, SilentUndo, SilentVolume, StandbyBehind,
            TwoAnswers, WrongAnswer, WrongPoint,
        };

        if violation.kind == PrunedWanted {
            return self.excuses_deletion(violation);
        }
        let is_other_data = matches!(
            violation.kind,
            SilentLoss | SilentUndo | WrongPoint | WrongAnswer | DiscardedWrites
        );
        let is_false_report = matches!(violation.kind, FalseAlarm | FalseStatus);
        match self {
            Self::SameIds => {
                let is_missed = matches!(violation.kind, SilentVolume | NoAlarm | QuietStatus);
                is_other_data
                    || is_missed
                    || matches!(violation.kind, FalseStatus | NeedlessQuestion)
            }
            // A plan of the newest data still names the earlier cluster's.
            Self::LongOutage if violation.kind == SilentLoss => violation.has_limit,
            Self::LongOutage if matches!(violation.kind, NoAlarm | StandbyBehind) => {
                violation.is_in_standby
            }
            Self::LongOutage => matches!(violation.kind, WrongPoint | QuietStatus),
            Self::AssumedDeleted => violation.kind == Fault::FalseAge,
            Self::UncopiedSwitch => {
                let is_unaware = matches!(
                    violation.kind,
                    StandbyBehind | SilentVolume | NeedlessQuestion | NoAlarm | NoUndoAlarm
                );
                (is_other_data || is_unaware) && violation.is_before_backup
            }
            Self::UnrecordedFailover => {
                matches!(violation.kind, DiscardedWrites | WrongPoint | SilentVolume)
            }
            // The other data is still named.
            Self::UncopiedParent => {
                violation.is_in_standby
                    && matches!(
                        violation.kind,
                        WrongPoint | DiscardedWrites | StandbyBehind | NoAlarm
                    )
            }
            Self::SamePosition => {
                violation.is_in_standby && (is_other_data || violation.kind == StandbyBehind)
            }
            Self::ForgottenRestore => violation.kind == NoUndoAlarm,
            Self::UncopiedRestore => {
                violation.is_in_standby && matches!(violation.kind, NoUndoAlarm | SilentUndo)
            }
            Self::UncopiedReturn => {
                violation.is_in_standby && (is_other_data || violation.kind == NoAlarm)
            }
            Self::UnusedRestore | Self::MergedEtcds => violation.kind == NeedlessQuestion,
            // `recover` reads such points itself.
            Self::UnverifiedReturn => matches!(violation.kind, SilentLoss | TwoAnswers),
            Self::CompleteStoreBackup => is_false_report,
            Self::UnverifiedParent => is_false_report || violation.kind == WrongPoint,
            // Nothing shows any more that the restore has answered the question.
            Self::LostRestore | Self::UnrecordedSwitch if violation.kind == NeedlessQuestion => {
                true
            }
            Self::LostRestore => is_other_data && (violation.is_warned || violation.has_limit),
            Self::UnrecordedSwitch => is_other_data,
            Self::UntraceableVolumes => violation.kind == SilentVolume,
            Self::UndatedSwitch => violation.kind == DiscardedWrites && violation.has_limit,
            // The other data is still named, as the newest that is skipped.
            Self::ForgottenVolumes => {
                is_false_report
                    || matches!(
                        violation.kind,
                        TwoAnswers | WrongPoint | DiscardedWrites | StandbyBehind | SilentUndo
                    )
            }
        }
    }
}

impl History {
    /// Notes a reason that holds until the next restore.
    pub(super) fn note(&mut self, reason: Undecidable) {
        self.ledger.kept.undecidable.insert(reason);
        self.note_until(reason, self.life.sim.now);
    }

    /// Notes a reason that has held since the last backup.
    pub(super) fn note_until(&mut self, reason: Undecidable, time: Timestamp) {
        self.note_between(reason, self.backup_before(self.life.sim.now)..=time);
    }

    pub(super) fn note_between(&mut self, reason: Undecidable, new: RangeInclusive<Timestamp>) {
        let held = self.undecidable.entry(reason).or_insert(new.clone());
        *held = *held.start().min(new.start())..=*held.end().max(new.end());
    }

    fn backup_before(&self, time: Timestamp) -> Timestamp {
        let mut backups = self.leftovers.taken.values().map(|point| point.started);
        backups.rfind(|it| *it < time).unwrap_or(Timestamp::MIN)
    }

    /// Records that the reasons since the last restore still hold.
    pub(super) fn renew_undecidable(&mut self) {
        for reason in self.ledger.kept.undecidable.clone() {
            self.note(reason);
        }
    }

    /// Notes the reasons that the last step has brought about.
    pub(super) fn note_undecidable(&mut self) {
        if self.has_overtaken_old_revision() {
            self.note(Undecidable::SameIds);
        }
        self.ledger
            .kept
            .undecidable
            .remove(&Undecidable::UnrecordedFailover);
        if self.is_failover_unrecorded() {
            self.note(Undecidable::UnrecordedFailover);
        }
        // A parent that is pruned unverified leaves the doubt.
        if !self.parents(&self.member_volumes()).is_empty() {
            let kept = &mut self.ledger.kept;
            kept.undecidable.remove(&Undecidable::UnverifiedParent);
        }
        if self.has_unverified_parent() {
            self.note(Undecidable::UnverifiedParent);
        }
        if self.other.is_some() && self.has_repeated_position() {
            self.note(Undecidable::SamePosition);
        }
        for (reason, holds) in [
            (Undecidable::AssumedDeleted, self.looks_deleted()),
            (Undecidable::UnusedRestore, self.has_unused_restore()),
            (Undecidable::MergedEtcds, self.has_merged_etcds()),
            (Undecidable::UnverifiedReturn, self.has_unverified_return()),
        ] {
            if holds {
                self.note_until(reason, self.life.sim.now);
            }
        }
        let switches = self.leftovers.switches.clone();
        for (index, switch) in switches.iter().enumerate() {
            // An undo makes an earlier restore's volumes current again.
            let is_current = switches
                .last()
                .is_some_and(|it| it.volumes == switch.volumes);
            let now = self.life.sim.now;
            let mut backups = self.leftovers.taken.values().map(|point| point.started);
            let next_backup = backups.find(|it| *it > switch.at).unwrap_or(now);
            let next_switch = switches.get(index + 1).map_or(now, |next| next.at);
            for reason in self.reasons_for(switch) {
                let start = self.backup_before(switch.at);
                if reason == Undecidable::UndatedSwitch {
                    self.note_between(reason, start..=next_backup);
                    continue;
                }
                self.note_between(reason, start..=next_switch.max(next_backup));
                if is_current {
                    self.note(reason);
                }
            }
        }
        self.renew_undecidable();
    }

    /// Notes whether the volumes that have just returned look newly restored.
    pub(super) fn note_forgotten_restore(&mut self) {
        let (volumes, aws) = (self.member_volumes(), &self.life.sim.aws);
        let is_restored = |id| aws.volume(id).is_some_and(|it| it.snapshot.is_some());
        if !volumes.iter().all(is_restored) {
            return;
        }
        let has_none = |snapshots: &[Snapshot]| {
            let mut backups = snapshots.iter().filter_map(Snapshot::to_managed_or_copy);
            backups.all(|backup| !volumes.contains(&backup.volume.id))
        };
        let standby = self.other.as_ref().map(|other| &other.life.sim.aws);
        let is_uncopied = standby.is_some_and(|standby| has_none(&standby.snapshots));
        if has_none(&aws.snapshots) {
            self.note(Undecidable::ForgottenRestore);
        }
        if is_uncopied && self.lacks_verified_writes(&self.live_data()) {
            self.note(Undecidable::UncopiedReturn);
        } else if is_uncopied {
            self.note(Undecidable::UncopiedRestore);
        }
    }

    fn looks_deleted(&self) -> bool {
        let last = self.own_snapshots().next_back();
        let age = last.map(|last| self.life.sim.now.duration_since(last.started));
        self.member_volumes().is_empty() && age >= Some(ASSUME_DELETED_AFTER)
    }

    fn has_merged_etcds(&self) -> bool {
        let mut new: Vec<&UsablePoint> = self.leftovers.taken.values().collect();
        new.retain(|point| self.ledger.kept.unaccepted.contains(&point.last_write));
        new.iter().enumerate().any(|(index, later)| {
            let log = self.log(Some(later.last_write));
            new[..index].iter().any(|earlier| {
                !log.contains(&earlier.last_write)
                    && earlier.disk.cluster_id == later.disk.cluster_id
                    && earlier.disk.revision <= later.disk.revision
            })
        })
    }

    /// Returns whether one volume's last wanted point is unverified, and lies between new etcds.
    fn has_unverified_return(&self) -> bool {
        let (points, kept) = (self.usable_points(), &self.ledger.kept);
        let Some(best) = points
            .iter()
            .rfind(|it| kept.wanted.contains(&it.last_write))
        else {
            return false;
        };
        let new = points
            .iter()
            .filter(|it| it.volume == best.volume && kept.unaccepted.contains(&it.last_write));
        !best.is_verified
            && new.clone().any(|it| it.slot < best.slot)
            && new.clone().any(|it| it.slot > best.slot)
    }

    fn has_unused_restore(&self) -> bool {
        let Some(copy) = self.usable_copies().pop() else {
            return false;
        };
        let is_after_failback = self
            .leftovers
            .switches
            .iter()
            .any(|it| it.at < copy.started);
        let points = self.usable_points();
        let mut own = self.leftovers.taken.values().chain(&points);
        is_after_failback && own.any(|point| point.last_write == copy.last_write)
    }

    /// Returns the snapshots from which these volumes were restored, if both still exist.
    fn parents(&self, volumes: &[VolumeId]) -> Vec<&Snapshot> {
        let aws = &self.life.sim.aws;
        let parents = volumes.iter().map(|id| aws.volume(id)?.snapshot.as_ref());
        parents.filter_map(|id| aws.snapshot(id?)).collect()
    }

    fn has_new_etcd(&self, snapshot: &Snapshot) -> bool {
        let log = self.log(last_write(&self.life.sim.snapshot_contents[&snapshot.id]));
        !log.is_disjoint(&self.ledger.ever_unaccepted)
    }

    fn has_unverified_parent(&self) -> bool {
        let mut parents = self.parents(&self.member_volumes()).into_iter();
        parents.any(|parent| !parent.tags.contains_key(tags::VERIFIED) && self.has_new_etcd(parent))
    }

    pub(super) fn has_uncopied_parent(&self) -> bool {
        let snapshots = self.life.sim.aws.snapshots.iter();
        let copies: Vec<_> = snapshots.filter(|it| is_copy(it)).collect();
        let originals = copies.iter().filter_map(|copy| copy.copy_description());
        let originals: Vec<_> = originals.map(|it| it.original).collect();
        copies.iter().any(|copy| {
            let parent = copy
                .to_managed_or_copy()
                .and_then(|it| it.volume.source.clone());
            parent.is_some_and(|parent| !originals.contains(&parent)) && self.has_new_etcd(copy)
        })
    }

    fn has_repeated_position(&self) -> bool {
        let position = |it: &Findings| (it.cluster_id, it.revision, it.commit, it.term);
        let mut points = self.usable_points();
        points.pop().is_some_and(|newest| {
            points.iter().any(|earlier| {
                position(&earlier.disk) == position(&newest.disk)
                    && earlier.last_write != newest.last_write
            })
        })
    }

    fn is_failover_unrecorded(&self) -> bool {
        let wanted = &self.ledger.kept.wanted;
        let Some(last_copy) = self.usable_copies().pop() else {
            return false;
        };
        let copied = self.log(Some(last_copy.last_write));
        let mut points = self.usable_points().into_iter();
        !wanted.contains(&last_copy.last_write)
            && !points.any(|it| {
                !it.is_pending
                    && wanted.contains(&it.last_write)
                    && !copied.contains(&it.last_write)
            })
    }

    fn reasons_for(&self, switch: &Switch) -> Vec<Undecidable> {
        let aws = &self.life.sim.aws;
        let has_tags = |id: &VolumeId| aws.volume(id).is_some_and(|it| !it.tags.is_empty());
        let visible = switch.volumes.iter().filter(|id| has_tags(id));
        let is_visible = self.is_quorum(visible.count());
        let retired_count = switch.retired.iter().filter(|id| has_tags(id)).count();
        let has_retired = retired_count > 0;

        let mut reasons = Vec::new();
        if switch.has_forgotten_volumes {
            reasons.push(Undecidable::ForgottenVolumes);
        }
        if switch.is_recorded {
            return reasons;
        }
        let is_parent_pruned = switch.is_restore
            && is_visible
            && self.parents(&switch.volumes).is_empty()
            && !self.is_backed_up(switch);
        if !(has_retired || (switch.is_restore && is_visible)) || is_parent_pruned {
            reasons.push(Undecidable::UndatedSwitch);
        }
        if is_visible || self.is_backed_up(switch) {
            return reasons;
        }
        if retired_count < switch.volumes.len()
            || !has_retired
            || self.own_snapshots().next().is_none()
        {
            reasons.push(Undecidable::UntraceableVolumes);
        }
        if !has_retired {
            reasons.push(Undecidable::UnrecordedSwitch);
        } else if switch.is_restore {
            reasons.push(Undecidable::LostRestore);
        }
        reasons
    }

    pub(super) fn has_overtaken_old_revision(&self) -> bool {
        let Some(old) = self.last_verified_wanted() else {
            return false;
        };
        let mut new = self.usable_points();
        new.retain(|point| {
            point.slot > old.slot && self.ledger.kept.unaccepted.contains(&point.last_write)
        });
        let first_verified = new.iter().find(|point| point.is_verified);
        first_verified.or(new.first()).is_some_and(|new| {
            new.disk.cluster_id == old.disk.cluster_id && new.disk.revision >= old.disk.revision
        })
    }
}
