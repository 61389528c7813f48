//! The function `console`: shows the recovery points in a CloudWatch dashboard.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::console::Event;
use etcd_backup_core::console::{View, Viewer, describe, etcd_cluster, overview, point, refused};
use etcd_backup_core::model::ec2::ids::EtcdClusterId;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::snapshot::Snapshot;
use etcd_backup_core::status::{Assessment, Status, assess};
use etcd_backup_operations::aws::clients::SdkConfig;
use etcd_backup_operations::aws::config::ConsoleConfig;
use etcd_backup_operations::aws::ec2::Ec2;
use etcd_backup_operations::aws::error::AwsError;
use etcd_backup_operations::aws::fit::response;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::status::{Overview, observe};
use etcd_backup_operations::{Operation, OperationError, Run};
use serde_json::Value;
use tokio::time::timeout_at;

use crate::invocation::event::{accepted, read};
use crate::invocation::response::summarized;
use crate::invocation::run::{Function, Invocation};
use crate::summary;

/// The operation `status`, in a stack that may have the function `recover`.
pub(super) struct Console {
    overview: Overview,
    has_recover: bool,
}

impl Operation for Console {
    type Config = ConsoleConfig;
    type Event = Event;
    type Request = Scope;
    type Response = Status;

    fn new(config: ConsoleConfig, sdk: &SdkConfig) -> Self {
        Self {
            overview: Overview::new(config.backup, sdk),
            has_recover: config.has_recover,
        }
    }

    fn accept(&self, event: Event, run: Run<'_>) -> Result<Scope, Text> {
        self.overview.accept(event, run)
    }

    async fn run(&self, scope: Scope, run: Run<'_>) -> Result<Status, OperationError> {
        self.overview.run(scope, run).await
    }
}

impl Function for Console {
    fn accepted(&self) -> String {
        accepted(Event::FIELDS, "")
    }

    /// A dashboard gets a view, also for an error, because it has no other place for it.
    async fn handle(
        &self,
        mut event: Value,
        call: Invocation<'_>,
    ) -> Result<Value, OperationError> {
        let mut viewer = call
            .viewer(&mut event)
            .unwrap_or_else(|| Viewer::of_file(time::now()));
        if self.has_recover {
            viewer.offer_recover();
        }
        let shown = match read::<Event>(event) {
            Ok(event) if event.describe == Some(true) => Ok(describe().to_owned()),
            Ok(event) if event.status == Some(true) => {
                let mut status = self.respond(event, call.run).await?;
                status.warnings.extend(call.ignored.cloned());
                return Ok(summarized(response(&status), summary::status::of(&status)));
            }
            Ok(event) => show(&self.overview, &event, &viewer, call).await,
            Err(invalid) => Err(invalid),
        };
        Ok(shown
            .unwrap_or_else(|stopped| refused(&viewer, &self.logged(&stopped)))
            .into())
    }
}

/// Makes the view. An error if the event is invalid, or if EC2 did not answer.
async fn show(
    Overview {
        config,
        ec2,
        auto_scaling,
    }: &Overview,
    event: &Event,
    viewer: &Viewer,
    Invocation { run, ignored, .. }: Invocation<'_>,
) -> Result<String, OperationError> {
    let view = View::accept(event, &config.shared.clusters).map_err(OperationError::invalid)?;
    let scope = view.scope();
    let tagged = async {
        let tagged = timeout_at(run.deadline.stop_waiting, with_tags(ec2, &view, &scope)).await;
        let tagged = tagged.unwrap_or_else(|_| Err(AwsError::no_response("DescribeSnapshots")));
        tagged.map_err(|failure| OperationError::outside(failure.message))
    };
    let (listing, with_tags) =
        Box::pin(async { tokio::try_join!(biased; observe(ec2, auto_scaling, run), tagged) })
            .await?;
    let mut assessment = assess(&listing, &scope, &config.settings, ec2.now());
    assessment.warnings.extend(ignored.cloned());
    Ok(html(&view, viewer, &assessment, &with_tags))
}

/// The snapshots whose tags the view shows: those of a recovery point.
async fn with_tags(ec2: &Ec2, view: &View, scope: &Scope) -> Result<Vec<Snapshot>, AwsError> {
    let View::Point(_, slot) = view else {
        return Ok(Vec::new());
    };
    let (snapshots, _unreadable) = ec2
        .marked_snapshots_of(scope, &[*slot].into(), &ec2.permit().await)
        .await?;
    Ok(snapshots)
}

fn html(view: &View, viewer: &Viewer, assessment: &Assessment, with_tags: &[Snapshot]) -> String {
    let find = |etcd_cluster: &EtcdClusterId| {
        assessment
            .etcd_clusters
            .iter()
            .find(|details| details.health.etcd_cluster == *etcd_cluster)
    };
    match view {
        View::Overview(_) => overview(viewer, assessment),
        View::EtcdCluster(named) => etcd_cluster(viewer, find(named), &assessment.warnings),
        View::Point(etcd_cluster, slot) => {
            point(viewer, etcd_cluster, *slot, find(etcd_cluster), with_tags)
        }
    }
}
