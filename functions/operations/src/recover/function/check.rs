//! The readiness check of `recover`: a proposal and its dry runs, for each etcd cluster.

use etcd_backup_contract::readiness::Report;
use etcd_backup_core::model::ec2::ids::{Cluster, EtcdClusterId};
use etcd_backup_core::recover::function::RecoverEventOptions;
use etcd_backup_core::recover::{AwsCall, RecoveryRequest, check_report, proposal_to_check};

use super::clients::RecoverService;
use crate::RunContext;
use crate::aws::autoscaling::AutoScalingClient;
use crate::aws::config::RestoreConfig;
use crate::aws::ec2::Ec2Client;
use crate::readiness::Preflight;
use crate::recover::error::RecoveryStartError;
use crate::recover::propose::{SurvivorReadLimit, not_permitted_refusal};
use crate::recover::recovery::RecoveryRunner;

impl Preflight for RecoverService {
    fn restore_config(&self) -> &RestoreConfig {
        &self.config.restore
    }

    fn ec2(&self) -> Ec2Client {
        Ec2Client::new(&self.sdk, self.config.restore.shared.concurrency)
    }

    fn auto_scaling(&self) -> AutoScalingClient {
        AutoScalingClient::new(&self.sdk)
    }

    async fn check_cluster(
        &self,
        cluster: &Cluster,
        etcd_clusters: &[EtcdClusterId],
        run: RunContext<'_>,
    ) -> Report {
        let mut recovery = self
            .new_recovery(cluster, &RecoverEventOptions::default(), run)
            .await;
        if let Err(error) = recovery.observe().await {
            return Report::failed(Some(cluster.to_string()), error.message);
        }
        // Ignore the backup stores of etcd clusters that are not being checked. A new etcd
        // cluster's store has no marker file yet, and would otherwise fail the check for the other
        // etcd clusters.
        recovery
            .observed
            .stores
            .retain(|name, _| etcd_clusters.iter().any(|id| id.name == *name));
        let mut report = recovery.check_launch_history().await;
        let mut tried = Vec::new();
        for etcd_cluster in etcd_clusters {
            report.merge(Box::pin(recovery.check(etcd_cluster, &mut tried)).await);
        }
        report
    }
}

impl RecoveryRunner<'_> {
    /// Checks that Auto Scaling activities can be read. Planning reads them only when a group lacks
    /// a node, but in that case a failed read causes the plan to be refused.
    async fn check_launch_history(&self) -> Report {
        if let Some(group) = self.observed.groups.first()
            && let Err(error) = self.auto_scaling.launch_failure(&group.name).await
        {
            return Report::failed(Some(self.observed.cluster.to_string()), error.message);
        }
        Report::default()
    }

    /// Checks one etcd cluster. `tried` holds the dry runs already made for other etcd clusters on
    /// the same nodes.
    async fn check(&mut self, id: &EtcdClusterId, tried: &mut Vec<AwsCall>) -> Report {
        let failed = |message| Report::failed(Some(id.cluster.to_string()), message);
        let request = RecoveryRequest::readiness_check(id.name.clone(), self.stores.is_some());
        let proposed = match Box::pin(self.build_proposal(&request, SurvivorReadLimit::None)).await
        {
            Ok(proposal) => Ok(proposal),
            Err(RecoveryStartError::EarlyResponse(response)) => Err(response.refusals),
            Err(RecoveryStartError::Failed(error)) => return failed(error.message),
        };
        let period = self.settings.backup.interval;
        let proposal = match proposal_to_check(id, proposed, &self.observed, period, self.ec2.now())
        {
            Ok(proposal) => proposal,
            Err(not_planned) => return not_planned.into_report(id),
        };
        let untried = proposal
            .preflight_calls
            .iter()
            .filter(|call| !tried.contains(call));
        let mut report = Report::default();
        let mut denials = Vec::new();
        for error in self.failed_dry_runs(untried).await {
            if error.is_transient() {
                report.merge(failed(error.message));
            } else {
                denials.push(not_permitted_refusal(error));
            }
        }
        tried.extend(proposal.preflight_calls.clone());
        report.merge(check_report(id, proposal, denials));
        report
    }
}
