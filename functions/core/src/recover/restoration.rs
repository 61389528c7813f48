//! How a recovery turns one recovery point into the volumes of all its members.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use crate::contract::error::Refusal;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::restoration::blueprint::{Blueprint, blueprints};
use crate::model::restoration::encryption::DefaultEncryption;
use crate::model::restoration::overrides::Overrides;
use crate::model::restore_marks::id::RestoreId;
use crate::model::restore_marks::parking::TagChange;
use crate::model::settings::RestoreSettings;
use crate::model::snapshot::Snapshot;
use crate::restore::{self, Allow, Apply, Pins, RestoreRequest, WhichPoint, WhichSnapshots};

/// One etcd cluster that a recovery restores, and what EC2 lists around it.
pub(super) struct Restoration<'a> {
    /// The recovery. Its volumes have this as the id of their restore.
    pub id: &'a RestoreId,
    pub etcd_cluster: &'a EtcdClusterId,
    /// The recovery point.
    pub slot: Slot,
    pub volumes: &'a [Volume],
    pub snapshots: &'a [Snapshot],
    pub encryption: Option<&'a DefaultEncryption>,
    pub settings: &'a RestoreSettings,
}

/// What a recovery would do with an etcd cluster.
pub(super) struct Checked {
    pub members: Vec<RestoredMember>,
    /// The size of the new volumes in GiB, if they must be larger than the old ones.
    pub size: Option<u32>,
    /// What is in the way. Attached volumes are not, because the recovery stops their nodes.
    pub refusals: Vec<Refusal>,
    pub warnings: Vec<Warning>,
    /// The retirement of one old volume, to ask EC2 whether a policy would deny it.
    pub retirement: Option<TagChange>,
}

/// A member that gets a new volume.
pub(super) struct RestoredMember {
    pub member: Member,
    pub snapshot: SnapshotId,
    /// The stage in which it gets that volume, from 1.
    pub stage: usize,
    /// The volumes that it has now.
    pub old: Vec<VolumeId>,
}

impl Restoration<'_> {
    /// Checks a recovery that has not begun. The point is complete, each of its snapshots was read
    /// and has an etcd, and the order of its members is known.
    pub(super) fn check(&self, now: Timestamp) -> Result<Checked, Refusal> {
        // No volume can be of this restore yet, whatever its age says.
        let later = self
            .volumes
            .iter()
            .map(|volume| volume.created)
            .fold(now, Timestamp::max);
        let id = RestoreId::new(
            later
                .checked_add(SignedDuration::from_secs(1))
                .unwrap_or(later),
            0,
        );
        let plan = restore::plan(&self.observed(), &self.request(&id), self.settings, now)?;
        let is_told = |warning: &&Warning| {
            !matches!(
                warning.kind,
                WarningType::RefusalOverridden
                    | WarningType::VolumeReplaced
                    | WarningType::DataReplaced
                    | WarningType::WritesLost
                    | WarningType::SnapshotNotOk
            )
        };
        let member = |one: &restore::MemberPlan| RestoredMember {
            member: one.lineage.member.clone(),
            snapshot: one.new.snapshot.clone(),
            stage: one.stage,
            old: one.old.clone(),
        };
        Ok(Checked {
            members: plan.members.iter().map(member).collect(),
            size: plan.apply.size,
            warnings: plan.warnings.iter().filter(is_told).cloned().collect(),
            retirement: plan
                .would_retire(self.volumes, now)
                .into_iter()
                .next()
                .map(|(_, change)| change),
            refusals: plan.refusals,
        })
    }

    /// The new volumes of a recovery that has chosen these members, whatever has become of it since.
    /// A member whose snapshot is gone gets none, or one from another snapshot of the point.
    pub(super) fn blueprints(
        &self,
        members: &[RestoredMember],
        overrides: &Overrides,
    ) -> Result<Vec<Blueprint>, Refusal> {
        let mut stages: BTreeMap<usize, Vec<Member>> = BTreeMap::new();
        let mut pins = Pins::default();
        for one in members {
            stages
                .entry(one.stage)
                .or_default()
                .push(one.member.clone());
            pins.snapshots
                .insert(one.member.clone(), one.snapshot.clone());
        }
        let mut request = self.request(self.id);
        request.apply = Some(Apply {
            stages: Vec::new(),
            stage: 1,
            pins,
        });
        request.overrides = overrides.clone();
        blueprints(
            &self.observed(),
            &request,
            stages.into_values().collect(),
            self.settings,
        )
    }

    fn observed(&self) -> restore::Observed {
        restore::Observed {
            volumes: self.volumes.to_vec(),
            snapshots: self.snapshots.to_vec(),
            encryption: self.encryption.cloned(),
            ..restore::Observed::default()
        }
    }

    fn request(&self, id: &RestoreId) -> RestoreRequest {
        RestoreRequest {
            id: id.clone(),
            which: WhichSnapshots::Point {
                etcd_cluster: self.etcd_cluster.clone(),
                point: WhichPoint::Slot(self.slot),
                members: None,
            },
            zone: None,
            replace: true,
            cut_over: true,
            empty_others: false,
            apply: None,
            allowed: [Allow::Attached].into(),
            overrides: Overrides::default(),
        }
    }
}
