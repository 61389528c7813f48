//! Where a run takes up its restore.

use crate::model::restoration::member_plan::{MemberPlan, MemberState};
use crate::restore::request::accepted::RestoreRequest;

/// How far the restore has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// A volume has to be made.
    MakingVolumes,
    /// An earlier try has made all volumes.
    VolumesMade,
    /// The first stage is done. This one makes and retires nothing.
    LaterStage,
}

impl Phase {
    pub(super) fn find(request: &RestoreRequest, members: &[MemberPlan]) -> Self {
        if request.is_later_stage() {
            Self::LaterStage
        } else if members.is_empty() || one_lacks_its_volume(members) {
            Self::MakingVolumes
        } else {
            Self::VolumesMade
        }
    }
}

/// Whether the new volume of one of these members does not exist.
pub(super) fn one_lacks_its_volume(members: &[MemberPlan]) -> bool {
    members
        .iter()
        .any(|member| member.state == MemberState::New)
}
