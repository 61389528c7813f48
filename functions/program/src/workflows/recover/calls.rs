//! Makes the calls that the core has decided on, and remembers what EC2's listings may not show
//! yet.

use etcd_backup_core::model::ec2::ids::{SnapshotId, VolumeId};
use etcd_backup_core::model::ec2::tags;
use etcd_backup_core::model::restore_marks::parking::TagChange;
use etcd_backup_core::recover::{Call, NewSnapshot};
use futures::future::join_all;
use tokio::time::Instant;

use super::Recovery;
use crate::aws::failure::{Failure, Meaning};

/// How often an optional snapshot is tried. EC2 refuses one for 15 s after another of the same
/// volume.
const TRIES: u32 = 18;

/// What a call has made.
enum Made {
    Nothing,
    Volume(VolumeId),
    Snapshot(SnapshotId),
}

impl Recovery<'_> {
    /// Asks whether a policy would deny any of these calls. That changes nothing.
    pub(crate) async fn ask<'c>(
        &self,
        calls: impl IntoIterator<Item = &'c Call>,
    ) -> Result<(), Failure> {
        let ec2 = &self.ec2;
        let one = async |call: &Call| {
            let permit = ec2.permit().await;
            match call {
                Call::Record(snapshot, tags) => {
                    ec2.would_tag_snapshot(snapshot, tags, &permit).await
                }
                Call::Create(new) => match ec2.would_create_volume(new, &permit).await {
                    Err(Failure {
                        meaning: Meaning::Denied,
                        ..
                    }) => {
                        ec2.would_create_volume(&new.without_labels(), &permit)
                            .await
                    }
                    asked => asked,
                },
                Call::Retag(TagChange {
                    volume,
                    write,
                    take,
                }) => ec2.would_change_tags(volume, write, take, &permit).await,
                Call::Snapshot(NewSnapshot {
                    volume,
                    description,
                    tags,
                }) => ec2.would_take_snapshot(volume, description, tags).await,
                Call::Delete(snapshot) => ec2.would_delete_snapshot(snapshot).await,
                Call::Resize { group, .. } => self.auto_scaling.would_resize(group).await,
                Call::Terminate(instance) => ec2.would_terminate(instance).await,
            }
        };
        let answers = join_all(calls.into_iter().map(|call| Box::pin(one(call)))).await;
        // Only a policy's answer counts. A volume that has failed, say, is no reason against its
        // replacement.
        worst(answers.into_iter().filter_map(Result::err).filter(|one| {
            one.meaning == Meaning::Denied || one.is_passing() && one.meaning != Meaning::Busy
        }))
    }

    /// Makes all these calls at once.
    pub(super) async fn make(&mut self, calls: &[Call]) -> Result<(), Failure> {
        let failures = self.make_each(calls).await;
        worst(
            failures
                .into_iter()
                .map(|(call, failure)| match (call, failure.meaning) {
                    // EC2 protects the instance from termination, but its group still terminates it.
                    (Call::Terminate(_), Meaning::Refused) => Failure {
                        meaning: Meaning::Busy,
                        ..failure
                    },
                    _ => failure,
                }),
        )
    }

    /// The same for calls that the recovery can do without.
    pub(super) async fn try_out(&mut self, calls: &[Call]) {
        for (call, failure) in self.make_each(calls).await {
            if let Call::Snapshot(NewSnapshot { volume, .. }) = call {
                let tries = self.tries.entry(volume.clone()).or_default();
                *tries += 1;
                if failure.is_passing() && *tries < TRIES {
                    continue;
                }
                self.observed.not_snapshotted.insert(volume.clone());
            }
            self.left_out.push((call.clone(), failure));
        }
    }

    async fn make_each<'c>(&mut self, calls: &'c [Call]) -> Vec<(&'c Call, Failure)> {
        let made = join_all(calls.iter().map(|call| Box::pin(self.make_one(call)))).await;
        let mut failures = Vec::new();
        for (call, made) in calls.iter().zip(made) {
            match (call, made) {
                (_, Err(failure)) => failures.push((call, failure)),
                (Call::Create(new), Ok(Made::Volume(volume))) => {
                    self.observed.created.insert(new.snapshot.clone(), volume);
                }
                (Call::Snapshot(new), Ok(Made::Snapshot(snapshot))) => {
                    self.probes
                        .extend(new.tags.contains_key(tags::PROBE).then(|| snapshot.clone()));
                    self.unlisted.insert(snapshot, Instant::now());
                }
                (Call::Delete(probe), _) => drop(self.probes.remove(probe)),
                (Call::Record(anchor, tags), _) => {
                    let known = self
                        .observed
                        .snapshots
                        .iter_mut()
                        .filter(|one| one.id == *anchor);
                    known.for_each(|anchor| anchor.tags.extend(tags.clone()));
                }
                _ => {}
            }
        }
        failures
    }

    async fn make_one(&self, call: &Call) -> Result<Made, Failure> {
        let (ec2, permit) = (&self.ec2, self.ec2.permit().await);
        match call {
            Call::Create(new) => {
                return ec2
                    .create_volume_anyhow(new, &permit)
                    .await
                    .map(Made::Volume);
            }
            Call::Snapshot(NewSnapshot {
                volume,
                description,
                tags,
            }) => {
                return ec2
                    .take_snapshot(volume, description, tags)
                    .await
                    .map(|taken| Made::Snapshot(taken.snapshot));
            }
            Call::Record(snapshot, tags) => ec2.tag_snapshot(snapshot, tags, &permit).await?,
            Call::Retag(TagChange {
                volume,
                write,
                take,
            }) => {
                if !write.is_empty() {
                    ec2.tag_volume(volume, write, &permit).await?;
                }
                if !take.is_empty() {
                    ec2.untag_volume(volume, take, &permit).await?;
                }
            }
            Call::Delete(snapshot) => ec2.delete_snapshot(snapshot, &permit).await?,
            Call::Resize { group, size, max } => {
                self.auto_scaling.resize(group, *size, *max).await?
            }
            Call::Terminate(instance) => ec2.terminate(instance).await?,
        }
        Ok(Made::Nothing)
    }
}

/// The failure that says most: one that will not pass.
fn worst(failures: impl Iterator<Item = Failure>) -> Result<(), Failure> {
    failures.min_by_key(Failure::is_passing).map_or(Ok(()), Err)
}
