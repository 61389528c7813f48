//! Checks the backup invariants against observable state after each delivery.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::TestCaseError;
use proptest::{prop_assert, prop_assert_eq};

use super::delivery::{BackupInvocation, DeliveryRecord};
use super::operations::DeliveryFault;
use super::points::{
    BackupModelPoint, BackupModelSnapshot, ModelClusterKey, PointsByCluster, PointsBySlot, ids,
    slot_name,
};
use super::retention::{
    ExpectedRetention, ModelRetentionRules, newest_complete, retention_decisions,
};
use super::simulation::BackupModel;
use super::verdicts::without_verdicts;
use crate::sequences::ModelCheckResult;

const TRANSIENT_ERRORS: [&str; 3] = [
    "RequestExpired",
    "RequestLimitExceeded",
    "ConcurrentSnapshotLimitExceeded",
];

impl BackupModel<'_> {
    pub(super) fn check(&self, run: &DeliveryRecord) -> ModelCheckResult {
        self.check_no_extra_snapshots(run)?;
        self.check_only_missing_created(run)?;
        check_no_unsafe_retries(run)?;
        self.check_foreign_untouched(run)?;
        self.check_no_pruning_after_failure(run)?;
        self.check_retention(run)?;
        self.check_response(run)
    }

    fn expected_members_in_scope(
        &self,
        run: &DeliveryRecord,
    ) -> BTreeMap<ModelClusterKey, Vec<String>> {
        let mut expected = self.expected_members(&run.before);
        expected.retain(|(cluster, _), _| run.only_cluster.is_none_or(|only| only == cluster));
        expected
    }

    fn check_no_extra_snapshots(&self, run: &DeliveryRecord) -> ModelCheckResult {
        for (slot, point) in run.after.values().flatten() {
            let limit = 1 + self.surplus.get(slot).copied().unwrap_or_default();
            for (source, count) in usable_by_volume(point) {
                let slot = slot_name(*slot);
                prop_assert!(
                    count <= limit,
                    "{source:?} should have at most {limit} usable snapshots for {slot}, got \
                     {count}"
                );
            }
        }
        Ok(())
    }

    fn check_only_missing_created(&self, run: &DeliveryRecord) -> ModelCheckResult {
        for call in &run.creates {
            let volume = call.param("VolumeId").unwrap_or_default();
            let entry = self
                .members
                .iter()
                .find(|entry| entry.volume.as_deref() == Some(volume));
            let Some(entry) = entry.filter(|entry| {
                run.only_cluster
                    .is_none_or(|only| only == entry.etcd_cluster.0)
            }) else {
                return Err(TestCaseError::fail(format!(
                    "no snapshot should be requested for {volume}, which is out of scope"
                )));
            };
            let point = run
                .before
                .get(&entry.etcd_cluster)
                .and_then(|points| points.get(&run.slot));
            // After a replacement, a slot may need a snapshot of the new volume in addition to the
            // old volume's snapshot.
            let has_snapshot = point.is_some_and(|point| {
                usable_by_volume(point).contains_key(&(entry.member.as_str(), volume))
            });
            prop_assert!(
                !has_snapshot,
                "no snapshot should be requested for member {}, which already has one",
                entry.member
            );
        }
        Ok(())
    }

    fn check_foreign_untouched(&self, run: &DeliveryRecord) -> ModelCheckResult {
        for foreign in &self.foreign {
            let now = run
                .snapshots
                .iter()
                .find(|snapshot| snapshot.id == foreign.id);
            prop_assert_eq!(now, Some(foreign), "a foreign snapshot should be unchanged");
        }
        let in_scope: BTreeSet<&str> = ids(run.before.values()).collect();
        for id in &run.deletes {
            prop_assert!(
                in_scope.contains(id.as_str()),
                "{id} is foreign or new, so it should not be deleted"
            );
        }
        let remaining: BTreeSet<&str> = ids(run.after.values()).collect();
        for id in in_scope {
            prop_assert!(
                remaining.contains(id) || run.deletes.contains(id),
                "{id} should still exist, because the run did not delete it"
            );
        }
        Ok(())
    }

    fn check_no_pruning_after_failure(&self, run: &DeliveryRecord) -> ModelCheckResult {
        if !run.prunes {
            prop_assert!(
                run.deletes.is_empty(),
                "a manual backup should prune only on request: {:?}",
                run.deletes
            );
        }
        let expected = self.expected_members_in_scope(run);
        for (etcd_cluster, points) in &run.before {
            let failed_in = |response: &BackupInvocation| {
                response.error.is_some() && reports_failure(response, etcd_cluster)
            };
            let lacks = |after| {
                !self
                    .missing_members(after, run.slot, etcd_cluster, &expected[etcd_cluster])
                    .is_empty()
            };
            let failed = run.responses.iter().all(failed_in) || lacks(&run.after);
            // A killed process has no response to check. It was allowed to prune if every member
            // had a snapshot by the time it was killed.
            let killed_failed = lacks(&run.killed.after);
            let is_wrong = |id: &&str| {
                failed && run.finished_run_deletes.contains(*id)
                    || killed_failed && run.killed.deletes.contains(*id)
            };
            // Failed snapshots hold no data, and are deleted even if the run fails.
            let wrong = points
                .values()
                .flat_map(|point| &point.0)
                .filter(|snapshot| snapshot.state != "error")
                .map(|snapshot| snapshot.id.as_str())
                .find(is_wrong);
            prop_assert!(
                wrong.is_none(),
                "{wrong:?} should not be deleted after a member of {etcd_cluster:?} failed"
            );
        }
        Ok(())
    }

    /// Returns the expected members that have no usable snapshot in `slot`, or no volume.
    fn missing_members(
        &self,
        after: &PointsByCluster,
        slot: i64,
        etcd_cluster: &ModelClusterKey,
        expected: &[String],
    ) -> Vec<String> {
        let point = after.get(etcd_cluster).and_then(|points| points.get(&slot));
        let has_snapshot = |member: &str| {
            point.is_some_and(|point| point.count(member, &["pending", "completed"]) > 0)
        };
        let is_lost = |member: &str| {
            let mut lost = self.members.iter().filter(|entry| entry.volume.is_none());
            lost.any(|entry| entry.etcd_cluster == *etcd_cluster && entry.member == member)
        };
        expected
            .iter()
            .filter(|member| !has_snapshot(member) || is_lost(member))
            .cloned()
            .collect()
    }

    fn check_retention(&self, run: &DeliveryRecord) -> ModelCheckResult {
        for (etcd_cluster, points) in &run.before {
            let (cluster, etcd) = etcd_cluster;
            let deleted = ids([points]).filter(|id| run.deletes.contains(*id)).count();
            let limit = self.setup.max_prune * run.run_count();
            prop_assert!(
                deleted <= limit,
                "MAX_PRUNE should limit {cluster}/{etcd} to {limit} deletions, got {deleted}"
            );
            let mut both = points.clone();
            if run.run_count() > 1
                && let Some(point) = run
                    .after
                    .get(etcd_cluster)
                    .and_then(|points| points.get(&run.slot))
            {
                both.insert(run.slot, point.clone());
            }
            // A verdict must never cause a deletion that would not happen without verdicts.
            for (seen, by_both) in [
                (points.clone(), both.clone()),
                (without_verdicts(points), without_verdicts(&both)),
            ] {
                // With two concurrent processes, one may have seen the other's new snapshots, so
                // accept deletions that are valid either with or without those snapshots.
                let result = check_deletions(&seen, &self.setup.rules, run).or(check_deletions(
                    &by_both,
                    &self.setup.rules,
                    run,
                ));
                result.map_err(|reason| {
                    TestCaseError::fail(format!(
                        "{reason}; {cluster}/{etcd} had\n{}",
                        format_points(&seen)
                    ))
                })?;
            }
            if run.prunes
                && run
                    .responses
                    .iter()
                    .all(|response| response.error.is_none())
            {
                self.count_verdicts(points, run.slot);
            }
        }
        Ok(())
    }

    /// Checks that the response reports success if and only if every expected member has a
    /// snapshot.
    fn check_response(&self, run: &DeliveryRecord) -> ModelCheckResult {
        let expected = self.expected_members_in_scope(run);
        let mut missing = Vec::new();
        for (etcd_cluster, members) in &expected {
            let in_cluster = self
                .missing_members(&run.after, run.slot, etcd_cluster, members)
                .into_iter();
            missing.extend(in_cluster.map(|member| format!("{member} of {etcd_cluster:?}")));
        }
        let named = run.only_cluster.or(self.configured_cluster());
        missing.extend(
            named
                .filter(|name| !expected.keys().any(|(cluster, _)| cluster == name))
                .map(str::to_owned),
        );
        // With two concurrent processes, EC2 may permanently reject one call and accept the other.
        let refused = run
            .faults
            .iter()
            .any(|trouble| matches!(trouble, DeliveryFault::Refused(_)));
        let may_err = run.has_short_timeout()
            || (run.responses.len() > 1 && refused)
            || self.fault_injection.is_some();
        for response in &run.responses {
            match &response.error {
                None => {
                    prop_assert!(
                        missing.is_empty(),
                        "the backup should fail, because these members have no snapshot: \
                         {missing:?}"
                    );
                }
                Some(error) => {
                    prop_assert_eq!(&error.error_type, "BackupIncomplete", "{}", error);
                    prop_assert!(
                        may_err || !missing.is_empty(),
                        "the backup should succeed, because every member has a snapshot: {error}"
                    );
                }
            }
            check_reported_snapshots(response, run)?;
        }
        Ok(())
    }
}

/// Formats recovery points for an error message.
fn format_points(points: &PointsBySlot) -> String {
    let points: Vec<String> = points
        .iter()
        .map(|(slot, point)| format!("{}: {point:?}", slot_name(*slot)))
        .collect();
    points.join("\n")
}

/// Checks that a process repeats `CreateSnapshot` for a volume only after a transient rejection.
fn check_no_unsafe_retries(run: &DeliveryRecord) -> ModelCheckResult {
    if run.killed_at().is_some() {
        // Skip the check after a kill. The redelivered event lists the existing snapshots, and
        // legitimately requests the missing snapshots again.
        return Ok(());
    }
    let mut requested: BTreeMap<(&str, &str), bool> = BTreeMap::new();
    for call in &run.creates {
        let etcd_cluster = (
            call.param("Description").unwrap_or_default(),
            call.param("VolumeId").unwrap_or_default(),
        );
        let open = requested.insert(
            etcd_cluster,
            call.error
                .as_deref()
                .is_none_or(|code| !TRANSIENT_ERRORS.contains(&code)),
        );
        prop_assert!(
            open != Some(true),
            "a snapshot request for {etcd_cluster:?} should not be retried after a lost or final \
             response"
        );
    }
    Ok(())
}

/// Counts a point's usable snapshots by member and volume.
fn usable_by_volume(point: &BackupModelPoint) -> BTreeMap<(&str, &str), usize> {
    let mut good: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    for snapshot in point.0.iter().filter(|snapshot| snapshot.is_usable()) {
        *good
            .entry((snapshot.member.as_str(), snapshot.volume.as_str()))
            .or_default() += 1;
    }
    good
}

fn reports_failure(response: &BackupInvocation, (cluster, etcd): &ModelClusterKey) -> bool {
    let points = response.result["recovery_points"]
        .as_array()
        .into_iter()
        .flatten();
    let mut matching =
        points.filter(|point| point["cluster"] == **cluster && point["etcd_cluster"] == **etcd);
    let members = matching
        .next()
        .and_then(|point| point["members"].as_array());
    // An etcd cluster that is missing from the response was never processed.
    members.is_none_or(|members| members.iter().any(|member| member["action"] == "failed"))
}

/// Checks that the response names only usable snapshots of the right member and slot, and that
/// those it reports as pruned are gone.
fn check_reported_snapshots(response: &BackupInvocation, run: &DeliveryRecord) -> ModelCheckResult {
    let list = |value: &serde_json::Value| value.as_array().cloned().unwrap_or_default();
    for point in list(&response.result["recovery_points"]) {
        let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
        let etcd_cluster = (text(&point["cluster"]), text(&point["etcd_cluster"]));
        let actual = run
            .after
            .get(&etcd_cluster)
            .and_then(|points| points.get(&run.slot));
        for member in list(&point["members"])
            .iter()
            .filter(|member| member["snapshot"].is_string())
        {
            let is_reported = |snapshot: &&BackupModelSnapshot| {
                member["snapshot"] == *snapshot.id && member["member"] == *snapshot.member
            };
            let found = actual.and_then(|point| point.0.iter().find(is_reported));
            prop_assert!(
                found.is_some_and(BackupModelSnapshot::is_usable),
                "the reported snapshot {member} should be usable: {found:?}"
            );
        }
    }
    for pruned in list(&response.result["pruned"]) {
        let is_left = ids(run.after.values()).any(|id| pruned["snapshot"] == *id);
        prop_assert!(
            !is_left,
            "a snapshot reported as pruned should not exist: {pruned}"
        );
    }
    Ok(())
}

/// Checks every deletion in an etcd cluster against the model's view of the points before the run.
fn check_deletions(
    points: &PointsBySlot,
    rules: &ModelRetentionRules,
    run: &DeliveryRecord,
) -> Result<(), String> {
    let newest = newest_complete(points);
    for (slot, decision) in retention_decisions(points, rules, run.slot) {
        let point = &points[&slot];
        let rest = point.without(&run.deletes);
        for snapshot in point
            .0
            .iter()
            .filter(|snapshot| run.deletes.contains(&snapshot.id))
        {
            let has_later_failure = points.values().flat_map(|point| &point.0).any(|other| {
                let is_later = (other.started, &other.id) > (snapshot.started, &snapshot.id);
                other.state == "error" && other.volume == snapshot.volume && is_later
            });
            let reason = match (snapshot.state.as_str(), decision) {
                ("pending", _) => "it is pending",
                (_, ExpectedRetention::Keep(reason)) if point.is_pinned() => reason,
                ("error", _) if has_later_failure => continue,
                ("error", _) if newest.is_none_or(|newest| newest <= slot) => {
                    "no newer point is complete"
                }
                ("error", _) | (_, ExpectedRetention::Delete) => continue,
                (_, ExpectedRetention::Keep(reason)) => reason,
                (_, ExpectedRetention::Deduplicate(reason)) if !rest.is_complete() => reason,
                (_, ExpectedRetention::Deduplicate(_)) if rest.skew() != point.skew() => {
                    "that changed its point's skew"
                }
                (_, ExpectedRetention::Deduplicate(_))
                    if point.count(&snapshot.member, &["pending"]) > 0 =>
                {
                    "its duplicate is pending"
                }
                (_, ExpectedRetention::Deduplicate(_)) => continue,
            };
            let BackupModelSnapshot { id, member, .. } = snapshot;
            return Err(format!(
                "snapshot {id} (member {member}, {}) was deleted, but {reason}",
                slot_name(slot)
            ));
        }
    }
    Ok(())
}
