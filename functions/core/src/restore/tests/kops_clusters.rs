//! Tests against the etcd volumes that kops itself generates for 139 clusters. After each restore
//! and undo, the volumes must match the originals, so that kops and Terraform have nothing to
//! change.

use kops_volumes::terraform::{self, TerraformState};
use kops_volumes::update::update;
use kops_volumes::{ExistingVolume, KopsConfiguration, configurations};

use super::account::FakeRestoreAccount;
use super::*;
use crate::backup::{self, BackupRunRequest};
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::new_snapshot::PlannedSnapshot;
use crate::model::settings::BackupSettings;

/// The volumes as EC2 lists them, all detached.
fn volumes(configuration: &KopsConfiguration) -> Vec<Volume> {
    let volume = |(n, wanted): (usize, &kops_volumes::KopsVolumeSpec)| Volume {
        id: volume_id(&format!("vol-{n}")),
        zone: Zone::parse(&wanted.zone).expect("a zone"),
        size_gib: wanted.size_gib,
        volume_type: wanted.volume_type.clone(),
        // EC2 reports the IOPS of a gp2 volume, though they cannot be set.
        iops: wanted.iops.or(Some(100)),
        throughput: wanted.throughput,
        encrypted: wanted.encrypted,
        kms_key: wanted
            .encrypted
            .then(|| "arn:aws:kms:us-test-1:123456789012:key/ebs".to_owned()),
        tags: wanted.tags.clone(),
        ..old_volume("a")
    };
    configuration
        .volumes
        .iter()
        .enumerate()
        .map(volume)
        .collect()
}

/// Converts volumes to the form used by the kops and Terraform models.
fn to_listed(volumes: &[Volume]) -> Vec<ExistingVolume> {
    let listed = |volume: &Volume| ExistingVolume {
        id: volume.id.to_string(),
        volume: kops_volumes::KopsVolumeSpec {
            zone: volume.zone.to_string(),
            size_gib: volume.size_gib,
            volume_type: volume.volume_type.clone(),
            iops: volume.iops,
            throughput: volume.throughput,
            encrypted: volume.encrypted,
            tags: volume.tags.clone(),
        },
    };
    volumes.iter().map(listed).collect()
}

/// Returns the snapshots that a backup of these volumes would create.
fn snapshots(volumes: &[Volume]) -> Vec<Snapshot> {
    let listing = Ec2Listing {
        volumes: volumes.to_vec(),
        ..Ec2Listing::default()
    };
    let plan = backup::plan(
        listing,
        &BackupRunRequest::scheduled(SLOT),
        &BackupSettings::from_retention("keep-last=1"),
        now(),
    );
    assert_eq!((plan.warnings, plan.not_found), (Vec::new(), Vec::new()));
    let members = plan.etcd_clusters.iter().flat_map(|etcd| &etcd.members);
    assert!(members.clone().all(|member| member.problem.is_none()));
    let to_snapshot = |new: &PlannedSnapshot| {
        let volume = volumes
            .iter()
            .find(|volume| volume.id == new.volume)
            .expect("the source volume should be listed");
        Snapshot {
            id: SnapshotId::parse(&format!("snap-{}", new.volume)).expect("an id"),
            volume: new.volume.clone(),
            started: new.slot.time(),
            size_gib: volume.size_gib,
            encrypted: volume.encrypted,
            kms_key: volume.kms_key.clone(),
            description: new.description.to_string(),
            tags: new.tags.clone(),
            ..single_member_cluster().1
        }
    };
    plan.etcd_clusters
        .iter()
        .flat_map(backup::EtcdClusterBackupPlan::new_snapshots)
        .map(|(_, new)| to_snapshot(new))
        .collect()
}

/// A kops cluster configuration with its simulated account and Terraform state.
struct KopsTestCluster {
    configuration: KopsConfiguration,
    account: FakeRestoreAccount,
    state: TerraformState,
}

impl KopsTestCluster {
    fn new(configuration: &KopsConfiguration, etcd_cluster: &str) -> Self {
        let volumes = volumes(configuration);
        let mut account = FakeRestoreAccount::new(volumes.clone(), snapshots(&volumes));
        account.etcd_cluster = EtcdClusterId {
            cluster: Cluster::parse(configuration.cluster()).expect("a cluster"),
            name: EtcdCluster::parse(etcd_cluster).expect("an etcd cluster"),
        };
        Self {
            configuration: configuration.clone(),
            account,
            state: TerraformState::from_volumes(&to_listed(&volumes)),
        }
    }

    /// Deletes these members' volumes.
    fn without_members(mut self, members: &[&str]) -> Self {
        let etcd_key = self.account.etcd_cluster.etcd_key();
        let member = |volume: &Volume| {
            volume
                .tags
                .get(&etcd_key)?
                .split('/')
                .next()
                .map(str::to_owned)
        };
        self.account.volumes.retain(|volume| {
            !member(volume).is_some_and(|member| members.contains(&member.as_str()))
        });
        self
    }

    /// Restores members that have no volume.
    fn restore_lost(&mut self, members: &[&str]) {
        self.restore(RestoreRequest::for_slot(SLOT).with_members(members));
    }

    /// Restores members, replacing their existing volumes.
    fn roll_back(&mut self, members: &[&str]) {
        self.restore(
            RestoreRequest::for_slot(SLOT)
                .with_members(members)
                .with_replace(),
        );
    }

    /// Applies the request to this etcd cluster, and runs the Terraform commands in the response.
    fn restore(&mut self, request: RestoreRequest) {
        let mut request = request
            .allow(AllowedRisk::Unordered)
            .allow(AllowedRisk::Rollback);
        if let SourceSelector::Point { etcd_cluster, .. } = &mut request.selector {
            etcd_cluster.clone_from(&self.account.etcd_cluster);
        }
        let plan = self.account.plan(&request);
        assert!(
            plan.forecast.is_ok(),
            "{}: {:?}",
            self.name(),
            plan.forecast
        );
        let created = self
            .account
            .apply(&request)
            .expect("no call should be interrupted");
        let progress = ApplyProgress {
            created,
            ..ApplyProgress::default()
        };
        self.run_terraform_commands(&report_applied(&plan, &progress).next_steps.to_strings());
    }

    fn undo(&mut self) {
        let created = self.account.created_ids();
        let steps = self.account.plan_undo(created.clone()).render_steps();
        self.account
            .undo(created)
            .expect("no call should be interrupted");
        self.run_terraform_commands(&steps);
    }

    fn run_terraform_commands(&mut self, steps: &[String]) {
        let commands = terraform::state_commands(steps.iter().map(String::as_str));
        assert!(
            !commands.is_empty(),
            "{}: the steps should include Terraform commands",
            self.name()
        );
        for command in commands {
            let run = self.state.run(command, &self.configuration.volumes);
            run.unwrap_or_else(|error| panic!("{}: {error}", self.name()));
        }
    }

    fn name(&self) -> String {
        format!(
            "{} of kops {}",
            self.configuration.name, self.configuration.release
        )
    }

    /// Asserts that neither kops nor Terraform would change, create or replace a volume.
    fn assert_no_drift(&self) {
        let wanted = &self.configuration.volumes;
        let listed = to_listed(&self.account.volumes);
        assert_eq!(
            update(wanted, &listed),
            Vec::<String>::new(),
            "{}: kops update cluster",
            self.name()
        );
        assert_eq!(
            self.state.plan(wanted, &listed),
            Vec::<String>::new(),
            "{}: terraform plan",
            self.name()
        );
    }
}

/// Calls `test` for each etcd cluster of each configuration, passing its members.
fn for_each_etcd_cluster(test: impl Fn(&KopsConfiguration, &str, &[&str])) {
    for configuration in configurations() {
        for etcd_cluster in configuration.etcd_clusters() {
            let members = configuration
                .volumes
                .iter()
                .map(kops_volumes::KopsVolumeSpec::member);
            let members = members
                .filter(|(name, _)| *name == etcd_cluster)
                .map(|(_, member)| member);
            test(&configuration, etcd_cluster, &members.collect::<Vec<_>>());
        }
    }
}

#[test]
fn restoring_lost_volumes_causes_no_drift() {
    for_each_etcd_cluster(|configuration, etcd_cluster, members| {
        for lost in [&members[..1], members] {
            let mut cluster =
                KopsTestCluster::new(configuration, etcd_cluster).without_members(lost);
            cluster.restore_lost(lost);
            cluster.assert_no_drift();
        }
    });
}

#[test]
fn rollback_and_undo_cause_no_drift() {
    for_each_etcd_cluster(|configuration, etcd_cluster, members| {
        let mut cluster = KopsTestCluster::new(configuration, etcd_cluster);
        let before = cluster.account.old_volumes();
        cluster.roll_back(members);
        cluster.assert_no_drift();
        cluster.undo();
        cluster.assert_no_drift();
        assert_eq!(cluster.account.old_volumes(), before, "{}", cluster.name());
    });
}

#[test]
fn terraform_address_handles_leading_digit() {
    let mut configuration = configurations().pop().expect("a configuration");
    for volume in &mut configuration.volumes {
        let member = volume.member().1.to_owned();
        for value in volume.tags.values_mut() {
            *value = value.replace(&member, "1");
        }
    }
    let mut cluster = KopsTestCluster::new(&configuration, "main").without_members(&["1"]);
    cluster.restore_lost(&["1"]);
    cluster.assert_no_drift();
}
