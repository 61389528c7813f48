//! A recovery: it looks, lets the core decide, does that, and looks again.

mod calls;
mod look;
mod streak;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::error::Refusal;
use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_core::model::ec2::ids::{Cluster, SnapshotId, VolumeId};
use etcd_backup_core::model::recovery::history;
use etcd_backup_core::model::restore_marks::id::RestoreId;
use etcd_backup_core::recover::{
    self, Action, Answer, Call, Job, Next, Observed, Phase, Proposal, Proposed, Request, Settings,
    Stop, Way,
};
use etcd_backup_core::text;
use etcd_backup_etcd::etcd_manager::Template;
use jiff::{SignedDuration, Timestamp};
use tokio::time::{Instant, sleep};

use self::streak::{LongWait, Streak};
use crate::aws::autoscaling::AutoScaling;
use crate::aws::clients::SdkConfig;
use crate::aws::ebs::Ebs;
use crate::aws::ec2::Ec2;
use crate::aws::failure::{Failure, Meaning};
use crate::aws::s3::S3;
use crate::operations::sink::{Progress, Sink};

/// The pause between two looks while the recovery keeps the API down, and at other times.
const PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(3));
/// How often the snapshots that a proposal could not read are read again. One block that fails ends
/// a reading.
const READ_AGAIN: u32 = 5;
/// How long a call is repeated that fails for now, or has no effect.
const REPEATED_FOR: SignedDuration = SignedDuration::from_mins(15);

/// The beginning of the message about credentials that have expired.
pub(crate) const RENEW_CREDENTIALS: &str =
    "your AWS credentials have expired. Renew them, and run the same command";

/// One run for one cluster.
pub(crate) struct Recovery<'a> {
    ec2: Ec2,
    ebs: Ebs,
    auto_scaling: AutoScaling,
    /// `None` if they are not checked.
    stores: Option<(S3, Template)>,
    settings: Settings,
    sink: &'a dyn Sink,
    pub(crate) observed: Observed,
    /// The snapshots that this run has taken, until EC2 lists them.
    unlisted: BTreeMap<SnapshotId, Instant>,
    /// The probes that this run has taken and not deleted. An old listing may lack them at the end.
    probes: BTreeSet<SnapshotId>,
    /// How often an optional snapshot of a volume has failed.
    tries: BTreeMap<VolumeId, u32>,
    /// The optional calls that were given up.
    left_out: Vec<(Call, Failure)>,
}

/// A function of the core that makes the next action.
type Decide = fn(&Observed, &Job, &Settings, Timestamp) -> Next;

/// Why a run did not get to its end.
enum Halt {
    /// It waited in vain, or something is in its way.
    GaveUp(Text),
    /// It may not begin, and has changed nothing.
    Refused(Vec<Refusal>),
    /// It can make no call any more.
    Expired(Text),
}

impl From<Failure> for Halt {
    fn from(failure: Failure) -> Self {
        if failure.meaning == Meaning::Expired {
            return Self::Expired(text![RENEW_CREDENTIALS, ". ", failure.message]);
        }
        Self::GaveUp(failure.message)
    }
}

impl Halt {
    fn into_text(self) -> Text {
        match self {
            Self::GaveUp(why) | Self::Expired(why) => why,
            Self::Refused(refusals) => Text::join(
                refusals.into_iter().map(|refusal| refusal.message),
                ". Also, ",
            ),
        }
    }
}

impl<'a> Recovery<'a> {
    pub(crate) async fn new(
        sdk: &SdkConfig,
        cluster: Cluster,
        (settings, concurrency): (Settings, u32),
        store: Option<Template>,
        sink: &'a dyn Sink,
    ) -> Self {
        let stores = match store {
            Some(store) => Some((S3::for_bucket(sdk, store.bucket()).await, store)),
            None => None,
        };
        Self {
            ec2: Ec2::new(sdk, concurrency),
            ebs: Ebs::new(sdk),
            auto_scaling: AutoScaling::new(sdk),
            stores,
            settings,
            sink,
            observed: Observed::of(cluster),
            unlisted: BTreeMap::new(),
            probes: BTreeSet::new(),
            tries: BTreeMap::new(),
            left_out: Vec::new(),
        }
    }

    /// Looks at everything, and reads the snapshots that decide. It changes nothing.
    pub(crate) async fn propose(&mut self, request: &Request) -> Result<Proposed, Failure> {
        self.sink.progress(Progress::LISTING);
        self.survey().await?;
        let mut failed = 0;
        loop {
            let id = RestoreId::new(self.ec2.now(), fastrand::u32(..));
            match recover::propose(&self.observed, request, &self.settings, &id) {
                Proposed::Read(snapshots) => {
                    self.sink
                        .progress(Progress::Doing("Reading a recovery point"));
                    match self.read(&snapshots).await {
                        Err(failure) if failure.is_passing() && failed < READ_AGAIN => failed += 1,
                        read => read?,
                    }
                }
                proposed => return Ok(proposed),
            }
        }
    }

    /// Does what the operator has confirmed, until it has ended or has to stop. `tell` shows her
    /// advice while it waits.
    pub(crate) async fn run(
        &mut self,
        Proposal {
            record,
            answer,
            begin,
            ..
        }: Proposal,
        tell: &dyn Fn(Text),
    ) -> Answer {
        let mut job = Job {
            id: record.id,
            way: answer.way,
            since: self.ec2.now(),
            phase: None,
        };
        let was_warned = answer
            .warnings
            .iter()
            .any(|warning| warning.kind == WarningType::StatusChecksUnknown);
        let mut answer = match self.begin_and_drive(&begin, &mut job, tell).await {
            Ok(()) => match self
                .observed
                .records()
                .iter()
                .find(|record| record.id == job.id)
            {
                Some(record) => recover::ended(&self.observed, record),
                None => self.stopped(&job, "its record is gone".into(), None),
            },
            Err(Halt::Refused(refusals)) => {
                recover::refused(&self.observed.cluster, job.way, refusals)
            }
            Err(Halt::Expired(why)) => self.stopped(&job, why, None),
            Err(Halt::GaveUp(why)) => {
                // The phase has not ended, so it is not shown as passed.
                let mut giving_up = Job {
                    phase: None,
                    ..job.clone()
                };
                let given_back = self
                    .drive(recover::after_giving_up, &mut giving_up, tell)
                    .await;
                self.stopped(&job, why, given_back.err().map(Halt::into_text))
            }
        };
        if !was_warned {
            answer
                .warnings
                .extend(self.observed.status_checks.warning());
        }
        answer
            .warnings
            .extend(self.left_out.iter().map(|(call, failure)| match call {
                Call::Snapshot(new) => Warning::new(
                    WarningType::NotExamined,
                    format!("{} got no snapshot: {failure}", new.volume),
                ),
                Call::Delete(probe) => Warning::new(
                    WarningType::DeletionRefused,
                    format!("the probe {probe} is left: {failure}"),
                ),
                _ => Warning::new(
                    WarningType::LabelsRefused,
                    format!("a new volume has other custom tags than the old one: {failure}"),
                ),
            }));
        answer
    }

    fn stopped(&self, job: &Job, why: Text, nodes_stay_down: Option<Text>) -> Answer {
        recover::stopped(
            &self.observed,
            job,
            Stop {
                why,
                nodes_stay_down,
            },
            &self.settings,
            self.ec2.now(),
        )
    }

    async fn begin_and_drive(
        &mut self,
        begin: &[Call],
        job: &mut Job,
        tell: &dyn Fn(Text),
    ) -> Result<(), Halt> {
        for call in begin {
            self.make(std::slice::from_ref(call)).await?;
        }
        self.drive(recover::next, job, tell).await?;
        // An old listing may lack some probes at the end.
        self.delete(self.probes.iter().cloned().collect()).await;
        Ok(())
    }

    /// Does what `decide` says, until that is done or has to stop.
    async fn drive(
        &mut self,
        decide: Decide,
        job: &mut Job,
        tell: &dyn Fn(Text),
    ) -> Result<(), Halt> {
        let (mut actions, mut failures, mut long_wait) =
            (Streak::default(), Streak::default(), LongWait::default());
        loop {
            let done = match self.look_and_decide(decide, job).await {
                Ok(Next {
                    action: Action::Done,
                    ..
                }) => {
                    self.enter(job, None);
                    return Ok(());
                }
                Ok(Next {
                    action: Action::Stop(why, probes),
                    ..
                }) => {
                    self.delete(probes).await;
                    return Err(Halt::GaveUp(why));
                }
                Ok(Next {
                    action: Action::Refuse(refusals, probes),
                    ..
                }) => {
                    self.delete(probes).await;
                    return Err(Halt::Refused(refusals));
                }
                Ok(Next { phase, action }) => {
                    self.enter(job, Some(phase));
                    if let Some(advice) = long_wait.advice(&action, self.ec2.now()) {
                        tell(advice);
                    }
                    let repeated = actions.again(action.clone(), self.ec2.now());
                    if repeated.is_some() && !matches!(action, Action::Wait { .. }) {
                        sleep(PAUSES.0).await;
                        if repeated > Some(REPEATED_FOR) && failures.is_empty() {
                            let why = "AWS accepts a change, and does not show it. Does something \
                                       else undo it?";
                            return Err(Halt::GaveUp(why.into()));
                        }
                    }
                    self.act(action, job, phase).await
                }
                Err(failure) => Err(failure),
            };
            let Err(failure) = done else {
                failures = Streak::default();
                continue;
            };
            // Every failure gets a second try. A second operator may have been faster, and then the
            // next look leads to another action. Or a request has expired on its way, while the
            // laptop slept.
            let lasts = failures.again(failure.meaning, self.ec2.now());
            let may_pass = failure.is_passing() && failure.meaning != Meaning::Expired;
            if lasts > Some(REPEATED_FOR) || (lasts.is_some() && !may_pass) {
                return Err(failure.into());
            }
            self.sink.progress(Progress::Waiting(&failure.message));
            sleep(PAUSES.0).await;
        }
    }

    async fn delete(&mut self, probes: Vec<SnapshotId>) {
        self.try_out(&probes.into_iter().map(Call::Delete).collect::<Vec<_>>())
            .await;
    }

    async fn look_and_decide(&mut self, decide: Decide, job: &Job) -> Result<Next, Failure> {
        let phase = job.phase.map_or(Phase::Prepare, |(phase, _)| phase);
        self.look(phase).await?;
        let known = &self.observed.snapshots;
        self.unlisted.retain(|id, taken| {
            taken.elapsed() < history::LAG.unsigned_abs() && known.iter().all(|one| one.id != *id)
        });
        Ok(match self.unlisted.keys().next() {
            Some(snapshot) => Next {
                phase,
                action: Action::Wait {
                    why: text!["EC2 does not list {snapshot} yet"],
                    help: None,
                },
            },
            None => decide(&self.observed, job, &self.settings, self.ec2.now()),
        })
    }

    async fn act(&mut self, action: Action, job: &mut Job, phase: Phase) -> Result<(), Failure> {
        match action {
            Action::Read(snapshots) => self.read(&snapshots).await?,
            Action::Call {
                asked,
                optional,
                needed,
            } => {
                self.ask(&asked).await?;
                self.try_out(&optional).await;
                self.make(&needed).await?;
            }
            Action::Wait { why, .. } => {
                self.sink.progress(Progress::Waiting(&why));
                sleep(
                    if matches!(phase, Phase::Stop | Phase::GiveBack | Phase::CutOver) {
                        PAUSES.0
                    } else {
                        PAUSES.1
                    },
                )
                .await;
            }
            Action::Adopt(other) => job.id = other,
            Action::Stop(..) | Action::Refuse(..) | Action::Done => {}
        }
        Ok(())
    }

    /// Tells that a phase has ended, and that another one begins.
    fn enter(&self, job: &mut Job, next: Option<Phase>) {
        let (phase, way) = (&mut job.phase, job.way);
        if phase.map(|(phase, _)| phase) == next {
            return;
        }
        let now = self.ec2.now();
        if let Some((passed, since)) = phase {
            self.sink.progress(Progress::Passed(
                in_words(*passed, way),
                now.duration_since(*since).as_secs().max(0),
            ));
        }
        *phase = next.map(|next| (next, now));
        next.inspect(|next| self.sink.progress(Progress::Doing(in_words(*next, way))));
    }
}

fn in_words(phase: Phase, way: Way) -> &'static str {
    match (phase, way) {
        (Phase::Prepare, Way::Forward) => "Make the new volumes",
        (Phase::Prepare, Way::Back) => "Check the old volumes",
        (Phase::Stop, _) => "Stop the control-plane nodes",
        (Phase::GiveBack, _) => "Give the groups their sizes back",
        (Phase::CutOver, _) => "Give the members their volumes",
        (Phase::Start, _) => "Start new nodes, until etcd has a quorum",
        (Phase::Join, _) => "Let the other members join",
        (Phase::CleanUp, _) => "Delete the probes",
    }
}
