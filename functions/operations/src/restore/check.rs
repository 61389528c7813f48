//! The readiness check of `restore`: a plan and its dry runs, for each etcd cluster.

use etcd_backup_contract::readiness::Report;
use etcd_backup_core::model::ec2::ids::{Cluster, EtcdClusterId};
use etcd_backup_core::model::restore_tags::id::RestoreId;
use etcd_backup_core::restore::check::RollbackCheck;

use super::run::RestoreService;
use super::{execute, observe};
use crate::RunContext;
use crate::aws::autoscaling::AutoScalingClient;
use crate::aws::config::RestoreConfig;
use crate::aws::ec2::Ec2Client;
use crate::aws::time;
use crate::readiness::Preflight;

impl Preflight for RestoreService {
    const RESTORES_COPIES: bool = true;

    fn restore_config(&self) -> &RestoreConfig {
        &self.config
    }

    fn ec2(&self) -> Ec2Client {
        self.ec2.clone()
    }

    fn auto_scaling(&self) -> AutoScalingClient {
        self.auto_scaling.clone()
    }

    async fn check_cluster(
        &self,
        _: &Cluster,
        etcd_clusters: &[EtcdClusterId],
        run: RunContext<'_>,
    ) -> Report {
        let mut report = Report::default();
        for etcd_cluster in etcd_clusters {
            report.merge(self.check_etcd_cluster(etcd_cluster, run).await);
        }
        report
    }
}

impl RestoreService {
    async fn check_etcd_cluster(
        &self,
        etcd_cluster: &EtcdClusterId,
        run: RunContext<'_>,
    ) -> Report {
        let observed = match observe::for_check(&self.ec2, etcd_cluster).await {
            Ok(observed) => observed,
            Err(error) => {
                return Report::failed(Some(etcd_cluster.cluster.to_string()), error.message);
            }
        };
        let id = RestoreId::new(time::now(), fastrand::u32(..));
        let RestoreConfig {
            settings, period, ..
        } = &self.config;
        let rollback = match RollbackCheck::plan(&observed, etcd_cluster, settings, *period, id) {
            Ok(rollback) => rollback,
            Err(not_planned) => return not_planned.into_report(etcd_cluster),
        };
        let dry_runs =
            execute::dry_run_plan(&rollback.plan, &observed.volumes, &self.ec2, run.deadline).await;
        rollback.report(dry_runs)
    }
}
