//! The screen of a command that has no answer.

use etcd_backup_core::contract::advice::Remedy;
use etcd_backup_core::contract::error::{FailureKind, RefusalKind};
use etcd_backup_core::text;
use jiff::Timestamp;

use super::commands::{backup, restored, verify};
use super::line::Line;
use super::screen::{Screen, Tone};
use crate::operations::{Cause, Done, Stopped};

/// The error after Ctrl-C.
pub(super) fn interrupted() -> Stopped {
    Stopped::outside(text![
        "you stopped it. What had begun may be half done: to finish it, ",
        Remedy::again()
    ])
}

/// Whether a flag, a setting or a file is wrong.
pub(super) fn is_wrong_call(cause: Cause) -> bool {
    matches!(
        cause,
        Cause::Invalid
            | Cause::Refused(RefusalKind::InvalidRequest)
            | Cause::Failed(FailureKind::InvalidConfiguration)
    )
}

pub(super) fn screen(
    Stopped {
        cause,
        message,
        done,
    }: &Stopped,
    asked: &Line,
) -> Screen {
    let is_refusal = is_wrong_call(*cause) || matches!(cause, Cause::Refused(_));
    let whole = text![if is_refusal { "Refused: " } else { "Failed: " }, message];
    let mut screen = match done.as_deref() {
        Some(Done::Backup(result)) => return backup::failed(result, message, asked),
        Some(Done::Restore(result)) => return restored::interrupted(result, message),
        Some(Done::Verify(answer)) => return verify::failed(answer, message, asked),
        Some(Done::Migration(_) | Done::Watch(_) | Done::Other(_)) | None => {
            Screen::new(Tone::Bad, whole)
        }
    };
    match cause {
        Cause::Refused(kind) => way_on(&mut screen, *kind, asked),
        _ if is_wrong_call(*cause) => way_on(&mut screen, RefusalKind::InvalidRequest, asked),
        _ => {}
    }
    screen
}

/// Ends the screen of a refusal with a command, if its message has none.
pub(super) fn way_on(screen: &mut Screen, kind: RefusalKind, asked: &Line) {
    use RefusalKind as Kind;
    let (cluster, etcd_cluster) = (asked.value("cluster"), asked.value("etcd_cluster"));
    let list = Line::new("list")
        .flag("cluster", cluster)
        .flag("etcd_cluster", etcd_cluster);
    let exact = asked
        .value("recovery_point")
        .filter(|point| point.parse::<Timestamp>().is_ok());
    match kind {
        Kind::InvalidRequest => {
            screen.otherwise("To see what is accepted", Line::help(&asked.command))
        }
        Kind::NoSuchRecoveryPoint if exact.is_some() => {
            let at = asked
                .clone()
                .flag("at", exact)
                .flag("recovery_point", None::<&str>);
            screen.otherwise("To take the last recovery point up to that time", at);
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
            // Whoever reads a file may have no account.
            if asked.command == "list" {
                screen.otherwise("To see all clusters", Line::status(None));
            } else if asked.value("db").is_none() {
                screen.otherwise("To see the recovery points", list);
            }
        }
        Kind::NothingToUndo
        | Kind::MemberRollback
        | Kind::PlanChanged
        | Kind::RestoreInProgress
        | Kind::AlreadyApplied
        | Kind::NothingLost
        | Kind::ZoneImpaired
        | Kind::AlreadyExported => {
            screen.otherwise("To see how things stand", Line::status(cluster));
        }
        Kind::QuorumNotUp
        | Kind::NotOurs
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
        | Kind::TooLittleTime
        | Kind::AnswerTooLong => screen.otherwise("When that is corrected", asked.clone()),
    }
}
