//! An account in which restores are carried out as the function does it, and stop after a given
//! number of calls.

use std::collections::BTreeSet;

use super::*;
use crate::model::ec2::ids::Lineage;
use crate::model::kops::acceptance::acceptance;
use crate::model::kops::discovery::{claimants, claims, listed};
use crate::model::restoration::new_volume::NewVolume;
use crate::model::restore_marks::parking::TagChange;

/// The beginning of the ids of new volumes. The member follows.
const NEW: &str = "vol-new-";

/// The run was cut off.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct CutOff;

#[derive(Debug, Clone)]
pub(super) struct Account {
    /// The etcd cluster that is restored.
    pub etcd_cluster: EtcdClusterId,
    pub volumes: Vec<Volume>,
    pub snapshots: Vec<Snapshot>,
    /// The number of calls that succeed; `None` for all.
    pub calls: Option<usize>,
    old: BTreeSet<VolumeId>,
    /// The members that are restored: the others' old volumes stay as they are.
    restored: BTreeSet<Member>,
}

impl Account {
    pub(super) fn new(volumes: Vec<Volume>, snapshots: Vec<Snapshot>) -> Self {
        let old = volumes.iter().map(|volume| volume.id.clone()).collect();
        Self {
            etcd_cluster: main_of_example(),
            volumes,
            snapshots,
            calls: None,
            old,
            restored: BTreeSet::new(),
        }
    }

    pub(super) fn plan(&self, request: &RestoreRequest) -> RestorePlan {
        planned(request, self.volumes.clone(), self.snapshots.clone())
    }

    /// Makes a plan and carries it out. Returns the volumes that were made.
    pub(super) fn apply(&mut self, request: &RestoreRequest) -> Result<NewVolumes, CutOff> {
        let plan = self.plan(request);
        assert_eq!(plan.refusals, []);
        self.restored = plan
            .members
            .iter()
            .map(|member| member.lineage.member.clone())
            .collect();
        let mut made = plan.made();
        if plan.is_done() {
            return Ok(made);
        }
        for member in plan.members.iter().filter(|member| member.made.is_none()) {
            made.insert(
                member.lineage.member.clone(),
                self.create(&member.new, &member.lineage.member)?,
            );
        }
        let creating = self
            .volumes
            .iter_mut()
            .filter(|volume| volume.state == VolumeState::Creating);
        creating.for_each(|volume| volume.state = VolumeState::Available);
        assert_eq!(plan.available(&made, &self.volumes, true), Clearance::Clear);
        if !plan.cut_over {
            return Ok(made);
        }
        assert_eq!(
            plan.clearance(&made, &self.volumes, ApplyPhase::Created),
            Clearance::Clear
        );
        self.change(
            &plan
                .retirements(&made, &self.volumes, now())
                .expect("nothing is attached"),
        )?;
        assert_eq!(
            plan.clearance(&made, &self.volumes, ApplyPhase::Retired),
            Clearance::Clear
        );
        self.change(
            &plan
                .taggings(&made, &self.volumes)
                .expect("nothing is attached"),
        )?;
        assert_eq!(
            plan.clearance(&made, &self.volumes, ApplyPhase::Tagged),
            Clearance::Clear
        );
        let found = acceptance(&self.volumes, &plan.expected(&made));
        assert!(found.is_ok(), "{found:?}");
        Ok(made)
    }

    pub(super) fn plan_undo(&self, made: NewVolumes) -> UndoPlan {
        let request = UndoRequest {
            etcd_cluster: self.etcd_cluster.clone(),
            volumes: made,
            old_volumes: None,
        };
        try_undo(&request, self.volumes.clone()).expect("a plan")
    }

    /// Plans an undo of these volumes, and carries it out.
    pub(super) fn undo(&mut self, made: NewVolumes) -> Result<(), CutOff> {
        let plan = self.plan_undo(made);
        self.change(&plan.retirements(&self.volumes, now()).expect("they fit"))?;
        self.change(
            &plan
                .give_backs(&self.volumes)
                .expect("nobody is in the way"),
        )?;
        // If two volumes claimed one member before, or listed different members, they do so again.
        let lists: BTreeSet<_> = self
            .old()
            .iter()
            .filter_map(|old| listed(&old.tags, &self.etcd_cluster))
            .collect();
        let are_several =
            |member: &UndoMember| claimants(&self.volumes, &member.lineage).nth(1).is_some();
        let found = acceptance(&self.volumes, &plan.expected());
        assert!(
            found.is_ok() || lists.len() > 1 || plan.members.iter().any(are_several),
            "{found:?}"
        );
        Ok(())
    }

    /// The volumes that restores have made so far.
    pub(super) fn made(&self) -> NewVolumes {
        let made = self.new_ones().into_iter().map(|volume| volume.id);
        made.map(|id| (member(&id.as_str()[NEW.len()..]), id))
            .collect()
    }

    pub(super) fn old(&self) -> Vec<Volume> {
        self.volumes
            .iter()
            .filter(|volume| self.old.contains(&volume.id))
            .cloned()
            .collect()
    }

    pub(super) fn new_ones(&self) -> Vec<Volume> {
        self.volumes
            .iter()
            .filter(|volume| !self.old.contains(&volume.id))
            .cloned()
            .collect()
    }

    fn call(&mut self) -> Result<(), CutOff> {
        match &mut self.calls {
            Some(0) => return Err(CutOff),
            Some(calls) => *calls -= 1,
            None => {}
        }
        Ok(())
    }

    /// As `CreateVolume` does, once per client token.
    fn create(&mut self, new: &NewVolume, member: &Member) -> Result<VolumeId, CutOff> {
        self.call()?;
        let id = volume_id(&format!("{NEW}{member}"));
        if !self.volumes.iter().any(|volume| volume.id == id) {
            let VolumeSettings {
                volume_type,
                size_gib,
                iops,
                throughput,
                encrypted,
                kms_key,
                ..
            } = new.settings.clone();
            let (zone, snapshot, tags) =
                (new.zone.clone(), Some(new.snapshot.clone()), new.all_tags());
            let (id, state, created) = (id.clone(), VolumeState::Creating, now());
            let volume = Volume {
                size_gib,
                volume_type,
                iops,
                throughput,
                encrypted,
                kms_key,
                ..old_volume("a")
            };
            self.volumes.push(Volume {
                id,
                state,
                zone,
                created,
                snapshot,
                tags,
                ..volume
            });
        }
        self.check();
        Ok(id)
    }

    /// Writes all tags, then removes others, with one call for each volume.
    fn change(&mut self, changes: &[(Member, TagChange)]) -> Result<(), CutOff> {
        let changes: Vec<&TagChange> = changes.iter().map(|(_, change)| change).collect();
        for change in changes.iter().filter(|change| !change.write.is_empty()) {
            self.call()?;
            self.find(&change.volume).write(change);
            self.check();
        }
        assert!(
            changes
                .iter()
                .all(|change| change.is_written(&self.volumes))
        );
        for change in changes.iter().filter(|change| !change.take.is_empty()) {
            self.call()?;
            self.find(&change.volume).take(change);
            self.check();
        }
        assert!(changes.iter().all(|change| change.is_taken(&self.volumes)));
        Ok(())
    }

    fn find(&mut self, id: &VolumeId) -> &mut Volume {
        self.volumes
            .iter_mut()
            .find(|volume| volume.id == *id)
            .expect("it is listed")
    }

    /// Conditions that hold after every call: old and new members are never found together, no
    /// volume is found that could not be attached, none has too many tags, and none was made
    /// without a snapshot.
    fn check(&self) {
        let of = |volume: &Volume| {
            let is_found = |member: &&Member| {
                claims(
                    &volume.tags,
                    &Lineage {
                        etcd_cluster: self.etcd_cluster.clone(),
                        member: (*member).clone(),
                    },
                )
            };
            self.restored.iter().find(is_found).cloned()
        };
        let old: Vec<Member> = self.old().iter().filter_map(of).collect();
        let new: Vec<Member> = self.new_ones().iter().filter_map(of).collect();
        assert!(
            old.is_empty() || new.is_empty(),
            "found together: old {old:?}, new {new:?}"
        );
        assert_eq!(
            new.len(),
            new.iter().collect::<BTreeSet<_>>().len(),
            "two of one member"
        );
        for volume in self.new_ones() {
            assert!(of(&volume).is_none() || volume.state == VolumeState::Available);
            assert!(volume.snapshot.is_some());
        }
        assert!(
            self.volumes
                .iter()
                .all(|volume| tags::count(volume.tags.keys()) <= tags::MOST)
        );
    }
}
