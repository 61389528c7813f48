//! A simulated account that executes restores like the `restore` function, and can interrupt them
//! after a given number of calls.

use std::collections::BTreeSet;

use super::*;
use crate::model::ec2::ids::MemberRef;
use crate::model::kops::acceptance::check_acceptance;
use crate::model::kops::discovery::{claiming_volumes, claims_member, listed_members};
use crate::model::restore_tags::retirement::TagChange;
use crate::model::volume_plan::new_volume::NewVolume;
use crate::restore::apply::availability::UnlistedVolumePolicy;

/// The ID prefix of new volumes, which is followed by the member name.
const NEW_VOLUME_PREFIX: &str = "vol-new-";

/// Error for a run that was interrupted by the call limit.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct CallLimitReached;

#[derive(Debug, Clone)]
pub(super) struct FakeRestoreAccount {
    /// The etcd cluster that is restored.
    pub etcd_cluster: EtcdClusterId,
    pub volumes: Vec<Volume>,
    pub snapshots: Vec<Snapshot>,
    /// The number of calls that will still succeed, or `None` for no limit.
    pub remaining_calls: Option<usize>,
    /// The volumes that existed at the start.
    old: BTreeSet<VolumeId>,
    /// The members that are restored: the others' old volumes stay as they are.
    restored: BTreeSet<Member>,
}

impl FakeRestoreAccount {
    pub(super) fn new(volumes: Vec<Volume>, snapshots: Vec<Snapshot>) -> Self {
        let old = volumes.iter().map(|volume| volume.id.clone()).collect();
        Self {
            etcd_cluster: main_etcd_cluster(),
            volumes,
            snapshots,
            remaining_calls: None,
            old,
            restored: BTreeSet::new(),
        }
    }

    pub(super) fn plan(&self, request: &RestoreRequest) -> RestorePlan {
        plan_restore(request, self.volumes.clone(), self.snapshots.clone())
    }

    /// Plans and executes a restore, and returns the new volumes.
    pub(super) fn apply(
        &mut self,
        request: &RestoreRequest,
    ) -> Result<NewVolumeIds, CallLimitReached> {
        let plan = self.plan(request);
        assert_eq!(plan.refusals, []);
        self.restored = plan
            .members
            .iter()
            .map(|member| member.member_ref.member.clone())
            .collect();
        let mut created = plan.created_volumes();
        if plan.is_done() {
            return Ok(created);
        }
        for member in plan
            .members
            .iter()
            .filter(|member| member.created.is_none())
        {
            created.insert(
                member.member_ref.member.clone(),
                self.create_volume(&member.new, &member.member_ref.member)?,
            );
        }
        for volume in &mut self.volumes {
            if volume.state == VolumeState::Creating {
                volume.state = VolumeState::Available;
            }
        }
        assert_eq!(
            plan.check_available(&created, &self.volumes, UnlistedVolumePolicy::Wait),
            StepDecision::Proceed
        );
        if plan.cut_over {
            self.cut_over(&plan, &created)?;
        }
        Ok(created)
    }

    /// Retires the old volumes and tags the new ones, asserting that every check between the steps
    /// passes.
    fn cut_over(
        &mut self,
        plan: &RestorePlan,
        created: &NewVolumeIds,
    ) -> Result<(), CallLimitReached> {
        self.assert_can_proceed(plan, created, ApplyPhase::Created);
        let retirements = plan.retirement_changes(created, &self.volumes, now());
        self.apply_tag_changes(&retirements.expect("no volume should be attached"))?;

        self.assert_can_proceed(plan, created, ApplyPhase::Retired);
        let tag_changes = plan.kops_tag_changes(created, &self.volumes);
        self.apply_tag_changes(&tag_changes.expect("no volume should be attached"))?;

        self.assert_can_proceed(plan, created, ApplyPhase::Tagged);
        let result = check_acceptance(&self.volumes, &plan.expected_discovery(created));
        assert!(result.is_ok(), "{result:?}");
        Ok(())
    }

    #[track_caller]
    fn assert_can_proceed(&self, plan: &RestorePlan, created: &NewVolumeIds, phase: ApplyPhase) {
        assert_eq!(
            plan.check_step(created, &self.volumes, phase),
            StepDecision::Proceed
        );
    }

    pub(super) fn plan_undo(&self, created: NewVolumeIds) -> UndoPlan {
        let request = UndoRequest {
            etcd_cluster: self.etcd_cluster.clone(),
            volumes: created,
            old_volumes: None,
        };
        try_undo(&request, self.volumes.clone()).expect("a plan")
    }

    /// Plans and executes an undo of these volumes.
    pub(super) fn undo(&mut self, created: NewVolumeIds) -> Result<(), CallLimitReached> {
        let plan = self.plan_undo(created);
        self.apply_tag_changes(
            &plan
                .retirement_changes(&self.volumes, now())
                .expect("the tags should fit"),
        )?;
        self.apply_tag_changes(
            &plan
                .reinstatement_changes(&self.volumes)
                .expect("no volume should conflict"),
        )?;
        // An undo brings back any earlier conflict: two volumes that claim one member, or differing
        // member lists.
        let lists: BTreeSet<_> = self
            .old_volumes()
            .iter()
            .filter_map(|old| listed_members(&old.tags, &self.etcd_cluster))
            .collect();
        let has_several_claimants = |member: &MemberUndoPlan| {
            claiming_volumes(&self.volumes, &member.member_ref)
                .nth(1)
                .is_some()
        };
        let result = check_acceptance(&self.volumes, &plan.expected_discovery());
        assert!(
            result.is_ok() || lists.len() > 1 || plan.members.iter().any(has_several_claimants),
            "{result:?}"
        );
        Ok(())
    }

    /// Returns the IDs of the volumes created so far, keyed by member.
    pub(super) fn created_ids(&self) -> NewVolumeIds {
        let created = self.new_volumes().into_iter().map(|volume| volume.id);
        created
            .map(|id| (member(&id.as_str()[NEW_VOLUME_PREFIX.len()..]), id))
            .collect()
    }

    /// Returns the volumes that existed at the start.
    pub(super) fn old_volumes(&self) -> Vec<Volume> {
        self.volumes
            .iter()
            .filter(|volume| self.old.contains(&volume.id))
            .cloned()
            .collect()
    }

    /// Returns the volumes created since the start.
    pub(super) fn new_volumes(&self) -> Vec<Volume> {
        self.volumes
            .iter()
            .filter(|volume| !self.old.contains(&volume.id))
            .cloned()
            .collect()
    }

    /// Counts one call, and fails if the limit has been reached.
    fn consume_call(&mut self) -> Result<(), CallLimitReached> {
        match &mut self.remaining_calls {
            Some(0) => return Err(CallLimitReached),
            Some(calls) => *calls -= 1,
            None => {}
        }
        Ok(())
    }

    /// Simulates `CreateVolume`, including its idempotency.
    fn create_volume(
        &mut self,
        new: &NewVolume,
        member: &Member,
    ) -> Result<VolumeId, CallLimitReached> {
        self.consume_call()?;
        let id = volume_id(&format!("{NEW_VOLUME_PREFIX}{member}"));
        if !self.volumes.iter().any(|volume| volume.id == id) {
            let settings = new.settings.clone();
            self.volumes.push(Volume {
                id: id.clone(),
                state: VolumeState::Creating,
                zone: new.zone.clone(),
                size_gib: settings.size_gib,
                volume_type: settings.volume_type,
                iops: settings.iops,
                throughput: settings.throughput,
                encrypted: settings.encrypted,
                kms_key: settings.kms_key,
                created: now(),
                snapshot: Some(new.snapshot.clone()),
                tags: new.all_tags(),
                ..old_volume("a")
            });
        }
        self.assert_invariants();
        Ok(id)
    }

    /// Writes all tags, then removes others, with one call for each volume.
    fn apply_tag_changes(
        &mut self,
        changes: &[(Member, TagChange)],
    ) -> Result<(), CallLimitReached> {
        let changes: Vec<&TagChange> = changes.iter().map(|(_, change)| change).collect();
        for change in changes.iter().filter(|change| !change.write.is_empty()) {
            self.consume_call()?;
            self.volume_mut(&change.volume).write_tags(change);
            self.assert_invariants();
        }
        assert!(
            changes
                .iter()
                .all(|change| change.is_written(&self.volumes))
        );
        for change in changes.iter().filter(|change| !change.remove.is_empty()) {
            self.consume_call()?;
            self.volume_mut(&change.volume).remove_tags(change);
            self.assert_invariants();
        }
        assert!(
            changes
                .iter()
                .all(|change| change.is_removed(&self.volumes))
        );
        Ok(())
    }

    fn volume_mut(&mut self, id: &VolumeId) -> &mut Volume {
        self.volumes
            .iter_mut()
            .find(|volume| volume.id == *id)
            .expect("a listed volume")
    }

    /// Returns the restored member that this volume claims, if any.
    fn claimed_member(&self, volume: &Volume) -> Option<Member> {
        for member in &self.restored {
            let member_ref = MemberRef {
                etcd_cluster: self.etcd_cluster.clone(),
                member: member.clone(),
            };
            if claims_member(&volume.tags, &member_ref) {
                return Some(member_ref.member);
            }
        }
        None
    }

    /// Asserts the invariants that hold after every call: old and new volumes are never
    /// discoverable together, every discoverable new volume can be attached, no volume exceeds the
    /// tag limit, and every new volume comes from a snapshot.
    fn assert_invariants(&self) {
        let claimed_by = |volume: &Volume| self.claimed_member(volume);
        let old: Vec<Member> = self.old_volumes().iter().filter_map(claimed_by).collect();
        let new: Vec<Member> = self.new_volumes().iter().filter_map(claimed_by).collect();
        assert!(
            old.is_empty() || new.is_empty(),
            "old and new volumes are both discoverable: old {old:?}, new {new:?}"
        );
        assert_eq!(
            new.len(),
            new.iter().collect::<BTreeSet<_>>().len(),
            "a member should have at most one new volume"
        );
        for volume in self.new_volumes() {
            assert!(claimed_by(&volume).is_none() || volume.state == VolumeState::Available);
            assert!(volume.snapshot.is_some());
        }
        assert!(
            self.volumes
                .iter()
                .all(|volume| tags::count(volume.tags.keys()) <= tags::MAX_TAGS)
        );
    }
}
