//! Reads EC2's status checks of the etcd volumes and their instances.
//!
//! The calls name the resources. EC2 appears to apply a filter only after paging, so a filtered
//! listing would take a call for every thousand unrelated resources in the region.

use std::collections::BTreeSet;
use std::time::Duration;

use aws_sdk_ec2::types::{
    InstanceStatus, InstanceStatusSummary, SummaryStatus, VolumeStatusInfo, VolumeStatusInfoStatus,
    VolumeStatusItem, VolumeStatusName,
};
use etcd_backup_core::model::ec2::ids::{InstanceId, VolumeId};
use etcd_backup_core::model::ec2::node_state::{InactiveNodes, InactiveState};
use etcd_backup_core::model::ec2::status_checks::{StatusCall, StatusChecks, VolumeFault};
use etcd_backup_core::model::ec2::volume::Volume;
use futures::future::join_all;
use tokio::time::{Instant, timeout_at};

use super::client::Ec2Client;
use crate::aws::error::{AwsError, AwsErrorKind};

const DESCRIBE_VOLUME_STATUS: &str = StatusCall::Volumes.action();
const DESCRIBE_INSTANCE_STATUS: &str = StatusCall::Instances.action();
/// The most IDs that `DescribeInstanceStatus` accepts.
const MAX_IDS: usize = 100;
/// Into how many calls a call is split if one of its resources is gone.
const SPLIT_FACTOR: usize = 10;

const INACTIVE_STATES: [(&str, InactiveState); 5] = [
    ("pending", InactiveState::Pending),
    ("stopping", InactiveState::Stopping),
    ("stopped", InactiveState::Stopped),
    ("shutting-down", InactiveState::ShuttingDown),
    ("terminated", InactiveState::Terminated),
];

/// Timeout for status calls. It is short because they may hang during the very outage that they
/// would report.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);

impl Ec2Client {
    /// Returns the failed status checks of these volumes, of the instances that they are attached to
    /// and of `nodes`, and those of the instances that are not running. The checks are optional, so
    /// an error is only recorded in the result.
    pub async fn status_checks(
        &self,
        volumes: &[Volume],
        nodes: impl IntoIterator<Item = &InstanceId>,
    ) -> (StatusChecks, InactiveNodes) {
        let existing = volumes
            .iter()
            .filter(|volume| !volume.is_deleting_or_deleted());
        let volume_ids = existing.map(|volume| volume.id.to_string()).collect();
        let attached = volumes.iter().flat_map(|volume| &volume.attached_to);
        let mut node_ids: BTreeSet<String> = attached.map(ToString::to_string).collect();
        node_ids.extend(nodes.into_iter().map(ToString::to_string));

        let ((volumes, volume_error), (nodes, node_error)) = tokio::join!(
            Box::pin(read_by_id(DESCRIBE_VOLUME_STATUS, volume_ids, |ids| self
                .volume_statuses(ids))),
            Box::pin(read_by_id(DESCRIBE_INSTANCE_STATUS, node_ids, |ids| self
                .instance_statuses(ids))),
        );
        let mut failed_calls = BTreeSet::new();
        if volume_error.is_some() {
            failed_calls.insert(StatusCall::Volumes);
        }
        if node_error.is_some() {
            failed_calls.insert(StatusCall::Instances);
        }
        let mut checks = StatusChecks {
            failed_calls,
            volumes: volumes.iter().filter_map(impaired_volume).collect(),
            read_error: volume_error
                .or(node_error)
                .as_ref()
                .map(describe_status_error),
            ..StatusChecks::default()
        };
        let mut inactive = InactiveNodes::new();
        for status in &nodes {
            let Ok(id) = InstanceId::parse(status.instance_id().unwrap_or_default()) else {
                continue;
            };
            if let Some(state) = inactive_state(status) {
                inactive.insert(id, state);
                continue;
            }
            let system = status
                .system_status()
                .and_then(InstanceStatusSummary::status);
            if system == Some(&SummaryStatus::Impaired) {
                checks.impaired_hosts.insert(id.clone());
            }
            let attached_ebs = status.attached_ebs_status().and_then(|ebs| ebs.status());
            if attached_ebs == Some(&SummaryStatus::Impaired) {
                checks.ebs_unreachable.insert(id);
            }
        }
        (checks, inactive)
    }

    async fn volume_statuses(&self, ids: Vec<String>) -> Result<Vec<VolumeStatusItem>, AwsError> {
        let call = self
            .client
            .describe_volume_status()
            .set_volume_ids(Some(ids));
        let response = call.send().await;
        let response =
            response.map_err(|error| AwsError::from_sdk(DESCRIBE_VOLUME_STATUS, &error))?;
        Ok(response.volume_statuses.unwrap_or_default())
    }

    /// Also tells which instances are not running. That needs no permission for
    /// `DescribeInstances`.
    async fn instance_statuses(&self, ids: Vec<String>) -> Result<Vec<InstanceStatus>, AwsError> {
        let call = self
            .client
            .describe_instance_status()
            .include_all_instances(true);
        let response = call.set_instance_ids(Some(ids)).send().await;
        let response =
            response.map_err(|error| AwsError::from_sdk(DESCRIBE_INSTANCE_STATUS, &error))?;
        Ok(response.instance_statuses.unwrap_or_default())
    }
}

/// Reads the statuses of the resources that still exist, and returns them with the first error.
///
/// EC2 fails a whole call if one of its resources is gone, so such a call is repeated in parts.
async fn read_by_id<T, F>(
    call: &'static str,
    ids: BTreeSet<String>,
    read: impl Fn(Vec<String>) -> F,
) -> (Vec<T>, Option<AwsError>)
where
    F: Future<Output = Result<Vec<T>, AwsError>>,
{
    let deadline = Instant::now() + STATUS_TIMEOUT;
    let ids = Vec::from_iter(ids);
    let mut batches: Vec<&[String]> = ids.chunks(MAX_IDS).collect();
    let mut statuses = Vec::new();
    let mut first_error = None;
    while !batches.is_empty() {
        let calls = batches
            .iter()
            .map(|batch| timeout_at(deadline, read(batch.to_vec())));
        let responses = join_all(calls).await;
        for (batch, response) in std::mem::take(&mut batches).into_iter().zip(responses) {
            match response.unwrap_or_else(|_| Err(AwsError::no_response(call))) {
                Ok(found) => statuses.extend(found),
                Err(error) if error.kind != AwsErrorKind::NotFound => {
                    first_error.get_or_insert(error);
                }
                Err(_) if batch.len() == 1 => {}
                Err(_) => batches.extend(batch.chunks(batch.len().div_ceil(SPLIT_FACTOR))),
            }
        }
    }
    (statuses, first_error)
}

fn inactive_state(status: &InstanceStatus) -> Option<InactiveState> {
    let listed = status.instance_state()?.name()?.as_str();
    let (_, state) = INACTIVE_STATES
        .into_iter()
        .find(|(name, _)| *name == listed)?;
    Some(state)
}

fn impaired_volume(status: &VolumeStatusItem) -> Option<(VolumeId, VolumeFault)> {
    let id = VolumeId::parse(status.volume_id()?).ok()?;
    Some((id, volume_fault(status.volume_status()?)?))
}

fn volume_fault(status: &VolumeStatusInfo) -> Option<VolumeFault> {
    if status.status() != Some(&VolumeStatusInfoStatus::Impaired) {
        return None;
    }
    let mut details = status.details().iter();
    let is_disabled = details.any(|detail| {
        detail.name() == Some(&VolumeStatusName::IoEnabled) && detail.status() == Some("failed")
    });
    Some(if is_disabled {
        VolumeFault::IoDisabled
    } else {
        VolumeFault::Stalled
    })
}

/// Explains why the status checks are unavailable. A denial names both permissions.
fn describe_status_error(error: &AwsError) -> String {
    if error.kind == AwsErrorKind::Denied {
        let advice =
            format!("Allow ec2:{DESCRIBE_VOLUME_STATUS} and ec2:{DESCRIBE_INSTANCE_STATUS}");
        error.append_request_id(advice).to_string()
    } else {
        error.to_string()
    }
}
