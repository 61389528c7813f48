//! The request for a run, and how an event becomes one.

use std::time::Duration;

use etcd_backup_contract::advice::{Text, about};
use etcd_backup_contract::backup::Event;
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::{field, text};
use jiff::Timestamp;

use super::acceptance::Subject;
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::new_snapshot::{BackupRun, Trigger};
use crate::model::settings::BackupSettings;
use crate::model::snapshot::provenance::fits;

/// The request for one run.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a field of the event by its own name"
)]
pub struct Request {
    /// The invocation's id, which a redelivery has too. The description of every snapshot contains
    /// it, so that a redelivery finds the snapshots.
    pub id: String,
    /// What started it.
    pub trigger: Trigger,
    /// Its clusters.
    pub scope: Scope,
    /// Whether to pin the new points.
    pub keep: bool,
    /// Whether to prune, if the settings allow it.
    pub prune: bool,
    /// Whether to prune only. This makes room if the region allows no more snapshots.
    pub only_prune: bool,
    /// Whether an etcd cluster has fewer members than before on purpose.
    pub accept_members: bool,
    /// Whether the run only says what it would do.
    pub dry_run: bool,
}

impl Request {
    /// A run that takes snapshots and does nothing else.
    #[must_use]
    pub fn new(id: impl Into<String>, trigger: Trigger, scope: Scope) -> Self {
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

    /// The run's slot: that of the scheduled time, or for a backup by hand, the second of the
    /// invocation.
    #[must_use]
    pub fn slot(&self, settings: &BackupSettings, now: Timestamp) -> Slot {
        match self.trigger {
            Trigger::Schedule(time) => settings.period.slot(time),
            Trigger::Manual => Slot::at(now),
        }
    }

    /// How long a scheduled run may still take before the next one begins. No limit for a run by
    /// hand, or if the next one has already begun.
    #[must_use]
    pub fn time_left(&self, settings: &BackupSettings, now: Timestamp) -> Option<Duration> {
        let Trigger::Schedule(time) = self.trigger else {
            return None;
        };
        let next = settings
            .period
            .slot(time)
            .time()
            .checked_add(settings.period.length())
            .ok()?;
        Duration::try_from(now.duration_until(next)).ok()
    }

    /// What this run's snapshots of this slot have in common.
    pub(super) fn occasion(&self, slot: Slot) -> BackupRun<'_> {
        BackupRun {
            id: &self.id,
            slot,
            trigger: self.trigger,
            keep: self.keep,
            accepts_members: self.accept_members,
        }
    }
}

impl Request {
    /// Accepts a scheduled time, unless it is in the future: no snapshot is taken before its slot.
    /// `id` is the invocation's.
    pub fn accept_time(
        time: Timestamp,
        id: &str,
        clusters: &ClusterSet,
        settings: &BackupSettings,
        now: Timestamp,
    ) -> Result<Self, Text> {
        let slot = settings.period.slot(time);
        let by_hand = false;
        if slot.time() > now && !fits(slot, by_hand, now) {
            return Err(format!("{time} is in the future").into());
        }
        let scope = Scope {
            clusters: clusters.clone(),
            etcd_cluster: None,
        };
        Ok(Self {
            prune: true,
            ..Self::new(id, Trigger::Schedule(time), scope)
        })
    }

    /// Accepts an event with `migrate`, which names at most a scope.
    pub fn accept_migration(event: &Event, clusters: &ClusterSet) -> Result<Scope, Text> {
        scope_without_a_backup(event, field!(backup.migrate), clusters)
    }

    /// Accepts an event with `accept_deletion`, which must name its cluster.
    pub fn accept_deletion(event: &Event, clusters: &ClusterSet) -> Result<Subject, Text> {
        subject(event, field!(backup.accept_deletion), clusters)
    }

    /// Accepts an event with `accept_data`, which must name its cluster.
    pub fn accept_data(event: &Event, clusters: &ClusterSet) -> Result<Subject, Text> {
        subject(event, field!(backup.accept_data), clusters)
    }

    /// Accepts an event that was sent by hand.
    pub fn accept(event: &Event, id: &str, clusters: &ClusterSet) -> Result<Self, Text> {
        let scope = clusters.narrowed(event.cluster.as_deref(), event.etcd_cluster.as_deref())?;
        let only_prune = event.only_prune == Some(true);
        let only_for_snapshots = [
            (field!(backup.keep), event.keep),
            (field!(backup.accept_members), event.accept_members),
        ];
        for (field, value) in only_for_snapshots {
            if only_prune && value == Some(true) {
                return Err(conflict(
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
            ..Self::new(id, Trigger::Manual, scope)
        })
    }
}

/// What an event confirms with this field.
fn subject(event: &Event, field: FieldName, clusters: &ClusterSet) -> Result<Subject, Text> {
    let scope = scope_without_a_backup(event, field, clusters)?;
    let Some(cluster) = &event.cluster else {
        return Err(about(
            field!(backup.cluster),
            text!["is required with ", field],
        ));
    };
    Ok(Subject {
        cluster: clusters.named(cluster)?,
        only: scope.etcd_cluster,
    })
}

/// The scope of an event that has the field `instead`, and so takes no backup.
fn scope_without_a_backup(
    event: &Event,
    instead: FieldName,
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
        if field != instead && value == Some(true) {
            return Err(conflict(field, instead, "takes no backup"));
        }
    }
    clusters.narrowed(event.cluster.as_deref(), event.etcd_cluster.as_deref())
}

/// The error about a field that does not go with another one, and what that other one does.
fn conflict(field: FieldName, other: FieldName, other_does: &str) -> Text {
    about(
        field,
        text!["cannot be combined with ", other, ", which {other_does}"],
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accepted(event: &Event) -> Result<Request, Text> {
        Request::accept(event, "id", &ClusterSet::All)
    }

    #[test]
    fn a_run_that_only_prunes_takes_nothing_else() {
        let only_prune = || Event {
            only_prune: Some(true),
            ..Event::default()
        };
        assert!(accepted(&only_prune()).is_ok_and(|request| request.prune && request.only_prune));
        for (wrong, event) in [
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
            let why = accepted(&event).expect_err(wrong);
            assert!(why.starts_with(wrong), "{why:?}");
        }
        assert!(
            accepted(&Event {
                cluster: Some("*".to_owned()),
                ..Event::default()
            })
            .is_err()
        );
    }
}
