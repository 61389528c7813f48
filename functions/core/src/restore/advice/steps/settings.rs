//! Operator steps for new volumes whose settings differ from the snapshots' or the cluster spec's.

use etcd_backup_contract::advice::{Step, Text};
use etcd_backup_contract::{field, text};

use crate::model::volume_plan::current_settings::UnmatchedSetting;
use crate::model::volume_plan::member_plan::MemberRestorePlan;
use crate::model::volume_plan::source::RestoreSources;
use crate::model::volume_plan::warnings::encryption_changes;

/// Returns the steps to take while the nodes still run.
pub(crate) fn settings_steps(
    members: &[MemberRestorePlan],
    sources: &RestoreSources<'_>,
    unmatched: &[UnmatchedSetting],
) -> Vec<Step> {
    let unmatched = unmatched.iter().copied().map(describe_unmatched);
    let all = unmatched.chain(encryption_changes(members, sources));
    all.map(Step::new).collect()
}

fn describe_unmatched(setting: UnmatchedSetting) -> Text {
    let (name, fields) = match setting {
        UnmatchedSetting::Key => ("encryption", text![field!(restore.kms_key)]),
        UnmatchedSetting::Size => ("size", text![field!(restore.size)]),
        UnmatchedSetting::Performance => (
            "type and performance",
            text![
                field!(restore.volume_type),
                ", ",
                field!(restore.iops),
                " and ",
                field!(restore.throughput)
            ],
        ),
    };
    text![
        "The new volumes keep the snapshots' {name}, because no current value suits all members. \
         To choose one, plan again with ",
        fields
    ]
}
