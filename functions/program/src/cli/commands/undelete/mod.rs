//! `etcd-backup undelete`.

mod screen;

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use etcd_backup_core::contract::advice::{Remedy, about, fields, switch, valued};
use etcd_backup_core::contract::error::{Refusal, RefusalKind};
use etcd_backup_core::contract::objects::Event;
use etcd_backup_core::text;
use etcd_backup_kubernetes::Release;
use etcd_backup_kubernetes::undelete::{Report, Terms};
use jiff::SignedDuration;
use serde_json::json;

use self::screen::Scene;
use super::Command;
use crate::aws::config::Shared;
use crate::aws::time;
use crate::blocks::blocking;
use crate::cli::choose::named;
use crate::cli::filter::{Filter, Place, keys};
use crate::cli::flags::any_text;
use crate::cli::line::{Line, Stack};
use crate::cli::output::{Shown, ask, print};
use crate::cli::saved::Saved;
use crate::cli::screen::moment;
use crate::cli::session::Session;
use crate::cli::settings::{Given, Settings};
use crate::kubernetes::Cluster;
use crate::operations::Stopped;
use crate::operations::objects::{Asked, Failed, Input, Opened, Reader};
use crate::workflows::undelete::{Proposal, Undeletion};
use etcd_backup_core::contract::fields::flag;

/// What has been gone for longer may have been deleted on purpose.
const RECENT: SignedDuration = SignedDuration::from_hours(24);

/// Brings deleted objects of Kubernetes back into the running cluster
#[derive(Debug, Args)]
#[command(after_help = "\
It takes the newest recovery point that has something that the cluster lacks,
shows what it would create, and asks. It changes nothing that exists. If it is
interrupted, the same command goes on. When nothing is missing, it reads all
older points, and may use one of the last 24 hours. So give --at in a script.

Examples:
  etcd-backup undelete -n payments
  etcd-backup undelete -n payments --kind secret --name db --at 14:15
  etcd-backup undelete --helm-release shop --db snapshot.db")]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct Undelete {
    #[command(flatten)]
    filter: Filter,
    /// Only the objects of this release of Helm, and its records
    #[arg(long, value_name = "NAME", value_parser = any_text())]
    helm_release: Option<String>,
    #[command(flatten)]
    from: Place,
    /// Also replaces objects that have changed since. It never deletes one
    #[arg(long)]
    overwrite: bool,
    /// Writes into another cluster than the one that the snapshot is of
    #[arg(long, hide_short_help = true)]
    other_cluster: bool,
    /// As for kubectl [default: `$KUBECONFIG`, or ~/.kube/config]
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    kubeconfig: Option<PathBuf>,
    /// The context of the kubeconfig [default: the current one]
    #[arg(long, value_name = "NAME", value_parser = any_text())]
    context: Option<String>,
    /// Only shows what it would do, and whether something is in the way
    #[arg(long)]
    dry_run: bool,
    /// Begins without asking
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    settings: Settings<Shared>,
}

impl Command for Undelete {
    fn name(&self) -> &'static str {
        "undelete"
    }

    fn settings(&self) -> Given {
        self.settings.given.clone()
    }

    async fn run(self, session: &mut Session, _: Saved) -> Result<Shown, Stopped> {
        let event = self.event(session)?;
        let keys = keys(self.filter.encryption_config.as_deref())?;
        let is_named = self.kubeconfig.is_some() || self.context.is_some();
        let cluster = Cluster::of(self.kubeconfig.as_deref(), self.context.as_deref()).await;
        let cluster = cluster.map_err(|why| {
            if is_named {
                Stopped::invalid(why)
            } else {
                Stopped::outside(why)
            }
        })?;
        let event = self.choose(event, session).await?;
        let has_file = self.from.db.is_some();
        let (
            Asked {
                request,
                mut wanted,
                ..
            },
            aws,
        ) = session
            .accept_objects(event, (has_file, false), has_file)
            .await?;
        wanted.keys = keys;
        // A release may have objects in other namespaces than its own.
        wanted.release = self.helm_release.as_ref().map(|name| Release {
            name: name.to_lowercase(),
            namespace: wanted.namespace.take(),
        });

        let terms = Terms {
            overwrite: self.overwrite,
            other_cluster: self.other_cluster,
            now: time::now(),
        };
        let mut undeletion = Undeletion::begin(&cluster, terms, &session.spinner).await?;
        let file = session.open(self.from.db.clone().map(Input::from)).await?;
        let file = blocking(|| file.map(Opened::checked).transpose())
            .await
            .map_err(Failed::from)?
            .map_err(Stopped::invalid)?;
        let reader = Reader {
            wanted: &wanted,
            before: None,
            aws: aws.as_ref().map(|aws| (aws, session.run())),
        };
        let proposal = match request.from {
            Some(which) if self.is_search() => Box::pin(undeletion.search(&reader, which)).await?,
            which => Box::pin(undeletion.propose(&reader, file, which)).await?,
        };
        let point = proposal.source.as_ref().map(|source| source.recovery_point);
        if let Some(old) = point.filter(|it| {
            self.is_search()
                && proposal.plan.is_worth_it()
                && time::now().duration_since(*it) > RECENT
        }) {
            let (when, at) = (
                moment(old, time::now()),
                Remedy::Again(valued(flag::AT, old)),
            );
            let why = text![
                "the newest recovery point that has something missing is {when}. ",
                "That may have been deleted on purpose. If it was not, ",
                at
            ];
            return Err(Refusal::new(RefusalKind::NotConfirmed, why).into());
        }
        // By the next run there may be a newer point.
        if session.related.asked.value("snapshot").is_none() {
            session.related.asked = session.related.asked.clone().flag("recovery_point", point);
        }
        Box::pin(self.carry_out(&undeletion, proposal, &cluster, session)).await
    }
}

impl Undelete {
    /// What the flags ask for. A flag that is wrong costs no call.
    fn event(&self, session: &mut Session) -> Result<Event, Stopped> {
        let mut event = self.filter.event(Some(&self.from));
        event.namespace = event.namespace.map(|name| name.to_lowercase());
        session.related.asked = self.line(&event).flag("at", self.from.when.at.as_ref());
        if session.options.invoke {
            let why = "--invoke: no function can reach the cluster, so this needs your own \
                       permissions. Leave that out, and ";
            return Err(Stopped::invalid(text![why, Remedy::again()]));
        }
        let Event {
            namespace,
            kind,
            name,
            selector,
            ..
        } = &event;
        let choices = [
            ("namespace", namespace),
            ("kind", kind),
            ("name", name),
            ("selector", selector),
            ("helm_release", &self.helm_release),
        ];
        if let Some((flag, _)) = choices
            .iter()
            .find(|(_, value)| value.as_deref() == Some(""))
        {
            return Err(Stopped::invalid(about(*flag, "is empty")));
        }
        if choices.iter().all(|(_, value)| value.is_none()) {
            return Err(Stopped::invalid(
                "say what is to come back, with -n, --kind, --name, -l or --helm-release",
            ));
        }
        Ok(event)
    }

    /// Whether nobody has said where the objects are.
    fn is_search(&self) -> bool {
        let Place { when, snapshot, db } = &self.from;
        when.at.is_none() && when.recovery_point().is_none() && snapshot.is_none() && db.is_none()
    }

    /// Fills in the cluster, and the recovery point of `--at`.
    async fn choose(&self, mut event: Event, session: &mut Session) -> Result<Event, Stopped> {
        let etcd_cluster = event.etcd_cluster.clone();
        if self.from.db.is_none() && event.snapshot.is_none() {
            session
                .choose(named!(event), self.from.when.at.as_deref())
                .await?;
        }
        session.related.asked = self.line(&Event {
            etcd_cluster,
            ..event.clone()
        });
        Ok(event)
    }

    /// This command, without `--yes` and `--dry-run`.
    fn line(&self, event: &Event) -> Line {
        let files = [
            ("db", &self.from.db),
            ("encryption_config", &self.filter.encryption_config),
            ("kubeconfig", &self.kubeconfig),
        ];
        let line = Line {
            stack: Stack::Never,
            ..Line::new("undelete")
        }
        .with(&fields(event));
        let line = files.into_iter().fold(line, |line, (flag, file)| {
            line.flag(flag, file.as_deref().map(Path::display))
        });
        let line = line
            .flag("helm_release", self.helm_release.as_ref())
            .flag("context", self.context.as_ref());
        let switches = [
            ("overwrite", self.overwrite),
            ("other_cluster", self.other_cluster),
        ];
        switches
            .into_iter()
            .filter(|(_, is_on)| *is_on)
            .fold(line, |line, (flag, _)| line.switch(flag))
    }

    async fn carry_out(
        &self,
        undeletion: &Undeletion<'_>,
        proposal: Proposal,
        cluster: &Cluster,
        session: &Session,
    ) -> Result<Shown, Stopped> {
        let Proposal {
            plan,
            source,
            doubts,
        } = proposal;
        let granting = undeletion.check(&plan).await?;
        let doubted = |mut report: Report| {
            report.warnings.extend(
                doubts
                    .iter()
                    .map(|doubt| doubt.message.to_string())
                    .chain(granting.clone()),
            );
            report
        };
        let point = source.map(|source| source.recovery_point);
        let scene = Scene {
            cluster,
            point,
            asked: &session.related.asked,
            verbose: session.options.verbose,
        };
        let (fits, mut report) = (plan.fits(), doubted(plan.report()));
        let screen = if !fits {
            let screen = scene.nothing_fits(&report, self.is_search());
            report.warnings.extend(
                session
                    .options
                    .format()
                    .map(|_| "no object fits. Check the names".to_owned()),
            );
            screen
        } else if plan.writes() == 0 {
            scene.result(&report)
        } else if self.dry_run {
            scene.dry_run(&plan, &report)
        } else {
            session.spinner.clear();
            if !self.yes || session.options.format().is_none() {
                // If nobody is asked, it is enough that the result has the warnings and the
                // failures.
                let proposal = if self.yes {
                    scene.summary(&plan, &report)
                } else {
                    scene.proposal(&plan, &report)
                };
                drop(
                    print(&mut io::stderr(), &proposal, session)
                        .and_then(|()| writeln!(io::stderr())),
                );
            }
            self.confirm().await?;
            report = doubted(Box::pin(undeletion.run(plan)).await);
            scene.result(&report)
        };
        // A program reads the result, and a person its log.
        for warning in report
            .warnings
            .iter()
            .filter(|_| session.options.format().is_some())
        {
            session.spinner.note(&format!("Warning: {warning}"));
        }
        Ok(Shown::Result {
            screen,
            is_trouble: !fits || !report.failed.is_empty(),
            json: json!(report),
        })
    }

    async fn confirm(&self) -> Result<(), Refusal> {
        if self.yes {
            return Ok(());
        }
        let why = if !io::stdin().is_terminal() {
            text![
                "nobody can confirm this without a terminal. To begin without a question, ",
                Remedy::Again(switch(flag::YES))
            ]
        } else if matches!(
            ask("To go on, type yes: ").await.to_lowercase().as_str(),
            "y" | "yes"
        ) {
            return Ok(());
        } else {
            text![
                "you have not typed yes, so nothing was changed. To be asked again, ",
                Remedy::again()
            ]
        };
        Err(Refusal::new(RefusalKind::NotConfirmed, why))
    }
}
