//! Exports a snapshot: examines the candidates, best first, and copies the first sound one.

use std::collections::BTreeSet;

use etcd_backup_core::contract::advice::Remedy;
use etcd_backup_core::contract::export::{Answer, Event, Mode};
use etcd_backup_core::contract::metric::Metric;
use etcd_backup_core::contract::nothing::NothingResult;
use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_core::export::{
    ExportRequest, ExportResult, Exported, WhichPoint, has_due, judge, label, needs, report,
    speaks_of_one_member,
};
use etcd_backup_core::model::ec2::ids::EtcdClusterId;
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::reading::{Candidate, Observed, WhichSnapshot};
use etcd_backup_core::restore::{Refusal, RefusalKind};
use etcd_backup_core::text;
use etcd_backup_core::verify::Findings;
use etcd_backup_etcd::etcd_manager::{ClusterSpec, Malformed, Meta, Name, Place};
use tokio::time::Instant;
use tracing::{info, warn};

use crate::aws::s3::Put;
use crate::blocks::{ReadLimits, examined_database};
use crate::operations::Run;
use crate::operations::export::Export;
use crate::operations::export::copy::copy;
use crate::operations::export::error::ExportError;
use crate::operations::export::store::object;
use crate::operations::sink::Progress;
use etcd_backup_core::model::reading::choose;

/// The most bytes of blocks that are kept in memory. They are enough for the blocks that are read
/// ahead.
const MEMORY: usize = 40 << 20;

impl Export {
    /// Handles an event that was sent by hand.
    pub(crate) async fn export(
        &self,
        observed: &Observed,
        request: &ExportRequest,
        run: Run<'_>,
    ) -> Result<ExportResult, ExportError> {
        let choice = match (
            choose(observed, &request.which, &self.config.settings.clusters),
            &request.which,
        ) {
            (Err(refusal), WhichSnapshot::Point { etcd_cluster, .. }) => {
                let refusal = Box::pin(self.ec2.or_instead(
                    refusal,
                    etcd_cluster,
                    run.deadline.stop_waiting,
                ))
                .await;
                return Err(refusal.into());
            }
            (choice, _) => choice?,
        };
        let (mut warnings, mut refused) = (choice.warnings, None);
        for candidate in &choice.candidates {
            match self
                .attempt(candidate, request.allow_degraded, &mut warnings, run)
                .await
            {
                Err(ExportError::Refused(refusal)) if speaks_of_one_member(&refusal) => {
                    let message = text!["passed over: ", &refusal.message];
                    warnings.push(
                        candidate
                            .lineage
                            .warning(WarningType::SnapshotNotOk, message),
                    );
                    refused.get_or_insert(refusal);
                }
                other => return other,
            }
        }
        Err(ExportError::Refused(refused.unwrap_or_else(|| {
            Refusal::new(
                RefusalKind::NoSuchRecoveryPoint,
                "there is no snapshot to export",
            )
        })))
    }

    /// Handles an event of `verify` that says that a recovery point is sound.
    pub(crate) async fn export_verified(
        &self,
        observed: &Observed,
        (etcd_cluster, slot): (&EtcdClusterId, Slot),
        run: Run<'_>,
    ) -> Result<Answer, ExportError> {
        let nothing = |why: String| Ok(Answer::Nothing(NothingResult::new(why)));
        let which = WhichSnapshot::Point {
            etcd_cluster: etcd_cluster.clone(),
            point: WhichPoint::Slot(slot),
            member: None,
        };
        let request = ExportRequest {
            which,
            allow_degraded: false,
        };
        // The recovery point may have been pruned since.
        let choice = match choose(observed, &request.which, &self.config.settings.clusters) {
            Ok(choice) => choice,
            Err(refusal) => return nothing(refusal.to_string()),
        };
        let names: BTreeSet<String> = choice
            .candidates
            .iter()
            .map(|one| name(one).to_string())
            .collect();
        if has_due(
            &self.listed(etcd_cluster).await?,
            &names,
            slot,
            self.config.settings.exports,
        ) {
            return nothing(format!(
                "the store already has the backup that is due for {slot}"
            ));
        }
        match self.export(observed, &request, run).await {
            Ok(result) => Ok(Answer::Export(Box::new(result))),
            Err(ExportError::Refused(refusal)) if refusal.kind == RefusalKind::AlreadyExported => {
                nothing(refusal.message.to_string())
            }
            Err(error) => Err(error),
        }
    }

    async fn attempt(
        &self,
        candidate: &Candidate,
        allow_degraded: bool,
        warnings: &mut Vec<Warning>,
        Run { deadline, sink, .. }: Run<'_>,
    ) -> Result<ExportResult, ExportError> {
        sink.progress(Progress::Doing(&format!(
            "Copying the database of {} into the store",
            candidate.snapshot
        )));
        let started = Instant::now();
        let place = self.place(&candidate.lineage.etcd_cluster);
        let name = name(candidate);
        let (meta_at, data_at) = (
            object(&place, place.meta(&name)),
            object(&place, place.data(&name)),
        );
        let limits = ReadLimits {
            concurrency: self.ec2.concurrency(),
            memory: MEMORY,
            deadline: deadline.stop_starting,
        };
        let (head, spec, examine) = (
            Box::pin(self.s3.head(&meta_at)),
            Box::pin(self.spec(&place)),
            Box::pin(examined_database(&self.ebs, &candidate.snapshot, limits)),
        );
        let (there, spec, examined) = tokio::join!(head, spec, examine);
        // A meta file without data is no backup, so the export is made again.
        if there?.is_some() && self.s3.head(&data_at).await?.is_some() {
            return Err(already(candidate, &place, &name).into());
        }
        let (found, db) = examined?;
        warnings.extend(judge(candidate, &found, allow_degraded)?);
        let db = db.ok_or_else(|| ExportError::Failed("no db was found".to_owned()))??;
        let left = deadline
            .stop_starting
            .saturating_duration_since(Instant::now());
        if needs(db.bytes()) > left {
            return Err(too_long(db.bytes(), left.as_secs()).into());
        }
        let spec = spec?.as_deref().map(ClusterSpec::read).transpose();
        let etcd_version = version_label(candidate, &found, &spec)?;
        let copied = Box::pin(copy(
            &self.s3,
            &data_at,
            (candidate.snapshot.clone(), db),
            deadline,
        ))
        .await?;
        if Some(copied.revision) != found.revision {
            let before = found
                .revision
                .map_or("none".to_owned(), |revision| revision.to_string());
            let why = format!(
                "the copy has revision {}, and the snapshot {before}, so it is not a backup",
                copied.revision
            );
            return Err(ExportError::Failed(why));
        }
        // This is only a warning: etcd-manager cannot use the file either, so the backup may be
        // needed soon.
        if let Err(why) = &spec {
            let message = format!(
                "the store's `control/etcd-cluster-spec` cannot be read: {why}. To restore this \
                 backup, etcd-manager needs that file. `kops update cluster --yes` and a start of \
                 etcd-manager write it"
            );
            warnings.push(
                candidate
                    .lineage
                    .etcd_cluster
                    .warning(WarningType::EtcdManagerNeeds, message),
            );
        }
        let spec = spec.ok().flatten();
        let meta = Meta {
            etcd_version: etcd_version.clone(),
            timestamp: candidate.started.as_second(),
            spec,
        };
        if Box::pin(self.put_before_deadline(&meta_at, meta.bytes(), deadline)).await?
            == Put::Exists
        {
            return Err(already(candidate, &place, &name).into());
        }
        if let Err(why) = sink.totals(&[(Metric::BackupsExported, 1.0)]) {
            warn!("{why}");
        }
        info!(backup = %name, member = %candidate.lineage.member, db_bytes = copied.db_bytes, bytes = copied.bytes, "Exported");
        let exported = Exported {
            backup: name.to_string(),
            url: data_at.to_string(),
            store: place.to_string(),
            etcd_version,
            db_bytes: copied.db_bytes,
            bytes: copied.bytes,
            took_ms: u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX),
        };
        Ok(report(candidate, &found, &exported, warnings.clone()))
    }
}

fn name(candidate: &Candidate) -> Name {
    Name::of_snapshot(candidate.snapshot.as_str(), candidate.started)
}

fn already(candidate: &Candidate, place: &Place, name: &Name) -> Refusal {
    let of = &candidate.lineage.etcd_cluster;
    let restore = Event {
        mode: Some(Mode::Restore),
        cluster: Some(of.cluster.to_string()),
        etcd_cluster: Some(of.name.to_string()),
        backup: Some(name.to_string()),
        ..Event::default()
    };
    let message = text![
        "{place} already has {name}, the backup of this snapshot. To plan its restore, ",
        Remedy::send(restore)
    ];
    Refusal::new(RefusalKind::AlreadyExported, message)
}

fn too_long(bytes: u64, left: u64) -> Refusal {
    let needs = needs(bytes).as_secs();
    let message = format!(
        "copying a db of {bytes} bytes may take {needs} s, but only {left} s are left. If other \
         members were read before, export this snapshot alone. Otherwise give the function a \
         longer time-out (900 s at most)"
    );
    Refusal::new(RefusalKind::TooLittleTime, message)
}

/// The version that the backup is labelled with.
fn version_label(
    candidate: &Candidate,
    found: &Findings,
    spec: &Result<Option<ClusterSpec>, Malformed>,
) -> Result<String, Refusal> {
    let Some(db_version) = &found.etcd_version else {
        let message = format!(
            "{} was taken in the first seconds of a new etcd cluster: its db does not name a \
             version of etcd yet, and a backup needs one. Take a later point",
            candidate.snapshot
        );
        return Err(Refusal::new(RefusalKind::UnsupportedSnapshot, message));
    };
    let known = spec
        .as_ref()
        .ok()
        .and_then(Option::as_ref)
        .map(|spec| spec.etcd_version.as_str());
    label(db_version, known).ok_or_else(|| {
        let why = match spec {
            Ok(_) => format!("the store has no `control/etcd-cluster-spec` of {db_version}"),
            Err(why) => format!("the store's `control/etcd-cluster-spec` cannot be read: {why}"),
        };
        let message = format!(
            "it is not known which version of etcd {db_version} etcd-manager uses: {why}. `kops \
             update cluster --yes` and a start of etcd-manager write that file"
        );
        Refusal::new(RefusalKind::StoreNotEtcdManagers, message)
    })
}
