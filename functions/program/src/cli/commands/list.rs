//! `etcd-backup list`.

use std::path::Path;

use clap::Args;
use etcd_backup_core::contract::error::{Refusal, RefusalKind};
use etcd_backup_core::contract::restore::{Event, ListResult, ListedPoint, ListedState, Mode};
use etcd_backup_core::contract::status::Need;
use etcd_backup_core::contract::warning::WarningType;
use etcd_backup_core::model::point::at::is_usable;

use super::{Command, status};
use crate::aws::config::RestoreConfig;
use crate::aws::time;
use crate::cli::choose::now_of;
use crate::cli::flags::{FromFile, Only, text};
use crate::cli::line::Line;
use crate::cli::output::Shown;
use crate::cli::saved::{Saved, typed};
use crate::cli::screen::{Screen, Tone, age, count};
use crate::cli::session::{Answered, Session};
use crate::cli::settings::{Given, Settings};
use crate::operations::{Done, Stopped};

/// Lists the recovery points, newest first
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  etcd-backup list
  etcd-backup list --cluster k8s.example.com --etcd-cluster main --limit 50")]
pub(crate) struct List {
    #[command(flatten)]
    only: Only,
    /// The most recovery points of each etcd cluster [default: 10]
    #[arg(long, value_name = "NUMBER")]
    limit: Option<u32>,
    #[command(flatten)]
    settings: Settings<RestoreConfig>,
    #[command(flatten)]
    file: FromFile,
}

impl Command for List {
    fn name(&self) -> &'static str {
        "list"
    }

    fn settings(&self) -> Given {
        self.settings.given.clone()
    }

    fn input(&self) -> Option<&Path> {
        self.file.path.as_deref()
    }

    async fn run(self, session: &mut Session, saved: Saved) -> Result<Shown, Stopped> {
        let (cluster, etcd_cluster) = (text(self.only.cluster), text(self.only.etcd_cluster));
        let event = Event {
            mode: Some(Mode::List),
            cluster,
            etcd_cluster,
            limit: self.limit,
            ..Event::default()
        };
        let event = event.or(typed(saved, Event::FIELDS)?);
        session.related.asked = Line::of(event.clone());
        let names_cluster = event.cluster.is_some();
        let Answered { answer, json } = session.list(event).await?;
        // A function only warns of a name that it does not find, but a script must not go on after
        // a mistyped one.
        let is_trouble = names_cluster
            && answer.recovery_points.is_empty()
            && matches!(&answer.warnings[..], [only] if only.kind == WarningType::NotFound);
        if is_trouble && answer.etcd_clusters.is_empty() {
            let unknown = Refusal::new(
                RefusalKind::NoSuchRecoveryPoint,
                &answer.warnings[0].message,
            );
            return Err(Stopped::from(unknown).after(Done::Other(json)));
        }
        Ok(Shown::Result {
            screen: screen(&answer, session),
            json,
            is_trouble,
        })
    }
}

fn screen(
    ListResult {
        recovery_points,
        etcd_clusters,
        warnings,
        ..
    }: &ListResult,
    session: &Session,
) -> Screen {
    let asked = &session.related.asked;
    let now = recovery_points.first().map_or_else(time::now, now_of);
    let Some(mut screen) = status::verdict(etcd_clusters, warnings, now).or_else(|| {
        let found = format!(
            "{} found. The volumes were not checked",
            count(recovery_points.len(), "recovery point")
        );
        (!recovery_points.is_empty()).then(|| Screen::new(Tone::Attention, found))
    }) else {
        let mut screen = status::nothing(warnings);
        screen.warn(
            warnings
                .iter()
                .filter(|warning| warning.kind != WarningType::NotFound),
        );
        return screen;
    };
    let mut all = None;
    for points in recovery_points
        .chunk_by(|a, b| (&a.cluster, &a.etcd_cluster) == (&b.cluster, &b.etcd_cluster))
    {
        let ListedPoint {
            cluster,
            etcd_cluster,
            ..
        } = &points[0];
        let state = etcd_clusters
            .iter()
            .find(|one| (&one.cluster, &one.etcd_cluster) == (cluster, etcd_cluster));
        let title = state.map_or_else(String::new, |state| {
            let cut =
                (state.points > points.len()).then(|| format!("the newest {} of ", points.len()));
            all = all.max(cut.as_ref().map(|_| state.points));
            format!(
                ": volumes {}, {}{}",
                status::volumes(state),
                cut.unwrap_or_default(),
                count(state.points, "point")
            )
        });
        let row = |point: &ListedPoint| {
            let verified = point
                .verified
                .map_or("not yet".to_owned(), |verdict| verdict.to_string());
            [
                point.recovery_point.to_string(),
                age(point.recovery_point, now),
                point.state.to_string(),
                verified,
                notes(point),
            ]
        };
        let columns = ["RECOVERY POINT", "AGE", "STATE", "VERIFIED", "NOTES"];
        screen.table(
            Some(format!("{etcd_cluster} of {cluster}{title}")),
            columns,
            points.iter().map(row),
        );
        for (point, flaw) in points
            .iter()
            .filter_map(|point| Some((point.recovery_point, point.flaw.as_ref()?)))
        {
            screen.say(format!("The flaw of {point}: {flaw}"));
        }
    }
    if let Some(all) = all {
        screen.command(
            "To see all recovery points",
            asked.clone().flag("limit", Some(all)),
        );
    }
    screen.warn(warnings);
    // The warning about an unfinished restore has its commands.
    let is_told = etcd_clusters
        .first()
        .is_some_and(|first| first.need == Need::FinishRestore)
        && warnings
            .iter()
            .any(|warning| warning.kind == WarningType::RestoreUnderWay);
    if !is_told && !status::next_step(&mut screen, etcd_clusters, session) {
        let is_alone = recovery_points
            .iter()
            .all(|point| point.cluster == recovery_points[0].cluster);
        let newest = recovery_points
            .iter()
            .filter(|point| is_usable(point))
            .min_by_key(|point| point.etcd_cluster != "main");
        if let Some(point) = newest.filter(|_| is_alone) {
            plan_of(
                &mut screen,
                &point.cluster,
                &point.etcd_cluster,
                point.recovery_point,
            );
        }
    }
    screen
}

/// Ends the screen with the command that plans the restore of a point.
pub(super) fn plan_of(
    screen: &mut Screen,
    cluster: &str,
    etcd_cluster: &str,
    point: jiff::Timestamp,
) {
    let plan = Line::of(Event {
        cluster: Some(cluster.to_owned()),
        etcd_cluster: Some(etcd_cluster.to_owned()),
        recovery_point: Some(point.to_string()),
        replace: Some(true),
        ..Event::default()
    });
    screen.otherwise(
        "To see what a restore would do (this changes nothing)",
        plan,
    );
}

fn notes(point: &ListedPoint) -> String {
    let is_missing = |state| !matches!(state, ListedState::Completed | ListedState::Pending);
    let missing: Vec<&str> = point
        .members
        .iter()
        .filter(|one| is_missing(one.state))
        .map(|one| &*one.member)
        .collect();
    let notes = [
        (point.flaw.is_some(), "FLAWED".to_owned()),
        (
            point.set.set.as_ref().is_some_and(|set| set.contradicts),
            "members disagree".to_owned(),
        ),
        (!missing.is_empty(), format!("lacks {}", missing.join(", "))),
        (point.skewed, "skewed".to_owned()),
        (point.pinned, "pinned".to_owned()),
    ];
    notes
        .into_iter()
        .filter_map(|(applies, note)| applies.then_some(note))
        .collect::<Vec<_>>()
        .join("; ")
}
