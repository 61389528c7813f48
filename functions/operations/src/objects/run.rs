//! The `objects` operation's main flow: read the databases and build the response.

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::error::{InvalidInput, Refusal, RefusalKind};
use etcd_backup_contract::objects::{
    Differences, Event, FoundAt, Inventory, List, Log, Mode, Moment, Named,
    Objects as ObjectsResult, Response, Source,
};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, text};
use etcd_backup_core::model::ec2::scope::ClusterSet;
use etcd_backup_core::model::snapshot_selection::RequestedSnapshot;
use etcd_backup_core::objects::{FileInputs, ObjectsRequest, retrieval_steps, suggest_find};
use etcd_backup_kubernetes::{
    DiffDetail, Exclusion, GetOptions, JsonObject, ObjectDigests, ObjectFilter, diff,
};
use serde_json::json;

use super::error::ObjectsError;
use super::history::{LogRequest, LogWatcher};
use super::input::OpenedDatabase;
use super::reader::{
    IndexedObjects, ObjectReader, ObjectsService, SnapshotAccess, incomplete_warning,
};
use crate::aws::clients::SdkConfig;
use crate::aws::config::SharedConfig;
use crate::aws::ebs::EbsClient;
use crate::aws::ec2::Ec2Client;
use crate::aws::time;
use crate::aws::truncate::MAX_RESPONSE_BYTES;
use crate::blocks::run_blocking;
use crate::{Operation, OperationError, RunContext};

impl Operation for ObjectsService {
    type Config = SharedConfig;
    type Event = Event;
    type Request = ObjectsQuery;
    type Response = Response;

    fn new(config: SharedConfig, sdk: &SdkConfig) -> Self {
        let ec2 = Ec2Client::new(sdk, config.concurrency);
        Self {
            config,
            ec2,
            ebs: EbsClient::new(sdk),
        }
    }

    fn validate(&self, event: Event, _: RunContext<'_>) -> Result<ObjectsQuery, Text> {
        ObjectsQuery::from_event(event, &self.config.clusters, FileInputs::default())
    }

    /// Collects all objects into one response, which is subject to Lambda's size limit.
    /// [`ObjectsQuery::execute`] has no such limit.
    async fn run(
        &self,
        query: ObjectsQuery,
        run: RunContext<'_>,
    ) -> Result<Response, OperationError> {
        let aws = Some(self.snapshot_access(run));
        match query.execute(InputDatabases::default(), aws).await? {
            ObjectsOutput::Complete(Response::Log(log)) => Ok(Response::Log(truncate_log(log))),
            ObjectsOutput::Complete(response) => Ok(response),
            ObjectsOutput::Objects(objects) => {
                let collected = run_blocking(move || objects.collect_response()).await;
                Ok(Response::Get(collected.map_err(ObjectsError::from)??))
            }
        }
    }
}

/// Drops the log's oldest changes until it fits in a Lambda response.
fn truncate_log(mut log: Log) -> Log {
    let is_too_long = |log: &Log| json!(log).to_string().len() > MAX_RESPONSE_BYTES / 2;
    if !is_too_long(&log) {
        return log;
    }
    while !log.changes.is_empty() && is_too_long(&log) {
        log.changes.truncate(log.changes.len() / 2);
    }
    let listed = log.changes.len();
    log.warnings.push(incomplete_warning(text![
        "only the newest {listed} changes are listed, because a function cannot return more. To \
         see others, specify ",
        field!(objects.until),
        " or ",
        field!(objects.namespace)
    ]));
    log
}

/// Returns the refusal for a response that exceeds Lambda's limit. The response is not truncated,
/// because a partial namespace would look complete.
#[must_use]
pub fn response_too_large() -> Refusal {
    let message = text![
        "the result exceeds the Lambda response limit of {MAX_RESPONSE_BYTES} bytes. Select a single ",
        field!(objects.namespace),
        ", ",
        field!(objects.kind),
        " or ",
        field!(objects.name),
        ". Or run `etcd-backup objects` without --invoke, which has no such limit",
    ];
    Refusal::new(RefusalKind::AnswerTooLong, message)
}

/// The databases that the caller supplies as files.
#[derive(Default)]
pub struct InputDatabases {
    /// The database to read, or the first one of a diff.
    pub from: Option<OpenedDatabase>,
    /// An earlier database of the same etcd cluster, onto which the WAL of `from` is replayed.
    pub earlier: Option<OpenedDatabase>,
    /// The second database of a diff.
    pub to: Option<OpenedDatabase>,
}

/// The result of an `objects` query.
pub enum ObjectsOutput {
    /// The response to all modes but `get`.
    Complete(Response),
    /// The response to `get`.
    Objects(Box<MatchedObjects>),
}

/// The objects matched by a `get`, which are read lazily, one at a time.
pub struct MatchedObjects {
    indexed: IndexedObjects,
    form: GetOptions,
    /// What to try if nothing matches.
    hint: Option<Warning>,
}

impl MatchedObjects {
    fn new(indexed: IndexedObjects, event: &Event) -> Self {
        let is_missing = indexed.source.is_some() && !indexed.index.has_live_object();
        let hint = suggest_find(event).filter(|_| is_missing);
        Self {
            indexed,
            form: GetOptions {
                secrets: event.secrets == Some(true),
                as_stored: event.as_stored == Some(true),
            },
            hint: hint.map(|hint| Warning::new(WarningType::ObjectsLeftOut, hint)),
        }
    }

    /// Returns the source snapshot, or `None` for a file.
    pub fn source(&self) -> Option<&Source> {
        self.indexed.source.as_ref()
    }

    /// Returns the point in history that was read, or `None` if a recovery point or file was read
    /// as is.
    pub fn moment(&self) -> Option<Moment> {
        self.indexed.moment
    }

    /// Passes each object to the callback, and returns the warnings.
    pub fn for_each(
        &self,
        callback: impl FnMut(JsonObject) -> Result<(), ObjectsError>,
    ) -> Result<Vec<Warning>, ObjectsError> {
        Ok([
            self.indexed.warnings.clone(),
            self.indexed.index.get(self.form, callback)?,
            Vec::from_iter(self.hint.clone()),
        ]
        .concat())
    }

    /// Collects the objects into a response. Fails as soon as they exceed Lambda's response size
    /// limit.
    fn collect_response(&self) -> Result<ObjectsResult, ObjectsError> {
        let mut items = Vec::new();
        let mut bytes = 0;
        let warnings = self.for_each(|object| {
            bytes += serde_json::to_vec(&object).map_or(0, |json| json.len());
            items.push(object);
            if bytes > MAX_RESPONSE_BYTES {
                Err(response_too_large().into())
            } else {
                Ok(())
            }
        })?;
        let list = List {
            api_version: "v1".to_owned(),
            kind: "List".to_owned(),
            items,
        };
        Ok(ObjectsResult {
            source: self.indexed.source.clone(),
            moment: self.indexed.moment,
            list,
            warnings,
        })
    }
}

/// A validated `objects` event.
pub struct ObjectsQuery {
    event: Event,
    /// The mode and the sources to read.
    pub request: ObjectsRequest,
    /// The filter that selects the objects.
    pub wanted: ObjectFilter,
    /// Whether a log includes expected churn and a diff includes values. CLI only.
    pub is_verbose: bool,
    /// Whether to suggest `--fresh` to the caller. CLI only.
    pub can_suggest_fresh: bool,
    /// A channel for partial log results. CLI only.
    pub log_watcher: Option<LogWatcher>,
}

impl ObjectsQuery {
    /// Validates an event. The error names the invalid field.
    pub fn from_event(
        event: Event,
        clusters: &ClusterSet,
        files: FileInputs,
    ) -> Result<Self, Text> {
        let request = ObjectsRequest::from_event(&event, clusters, files)?;
        let Event {
            kind,
            name,
            selector,
            exclude,
            etcd_prefix: prefix,
            ..
        } = event.clone();
        let kind = kind.filter(|kind| !kind.eq_ignore_ascii_case("all"));
        let selector = selector
            .map(|text| {
                text.parse()
                    .map_err(|reason: InvalidInput| field_error(field!(objects.selector), reason))
            })
            .transpose()?;
        let exclusions = Exclusion::parse_all(&exclude.unwrap_or_default())
            .map_err(|reason| field_error(field!(objects.exclude), reason))?;
        let wanted = ObjectFilter {
            namespaces: request.namespaces.clone(),
            kind,
            name,
            selector,
            exclusions,
            changed_by: event.changed_by.clone(),
            prefix,
            ..ObjectFilter::default()
        };
        Ok(Self {
            event,
            request,
            wanted,
            is_verbose: false,
            can_suggest_fresh: false,
            log_watcher: None,
        })
    }

    /// Runs the query. `aws` is used for any database that the caller does not supply.
    pub async fn execute(
        self,
        inputs: InputDatabases,
        aws: Option<SnapshotAccess<'_>>,
    ) -> Result<ObjectsOutput, ObjectsError> {
        let Self {
            event,
            request,
            wanted,
            is_verbose,
            can_suggest_fresh,
            log_watcher,
        } = self;
        let reader = ObjectReader {
            wanted: &wanted,
            can_suggest_fresh,
            fresh_point: None,
            before: request.before,
            aws,
        };
        if request.mode == Mode::Log {
            let cursor = reader
                .open_history(inputs.from, inputs.earlier, request.from)
                .await?;
            let log_request = LogRequest {
                since: request.since,
                until: request.until,
                include_churn: is_verbose,
            };
            let log = Box::pin(cursor.log(log_request, time::now(), log_watcher)).await?;
            return Ok(ObjectsOutput::Complete(Response::Log(log)));
        }

        let read = async |file: Option<OpenedDatabase>, which, moment| match moment {
            Some(moment) => {
                let cursor = reader
                    .open_history(file, inputs.earlier.clone(), which)
                    .await?;
                Box::pin(cursor.read_at(moment)).await
            }
            None => reader.read(file, which, request.mode).await,
        };
        let mut first = read(inputs.from.clone(), request.from.clone(), request.as_of).await?;
        first.warnings.extend(first.index.exclusion_warnings());
        Ok(match request.mode {
            Mode::List | Mode::Log => ObjectsOutput::Complete(Response::List(list_response(first))),
            Mode::Diff => {
                let mut warnings = Vec::new();
                let from_moment = first.moment;
                let from = object_digests(first, &mut warnings).await?;
                let file = if request.to_as_of.is_some() {
                    inputs.from.clone()
                } else {
                    inputs.to.clone()
                };
                let other = read(file, request.to, request.to_as_of).await?;
                let to_moment = other.moment;
                let to = object_digests(other, &mut warnings).await?;
                warnings.dedup();
                let detail = if is_verbose {
                    DiffDetail::Values
                } else {
                    DiffDetail::Names
                };
                let differences = run_blocking(move || diff(from, to, detail, warnings)).await??;
                ObjectsOutput::Complete(Response::Diff(Differences {
                    from: from_moment,
                    to: to_moment,
                    ..differences
                }))
            }
            Mode::Get => {
                for file in [inputs.from, inputs.earlier].into_iter().flatten() {
                    let warning = run_blocking(move || checksum_warning(&file)).await?;
                    first.warnings.extend(warning);
                }
                ObjectsOutput::Objects(Box::new(MatchedObjects::new(first, &event)))
            }
            Mode::Find => {
                let found = Box::pin(find_response(first, &event, &reader, request.from)).await?;
                ObjectsOutput::Complete(Response::Find(found))
            }
        })
    }
}

/// Returns a warning if the file's checksum is wrong. Its objects are still printed, because a
/// damaged file may be the only copy left.
fn checksum_warning(file: &OpenedDatabase) -> Option<Warning> {
    let name = &file.name;
    match file.has_wrong_checksum() {
        Ok(false) => None,
        Ok(true) => Some(incomplete_warning(text![
            "{name}: is damaged: its SHA-256 does not match. Objects may be missing or have wrong \
             values. Use another copy, or check each object before you use it"
        ])),
        Err(reason) => Some(incomplete_warning(text![
            "{reason}, so its SHA-256 was not checked"
        ])),
    }
}

fn list_response(indexed: IndexedObjects) -> Inventory {
    let objects = indexed.index.counts();
    // Freeing a large file is slow, so do it in the background.
    let index = indexed.index;
    tokio::task::spawn_blocking(|| drop(index));
    Inventory {
        source: indexed.source,
        moment: indexed.moment,
        objects,
        warnings: indexed.warnings,
    }
}

/// Builds the response to `find`. The objects may have changed between the point that has them and
/// their deletion, so its steps lead into the history after that point.
async fn find_response(
    indexed: IndexedObjects,
    event: &Event,
    reader: &ObjectReader<'_>,
    which: Option<RequestedSnapshot>,
) -> Result<FoundAt, ObjectsError> {
    let (Some(source), Some(taken)) = (indexed.source, indexed.snapshot_time) else {
        return Err(Refusal::invalid("cluster: is missing").into());
    };
    let heads = indexed.index.headers().into_iter();
    let objects: Vec<Named> = heads.map(|head| head.identity.into()).collect();
    let revision = indexed.index.revision();
    drop(indexed.index);

    let mut warnings = indexed.warnings;
    let mut last_state = None;
    // Whoever sets `before` wants an earlier state than the last.
    if reader.before.is_none() {
        let mut history = reader.open_history(None, None, which).await?;
        if history.skip_to_period_after(taken) {
            match history.state_before_deletion(&objects, revision).await? {
                Ok(state) => last_state = Some(state),
                Err(reason) => warnings.push(incomplete_warning(text![
                    "changes after that recovery point may be missing, because ",
                    reason
                ])),
            }
        }
    }
    Ok(FoundAt {
        next_steps: retrieval_steps(event, source.recovery_point, last_state, &objects),
        source,
        objects,
        warnings,
    })
}

/// Computes the object digests that a diff compares, and appends the database's warnings to
/// `warnings`.
async fn object_digests(
    indexed: IndexedObjects,
    warnings: &mut Vec<Warning>,
) -> Result<ObjectDigests, ObjectsError> {
    warnings.extend(indexed.warnings);
    let index = indexed.index;
    Ok(run_blocking(move || index.into_digests()).await??)
}
