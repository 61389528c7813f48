//! Why objects could not be read, and how each cause is reported.

use etcd_backup_core::contract::advice::{Remedy, Text, valued};
use etcd_backup_core::contract::error::{FailureKind, Refusal, RefusalKind};
use etcd_backup_core::model::ec2::printable;
use etcd_backup_core::{field, text};
use etcd_backup_etcd::Unreadable;
use etcd_backup_etcd::files::Fault;
use etcd_backup_kubernetes::NoIndex;

use crate::aws::failure::Failure;
use crate::operations::Stopped;

/// Why there is no response. Nothing was changed.
#[derive(Debug)]
pub(crate) enum Failed {
    /// Another snapshot may be better.
    Refused(Refusal),
    /// The request must say more.
    Unclear(Text),
    NotRead(String),
    /// The snapshot is gone, or the reader is not allowed to read it.
    Withheld(String),
    /// Whoever takes the objects has failed.
    NotTaken(std::io::Error),
}

impl Failed {
    /// With the name of the file before its message.
    pub(super) fn about(self, name: &str) -> Self {
        match self {
            Self::Refused(Refusal { kind, message }) => {
                Refusal::new(kind, text!["{name}: ", message]).into()
            }
            Self::Unclear(why) => Self::Unclear(text!["{name}: ", why]),
            Self::NotRead(why) => Self::NotRead(format!("{name}: {why}")),
            Self::Withheld(why) => Self::Withheld(format!("{name}: {why}")),
            Self::NotTaken(_) => self,
        }
    }
}

impl From<NoIndex> for Failed {
    fn from(why: NoIndex) -> Self {
        match why {
            NoIndex::Fault(fault) => fault.into(),
            NoIndex::Shared(ref prefixes) => {
                let first = prefixes
                    .first()
                    .map(|prefix| printable::sentence(prefix).to_string());
                Self::Unclear(text![
                    "{why}. To choose the first prefix, ",
                    Remedy::Again(valued(field!(objects.etcd_prefix), first))
                ])
            }
        }
    }
}

impl From<Refusal> for Failed {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Failure> for Failed {
    fn from(failure: Failure) -> Self {
        Self::NotRead(failure.to_string())
    }
}

impl From<Unreadable> for Failed {
    fn from(unreadable: Unreadable) -> Self {
        if unreadable.is_withheld {
            Self::Withheld(unreadable.why)
        } else {
            Self::NotRead(unreadable.why)
        }
    }
}

impl From<Fault> for Failed {
    fn from(fault: Fault) -> Self {
        match fault {
            Fault::Unreadable(unreadable) => unreadable.into(),
            Fault::Unsupported(why) => Refusal::new(RefusalKind::UnsupportedSnapshot, why).into(),
            fault => Refusal::new(
                RefusalKind::CorruptSnapshot,
                format!("the database is damaged: {fault}"),
            )
            .into(),
        }
    }
}

impl From<Failed> for Stopped {
    fn from(failed: Failed) -> Self {
        match failed {
            Failed::Refused(refusal) => refusal.into(),
            Failed::Unclear(why) => Refusal::invalid(why).into(),
            Failed::NotRead(message) | Failed::Withheld(message) => {
                Self::failed(FailureKind::ObjectsNotRead, message)
            }
            Failed::NotTaken(error) => Failed::NotRead(error.to_string()).into(),
        }
    }
}
