//! What a trial asks of the account: through the stack's functions, or with the caller's own
//! permissions.

use std::time::Duration;

use etcd_backup_core::contract::advice::Request;
use etcd_backup_core::contract::backup;
use etcd_backup_core::contract::metric::Metric;
use etcd_backup_core::contract::restore::{Answer, Event, ListResult, Mode, RestoreResult};
use etcd_backup_core::model::ec2::ids::{SnapshotId, VolumeId};
use etcd_backup_core::model::ec2::required_tags;
use etcd_backup_core::model::ec2::tags::{self, Tags};
use etcd_backup_core::model::snapshot::SnapshotState;
use etcd_backup_core::model::trial::Belongings;
use etcd_backup_core::text;
use jiff::Timestamp;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::sleep;

use super::volume::{GIB, blocks};
use crate::aws::clients::SdkConfig;
use crate::aws::ebs::Ebs;
use crate::aws::ec2::Ec2;
use crate::aws::failure::{Failure, Meaning};
use crate::aws::functions::{Functions, NoSettings};
use crate::aws::metrics;
use crate::lambda::{invoke, read_answer};
use crate::operations::backup::Backup;
use crate::operations::restore::Restore;
use crate::operations::sink::Progress;
use crate::operations::{Operation, Run, Stopped, configured};

/// How often, and how many times, a trial looks whether something has happened: for a quarter of an
/// hour.
const PAUSE: Duration = Duration::from_secs(5);
const LOOKS: usize = 180;

/// What a step found, or why it did not work.
pub(super) type Found<T = ()> = Result<(T, Shown), Why>;

/// Why a step did not work.
pub(super) struct Why(pub(super) String);

macro_rules! reasons {
    ($($error:ty),+) => {
        $(impl From<$error> for Why {
            fn from(error: $error) -> Self {
                Self(error.to_string())
            }
        })+
    };
}

reasons!(String, &str, Failure, NoSettings);

impl From<Stopped> for Why {
    fn from(Stopped { cause, message, .. }: Stopped) -> Self {
        Self(format!("{}: {}", cause.name(), message.as_str()))
    }
}

/// What a step that did not fail has shown.
pub(super) enum Shown {
    /// It works.
    Works(String),
    /// Nothing, for this reason.
    Nothing(String),
}

#[allow(clippy::unnecessary_wraps, reason = "it is how a step ends well")]
pub(super) fn works<T>(found: T, message: impl Into<String>) -> Found<T> {
    Ok((found, Shown::Works(message.into())))
}

pub(super) struct Account<'a> {
    pub(super) sdk: &'a SdkConfig,
    /// How the names of the deployed functions begin, if these do the work.
    pub(super) stack: Option<&'a str>,
    pub(super) ec2: Ec2,
    /// The tags that the account's policies require, as `key=value,...`.
    pub(super) snapshot_tags: String,
    pub(super) volume_tags: String,
    pub(super) run: Run<'a>,
}

impl Account<'_> {
    /// Asks whether the caller could find and delete what a trial makes. The dry runs name ids that
    /// do not exist, and EC2 may say only that.
    pub(super) async fn rights(&self, cluster: &str) -> Found {
        let snapshot = SnapshotId::parse("snap-00000000").map_err(|error| error.to_string())?;
        let volume = VolumeId::parse("vol-00000000").map_err(|error| error.to_string())?;
        let mut belongings = Belongings::of(cluster);
        belongings.snapshots.insert(snapshot.clone());
        self.ec2.around_trials(&belongings).await?;
        let answers = [
            self.ec2.would_delete_snapshot(&snapshot).await,
            self.ec2.would_delete_volume(&volume).await,
            self.may_mark(&snapshot).await,
        ];
        match answers
            .into_iter()
            .filter_map(Result::err)
            .max_by_key(|failure| failure.meaning == Meaning::Denied)
        {
            Some(denied) if denied.meaning == Meaning::Denied => Err(denied.into()),
            Some(_) => Ok((
                (),
                Shown::Nothing(
                    "EC2 tells that only for what exists, so it is asked again then".to_owned(),
                ),
            )),
            None => works((), "EC2 would allow it"),
        }
    }

    /// Guard rails let the same roles write this tool's tags, and delete its snapshots.
    async fn may_mark(&self, snapshot: &SnapshotId) -> Result<(), Failure> {
        let mark = Tags::from([(tags::RECOVERY_POINT.to_owned(), String::new())]);
        let mut asked = self
            .ec2
            .would_tag_snapshot(snapshot, &mark, &self.ec2.permit().await)
            .await;
        if let Some(denied) = asked
            .as_mut()
            .err()
            .filter(|failure| failure.meaning == Meaning::Denied)
        {
            denied.message = text![
                "your role may not write this tool's tags. It needs ec2:CreateTags for all \
                 snapshots, and guard rails must name it in `Trusted`: {denied}"
            ];
        }
        asked
    }

    /// Whether the stack has this function, which is optional.
    pub(super) async fn has(&self, function: &str) -> Result<bool, Why> {
        let Some(prefix) = self.stack else {
            return Ok(false);
        };
        Ok(Functions::new(self.sdk)
            .settings(&format!("{prefix}-{function}"))
            .await?
            .is_some())
    }

    /// Has an operation answer the event: in the stack's function if there is a stack.
    pub(super) async fn ask<O>(&self, event: O::Event) -> Result<O::Answer, Stopped>
    where
        O: Operation<Event: Clone + Into<Request>, Answer: DeserializeOwned>,
    {
        if self.stack.is_none() {
            return self.here::<O>(event).await;
        }
        let request: Request = event.into();
        read_answer(&self.invoke(request.function(), &request.fields()).await?)
    }

    pub(super) async fn invoke(
        &self,
        function: &str,
        event: &impl Serialize,
    ) -> Result<Value, Stopped> {
        invoke(
            &Functions::new(self.sdk),
            &format!("{}-{function}", self.stack.unwrap_or_default()),
            event,
        )
        .await
    }

    /// The same with the caller's own permissions.
    pub(super) async fn here<O: Operation>(&self, event: O::Event) -> Result<O::Answer, Stopped> {
        let config = configured(|name| match name {
            "PRUNE" => Some("off".to_owned()),
            "EVENT_BUS" => Some(String::new()),
            "FOREIGN_SNAPSHOTS" => Some("account".to_owned()),
            "SNAPSHOT_TAGS" => Some(self.snapshot_tags.clone()),
            "VOLUME_TAGS" => Some(self.volume_tags.clone()),
            _ => None,
        })?;
        let id = &format!("{:032x}", fastrand::u128(..));
        O::new(config, self.sdk)
            .answer(event, Run { id, ..self.run })
            .await
    }

    /// The recovery points of a cluster.
    pub(super) async fn list(&self, cluster: &str) -> Result<ListResult, Why> {
        let event = Event {
            mode: Some(Mode::List),
            cluster: Some(cluster.to_owned()),
            ..Event::default()
        };
        match self.ask::<Restore>(event).await? {
            Answer::List(listed) => Ok(listed),
            Answer::Restore(_) => Err("it returned no list".into()),
        }
    }

    async fn pause(&self, why: &str) {
        self.run.sink.progress(Progress::Waiting(why));
        sleep(PAUSE).await;
    }

    /// Writes the snapshot of the small volume, through the EBS direct APIs.
    pub(super) async fn first(&self, cluster: &str) -> Found<SnapshotId> {
        let blocks = blocks().map_err(|error| error.to_string())?;
        let description = Belongings::of(cluster).descriptions();
        let tags = required_tags::parse(&self.snapshot_tags)
            .map_err(|error| format!("SNAPSHOT_TAGS: {error}"))?;
        let first = Ebs::new(self.sdk)
            .write(GIB, &description, &tags, &blocks)
            .await?;
        self.completed(&first).await?;
        self.may_mark(&first).await?;
        self.ec2.would_delete_snapshot(&first).await?;
        works(first.clone(), first.to_string())
    }

    /// Makes the volume as a restore of another tool's snapshot does.
    pub(super) async fn volume(&self, of: Event, first: &SnapshotId) -> Found {
        let (member, zone) = (Some("a/a".to_owned()), Some(self.ec2.zone().await?));
        let event = Event {
            snapshot: Some(first.to_string()),
            member,
            zone,
            allow_foreign: Some(true),
            ..of
        };
        let plan = applicable(self.here::<Restore>(event).await?)?;
        let applied = result(self.here::<Restore>(plan).await?)?;
        let made = applied
            .members
            .first()
            .and_then(|member| member.new_volume.as_deref())
            .unwrap_or_default();
        let volume = VolumeId::parse(made).map_err(|error| error.to_string())?;
        self.ec2.would_delete_volume(&volume).await?;
        works((), volume.to_string())
    }

    /// Returns the time of its recovery point. The stack's schedule may add a newer one.
    pub(super) async fn backup(&self, event: backup::Event) -> Found<Timestamp> {
        let backup::Answer::Backup(taken) = self.ask::<Backup>(event).await? else {
            return Err("it took nothing".into());
        };
        let id = taken
            .recovery_points
            .iter()
            .flat_map(|point| &point.members)
            .find_map(|one| one.snapshot.as_deref());
        let id = SnapshotId::parse(id.unwrap_or_default()).map_err(|error| error.to_string())?;
        self.completed(&id).await?;
        works(taken.slot, id.to_string())
    }

    /// Waits until EC2's notification has led to a verdict.
    pub(super) async fn notification(&self, cluster: &str) -> Found {
        let settings = Functions::new(self.sdk)
            .settings(&format!("{}-verify", self.stack.unwrap_or_default()))
            .await?;
        if settings
            .is_some_and(|settings| settings.get("VERIFY").is_some_and(|reads| reads == "off"))
        {
            return Ok(((), Shown::Nothing("the stack has Verify=off".to_owned())));
        }
        for _ in 0..LOOKS {
            if self
                .list(cluster)
                .await?
                .recovery_points
                .iter()
                .any(|point| point.verified.is_some())
            {
                return works((), "verify has read the snapshot by itself");
            }
            self.pause("EC2 notifies the stack of the snapshot, and `verify` reads it")
                .await;
        }
        Err(
            "no verdict came within a quarter of an hour: look at the log of verify, and at its \
             queue"
                .into(),
        )
    }

    /// Waits until CloudWatch has counted the trial's undo. The alarms get their metrics in the
    /// same way.
    pub(super) async fn metrics(&self, since: Timestamp) -> Found {
        for _ in 0..LOOKS {
            if metrics::has_value(self.sdk, Metric::RestoresUndone, since).await? {
                return works((), "CloudWatch has counted the undo");
            }
            self.pause("CloudWatch counts the undo").await;
        }
        Err(
            "CloudWatch did not count the undo within a quarter of an hour: look at the log of \
             restore"
                .into(),
        )
    }

    async fn completed(&self, snapshot: &SnapshotId) -> Result<(), Why> {
        for _ in 0..LOOKS {
            let (listed, _) = self
                .ec2
                .account_snapshot(snapshot, &self.ec2.permit().await)
                .await?;
            match listed.first().map(|one| one.state) {
                Some(SnapshotState::Completed) => return Ok(()),
                Some(SnapshotState::Error) => return Err(format!("{snapshot} failed").into()),
                _ => self.pause(&format!("EBS completes {snapshot}")).await,
            }
        }
        Err(format!("{snapshot} was not completed within a quarter of an hour").into())
    }
}

/// The event that applies a plan, or what stands in its way.
pub(super) fn applicable(plan: Answer) -> Result<Event, Why> {
    let RestoreResult {
        apply, refusals, ..
    } = result(plan)?;
    apply.ok_or_else(|| {
        refusals
            .first()
            .map_or("it returned no plan", |refusal| &refusal.message)
            .into()
    })
}

/// The result of a plan, an apply or an undo.
pub(super) fn result(answer: Answer) -> Result<RestoreResult, Why> {
    match answer {
        Answer::Restore(result) => Ok(*result),
        Answer::List(_) => Err("it returned a list".into()),
    }
}
