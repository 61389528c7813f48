//! The `etcd-backup objects` command.

mod diff_screen;
mod flags;
mod log_preview;
mod log_screen;
mod screen;
mod sections;

use std::io::{self, IsTerminal};
use std::path::Path;

use etcd_backup_contract::advice::field_error;
use etcd_backup_contract::field;
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::{Event, Mode, Moment, Response, Source};
use etcd_backup_core::model::ec2::scope::ClusterSet;
use etcd_backup_core::objects::{FileInputs, ObjectsRequest};
use etcd_backup_kubernetes::EncryptionKeys;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::objects::{
    self, DatabaseInput, InputDatabases, ObjectsOutput, ObjectsQuery, OpenedDatabase,
    PartialObjectLog,
};
use etcd_backup_operations::sink::ProgressUpdate;
use etcd_backup_operations::{Operation, OperationError, Sink};
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::watch;

use self::flags::ObjectsArgs;
pub(crate) use self::flags::ObjectsCommand;
use self::log_preview::preview_latest_incidents;
use crate::command::CliCommand;
use crate::deployed::parse_response;
use crate::failure::interrupted_read_error;
use crate::filter::load_encryption_keys;
use crate::input_file::{InputJson, parse_event};
use crate::output::{CliOutput, ObjectStream, print_to_stderr};
use crate::resolve::{PointAtTime, point_fields};
use crate::screen::{Screen, describe_revision, time_string};
use crate::session::{CliSession, PruneOverride};
use crate::settings::SettingOverrides;
use crate::workflows::ctrl_c::run_until_ctrl_c;

impl CliCommand for ObjectsCommand {
    fn name(&self) -> &'static str {
        self.command_name()
    }

    fn settings(&self) -> SettingOverrides {
        self.common().settings.overrides.clone()
    }

    fn input(&self) -> Option<&Path> {
        self.common().file.path.as_deref()
    }

    async fn run(
        self,
        session: &mut CliSession,
        saved: InputJson,
    ) -> Result<CliOutput, OperationError> {
        let args = self.into_args();
        session.needs_parsed_response = args.exit_code;
        session.is_read_only.set(true);
        let mut event = merge_with_saved(args.event.clone(), parse_event(saved, Event::FIELDS)?);
        session.related.current = args
            .command_line(&event)
            .flag(flag::TO_AT, args.to_at.as_ref());
        if args.at.is_some() && event.snapshot.is_some() {
            return Err(OperationError::invalid(field_error(
                flag::AT,
                "cannot be combined with the `snapshot` in the file",
            )));
        }
        if session.options.invoke && args.encryption.is_some() {
            return Err(OperationError::invalid(
                "--invoke: your keys are never sent to the deployed function. Omit --invoke or \
                 --encryption-config",
            ));
        }
        if session.options.invoke && args.fresh {
            return Err(OperationError::invalid(field_error(
                flag::FRESH,
                "cannot be combined with --invoke. Run `etcd-backup backup --invoke` first",
            )));
        }
        let keys = load_encryption_keys(args.encryption.as_deref())?;
        parse_times(&mut event, &args, session)?;
        resolve_points(&mut event, &args, session).await?;
        session.related.current = args.command_line(&event);
        if args.fresh {
            session.create_fresh_point_for_event(&event).await?;
        }
        if session.options.invoke {
            query_via_lambda(&event, &args, session).await
        } else {
            Box::pin(query_locally(event, &args, keys, session)).await
        }
    }
}

/// Merges the event built from flags with a saved event. The flags take precedence.
fn merge_with_saved(from_flags: Event, mut saved: Event) -> Event {
    // `-n` overrides both namespace fields.
    if from_flags.namespace.is_some() || from_flags.namespaces.is_some() {
        saved.namespace = None;
        saved.namespaces = None;
    }
    from_flags.or(saved)
}

/// Parses the time flags into the event.
fn parse_times(
    event: &mut Event,
    args: &ObjectsArgs,
    session: &CliSession,
) -> Result<(), OperationError> {
    let times = [
        (&mut event.as_of, field!(objects.as_of), &args.as_of),
        (
            &mut event.to_as_of,
            field!(objects.to_as_of),
            &args.to_as_of,
        ),
        (&mut event.since, field!(objects.since), &args.since),
        (&mut event.until, field!(objects.until), &args.until),
    ];
    for (field, name, input) in times {
        if let Some(time) = session.parse_time_field(name, input.as_deref())? {
            *field = Some(time);
        }
    }
    if let Some(before) = &event.before {
        session.note_implicit_utc(field!(objects.before), before);
    }
    Ok(())
}

/// Resolves the cluster, and the recovery points for `--at` and `--to-at`.
async fn resolve_points(
    event: &mut Event,
    args: &ObjectsArgs,
    session: &mut CliSession,
) -> Result<(), OperationError> {
    if args.db.is_none() && event.snapshot.is_none() {
        let at = session
            .resolve_point(point_fields!(event), args.at.as_deref())
            .await?;
        if let Some(at) = at {
            at.note_later_points(session);
            if event.mode == Some(Mode::Get) && !at.names_point() {
                note_missing_changes(&at, session);
            }
        }
    }
    if let Some(to_at) = &args.to_at {
        let Some(cluster) = &event.cluster else {
            return Err(OperationError::invalid(field_error(
                field!(objects.cluster),
                "is missing",
            )));
        };
        let name = event.etcd_cluster.as_deref().unwrap_or("main");
        let at = session
            .find_point_at(cluster, name, flag::TO_AT, to_at)
            .await?;
        at.note_later_points(session);
        event.to = Some(at.point.to_string());
    }
    Ok(())
}

/// Notes that `get --at` reads an earlier state, because its output may be applied to a cluster.
fn note_missing_changes(at: &PointAtTime, session: &CliSession) {
    let now = time::now();
    let as_of = format!("{:.0}", at.time.min(now));
    let current = session.related.current.clone().without(flag::AT);
    let mut exact = current.flag(field!(objects.as_of), Some(as_of));
    if at.is_after_last_point && !session.options.invoke {
        exact = exact.switch(flag::FRESH);
    }
    let point = time_string(at.point, now);
    let mut screen = Screen::default();
    screen.command(
        format!("Changes after {point} are missing. To include them"),
        exact,
    );
    print_to_stderr(&screen, session);
}

/// Runs the query in the deployed Lambda function.
async fn query_via_lambda(
    event: &Event,
    args: &ObjectsArgs,
    session: &CliSession,
) -> Result<CliOutput, OperationError> {
    if args.db.is_some() || args.to_db.is_some() {
        return Err(OperationError::invalid(
            "--invoke: the deployed function cannot read your files",
        ));
    }
    let json = session.invoke("objects", event).await?;
    if event.mode != Some(Mode::Get) {
        return Ok(render_response(
            &parse_response(&json)?,
            json,
            args,
            session,
        ));
    }
    let source = Source::deserialize(&json).ok();
    report_source(
        source.as_ref(),
        Moment::deserialize(&json).ok(),
        args,
        session,
    );
    Ok(CliOutput::Objects {
        stream: stream_objects(json),
        fail_if_empty: args.exit_code,
    })
}

/// Runs the query locally with the caller's permissions. Makes no AWS calls if all databases are
/// local files.
async fn query_locally(
    event: Event,
    args: &ObjectsArgs,
    keys: EncryptionKeys,
    session: &CliSession,
) -> Result<CliOutput, OperationError> {
    let from = args.db.clone().map(DatabaseInput::from);
    let to = args.to_db.clone().map(DatabaseInput::from);
    if from == Some(DatabaseInput::Stdin) && to == Some(DatabaseInput::Stdin) {
        return Err(OperationError::invalid(
            "--to-db: --db already reads standard input",
        ));
    }
    let files = FileInputs {
        has_source: from.is_some(),
        has_diff_target: to.is_some(),
    };
    let (mut query, aws) = session.prepare_objects_query(event, files).await?;
    query.wanted.keys = keys;
    query.is_verbose = session.options.verbose;
    query.can_suggest_fresh = !args.fresh;
    let ObjectsRequest {
        mode,
        as_of,
        to_as_of,
        ..
    } = &query.request;
    if args.earlier_db.is_some() && *mode != Mode::Log && as_of.or(*to_as_of).is_none() {
        return Err(OperationError::invalid(field_error(
            flag::EARLIER_DB,
            "is only used to read the objects at a certain time or revision. Add --as-of or \
             --revision",
        )));
    }
    let from = session.open_database(from).await?;
    let databases = InputDatabases {
        earlier: session
            .open_earlier_database(args.earlier_db.as_deref(), from.as_ref())
            .await?,
        from,
        to: session.open_database(to).await?,
    };
    let aws = aws
        .as_ref()
        .map(|aws| aws.snapshot_access(session.run_context()));
    let (log_watcher, log_receiver) = watch::channel(None);
    query.log_watcher = Some(log_watcher);
    let responding = Box::pin(query.execute(databases, aws));
    let previewing = preview_latest_incidents(log_receiver.clone(), session);
    let both = async { tokio::join!(responding, previewing) };
    let Some((found, ())) = run_until_ctrl_c(both).await else {
        let partial = log_receiver.borrow().clone();
        let partial = partial.ok_or_else(interrupted_read_error)?;
        return Ok(render_partial_log(partial, args, session));
    };
    drop(log_receiver);
    match found? {
        ObjectsOutput::Complete(response) => {
            Ok(render_response(&response, json!(response), args, session))
        }
        ObjectsOutput::Objects(objects) => {
            report_source(objects.source(), objects.moment(), args, session);
            Ok(CliOutput::Objects {
                stream: Box::new(move |visit| objects.for_each(visit)),
                fail_if_empty: args.exit_code,
            })
        }
    }
}

/// Renders the response for any mode except `get`.
fn render_response(
    response: &Response,
    json: Value,
    args: &ObjectsArgs,
    session: &CliSession,
) -> CliOutput {
    CliOutput::Result {
        screen: screen::render(response, session, args.fresh),
        json,
        has_problem: args.exit_code && screen::has_problem(response, &session.related.current),
    }
}

/// Renders the part of the log that was read before Ctrl-C.
fn render_partial_log(
    partial: PartialObjectLog,
    args: &ObjectsArgs,
    session: &CliSession,
) -> CliOutput {
    session
        .spinner
        .note("You stopped it, so the log is incomplete.");
    let response = Response::Log(partial.into_interrupted_log());
    CliOutput::Result {
        screen: screen::render(&response, session, args.fresh),
        json: json!(response),
        has_problem: true,
    }
}

/// Prints which recovery point or revision `get` read, because the manifests do not show it.
fn report_source(
    source: Option<&Source>,
    reached: Option<Moment>,
    args: &ObjectsArgs,
    session: &CliSession,
) {
    if session.options.format().is_some() {
        return;
    }
    if let Some(reached) = reached {
        let when = describe_revision(reached, time::now());
        session.spinner.note(&format!("From {}.", when.as_str()));
    } else if let Some(source) = source
        && (args.at.is_some() || io::stderr().is_terminal())
    {
        let point = time_string(source.recovery_point, time::now());
        session
            .spinner
            .note(&format!("From recovery point {point}."));
    }
}

impl CliSession {
    /// Validates the event. Also returns the AWS operation that reads snapshots, unless all
    /// databases are given as files.
    pub(super) async fn prepare_objects_query(
        &self,
        event: Event,
        files: FileInputs,
    ) -> Result<(ObjectsQuery, Option<objects::ObjectsService>), OperationError> {
        let compares_with_snapshot =
            !files.has_diff_target && (event.to.is_some() || event.to_snapshot.is_some());
        let mut aws = None;
        if !files.has_source || compares_with_snapshot {
            let config = self.load_config("objects", PruneOverride::Off).await?;
            aws = Some(objects::ObjectsService::new(config, self.sdk().await?));
        }
        let all = ClusterSet::ALL;
        let clusters = aws.as_ref().map_or(&all, |aws| &aws.config.clusters);
        let query =
            ObjectsQuery::from_event(event, clusters, files).map_err(OperationError::invalid)?;
        Ok((query, aws))
    }

    /// Creates a recovery point for the event's etcd cluster, and returns its time.
    pub(super) async fn create_fresh_point_for_event(
        &self,
        event: &Event,
    ) -> Result<Timestamp, OperationError> {
        let (Some(cluster), Some(etcd_cluster)) = (&event.cluster, &event.etcd_cluster) else {
            return Err(OperationError::invalid(field_error(
                flag::FRESH,
                "needs a cluster, and cannot be combined with a snapshot",
            )));
        };
        let point = Box::pin(self.create_fresh_point(cluster, etcd_cluster)).await?;
        self.is_read_only.set(true);
        Ok(point)
    }

    /// Opens the `--earlier-db` database. `later` is the `--db` database, whose WAL is replayed on
    /// top of it.
    pub(super) async fn open_earlier_database(
        &self,
        path: Option<&Path>,
        later: Option<&OpenedDatabase>,
    ) -> Result<Option<OpenedDatabase>, OperationError> {
        let Some(path) = path else { return Ok(None) };
        let Some(later) = later.filter(|later| later.has_wal()) else {
            return Err(OperationError::invalid(field_error(
                flag::DB,
                "with --earlier-db, it must be a member's data directory with `member/wal`, or an \
                 archive of one, because a snapshot file has no log",
            )));
        };
        let earlier = DatabaseInput::from(path.to_owned());
        if earlier == DatabaseInput::Stdin && later.is_from_stdin() {
            return Err(OperationError::invalid(field_error(
                flag::EARLIER_DB,
                "--db already reads standard input",
            )));
        }
        self.open_database(Some(earlier)).await
    }

    /// Opens the database that the user specified, if any.
    pub(super) async fn open_database(
        &self,
        input: Option<DatabaseInput>,
    ) -> Result<Option<OpenedDatabase>, OperationError> {
        let Some(input) = input else { return Ok(None) };
        let sdk = if matches!(input, DatabaseInput::S3(_)) {
            Some(self.sdk().await?)
        } else {
            None
        };
        self.spinner
            .progress(ProgressUpdate::Started("Reading the database"));
        Box::pin(input.open(sdk))
            .await
            .map(Some)
            .map_err(OperationError::invalid)
    }
}

/// Streams the objects in a Lambda response. They are moved out, because they may be nested too
/// deeply to clone.
fn stream_objects(mut response: Value) -> ObjectStream {
    Box::new(move |visit| {
        let items = response
            .pointer_mut("/list/items")
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten();
        items
            .filter_map(Value::as_object_mut)
            .map(std::mem::take)
            .try_for_each(visit)?;
        Ok(Deserialize::deserialize(&response["warnings"]).unwrap_or_default())
    })
}

#[cfg(test)]
mod tests {
    use crate::commands::Commands;
    use crate::flag_round_trip::dropped_flags;

    /// Some flags are dropped on purpose: `--at` and `--to-at` resolve to recovery points, and
    /// `--fresh` need not be repeated.
    #[test]
    fn suggested_command_keeps_all_query_flags() {
        for mode in etcd_backup_contract::objects::Mode::ALL {
            let mut dropped = dropped_flags(&format!("objects {mode}"), |command, session| {
                let Commands::Objects(flags) = command else {
                    panic!("expected the `objects` command")
                };
                let args = flags.into_args();
                let mut event = args.event.clone();
                super::parse_times(&mut event, &args, session)
                    .expect("the time flags should parse");
                args.command_line(&event)
            });
            dropped.retain(|flag| !["at", "to-at", "fresh", "exit-code"].contains(&flag.as_str()));
            assert_eq!(dropped, [""; 0], "{mode}");
        }
    }
}
