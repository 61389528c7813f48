//! Why something on the disk could not be read.

use crate::blocks::Unreadable;

/// Why a reader stopped. Only [`DataError::Broken`] means that the disk is damaged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DataError {
    /// The source failed, so nothing is known about the disk.
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
    /// The data break a rule of their format.
    #[error("{0}")]
    Broken(String),
    /// The data may be sound, but these readers do not understand them.
    #[error("{0}")]
    Unsupported(String),
    /// A file or directory does not exist. The path is relative to the volume's root.
    #[error("{0} is missing")]
    Missing(String),
    /// A database was asked for, but etcd 2 has none.
    #[error("it is of etcd 2, whose keys this tool cannot read")]
    Etcd2,
}

/// Makes a fault from a broken rule.
pub(crate) fn broken(what: impl Into<String>) -> DataError {
    DataError::Broken(what.into())
}

impl DataError {
    /// Adds the place of the fault to the beginning of its text.
    pub(crate) fn within(self, place: &str) -> Self {
        match self {
            Self::Broken(what) => Self::Broken(format!("{place}: {what}")),
            Self::Unsupported(what) => Self::Unsupported(format!("{place}: {what}")),
            other => other,
        }
    }
}

/// Converts a size or an offset into an index. A number that does not fit is beyond every limit
/// here.
pub(crate) fn index(number: u64) -> Result<usize, DataError> {
    usize::try_from(number).map_err(|_| broken(format!("{number} is beyond any memory")))
}
