//! The order of the steps that restore an object.

/// The steps that restore an object, in execution order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WriteStep {
    /// Creates the object under our field manager, which marks it as unfinished. Owner references
    /// are included only if the object waited for its owners.
    Create,
    /// Reads the live object, unless the create response already returned it.
    Read,
    Replace,
    /// Waits until a CRD is established, or until the controller of a paused StatefulSet has
    /// written its first status.
    Wait,
    SetStatus,
    /// Resumes a paused object, which is safe once its status is restored.
    Resume,
    ReadVolume,
    BindVolume,
    /// Adds the owner references. This needs its own patch: combined with the field manager patch,
    /// it would leave an entry for our manager.
    SetOwners,
    /// Restores the original field managers. This removes the unfinished marker, so it follows all
    /// other work.
    RestoreManagers,
    /// Removes our field manager, which remains if the API server did not accept the original
    /// managers.
    RemoveMarker,
}

impl WriteStep {
    pub(super) fn next(self) -> Option<Self> {
        match self {
            Self::Create => Some(Self::Read),
            Self::Read => Some(Self::Replace),
            Self::Replace => Some(Self::Wait),
            Self::Wait => Some(Self::SetStatus),
            Self::SetStatus => Some(Self::Resume),
            Self::Resume => Some(Self::ReadVolume),
            Self::ReadVolume => Some(Self::BindVolume),
            Self::BindVolume => Some(Self::SetOwners),
            Self::SetOwners => Some(Self::RestoreManagers),
            Self::RestoreManagers => Some(Self::RemoveMarker),
            Self::RemoveMarker => None,
        }
    }
}
