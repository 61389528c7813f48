//! The warning about volume settings that changed after the backup, which a recovery keeps.

use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::shared_warning::SharedWarnings;
use crate::model::volume_plan::member_plan::MemberRestorePlan;

/// Returns warnings about members whose new volume inherits settings from their current one.
pub(crate) fn kept_settings_warnings(
    etcd_cluster: &EtcdClusterId,
    members: &[&MemberRestorePlan],
) -> Vec<Warning> {
    let mut kept = SharedWarnings::new();
    for plan in members {
        let member = &plan.member_ref.member;
        kept.add(&plan.new.settings, member, member);
    }
    kept.into_warnings(
        etcd_cluster,
        WarningType::NewVolumeDiffers,
        |new, affected| {
            let name = &etcd_cluster.name;
            let members = affected.describe_members();
            let settings =
                format_settings(&new.volume_type, new.size_gib, new.iops, new.throughput);
            text![
                "the volume settings of {name} have changed since the backup ({members}). The new \
                 volumes keep the current type and the higher values: {settings}. Check that the \
                 kops cluster spec matches"
            ]
        },
    )
}

/// Formats volume settings, for example `gp3, 20 GiB, 3000 IOPS, 125 MiB/s`.
fn format_settings(
    volume_type: &str,
    size: u32,
    iops: Option<u32>,
    throughput: Option<u32>,
) -> String {
    let mut parts = vec![volume_type.to_owned(), format!("{size} GiB")];
    if let Some(iops) = iops {
        parts.push(format!("{iops} IOPS"));
    }
    if let Some(throughput) = throughput {
        parts.push(format!("{throughput} MiB/s"));
    }
    parts.join(", ")
}
