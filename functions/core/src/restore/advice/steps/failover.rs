//! Operator steps for a restore from scheduled copies. The cluster may never have run in this
//! region.

use etcd_backup_contract::advice::{Remedy, Step};
use etcd_backup_contract::{field, links, text};

use crate::model::ec2::ids::Region;

pub(super) fn stop_source_step(source: &Region) -> Step {
    Step::new(text![
        "If you can reach {source}, stop the cluster's control plane there, and copy its last \
         writes (",
        links::FAIL_OVER,
        "). Do not run `kops delete cluster` for it"
    ])
    .with_details("IAM and DNS are global, so the clusters in both regions share roles and records")
}

/// kops must run before the first stage. Between the stages, it would tag the second one early.
pub(super) fn create_cluster_step() -> Step {
    Step::new(text![
        "Unless this region has the cluster's control-plane groups, move its state store and spec \
         here, and let kops create the groups with no node (",
        links::FAIL_OVER,
        "). Then ",
        Remedy::plan_again(),
        ", without any guessed ",
        field!(restore.zones),
    ])
    .with_details("kops also creates blank volumes, whose zones the restored volumes then take")
}

pub(super) fn start_nodes_step() -> Step {
    Step::new(
        "Start all control-plane nodes together, without kops: set the minimum, maximum and \
         desired capacity of each one's Auto Scaling group to 1",
    )
}

pub(super) fn restore_group_sizes_step() -> Step {
    Step::new("Put the instance groups' sizes back in the cluster spec")
        .with_details("Otherwise kops stops the control plane again")
}

pub(super) fn remove_source_objects_step(source: &Region) -> Step {
    Step::new(text![
        "Delete the Nodes and VolumeAttachments from {source}. Start the workers only after you \
         have replaced the PersistentVolumes, which still name EBS volumes there (",
        links::FAIL_OVER,
        ")"
    ])
}

pub(super) fn stop_copying_step() -> Step {
    Step::new(text![
        "When every etcd cluster is restored and backed up, clear this stack's `CopyFromRegion`, \
         unless another cluster still needs its copies (",
        links::FAIL_OVER,
        ")"
    ])
    .with_details("Nothing prunes the copies then, so delete them once you no longer need them")
}
