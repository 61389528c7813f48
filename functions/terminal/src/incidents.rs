//! Describes incidents and builds the commands that revert them, for `objects log` and `undelete`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use etcd_backup_contract::advice::{Fields, Text, field_value};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::{Change, Deletion, Log, Moment, Named, What};
use etcd_backup_contract::{field, printable, text};
use etcd_backup_operations::aws::time;
use jiff::Timestamp;

use super::command_line::{CommandLine, InvokePolicy};
use super::filter::SELECTION_FIELDS;
use super::screen::{Screen, count, time_string, time_with_age};

/// The maximum number of objects, fields or field managers listed in one sentence.
const MAX_LISTED_NAMES: usize = 3;
/// The maximum number of kinds listed in one sentence.
const MAX_LISTED_KINDS: usize = 8;
/// The maximum number of namespaces in a suggested command. Beyond that, the command selects by
/// kind.
const MAX_NAMESPACES: usize = 6;
/// The maximum number of fields listed in a table row.
const MAX_FIELDS_PER_ROW: usize = 5;

/// Deletions, changes or creations that followed each other within a minute.
pub(super) struct LogBurst<'l> {
    pub(super) kind: What,
    pub(super) range: RevisionRange,
    /// The affected objects, without duplicates.
    objects: Vec<&'l Named>,
    /// The changes, latest first. Empty for a burst of deletions.
    changes: Vec<&'l Change>,
    /// Objects deleted during this burst, which reverting its changes may also restore.
    overlapping_deletions: Vec<&'l Named>,
}

/// An inclusive range of revisions, with its start and end times if known.
#[derive(Debug, Clone)]
pub(super) struct RevisionRange {
    pub(super) revisions: RangeInclusive<i64>,
    pub(super) since: Option<Timestamp>,
    pub(super) until: Option<Timestamp>,
    pub(super) is_before_restore: bool,
}

impl RevisionRange {
    /// Returns the flags that select this range. They use times if etcd has since been restored,
    /// because revisions are then ambiguous.
    pub(super) fn flags(&self) -> Fields {
        let (mut flags, until) = match (self.since, self.until) {
            (Some(since), Some(until)) if self.is_before_restore => (
                field_value(field!(objects.since), since),
                field_value(field!(objects.until), until),
            ),
            _ => (
                field_value(flag::SINCE_REVISION, self.revisions.start()),
                field_value(flag::UNTIL_REVISION, self.revisions.end()),
            ),
        };
        flags.0.extend(until.0);
        flags
    }

    /// Returns a sort key for the start of the range. Ranges from before an etcd restore sort by
    /// time, because their revisions may repeat. Other ranges sort by revision, because times may
    /// be missing.
    pub(super) fn start_sort_key(&self) -> impl Ord + use<> {
        let time = self.since.filter(|_| self.is_before_restore);
        (!self.is_before_restore, time, *self.revisions.start())
    }

    /// Returns a sort key for the end of the range.
    pub(super) fn end_sort_key(&self) -> impl Ord + use<> {
        let time = self.until.filter(|_| self.is_before_restore);
        (!self.is_before_restore, time, *self.revisions.end())
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.is_before_restore == other.is_before_restore
            && self.revisions.start() <= other.revisions.end()
            && other.revisions.start() <= self.revisions.end()
    }
}

/// Returns all bursts in a log, ordered by their start, latest first.
pub(super) fn find_bursts(log: &Log) -> Vec<LogBurst<'_>> {
    let mut bursts: Vec<LogBurst<'_>> = log.deletions.iter().map(LogBurst::from_deletion).collect();
    let mut change_bursts = Vec::new();
    let mut by_burst = BTreeMap::<_, Vec<&Change>>::new();
    for change in &log.changes {
        if let Some(burst) = change.burst {
            let changes = by_burst.entry((change.before_restore, burst));
            changes.or_default().push(change);
        }
    }
    for changes in by_burst.into_values() {
        let mut burst = LogBurst::from_changes(changes);
        // A burst of one revision cannot overlap a deletion.
        if burst.changes.len() > 1 {
            let deletions = bursts
                .iter()
                .filter(|deletion| deletion.range.overlaps(&burst.range));
            burst.overlapping_deletions = deletions
                .flat_map(|deletion| deletion.objects.clone())
                .collect();
        }
        change_bursts.push(burst);
    }
    bursts.extend(change_bursts);
    bursts.sort_by_key(|LogBurst { range, .. }| Reverse(range.start_sort_key()));
    bursts
}

impl<'l> LogBurst<'l> {
    fn from_deletion(deletion: &'l Deletion) -> Self {
        let first = deletion.revision + 1;
        Self {
            kind: What::Deleted,
            range: RevisionRange {
                revisions: first..=deletion.last_revision,
                since: deletion.time,
                until: deletion.last_time.or(deletion.time),
                is_before_restore: deletion.before_restore,
            },
            objects: deletion.objects.iter().collect(),
            changes: Vec::new(),
            overlapping_deletions: Vec::new(),
        }
    }

    /// Creates a burst from `changes`, which must be non-empty and sorted latest first.
    fn from_changes(changes: Vec<&'l Change>) -> Self {
        let (newest, oldest) = (changes[0], changes[changes.len() - 1]);
        let mut objects: Vec<&Named> = changes.iter().map(|change| &change.object).collect();
        objects.sort_by_key(|object| (&object.kind, &object.namespace, &object.name));
        objects.dedup();
        Self {
            kind: newest.what,
            range: RevisionRange {
                revisions: oldest.revision..=newest.revision,
                since: oldest.time,
                until: newest.time,
                is_before_restore: newest.before_restore,
            },
            objects,
            changes,
            overlapping_deletions: Vec::new(),
        }
    }

    /// Summarizes the burst, e.g. `2026-11-23 14:40 UTC (5m ago): changed ConfigMap shop/limits.
    /// Fields: data.cpu. By: kubectl-edit`.
    pub(super) fn describe(&self) -> Text {
        let mut summary = match self.range.since {
            Some(time) => time_with_age(time, time::now()),
            None => format!("At revision {}", self.range.revisions.start()).into(),
        };
        if let (Some(since), Some(until)) = (self.range.since, self.range.until)
            && let minutes @ 2.. = until.duration_since(since).as_mins()
        {
            summary.push(format!(", for {minutes} minutes"));
        }
        summary.push(format!(
            ": {} {}",
            self.kind,
            describe_objects(&self.objects)
        ));
        let fields = self.changes.iter().flat_map(|change| &change.fields);
        if let Some(fields) = list_most_common(fields) {
            summary.push(format!(". Fields: {fields}"));
        }
        let managers = self.changes.iter().flat_map(|change| &change.manager);
        if let Some(managers) = list_most_common(managers) {
            summary.push(format!(". By: {managers}"));
            if self.changes.iter().any(|change| change.manager.is_none()) {
                summary.push(", and some unknown");
            }
        }
        summary
    }

    /// Whether reverting a time range skips this burst's changes.
    pub(super) fn is_exempt(&self) -> bool {
        self.changes.iter().any(|change| change.spared)
    }

    /// Whether the burst is an incident that `undelete` can revert.
    pub(super) fn is_incident(&self) -> bool {
        self.kind != What::Created && !self.is_exempt()
    }

    /// Renders the burst and the commands that revert it. `current` is the command being run.
    pub(super) fn render(&self, screen: &mut Screen, current: &CommandLine) {
        let mut line = undelete_command(current).with_fields(&self.range.flags());
        let mut purpose = text![self.describe(), ". To revert that"];
        match self.kind {
            What::Created => return screen.paragraph(self.describe()),
            What::Changed if self.is_exempt() => {
                let advice = ". Reverting a time range skips this. To see how to revert it, run \
                              `objects log` with the object's --name";
                return screen.paragraph(text![self.describe(), advice]);
            }
            What::Changed => line = line.switch(flag::OVERWRITE),
            // Keep `--overwrite` if the command has `--name`, because it can then affect only the
            // named object.
            What::Deleted if current.has_flag(field!(objects.name)) => {}
            What::Deleted | What::DeletionBegun => line = line.without(flag::OVERWRITE),
        }
        if !self.overlapping_deletions.is_empty() {
            purpose.push(format!(
                ", and any intervening deletion of {}",
                describe_objects(&self.overlapping_deletions)
            ));
        }
        self.suggest_command(screen, purpose, &line);
        self.suggest_per_manager(screen, &line);
    }

    /// Suggests one command per field manager, because a burst may mix a mistake with another
    /// client's intended changes.
    fn suggest_per_manager(&self, screen: &mut Screen, line: &CommandLine) {
        let mut by_manager = BTreeMap::<_, Vec<&Change>>::new();
        for change in &self.changes {
            by_manager.entry(&change.manager).or_default().push(change);
        }
        if by_manager.len() < 2 {
            return;
        }
        for (manager, changes) in by_manager {
            let Some(manager) = manager else { continue };
            let part = Self::from_changes(changes);
            let purpose = format!(
                "Only what {} changed, in {}",
                printable::value(manager),
                describe_objects(&part.objects)
            );
            part.suggest_command(
                screen,
                purpose.into(),
                &line.clone().flag(field!(objects.changed_by), Some(manager)),
            );
        }
    }

    /// Suggests the command, restricting it to this burst's objects if it has no selection yet.
    fn suggest_command(&self, screen: &mut Screen, mut purpose: Text, line: &CommandLine) {
        if has_selection(line) {
            screen.command(purpose, line.clone());
            return;
        }
        for mut line in selection_commands(&self.objects, line) {
            // Drop `--name`, because it would make the command also revert the changes that are
            // normally skipped when reverting a time range.
            if self.kind == What::Changed {
                line = line.without(field!(objects.name));
            }
            screen.command(purpose, line);
            purpose = "To revert the cluster-wide objects too".into();
        }
    }

    /// Renders a table of the burst's objects.
    pub(super) fn render_objects(&self, screen: &mut Screen) {
        if self.changes.is_empty() {
            let rows = self.objects.iter().map(|object| [describe_object(object)]);
            screen.table(None, ["DELETED"], rows);
        } else {
            render_change_table(screen, self.changes.iter().copied());
        }
    }
}

/// Whether the command has any flag that selects objects.
pub(super) fn has_selection(line: &CommandLine) -> bool {
    SELECTION_FIELDS.iter().any(|field| line.has_flag(*field)) || line.has_flag(flag::HELM_RELEASE)
}

/// Builds an `undelete` command with the selection and files of `current`, but no point in time or
/// time range.
pub(super) fn undelete_command(current: &CommandLine) -> CommandLine {
    CommandLine {
        command: "undelete".to_owned(),
        invoke: InvokePolicy::Never,
        ..current.clone()
    }
    .without(field!(objects.since))
    .without(field!(objects.until))
    .without(flag::SINCE_REVISION)
    .without(flag::UNTIL_REVISION)
    .without(field!(objects.as_of))
    .without(field!(objects.revision))
    .without(field!(objects.recovery_point))
}

/// Builds an `undelete` command for a point in time. Uses a time instead of a revision if etcd has
/// since been restored.
pub(super) fn undelete_command_at(
    current: &CommandLine,
    moment: Moment,
    is_before_restore: bool,
) -> CommandLine {
    let line = undelete_command(current).without(field!(objects.changed_by));
    match moment.as_of {
        Some(time) if is_before_restore => line.flag(field!(objects.as_of), Some(time)),
        _ => line.flag(field!(objects.revision), Some(moment.revision)),
    }
}

pub(super) fn render_change_table<'c>(
    screen: &mut Screen,
    changes: impl Iterator<Item = &'c Change>,
) {
    let rows = changes.map(|change| {
        let time = change.time.map(|time| time_string(time, time::now()));
        [
            time.unwrap_or_default(),
            change.revision.to_string(),
            change.what.name().replace('_', " "),
            describe_object(&change.object),
            change.manager.clone().unwrap_or_default(),
            printable::join_truncated(&change.fields, MAX_FIELDS_PER_ROW, ", "),
        ]
    });
    screen.table(
        None,
        ["TIME", "REVISION", "CHANGE", "OBJECT", "BY", "FIELDS"],
        rows,
    );
}

/// Lists the most frequent names, followed by a count of the rest.
fn list_most_common<'n>(names: impl Iterator<Item = &'n String>) -> Option<String> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for name in names {
        *counts.entry(name).or_default() += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let names: Vec<String> = counts
        .iter()
        .map(|(name, _)| printable::value(name).to_string())
        .collect();
    (!names.is_empty()).then(|| printable::join_truncated(&names, MAX_LISTED_NAMES, ", "))
}

/// Lists a few objects by name, or summarizes many as `5 objects in shop (4 ConfigMap, 1 Secret)`.
fn describe_objects(objects: &[&Named]) -> String {
    if objects.len() <= MAX_LISTED_NAMES {
        let names: Vec<String> = objects.iter().copied().map(describe_object).collect();
        return names.join(", ");
    }
    let mut by_kind = BTreeMap::<&str, usize>::new();
    for object in objects {
        *by_kind.entry(&object.kind).or_default() += 1;
    }
    let kinds: Vec<String> = by_kind
        .iter()
        .map(|(kind, number)| format!("{number} {}", printable::value(kind)))
        .collect();
    let kinds = printable::join_truncated(&kinds, MAX_LISTED_KINDS, ", ");
    let namespaces = Vec::from_iter(affected_namespaces(objects));
    let location = match namespaces[..] {
        [] => String::new(),
        [only] => format!(" in {only}"),
        _ => format!(" in {}", count(namespaces.len(), "namespace")),
    };
    format!("{}{location} ({kinds})", count(objects.len(), "object"))
}

/// Formats an object as `Deployment payments/checkout`.
pub(super) fn describe_object(object: &Named) -> String {
    match &object.namespace {
        Some(namespace) => format!("{} {namespace}/{}", object.kind, object.name),
        None => format!("{} {}", object.kind, object.name),
    }
}

/// Builds commands that select these objects and few others: one for their namespaces and one for
/// cluster-scoped objects.
fn selection_commands(objects: &[&Named], line: &CommandLine) -> Vec<CommandLine> {
    let namespaces = Vec::from_iter(affected_namespaces(objects));
    let is_single = matches!(objects, [only] if !only.is_namespace());
    if is_single || namespaces.len() > MAX_NAMESPACES {
        return vec![select_by_kind(objects, line)];
    }
    let mut lines = Vec::new();
    if !namespaces.is_empty() {
        lines.push(
            line.clone()
                .flag(field!(objects.namespace), Some(namespaces.join(","))),
        );
    }
    let mut cluster_scoped = objects.to_vec();
    cluster_scoped.retain(|object| object.namespace.is_none() && !object.is_namespace());
    if !cluster_scoped.is_empty() {
        lines.push(select_by_kind(&cluster_scoped, line));
    }
    lines
}

/// Restricts the command to the kinds of these objects. A single object is also selected by name.
pub(super) fn select_by_kind(objects: &[&Named], line: &CommandLine) -> CommandLine {
    let mut kinds = BTreeSet::new();
    for object in objects {
        kinds.insert(match object.api_version.split_once('/') {
            Some((group, _)) => format!("{}.{group}", object.kind),
            None => object.kind.clone(),
        });
    }
    let kinds = Vec::from_iter(kinds).join(",");
    let line = line.clone().flag(field!(objects.kind), Some(kinds));
    match objects {
        [only] => line
            .without(field!(objects.namespaces))
            .without(field!(objects.selector))
            .without(flag::HELM_RELEASE)
            .flag(field!(objects.namespace), only.namespace.as_ref())
            .flag(field!(objects.name), Some(&only.name)),
        _ => line,
    }
}

/// Returns the namespaces that contain these objects, plus any objects that are themselves
/// namespaces.
fn affected_namespaces<'o>(objects: &[&'o Named]) -> BTreeSet<&'o str> {
    let mut namespaces = BTreeSet::new();
    for object in objects {
        if object.is_namespace() {
            namespaces.insert(object.name.as_str());
        }
        namespaces.extend(object.namespace.as_deref());
    }
    namespaces
}
