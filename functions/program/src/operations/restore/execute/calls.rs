//! Makes the calls of a run: several at once, and none after the deadline. It collects all
//! failures.

use std::time::Duration;

use etcd_backup_core::model::ec2::ids::{EtcdClusterId, Member};
use etcd_backup_core::model::ec2::volume::Volume;
use etcd_backup_core::model::restore_marks::parking::TagChange;
use futures::future::join_all;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::interruption::Interruption;
use crate::aws::ec2::{Ec2, Permit};
use crate::aws::failure::Failure;
use crate::operations::Deadline;
use crate::operations::sink::{Progress, Sink};

/// How long EC2's listings may lag behind a change.
const LAG: Duration = Duration::from_secs(30);

pub(super) struct Calls<'a> {
    pub(super) ec2: &'a Ec2,
    pub(super) deadline: Deadline,
    pub(super) sink: &'a dyn Sink,
    pub(super) etcd_cluster: &'a EtcdClusterId,
}

impl Calls<'_> {
    /// The volumes as EC2 lists them now.
    pub(super) async fn list_volumes(&self) -> Result<Vec<Volume>, Interruption> {
        let listed = self.call(self.ec2.volumes_around(self.etcd_cluster)).await;
        listed
            .map(|(volumes, _)| volumes)
            .map_err(|failure| Interruption::of(&[(String::new(), failure)]))
    }

    /// Lists the volumes until `is_so` is true, or until EC2 has had enough time to show it.
    pub(super) async fn list_until(
        &self,
        what: &str,
        is_so: impl Fn(&[Volume]) -> bool,
    ) -> Result<Vec<Volume>, Interruption> {
        let mut pause = Pause::for_tags();
        loop {
            let volumes = self.list_volumes().await?;
            if is_so(&volumes) {
                return Ok(volumes);
            }
            let why = format!("EC2 does not show {what}");
            if pause.is_over() {
                return Err(Interruption::Retry(why.into()));
            }
            self.pause(&mut pause, &why).await?;
        }
    }

    /// Asks EC2 whether it would allow all these changes. If a policy denied one of them after the
    /// first volumes were retired, the members would have no volume.
    pub(super) async fn ask(&self, changes: &[TagChange]) -> Result<(), Interruption> {
        let asked = join_all(changes.iter().map(
            |TagChange {
                 volume,
                 write,
                 take,
             }| {
                self.call(async {
                    self.ec2
                        .would_change_tags(volume, write, take, &self.ec2.permit().await)
                        .await
                })
            },
        ));
        let failures = asked
            .await
            .into_iter()
            .filter_map(Result::err)
            .map(|failure| {
                let why = if failure.is_passing() {
                    "did not say whether it would allow it"
                } else {
                    "would not allow it"
                };
                (
                    format!("this run has retired no volume, because EC2 {why}: "),
                    failure,
                )
            });
        let failures: Vec<(String, Failure)> = failures.collect();
        if failures.is_empty() {
            Ok(())
        } else {
            Err(Interruption::of(&failures))
        }
    }

    /// Writes the tags of all these changes.
    pub(super) async fn write(
        &self,
        changes: impl Iterator<Item = &TagChange>,
    ) -> Result<(), Interruption> {
        let write = |change: &TagChange| {
            let TagChange { volume, write, .. } = change.clone();
            async move {
                self.call(async {
                    self.ec2
                        .tag_volume(&volume, &write, &self.ec2.permit().await)
                        .await
                })
                .await
            }
        };
        self.all(changes.filter(|change| !change.write.is_empty()).map(write))
            .await
    }

    /// Removes the tags of all these changes.
    pub(super) async fn take(
        &self,
        changes: impl Iterator<Item = &TagChange>,
    ) -> Result<(), Interruption> {
        let take = |change: &TagChange| {
            let TagChange { volume, take, .. } = change.clone();
            async move {
                self.call(async {
                    self.ec2
                        .untag_volume(&volume, &take, &self.ec2.permit().await)
                        .await
                })
                .await
            }
        };
        self.all(changes.filter(|change| !change.take.is_empty()).map(take))
            .await
    }

    /// Writes tags, and removes others only after EC2 shows the written ones. So no tag is ever
    /// lost.
    pub(super) async fn change(&self, changes: &[TagChange]) -> Result<Vec<Volume>, Interruption> {
        self.write_and_see(changes).await?;
        self.take_and_see(changes).await
    }

    pub(super) async fn take_and_see(
        &self,
        changes: &[TagChange],
    ) -> Result<Vec<Volume>, Interruption> {
        self.take(changes.iter()).await?;
        let taken = |volumes: &[Volume]| changes.iter().all(|change| change.is_taken(volumes));
        self.list_until("that the tags are gone", taken).await
    }

    pub(super) async fn write_and_see(
        &self,
        changes: &[TagChange],
    ) -> Result<Vec<Volume>, Interruption> {
        self.write(changes.iter()).await?;
        let written = |volumes: &[Volume]| changes.iter().all(|change| change.is_written(volumes));
        self.list_until("the tags that were written", written).await
    }

    async fn all(
        &self,
        calls: impl Iterator<Item = impl Future<Output = Result<(), Failure>>>,
    ) -> Result<(), Interruption> {
        self.check_time()?;
        let failed = join_all(calls).await.into_iter().filter_map(Result::err);
        let failures: Vec<(String, Failure)> =
            failed.map(|failure| (String::new(), failure)).collect();
        if failures.is_empty() {
            Ok(())
        } else {
            Err(Interruption::of(&failures))
        }
    }

    /// Makes one call, and stops waiting for it at the deadline.
    pub(super) async fn call<T>(
        &self,
        call: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let answer = timeout_at(self.deadline.stop_waiting, call).await;
        answer.unwrap_or_else(|_| Err(Failure::no_answer("EC2")))
    }

    pub(super) async fn permit(&self) -> Permit {
        self.ec2.permit().await
    }

    /// An error if the deadline is near: then nothing new may start.
    pub(super) fn check_time(&self) -> Result<(), Interruption> {
        if Instant::now() < self.deadline.stop_starting {
            return Ok(());
        }
        Err(Interruption::Retry("the deadline is near".into()))
    }

    /// Tells what has been done.
    pub(super) fn did(&self, what: &str) {
        self.sink.progress(Progress::Did(self.etcd_cluster, what));
    }

    pub(super) async fn pause(&self, pause: &mut Pause, why: &str) -> Result<(), Interruption> {
        self.sink.progress(Progress::Waiting(why));
        sleep_until((Instant::now() + pause.next()).min(self.deadline.stop_starting)).await;
        self.check_time()
    }
}

/// The changes without their members.
pub(super) fn changes(listed: &[(Member, TagChange)]) -> Vec<TagChange> {
    listed.iter().map(|(_, change)| change.clone()).collect()
}

/// Growing pauses between two listings.
pub(crate) struct Pause {
    next: Duration,
    longest: Duration,
    until: Instant,
}

impl Pause {
    /// EC2 shows new tags within a moment.
    pub(crate) fn for_tags() -> Self {
        Self {
            next: Duration::from_millis(200),
            longest: Duration::from_secs(2),
            until: Instant::now() + LAG,
        }
    }

    /// A new volume takes seconds or minutes.
    pub(crate) fn for_volumes() -> Self {
        Self {
            next: Duration::from_secs(1),
            longest: Duration::from_secs(5),
            until: Instant::now() + LAG,
        }
    }

    /// Whether EC2 has had enough time to show what was done.
    pub(crate) fn is_over(&self) -> bool {
        Instant::now() >= self.until
    }

    pub(crate) fn next(&mut self) -> Duration {
        let next = self.next;
        self.next = (next * 2).min(self.longest);
        next
    }
}
