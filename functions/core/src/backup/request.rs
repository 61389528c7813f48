//! The request for a run, and the function's settings.

use std::time::Duration;

use jiff::Timestamp;

use crate::contract::advice::{Text, about};
use crate::contract::backup::Event;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::Tags;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::marks::{Description, digest, etcd_cluster_digest};
use crate::model::snapshot::provenance::fits;
use crate::{field, text};

/// What started a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trigger {
    /// The schedule, with the scheduled time. It can be long ago, because a retry comes late.
    Schedule(Timestamp),
    /// A person, now.
    Manual,
}

impl Trigger {
    /// The value of the tag `etcd-backup/trigger`.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Schedule(_) => "schedule",
            Self::Manual => "manual",
        }
    }
}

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

    /// The description of a snapshot that this run takes of this etcd cluster with these tags.
    #[must_use]
    pub fn description(&self, etcd_cluster: &EtcdClusterId, tags: &Tags) -> Description {
        Description {
            request: self.id.clone(),
            etcd_cluster: etcd_cluster_digest(etcd_cluster),
            marks: digest(tags),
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
        if slot.time() > now && !fits(slot, false, now) {
            return Err(format!("{time} lies in the future").into());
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
        let Event {
            keep,
            prune,
            only_prune,
            accept_members,
            ..
        } = *event;
        let others = [
            ("keep", keep),
            ("prune", prune),
            ("only_prune", only_prune),
            ("accept_members", accept_members),
        ];
        if let Some((wrong, _)) = others.into_iter().find(|(_, given)| *given == Some(true)) {
            return Err(about(
                wrong,
                text![
                    "cannot be combined with ",
                    field!(backup.migrate),
                    ", which makes no backup"
                ],
            ));
        }
        clusters.narrowed(event.cluster.as_deref(), event.etcd_cluster.as_deref())
    }

    /// Accepts an event that was sent by hand.
    pub fn accept(event: &Event, id: &str, clusters: &ClusterSet) -> Result<Self, Text> {
        let Event {
            keep,
            prune,
            only_prune,
            accept_members,
            dry_run,
            ..
        } = *event;
        let [keep, prune, only_prune, accept_members, dry_run] =
            [keep, prune, only_prune, accept_members, dry_run].map(Option::unwrap_or_default);
        let scope = clusters.narrowed(event.cluster.as_deref(), event.etcd_cluster.as_deref())?;
        for (wrong, given) in [("keep", keep), ("accept_members", accept_members)] {
            if only_prune && given {
                return Err(about(
                    wrong,
                    text![
                        "cannot be combined with ",
                        field!(backup.only_prune),
                        ", which takes no snapshot"
                    ],
                ));
            }
        }
        let prune = prune || only_prune;
        Ok(Self {
            keep,
            prune,
            only_prune,
            accept_members,
            dry_run,
            ..Self::new(id, Trigger::Manual, scope)
        })
    }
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
            assert!(why.starts_with(wrong), "{why}");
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
