//! The lifecycle simulation's invariants. They are evaluated against the simulated disks and spec,
//! never against this tool's model.

use etcd_backup_contract::advice::{Part, Remedy, Request};
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::status::Need;

use super::ClusterLifecycle;
use super::etcds::{WriteId, last_write};

use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::volume::VolumeState;
use crate::model::fixtures::etcd_cluster;
use crate::recover::tests::simulation::CLUSTER;
use crate::recover::{self, ProposalOutcome};
use crate::restore::{Mode, RefusalKind};
use crate::verify;

/// The result of an invariant check. The error describes the violation.
pub(super) type LifecycleResult = Result<(), String>;

/// A recovery point from which every member could start.
#[derive(Clone)]
pub(super) struct StartablePoint {
    etcd: &'static str,
    write: WriteId,
    snapshots: Vec<SnapshotId>,
}

/// The newest data of an etcd cluster that can still be recovered.
pub(super) struct RecoverableData {
    etcd: &'static str,
    point_write: Option<WriteId>,
    survivor_write: Option<WriteId>,
    /// Whether members restored from the recovery point could join the survivor. If not, losing the
    /// survivor's data is acceptable after a warning.
    can_rebuild: bool,
}

impl ClusterLifecycle {
    pub(super) fn is_member_working(&self, etcd: &str, member: &str) -> bool {
        self.member_volume(etcd, member).is_some_and(|volume| {
            self.etcds().serving[etcd].contains(&volume)
                && self.sim.disks[&volume].verdict == Verdict::Ok
        })
    }

    /// Returns the last write that a correct recovery should preserve.
    pub(super) fn expected_write(&self, etcd: &str) -> WriteId {
        let etcds = self.etcds();
        match self.emptied.get(etcd) {
            Some(&lost)
                if !etcds.log_contains(etcds.last_writes[etcd], etcds.first_write(lost)) =>
            {
                lost
            }
            _ => etcds.last_writes[etcd],
        }
    }

    pub(super) fn has_quorum(&self, etcd: &str) -> bool {
        !self.etcds().serving[etcd].is_empty()
    }

    pub(super) fn is_healthy(&self, etcd: &str) -> bool {
        self.sim
            .members
            .iter()
            .all(|member| self.is_member_working(etcd, member))
            && self.has_expected_data(etcd)
    }

    pub(super) fn has_expected_data(&self, etcd: &str) -> bool {
        self.expected_write(etcd) == self.etcds().last_writes[etcd]
    }

    pub(super) fn is_fully_healthy(&self) -> bool {
        self.etcd_clusters.iter().all(|etcd| self.is_healthy(etcd))
    }

    /// Records the usable recovery points among the snapshots just created, which start at index
    /// `first_new`.
    pub(super) fn record_good_points(&mut self, first_new: usize) {
        for etcd in self.etcd_clusters {
            let new = &self.sim.aws.snapshots[first_new..];
            let member_snapshot = |member: &&str| {
                let volume = self.member_volume(etcd, member)?;
                Some(
                    new.iter()
                        .find(|snapshot| snapshot.volume == volume)?
                        .id
                        .clone(),
                )
            };
            let Some(snapshots) = self
                .sim
                .members
                .iter()
                .map(member_snapshot)
                .collect::<Option<Vec<_>>>()
            else {
                continue;
            };
            let disks: Vec<_> = snapshots
                .iter()
                .map(|id| &self.sim.snapshot_contents[id])
                .collect();
            if disks
                .iter()
                .all(|disk| disk.verdict == Verdict::Ok && disk.voters == disks[0].voters)
                && disks.len() * 2 > disks[0].voters.as_ref().unwrap().len()
                && let Some(write) = disks.into_iter().filter_map(last_write).max()
            {
                self.good_points.push(StartablePoint {
                    etcd,
                    write,
                    snapshots,
                });
            }
        }
    }

    fn last_good_point(&self, etcd: &str) -> Option<&StartablePoint> {
        let has_expected_data = |point: &&StartablePoint| {
            point.etcd == etcd
                && self
                    .etcds()
                    .log_contains(self.expected_write(etcd), point.write)
        };
        self.good_points.iter().rfind(has_expected_data)
    }

    pub(super) fn check_last_good_point_retained(&self) -> LifecycleResult {
        for etcd in self.etcd_clusters {
            if let Some(point) = self.last_good_point(etcd)
                && point
                    .snapshots
                    .iter()
                    .any(|id| self.sim.aws.snapshot(id).is_none())
            {
                return Err("the last point before a loss was pruned".to_owned());
            }
        }
        Ok(())
    }

    pub(super) fn recoverable_data(&self) -> Vec<RecoverableData> {
        let cluster_data = |etcd: &&'static str| {
            let members = self.sim.members.iter();
            let survivor = members
                .filter_map(|member| self.member_volume(etcd, member))
                .map(|volume| &self.sim.disks[&volume])
                .filter(|disk| disk.verdict == Verdict::Ok)
                // Skip a survivor if the spec's members are too few for a majority of its voters.
                // Its data can then only be saved manually.
                .filter(|disk| self.sim.members.len() * 2 > disk.voters.as_ref().unwrap().len())
                .filter(|disk| {
                    last_write(disk).is_some_and(|write| {
                        self.etcds().log_contains(self.expected_write(etcd), write)
                    })
                })
                .max_by_key(|disk| last_write(disk));
            let point = self.last_good_point(etcd);
            let point_voters =
                point.map(|point| &self.sim.snapshot_contents[&point.snapshots[0]].voters);
            let survivor_write = survivor.and_then(last_write);
            RecoverableData {
                etcd,
                point_write: point.map(|point| point.write),
                survivor_write,
                can_rebuild: !self.has_etcd_2
                    && survivor_write == Some(self.etcds().last_writes[*etcd])
                    && point_voters == survivor.map(|disk| &disk.voters),
            }
        };
        self.etcd_clusters.iter().map(cluster_data).collect()
    }

    pub(super) fn check_no_data_lost(
        &mut self,
        recoverable: &[RecoverableData],
    ) -> LifecycleResult {
        for data in recoverable {
            let lacks = |write| {
                !self
                    .etcds()
                    .log_contains(self.etcds().last_writes[data.etcd], write)
            };
            if data.point_write.is_some_and(lacks) {
                return Err("etcd has older data than the last good point".to_owned());
            }
            if data.survivor_write.is_some_and(lacks) && (data.can_rebuild || !self.was_warned) {
                return Err("an intact member's data was discarded".to_owned());
            }
        }
        self.emptied.clear();
        Ok(())
    }

    /// Checks that no member alarm fires and `status` reports nothing urgent.
    pub(super) fn check_no_alarms(&self) -> LifecycleResult {
        for metrics in self.metrics() {
            if metrics.stalled + metrics.not_working > 0 {
                return Err(format!("the metrics raise a false alarm: {metrics:?}"));
            }
        }
        self.check_quorum_alarm()?;
        let need = self.status().etcd_clusters[0].need;
        if need.is_urgent() {
            return Err(format!("`status` raises a false alarm: {need}"));
        }
        Ok(())
    }

    /// Checks that the quorum alarm never fires while a majority has intact data, and always fires
    /// when a majority has no volumes.
    pub(super) fn check_quorum_alarm(&self) -> LifecycleResult {
        for details in self.assessment().etcd_clusters {
            let health = details.health;
            let etcd = health.etcd_cluster.name.as_str();
            let members = &self.sim.members;
            let volumes: Vec<_> = members
                .iter()
                .filter_map(|member| self.member_volume(etcd, member))
                .collect();
            let is_intact = |id: &&VolumeId| {
                self.sim.disks[*id].verdict == Verdict::Ok
                    && self.sim.aws.volume(id).unwrap().state != VolumeState::Error
            };
            let is_majority = |count: usize| count * 2 > members.len();
            if health.raises_quorum_alarm
                && volumes.iter().filter(is_intact).count() * 2 > self.max_voters(etcd)
                && self.has_expected_data(etcd)
            {
                return Err("`quorum-lost` is a false alarm".to_owned());
            }
            let is_exempt = health.need == Need::Deleted
                || (health.need == Need::FinishRestore && !self.has_expired_restore());
            if !health.raises_quorum_alarm && !is_majority(volumes.len()) && !is_exempt {
                return Err("the `quorum-lost` alarm should fire".to_owned());
            }
        }
        Ok(())
    }

    /// Returns the spec's member count, or etcd's voter count if that is higher.
    fn max_voters(&self, etcd: &str) -> usize {
        let members = &self.sim.members;
        members
            .iter()
            .filter_map(|member| self.member_volume(etcd, member))
            .filter_map(|volume| self.sim.disks[&volume].voters.as_ref())
            .map(Vec::len)
            .fold(members.len(), usize::max)
    }

    /// Checks that no volume is missing and no group is at 0. Called after the tool has reported a
    /// healthy cluster.
    pub(super) fn check_no_visible_faults(&self) -> LifecycleResult {
        let has_all_volumes = self.etcd_clusters.iter().all(|etcd| {
            let mut members = self.sim.members.iter();
            members.all(|member| self.member_volume(etcd, member).is_some())
        });
        if !has_all_volumes || self.sim.sizes().contains(&0) {
            return Err("`status` misses a fault that is visible in AWS".to_owned());
        }
        Ok(())
    }

    pub(super) fn check_no_rollback_advised(advised: &[Part]) -> LifecycleResult {
        let is_rollback = |command: &Part| match command {
            Part::Do(Remedy::Recover(command)) => command.replace || command.at.is_some(),
            Part::Do(Remedy::Send(request)) => {
                matches!(&**request, Request::Restore(event) if event.mode != Some(Mode::Undo))
            }
            _ => false,
        };
        if advised.iter().any(is_rollback) {
            return Err("a rollback is suggested for a healthy etcd cluster".to_owned());
        }
        Ok(())
    }

    /// Checks that `status`, the metrics, `plan` and `recover` agree. `recover` reads snapshots
    /// itself, so all snapshots are temporarily verified to give the others the same evidence.
    pub(super) fn check_diagnoses_agree(&mut self) -> LifecycleResult {
        let untouched = self.sim.clone();
        self.verify(&verify::VerifyRequest::Sweep, verify::VerifyPolicy::All)?;
        self.check_quorum_alarm()?;
        let all_metrics = self.metrics();
        let status = self.status();
        for cluster_status in &status.etcd_clusters {
            let (id, need) = (
                etcd_cluster(CLUSTER, &cluster_status.etcd_cluster),
                cluster_status.need,
            );
            let disagrees = |source: &str| Err(format!("{source} and `status` ({need}) disagree"));

            // After a week without volumes, an etcd cluster has no metrics. An unfinished restore
            // overrides all other advice.
            if matches!(need, Need::Deleted | Need::FinishRestore) {
                continue;
            }
            let metrics = all_metrics
                .iter()
                .find(|metrics| metrics.etcd_cluster == id)
                .unwrap();
            let has_alarm = metrics.missing + metrics.stalled + metrics.not_working > 0;
            let is_all_clear =
                !status.etcd_clusters[0].need.requires_action() && status.warnings.is_empty();
            let shows_in_snapshots = matches!(need, Need::Outage | Need::Repair);
            if (has_alarm && is_all_clear) || (shows_in_snapshots && !has_alarm) {
                return disagrees("the metrics");
            }

            if let Ok(plan) = self.plan(id.event(Mode::Plan)) {
                let lost = plan.lost.as_ref().map_or(0, |lost| lost.members.len());
                if cluster_status.volumes + lost != cluster_status.members {
                    return disagrees("`plan`");
                }
            }

            let request = recover::RecoveryRequest {
                etcd_clusters: [id.name].into(),
                ..recover::RecoveryRequest::default()
            };
            let agrees = match self.sim.dry_run(&request) {
                ProposalOutcome::Ready(_) => need <= Need::Outage,
                ProposalOutcome::Refused(refusals) => {
                    need != Need::Restore || refusals[0].kind != RefusalKind::NothingLost
                }
                ProposalOutcome::AlreadyFinished(_) | ProposalOutcome::NeedsReads(_) => {
                    !need.is_urgent()
                }
            };
            if !agrees {
                return disagrees("`recover`");
            }
        }
        self.sim = untouched;
        Ok(())
    }
}
