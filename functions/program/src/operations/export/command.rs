//! The command that makes etcd-manager restore a backup.

use etcd_backup_core::contract::advice::{Remedy, about};
use etcd_backup_core::export::{RestoreAnswer, RestorePlan, RestoreRequest, pending, plan_restore};
use etcd_backup_core::model::store::contents::Spec;
use etcd_backup_core::restore::{Refusal, RefusalKind};
use etcd_backup_core::text;
use etcd_backup_etcd::etcd_manager::{ClusterSpec, Name, restore_command};
use tokio::time::timeout_at;
use tracing::info;

use crate::aws::failure::{Failure, Meaning};
use crate::aws::s3::Put;
use crate::aws::time;
use crate::operations::Deadline;
use crate::operations::export::Export;
use crate::operations::export::error::ExportError;
use crate::operations::export::store::object;
use etcd_backup_core::field;

impl Export {
    /// Makes the plan, and returns the spec that the command would contain.
    pub(crate) async fn plan_restore(
        &self,
        request: &RestoreRequest,
        shown: Option<&str>,
        deadline: Deadline,
    ) -> Result<(RestorePlan, Option<ClusterSpec>), ExportError> {
        let RestoreRequest {
            etcd_cluster,
            backup,
            ..
        } = request;
        let name = Name::parse(backup).map_err(|why| {
            Refusal::new(
                RefusalKind::InvalidRequest,
                about(field!(export.backup), why.to_string()),
            )
        })?;
        let place = self.place(etcd_cluster);
        let (list, spec) = (
            Box::pin(self.listed(etcd_cluster)),
            Box::pin(self.spec(&place)),
        );
        let read = Box::pin(self.read_back(&place, &name, deadline.stop_starting));
        let (store, bytes, found) = tokio::try_join!(list, spec, read)?;
        let spec = bytes.as_deref().map(ClusterSpec::read).transpose();
        let usable = match &spec {
            Ok(spec) => Ok(spec
                .as_ref()
                .zip(bytes.as_deref())
                .map(|(spec, bytes)| Spec {
                    bytes,
                    etcd_version: &spec.etcd_version,
                })),
            Err(why) => Err(why.to_string()),
        };
        Ok((
            plan_restore(request, (&store, usable), found, shown, time::now()),
            spec.ok().flatten(),
        ))
    }

    /// Writes the command that a plan showed. A plan is applied once: etcd-manager deletes a
    /// command that it has executed, and would execute a second one at its next start.
    pub(crate) async fn command(
        &self,
        request: &RestoreRequest,
        shown: &str,
        deadline: Deadline,
    ) -> Result<RestoreAnswer, ExportError> {
        let (plan, spec) = self.plan_restore(request, Some(shown), deadline).await?;
        if let Some(refusal) = Refusal::all(&plan.refusals) {
            return Err(refusal.into());
        }
        let RestoreRequest {
            etcd_cluster,
            backup,
            ..
        } = request;
        let name = Name::parse(backup).map_err(|why| ExportError::Failed(why.to_string()))?;
        let spec = spec.ok_or_else(|| {
            ExportError::Failed("the etcd cluster's spec could not be read".to_owned())
        })?;
        let (place, now) = (self.place(etcd_cluster), time::now());
        let (command, to) = (
            restore_command(&spec, &name, now),
            object(&place, place.command(now)),
        );
        let mark = object(&place, place.applied(shown));
        if Box::pin(self.put_before_deadline(&mark, command.clone(), deadline)).await?
            == Put::Exists
        {
            return Err(already_applied().into());
        }
        // Reading the backup took a while. Somebody may have written another command meanwhile.
        let listed = Box::pin(self.listed(etcd_cluster))
            .await
            .map_err(|failure| ExportError::NotCommanded(failure.to_string()))?;
        if let Some(refusal) = pending(&listed) {
            return Err(refusal.into());
        }
        let put = timeout_at(
            deadline.stop_waiting,
            Box::pin(self.s3.put_once(&to, command)),
        )
        .await;
        let put = put.unwrap_or_else(|_| Err(Failure::no_answer("PutObject")));
        match put.map_err(|failure| match failure.meaning {
            Meaning::Unknown => ExportError::Commanding(failure.to_string(), to.to_string()),
            _ => ExportError::NotCommanded(failure.to_string()),
        })? {
            Put::Written => {
                info!(backup, command = %to, "Wrote the command");
                Ok(plan.answer(Some(to.to_string())))
            }
            Put::Exists => Err(Refusal::new(
                RefusalKind::CommandPending,
                text![
                    "{to} already exists. Wait until etcd-manager has executed it, then ",
                    Remedy::plan_again()
                ],
            )
            .into()),
        }
    }
}

fn already_applied() -> Refusal {
    let message = text![
        "this plan was applied before. Check whether etcd-manager has restored the backup. If it \
         has not, or if you want to restore it once more, ",
        Remedy::plan_again(),
    ];
    Refusal::new(RefusalKind::AlreadyApplied, message)
}
