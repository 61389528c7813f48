//! Marks a cluster as deleted on purpose. The same event may be sent again.

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::backup::{DeletionResponse, Outcome};
use etcd_backup_contract::text;
use etcd_backup_core::backup::deletion::Acceptance;
use futures::future::join_all;
use tokio::time::timeout_at;

use crate::aws::ec2::Ec2;
use crate::aws::error::AwsError;
use crate::{OperationError, Run};

pub(super) async fn accept(
    ec2: &Ec2,
    acceptance: Acceptance,
    run: Run<'_>,
) -> Result<DeletionResponse, OperationError> {
    let marked = timeout_at(run.deadline.stop_waiting, mark_points(ec2, &acceptance)).await;
    if let Err(failure) = marked.unwrap_or_else(|_| Err(AwsError::no_response("CreateTags"))) {
        return Err(OperationError::outside(text![
            "not all of the cluster counts as deleted yet: ",
            failure.message,
            ". When that is corrected, ",
            Remedy::again()
        ]));
    }
    Ok(DeletionResponse {
        outcome: Outcome::Accepted,
        ..acceptance.response
    })
}

async fn mark_points(
    ec2: &Ec2,
    Acceptance { tags, points, .. }: &Acceptance,
) -> Result<(), AwsError> {
    let mark = async |snapshot| ec2.tag_snapshot(snapshot, tags, &ec2.permit().await).await;
    for snapshots in points {
        let results = join_all(snapshots.iter().map(mark)).await;
        if results.iter().all(Result::is_err) {
            return results.into_iter().collect();
        }
    }
    Ok(())
}
