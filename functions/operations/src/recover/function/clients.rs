//! The configuration and clients shared by all invocations of the `recover` function.

use etcd_backup_core::model::ec2::ids::Cluster;
use etcd_backup_core::recover::RecoverySettings;
use etcd_backup_core::recover::function::RecoverEventOptions;

use crate::RunContext;
use crate::aws::clients::SdkConfig;
use crate::aws::config::RecoverConfig;
use crate::aws::state_machine::StateMachineClient;
use crate::recover::recovery::{RecoveryRunner, RecoverySetup};

/// The `recover` operation, with its configuration and clients.
pub struct RecoverService {
    /// The operation's settings.
    pub config: RecoverConfig,
    pub(super) sdk: SdkConfig,
    pub(super) state_machine: StateMachineClient,
}

impl RecoverService {
    pub(super) async fn new_recovery<'a>(
        &self,
        cluster: &Cluster,
        args: &RecoverEventOptions,
        run: RunContext<'a>,
    ) -> RecoveryRunner<'a> {
        let config = &self.config;
        let setup = RecoverySetup {
            cluster: cluster.clone(),
            settings: RecoverySettings {
                restore: config.restore.settings.clone(),
                backup: config.backup.clone(),
            },
            concurrency: config.restore.shared.concurrency,
            is_in_stack: true,
            stores: if args.request.skip_store_check {
                None
            } else {
                config.store.clone()
            },
        };
        RecoveryRunner::new(&self.sdk, setup, run.sink).await
    }
}
