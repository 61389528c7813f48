//! Backup requests, and their validation from events.

use std::time::Duration;

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::backup::Event;
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::{field, text};
use jiff::Timestamp;

use super::acceptance::AcceptanceTarget;
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::new_snapshot::{BackupRun, BackupTrigger};
use crate::model::settings::BackupSettings;
use crate::model::snapshot::provenance::is_within_slot_window;

/// A validated request for one backup run.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each bool mirrors an event field"
)]
pub struct BackupRunRequest {
    /// The invocation ID, which stays the same on redelivery. It goes into every snapshot's
    /// description, so that a redelivered event finds its snapshots.
    pub id: String,
    /// Whether the run is scheduled or manual.
    pub trigger: BackupTrigger,
    /// The clusters to back up.
    pub scope: Scope,
    /// Whether to pin the new points.
    pub keep: bool,
    /// Whether to prune, if the settings allow it.
    pub prune: bool,
    /// Whether to prune without taking snapshots. This frees quota when the region's snapshot limit
    /// is reached.
    pub only_prune: bool,
    /// Whether the operator confirms that members were removed intentionally.
    pub accept_members: bool,
    /// Whether to report the plan without executing it.
    pub dry_run: bool,
}

impl BackupRunRequest {
    /// Creates a request that only takes snapshots, with all other options off.
    #[must_use]
    pub fn new(id: impl Into<String>, trigger: BackupTrigger, scope: Scope) -> Self {
        Self {
            id: id.into(),
            trigger,
            scope,
            keep: false,
            prune: false,
            only_prune: false,
            accept_members: false,
            dry_run: false,
        }
    }

    /// Returns the slot of the scheduled time, or the current second for a manual backup.
    #[must_use]
    pub fn slot(&self, settings: &BackupSettings, now: Timestamp) -> Slot {
        match self.trigger {
            BackupTrigger::Schedule(time) => settings.interval.slot(time),
            BackupTrigger::Manual => Slot::at(now),
        }
    }

    /// Returns the time until the next scheduled run. Returns `None`, meaning no limit, for a
    /// manual run or if the next run has already started.
    #[must_use]
    pub fn time_left(&self, settings: &BackupSettings, now: Timestamp) -> Option<Duration> {
        let BackupTrigger::Schedule(time) = self.trigger else {
            return None;
        };
        let next = settings
            .interval
            .slot(time)
            .time()
            .checked_add(settings.interval.length())
            .ok()?;
        Duration::try_from(now.duration_until(next)).ok()
    }

    /// Returns the metadata shared by all of this run's snapshots in the slot.
    pub(super) fn backup_run(&self, slot: Slot) -> BackupRun<'_> {
        BackupRun {
            id: &self.id,
            slot,
            trigger: self.trigger,
            keep: self.keep,
            accepts_members: self.accept_members,
        }
    }
}

impl BackupRunRequest {
    /// Creates the request for a scheduled run with invocation ID `id`. Rejects a future time,
    /// because a snapshot must not precede its slot.
    pub fn from_schedule(
        time: Timestamp,
        id: &str,
        clusters: &ClusterSet,
        settings: &BackupSettings,
        now: Timestamp,
    ) -> Result<Self, Text> {
        let slot = settings.interval.slot(time);
        let manual = false;
        if slot.time() > now && !is_within_slot_window(slot, manual, now) {
            return Err(format!("{time} is in the future").into());
        }
        let scope = Scope {
            clusters: clusters.clone(),
            etcd_cluster: None,
        };
        Ok(Self {
            prune: true,
            ..Self::new(id, BackupTrigger::Schedule(time), scope)
        })
    }

    /// Validates a `migrate` event and returns its scope.
    pub fn parse_migration(event: &Event, clusters: &ClusterSet) -> Result<Scope, Text> {
        parse_non_backup_scope(event, field!(backup.migrate), clusters)
    }

    /// Validates an `accept_deletion` event, which must specify a cluster.
    pub fn parse_accept_deletion(
        event: &Event,
        clusters: &ClusterSet,
    ) -> Result<AcceptanceTarget, Text> {
        parse_acceptance_target(event, field!(backup.accept_deletion), clusters)
    }

    /// Validates an `accept_data` event, which must specify a cluster.
    pub fn parse_accept_data(
        event: &Event,
        clusters: &ClusterSet,
    ) -> Result<AcceptanceTarget, Text> {
        parse_acceptance_target(event, field!(backup.accept_data), clusters)
    }

    /// Validates a manual backup event.
    pub fn from_event(event: &Event, id: &str, clusters: &ClusterSet) -> Result<Self, Text> {
        let scope = clusters.narrow(event.cluster.as_deref(), event.etcd_cluster.as_deref())?;
        let only_prune = event.only_prune == Some(true);
        let snapshot_options = [
            (field!(backup.keep), event.keep),
            (field!(backup.accept_members), event.accept_members),
        ];
        for (field, value) in snapshot_options {
            if only_prune && value == Some(true) {
                return Err(conflict_error(
                    field,
                    field!(backup.only_prune),
                    "takes no snapshot",
                ));
            }
        }
        Ok(Self {
            keep: event.keep == Some(true),
            prune: event.prune == Some(true) || only_prune,
            only_prune,
            accept_members: event.accept_members == Some(true),
            dry_run: event.dry_run == Some(true),
            ..Self::new(id, BackupTrigger::Manual, scope)
        })
    }
}

/// Returns the cluster or etcd cluster that the event's confirmation `field` applies to.
fn parse_acceptance_target(
    event: &Event,
    field: FieldName,
    clusters: &ClusterSet,
) -> Result<AcceptanceTarget, Text> {
    let scope = parse_non_backup_scope(event, field, clusters)?;
    let Some(cluster) = &event.cluster else {
        return Err(field_error(
            field!(backup.cluster),
            text!["is required with ", field],
        ));
    };
    Ok(AcceptanceTarget {
        cluster: clusters.resolve(cluster)?,
        etcd_cluster: scope.etcd_cluster,
    })
}

/// Returns the scope of an event that requests an operation other than a backup. Rejects
/// conflicting options.
fn parse_non_backup_scope(
    event: &Event,
    operation: FieldName,
    clusters: &ClusterSet,
) -> Result<Scope, Text> {
    let switches = [
        (field!(backup.keep), event.keep),
        (field!(backup.prune), event.prune),
        (field!(backup.only_prune), event.only_prune),
        (field!(backup.accept_members), event.accept_members),
        (field!(backup.accept_deletion), event.accept_deletion),
        (field!(backup.accept_data), event.accept_data),
        (field!(backup.migrate), event.migrate),
    ];
    for (field, value) in switches {
        if field != operation && value == Some(true) {
            return Err(conflict_error(field, operation, "takes no backup"));
        }
    }
    clusters.narrow(event.cluster.as_deref(), event.etcd_cluster.as_deref())
}

/// Builds the error for two fields that cannot be combined, including the effect of `other`.
fn conflict_error(field: FieldName, other: FieldName, effect: &str) -> Text {
    field_error(
        field,
        text!["cannot be combined with ", other, ", which {effect}"],
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_event(event: &Event) -> Result<BackupRunRequest, Text> {
        BackupRunRequest::from_event(event, "id", &ClusterSet::ALL)
    }

    #[test]
    fn only_prune_rejects_snapshot_options() {
        let only_prune = || Event {
            only_prune: Some(true),
            ..Event::default()
        };
        assert!(
            parse_event(&only_prune()).is_ok_and(|request| request.prune && request.only_prune)
        );
        for (field, event) in [
            (
                "keep",
                Event {
                    keep: Some(true),
                    ..only_prune()
                },
            ),
            (
                "accept_members",
                Event {
                    accept_members: Some(true),
                    ..only_prune()
                },
            ),
        ] {
            let reason = parse_event(&event).expect_err(field);
            assert!(reason.starts_with(field), "{reason:?}");
        }
        assert!(
            parse_event(&Event {
                cluster: Some("*".to_owned()),
                ..Event::default()
            })
            .is_err()
        );
    }
}
