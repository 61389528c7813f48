//! Checks that each refusal has a known type and a visible cause, and changes nothing.

use etcd_backup_contract::error::RefusalKind;
use proptest::prop_assert;
use scenarios::InvocationError;
use serde_json::Value;

use super::delivery::{RestoreEventKind, RestoreInvocation};
use super::operations::PointPositions;
use super::replay::VolumeStates;
use super::restores::TrackedRestore;
use super::simulation::{MEMBERS, POINTS, RestoreSimulation};
use crate::sequences::ModelCheckResult;

impl RestoreSimulation<'_> {
    pub(super) fn check_refused(
        &self,
        run: &RestoreInvocation,
        error: &InvocationError,
    ) -> ModelCheckResult {
        let restore = &self.restores[run.restore];
        self.tally.add(refusal_name(&error.error_type), 1);
        prop_assert!(
            run.changes.is_empty() || !run.is_exclusive,
            "a refused event ({error}) should change nothing: {:?}",
            run.changes
                .iter()
                .map(|change| &change.volume)
                .collect::<Vec<_>>()
        );
        // Others may have claimed or attached a volume between the start of the run and its first
        // read.
        let is_expected = [&run.start, &run.end]
            .iter()
            .any(|now| self.is_justified(run, restore, &error.error_type, now));
        prop_assert!(
            is_expected || !run.is_exclusive,
            "{:?} should not be refused in this state: {error}",
            run.event_kind
        );
        Ok(())
    }

    fn is_justified(
        &self,
        run: &RestoreInvocation,
        restore: &TrackedRestore,
        refusal_type: &str,
        now: &VolumeStates,
    ) -> bool {
        let is_claimed = || Self::has_other_claimants(restore, now);
        if run.event_kind == RestoreEventKind::Undo {
            return match refusal_type {
                "VolumeAttached" => restore
                    .created
                    .values()
                    .any(|volume| now.attached.contains(volume)),
                "MemberClaimed" => is_claimed(),
                "RestoreInProgress" => self.has_other_pending_restore(restore, now),
                "NothingToUndo" => {
                    let is_saved = |volume: &String| {
                        now.tag(volume, "etcd-backup/restore") == Some(&restore.id)
                    };
                    restore.is_for_inspection || !restore.retired.iter().any(is_saved)
                }
                "NotOurs" => restore
                    .created
                    .values()
                    .any(|volume| !now.tags.contains_key(volume)),
                _ => false,
            };
        }
        match refusal_type {
            // The second stage retires no volumes.
            "MemberClaimed" => {
                is_claimed()
                    && (!restore.replace
                        || matches!(run.event_kind, RestoreEventKind::SecondStage { .. }))
            }
            // The first stage's `allow_attached` does not carry over to the second stage, because
            // the second-stage members are about to join the others.
            "VolumeAttached" if matches!(run.event_kind, RestoreEventKind::SecondStage { .. }) => {
                restore
                    .retired
                    .iter()
                    .any(|volume| now.attached.contains(volume))
                    || Self::has_other_attached_volumes(restore, now)
            }
            "VolumeAttached" => {
                !restore.allow_attached && Self::has_other_attached_volumes(restore, now)
            }
            "RestoreInProgress" => self.has_other_pending_restore(restore, now),
            "QuorumNotUp" => {
                let RestoreEventKind::SecondStage { allow_unattached } = run.event_kind else {
                    return false;
                };
                let mut first = restore.volumes_through_stage(1);
                first.any(|(member, volume)| {
                    !now.claims(volume, member)
                        || !(allow_unattached || run.long_attached.contains(volume))
                })
            }
            "CorruptSnapshot" => self.has_verdict(restore, "corrupt"),
            "PlanChanged" => {
                let may_have_other_stages =
                    self.setup.points[restore.point] == PointPositions::InStages;
                restore.stages.len() > 1
                    || may_have_other_stages
                    || Self::volumes_differ_from_plan(restore, now)
            }
            "PositionUnknown" => !self.has_known_positions(restore),
            "InvalidRequest" => {
                restore.is_unresumable(now) || self.is_invalidated_by_other_restore(restore, now)
            }
            _ => false,
        }
    }

    /// Returns whether any of the restore's members is claimed by a volume that it did not create.
    pub(super) fn has_other_claimants(restore: &TrackedRestore, now: &VolumeStates) -> bool {
        let members = restore.members.iter().chain(&restore.emptied);
        members
            .flat_map(|member| now.claimants(member))
            .any(|volume| !restore.has_created(volume))
    }

    /// Whether the members' volumes differ from those that the plan showed.
    fn volumes_differ_from_plan(restore: &TrackedRestore, now: &VolumeStates) -> bool {
        let shown: Vec<&str> = restore.apply["retire"]
            .as_array()
            .unwrap()
            .iter()
            .filter_map(Value::as_str)
            .collect();
        let members = restore.members.iter().chain(&restore.emptied);
        let mut claimants = members.flat_map(|member| now.claimants(member));
        claimants.any(|volume| !restore.has_created(volume) && !shown.contains(&volume))
            || (restore.created.is_empty()
                && shown.iter().any(|volume| now.member(volume).is_none()))
    }

    fn has_other_attached_volumes(restore: &TrackedRestore, now: &VolumeStates) -> bool {
        now.attached
            .iter()
            .any(|volume| !restore.has_created(volume) && now.member(volume).is_some())
    }

    pub(super) fn has_other_pending_restore(
        &self,
        restore: &TrackedRestore,
        now: &VolumeStates,
    ) -> bool {
        let mut others = self.restores.iter().filter(|other| other.id != restore.id);
        let is_affected = |member: &str| {
            restore
                .members
                .iter()
                .chain(&restore.emptied)
                .any(|name| *name == member)
        };
        others.any(|other| {
            other
                .pending_volumes(now)
                .any(|(member, _)| is_affected(member))
        })
    }

    fn has_verdict(&self, restore: &TrackedRestore, verdict: &str) -> bool {
        let snapshots = &self.snapshots[restore.point];
        let member_snapshots = restore
            .members
            .iter()
            .filter_map(|member| snapshots.get(*member));
        member_snapshots.into_iter().any(|(id, _)| {
            self.changed_verdicts
                .get(id)
                .is_some_and(|actual| *actual == verdict)
        })
    }

    fn has_known_positions(&self, restore: &TrackedRestore) -> bool {
        self.setup.points[restore.point] != PointPositions::Unknown
            && !self.has_verdict(restore, "corrupt")
            && !self.has_verdict(restore, "unsupported")
    }

    /// Returns whether another restore of the same point can make `restore` appear unresumable.
    /// This is a known limitation. Normally an old volume's tags record which restore created its
    /// replacement. A restore that replaced no volume has no such record, so it mistakes another
    /// restore's volume from the same snapshot for its own.
    fn is_invalidated_by_other_restore(
        &self,
        restore: &TrackedRestore,
        now: &VolumeStates,
    ) -> bool {
        let mut others = self
            .restores
            .iter()
            .filter(|other| other.id != restore.id && other.point == restore.point);
        others.any(|other| other.is_unresumable(now) || other.has_restored_lost_member())
    }

    /// Checks that each refusal in a plan has a cause.
    pub(super) async fn check_plan_refusals(
        &self,
        plan: &Value,
        event: &Value,
        emptied: &[&str],
    ) -> ModelCheckResult {
        let now = self.current_state().await;
        let point = POINTS
            .iter()
            .position(|slot| plan["recovery_point"] == *slot)
            .unwrap_or_default();
        let is_requested = |member: &&&str| {
            let named = event["members"].as_array();
            named.is_none_or(|named| named.iter().any(|entry| entry == **member))
        };
        let members: Vec<&'static str> = MEMBERS.iter().filter(is_requested).copied().collect();
        let all: Vec<&str> = members.iter().chain(emptied).copied().collect();
        for refusal in plan["refusals"].as_array().into_iter().flatten() {
            let refusal_type = refusal["type"].as_str().unwrap();
            self.tally.add(refusal_name(refusal_type), 1);
            let claimants = || all.iter().flat_map(|member| now.claimants(member));
            let is_expected = match refusal_type {
                "MemberClaimed" => event["replace"] == false && claimants().next().is_some(),
                "VolumeAttached" => claimants().any(|volume| now.attached.contains(volume)),
                "RestoreInProgress" => self
                    .restores
                    .iter()
                    .any(|restore| restore.pending_volumes(&now).next().is_some()),
                "CorruptSnapshot" | "PositionUnknown" => {
                    let snapshots = members
                        .iter()
                        .filter_map(|member| self.snapshots[point].get(*member));
                    let mut verdicts =
                        snapshots.filter_map(|(id, _)| self.changed_verdicts.get(id));
                    verdicts.next().is_some() || self.setup.points[point] == PointPositions::Unknown
                }
                _ => false,
            };
            prop_assert!(
                is_expected,
                "the plan for {event} should not have this refusal: {refusal}"
            );
        }
        Ok(())
    }
}

/// Returns the refusal's name for the coverage counts. Also checks invariant 7: every error type is
/// defined in `contract`.
fn refusal_name(error_type: &str) -> &'static str {
    let known: Result<RefusalKind, _> = serde_json::from_value(error_type.into());
    known
        .unwrap_or_else(|_| panic!("{error_type} should be a `RefusalKind`"))
        .name()
}
