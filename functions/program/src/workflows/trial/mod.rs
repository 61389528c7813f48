//! A trial: the whole chain in a real account, with a cluster of its own.

mod account;
mod chain;
mod clean_up;
mod steps;
mod volume;

use etcd_backup_core::contract::advice::Remedy;
use etcd_backup_core::model::trial::{self, Belongings};
use etcd_backup_core::text;
use serde::Serialize;

use self::account::Account;
pub(crate) use self::chain::State;
use self::chain::{CLEAN_UP, Chain, Step, unless_stopped};
use self::clean_up::clean_up;
use crate::aws::clients::SdkConfig;
use crate::aws::ec2::Ec2;
use crate::aws::failure::Meaning;
use crate::aws::functions::Functions;
use crate::aws::time;
use crate::operations::{Run, Stopped};

/// What a trial also does. All of it needs the stack.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Extras {
    pub(crate) export: bool,
    pub(crate) mail: bool,
    /// It must not work with the caller's own permissions instead.
    pub(crate) needs_stack: bool,
}

/// A trial that has not begun.
pub(crate) struct Trial<'a> {
    account: Account<'a>,
    cluster: String,
    /// Who does the work, and why.
    how: String,
    extras: Extras,
}

/// How a trial went.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    outcome: Outcome,
    cluster: String,
    pub(crate) steps: Vec<Step>,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Outcome {
    Succeeded,
    Failed,
}

impl Report {
    pub(crate) fn has_worked(&self) -> bool {
        self.outcome == Outcome::Succeeded
    }

    pub(crate) fn has_left_something(&self) -> bool {
        self.steps
            .iter()
            .any(|step| step.name == CLEAN_UP && step.state != State::Ok)
    }
}

/// Deletes what all trials have left. Returns the number of volumes and snapshots.
pub(crate) async fn clean_up_all(sdk: &SdkConfig, run: Run<'_>) -> Result<usize, Stopped> {
    let ec2 = connected(sdk).await?;
    let cleaned = unless_stopped(clean_up(&ec2, Belongings::default(), false, run.sink)).await;
    let cleaned = cleaned.unwrap_or_else(|| Err("you stopped it".to_owned()));
    cleaned.map_err(|why| Stopped::outside(text!["{why}. To delete the rest, ", Remedy::again()]))
}

async fn connected(sdk: &SdkConfig) -> Result<Ec2, Stopped> {
    let ec2 = Ec2::new(sdk, 4);
    match ec2.ask_the_time().await {
        Ok(now) => time::set(now),
        // The first step is denied too, and reports it.
        Err(failure) if failure.meaning == Meaning::Denied => {}
        Err(failure) => return Err(Stopped::outside(failure.message)),
    }
    Ok(ec2)
}

impl<'a> Trial<'a> {
    /// Finds out whether the stack whose functions' names begin with `prefix` can do the work.
    pub(crate) async fn new(
        sdk: &'a SdkConfig,
        prefix: &'a str,
        extras: Extras,
        run: Run<'a>,
    ) -> Result<Self, Stopped> {
        let (ec2, functions) = (connected(sdk).await?, Functions::new(sdk));
        let deployed = functions.settings(&format!("{prefix}-backup")).await;
        let clusters = deployed
            .iter()
            .flatten()
            .find_map(|settings| settings.get("CLUSTERS").cloned());
        let own = "with your own permissions, since";
        let (is_deployed, how) = match (&deployed, clusters) {
            (Ok(Some(_)), Some(clusters)) if clusters != "*" => (
                false,
                format!("{own} {prefix} is limited to the clusters {clusters}"),
            ),
            (Ok(Some(_)), _) => (true, format!("by the functions of {prefix}")),
            (Ok(None), _) => (false, format!("{own} there is no function {prefix}-backup")),
            (Err(why), _) => (false, format!("{own} the stack cannot be asked: {why}")),
        };
        if (extras.export || extras.mail || extras.needs_stack) && !is_deployed {
            let why = format!(
                "--invoke, --with-export and --with-mail need the stack. This trial would work \
                 {how}"
            );
            return Err(Stopped::invalid(why));
        }
        if extras.export {
            let export = functions.settings(&format!("{prefix}-export")).await;
            let export = export.map_err(|why| Stopped::outside(why.to_string()))?;
            export.ok_or_else(|| {
                Stopped::invalid(format!("--with-export: {prefix} has no `Store`"))
            })?;
        }
        let required = async |function: &str, name: &str| {
            let deployed = functions
                .settings(&format!("{prefix}-{function}"))
                .await
                .ok()
                .flatten();
            std::env::var(name)
                .ok()
                .or_else(|| deployed?.remove(name))
                .unwrap_or_default()
        };
        let (snapshot_tags, volume_tags) = (
            required("backup", "SNAPSHOT_TAGS").await,
            required("restore", "VOLUME_TAGS").await,
        );
        let account = Account {
            sdk,
            stack: is_deployed.then_some(prefix),
            ec2,
            snapshot_tags,
            volume_tags,
            run,
        };
        Ok(Self {
            account,
            cluster: trial::cluster(time::now(), fastrand::u16(..)),
            how,
            extras,
        })
    }

    /// Tries everything, and deletes what that made. Before its first change, it tells `agrees` the
    /// cluster's name and who does the work.
    pub(crate) async fn run(
        self,
        agrees: impl AsyncFnOnce(&str, &str) -> Result<(), Stopped>,
    ) -> Result<Report, Stopped> {
        let mut chain = Chain::new(&self.account, &self.cluster);
        let mut worked = chain.prepare().await.is_ok();
        if worked {
            agrees(&self.cluster, &self.how).await?;
            worked = Box::pin(chain.run(self.extras.export)).await.is_ok();
            worked &= Box::pin(chain.end(worked, self.extras.mail)).await.is_ok();
        }
        let (outcome, steps) = (
            if worked {
                Outcome::Succeeded
            } else {
                Outcome::Failed
            },
            chain.steps,
        );
        Ok(Report {
            outcome,
            steps,
            cluster: self.cluster,
        })
    }
}
