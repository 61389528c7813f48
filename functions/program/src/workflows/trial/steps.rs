//! The steps of a trial: each asks for what a person or a schedule would ask for.

use etcd_backup_core::contract::error::FailureKind;
use etcd_backup_core::contract::point::{PointState, Verdict};
use etcd_backup_core::contract::restore::{Acceptance, Event, Mode, Outcome};
use etcd_backup_core::contract::warning::Warning;
use etcd_backup_core::contract::{backup, export, objects, verify};
use jiff::Timestamp;
use serde_json::json;

use super::account::{Account, Found, Shown, Why, applicable, result, works};
use super::volume::NAMESPACE;
use crate::operations::Cause;
use crate::operations::backup::Backup;
use crate::operations::export::Export;
use crate::operations::objects::Objects;
use crate::operations::restore::Restore;
use crate::operations::verify::Verify;

/// The etcd cluster of a trial.
#[derive(Clone, Copy)]
pub(super) struct Main<'a> {
    pub(super) aws: &'a Account<'a>,
    pub(super) cluster: &'a str,
}

impl Main<'_> {
    /// The fields `cluster` and `etcd_cluster`.
    fn names(self) -> (Option<String>, Option<String>) {
        (Some(self.cluster.to_owned()), Some("main".to_owned()))
    }

    pub(super) fn plan(self) -> Event {
        let (cluster, etcd_cluster) = self.names();
        Event {
            mode: Some(Mode::Plan),
            cluster,
            etcd_cluster,
            ..Event::default()
        }
    }

    pub(super) fn backup(self) -> backup::Event {
        backup::Event {
            cluster: self.names().0,
            ..backup::Event::default()
        }
    }

    pub(super) async fn verify(self, point: Timestamp) -> Found {
        let ((cluster, etcd_cluster), recovery_point) = (self.names(), Some(point.to_string()));
        let event = verify::Event {
            cluster,
            etcd_cluster,
            recovery_point,
            ..verify::Event::default()
        };
        let answer = self.aws.ask::<Verify>(event).await?;
        match answer
            .points()
            .iter()
            .flat_map(|point| &point.members)
            .map(|member| &member.found)
            .next()
        {
            Some(found) if found.verdict == Verdict::Ok => works((), found.verdict.name()),
            Some(found) => Err(format!(
                "{} instead of ok: {}",
                found.verdict,
                found.reason.as_deref().unwrap_or_default()
            )
            .into()),
            None => Err("nothing was read".into()),
        }
    }

    pub(super) async fn list(self, point: Timestamp) -> Found {
        let listed = self.aws.list(self.cluster).await?;
        match listed
            .recovery_points
            .iter()
            .find(|one| one.recovery_point == point)
        {
            Some(one) if one.state == PointState::Complete => works((), one.state.name()),
            _ => Err(because(
                "it lists no complete recovery point",
                &listed.warnings,
            )),
        }
    }

    /// Returns the event that applies the plan.
    pub(super) async fn roll_back(self, point: Timestamp) -> Found<Event> {
        let event = Event {
            recovery_point: Some(point.to_string()),
            replace: Some(true),
            ..self.plan()
        };
        works(
            applicable(self.aws.ask::<Restore>(event).await?)?,
            "nothing stands in the way",
        )
    }

    /// Returns the event that undoes it.
    pub(super) async fn apply(self, plan: Event) -> Found<Event> {
        let applied = result(self.aws.ask::<Restore>(plan).await?)?;
        match applied.undo.zip(applied.acceptance) {
            Some((undo, found)) if found.etcd_manager == Acceptance::OK => {
                works(undo, "etcd-manager would find the volume")
            }
            _ => Err(because(
                "etcd-manager would not find the new volume",
                &applied.warnings,
            )),
        }
    }

    pub(super) async fn undo(self, undo: Event) -> Found {
        match result(self.aws.ask::<Restore>(undo).await?)?.outcome {
            Outcome::Undone => works((), Outcome::Undone.name()),
            other => Err(format!("{other} instead of undone").into()),
        }
    }

    /// With the caller's own permissions, nothing is ever deleted.
    pub(super) async fn prune(self) -> Found {
        let (etcd_cluster, by_stack) = (self.names().1, self.aws.stack.is_some());
        let (only_prune, dry_run) = (by_stack.then_some(true), (!by_stack).then_some(true));
        let event = backup::Event {
            etcd_cluster,
            only_prune,
            prune: dry_run,
            dry_run,
            ..self.backup()
        };
        let backup::Answer::Backup(pruned) = self.aws.ask::<Backup>(event).await? else {
            return Err("it did not prune".into());
        };
        let kept = format!("recovery points that stay: {}", pruned.kept);
        if by_stack {
            works((), kept)
        } else {
            Ok(((), Shown::Nothing(format!("only a stack prunes; {kept}"))))
        }
    }

    pub(super) async fn objects(self) -> Found {
        let ((cluster, etcd_cluster), namespace) = (self.names(), Some(NAMESPACE.to_owned()));
        let event = objects::Event {
            mode: Some(objects::Mode::Get),
            cluster,
            etcd_cluster,
            namespace,
            ..objects::Event::default()
        };
        let got = if self.aws.has("objects").await? {
            self.aws.ask::<Objects>(event).await?
        } else {
            self.aws.here::<Objects>(event).await?
        };
        match got {
            objects::Answer::Get(got) if !got.list.items.is_empty() => {
                works((), format!("{} objects", got.list.items.len()))
            }
            _ => Err("no object was found".into()),
        }
    }

    pub(super) async fn dashboard(self) -> Found {
        let event = json!({"cluster": self.cluster, "etcd_cluster": "main", "widgetContext": {}});
        let view = self.aws.invoke("console", &event).await?;
        let shows = view
            .as_str()
            .is_some_and(|view| view.contains(self.cluster));
        if shows {
            works((), "it shows the cluster")
        } else {
            Err("it does not show the cluster".into())
        }
    }

    pub(super) async fn export(self) -> Found {
        let (cluster, etcd_cluster) = self.names();
        match self
            .aws
            .ask::<Export>(export::Event {
                cluster,
                etcd_cluster,
                ..export::Event::default()
            })
            .await?
        {
            export::Answer::Export(exported) => works((), format!("this stays: {}", exported.url)),
            _ => Err("nothing was exported".into()),
        }
    }

    /// Backs up the cluster when its volumes are gone.
    pub(super) async fn fail(self) -> Found {
        match self.aws.ask::<Backup>(self.backup()).await {
            Err(why) if why.cause == Cause::Failed(FailureKind::BackupIncomplete) => {
                works((), "it failed: a mail should come")
            }
            Err(why) => Err(why.into()),
            Ok(_) => Err("a backup of a cluster without volumes did not fail".into()),
        }
    }
}

fn because(what: &str, warnings: &[Warning]) -> Why {
    Why(warnings
        .iter()
        .fold(what.to_owned(), |all, warning| format!("{all}. {warning}")))
}
