//! The refusals that several of a replacement's checks share.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};

pub(super) fn not_replaceable(reason: impl Into<Text>) -> Refusal {
    Refusal::new(RefusalKind::MemberNotReplaceable, reason)
}

pub(super) fn protokube_refusal() -> Refusal {
    not_replaceable("protokube runs this etcd, and only etcd-manager adds a blank member by itself")
}
