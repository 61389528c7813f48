//! The end of a sequence: stops all interference, resumes interrupted restores and then undoes
//! every restore.

use proptest::prelude::TestCaseError;
use proptest::{prop_assert, prop_assert_eq};

use super::delivery::RestoreEventKind;
use super::operations::{InjectedVerdict, RestoreModelFault};
use super::simulation::RestoreSimulation;
use crate::sequences::ModelCheckResult;

impl RestoreSimulation<'_> {
    pub(super) async fn finish_and_undo_all(&mut self) -> ModelCheckResult {
        self.stop_nodes().await;
        self.delete_conflicting_volumes().await;
        for (point, member) in (0..2).flat_map(|point| (0..3).map(move |member| (point, member))) {
            self.set_verdict(point, member, InjectedVerdict::Original)
                .await;
        }
        for restore in 0..self.restores.len() {
            self.resume_restore(restore).await?;
        }
        // A later restore can block the undo of an earlier one, so we begin with the newest.
        let mut undos = 0;
        while self.undo_one().await? {
            undos += 1;
            assert!(
                undos < 100,
                "undoing all restores should take fewer than 100 undos"
            );
        }
        self.check_initial_tags_restored().await
    }

    /// Completes an interrupted restore with its own events.
    async fn resume_restore(&mut self, index: usize) -> ModelCheckResult {
        let now = self.current_state().await;
        let restore = &self.restores[index];
        if restore.pending_volumes(&now).next().is_none() || restore.is_unresumable(&now) {
            return Ok(());
        }
        self.send(index, RestoreEventKind::Apply, RestoreModelFault::None)
            .await?;
        self.send(
            index,
            RestoreEventKind::SecondStage {
                allow_unattached: true,
            },
            RestoreModelFault::None,
        )
        .await?;
        let now = self.current_state().await;
        let restore = &self.restores[index];
        let waiting: Vec<_> = restore.pending_volumes(&now).collect();
        let is_replaced = self.restores.iter().any(|other| {
            let mut own = restore.members.iter().chain(&restore.emptied);
            let is_same = own.any(|member| other.members.contains(member));
            other.id != restore.id
                && is_same
                && other
                    .created
                    .values()
                    .any(|volume| now.member(volume).is_some())
        });
        let is_blocked = is_replaced || self.has_other_pending_restore(restore, &now);
        prop_assert!(
            waiting.is_empty() || is_blocked,
            "{waiting:?} of restore {} should no longer be pending",
            restore.id
        );
        self.tally.add("resumed", 1);
        Ok(())
    }

    /// Undoes the newest restore that can be undone. Returns whether there was one.
    async fn undo_one(&mut self) -> Result<bool, TestCaseError> {
        for index in (0..self.restores.len()).rev() {
            let now = self.current_state().await;
            let restore = &self.restores[index];
            let is_live =
                |volume: &String| now.tags.contains_key(volume) && !now.is_retired(volume);
            let is_saved =
                |volume: &String| now.tag(volume, "etcd-backup/restore") == Some(&restore.id);
            let needs_undo =
                restore.created.values().any(is_live) || restore.retired.iter().any(is_saved);
            if !needs_undo || restore.is_for_inspection {
                continue;
            }
            let Some(event) = self.event(index, RestoreEventKind::Undo) else {
                continue;
            };
            let run = self
                .deliver(
                    index,
                    RestoreEventKind::Undo,
                    &event,
                    RestoreModelFault::None,
                )
                .await?;
            self.check(&run)?;
            if run.response.is_ok() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Checks that each volume has the same tags as at the beginning.
    async fn check_initial_tags_restored(&self) -> ModelCheckResult {
        let now = self.current_state().await;
        for (volume, tags) in &self.initial_tags {
            prop_assert_eq!(
                now.tags.get(volume),
                Some(tags),
                "{} should have its initial tags after all restores are undone",
                volume
            );
        }
        Ok(())
    }
}
