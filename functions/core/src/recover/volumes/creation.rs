//! Snapshots the survivors and creates the new volumes.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::text;

use super::generations::RecoveryVolumes;
use crate::model::ec2::ids::{EtcdCluster, SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::recovery::record::RestoredEtcdCluster;
use crate::model::volume_plan::overrides::VolumeOverrides;
use crate::model::volume_plan::planned_volume::PlannedVolume;
use crate::recover::action::{
    AwsCall, CreateSnapshotParams, RecoveryAction, StepStatus, require_calls, try_snapshots,
};
use crate::recover::observed::client_tokens::TokenChoice;
use crate::recover::survivors::snapshots as survivors;
use crate::recover::volume_plan::{RecoveryVolumePlanner, RestoredMember};

impl RecoveryVolumes<'_> {
    /// Snapshots the survivor volumes that the recovery will retire, since their data may be newer
    /// than the restored data.
    pub(crate) fn snapshot_retired_survivors(self) -> StepStatus {
        let record = self.record;
        let survivors = record
            .intent
            .etcd
            .values()
            .flat_map(|restored| &restored.survivors);
        self.snapshot_survivors(
            survivors
                .flatten()
                .filter(|id| !record.is_survivor_volume(id)),
        )
    }

    /// Snapshots the volumes that etcd is rebuilt from, before any restored member can connect to
    /// them.
    pub(crate) fn snapshot_kept_survivors(self) -> StepStatus {
        self.snapshot_survivors(self.record.survivor_volumes())
    }

    fn snapshot_survivors<'v>(self, volumes: impl Iterator<Item = &'v VolumeId>) -> StepStatus {
        let Self {
            observed,
            record,
            settings,
            now,
        } = self;
        let mut to_snapshot: Vec<Volume> = Vec::new();
        for id in volumes {
            if !self.has_survivor_snapshot(id) && !observed.not_snapshotted.contains(id) {
                to_snapshot.extend(observed.volume(id).cloned());
            }
        }

        let mut snapshots = Vec::new();
        for new in survivors::plan_snapshots(
            &to_snapshot,
            &record.id,
            &settings.restore.clusters,
            &settings.backup,
            now,
        ) {
            let mut tags = new.essential_tags();
            tags.insert(record.survivor_key(), new.member_ref.member.to_string());
            snapshots.push(CreateSnapshotParams {
                description: new.description.to_string(),
                custom_tags: new.custom_tags(),
                volume: new.volume,
                tags,
            });
        }
        try_snapshots(snapshots)
    }

    /// Whether this recovery has taken a snapshot of a surviving volume.
    fn has_survivor_snapshot(self, volume: &VolumeId) -> bool {
        self.observed
            .snapshots
            .trusted()
            .iter()
            .filter(|snapshot| snapshot.volume.id == *volume)
            .any(|snapshot| snapshot.request == self.record.id.as_str())
    }

    /// Creates the volumes, adds their IDs to the record, and waits until they are available.
    pub(crate) fn create(self) -> StepStatus {
        let Self {
            observed, record, ..
        } = self;
        if record.created_volumes.is_none() {
            // Only EC2's responses are trusted to identify the new volumes. After a crash, the next
            // run repeats the calls, and the client tokens return the same volumes.
            let mut calls = Vec::new();
            for (snapshot, planned_volume) in
                self.planned_volumes().map_err(RecoveryAction::stop)?
            {
                if !observed.created.contains_key(&snapshot) {
                    calls.push(self.creation(planned_volume)?);
                }
            }
            require_calls(calls)?;

            let created: Vec<&VolumeId> = record
                .snapshots()
                .filter_map(|snapshot| observed.created.get(snapshot))
                .collect();
            return Err(RecoveryAction::write_record(record.volumes_tags(&created)));
        }
        for new in self.new_volumes() {
            let Volume {
                id, zone, state, ..
            } = new.volume;
            if *state == VolumeState::Creating {
                return Err(RecoveryAction::wait(text![
                    "EC2 is creating {id} in {zone}"
                ]));
            }
        }
        Ok(())
    }

    /// Returns the call that creates this volume, with a client token that EC2 has not rejected.
    fn creation(self, planned_volume: PlannedVolume) -> StepStatus<AwsCall> {
        let Self {
            observed,
            record,
            now,
            ..
        } = self;
        let PlannedVolume {
            mut new,
            cleanup_marks,
            ..
        } = planned_volume;
        let snapshot = &new.snapshot;
        let existing = observed.volumes.iter().find(|volume| {
            volume.snapshot.as_ref() == Some(snapshot)
                && !volume.is_deleting_or_deleted()
                && tags::has_value(&volume.tags, tags::RESTORE, record.id.as_str())
        });
        // Version 0.14 passed the marks on, and EC2 returns its volume only for the same call.
        if existing.is_some_and(|volume| tags::contains_all(&volume.tags, &cleanup_marks)) {
            new.custom_tags.extend(cleanup_marks);
        }
        match observed
            .sent_tokens
            .choose(&new.client_token, record.id.planned_at(), now)
        {
            TokenChoice::Send { token, spent } if spent == 0 || existing.is_none() => {
                new.client_token = token;
                Ok(AwsCall::CreateVolume(Box::new(new)))
            }
            TokenChoice::Wait => Err(RecoveryAction::wait(text![
                "EC2 has rejected the client token for {snapshot}"
            ])),
            _ => Err(RecoveryAction::stop(text![
                "EC2 rejects the client token for {snapshot}, because an earlier attempt requested \
                 a different volume. Undo this recovery, and start another"
            ])),
        }
    }

    /// Returns the planned volumes by source snapshot, or the reason that one cannot be created.
    pub(crate) fn planned_volumes(self) -> Result<BTreeMap<SnapshotId, PlannedVolume>, Text> {
        let mut planned_volumes = BTreeMap::new();
        for (name, restored) in &self.record.intent.etcd {
            for mut planned_volume in self.plan_cluster_volumes(name, restored)? {
                hide_from_kops(&mut planned_volume);
                planned_volumes.insert(planned_volume.new.snapshot.clone(), planned_volume);
            }
        }
        for member in self.record.members() {
            if !planned_volumes.contains_key(member.snapshot) {
                return Err(format!(
                    "{} of {} is gone, or is now ignored",
                    member.snapshot, member.member_ref
                )
                .into());
            }
        }
        Ok(planned_volumes)
    }

    fn plan_cluster_volumes(
        self,
        name: &EtcdCluster,
        restored: &RestoredEtcdCluster,
    ) -> Result<Vec<PlannedVolume>, Text> {
        let Self {
            observed,
            record,
            settings,
            ..
        } = self;
        let planner = RecoveryVolumePlanner {
            id: &record.id,
            etcd_cluster: &observed.etcd_cluster_id(name),
            slot: Slot::at(restored.point),
            volumes: &observed.volumes,
            snapshots: &observed.snapshots,
            encryption: observed.encryption.as_ref(),
            settings: &settings.restore,
            kms_key: None,
        };
        let mut members = Vec::new();
        for (member, intent) in &restored.members {
            members.push(RestoredMember {
                member: member.clone(),
                snapshot: intent.snapshot.clone(),
                stage: intent.stage,
                old: intent.old.clone(),
            });
        }
        let overrides = VolumeOverrides {
            size: restored.size,
            kms_key: restored.key.clone(),
            initialization_rate: record.intent.rate,
            ..VolumeOverrides::default()
        };
        planner
            .planned_volumes(&members, restored.all_members(), &overrides)
            .map_err(|refusal| refusal.message)
    }
}

/// Gives a new volume a temporary `Name` until the cutover. Otherwise kops would mistake it for the
/// lost volume and give it the member's tags too early, while a survivor is still running. With the
/// temporary name, kops creates a harmless blank volume instead.
fn hide_from_kops(planned_volume: &mut PlannedVolume) {
    if let Some(name) = planned_volume.new.tags.get_mut(tags::NAME) {
        *name = format!("recovery of {name}")
            .chars()
            .take(tags::MAX_VALUE_LEN)
            .collect();
    }
}
