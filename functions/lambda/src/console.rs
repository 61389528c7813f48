//! The `console` function, which shows recovery points in a CloudWatch dashboard and counts lost
//! quorums on a schedule.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::console::Event;
use etcd_backup_contract::metric::Metric;
use etcd_backup_core::console::{
    DashboardView, ViewContext, describe, render_error, render_etcd_cluster, render_overview,
    render_point,
};
use etcd_backup_core::model::ec2::ids::EtcdClusterId;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::snapshot::Snapshot;
use etcd_backup_core::status::{Assessment, Status, assess};
use etcd_backup_operations::aws::clients::SdkConfig;
use etcd_backup_operations::aws::config::{ConsoleConfig, SnapshotLocks};
use etcd_backup_operations::aws::ec2::Ec2Client;
use etcd_backup_operations::aws::error::AwsError;
use etcd_backup_operations::aws::state_machine::StateMachineClient;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::aws::truncate::response_json;
use etcd_backup_operations::status::{StatusService, observe};
use etcd_backup_operations::{Operation, OperationError, RunContext};
use serde_json::Value;
use tokio::time::timeout_at;

use crate::invocation::event::{is_scheduled, parse_manual_event};
use crate::invocation::response::{HandlerResponse, with_summary};
use crate::invocation::run::{InvocationContext, LambdaHandler};
use crate::summary;

/// The `status` operation, extended with details of the stack's optional `recover` function.
pub(super) struct ConsoleService {
    overview: StatusService,
    has_recover: bool,
    state_machine: Option<StateMachineClient>,
}

impl Operation for ConsoleService {
    type Config = ConsoleConfig;
    type Event = Event;
    type Request = Scope;
    type Response = Status;

    fn new(config: ConsoleConfig, sdk: &SdkConfig) -> Self {
        Self {
            overview: StatusService::new(config.backup, sdk),
            has_recover: config.has_recover,
            state_machine: config
                .state_machine
                .map(|arn| StateMachineClient::new(sdk, arn)),
        }
    }

    fn validate(&self, event: Event, run: RunContext<'_>) -> Result<Scope, Text> {
        self.overview.validate(event, run)
    }

    async fn run(&self, scope: Scope, run: RunContext<'_>) -> Result<Status, OperationError> {
        Ok(self
            .assess(&scope, run)
            .await?
            .into_status(self.overview.ec2.now()))
    }
}

impl ConsoleService {
    async fn assess(
        &self,
        scope: &Scope,
        run: RunContext<'_>,
    ) -> Result<Assessment, OperationError> {
        let StatusService {
            config,
            ec2,
            auto_scaling,
        } = &self.overview;
        let executions = async { self.state_machine.as_ref()?.running_by_cluster().await };
        let (listing, executions) =
            tokio::join!(observe(ec2, auto_scaling, config.locks, run), executions);
        let mut listing = listing?;
        listing.executions = executions;
        listing.is_recover_off = !self.has_recover;
        Ok(assess(&listing, scope, &config.settings, ec2.now()))
    }

    /// Emits `QuorumsLost`, unless the listing fails.
    async fn count_lost_quorums(&self, run: RunContext<'_>) -> Result<(), OperationError> {
        let StatusService {
            config,
            ec2,
            auto_scaling,
        } = &self.overview;
        let scope = self
            .validate(Event::default(), run)
            .map_err(OperationError::invalid)?;
        // Locks never affect the quorum.
        let listing = observe(ec2, auto_scaling, SnapshotLocks::Ignore, run).await?;
        let mut lost = 0_u32;
        for etcd_cluster in assess(&listing, &scope, &config.settings, ec2.now()).lost_quorums() {
            tracing::warn!("{etcd_cluster} has lost quorum");
            lost += 1;
        }
        // Without EC2's status checks, impaired volumes go undetected. Fail instead of emitting
        // zero, which would clear an alarm that such volumes raised.
        if lost == 0
            && let Some(unknown) = listing.status_checks.warning()
        {
            return Err(OperationError::external(unknown.message));
        }
        run.sink
            .totals(&[(Metric::QuorumsLost, lost.into())])
            .map_err(|warning| OperationError::external(warning.message))
    }
}

impl LambdaHandler for ConsoleService {
    /// Renders errors for a dashboard as a view, because a dashboard cannot display them otherwise.
    async fn handle(
        &self,
        mut event: Value,
        invocation: InvocationContext<'_>,
    ) -> Result<HandlerResponse, OperationError> {
        if is_scheduled(&event) {
            // The next run is in two minutes, so the error is only logged. If it persists, the
            // missing metric raises an alarm.
            if let Err(error) = self.count_lost_quorums(invocation.run).await {
                self.log_error(&error);
            }
            return Ok(HandlerResponse::Json(Value::Null));
        }
        let mut viewer = invocation
            .take_viewer(&mut event)
            .unwrap_or_else(|| ViewContext::for_file(time::now()));
        if self.has_recover {
            viewer.enable_recover();
        }
        let view = match parse_manual_event::<Event>(event, Event::FIELDS) {
            Ok(event) if event.describe == Some(true) => Ok(describe().to_owned()),
            Ok(event) if event.status == Some(true) => {
                let mut status = self.respond(event, invocation.run).await?;
                status.warnings.extend(invocation.config_warning.cloned());
                let mut summary = summary::status::summarize(&status);
                if status.etcd_clusters.is_empty() {
                    summary = summary::with_searched_region(summary, self.overview.ec2.region());
                }
                return Ok(HandlerResponse::Json(with_summary(
                    response_json(&status),
                    summary,
                )));
            }
            Ok(event) => render_view(self, &event, &viewer, invocation).await,
            Err(invalid) => Err(invalid),
        };
        let view = view.unwrap_or_else(|error| render_error(&viewer, &self.log_error(&error)));
        Ok(HandlerResponse::View(view))
    }
}

/// Renders the requested view. Fails if the event is invalid or an EC2 call fails.
async fn render_view(
    console: &ConsoleService,
    event: &Event,
    viewer: &ViewContext,
    InvocationContext {
        run,
        config_warning,
        ..
    }: InvocationContext<'_>,
) -> Result<String, OperationError> {
    let StatusService { config, ec2, .. } = &console.overview;
    let view = DashboardView::from_event(event, &config.shared.clusters)
        .map_err(OperationError::invalid)?;
    let scope = view.scope(&config.shared.clusters);
    let tagged = async {
        let tagged = timeout_at(
            run.deadline.stop_waiting,
            fetch_point_snapshots(ec2, &view, &scope),
        )
        .await;
        let tagged = tagged.unwrap_or_else(|_| Err(AwsError::no_response("DescribeSnapshots")));
        tagged.map_err(|error| OperationError::external(error.message))
    };
    let (mut assessment, snapshots) =
        Box::pin(async { tokio::try_join!(biased; console.assess(&scope, run), tagged) }).await?;
    assessment.warnings.extend(config_warning.cloned());
    Ok(render_html(&view, viewer, &assessment, &snapshots))
}

/// Fetches the snapshots whose tags a recovery point view displays. Other views need none.
async fn fetch_point_snapshots(
    ec2: &Ec2Client,
    view: &DashboardView,
    scope: &Scope,
) -> Result<Vec<Snapshot>, AwsError> {
    let DashboardView::Point(_, slot) = view else {
        return Ok(Vec::new());
    };
    let (snapshots, _unreadable) = ec2
        .backup_snapshots_in_slots(scope, &[*slot].into(), &ec2.permit().await)
        .await?;
    Ok(snapshots)
}

fn render_html(
    view: &DashboardView,
    viewer: &ViewContext,
    assessment: &Assessment,
    snapshots: &[Snapshot],
) -> String {
    let find = |etcd_cluster: &EtcdClusterId| {
        assessment
            .etcd_clusters
            .iter()
            .find(|details| details.health.etcd_cluster == *etcd_cluster)
    };
    match view {
        DashboardView::Overview(_) => render_overview(viewer, assessment),
        DashboardView::EtcdCluster(id) => {
            render_etcd_cluster(viewer, find(id), &assessment.warnings)
        }
        DashboardView::Point(etcd_cluster, slot) => {
            render_point(viewer, etcd_cluster, *slot, find(etcd_cluster), snapshots)
        }
    }
}
