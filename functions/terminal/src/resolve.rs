//! Resolves the default cluster, and the recovery point for a given time.

use std::env;

use etcd_backup_contract::advice::{Remedy, Text, field_value};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::fields::{FieldName, flag};
use etcd_backup_contract::restore::{Event, ListResult, ListedPoint, Mode, Response};
use etcd_backup_contract::{defaults, field, text};
use etcd_backup_core::model::ec2::ids::Cluster;
use etcd_backup_core::model::point::by_time::{LateStart, LaterInMinute, is_usable, newest_at};
use etcd_backup_core::model::point::time_limit::parse_at;
use etcd_backup_core::model::time_input::{TypedMinute, format_as_typed};
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::restore::RestoreService;
use jiff::{SignedDuration, Timestamp};

use super::flags::RecoveryPointFlags;
use super::output::print_to_stderr;
use super::screen::{Screen, time_string, time_with_age};
use super::session::{CliSession, ResponseWithJson};
use super::times::parse_time_flag;

/// The maximum number of clusters listed in an error.
const MAX_LISTED_CLUSTERS: usize = 20;

/// The event fields that identify a recovery point.
pub(super) struct PointFields<'a> {
    pub(super) cluster: &'a mut Option<String>,
    pub(super) etcd_cluster: &'a mut Option<String>,
    pub(super) recovery_point: &'a mut Option<String>,
}

/// Borrows an event's recovery point fields as `PointFields`.
macro_rules! point_fields {
    ($event:expr) => {
        $crate::resolve::PointFields {
            cluster: &mut $event.cluster,
            etcd_cluster: &mut $event.etcd_cluster,
            recovery_point: &mut $event.recovery_point,
        }
    };
}
pub(super) use point_fields;

/// The recovery point that a time flag selects, and what else the time may mean.
pub(super) struct PointAtTime {
    flag: FieldName,
    pub(super) time: Timestamp,
    pub(super) point: Timestamp,
    /// The points that were taken later in the minute, if the time has no seconds.
    pub(super) later: Option<LaterInMinute>,
    /// Whether no usable point follows, so that the history ends before the time.
    pub(super) is_after_last_point: bool,
}

impl PointAtTime {
    pub(super) fn names_point(&self) -> bool {
        self.time == self.point
    }

    /// Asks which point is meant, if one was taken later in the typed minute.
    pub(super) fn check_minute(&self) -> Result<(), Refusal> {
        match &self.later {
            Some(later) => Err(minute_question(later, Some(self.point), self.flag)),
            None => Ok(()),
        }
    }

    /// Names the points that were taken later in the typed minute, for a command that only reads.
    pub(super) fn note_later_points(&self, session: &CliSession) {
        let Some(later) = &self.later else { return };
        let mut note = later.describe();
        for point in later.points() {
            let again = Remedy::Again(field_value(self.flag, point));
            note.push(text![". For that, ", again]);
        }
        print_note(note, session);
    }
}

fn print_note(note: Text, session: &CliSession) {
    let mut screen = Screen::default();
    screen.paragraph(note);
    print_to_stderr(&screen, session);
}

fn minute_question(later: &LaterInMinute, earlier: Option<Timestamp>, flag: FieldName) -> Refusal {
    let question = later.question(earlier, |time| Remedy::Again(field_value(flag, time)));
    Refusal::new(RefusalKind::ChoiceRequired, question)
}

impl CliSession {
    /// Fills in the cluster and the etcd cluster where they are missing, and the recovery point for
    /// `--at`. The caller must handle the other points that the time may mean.
    pub(super) async fn resolve_point(
        &mut self,
        fields: PointFields<'_>,
        at: Option<&str>,
    ) -> Result<Option<PointAtTime>, OperationError> {
        let (cluster, etcd_cluster) = self
            .resolve_names(fields.cluster, fields.etcd_cluster, at)
            .await?;
        let Some(at) = at else { return Ok(None) };
        let found = self
            .find_point_at(cluster, etcd_cluster, flag::AT, at)
            .await?;
        *fields.recovery_point = Some(found.point.to_string());
        Ok(Some(found))
    }

    /// Fills in the cluster and the etcd cluster where they are missing, after checking `--at`.
    pub(super) async fn resolve_names<'e>(
        &mut self,
        cluster: &'e mut Option<String>,
        etcd_cluster: &'e mut Option<String>,
        at: Option<&str>,
    ) -> Result<(&'e str, &'e str), OperationError> {
        self.related.current = self.related.current.clone().flag(flag::AT, at);
        // Reject an invalid time before making any AWS call.
        if let Some(at) = at {
            parse_time_flag(flag::AT, at, time::now())?;
        }
        let name = match cluster.take() {
            Some(name) => name,
            None => self.default_cluster().await?,
        };
        Ok((
            cluster.insert(name),
            etcd_cluster.get_or_insert(defaults::ETCD_CLUSTER.into()),
        ))
    }

    /// Returns the cluster in `KOPS_CLUSTER_NAME`, or else the only cluster that has volumes or
    /// recovery points.
    pub(super) async fn default_cluster(&self) -> Result<String, OperationError> {
        if let Some(cluster) = cluster_from_env()? {
            return Ok(cluster.to_string());
        }
        let newest_points = Event {
            limit: Some(1),
            ..Event::default()
        };
        let listed = self.list_internal(newest_points).await?;
        match &listed.clusters()[..] {
            [only] => Ok(only.clone()),
            [] => Err(OperationError::invalid(
                "no etcd volumes or recovery points were found in this account and region. Check \
                 --region and --profile",
            )),
            names => Err(ambiguous_cluster_error(names)),
        }
    }

    /// Finds the latest recovery point at or before the time given as the value of `flag`.
    pub(super) async fn find_point_at(
        &self,
        cluster: &str,
        etcd_cluster: &str,
        flag: FieldName,
        input: &str,
    ) -> Result<PointAtTime, OperationError> {
        let list = Event {
            mode: Some(Mode::List),
            cluster: Some(cluster.to_owned()),
            etcd_cluster: Some(etcd_cluster.to_owned()),
            ..Event::default()
        };
        let (listed, time) = self.list_up_to(&list, flag, input).await?;
        let points = &listed.recovery_points;
        let Some(now) = points.first().map(listing_time) else {
            let warnings = listed.warnings.into_iter().map(|warning| warning.message);
            let reason = Text::join(warnings, ". ");
            return Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, reason).into());
        };
        let later =
            TypedMinute::of(input, time).and_then(|minute| LaterInMinute::find(minute, points));
        if let Some(point) = newest_at(points, time).map(|point| point.recovery_point) {
            if let Some(late_start) = LateStart::find(time, points)
                && point == time
                && self.options.format().is_none()
            {
                print_note(text!["Note: ", late_start.describe()], self);
            }
            let mut usable = points.iter().filter(|point| is_usable(point));
            return Ok(PointAtTime {
                flag,
                time,
                point,
                later,
                is_after_last_point: usable.all(|usable| usable.recovery_point <= point),
            });
        }
        if let Some(later) = later {
            return Err(minute_question(&later, None, flag).into());
        }
        let mut reason = text![
            "{etcd_cluster} of {cluster} has no usable recovery point at or before ",
            time_with_age(time, now),
        ];
        if let Some(oldest) = points.iter().rfind(|point| is_usable(point)) {
            reason.push(text![
                ". The oldest one is from ",
                time_with_age(oldest.recovery_point, now)
            ]);
        }
        let reason = text![reason, ". To see the recovery points, ", Remedy::send(list)];
        Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, reason).into())
    }

    /// Lists all points of the event's etcd cluster, and parses the value of `flag` by the clock of
    /// that listing.
    pub(super) async fn list_up_to(
        &self,
        event: &Event,
        flag: FieldName,
        input: &str,
    ) -> Result<(ListResult, Timestamp), OperationError> {
        let all_points = Event {
            cluster: event.cluster.clone(),
            etcd_cluster: event.etcd_cluster.clone(),
            limit: Some(u32::MAX),
            ..Event::default()
        };
        let listed = self.list_internal(all_points).await?;
        let now = listed
            .recovery_points
            .first()
            .map_or_else(time::now, listing_time);
        // With `--invoke`, the session has not synchronized its clock with EC2, so use the time of
        // the listing.
        if self.options.invoke {
            time::set(now);
        }
        let time = self.parse_time(flag, input, now)?;
        if time > now {
            let interpreted = time_string(time, now);
            self.spinner.note(&format!(
                "Is the time zone right? {input} is {interpreted}."
            ));
        }
        Ok((listed, time))
    }

    /// Lists recovery points for internal use. Drops any partial result on error, so that it is
    /// never shown or saved as the command's result.
    async fn list_internal(&self, event: Event) -> Result<ListResult, OperationError> {
        match self.list(event).await {
            Ok(ResponseWithJson { mut response, .. }) => {
                if let Some(region) = &self.source_region {
                    response.select_copies(region);
                }
                Ok(response)
            }
            Err(error) => Err(OperationError {
                partial_result: None,
                ..error
            }),
        }
    }

    /// Lists the recovery points.
    pub(super) async fn list(
        &self,
        event: Event,
    ) -> Result<ResponseWithJson<ListResult>, OperationError> {
        let event = Event {
            mode: Some(Mode::List),
            ..event
        };
        let ResponseWithJson { response, json } =
            self.run_operation::<RestoreService>(event).await?;
        match response {
            Response::List(response) => Ok(ResponseWithJson { response, json }),
            Response::Restore(_) => Err(OperationError::external(
                "the function did not return a list",
            )),
        }
    }
}

/// Returns an event file's `at`, unless a flag selects the point. The result has an offset, because
/// a suggested `--at` flag would otherwise be read as local time rather than UTC.
pub(super) fn resolve_saved_time(
    saved: Option<&str>,
    flags: &RecoveryPointFlags,
) -> Result<Option<String>, OperationError> {
    if flags.at.is_some() || flags.recovery_point().is_some() {
        return Ok(None);
    }
    let at = parse_at(saved, time::now()).map_err(OperationError::invalid)?;
    Ok(saved.zip(at).map(|(input, at)| format_as_typed(input, at)))
}

/// Returns the cluster in `KOPS_CLUSTER_NAME`, if set.
pub(super) fn cluster_from_env() -> Result<Option<Cluster>, OperationError> {
    let name = env::var("KOPS_CLUSTER_NAME").unwrap_or_default();
    if name.trim().is_empty() {
        return Ok(None);
    }
    match Cluster::parse(name.trim()) {
        Ok(cluster) => Ok(Some(cluster)),
        Err(reason) => Err(OperationError::invalid(format!(
            "KOPS_CLUSTER_NAME: {reason}"
        ))),
    }
}

/// Builds the error that asks the user to select one of these clusters.
fn ambiguous_cluster_error(names: &[String]) -> OperationError {
    let choices: Vec<Text> = names
        .iter()
        .map(|name| Remedy::Again(field_value(field!(restore.cluster), name)).into())
        .collect();
    let count = names.len();
    OperationError::invalid(text![
        "there are {count} clusters here. Set KOPS_CLUSTER_NAME, or ",
        Text::join_limited(&choices, MAX_LISTED_CLUSTERS, ", or "),
    ])
}

/// Returns the time at which the point was listed, by the clock of the process that listed it.
pub(super) fn listing_time(point: &ListedPoint) -> Timestamp {
    point
        .recovery_point
        .checked_add(SignedDuration::from_secs(point.age_seconds))
        .unwrap_or_else(|_| time::now())
}
