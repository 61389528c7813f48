//! The local flow of `recover --replace-member`: shows the plan, gets confirmation, and runs it.

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::recover::Response;
use etcd_backup_contract::text;
use etcd_backup_core::model::ec2::ids::Member;
use etcd_backup_core::recover::replacement::{ReplacementPlan, ReplacementRequest};
use etcd_backup_operations::OperationError;
use etcd_backup_operations::recover::RecoveryStartError;
use tokio::signal::ctrl_c;

use super::confirmation::RecoveryFlow;
use super::prompt::ConfirmationMode;
use crate::workflows::ctrl_c::run_until_ctrl_c;

impl RecoveryFlow<'_> {
    pub(super) async fn replace_member(
        mut self,
        member: &Member,
        mode: ConfirmationMode,
    ) -> Result<Response, OperationError> {
        let request = ReplacementRequest {
            member: member.clone(),
            etcd_clusters: self.request.etcd_clusters.clone(),
            dry_run: self.request.dry_run,
        };
        match run_until_ctrl_c(Box::pin(self.confirm_replacement(&request, mode))).await {
            Some(Ok(plan)) => {
                Ok(Box::pin(self.recovery.replace_member(&request, &plan, ctrl_c())).await)
            }
            Some(Err(not_started)) => not_started.into_result(),
            None => Err(OperationError::external(text![
                "interrupted. At most, temporary snapshots were created, which the next replacement \
                 uses or deletes. To continue, ",
                Remedy::again()
            ])),
        }
    }

    async fn confirm_replacement(
        &mut self,
        request: &ReplacementRequest,
        mode: ConfirmationMode,
    ) -> Result<ReplacementPlan, RecoveryStartError> {
        let (plan, shown) = match self.recovery.propose_replacement(request, None).await {
            Err(not_started) if self.recovery.is_cluster_missing(&not_started) => {
                return Err(self.unknown_cluster_error().await);
            }
            proposed => proposed?,
        };
        if !mode.can_confirm() {
            return Err(mode.unconfirmed_response(shown).into());
        }
        let confirmed = mode.confirm(&shown, self.session).await;
        confirmed.map_err(|refusal| self.recovery.refuse_replacement(request, refusal))?;
        self.recovery.revalidate_replacement(request, &plan).await?;
        Ok(plan)
    }
}
