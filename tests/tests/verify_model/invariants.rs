//! Checks the invariants using only snapshot tags and published events.

use proptest::prop_assert;
use serde_json::json;

use super::simulation::{TrackedSnapshot, VerifySimulation};
use crate::sequences::ModelCheckResult;

const VERDICT_TAG: &str = "etcd-backup/verified";
/// Text that `verify` writes to the verification tag before its second attempt at a snapshot. The
/// text stays in the tag if the function crashes again, even if the snapshot is intact. It also
/// stays if reading the snapshot fails and the call to remove the text fails too.
const POISON_MARKER: &str = "ran out of memory or time twice";

impl TrackedSnapshot {
    fn verdict(self) -> &'static str {
        if self.is_intact { "ok" } else { "corrupt" }
    }
}

impl VerifySimulation<'_> {
    pub(super) async fn check(&self) -> ModelCheckResult {
        self.check_verdicts().await?;
        self.check_published_events().await
    }

    async fn check_verdicts(&self) -> ModelCheckResult {
        for snapshot in self.account.snapshots().await {
            let Some(written) = snapshot.tags.get(VERDICT_TAG) else {
                continue;
            };
            let tracked = self.snapshots[&snapshot.id];
            let is_poisoned = written.contains(POISON_MARKER) && self.faulted_runs >= 2;
            let is_right = written.starts_with("begun at=")
                || written.starts_with(tracked.verdict())
                || is_poisoned;
            prop_assert!(
                is_right,
                "the verdict tag of {} should match {tracked:?}: {written}",
                snapshot.id
            );
        }
        Ok(())
    }

    async fn check_published_events(&self) -> ModelCheckResult {
        let published = self.account.events().await;
        self.tally.add("told", published.len());
        for event in published {
            if event.detail_type == "Etcd Backup Failed" {
                let has_failed = self
                    .snapshots
                    .values()
                    .any(|tracked| tracked.state == "error");
                prop_assert!(
                    has_failed,
                    "a failure event should be published only if a snapshot failed: {}",
                    event.detail
                );
                continue;
            }
            let mut is_corrupt = false;
            for member in event.detail["members"].as_array().into_iter().flatten() {
                let tracked = self.snapshots[member["snapshot"].as_str().unwrap_or_default()];
                prop_assert!(
                    member["verdict"] == tracked.verdict(),
                    "the published verdict should match {tracked:?}: {member}"
                );
                is_corrupt |= !tracked.is_intact;
            }
            let expected = if is_corrupt {
                "Etcd Snapshot Corrupt"
            } else {
                "Etcd Snapshot Verified"
            };
            prop_assert!(
                event.detail_type == expected,
                "{}: {}",
                event.detail_type,
                event.detail
            );
        }
        Ok(())
    }

    pub(super) async fn check_all_verified(&self) -> ModelCheckResult {
        for (id, tracked) in self
            .snapshots
            .iter()
            .filter(|(_, tracked)| tracked.state == "completed")
        {
            let read_tag = async || {
                self.account
                    .snapshot(id)
                    .await
                    .and_then(|found| found.tags.get(VERDICT_TAG).cloned())
            };
            let mut written = read_tag().await.unwrap_or_default();
            if written.contains(POISON_MARKER) {
                // A manual invocation reads the snapshot regardless of its tag.
                self.invoke(&json!({"snapshot": id})).await;
                written = read_tag().await.unwrap_or_default();
            }
            prop_assert!(
                written.starts_with(tracked.verdict()),
                "the final verdict tag of {id} should match {tracked:?}: {written:?}"
            );
        }
        Ok(())
    }
}
