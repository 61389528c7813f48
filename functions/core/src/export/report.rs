//! Whether what was read may be exported, and the answer after that.

use std::time::Duration;

use super::request::RestoreRequest;
use super::versions;
use crate::contract::advice::{Remedy, Step, Steps};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::export::{Event, ExportResult, Mode, Outcome};
use crate::contract::findings::Findings;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::raft::verdict::Verdict;
use crate::model::reading::Candidate;
use crate::{field, text};

/// Makes the answer.
#[must_use]
pub fn report(
    candidate: &Candidate,
    found: &Findings,
    exported: &Exported,
    warnings: Vec<Warning>,
) -> ExportResult {
    let etcd_cluster = &candidate.lineage.etcd_cluster;
    let behind = found
        .wal_last_index
        .zip(found.consistent_index)
        .map(|(log, db)| log.saturating_sub(db));
    #[expect(clippy::cast_precision_loss, reason = "milliseconds of an invocation")]
    let seconds = exported.took_ms as f64 / 1000.0;
    ExportResult {
        outcome: Outcome::Exported,
        cluster: etcd_cluster.cluster.to_string(),
        etcd_cluster: etcd_cluster.name.to_string(),
        recovery_point: candidate.slot.time(),
        member: candidate.lineage.member.to_string(),
        snapshot: candidate.snapshot.to_string(),
        backup: exported.backup.clone(),
        url: exported.url.clone(),
        etcd_version: exported.etcd_version.clone(),
        revision: found.revision,
        behind,
        db_bytes: exported.db_bytes,
        bytes: exported.bytes,
        seconds,
        next_steps: of_export(etcd_cluster, exported, behind),
        warnings,
    }
}

/// A finished export.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exported {
    /// Its folder in the store.
    pub backup: String,
    /// Where the compressed db is.
    pub url: String,
    /// The store's location, as etcd-manager-ctl expects it.
    pub store: String,
    /// The version that it is labelled with.
    pub etcd_version: String,
    /// The db's length in bytes.
    pub db_bytes: u64,
    /// The compressed length in bytes.
    pub bytes: u64,
    /// How long it took, in milliseconds.
    pub took_ms: u64,
}

/// The least that an export reads, compresses and sends per second, in bytes of the database: a
/// fifth of what `make bench` measured on two cores, because Lambda provides one.
const PACE: u64 = 16 << 20;
/// Time added for the last part and the calls after it.
const AROUND: Duration = Duration::from_secs(5);

/// Whether a snapshot's etcd may be exported, with a warning for the operator if it is not `ok`.
pub fn judge(
    candidate: &Candidate,
    found: &Findings,
    allow_degraded: bool,
) -> Result<Option<Warning>, Refusal> {
    let Candidate {
        snapshot, lineage, ..
    } = candidate;
    let why = found.reason.as_deref().unwrap_or("no reason was found");
    match found.verdict {
        Verdict::Ok => Ok(None),
        Verdict::Degraded if allow_degraded => {
            let message = text![
                "allowed by ",
                field!(export.allow_degraded),
                ": {snapshot} is degraded: {why}"
            ];
            Ok(Some(
                lineage.warning(WarningType::RefusalOverridden, message),
            ))
        }
        Verdict::Degraded => Err(Refusal::new(
            RefusalKind::DegradedSnapshot,
            text![
                "{snapshot} is degraded: {why}. Take another member or point, or set ",
                field!(export.allow_degraded)
            ],
        )),
        Verdict::Unsupported => Err(Refusal::new(
            RefusalKind::UnsupportedSnapshot,
            format!("{snapshot} cannot be read: {why}. Take another member or point"),
        )),
        Verdict::Corrupt => Err(Refusal::new(
            RefusalKind::CorruptSnapshot,
            format!("{snapshot} is corrupt: {why}. Take another member or point"),
        )),
    }
}

/// Whether the refusal is only about this member's snapshot, so that another member's may be used
/// instead.
#[must_use]
pub fn speaks_of_one_member(refusal: &Refusal) -> bool {
    use RefusalKind::{CorruptSnapshot, DegradedSnapshot, UnsupportedSnapshot};
    matches!(
        refusal.kind,
        CorruptSnapshot | DegradedSnapshot | UnsupportedSnapshot
    )
}

/// The longest time that an export of a database of this size takes.
#[must_use]
pub fn needs(db_bytes: u64) -> Duration {
    Duration::from_secs(db_bytes / PACE) + AROUND
}

/// What every restore by etcd-manager loses.
pub(super) const LOSES: &str = "etcd-manager restores key by key into a new etcd cluster. Leases \
                                are lost, so keys that had one never expire. All revisions are \
                                new: replace all nodes afterwards, as after any roll-back";

/// How to restore a backup that was just exported.
pub(super) fn of_export(
    etcd_cluster: &EtcdClusterId,
    exported: &Exported,
    behind: Option<u64>,
) -> Steps {
    let Exported {
        backup,
        store,
        etcd_version,
        ..
    } = exported;
    let request = RestoreRequest {
        etcd_cluster: etcd_cluster.clone(),
        backup: backup.clone(),
        allow_unknown_etcd_manager: false,
    };
    // For the versions where it matters, the label is that of the etcd cluster's spec.
    let condition =
        versions::condition(etcd_version, etcd_version).map(|condition| condition.needs);
    let behind = behind.filter(|behind| *behind > 0).map(|behind| {
        format!(
            "The member's log is ahead of its database (entries: {behind}), and the backup lacks \
             what is only in the log. A restore of volumes has it"
        )
    });
    let plan = Step::new(text![
        "To plan its restore by etcd-manager, ",
        Remedy::send(restore_event(&request))
    ])
    .with(format!(
        "Or run on a control-plane node (docs/restore.md#without-this-stack): etcd-manager-ctl \
         --backup-store={store} restore-backup {backup}. That command checks nothing: if the \
         backup has been damaged since, it destroys a healthy etcd cluster"
    ));
    let before = condition.into_iter().chain(behind).map(Step::new);
    before
        .chain([plan, when(etcd_cluster), Step::new(LOSES)])
        .collect()
}

/// The event that plans a restore of a backup.
pub(super) fn restore_event(request: &RestoreRequest) -> Event {
    Event {
        mode: Some(Mode::Restore),
        cluster: Some(request.etcd_cluster.cluster.to_string()),
        etcd_cluster: Some(request.etcd_cluster.name.to_string()),
        backup: Some(request.backup.clone()),
        allow_unknown_etcd_manager: request.allow_unknown_etcd_manager.then_some(true),
        ..Event::default()
    }
}

/// When etcd-manager reads a command (measured with v3.0.20260707).
pub(super) fn when(etcd_cluster: &EtcdClusterId) -> Step {
    Step::new(
        "Restart etcd-manager on all control-plane nodes at the same time (`crictl`, or reboot \
         them)",
    )
    .with(format!(
        "It reads a command when it starts, or while {} has no quorum. With a small database, the \
         restore ends within a minute after that",
        etcd_cluster.name
    ))
}
