//! The order of a trial's steps, and how each has ended.

use etcd_backup_core::model::trial::Belongings;
use serde::{Serialize, Serializer};

use super::account::{Account, Found, Shown, Why, works};
use super::clean_up::clean_up;
use super::steps::Main;
use crate::aws::time;
use crate::operations::sink::Progress;

pub(super) const CLEAN_UP: &str = "clean-up";

/// A step, as it is reported.
#[derive(Debug, Serialize)]
pub(crate) struct Step {
    #[serde(rename = "step")]
    pub(crate) name: &'static str,
    pub(crate) state: State,
    pub(crate) seconds: i64,
    pub(crate) message: String,
}

/// How a step has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    Ok,
    NotTried,
    Failed,
    /// By the caller.
    Stopped,
}

impl State {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::NotTried => "not-tried",
            Self::Failed => "failed",
            Self::Stopped => "stopped",
        }
    }
}

impl Serialize for State {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(self.name())
    }
}

/// A step did not work, or the caller stopped it. The next ones need it.
#[derive(Debug)]
pub(super) struct Ended;

pub(super) struct Chain<'a> {
    aws: &'a Account<'a>,
    cluster: &'a str,
    pub(super) steps: Vec<Step>,
}

impl<'a> Chain<'a> {
    pub(super) fn new(aws: &'a Account<'a>, cluster: &'a str) -> Self {
        Self {
            aws,
            cluster,
            steps: Vec::new(),
        }
    }

    /// Changes nothing.
    pub(super) async fn prepare(&mut self) -> Result<(), Ended> {
        self.step("rights to clean up", self.aws.rights(self.cluster))
            .await
    }

    pub(super) async fn run(&mut self, with_export: bool) -> Result<(), Ended> {
        let (aws, cluster) = (self.aws, self.cluster);
        let main = Main { aws, cluster };
        let first = self.step("write a snapshot", aws.first(cluster)).await?;
        self.step("make the cluster's volume", aws.volume(main.plan(), &first))
            .await?;
        let point = self.step("backup", aws.backup(main.backup())).await?;
        if aws.stack.is_some() {
            self.step("notification of the snapshot", aws.notification(cluster))
                .await?;
        }
        self.step("verify", main.verify(point)).await?;
        self.step("list", main.list(point)).await?;
        let plan = self.step("plan", main.roll_back(point)).await?;
        let before_restore = time::now();
        let undo = self.step("apply", main.apply(plan)).await?;
        self.step("undo", main.undo(undo)).await?;
        self.step("prune", main.prune()).await?;
        self.step("objects", main.objects()).await?;
        if aws.stack.is_some() {
            self.step("dashboard", main.dashboard()).await?;
            self.step("metrics", aws.metrics(before_restore)).await?;
        }
        if with_export {
            self.step("export", main.export()).await?;
        }
        Ok(())
    }

    /// Deletes everything, whatever happened before.
    pub(super) async fn end(&mut self, has_worked: bool, with_mail: bool) -> Result<(), Ended> {
        let (aws, cluster) = (self.aws, self.cluster);
        let cleaned = async {
            let deleted =
                clean_up(&aws.ec2, Belongings::of(cluster), has_worked, aws.run.sink).await?;
            works((), format!("{deleted} volumes and snapshots were deleted"))
        };
        self.step(CLEAN_UP, cleaned).await?;
        if with_mail && has_worked {
            self.step("failing backup", Main { aws, cluster }.fail())
                .await?;
        }
        Ok(())
    }

    async fn step<T>(
        &mut self,
        name: &'static str,
        work: impl Future<Output = Found<T>>,
    ) -> Result<T, Ended> {
        let began = time::now();
        self.aws
            .run
            .sink
            .progress(Progress::Doing(&format!("Trying: {name}")));
        let (state, message, found) = match unless_stopped(work).await {
            Some(Ok((found, Shown::Works(message)))) => (State::Ok, message, Ok(found)),
            Some(Ok((found, Shown::Nothing(why)))) => (State::NotTried, why, Ok(found)),
            Some(Err(Why(why))) => (State::Failed, why, Err(Ended)),
            None if name == CLEAN_UP => (
                State::Stopped,
                "Something may be left".to_owned(),
                Err(Ended),
            ),
            None => (State::Stopped, String::new(), Err(Ended)),
        };
        let seconds = time::now().duration_since(began).as_secs();
        self.steps.push(Step {
            name,
            state,
            seconds,
            message: without_accounts(&message),
        });
        found
    }
}

/// Does the work. `None` if the caller stops it.
pub(super) async fn unless_stopped<T>(work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        done = Box::pin(work) => Some(done),
        _ = tokio::signal::ctrl_c() => None,
    }
}

/// People paste the report into an issue.
fn without_accounts(message: &str) -> String {
    let is_digit = |c: char| c.is_ascii_digit();
    let mut parts: Vec<String> = Vec::new();
    let mut rest = message;
    while let Some(at) = rest.find(is_digit) {
        let (before, from) = rest.split_at(at);
        let length = from.find(|c| !is_digit(c)).unwrap_or(from.len());
        parts.extend([
            before.to_owned(),
            if length == 12 {
                "<account>".to_owned()
            } else {
                from[..length].to_owned()
            },
        ]);
        rest = &from[length..];
    }
    parts.concat() + rest
}
