//! The clients of one run, and what it remembers between two looks.

use etcd_backup_core::model::ec2::ids::Cluster;
use etcd_backup_core::recover::{AwsCall, Observed, Settings};
use etcd_backup_etcd::etcd_manager::Template;

use super::memory::Memory;
use super::stores::Stores;
use crate::aws::autoscaling::AutoScaling;
use crate::aws::clients::SdkConfig;
use crate::aws::ebs::Ebs;
use crate::aws::ec2::Ec2;
use crate::blocks::KeptSnapshots;
use crate::sink::Sink;

/// What a run is set up with.
pub struct Setup {
    /// Whether it runs in the stack, where `export` has the same stores.
    pub is_in_stack: bool,
    /// The cluster that is recovered.
    pub cluster: Cluster,
    /// What the core plans with.
    pub settings: Settings,
    /// The most calls to EC2 at the same time.
    pub concurrency: u32,
    /// Where etcd-manager's stores are. `None` if they are not checked.
    pub stores: Option<Template>,
}

/// One run for one cluster.
pub struct Recovery<'a> {
    pub(super) ec2: Ec2,
    pub(super) ebs: Ebs,
    /// The blocks that this run has fetched.
    pub(super) kept: KeptSnapshots,
    pub(super) auto_scaling: AutoScaling,
    /// `None` if they are not checked.
    pub(super) stores: Option<Stores>,
    pub(super) settings: Settings,
    pub(super) sink: &'a dyn Sink,
    /// What the run has last seen of the cluster.
    pub observed: Observed,
    pub(super) memory: Memory,
    /// The calls that are on their way.
    pub(super) in_flight: Vec<AwsCall>,
}

impl<'a> Recovery<'a> {
    /// Makes the clients. Nothing has been observed yet.
    pub async fn new(sdk: &SdkConfig, setup: Setup, sink: &'a dyn Sink) -> Self {
        let stores = match setup.stores {
            Some(template) => Some(Stores::new(sdk, template, setup.is_in_stack).await),
            None => None,
        };
        Self {
            ec2: Ec2::new(sdk, setup.concurrency),
            ebs: Ebs::new(sdk),
            kept: KeptSnapshots::default(),
            auto_scaling: AutoScaling::new(sdk),
            stores,
            settings: setup.settings,
            sink,
            observed: Observed::of(setup.cluster),
            memory: Memory::default(),
            in_flight: Vec::new(),
        }
    }
}
