//! Invariants that every change made by an invocation must satisfy.

use std::collections::BTreeSet;

use proptest::{prop_assert, prop_assert_eq};

use super::delivery::{RestoreEventKind, RestoreInvocation};
use super::replay::{ReplayedChange, VolumeStates};
use super::restores::TrackedRestore;
use super::simulation::{MEMBERS, RestoreSimulation};
use crate::sequences::ModelCheckResult;

impl RestoreSimulation<'_> {
    pub(super) fn check_changes(&self, run: &RestoreInvocation) -> ModelCheckResult {
        for call in &run.calls {
            let deletes = call.action.starts_with("Delete") && call.action != "DeleteTags";
            prop_assert!(
                !deletes,
                "a restore should delete no resources, but called {} with {:?}",
                call.action,
                call.params
            );
        }
        for volume in &self.unrelated_volumes {
            prop_assert_eq!(
                &run.end.tags[volume],
                &self.initial_tags[volume],
                "{} belongs to another etcd cluster and should be unchanged",
                volume
            );
        }
        for change in &run.changes {
            self.check_change(run, change)?;
        }
        for member in MEMBERS {
            let claimants = run.end.claimants(member);
            let created: Vec<&&str> = claimants
                .iter()
                .filter(|volume| self.find_creator(volume).is_some())
                .collect();
            prop_assert!(
                created.len() <= 1,
                "at most one new volume should claim member {member}: {created:?}"
            );
        }
        Ok(())
    }

    fn check_change(&self, run: &RestoreInvocation, change: &ReplayedChange) -> ModelCheckResult {
        let ReplayedChange {
            action,
            volume,
            before,
            after,
            ..
        } = change;
        if action == "CreateVolume" {
            // A retried call creates no volume. EC2 returns the first call's volume, which may have
            // member tags by now.
            let is_repeated = before.tags.contains_key(volume);
            prop_assert!(
                is_repeated || after.member(volume).is_none(),
                "{volume} should be created without member tags"
            );
            return Ok(());
        }
        match (before.member(volume), after.member(volume)) {
            (None, Some(member)) => self.check_claim_added(run, change, member),
            (Some(member), None) => self.check_claim_removed(run, change, member),
            (before, after) => {
                prop_assert_eq!(before, after, "{} should keep its member", volume);
                Ok(())
            }
        }
    }

    /// Checks a change that assigns a volume to a member.
    fn check_claim_added(
        &self,
        run: &RestoreInvocation,
        change: &ReplayedChange,
        member: &str,
    ) -> ModelCheckResult {
        let volume = change.volume.as_str();
        // With concurrent invocations, the call log does not show which of them made a read.
        let observed = if run.is_exclusive {
            &change.observed
        } else {
            &change.before
        };
        let restore = &self.restores[run.restore];
        if run.event_kind == RestoreEventKind::Undo {
            return Self::check_old_volume_reinstated(restore, observed, volume, member);
        }
        let creator = self.find_creator(volume);
        prop_assert!(
            creator.is_some_and(|creator| !run.is_exclusive || creator.id == restore.id),
            "an apply should not tag {volume}, which it did not create"
        );
        let creator = creator.unwrap_or(restore);
        let others: Vec<&str> = observed
            .claimants(member)
            .into_iter()
            .filter(|other| *other != volume)
            .collect();
        prop_assert!(
            others.is_empty(),
            "{volume} should not claim member {member} while {others:?} do"
        );
        let is_usable = !observed.attached.contains(volume) && !observed.unusable.contains(volume);
        prop_assert!(
            is_usable,
            "{volume} should be `available` when it is tagged for member {member}"
        );
        prop_assert!(
            !creator.is_for_inspection,
            "inspection volume {volume} should not be tagged for member {member}"
        );
        if creator.covers_all_members() {
            self.check_old_volumes_retired(creator, observed)?;
        }
        if creator.member_stage(member) > 1 {
            Self::check_quorum(run, creator, member)?;
        }
        Ok(())
    }

    /// Checks that no old volume is still discoverable when the first new one becomes discoverable.
    fn check_old_volumes_retired(
        &self,
        restore: &TrackedRestore,
        observed: &VolumeStates,
    ) -> ModelCheckResult {
        for member in MEMBERS {
            for other in observed
                .claimants(member)
                .into_iter()
                .filter(|other| !restore.has_created(other))
            {
                let is_blank =
                    restore.emptied.contains(&member) && self.foreign.contains_key(other);
                prop_assert!(
                    is_blank,
                    "{other} of member {member} should be retired before restore {} tags a volume",
                    restore.id
                );
            }
        }
        Ok(())
    }

    fn check_quorum(
        run: &RestoreInvocation,
        restore: &TrackedRestore,
        member: &str,
    ) -> ModelCheckResult {
        let RestoreEventKind::SecondStage { allow_unattached } = run.event_kind else {
            let message =
                format!("second-stage member {member} should not be tagged in the first stage");
            return Err(proptest::prelude::TestCaseError::fail(message));
        };
        for (first, volume) in restore.volumes_through_stage(1) {
            prop_assert!(
                run.start.claims(volume, first),
                "{volume} should claim member {first} before the second stage"
            );
            let is_up = allow_unattached || run.long_attached.contains(volume);
            prop_assert!(
                is_up,
                "{volume} of member {first} should be attached for a minute before the second stage"
            );
        }
        Ok(())
    }

    fn check_old_volume_reinstated(
        restore: &TrackedRestore,
        observed: &VolumeStates,
        volume: &str,
        member: &str,
    ) -> ModelCheckResult {
        let replaced_by = |volume: &str| observed.tag(volume, "etcd-backup/replaced-by");
        prop_assert!(
            restore.retired.contains(volume),
            "an undo should not reinstate {volume}, which its restore did not retire"
        );
        for other in MEMBERS.iter().flat_map(|member| observed.claimants(member)) {
            prop_assert!(
                !restore.has_created(other),
                "{other} should be retired before {volume} is reinstated"
            );
        }
        for other in observed
            .claimants(member)
            .into_iter()
            .filter(|other| *other != volume)
        {
            let retired_together =
                replaced_by(other).is_some() && replaced_by(other) == replaced_by(volume);
            prop_assert!(
                retired_together,
                "{volume} should not be reinstated while {other} claims the same member"
            );
        }
        Ok(())
    }

    /// Checks a change that removes a member's tags from a volume.
    fn check_claim_removed(
        &self,
        run: &RestoreInvocation,
        change: &ReplayedChange,
        member: &str,
    ) -> ModelCheckResult {
        let ReplayedChange {
            volume,
            observed,
            before,
            ..
        } = change;
        let restore = &self.restores[run.restore];
        if run.event_kind == RestoreEventKind::Undo {
            prop_assert!(
                restore.has_created(volume),
                "an undo should not retire {volume}, which its restore did not create"
            );
            prop_assert!(
                !observed.attached.contains(volume),
                "an undo should not retire {volume}, which is attached"
            );
            return Ok(());
        }
        let is_own = self.restores.iter().any(|candidate| {
            candidate.has_created(volume) && (candidate.id == restore.id || !run.is_exclusive)
        });
        if is_own {
            let was_live = run.start.claims(volume, member)
                && run.start.tag(volume, "etcd-backup/restore").is_none();
            let is_allowed =
                !was_live || !run.is_exclusive || Self::has_other_claimants(restore, observed);
            prop_assert!(
                is_allowed,
                "an apply should not retire {volume}, which was already live for member {member}"
            );
            return Ok(());
        }
        // With concurrent restores, either one may have retired the volume.
        let retired_by = before.tag(volume, "etcd-backup/restore");
        let retired_by = self.restores.iter().find(|candidate| {
            retired_by == Some(&candidate.id) && (candidate.id == restore.id || !run.is_exclusive)
        });
        let is_allowed =
            retired_by.map(|retired_by| retired_by.replace || !retired_by.retired.is_empty());
        prop_assert!(
            is_allowed.is_some(),
            "{volume} should record what replaced it before losing the tags of member {member}"
        );
        prop_assert!(
            is_allowed == Some(true),
            "{volume} should not be retired without `replace`"
        );
        prop_assert!(
            run.stage() == 1,
            "the second stage should not retire {volume}"
        );
        let is_allowed = !observed.attached.contains(volume) || restore.allow_attached;
        prop_assert!(
            is_allowed || !run.is_exclusive,
            "attached {volume} of member {member} should not be retired without `allow_attached`"
        );
        let created: BTreeSet<&str> = restore.created.keys().map(String::as_str).collect();
        for member in restore.members.iter().filter(|_| run.is_exclusive) {
            let usable = restore
                .created
                .get(*member)
                .is_some_and(|created| !observed.unusable.contains(created));
            prop_assert!(
                usable,
                "{volume} should not be retired until all new volumes are usable: {created:?}"
            );
        }
        Ok(())
    }
}
