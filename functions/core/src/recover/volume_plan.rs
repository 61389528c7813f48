//! Plans the member volumes that a recovery creates from one recovery point.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use etcd_backup_contract::warning::WarningType;
use jiff::Timestamp;

use crate::model::ec2::ids::{EtcdClusterId, Member, MemberRef, SnapshotId, VolumeId};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::snapshot_listing::SnapshotListing;
use crate::model::inventory::unmigrated;
use crate::model::kops::generation::KopsGeneration;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::RebuildIntent;
use crate::model::restore_tags::id::RestoreId;
use crate::model::restore_tags::retirement::{self, TagChange, placeholder_volume_id};
use crate::model::settings::RestoreSettings;
use crate::model::snapshot::ManagedSnapshot;
use crate::model::volume_plan::changed_members::ChangedMembers;
use crate::model::volume_plan::current_settings::{CurrentVolume, add_current_key};
use crate::model::volume_plan::encryption::EbsDefaultEncryption;
use crate::model::volume_plan::member_plan::{
    MemberRestorePlan, MemberRestorePlans, RetireOnlyPlan,
};
use crate::model::volume_plan::old_volumes::OldVolumes;
use crate::model::volume_plan::overrides::VolumeOverrides;
use crate::model::volume_plan::planned_volume::{PlannedVolume, VolumePurpose, VolumeTemplate};
use crate::model::volume_plan::point::{RecoveryPoints, previous_or_best_snapshot};
use crate::model::volume_plan::size::size_increase_if_full;
use crate::model::volume_plan::source::RestoreSources;
use crate::model::volume_plan::stages::Stages;
use crate::model::volume_plan::volume_settings::merge_higher_settings;
use crate::model::volume_plan::{blockers, membership, warnings};

/// Plans one etcd cluster's new volumes from the current EC2 listing.
pub(super) struct RecoveryVolumePlanner<'a> {
    /// The recovery ID, which its volumes carry as their restore ID.
    pub id: &'a RestoreId,
    pub etcd_cluster: &'a EtcdClusterId,
    /// The recovery point.
    pub slot: Slot,
    pub volumes: &'a [Volume],
    pub snapshots: &'a SnapshotListing,
    pub encryption: Option<&'a EbsDefaultEncryption>,
    pub settings: &'a RestoreSettings,
    /// The operator's `kms_key`. A recovery that has started has the key in its record instead.
    pub kms_key: Option<&'a str>,
}

/// The volume plan for one etcd cluster, with the results of its checks.
pub(super) struct CheckedVolumePlan {
    pub members: Vec<RestoredMember>,
    /// The size of the new volumes in GiB, if they must be larger than the old ones.
    pub size: Option<u32>,
    /// The KMS key of the new volumes, if it is not the snapshots'.
    pub key: Option<String>,
    /// Blockers. Attached volumes are not included, because the recovery stops their nodes.
    pub refusals: Vec<Refusal>,
    pub warnings: Vec<Warning>,
    /// The tag changes that retire the old volumes, for EC2 dry runs.
    pub retirements: Vec<TagChange>,
}

/// A member that gets a new volume.
pub(super) struct RestoredMember {
    pub member: Member,
    pub snapshot: SnapshotId,
    /// The stage in which the member gets its new volume, starting at 1.
    pub stage: usize,
    /// The member's current volumes.
    pub old: Vec<VolumeId>,
}

/// The members' roles in a survivor rebuild, where only some get new volumes.
pub(super) struct RebuildLayout<'a> {
    /// The members that get new volumes, by stage.
    pub stages: &'a Stages,
    pub rebuild: &'a RebuildIntent,
}

impl RecoveryVolumePlanner<'_> {
    /// Plans and checks a recovery that has not started. The point must be
    /// [usable](RecoveryPoint::is_valid) and have a known startup order. Each snapshot must have
    /// been read, contain etcd data and not be archived.
    pub(super) fn check(&self, now: Timestamp) -> Result<CheckedVolumePlan, Refusal> {
        let points = RecoveryPoints::new(self.etcd_cluster, self.snapshots);
        let point = points.at(self.slot)?;
        let selected: Vec<&ManagedSnapshot> = point.selected_snapshots().into_values().collect();
        let mut sources = self.in_current_zones(points.sources(point, &selected));

        let mut warnings = self.migration_warnings();
        warnings.extend(sources.align_member_lists());
        let stages = startup_stages(point, &sources);
        let unknown = membership::unknown_members(self.volumes, self.id, &sources);
        if let Some(changed) = ChangedMembers::find(self.volumes, self.id, &sources) {
            warnings.push(changed.warning());
        }
        let mut checked = self.check_members(&sources, &stages, unknown, now)?.0;
        checked.warnings.splice(0..0, warnings);
        let refusals = &mut checked.refusals;
        refusals.extend(membership::rollback_refusal(self.volumes, &sources));
        refusals.extend(membership::live_volume_refusals(self.volumes, &sources));
        Ok(checked)
    }

    /// Plans and checks the members that join survivors under the [rebuild
    /// conditions](crate::model::survivor_rebuild).
    pub(super) fn check_rebuild(
        &self,
        RebuildLayout { stages, rebuild }: &RebuildLayout<'_>,
        now: Timestamp,
    ) -> Result<CheckedVolumePlan, Refusal> {
        let points = RecoveryPoints::new(self.etcd_cluster, self.snapshots);
        let point = points.at(self.slot)?;
        let restored = stages.0.concat();
        let mut selected: Vec<&ManagedSnapshot> =
            point.selected_snapshots().into_values().collect();
        selected.retain(|snapshot| restored.contains(&snapshot.member_ref.member));
        let mut sources = self.in_current_zones(points.sources(point, &selected));
        // A survivor rebuild keeps etcd's current membership, so the new volumes' tags must list
        // the current members, not those of the recovery point.
        sources.expected = sources.member_list(self.volumes).members;
        sources.align_member_lists();

        let unknown = membership::unknown_members(self.volumes, self.id, &sources);
        let to_empty = &rebuild.excluded | &unknown;
        let (mut checked, mut emptied) = self.check_members(&sources, stages, to_empty, now)?;
        // Record only the excluded members' volumes. The other volumes here are leftovers, which an
        // undo finds by their restore tags.
        emptied.retain(|plan| rebuild.excluded.contains(&plan.member_ref.member));
        // An undo needs the excluded members' old volumes too, but the record stores old volumes
        // only under restored members. List them under the first restored member.
        if let Some(first) = checked.members.first_mut() {
            first
                .old
                .extend(emptied.into_iter().flat_map(|plan| plan.old));
        }
        Ok(checked)
    }

    /// Checks the members that get new volumes and those that only lose their old ones. Also
    /// returns the plans for the second group.
    fn check_members(
        &self,
        sources: &RestoreSources<'_>,
        stages: &Stages,
        to_empty: BTreeSet<Member>,
        now: Timestamp,
    ) -> Result<(CheckedVolumePlan, Vec<RetireOnlyPlan>), Refusal> {
        let mut warnings =
            Vec::from_iter(membership::omitted_members_warning(self.volumes, sources));
        let current = sources.current_volumes(self.volumes);
        let mut overrides =
            VolumeOverrides::default().with_key_field(self.kms_key.map(str::to_owned));
        // A key on which the members differ gets a warning from `encryption_changes`.
        add_current_key(&mut overrides, &current, self.encryption);
        if let Some(enlargement) = size_increase_if_full(sources, self.volumes) {
            overrides.size = Some(enlargement.size_gib);
            warnings.push(enlargement.warning);
        }

        let template = self.template(stages, &overrides, now);
        let mut refusals = Vec::new();
        let mut plans = MemberRestorePlans {
            restored: self.plan_restored_members(sources, &template, &mut refusals)?,
            retire_only: self.plan_emptied_members(sources, to_empty, now, &mut refusals),
        };
        warnings.extend(self.keep_current_settings(&mut plans.restored, &current));
        warnings.extend(self.cutover_warnings(&plans, sources, now));

        let checked = CheckedVolumePlan {
            members: plans
                .restored
                .iter()
                .map(RestoredMember::from_plan)
                .collect(),
            size: overrides.size,
            key: overrides.kms_key.clone(),
            refusals,
            warnings,
            retirements: plans
                .volumes_to_retire()
                .filter_map(|old| self.preflight_retirement(old, now))
                .collect(),
        };
        Ok((checked, plans.retire_only))
    }

    /// Plans the new volumes for the recorded members, at any stage of the recovery. If a member's
    /// recorded snapshot is gone, another snapshot of that member in the recovery point is used. If
    /// there is none, no volume is planned for the member. The volume tags list `all_members`.
    pub(super) fn planned_volumes(
        &self,
        members: &[RestoredMember],
        all_members: BTreeSet<Member>,
        overrides: &VolumeOverrides,
    ) -> Result<Vec<PlannedVolume>, Refusal> {
        let points = RecoveryPoints::new(self.etcd_cluster, self.snapshots);
        let point = points.at(self.slot)?;
        let mut selected = Vec::new();
        for (name, best) in point.selected_snapshots() {
            if let Some(recorded) = members.iter().find(|member| member.member == *name) {
                selected.push(previous_or_best_snapshot(
                    point,
                    Some(&recorded.snapshot),
                    best,
                ));
            }
        }
        let mut sources = self.in_current_zones(points.sources(point, &selected));
        sources.expected = all_members;
        // `check` has already reported these warnings.
        sources.align_member_lists();

        let stages = recorded_stages(members);
        let template = self.template(&stages, overrides, self.id.planned_at());
        let current = sources.current_volumes(self.volumes);

        let mut planned_volumes = Vec::new();
        for source in &sources.members {
            let mut planned = template.plan_volume(source)?;
            // If the new volume already exists, take the settings from it instead of from the old
            // volume. The old volume may have changed since the first `CreateVolume` call, and EC2
            // rejects a repeated call with different settings.
            let mut volumes = self.volumes.iter();
            let created =
                volumes.find(|volume| volume.awaits_cutover(&planned.member_ref, self.id));
            let created = created.map(Volume::to_recorded);
            if let Some(volume) = created.as_ref().or(find_current(&current, source.member())) {
                merge_higher_settings(&mut planned.new.settings, volume);
            }
            planned_volumes.push(planned);
        }
        Ok(planned_volumes)
    }

    /// Keeps volume settings that were raised since the backup, because `recover` has no flags to
    /// set them. Returns warnings about the kept settings.
    fn keep_current_settings(
        &self,
        plans: &mut [MemberRestorePlan],
        current: &[CurrentVolume<'_>],
    ) -> Vec<Warning> {
        let mut changed = Vec::new();
        for plan in plans {
            let Some(current) = find_current(current, &plan.member_ref.member) else {
                continue;
            };
            let before = plan.new.settings.clone();
            merge_higher_settings(&mut plan.new.settings, current);
            if plan.new.settings != before {
                changed.push(&*plan);
            }
        }
        warnings::kept_settings_warnings(self.etcd_cluster, &changed)
    }

    /// Moves each new volume to the zone where its member's node runs now.
    fn in_current_zones<'s>(&self, mut sources: RestoreSources<'s>) -> RestoreSources<'s> {
        let zones = &sources.last_backups;
        for source in &mut sources.members {
            let member_ref = MemberRef {
                etcd_cluster: self.etcd_cluster.clone(),
                member: source.member().clone(),
            };
            if let Some(zone) = zones.target_zone(&member_ref, self.volumes, self.id) {
                source.zone = zone.clone();
            }
        }
        sources
    }

    fn template<'t>(
        &'t self,
        stages: &'t Stages,
        overrides: &'t VolumeOverrides,
        now: Timestamp,
    ) -> VolumeTemplate<'t> {
        VolumeTemplate {
            id: self.id,
            etcd_cluster: self.etcd_cluster,
            purpose: VolumePurpose::Cutover,
            stages,
            overrides,
            settings: self.settings,
            default_encryption: self.encryption,
            generation: KopsGeneration::detect(
                self.volumes,
                self.snapshots,
                &self.etcd_cluster.cluster,
            ),
            now,
        }
    }

    /// Warns about recovery points from version 0.1, which are ignored until migrated.
    fn migration_warnings(&self) -> Vec<Warning> {
        let untrusted = &self.snapshots.classified().untrusted;
        unmigrated::migration_warnings(untrusted, |etcd_cluster| etcd_cluster == self.etcd_cluster)
    }

    /// Plans the members restored from the point, and appends any blockers to `refusals`.
    fn plan_restored_members(
        &self,
        sources: &RestoreSources<'_>,
        template: &VolumeTemplate<'_>,
        refusals: &mut Vec<Refusal>,
    ) -> Result<Vec<MemberRestorePlan>, Refusal> {
        let mut plans = Vec::new();
        for source in &sources.members {
            let planned_volume = template.plan_volume(source)?;
            let old = OldVolumes::before_restore(self.volumes, self.id, &planned_volume.member_ref);
            refusals.extend(self.takeover_blockers(&planned_volume.member_ref, &old));
            for volume in &old.to_retire {
                refusals.extend(blockers::check_can_retire(
                    volume,
                    self.id,
                    None,
                    template.now,
                ));
            }
            refusals.extend(blockers::check_tag_limit(&planned_volume, template));
            plans.push(MemberRestorePlan::new(
                planned_volume,
                &old,
                source,
                sources,
                self.volumes,
            ));
        }
        Ok(plans)
    }

    /// Plans the members that only lose their volumes, and appends any blockers to `refusals`.
    fn plan_emptied_members(
        &self,
        sources: &RestoreSources<'_>,
        members: BTreeSet<Member>,
        now: Timestamp,
        refusals: &mut Vec<Refusal>,
    ) -> Vec<RetireOnlyPlan> {
        let mut plans = Vec::new();
        for member in members {
            let member_ref = sources.member_ref(&member);
            let old = OldVolumes::before_restore(self.volumes, self.id, &member_ref);
            refusals.extend(self.takeover_blockers(&member_ref, &old));
            for volume in &old.to_retire {
                refusals.extend(blockers::check_can_retire_unrestored(
                    volume, self.id, None, now,
                ));
            }
            plans.push(RetireOnlyPlan::new(member_ref, &old, sources));
        }
        plans
    }

    /// Returns refusals if another restore is working on this member, or the IAM role may not
    /// modify one of its volumes.
    fn takeover_blockers(&self, member_ref: &MemberRef, old: &OldVolumes<'_>) -> Vec<Refusal> {
        let mut refusals = blockers::concurrent_restore_refusals(
            member_ref,
            self.id,
            self.volumes,
            self.snapshots,
        );
        for volume in &old.to_retire {
            refusals.extend(blockers::check_cluster_tag(volume, member_ref));
        }
        refusals
    }

    /// Returns the warnings to show before the cutover.
    fn cutover_warnings(
        &self,
        plans: &MemberRestorePlans,
        sources: &RestoreSources<'_>,
        now: Timestamp,
    ) -> Vec<Warning> {
        let MemberRestorePlans {
            restored,
            retire_only,
        } = plans;
        let mut all = warnings::custom_tag_warnings(self.etcd_cluster, restored);
        for change in warnings::encryption_changes(restored, sources) {
            let message = text![
                "for ",
                etcd_clusters([&self.etcd_cluster.name]),
                ": ",
                change
            ];
            all.push(
                self.etcd_cluster
                    .warning(WarningType::EncryptionChanges, message),
            );
        }
        all.extend(warnings::volume_difference_warnings(sources, self.volumes));
        let forecast = warnings::predict_discovery(self.volumes, restored, retire_only, now);
        all.extend(warnings::discovery_warning(self.etcd_cluster, &forecast));
        all
    }

    /// Builds one entry of [`CheckedVolumePlan::retirements`]. The tags to remove are also listed
    /// as writes, so that the dry run checks that an undo would be allowed to write them back.
    fn preflight_retirement(&self, old: &VolumeId, now: Timestamp) -> Option<TagChange> {
        let volume = self.volumes.iter().find(|volume| volume.id == *old)?;
        let mut change =
            retirement::retire(volume, Some(self.id), placeholder_volume_id().as_ref(), now)
                .ok()?;
        change.write.extend(change.remove.clone());
        Some(change)
    }
}

impl RestoredMember {
    fn from_plan(plan: &MemberRestorePlan) -> Self {
        Self {
            member: plan.member_ref.member.clone(),
            snapshot: plan.new.snapshot.clone(),
            stage: plan.stage,
            old: plan.old.clone(),
        }
    }
}

fn find_current<'c>(
    current: &'c [CurrentVolume<'_>],
    member: &Member,
) -> Option<&'c RecordedVolume> {
    let found = current.iter().find(|it| it.source.member() == member)?;
    Some(&found.volume)
}

/// Returns the startup stages of the point's members. A recovery only selects points whose stages
/// are known.
fn startup_stages(point: &RecoveryPoint, sources: &RestoreSources<'_>) -> Stages {
    match point.assess_startup().order() {
        Some(order) => Stages(order.stages.clone()),
        None => Stages::single_stage(sources),
    }
}

/// Groups the members by their recorded stage.
fn recorded_stages(members: &[RestoredMember]) -> Stages {
    let mut by_stage: BTreeMap<usize, Vec<Member>> = BTreeMap::new();
    for member in members {
        by_stage
            .entry(member.stage)
            .or_default()
            .push(member.member.clone());
    }
    Stages(by_stage.into_values().collect())
}
