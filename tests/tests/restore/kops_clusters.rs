//! Backs up, restores, rolls back and undoes one cluster of each topology that kops creates, using
//! the real functions. Afterwards kops and Terraform must see no drift.
//!
//! `core::restore::tests::kops_clusters` does the same for all 139 configurations, but only with
//! the planner.

use kops_volumes::terraform::{self, TerraformState};
use kops_volumes::update::update;
use kops_volumes::{ExistingVolume, KopsConfiguration, distinct_configurations};
use scenarios::{REGION, RawVolume};

use super::*;

/// A cluster with a recovery point of all its volumes.
struct BackedUpCluster<'a> {
    configuration: KopsConfiguration,
    account: &'a LocalAccount,
    restore: RunningFunction,
    slot: Value,
    terraform: TerraformState,
}

impl<'a> BackedUpCluster<'a> {
    async fn create(configuration: KopsConfiguration, account: &'a LocalAccount) -> Self {
        let mut created = Vec::new();
        for volume in &configuration.volumes {
            let id = RawVolume::from(volume.clone()).create(account).await;
            created.push(ExistingVolume {
                id,
                volume: volume.clone(),
            });
        }
        let backup = TestFunction::named("backup").account(account).start().await;
        let slot = backup
            .invoke(json!({"cluster": configuration.cluster()}))
            .await
            .unwrap()["slot"]
            .clone();
        Self {
            configuration,
            account,
            restore: start_restore(account).await,
            slot,
            terraform: TerraformState::from_volumes(&created),
        }
    }

    /// Deletes all volumes of the cluster.
    async fn delete_volumes(&self) {
        for volume in list_volumes(self.account).await {
            if volume.volume.cluster() == self.configuration.cluster() {
                self.account.delete_volume(&volume.id).await;
            }
        }
    }

    /// Restores an entire etcd cluster, and runs the Terraform commands in the response.
    async fn restore(&mut self, etcd_cluster: &str) -> Value {
        let event = json!({
            "cluster": self.configuration.cluster(),
            "etcd_cluster": etcd_cluster,
            "recovery_point": self.slot,
            "replace": true,
            // No etcd has ever run on these volumes, so `verify` could not find the members'
            // positions.
            "allow_unordered": true,
        });
        let result = plan_and_apply(&self.restore, event).await;
        assert!(is_accepted(&result), "{}: {result:#}", self.name());
        self.run_terraform_commands(&result);
        result
    }

    /// Runs the Terraform state commands in the response.
    fn run_terraform_commands(&mut self, result: &Value) {
        for command in terraform_commands(result) {
            self.terraform
                .run(command, &self.configuration.volumes)
                .unwrap();
        }
    }

    /// Asserts that neither kops nor Terraform would modify, create or replace a volume.
    async fn assert_no_drift(&self) {
        let (wanted, listed) = (
            &self.configuration.volumes,
            list_volumes(self.account).await,
        );
        assert_eq!(
            update(wanted, &listed),
            Vec::<String>::new(),
            "{}: `kops update cluster` should find no changes",
            self.name()
        );
        assert_eq!(
            self.terraform.plan(wanted, &listed),
            Vec::<String>::new(),
            "{}: `terraform plan` should find no changes",
            self.name()
        );
    }

    fn name(&self) -> String {
        format!(
            "{} of kops {}",
            self.configuration.name, self.configuration.release
        )
    }
}

/// Extracts the Terraform state commands from a response.
fn terraform_commands(result: &Value) -> Vec<&str> {
    let commands =
        terraform::state_commands(result["next_steps"].as_array().unwrap().iter().map(text));
    assert!(!commands.is_empty(), "{result:#}");
    commands
}

/// Lists all volumes in the format that the kops and Terraform models expect.
async fn list_volumes(account: &LocalAccount) -> Vec<ExistingVolume> {
    let convert = |volume: SimulatedVolume| ExistingVolume {
        id: volume.id,
        volume: kops_volumes::KopsVolumeSpec {
            zone: volume.zone,
            size_gib: volume.size,
            volume_type: volume.volume_type,
            iops: volume.iops,
            throughput: volume.throughput,
            encrypted: volume.encrypted,
            tags: volume.tags,
        },
    };
    account.volumes().await.into_iter().map(convert).collect()
}

/// Returns one uniquely named cluster configuration per topology.
fn clusters() -> impl Iterator<Item = KopsConfiguration> {
    (1..)
        .zip(distinct_configurations())
        .map(|(n, shape)| shape.with_name_and_region(&format!("shape-{n}.example.com"), REGION))
}

#[tokio::test]
async fn lost_cluster_restore_causes_no_drift() {
    for configuration in clusters() {
        let account = LocalAws::account();
        let mut cluster = BackedUpCluster::create(configuration.clone(), &account).await;
        cluster.delete_volumes().await;
        for etcd_cluster in configuration.etcd_clusters() {
            cluster.restore(etcd_cluster).await;
        }
        cluster.assert_no_drift().await;
    }
}

#[tokio::test]
async fn rollback_and_undo_cause_no_drift() {
    for configuration in clusters() {
        let account = LocalAws::account();
        let mut cluster = BackedUpCluster::create(configuration, &account).await;
        let before = account.volumes().await;

        let result = cluster.restore("main").await;
        cluster.assert_no_drift().await;

        let undone = cluster
            .restore
            .invoke(result["undo"].clone())
            .await
            .unwrap();
        cluster.run_terraform_commands(&undone);
        cluster.assert_no_drift().await;
        assert_volumes_unchanged(&account, &before).await;
    }
}

#[tokio::test]
#[ignore = "needs Terraform on the PATH, and its AWS provider"]
async fn real_terraform_sees_no_drift_after_restore() {
    let account = LocalAws::account();
    let (mut wanted, mut responses) = (Vec::new(), Vec::new());
    for configuration in clusters() {
        let mut cluster = BackedUpCluster::create(configuration.clone(), &account).await;
        for etcd_cluster in configuration.etcd_clusters() {
            responses.push(cluster.restore(etcd_cluster).await);
        }
        wanted.extend(configuration.volumes);
    }
    let words = responses
        .iter()
        .flat_map(terraform_commands)
        .map(|command| command.split(' ').collect::<Vec<_>>());
    let imported: Vec<(&str, &str)> = words
        .filter(|words| words[1] == "import")
        .map(|words| (words[2], words[3]))
        .collect();

    let summary = scenarios::terraform::plan(&account, &wanted, &imported);

    assert_eq!(
        summary,
        format!(
            "Plan: {} to import, 0 to add, 0 to change, 0 to destroy.",
            wanted.len()
        )
    );
}
