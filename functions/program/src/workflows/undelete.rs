//! Brings deleted objects back: it finds the recovery point, has the plan made, and makes its
//! calls.

use std::cell::Cell;
use std::mem;

use etcd_backup_core::contract::advice::{Remedy, switch};
use etcd_backup_core::contract::error::{Refusal, RefusalKind};
use etcd_backup_core::contract::objects::Source;
use etcd_backup_core::contract::warning::Warning;
use etcd_backup_core::model::ec2::printable;
use etcd_backup_core::model::reading::WhichSnapshot;
use etcd_backup_core::text;
use etcd_backup_kubernetes::undelete::{
    End, Permission, Plan, Refused, Report, Run, Sameness, Seen, Survey, Terms, Turn,
};
use futures::{StreamExt, stream};

use crate::blocks::blocking;
use crate::kubernetes::{AT_ONCE, Cluster, Failure};
use crate::operations::objects::{Failed, Opened, Read, Reader, Searched};
use crate::operations::sink::{Progress, Sink};
use etcd_backup_core::contract::fields::flag;

/// The most permissions that a refusal names.
const MOST_NAMED: usize = 30;

/// One `undelete` in one cluster.
pub(crate) struct Undeletion<'a> {
    cluster: &'a Cluster,
    seen: Seen,
    terms: Terms,
    sink: &'a dyn Sink,
}

/// A plan, and where its objects come from.
pub(crate) struct Proposal {
    pub(crate) plan: Plan,
    /// `None` for a file.
    pub(crate) source: Option<Source>,
    /// What may be wrong with the snapshot.
    pub(crate) doubts: Vec<Warning>,
}

impl<'a> Undeletion<'a> {
    /// Makes the first calls, so that a cluster that cannot be reached costs no download.
    pub(crate) async fn begin(
        cluster: &'a Cluster,
        terms: Terms,
        sink: &'a dyn Sink,
    ) -> Result<Self, Failed> {
        sink.progress(Progress::Doing("Connecting to Kubernetes"));
        let seen = cluster
            .introduce()
            .await
            .map_err(|failure| not_asked(cluster, failure))?;
        Ok(Self {
            cluster,
            seen,
            terms,
            sink,
        })
    }

    /// The plan for this file or this snapshot.
    pub(crate) async fn propose(
        &mut self,
        reader: &Reader<'_>,
        file: Option<Opened>,
        which: Option<WhichSnapshot>,
    ) -> Result<Proposal, Failed> {
        self.plan(reader.read(file, which, |_| true).await?).await
    }

    /// The plan for the newest recovery point that has something that the cluster lacks. If none
    /// has, it is that for the newest one that has anything that is asked for.
    pub(crate) async fn search(
        &mut self,
        reader: &Reader<'_>,
        which: WhichSnapshot,
    ) -> Result<Proposal, Failed> {
        let mut best: Option<Proposal> = None;
        let judge = async |read| {
            let proposal = self.plan(read).await?;
            if proposal.plan.is_worth_it() {
                return Ok(Some(proposal));
            }
            if best
                .as_ref()
                .is_none_or(|best| proposal.plan.fits() && !best.plan.fits())
            {
                best = Some(proposal);
            }
            Ok(None)
        };
        match reader.search(which, judge).await? {
            Searched::Found(proposal) => Ok(proposal),
            Searched::NotFound(refusal) => best.ok_or(refusal.into()),
        }
    }

    async fn plan(
        &mut self,
        Read {
            index,
            source,
            warnings,
        }: Read,
    ) -> Result<Proposal, Failed> {
        let terms = self.terms;
        self.sink
            .progress(Progress::Doing("Comparing the snapshot with the cluster"));
        let mut survey = blocking(move || Survey::new(index, terms)).await??;
        loop {
            let mut seen = mem::take(&mut self.seen);
            let questions;
            (questions, survey, self.seen) =
                blocking(move || (survey.questions(&mut seen), survey, seen)).await?;
            match questions? {
                none if none.is_empty() => {
                    return Ok(Proposal {
                        plan: survey.plan(),
                        source,
                        doubts: warnings,
                    });
                }
                some => {
                    self.cluster
                        .ask(some, &mut self.seen)
                        .await
                        .map_err(|failure| not_asked(self.cluster, failure))?;
                }
            }
        }
    }

    /// Refuses a plan that is for another cluster, or that the caller may not carry out. Returns a
    /// warning if only the API server can tell that.
    pub(crate) async fn check(&self, plan: &Plan) -> Result<Option<String>, Failed> {
        let (context, anyway) = (
            printable::value(&self.cluster.context),
            Remedy::Again(switch(flag::OTHER_CLUSTER)),
        );
        let why = match plan.sameness {
            Sameness::Same => None,
            Sameness::Other => Some("is of another cluster than"),
            Sameness::Unknown => {
                Some("has no namespace kube-system that shows whether it is of the cluster of")
            }
        };
        if let Some(why) = why.filter(|_| plan.fits()) {
            let why = text![
                "the snapshot {why} the context {context}. Check --context. If you mean it, ",
                anyway
            ];
            return Err(Refusal::new(RefusalKind::OtherCluster, why).into());
        }
        self.sink
            .progress(Progress::Doing("Checking your permissions"));
        let lacking = self
            .cluster
            .lacking(plan.permissions())
            .await
            .map_err(|failure| not_asked(self.cluster, failure))?;
        let named = |all: &[Permission]| {
            printable::first_of(
                &all.iter().map(ToString::to_string).collect::<Vec<_>>(),
                MOST_NAMED,
                ", ",
            )
        };
        let (granting, needed): (Vec<_>, Vec<_>) =
            lacking.into_iter().partition(Permission::is_for_granting);
        if needed.is_empty() {
            let warning = format!(
                "a role or a binding that grants more than you have will fail, because you may \
                 not {}",
                named(&granting)
            );
            return Ok((!granting.is_empty()).then_some(warning));
        }
        let named = named(&needed);
        Err(Refusal::new(
            RefusalKind::NotPermitted,
            text!["you lack permissions in the cluster: {named}"],
        )
        .into())
    }

    /// Carries the plan out. If the API server stays away, the calls that are under way end, and no
    /// others begin.
    pub(crate) async fn run(&self, plan: Plan) -> Report {
        let (all, begun) = (plan.writes(), Cell::new(0));
        let mut run = Run::new(plan, &self.seen);
        loop {
            let turns = run.turns();
            if turns.is_empty() {
                return run.report(None);
            }
            let (mut ends, mut stopped) = (Vec::new(), None);
            let is_stopped = Cell::new(false);
            let turns = turns.into_iter().take_while(|_| !is_stopped.get());
            let mut courses = stream::iter(turns)
                .map(|turn| self.take(&run, turn, (&begun, all)))
                .buffer_unordered(AT_ONCE);
            while let Some(ended) = courses.next().await {
                is_stopped.set(is_stopped.get() || ended.is_err());
                match ended {
                    Ok(end) => ends.push(end),
                    Err(why) => stopped = Some(why),
                }
            }
            drop(courses);
            for end in ends {
                run.note(end);
            }
            if stopped.is_some() {
                return run.report(stopped.as_deref());
            }
        }
    }

    /// The error says why no other turn can be taken either.
    async fn take(
        &self,
        run: &Run,
        turn: Turn,
        (begun, all): (&Cell<usize>, usize),
    ) -> Result<End, String> {
        let mut course = run.course(turn).map_err(|fault| fault.to_string())?;
        begun.set(begun.get() + usize::from(course.is_first()));
        self.sink.progress(Progress::Doing(&format!(
            "Writing object {} of {all}",
            begun.get()
        )));
        while let Some(call) = course.call() {
            course.hear(match self.cluster.send(&call).await {
                Ok(object) => Ok(object),
                Err(Failure::Refused(refused)) => Err(refused),
                Err(Failure::Down(why)) => {
                    return Err(format!("the API server cannot be used: {why}"));
                }
            });
        }
        Ok(course.into_end())
    }
}

/// A question has no answer, so nothing was changed.
fn not_asked(
    Cluster {
        context, server, ..
    }: &Cluster,
    failure: Failure,
) -> Failed {
    let told = |words: String| printable::sentence(&words).to_string();
    match failure {
        Failure::Refused(Refused {
            code: 403, message, ..
        }) => Refusal::new(
            RefusalKind::NotPermitted,
            told(format!("you lack a permission in the cluster: {message}")),
        )
        .into(),
        Failure::Refused(Refused { message: why, .. }) | Failure::Down(why) => {
            Failed::NotRead(told(format!(
                "the API server at {server} (context {context}) cannot be used: {why}. Nothing \
                 was changed. If the control plane is down, `etcd-backup status` says what to do"
            )))
        }
    }
}
