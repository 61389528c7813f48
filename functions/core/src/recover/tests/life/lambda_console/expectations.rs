//! What the operator can expect of the summaries. Data loss is judged from the simulated disks,
//! never from this tool's model.

use std::collections::BTreeMap;

use etcd_backup_contract::findings::Findings;
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::restore::{Event, Outcome, RestoreResult};
use etcd_backup_contract::status::Need;
use jiff::Timestamp;

use super::Reply;
use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::tags;
use crate::model::point::time_limit::parse_at;
use crate::model::snapshot::Snapshot;
use crate::recover::tests::life::etcds::WriteId;
use crate::recover::tests::life::functions::ALL_CLUSTERS;
use crate::recover::tests::life::invariants::LifecycleResult;
use crate::recover::tests::life::{ClusterLifecycle, last_write};

/// The operator's choices for one etcd cluster, and what they have read since.
pub(super) struct Expectations {
    typed: Event,
    /// The simulation when the operator typed the event.
    start: ClusterLifecycle,
    /// The point that the operator named, or that a summary has recommended.
    chosen: Option<Timestamp>,
    /// Whether the last event had `replace`.
    has_replace: bool,
    read: String,
}

impl Expectations {
    pub(super) fn new(life: &ClusterLifecycle, typed: &Event) -> Self {
        let mut snapshots = life.sim.aws.snapshots.iter();
        let named =
            snapshots.find(|snapshot| typed.snapshot.as_deref() == Some(snapshot.id.as_str()));
        Self {
            typed: typed.clone(),
            start: life.clone(),
            chosen: named.map(slot),
            has_replace: typed.replace.is_some(),
            read: String::new(),
        }
    }

    /// Starts over with the next etcd cluster, which inherits only a time limit.
    pub(super) fn for_next_etcd_cluster(&self, life: &ClusterLifecycle, reply: &Reply) -> Self {
        let next = reply.named_plan().cloned().unwrap_or_default();
        let limit = self
            .typed
            .at
            .as_ref()
            .map(|_| self.time_limit().to_string());
        let typed = Event {
            size: None,
            at: limit.or(next.at.clone()),
            ..next
        };
        Self {
            read: reply.summary.sentences.clone(),
            ..Self::new(life, &typed)
        }
    }

    pub(super) fn check(&mut self, life: &ClusterLifecycle, reply: &Reply) -> LifecycleResult {
        self.read.push_str(&reply.summary.sentences);
        let next = reply.named_plan();
        if let Some(result) = &reply.result {
            if result.outcome == Outcome::Applied {
                return Ok(());
            }
            let next_etcd = next.and_then(|event| event.etcd_cluster.as_ref());
            if next_etcd.is_some_and(|etcd| *etcd != result.etcd_cluster) {
                *self = self.for_next_etcd_cluster(life, reply);
                return Ok(());
            }
            if !self.has_replace {
                check_agrees_with_status(life, reply, &result.etcd_cluster)?;
            }
            if reply.names("apply") {
                self.check_options(result)?;
                for part in result.parts() {
                    self.check_volumes_named(life, part)?;
                    self.check_no_better_point(life, part)?;
                }
            }
        }
        check_only_lost_etcd_clusters_join(life, reply)?;
        if let Some(event) = next {
            self.has_replace = event.replace.is_some();
        }
        self.check_point_kept(life, reply)
    }

    fn time_limit(&self) -> Timestamp {
        let at = parse_at(self.typed.at.as_deref(), self.start.sim.now).unwrap();
        at.unwrap_or(Timestamp::MAX)
    }

    /// Checks that the recommended point changes only if it is unusable, and then to an earlier one.
    fn check_point_kept(&mut self, life: &ClusterLifecycle, reply: &Reply) -> LifecycleResult {
        let Some((etcd, point)) = recommended_point(reply) else {
            return Ok(());
        };
        if point > self.time_limit() {
            return Err("the plan ignores the time limit".to_owned());
        }
        match self.chosen.replace(point) {
            Some(chosen) if point > chosen => {
                Err("a later point replaces the chosen one".to_owned())
            }
            Some(chosen) if point < chosen && life.is_fully_intact(etcd, chosen) => {
                Err("an earlier point replaces an intact one".to_owned())
            }
            _ => Ok(()),
        }
    }

    fn check_options(&self, result: &RestoreResult) -> LifecycleResult {
        if result.apply.as_ref().unwrap().size != self.typed.size {
            return Err("the plan changes the operator's options".to_owned());
        }
        let names_etcd_cluster = self.typed.etcd_cluster.is_some() || self.typed.snapshot.is_some();
        let mut etcd_clusters = self.start.etcd_clusters.iter();
        if !names_etcd_cluster
            && self.start.is_healthy(&result.etcd_cluster)
            && etcd_clusters.any(|etcd| self.start.has_lost_most_volumes(etcd))
        {
            return Err("a healthy etcd cluster is rolled back instead of the lost one".to_owned());
        }
        Ok(())
    }

    /// Checks that a summary has named the remedy for any lost volumes that would keep more writes.
    fn check_volumes_named(
        &self,
        life: &ClusterLifecycle,
        result: &RestoreResult,
    ) -> LifecycleResult {
        let etcd = &result.etcd_cluster;
        let volumes = life.member_volumes(etcd);
        if volumes.len() == life.sim.members.len() {
            return Ok(());
        }
        let names_repair = !life.has_lost_most_volumes(etcd) && self.read.contains("repair");
        for volume in volumes {
            let has_newer_data =
                life.wanted_write(etcd, &life.sim.disks[&volume]) > life.restored_write(result);
            let names_recovery =
                self.read.contains(volume.as_str()) && self.read.contains("`recover`");
            if has_newer_data
                && !names_repair
                && !names_recovery
                && !self.read.contains("not been verified")
            {
                return Err(format!("the newer data on {volume} is discarded silently"));
            }
        }
        Ok(())
    }

    /// Checks that a lost etcd cluster gets the latest writes that a quorum of snapshots had.
    fn check_no_better_point(
        &self,
        life: &ClusterLifecycle,
        result: &RestoreResult,
    ) -> LifecycleResult {
        let etcd = &result.etcd_cluster;
        let names_point = self.typed.snapshot.is_some() || self.typed.recovery_point.is_some();
        if names_point || !self.start.has_lost_most_volumes(etcd) {
            return Ok(());
        }
        let remaining = life.wanted_writes_by_point(etcd);
        for (point, writes) in self.start.wanted_writes_by_point(etcd) {
            let has_quorum = writes.len() * 2 > life.sim.members.len();
            let is_available = point <= self.time_limit() && remaining.contains_key(&point);
            if has_quorum && is_available && writes.into_iter().max() > life.restored_write(result)
            {
                return Err(format!("the newer data in {point} is skipped"));
            }
        }
        Ok(())
    }
}

fn check_only_lost_etcd_clusters_join(life: &ClusterLifecycle, reply: &Reply) -> LifecycleResult {
    let planned = || reply.result.iter().flat_map(RestoreResult::parts);
    let verified = reply
        .summary
        .verify
        .as_ref()
        .and_then(|it| it.plan.as_deref());
    let suggested = reply.named_plan().or(verified);
    // A `verify` response only passes on the plan that it was given.
    let is_new = reply.result.is_some() || reply.suggestion.is_some();
    for part in suggested
        .iter()
        .filter(|_| is_new)
        .flat_map(|it| it.also.iter().flatten())
    {
        let name = part.part_name();
        if life.is_healthy(name) && planned().all(|it| it.etcd_cluster != name) {
            return Err(format!("{name} is healthy, but joins the plan"));
        }
    }
    Ok(())
}

/// Checks that the plan advises against a restore exactly if `status` does, on the same evidence.
fn check_agrees_with_status(life: &ClusterLifecycle, reply: &Reply, etcd: &str) -> LifecycleResult {
    let statuses = life.list_statuses(&ALL_CLUSTERS);
    let status = statuses
        .iter()
        .find(|status| status.etcd_cluster == etcd)
        .unwrap();
    let forbids_restore = |advice: &str| advice.contains("Do not restore");
    let suggests_replace = reply
        .named_plan()
        .is_some_and(|event| event.replace.is_some());
    if suggests_replace
        && status
            .next_steps
            .iter()
            .any(|step| forbids_restore(&step.what))
    {
        return Err("`plan` suggests a rollback that `status` advises against".to_owned());
    }
    if status.need == Need::Restore && forbids_restore(&reply.summary.sentences) {
        return Err("`plan` advises against the restore that `status` asks for".to_owned());
    }
    Ok(())
}

/// Returns the point in the next event, or else the one that the plan shows.
fn recommended_point(reply: &Reply) -> Option<(&str, Timestamp)> {
    if let Some(event) = &reply.summary.verify {
        // The point may be another part's.
        if let Some(joint) = event.plan.as_ref().filter(|plan| plan.also.is_some()) {
            return Some((
                joint.etcd_cluster.as_ref()?,
                joint.recovery_point.as_ref()?.parse().ok()?,
            ));
        }
        return Some((
            event.etcd_cluster.as_ref()?,
            event.recovery_point.as_ref()?.parse().ok()?,
        ));
    }
    if let Some(event) = reply.named_plan()
        && let Some(point) = &event.recovery_point
    {
        return Some((event.etcd_cluster.as_ref()?, point.parse().ok()?));
    }
    let result = reply.result.as_ref()?;
    Some((&result.etcd_cluster, result.recovery_point?))
}

fn slot(snapshot: &Snapshot) -> Timestamp {
    snapshot.tags[tags::RECOVERY_POINT].parse().unwrap()
}

impl ClusterLifecycle {
    fn member_volumes(&self, etcd: &str) -> Vec<VolumeId> {
        let members = self.sim.members.iter();
        members
            .filter_map(|member| self.member_volume(etcd, member))
            .collect()
    }

    fn has_lost_most_volumes(&self, etcd: &str) -> bool {
        self.member_volumes(etcd).len() * 2 <= self.sim.members.len()
    }

    /// Returns the disk's last write, if etcd can start from it and it was not emptied by accident.
    fn wanted_write(&self, etcd: &str, disk: &Findings) -> Option<WriteId> {
        let write = last_write(disk)?;
        let can_start =
            disk.verdict == Verdict::Ok && disk.voters.as_ref()?.len() == self.sim.members.len();
        (can_start && self.etcds().log_contains(self.expected_write(etcd), write)).then_some(write)
    }

    fn wanted_writes_by_point(&self, etcd: &str) -> BTreeMap<Timestamp, Vec<WriteId>> {
        let mut points: BTreeMap<Timestamp, Vec<WriteId>> = BTreeMap::new();
        for snapshot in &self.sim.aws.snapshots {
            if let Some(write) = self.wanted_write(etcd, &self.sim.snapshot_contents[&snapshot.id])
            {
                points.entry(slot(snapshot)).or_default().push(write);
            }
        }
        points
    }

    fn is_fully_intact(&self, etcd: &str, point: Timestamp) -> bool {
        let points = self.wanted_writes_by_point(etcd);
        points
            .get(&point)
            .is_some_and(|writes| writes.len() == self.sim.members.len())
    }

    fn restored_write(&self, result: &RestoreResult) -> Option<WriteId> {
        let is_restored = |id: &str| {
            result
                .members
                .iter()
                .any(|member| member.snapshot.as_deref() == Some(id))
        };
        let contents = self.sim.snapshot_contents.iter();
        contents
            .filter(|(id, _)| is_restored(id.as_str()))
            .filter_map(|(_, disk)| self.wanted_write(&result.etcd_cluster, disk))
            .max()
    }
}
