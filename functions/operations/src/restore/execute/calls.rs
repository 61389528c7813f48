//! Makes a restore's EC2 calls concurrently, respects the deadline, and collects all errors.

use etcd_backup_core::model::ec2::ids::{EtcdClusterId, Member, VolumeId};
use etcd_backup_core::model::ec2::volume::Volume;
use etcd_backup_core::model::restore_tags::retirement::TagChange;
use etcd_backup_core::restore::MemberRestorePlan;
use futures::future::join_all;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::interruption::{FailedCall, RestoreInterruption};
use super::poll::PollBackoff;
use crate::aws::ec2::Ec2Client;
use crate::aws::error::AwsError;
use crate::sink::{ProgressUpdate, Sink};
use crate::{Deadline, RunContext};

/// The EC2 client, deadline and progress sink for one apply or undo.
pub(super) struct RestoreClient<'a> {
    ec2: &'a Ec2Client,
    deadline: Deadline,
    sink: &'a dyn Sink,
    etcd_cluster: &'a EtcdClusterId,
}

impl<'a> RestoreClient<'a> {
    pub(super) fn new(
        ec2: &'a Ec2Client,
        run: RunContext<'a>,
        etcd_cluster: &'a EtcdClusterId,
    ) -> Self {
        Self {
            ec2,
            deadline: run.deadline,
            sink: run.sink,
            etcd_cluster,
        }
    }

    /// Lists the volumes relevant to the restore.
    pub(super) async fn list_volumes(&self) -> Result<Vec<Volume>, RestoreInterruption> {
        match with_deadline(
            self.deadline,
            self.ec2.volumes_for_restore(self.etcd_cluster),
        )
        .await
        {
            Ok((volumes, _unreadable)) => Ok(volumes),
            Err(error) => Err(RestoreInterruption::from_failures(&[FailedCall::from(
                error,
            )])),
        }
    }

    /// Polls the volumes until a change is visible or the propagation timeout expires. `change`
    /// describes it in messages.
    async fn list_until(
        &self,
        change: &str,
        is_visible: impl Fn(&[Volume]) -> bool,
    ) -> Result<Vec<Volume>, RestoreInterruption> {
        let mut backoff = PollBackoff::for_tags();
        loop {
            let volumes = self.list_volumes().await?;
            if is_visible(&volumes) {
                return Ok(volumes);
            }
            let reason = format!("EC2 does not show {change}");
            if backoff.is_expired() {
                return Err(RestoreInterruption::Retry(reason.into()));
            }
            self.wait(&mut backoff, &reason).await?;
        }
    }

    /// Checks with dry runs that EC2 would allow all these changes. A denial after the first
    /// volumes were retired would leave members without a volume.
    pub(super) async fn dry_run_changes(
        &self,
        changes: &[TagChange],
    ) -> Result<(), RestoreInterruption> {
        let results = join_all(changes.iter().map(|change| self.dry_run_change(change))).await;
        let mut failed = Vec::new();
        for error in results.into_iter().filter_map(Result::err) {
            let reason = if error.is_transient() {
                "did not confirm that it would allow it"
            } else {
                "would not allow it"
            };
            failed.push(FailedCall {
                prefix: format!("this run did not retire any volumes, because EC2 {reason}: "),
                error,
            });
        }
        RestoreInterruption::check(&failed)
    }

    /// Writes the tags of all these changes.
    pub(super) async fn create_tags(
        &self,
        changes: &[TagChange],
    ) -> Result<(), RestoreInterruption> {
        let mut calls = Vec::new();
        for change in changes {
            if !change.write.is_empty() {
                calls.push(self.tag_volume(change));
            }
        }
        self.run_concurrently(calls).await
    }

    /// Removes the tags of all these changes.
    pub(super) async fn delete_tags(
        &self,
        changes: &[TagChange],
    ) -> Result<(), RestoreInterruption> {
        let mut calls = Vec::new();
        for change in changes {
            if !change.remove.is_empty() {
                calls.push(self.untag_volume(change));
            }
        }
        self.run_concurrently(calls).await
    }

    /// Applies tag changes. Removes tags only after EC2 lists the added ones, so that no tag is
    /// ever lost.
    pub(super) async fn change_tags(
        &self,
        changes: &[TagChange],
    ) -> Result<Vec<Volume>, RestoreInterruption> {
        self.create_tags_and_wait(changes).await?;
        self.delete_tags_and_wait(changes).await
    }

    /// Writes tags, and returns the first listing that shows them.
    pub(super) async fn create_tags_and_wait(
        &self,
        changes: &[TagChange],
    ) -> Result<Vec<Volume>, RestoreInterruption> {
        self.create_tags(changes).await?;
        let are_written =
            |volumes: &[Volume]| changes.iter().all(|change| change.is_written(volumes));
        self.list_until("the tags that were written", are_written)
            .await
    }

    /// Removes tags, and returns the first listing without them.
    pub(super) async fn delete_tags_and_wait(
        &self,
        changes: &[TagChange],
    ) -> Result<Vec<Volume>, RestoreInterruption> {
        self.delete_tags(changes).await?;
        let are_removed =
            |volumes: &[Volume]| changes.iter().all(|change| change.is_removed(volumes));
        self.list_until("that the tags are gone", are_removed).await
    }

    /// Runs the calls concurrently and waits for all of them, even if one fails. Starts none if the
    /// deadline is near.
    async fn run_concurrently(
        &self,
        calls: Vec<impl Future<Output = Result<(), AwsError>>>,
    ) -> Result<(), RestoreInterruption> {
        self.check_deadline()?;
        let results = join_all(calls).await;
        let failed: Vec<FailedCall> = results
            .into_iter()
            .filter_map(Result::err)
            .map(FailedCall::from)
            .collect();
        RestoreInterruption::check(&failed)
    }

    /// Creates a member's new volume.
    pub(super) async fn create_volume(
        &self,
        member: &MemberRestorePlan,
    ) -> Result<VolumeId, AwsError> {
        let call = async {
            let permit = self.ec2.permit().await;
            self.ec2
                .create_volume_with_tag_fallback(&member.new, &permit)
                .await
        };
        Ok(with_deadline(self.deadline, call).await?.id)
    }

    async fn dry_run_change(&self, change: &TagChange) -> Result<(), AwsError> {
        let TagChange {
            volume,
            write,
            remove,
        } = change;
        let call = async {
            let permit = self.ec2.permit().await;
            self.ec2
                .dry_run_change_tags(volume, write, remove, &permit)
                .await
        };
        with_deadline(self.deadline, call).await
    }

    /// Writes the tags of one change.
    pub(super) async fn tag_volume(&self, change: &TagChange) -> Result<(), AwsError> {
        let call = async {
            let permit = self.ec2.permit().await;
            self.ec2
                .tag_volume(&change.volume, &change.write, &permit)
                .await
        };
        with_deadline(self.deadline, call).await
    }

    /// Removes the tags of one change.
    pub(super) async fn untag_volume(&self, change: &TagChange) -> Result<(), AwsError> {
        let call = async {
            let permit = self.ec2.permit().await;
            self.ec2
                .untag_volume(&change.volume, &change.remove, &permit)
                .await
        };
        with_deadline(self.deadline, call).await
    }

    /// Fails if the deadline is too close to start new work.
    pub(super) fn check_deadline(&self) -> Result<(), RestoreInterruption> {
        if Instant::now() < self.deadline.stop_starting {
            return Ok(());
        }
        Err(RestoreInterruption::Retry(
            "the time limit is almost reached".into(),
        ))
    }

    /// Reports a completed action to the operator.
    pub(super) fn report_done(&self, message: &str) {
        self.sink
            .progress(ProgressUpdate::Changed(self.etcd_cluster, message));
    }

    /// Reports why the run is waiting, and sleeps. Fails if the deadline is near afterward.
    pub(super) async fn wait(
        &self,
        pause: &mut PollBackoff,
        reason: &str,
    ) -> Result<(), RestoreInterruption> {
        self.sink.progress(ProgressUpdate::Waiting(reason));
        let end = Instant::now() + pause.next_delay();
        sleep_until(end.min(self.deadline.stop_starting)).await;
        self.check_deadline()
    }
}

/// Makes one call, and stops waiting for it at the deadline.
pub(super) async fn with_deadline<T>(
    deadline: Deadline,
    call: impl Future<Output = Result<T, AwsError>>,
) -> Result<T, AwsError> {
    let response = timeout_at(deadline.stop_waiting, call).await;
    response.unwrap_or_else(|_| Err(AwsError::no_response("EC2")))
}

/// The changes without their members.
pub(super) fn without_members(changes: &[(Member, TagChange)]) -> Vec<TagChange> {
    changes.iter().map(|(_, change)| change.clone()).collect()
}
