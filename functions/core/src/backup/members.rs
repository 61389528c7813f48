//! Decides what a run does with each member of an etcd cluster.

use std::collections::BTreeSet;

use jiff::Timestamp;

use super::discovery::{FoundEtcdCluster, FoundMember};
use super::plan::{MemberPlan, NewSnapshot, Step, Taken};
use super::problem::MemberProblem;
use super::request::{Request, Trigger};
use super::slot_snapshots::SlotSnapshots;
use super::snapshot_tags::snapshot_tags;
use crate::contract::advice::Text;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Lineage, Member, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::ec2::{printable, tags};
use crate::model::point::ailment::{Ailment, ailment};
use crate::model::point::lost::{Lost, has_data, with_data};
use crate::model::point::recovery_point::{PointState, RecoveryPoint, SHRUNK_FOR};
use crate::model::recovery::record::Record;
use crate::model::recovery::unfinished::Unfinished;
use crate::model::restores::under_way::UnderWay;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::provenance::{asked_until, fits};
use crate::text;

/// What the plan of one etcd cluster depends on.
pub(super) struct Context<'a> {
    pub(super) etcd_cluster: &'a EtcdClusterId,
    pub(super) slot: Slot,
    pub(super) request: &'a Request,
    pub(super) settings: &'a BackupSettings,
    pub(super) now: Timestamp,
    /// Those of all etcd clusters.
    pub(super) volumes: &'a [Volume],
    /// The records of all recoveries.
    pub(super) records: &'a [Record],
    /// Newest first.
    pub(super) points: &'a [RecoveryPoint],
    pub(super) restores: &'a [UnderWay],
    pub(super) recovery: Option<&'a Unfinished>,
    /// The points that stay because of a recovery.
    pub(super) recovered: BTreeSet<Slot>,
    pub(super) locked: &'a BTreeSet<SnapshotId>,
    /// Whether the locked snapshots could not be listed.
    pub(super) locks_unknown: bool,
    /// Whether somebody may have changed its snapshots' tags.
    pub(super) touched: bool,
}

impl Context<'_> {
    pub(super) fn member(
        &self,
        found: FoundMember<'_>,
        has: SlotSnapshots<'_>,
        warnings: &mut Vec<Warning>,
    ) -> MemberPlan {
        let mut planned = MemberPlan {
            member: found.member.clone(),
            zone: found.volume.map(|volume| volume.zone.clone()),
            volume: found.volume.map(|volume| volume.id.clone()),
            step: Step::Nothing,
            known: found
                .member
                .as_ref()
                .is_some_and(|member| self.is_known(member)),
            ailment: self.ailment(&found),
            problem: self.being_restored(&found).or(found.problem),
        };
        if let (Some(member), Some(stalled @ Ailment::Stalled { .. })) =
            (&planned.member, &planned.ailment)
        {
            let lineage = Lineage {
                etcd_cluster: self.etcd_cluster.clone(),
                member: member.clone(),
            };
            let message =
                format!("{lineage}: {stalled}. `etcd-backup status --verbose` says what to do");
            warnings.push(lineage.warning(WarningType::MemberStalled, message));
        }
        let (Some(member), Some(volume), true) = (found.member, found.volume, found.take_snapshot)
        else {
            return planned;
        };
        let lineage = Lineage {
            etcd_cluster: self.etcd_cluster.clone(),
            member,
        };
        if let Some(taken) = has.of_member(&lineage.member, volume) {
            if self.request.keep && taken.request != self.request.id {
                let message = format!(
                    "snapshot {} of this slot already existed and is not pinned. To pin it, add \
                     the tag `{}`",
                    taken.id,
                    tags::KEEP
                );
                warnings.push(lineage.warning(WarningType::SnapshotNotPinned, message));
            }
            planned.step = Step::Existing(Taken {
                snapshot: taken.id.clone(),
                state: taken.state,
                started: taken.started,
            });
            return planned;
        }
        let by_hand = self.request.trigger == Trigger::Manual;
        let until = asked_until(self.slot, by_hand);
        if !fits(self.slot, by_hand, self.now) || self.now > until {
            planned.problem = Some(MemberProblem::OtherTime);
            return planned;
        }
        let etcd_value = volume
            .tags
            .get(&self.etcd_cluster.etcd_key())
            .map_or("", String::as_str);
        match snapshot_tags(
            volume,
            (self.etcd_cluster, etcd_value),
            self.slot,
            (self.request, self.settings),
        ) {
            Ok(new) => {
                for (labels, what) in [
                    (new.left_out, "not copied to the snapshot"),
                    (new.lost, "not copied back by a restore"),
                ] {
                    if !labels.is_empty() {
                        let labels = printable::list(&labels);
                        let message = format!(
                            "{lineage}: there are too many tags. These custom tags are {what}: \
                             {labels}"
                        );
                        warnings.push(lineage.warning(WarningType::LabelsLeftOut, message));
                    }
                }
                planned.step = Step::Create(Box::new(NewSnapshot {
                    volume: volume.id.clone(),
                    slot: self.slot,
                    until,
                    description: self.request.description(&lineage.etcd_cluster, &new.tags),
                    lineage,
                    tags: new.tags,
                    labels: new.labels,
                }));
            }
            Err(too_many) => planned.problem = Some(too_many),
        }
        planned
    }

    /// A restore may be making the volume that a member lacks.
    fn being_restored(&self, found: &FoundMember<'_>) -> Option<MemberProblem> {
        let member = found
            .member
            .as_ref()
            .filter(|_| found.problem == Some(MemberProblem::NoVolume))?;
        let waits = |restore: &&UnderWay| restore.waiting.contains_key(member);
        let restore = self.restores.iter().find(waits)?;
        let (volume, _) = restore.waiting.get(member)?;
        Some(MemberProblem::BeingRestored {
            volume: volume.clone(),
            restore: restore.id.clone(),
        })
    }

    /// Whether the newest point that counts has this member. If not, only a volume's tag names it.
    fn is_known(&self, member: &Member) -> bool {
        self.newest(RecoveryPoint::counts)
            .is_some_and(|point| point.expected().contains(member))
    }

    /// If the etcd cluster became smaller: the members of the newest complete point that no
    /// volume's tag lists.
    pub(super) fn shrunk<'f>(&self, found: &FoundEtcdCluster<'_>) -> Vec<FoundMember<'f>> {
        let Some(point) = self.newest(is_whole) else {
            return Vec::new();
        };
        let (before, now) = (
            point.expected(),
            found
                .members
                .iter()
                .filter_map(|member| member.member.as_ref()),
        );
        let now: BTreeSet<&Member> = now.collect();
        if self.request.accept_members
            || now.len() >= before.len()
            || self.slot.since(point.slot) >= SHRUNK_FOR
        {
            return Vec::new();
        }
        let gone = before.difference(&now).map(|member| FoundMember {
            member: Some((*member).clone()),
            volume: None,
            take_snapshot: false,
            problem: Some(MemberProblem::MembersShrunk),
        });
        gone.collect()
    }

    /// The members that have lost their data. While a restore is making volumes, only that restore
    /// matters.
    pub(super) fn lost(&self, found: &[FoundMember<'_>]) -> Option<Lost> {
        let before = with_data(self.points)
            .map(RecoveryPoint::chosen)
            .unwrap_or_default();
        let has_data = |member: &Member| {
            let mut volumes = found
                .iter()
                .filter(|one| one.member.as_ref() == Some(member))
                .filter_map(|one| one.volume);
            volumes.any(|volume| has_data(volume, before.get(member).copied()))
        };
        let members = found.iter().filter_map(|one| one.member.as_ref());
        if self.is_being_restored() {
            return None;
        }
        Some(Lost::among(members, has_data)?.with_leftovers(self.volumes, self.etcd_cluster))
    }

    pub(super) fn is_being_restored(&self) -> bool {
        !self.restores.is_empty() || self.recovery.is_some()
    }

    /// Whether the member's volume was made from one of its own snapshots, or a recovery or its
    /// undo gave it this volume.
    fn is_restored(&self, member: &Member, volume: &Volume) -> bool {
        let mut own = self
            .points
            .iter()
            .flat_map(|point| &point.snapshots)
            .filter(|one| one.lineage.member == *member);
        own.any(|one| volume.snapshot.as_ref() == Some(&one.id))
            || self
                .records
                .iter()
                .any(|record| record.has_given_back(&volume.id))
    }

    /// What the recovery points show to be wrong with a member's present volume.
    fn ailment(&self, found: &FoundMember<'_>) -> Option<Ailment> {
        ailment(self.points, found.member.as_ref()?, &found.volume?.id)
    }

    /// A warning if the member has another volume than in the newest point that counts, or one
    /// without its data.
    pub(super) fn replaced_volume(
        &self,
        found: &FoundMember<'_>,
        lost: Option<&Lost>,
    ) -> Option<Warning> {
        let (member, volume) = (found.member.as_ref()?, found.volume?);
        let lost = lost.filter(|lost| lost.members.contains(member));
        if lost.is_none() && self.is_restored(member, volume) {
            return None;
        }
        let point = if lost.is_some() {
            with_data(self.points)
        } else {
            self.newest(RecoveryPoint::counts)
        }?;
        let before = &point.chosen().get(member)?.volume.id;
        (*before != volume.id).then(|| {
            let lineage = Lineage {
                etcd_cluster: self.etcd_cluster.clone(),
                member: member.clone(),
            };
            let advice = lost.map(|lost| {
                text![
                    "If its data is lost, ",
                    lost.advice(Some(&self.etcd_cluster.cluster))
                ]
            });
            let message = format!(
                "{lineage}: volume {before} was replaced by {}. kops makes a blank volume when it \
                 finds none, so check that the new one has etcd's data. The recovery point {} is \
                 kept for 30 days",
                volume.id, point.slot
            );
            lineage.warning(WarningType::VolumeReplaced, Text::from(message).and(advice))
        })
    }
}

/// Whether a point is complete and has no flaw. Its verdict does not matter.
fn is_whole(point: &RecoveryPoint) -> bool {
    point.state() == PointState::Complete && point.flaw().is_none()
}
