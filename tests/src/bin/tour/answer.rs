//! Counts members in the answers of `backup`.

use etcd_backup_core::contract::backup::{Action, BackupResult, MemberReport};

/// All members of all etcd clusters.
pub(crate) fn members(answer: &BackupResult) -> impl Iterator<Item = &MemberReport> {
    answer
        .recovery_points
        .iter()
        .flat_map(|point| &point.members)
}

/// The number of members with this action.
pub(crate) fn count(answer: &BackupResult, action: Action) -> usize {
    members(answer)
        .filter(|member| member.action == action)
        .count()
}
