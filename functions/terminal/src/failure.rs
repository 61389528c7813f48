//! Suggests next steps after a command fails or is refused.

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::error::{FailureKind, RefusalKind};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::{field, text};
use etcd_backup_operations::{OperationError, OperationErrorKind};
use jiff::Timestamp;

use super::command_line::CommandLine;
use super::screen::Screen;

/// The exit code for invalid usage, as for clap's own errors.
pub(super) const EXIT_USAGE: u8 = 2;

/// Returns the error for Ctrl-C when changes may have been made.
pub(super) fn interrupted_error() -> OperationError {
    OperationError::external(text![
        "interrupted. The operation may be partly done. To finish it, ",
        Remedy::again()
    ])
}

/// Returns the error for Ctrl-C before the first write.
pub(super) fn interrupted_read_error() -> OperationError {
    OperationError::external(text![
        "interrupted, and nothing was changed. To start over, ",
        Remedy::again()
    ])
}

/// Whether the cause is an invalid flag, setting or file.
pub(super) fn is_usage_error(cause: OperationErrorKind) -> bool {
    matches!(
        cause,
        OperationErrorKind::Invalid
            | OperationErrorKind::Refused(RefusalKind::InvalidRequest)
            | OperationErrorKind::Failed(FailureKind::InvalidConfiguration)
    )
}

/// Appends a suggested command to a refusal, unless its message already has one.
pub(super) fn suggest_next_step(screen: &mut Screen, kind: RefusalKind, current: &CommandLine) {
    use RefusalKind as Kind;
    let cluster = current.value(field!(restore.cluster));
    let etcd_cluster = current.value(field!(restore.etcd_cluster));
    let list = CommandLine::new("list")
        .flag(field!(restore.cluster), cluster)
        .flag(field!(restore.etcd_cluster), etcd_cluster);
    let exact = current
        .value(field!(restore.recovery_point))
        .filter(|point| point.parse::<Timestamp>().is_ok());
    match kind {
        Kind::InvalidRequest => {
            screen.fallback_command("To see the usage", CommandLine::help(&current.command));
        }
        Kind::NoSuchMoment if current.command == "objects log" => {
            let without_times = current
                .clone()
                .without(field!(objects.since))
                .without(field!(objects.until));
            screen.fallback_command("To see the log by revision", without_times);
        }
        Kind::NoSuchRecoveryPoint if exact.is_some() => {
            let at = current
                .clone()
                .flag(flag::AT, exact)
                .without(field!(restore.recovery_point));
            screen.fallback_command("To use the last recovery point up to that time", at);
        }
        Kind::NoSuchRecoveryPoint
        | Kind::IncompleteRecoveryPoint
        | Kind::SetContradicts
        | Kind::PositionUnknown
        | Kind::SnapshotNotCompleted
        | Kind::SnapshotArchived
        | Kind::CorruptSnapshot
        | Kind::DegradedSnapshot
        | Kind::UnsupportedSnapshot
        | Kind::NoSuchObject
        | Kind::Foreign => {
            // A user of `--db` may have no AWS account, so do not suggest `list` then.
            if current.command == "list" {
                screen.fallback_command("To see all clusters", CommandLine::status(None));
            } else if current.value(flag::DB).is_none() {
                screen.fallback_command("To see the recovery points", list);
            }
        }
        Kind::NothingToUndo
        | Kind::AmbiguousHistory
        | Kind::MemberRollback
        | Kind::PlanChanged
        | Kind::FirstStageWiped
        | Kind::RestoreInProgress
        | Kind::AlreadyApplied
        | Kind::NothingLost
        | Kind::WritesAtRisk
        | Kind::ZoneImpaired
        | Kind::MemberNotReplaceable
        | Kind::QuorumAtRisk
        | Kind::AlreadyExported => {
            screen.fallback_command("To see the current status", CommandLine::status(cluster));
        }
        Kind::QuorumNotUp
        | Kind::NotOurs
        | Kind::NotRecommended
        | Kind::ChoiceRequired
        | Kind::ZonesSplit
        | Kind::MemberClaimed
        | Kind::VolumeAttached
        | Kind::TooManyTags
        | Kind::NoSuchBackup
        | Kind::UnsoundBackup
        | Kind::EtcdManagerUnknown
        | Kind::CommandPending
        | Kind::StoreNotEtcdManagers
        | Kind::NodesNotReplaceable
        | Kind::NotPermitted
        | Kind::NotConfirmed
        | Kind::OtherCluster
        | Kind::NoSuchMoment
        | Kind::TooLittleTime
        | Kind::AnswerTooLong => screen.fallback_command("After fixing that", current.clone()),
    }
}
