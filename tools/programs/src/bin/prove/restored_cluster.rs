//! Restores volumes and attaches them to the members' control-plane nodes.

use std::collections::BTreeMap;
use std::path::PathBuf;

use etcd_backup_contract::restore::{Event, Outcome, RestoreResult};
use scenarios::contract::parse_response;
use scenarios::{LocalAccount, RunningFunction, TestFunction};
use serde_json::{Value, json};

use crate::ProveResult;
use crate::point::ClonedPoint;

pub(crate) struct RestoreDriver<'a> {
    account: &'a LocalAccount,
    point: &'a ClonedPoint,
    function: RunningFunction,
}

impl<'a> RestoreDriver<'a> {
    pub(crate) async fn new(account: &'a LocalAccount, point: &'a ClonedPoint) -> Self {
        let function = TestFunction::named("restore")
            .account(account)
            .start()
            .await;
        Self {
            account,
            point,
            function,
        }
    }

    /// Creates a restore plan, and fails if it has refusals.
    pub(crate) async fn plan(&self, event: Value) -> ProveResult<RestoreResult> {
        let plan: RestoreResult = parse_response(self.function.invoke(event).await?)?;
        if plan.outcome != Outcome::Planned || !plan.refusals.is_empty() {
            return Err(format!("refused: {}", json!(plan.refusals)).into());
        }
        Ok(plan)
    }

    /// Applies a stage. Returns the response and the images of the stage's new volumes.
    pub(crate) async fn apply(
        &self,
        event: &Event,
        stage: usize,
    ) -> ProveResult<(RestoreResult, BTreeMap<String, PathBuf>)> {
        let applied: RestoreResult = parse_response(self.function.invoke(json!(event)).await?)?;
        if applied.outcome != Outcome::Applied {
            return Err(format!("restore returned {} instead of applied", applied.outcome).into());
        }
        let mut images = BTreeMap::new();
        for member in applied
            .members
            .iter()
            .filter(|member| member.stage == Some(stage))
        {
            let volume = member
                .new_volume
                .as_ref()
                .ok_or_else(|| format!("{} has no volume", member.member))?;
            images.insert(
                member.member.clone(),
                self.point.source_image(self.account, volume).await?,
            );
        }
        Ok((applied, images))
    }

    /// Checks that `restore` refuses the next stage while the volumes of the first one are not
    /// attached.
    pub(crate) async fn check_next_stage_refused(&self, next_stage: &Event) -> ProveResult {
        match self.function.invoke(json!(next_stage)).await {
            Err(error) if error.error_type == "QuorumNotUp" => Ok(()),
            result => Err(format!(
                "the next stage should be refused until the first is attached: {result:?}"
            )
            .into()),
        }
    }

    /// Attaches the stage's volumes, backdating the attachment by two minutes.
    pub(crate) async fn attach(&self, applied: &RestoreResult, stage: usize) {
        let members = applied
            .members
            .iter()
            .filter(|member| member.stage == Some(stage));
        let volumes: Vec<&str> = members
            .filter_map(|member| member.new_volume.as_deref())
            .collect();
        self.account.attach_backdated(&volumes, 120).await;
    }
}
