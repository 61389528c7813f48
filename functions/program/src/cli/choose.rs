//! Fills in what a person need not type: the cluster, and the recovery point of a time.

use std::collections::BTreeSet;
use std::env;

use etcd_backup_core::contract::advice::{Remedy, Text, about, valued};
use etcd_backup_core::contract::error::{Refusal, RefusalKind};
use etcd_backup_core::contract::restore::{Answer, Event, ListResult, ListedPoint, Mode};
use etcd_backup_core::model::ec2::ids::Cluster;
use etcd_backup_core::model::point::at::{is_usable, newest_at, read_time};
use etcd_backup_core::text;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::screen::moment;
use super::session::{Answered, Session};
use crate::aws::time;
use crate::operations::Stopped;
use crate::operations::restore::Restore;
use etcd_backup_core::field;

/// The most clusters that an error names.
const MOST_NAMED: usize = 20;

/// The fields of an event that name a recovery point.
pub(super) struct Named<'a> {
    pub(super) cluster: &'a mut Option<String>,
    pub(super) etcd_cluster: &'a mut Option<String>,
    pub(super) recovery_point: &'a mut Option<String>,
}

/// These fields of an event.
macro_rules! named {
    ($event:expr) => {
        $crate::cli::choose::Named {
            cluster: &mut $event.cluster,
            etcd_cluster: &mut $event.etcd_cluster,
            recovery_point: &mut $event.recovery_point,
        }
    };
}
pub(super) use named;

impl Session {
    /// Fills in the cluster and the etcd cluster where they are missing, and the recovery point for
    /// `--at`.
    pub(super) async fn choose(
        &mut self,
        named: Named<'_>,
        at: Option<&str>,
    ) -> Result<(), Stopped> {
        self.related.asked = self.related.asked.clone().flag("at", at);
        // A time that cannot be read costs no call.
        at.map(|at| read_time_of("at", at, time::now()))
            .transpose()?;
        let cluster = match named.cluster.take() {
            Some(cluster) => cluster,
            None => self.default_cluster().await?,
        };
        let (cluster, etcd_cluster) = (
            named.cluster.insert(cluster),
            named.etcd_cluster.get_or_insert("main".into()),
        );
        if let Some(at) = at {
            *named.recovery_point = Some(self.point_at(cluster, etcd_cluster, ("at", at)).await?);
        }
        Ok(())
    }

    pub(super) async fn default_cluster(&self) -> Result<String, Stopped> {
        if let Some(name) = env::var("KOPS_CLUSTER_NAME")
            .ok()
            .filter(|name| !name.trim().is_empty())
        {
            let cluster =
                Cluster::parse(name.trim()).map_err(|why| format!("KOPS_CLUSTER_NAME: {why}"));
            return cluster
                .map(|cluster| cluster.to_string())
                .map_err(Stopped::invalid);
        }
        let listed = self
            .look(Event {
                limit: Some(1),
                ..Event::default()
            })
            .await?;
        let with_points = listed
            .recovery_points
            .into_iter()
            .map(|point| point.cluster);
        let names: BTreeSet<String> = with_points
            .chain(listed.etcd_clusters.into_iter().map(|one| one.cluster))
            .collect();
        let again =
            |name: &String| Text::from(Remedy::Again(valued(field!(restore.cluster), name)));
        match &Vec::from_iter(names)[..] {
            [only] => Ok(only.clone()),
            [] => Err(Stopped::invalid(
                "this account and region has no etcd volumes and no recovery points. Check \
                 --region and --profile",
            )),
            names => Err(Stopped::invalid(text![
                format!(
                    "there are {} clusters here. Set KOPS_CLUSTER_NAME, or ",
                    names.len()
                ),
                Text::first_of(
                    &names.iter().map(again).collect::<Vec<_>>(),
                    MOST_NAMED,
                    ", or "
                ),
            ])),
        }
    }

    /// The recovery point for the time that this flag has.
    pub(super) async fn point_at(
        &self,
        cluster: &str,
        name: &str,
        (flag, typed): (&'static str, &str),
    ) -> Result<String, Stopped> {
        let all = Event {
            cluster: Some(cluster.to_owned()),
            etcd_cluster: Some(name.to_owned()),
            ..Event::default()
        };
        let listed = self
            .look(Event {
                limit: Some(u32::MAX),
                ..all.clone()
            })
            .await?;
        let points = &listed.recovery_points;
        let Some(now) = points.first().map(now_of) else {
            let why = Text::join(
                listed.warnings.into_iter().map(|warning| warning.message),
                ". ",
            );
            return Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, why).into());
        };
        if self.options.invoke {
            time::set(now);
        }
        let time = read_time_of(flag, typed, now)?;
        if time > now {
            self.spinner.note(&format!(
                "Is the time zone right? {typed} is {}.",
                moment(time, now)
            ));
        }
        let none = || {
            let oldest = points.iter().rfind(|point| is_usable(point));
            let oldest = oldest
                .map(|point| format!(" The oldest is of {}.", moment(point.recovery_point, now)));
            let (time, oldest) = (moment(time, now), oldest.unwrap_or_default());
            let list = Remedy::send(Event {
                mode: Some(Mode::List),
                ..all.clone()
            });
            let why = text![
                "{name} of {cluster} has no usable recovery point up to {time}.{oldest} To see \
                 them, ",
                list
            ];
            Refusal::new(RefusalKind::NoSuchRecoveryPoint, why)
        };
        let point = newest_at(points, time).ok_or_else(none)?;
        if point.taken.is_none() {
            self.spinner.note(
                "The stack is too old to say when snapshots began. They may be from after that \
                 time.",
            );
        }
        Ok(point.recovery_point.to_string())
    }

    /// A list that the command needs for itself. It must never be shown or saved as the command's
    /// result.
    async fn look(&self, event: Event) -> Result<ListResult, Stopped> {
        self.list(event)
            .await
            .map(|listed| listed.answer)
            .map_err(|stopped| Stopped {
                done: None,
                ..stopped
            })
    }

    /// The recovery points.
    pub(super) async fn list(&self, event: Event) -> Result<Answered<ListResult>, Stopped> {
        match self
            .ask::<Restore>(Event {
                mode: Some(Mode::List),
                ..event
            })
            .await?
        {
            Answered {
                answer: Answer::List(answer),
                json,
            } => Ok(Answered { answer, json }),
            Answered {
                answer: Answer::Restore(_),
                ..
            } => Err(Stopped::outside("the function returned no list")),
        }
    }
}

/// The time by the clock of whoever has listed the point.
pub(super) fn now_of(point: &ListedPoint) -> Timestamp {
    point
        .recovery_point
        .checked_add(SignedDuration::from_secs(point.age_seconds))
        .unwrap_or_else(|_| time::now())
}

/// The time that a person has typed after a flag.
pub(super) fn read_time_of(
    flag: &'static str,
    typed: &str,
    now: Timestamp,
) -> Result<Timestamp, Stopped> {
    // A container often has no time zone. The C library then takes UTC too.
    let zone = TimeZone::try_system()
        .ok()
        .or_else(|| env::var_os("TZ").is_none().then_some(TimeZone::UTC));
    read_time(typed, now, zone.as_ref())
        .map_err(|why| Stopped::invalid(about(flag, format!("`{typed}` {why}"))))
}
