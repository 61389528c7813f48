//! `etcd-backup recover`.

mod screen;

use std::io::{self, IsTerminal, Write};

use clap::Args;
use etcd_backup_core::contract::advice::{Remedy, Text};
use etcd_backup_core::contract::error::{Refusal, RefusalKind};
use etcd_backup_core::contract::restore;
use etcd_backup_core::model::ec2::ids::{Cluster, EtcdCluster};
use etcd_backup_core::model::ec2::volume::INITIALIZATION_RATES;
use etcd_backup_core::recover::{self, Answer, Call, Outcome, Proposal, Proposed, Request, Way};
use etcd_backup_core::text;
use serde_json::json;

use super::Command;
use crate::aws::config::{BackupConfig, RestoreConfig, StoreConfig};
use crate::aws::failure::{Failure, Meaning};
use crate::aws::time;
use crate::cli::choose::read_time_of;
use crate::cli::flags::trimmed;
use crate::cli::line::Line;
use crate::cli::output::{Shown, ask, print};
use crate::cli::saved::Saved;
use crate::cli::screen::{Screen, Tone};
use crate::cli::session::Session;
use crate::cli::settings::{Given, Settings};
use crate::operations::Stopped;
use crate::workflows::recover::{RENEW_CREDENTIALS, Recovery};

/// Brings a lost etcd back, or takes it back in time, and replaces the control-plane nodes
#[derive(Debug, Args)]
#[command(after_help = "\
It shows what it would do, and asks. If it is interrupted, the same command goes
on, from any machine. It checks etcd-manager's store: the one of --store, of the
stack, or under $KOPS_STATE_STORE.

Examples:
  etcd-backup recover                       # The volumes are lost
  etcd-backup recover --replace --at 19:00  # etcd must go back in time
  etcd-backup recover --undo                # That was a mistake")]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct Recover {
    /// The kops cluster [default: `$KOPS_CLUSTER_NAME`, or the only one]
    #[arg(long, value_name = "NAME", value_parser = trimmed(Cluster::parse))]
    cluster: Option<Cluster>,
    /// Only these etcd clusters [default: all that are lost; with --replace, main]
    #[arg(long, value_name = "NAME,…", value_delimiter = ',', value_parser = trimmed(EtcdCluster::parse))]
    etcd_cluster: Vec<EtcdCluster>,
    /// The last recovery point up to a time: 19:00, '2h ago', 'yesterday 14:00', '2026-12-25
    /// 19:00'. Without an offset, it is your local time [default: the newest]
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    /// Takes an etcd that has its volumes back in time
    #[arg(long)]
    replace: bool,
    /// 100 to 300. EBS then loads all blocks of the new volumes at once, for a fee. A recovery that
    /// has begun keeps its rate
    #[arg(long, value_name = "MIB/S", value_parser = trimmed(initialization_rate), hide_short_help = true)]
    initialization_rate: Option<u32>,
    /// Begins another recovery, although one has ended less than an hour ago, or its etcd does not
    /// start
    #[arg(long, hide_short_help = true)]
    again: bool,
    /// Takes the last recovery back
    #[arg(long, conflicts_with_all = ["etcd_cluster", "at", "replace", "initialization_rate", "again"])]
    undo: bool,
    /// Does not check etcd-manager's store. A wrong file there destroys the restored data
    #[arg(long, conflicts_with = "STORE", hide_short_help = true)]
    skip_store_check: bool,
    /// Only shows what it would do, and whether something is in the way
    #[arg(long)]
    dry_run: bool,
    /// Begins without asking
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    settings: Settings<StoreConfig>,
}

impl Command for Recover {
    fn name(&self) -> &'static str {
        "recover"
    }

    fn settings(&self) -> Given {
        self.settings.given.clone()
    }

    async fn run(self, session: &mut Session, _: Saved) -> Result<Shown, Stopped> {
        let (cluster, mut request) = self.request(session).await?;
        let store = async {
            if self.skip_store_check {
                Ok(None)
            } else {
                Ok(session.config::<StoreConfig>("export", true).await?.store)
            }
        };
        let (restore, backup, store) = tokio::try_join!(
            session.config::<RestoreConfig>("restore", true),
            session.config::<BackupConfig>("backup", true),
            store
        )?;
        restore
            .shared
            .clusters
            .named(cluster.as_str())
            .map_err(Stopped::invalid)?;
        request.lacks_store = store.is_none() && !self.skip_store_check;
        // `2h ago` counts from EC2's time, and means the same point when the command is repeated.
        request.at = self
            .at
            .as_deref()
            .map(|at| read_time_of("at", at, time::now()))
            .transpose()?;
        session.related.asked = session
            .related
            .asked
            .clone()
            .flag("at", request.at.map(|at| at.strftime("%FT%TZ")));
        let settings = (
            recover::Settings {
                restore: restore.settings,
                backup: backup.settings,
            },
            restore.shared.concurrency,
        );
        let mut recovery = Recovery::new(
            session.sdk().await?,
            cluster,
            settings,
            store,
            &session.spinner,
        )
        .await;
        let answer = Box::pin(self.recover(&mut recovery, &request, session)).await?;
        let screen = screen::of(
            &answer,
            &session.related.asked,
            session.options.verbose,
            time::now(),
        );
        Ok(Shown::Result {
            screen,
            is_trouble: !answer.is_success(),
            json: json!(answer),
        })
    }
}

impl Recover {
    /// What the flags ask for, without the time. A flag that is wrong costs no call.
    async fn request(&self, session: &mut Session) -> Result<(Cluster, Request), Stopped> {
        let names: Vec<&str> = self.etcd_cluster.iter().map(EtcdCluster::as_str).collect();
        let flags = recover::Recover {
            cluster: self.cluster.as_ref().map(ToString::to_string),
            etcd_cluster: (!names.is_empty()).then(|| names.join(",")),
            at: None,
            initialization_rate: self.initialization_rate,
            replace: self.replace,
            again: self.again,
            undo: self.undo,
        };
        let asked = Line::recover(&flags).flag("at", self.at.as_ref());
        session.related.asked = if self.skip_store_check {
            asked.switch("skip_store_check")
        } else {
            asked
        };
        if session.options.invoke {
            let why = "--invoke: no function may stop nodes, so a recovery needs your own \
                       permissions. Leave that out, and ";
            return Err(Stopped::invalid(text![why, Remedy::again()]));
        }
        self.at
            .as_deref()
            .map(|at| read_time_of("at", at, time::now()))
            .transpose()?;
        let cluster = match &self.cluster {
            Some(cluster) => cluster.clone(),
            None => Cluster::parse(&session.default_cluster().await?)
                .map_err(|why| Stopped::invalid(why.to_string()))?,
        };
        session.related.asked = session
            .related
            .asked
            .clone()
            .flag("cluster", Some(&cluster));
        let etcd_clusters = self.etcd_cluster.iter().cloned().collect();
        let Self {
            initialization_rate,
            replace,
            again,
            undo,
            ..
        } = *self;
        Ok((
            cluster,
            Request {
                etcd_clusters,
                initialization_rate,
                replace,
                again,
                undo,
                ..Request::default()
            },
        ))
    }

    async fn recover(
        &self,
        recovery: &mut Recovery<'_>,
        request: &Request,
        session: &Session,
    ) -> Result<Answer, Stopped> {
        let shown = match self.propose(recovery, request, session).await? {
            Ok(proposal) if !self.dry_run => proposal,
            Ok(proposal) => return Ok(proposal.answer),
            Err(answer) => return Ok(answer),
        };
        let refused = |refusal| {
            Ok(Answer {
                outcome: Outcome::Refused,
                refusals: vec![refusal],
                ..shown.answer.clone()
            })
        };
        if !self.yes && !io::stdin().is_terminal() {
            return refused(Refusal::new(
                RefusalKind::NotConfirmed,
                "nobody can confirm this without a terminal",
            ));
        }
        session.spinner.clear();
        // Nobody has to read it.
        drop(
            print(
                &mut io::stderr(),
                &screen::proposal(&shown.answer, time::now()),
                session,
            )
            .and_then(|()| writeln!(io::stderr())),
        );
        let mut confirmed = shown.clone();
        if !self.yes {
            if !ask("To go on, type the cluster's name: ")
                .await
                .eq_ignore_ascii_case(&shown.answer.cluster)
            {
                return Ok(self.refused(
                    recovery,
                    Refusal::new(RefusalKind::NotConfirmed, "that is not the cluster's name"),
                ));
            }
            // She may have thought for an hour, and somebody else may have begun.
            confirmed = match self.propose(recovery, request, session).await? {
                Ok(now) if now.record.restores_the_same(&shown.record) => now,
                Ok(_) => {
                    let why = text![
                        "the recovery point has changed since you were asked. To see the new one, ",
                        Remedy::again()
                    ];
                    return Ok(self.refused(recovery, Refusal::new(RefusalKind::PlanChanged, why)));
                }
                Err(answer) => return Ok(answer),
            };
        }
        if let Err(failure) = recovery
            .ask(confirmed.asked.iter().filter(|call| is_update(call)))
            .await
        {
            return Ok(self.refused(recovery, not_permitted(failure, Some(&confirmed))?));
        }
        let tell = |advice: Text| {
            session.spinner.clear();
            // Nobody has to read it.
            drop(print(
                &mut io::stderr(),
                &Screen::new(Tone::Attention, advice),
                session,
            ));
        };
        Ok(Box::pin(recovery.run(confirmed, &tell)).await)
    }

    /// What can be confirmed, or else the result.
    async fn propose(
        &self,
        recovery: &mut Recovery<'_>,
        request: &Request,
        session: &Session,
    ) -> Result<Result<Proposal, Answer>, Stopped> {
        Ok(match Box::pin(recovery.propose(request)).await {
            Ok(Proposed::Ready(proposal)) => {
                match recovery
                    .ask(proposal.asked.iter().filter(|call| !is_update(call)))
                    .await
                {
                    Ok(()) => Ok(*proposal),
                    Err(failure) => {
                        Err(self.refused(recovery, not_permitted(failure, Some(&proposal))?))
                    }
                }
            }
            Ok(Proposed::Ended(record)) => Err(recover::repeated(&recovery.observed, &record)),
            Ok(Proposed::Refused(_)) if recovery.observed.etcd_clusters().is_empty() => {
                // A list knows the names that are alike.
                let listed = session
                    .list(restore::Event {
                        cluster: Some(recovery.observed.cluster.to_string()),
                        ..restore::Event::default()
                    })
                    .await?;
                let why = Text::join(
                    listed
                        .answer
                        .warnings
                        .into_iter()
                        .map(|warning| warning.message),
                    ". ",
                );
                Err(self.refused(
                    recovery,
                    Refusal::new(RefusalKind::NoSuchRecoveryPoint, why),
                ))
            }
            Ok(Proposed::Refused(refusals)) => Err(recover::refused(
                &recovery.observed.cluster,
                self.way(),
                refusals,
            )),
            Ok(Proposed::Read(_)) => unreachable!("a recovery reads what is asked for"),
            Err(failure) => Err(self.refused(recovery, not_permitted(failure, None)?)),
        })
    }

    fn way(&self) -> Way {
        if self.undo { Way::Back } else { Way::Forward }
    }

    fn refused(&self, recovery: &Recovery<'_>, refusal: Refusal) -> Answer {
        recover::refused(&recovery.observed.cluster, self.way(), vec![refusal])
    }
}

fn initialization_rate(typed: &str) -> Result<u32, String> {
    let (least, most) = INITIALIZATION_RATES.into_inner();
    let rate = typed
        .parse()
        .ok()
        .filter(|rate| INITIALIZATION_RATES.contains(rate));
    rate.ok_or_else(|| format!("it is not a whole number of MiB/s from {least} to {most}"))
}

/// Auto Scaling can only be asked by an update, which a dry run must not send.
fn is_update(call: &Call) -> bool {
    matches!(call, Call::Resize { .. })
}

/// The refusal, if AWS has denied a call before the first change. Any other failure may pass.
fn not_permitted(failure: Failure, proposal: Option<&Proposal>) -> Result<Refusal, Stopped> {
    if failure.meaning == Meaning::Expired {
        return Err(Stopped::outside(text![
            "nothing was changed: ",
            RENEW_CREDENTIALS,
            ". ",
            failure.message
        ]));
    }
    if failure.is_passing() {
        return Err(Stopped::outside(text![
            "nothing was changed: ",
            failure.message,
            "; ",
            Remedy::again()
        ]));
    }
    let needs = (failure.meaning == Meaning::Denied).then_some(
        "A recovery needs the stack's managed policy, and guard rails must trust your role \
         (docs/recover.md#permissions)",
    );
    let by_hand = proposal.filter(|it| it.answer.began.is_none() && it.answer.way == Way::Forward);
    let by_hand = by_hand.map_or_else(
        || {
            text![
                "`plan` and `apply` need less, and with --invoke only the stack's permissions \
                 (docs/restore.md)"
            ]
        },
        |proposal| {
            text![
                "With --invoke, `plan` and `apply` use the stack's permissions. ",
                recover::by_hand(&proposal.record)
            ]
        },
    );
    Ok(Refusal::new(
        RefusalKind::NotPermitted,
        failure.message.and(needs).and(Some(by_hand)),
    ))
}
