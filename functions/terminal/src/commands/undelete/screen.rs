//! Renders `undelete` plans and results.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Shell, Text, Tool};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::{Moment, Named};
use etcd_backup_contract::{field, printable, text};
use etcd_backup_kubernetes::undelete::{UndeletePlan, UndeleteReport, UnrestoredObject};
use etcd_backup_operations::aws::time;
use jiff::Timestamp;

use super::explanation::SelectionExplanation;
use super::flags::objects_command;
use super::{fields_screen, undo_commands};
use crate::command_line::CommandLine;
use crate::filter::SELECTION_FIELDS;
use crate::incidents::{describe_object, select_by_kind, undelete_command_at};
use crate::kubernetes::ClusterClient;
use crate::screen::{HeadlineTone, Screen, count, describe_revision, time_with_age};
use crate::workflows::undelete::PlannedRange;

/// The maximum number of reasons, and of objects per reason, listed without `--verbose`.
const MAX_LISTED: usize = 10;
/// The maximum number of objects named in a headline.
const MAX_IN_HEADLINE: usize = 3;
/// The patch that keeps a `PersistentVolume` after its claim is deleted.
const RETAIN_PATCH: &str = r#"{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}"#;

/// The context shared by all screens of one `undelete` run.
pub(super) struct UndeleteRenderer<'a> {
    pub(super) cluster: &'a ClusterClient,
    /// The source recovery point, or `None` if the source is a file.
    pub(super) point: Option<Timestamp>,
    /// The point in the history, or `None` if a recovery point or file is read at its latest
    /// revision.
    pub(super) moment: Option<Moment>,
    /// The reverted time range, or `None` if all objects come from one point in time.
    pub(super) period: Option<PlannedRange>,
    pub(super) is_before_restore: bool,
    pub(super) explanation: &'a SelectionExplanation,
    /// The command that repeats this run, without `--yes` and `--dry-run`.
    pub(super) current: &'a CommandLine,
    pub(super) verbose: bool,
}

impl UndeleteRenderer<'_> {
    /// Renders the plan for the user to confirm.
    pub(super) fn render_proposal(&self, plan: &UndeletePlan, report: &UndeleteReport) -> Screen {
        let mut screen = self.render_summary(plan, report);
        self.render_problems(&mut screen, report, "Cannot restore");
        screen
    }

    /// Renders the planned writes, of which there must be at least one. With `--yes`, this is shown
    /// instead of the full plan.
    pub(super) fn render_summary(&self, plan: &UndeletePlan, report: &UndeleteReport) -> Screen {
        let mut actions = Vec::new();
        if !report.created.is_empty() {
            actions.push(format!("creates {}", count(report.created.len(), "object")));
        }
        if !report.replaced.is_empty() {
            actions.push(format!(
                "replaces {}",
                count(report.replaced.len(), "object")
            ));
        }
        let actions = actions.join(" and ");
        let context = &self.cluster.context;
        let headline = text!["This {actions} in {context}, from ", self.describe_source()];
        let mut screen = Screen::new(HeadlineTone::Attention, headline);
        self.explanation.render(&mut screen);
        render_kind_table(&mut screen, report);
        if self.verbose {
            render_object_table(&mut screen, report);
        }
        fields_screen::render(&mut screen, plan, self.verbose);
        let rows = plan.sensitive_objects().into_iter().map(|object| {
            [
                object.kind.kind.clone(),
                object.namespace.clone().unwrap_or_default(),
                object.name.clone(),
            ]
        });
        screen.table(
            Some("These objects grant access or privileges:".to_owned()),
            ["KIND", "NAMESPACE", "NAME"],
            rows,
        );
        screen
    }

    pub(super) fn render_dry_run(&self, plan: &UndeletePlan, report: &UndeleteReport) -> Screen {
        let mut screen = self.render_proposal(plan, report);
        screen.command("Nothing was changed. To apply", self.current.clone());
        screen
    }

    /// Renders only the reason for the selected point in time, to accompany machine-readable
    /// output.
    pub(super) fn render_explanation(&self) -> Screen {
        let mut screen = Screen::default();
        if self.moment.is_some() {
            screen.paragraph(text!["The objects are from ", self.describe_source()]);
        }
        self.explanation.render(&mut screen);
        screen
    }

    /// Renders the outcome for the objects and suggests follow-up commands.
    pub(super) fn render_result(&self, report: &UndeleteReport) -> Screen {
        let mut screen = self.result_headline(report);
        undo_commands::render(&mut screen, &report.overwritten, self.current);
        self.render_problems(&mut screen, report, "Failed");
        self.suggest_resume(&mut screen, report);
        self.suggest_replacing_recreated(&mut screen, report);
        screen
    }

    /// Renders the result of a plan that writes nothing, for which no summary was shown.
    pub(super) fn render_no_writes(&self, report: &UndeleteReport) -> Screen {
        let mut screen = if report.has_unreverted_changes && report.failed.is_empty() {
            let context = &self.cluster.context;
            Screen::new(
                HeadlineTone::Attention,
                text![
                    "Nothing was changed, but {context} still differs from ",
                    self.describe_source()
                ],
            )
        } else {
            self.result_headline(report)
        };
        if self.verbose {
            render_object_table(&mut screen, report);
        } else if report.failed.is_empty() {
            // With no writes, the skip reasons are the main result. `--verbose` prints them below
            // anyway.
            self.render_reasons(&mut screen, "Skipped", &report.left_out);
        }
        self.render_problems(&mut screen, report, "Failed");
        self.explanation.render(&mut screen);
        self.suggest_file_log(&mut screen);
        self.suggest_resume(&mut screen, report);
        let could_overwrite =
            !report.existing.is_empty() && !self.current.has_flag(flag::OVERWRITE);
        if report.can_replace_recreated {
            self.suggest_replacing_recreated(&mut screen, report);
        } else if report.failed.is_empty() && could_overwrite {
            screen.command(
                "To see which of the existing objects differ from their old versions",
                self.current
                    .clone()
                    .switch(flag::OVERWRITE)
                    .switch(field!(backup.dry_run)),
            );
        }
        screen
    }

    fn suggest_replacing_recreated(&self, screen: &mut Screen, report: &UndeleteReport) {
        if report.can_replace_recreated
            && report.failed.is_empty()
            && !self.current.has_flag(flag::OVERWRITE)
        {
            screen.command(
                "To replace the recreated objects with their old versions",
                self.current.clone().switch(flag::OVERWRITE),
            );
        }
    }

    fn suggest_resume(&self, screen: &mut Screen, report: &UndeleteReport) {
        // Suggest a rerun only if a failed object has no point in time of its own. Objects that
        // have their own point in time already get a separate suggested command.
        if report
            .failed
            .iter()
            .any(|failed| failed.point_in_time.is_none())
        {
            screen.command(
                "After fixing that, run this exact command to continue",
                self.current.clone(),
            );
        }
    }

    fn result_headline(&self, report: &UndeleteReport) -> Screen {
        let written = report.created.len() + report.replaced.len();
        let failed = report.failed.len();
        let context = &self.cluster.context;
        let objects = count(written + failed, "object");
        if failed > 0 {
            Screen::new(
                HeadlineTone::Bad,
                format!("Failed: {failed} of {objects} could not be restored"),
            )
        } else if !report.recreated.is_empty() {
            let differs = describe_recreated(&report.recreated);
            let headline = match written {
                0 => format!("Nothing was changed, but {differs}"),
                _ => format!("Undeleted: {objects} in {context}, but {differs}"),
            };
            Screen::new(HeadlineTone::Attention, headline)
        } else if written > 0 {
            Screen::new(
                HeadlineTone::Good,
                format!("Undeleted: {objects} in {context}"),
            )
        } else {
            let source = self.describe_source();
            Screen::new(
                HeadlineTone::Good,
                text![
                    "Nothing to do: {context} already has everything that would be restored from ",
                    source
                ],
            )
        }
    }

    /// Reports that no object matches in the snapshot or, for a search, in any recovery point.
    pub(super) fn render_no_match(&self, report: &UndeleteReport, is_search: bool) -> Screen {
        let subject = if is_search {
            "no recovery point has".into()
        } else {
            text![self.describe_source(), " does not have"]
        };
        let mut screen = Screen::new(
            HeadlineTone::Bad,
            text!["Refused: ", subject, " such an object. Check the names"],
        );
        render_warnings(&mut screen, &report.warnings);
        self.explanation.render(&mut screen);
        self.suggest_file_log(&mut screen);
        screen.command("To list the available objects", self.list_all_command());
        screen
    }

    /// Suggests `objects log` for a `--db` file. If the file was created after the incident, its
    /// history may still show it.
    fn suggest_file_log(&self, screen: &mut Screen) {
        let reads_final_state = self.current.has_flag(flag::DB)
            && !self.current.has_flag(flag::EARLIER_DB)
            && self.moment.is_none();
        if reads_final_state {
            screen.command(
                "Only the snapshot's last state was read. To see what was deleted or changed before",
                objects_command("objects log", self.current),
            );
        }
    }

    /// Builds an `objects list` command for the same snapshot, without the object selection.
    fn list_all_command(&self) -> CommandLine {
        let mut line = objects_command("objects list", self.current);
        if let Some(period) = self.period {
            line = line.flag(field!(objects.revision), Some(period.revisions.first - 1));
        }
        for field in SELECTION_FIELDS {
            line = line.without(field);
        }
        if self.moment.is_none() {
            line = line.without(flag::EARLIER_DB);
        }
        line.without(field!(objects.exclude))
    }

    fn describe_source(&self) -> Text {
        if let Some(period) = self.period {
            return describe_time_range(period);
        }
        match (self.moment, self.point) {
            (Some(moment), _) => describe_revision(moment, time::now()),
            (None, Some(point)) => text!["recovery point ", time_with_age(point, time::now())],
            (None, None) => "the snapshot".into(),
        }
    }

    /// Renders the skipped and failed objects, and the warnings.
    fn render_problems(&self, screen: &mut Screen, report: &UndeleteReport, failure_title: &str) {
        self.render_volumes_at_risk(screen, &report.volumes_at_risk);
        if self.verbose {
            self.render_reasons(screen, "Skipped", &report.left_out);
        }
        self.render_reasons(screen, failure_title, &report.failed);
        for UnrestoredObject {
            object, kubectl, ..
        } in &report.failed
        {
            if !kubectl.is_empty() {
                let command = self.kubectl(kubectl.iter().map(String::as_str).collect());
                screen.paragraph(text![
                    "To scale down ",
                    describe_object(object),
                    ", and lose those claims: ",
                    command
                ]);
            }
        }
        render_warnings(screen, &report.warnings);
        self.suggest_other_versions(screen, report);
    }

    /// Warns about volumes that would be deleted with their claims. This must precede the failure
    /// messages, which mention finalizers.
    fn render_volumes_at_risk(&self, screen: &mut Screen, volumes: &[String]) {
        if volumes.is_empty() {
            return;
        }
        let mut arguments = vec!["patch", "persistentvolume"];
        arguments.extend(volumes.iter().map(String::as_str));
        arguments.extend(["-p", RETAIN_PATCH]);
        screen.paragraph(text![
            "The data on these volumes is at risk, because their reclaim policy is Delete: ",
            printable::list(volumes),
            ". Without their claims, the disks can be deleted at any moment. Before anything else, \
             set the policy to Retain: ",
            self.kubectl(arguments)
        ]);
    }

    /// Builds a kubectl command for the same cluster.
    fn kubectl(&self, arguments: Vec<&str>) -> Shell {
        let mut all = vec!["--context", &self.cluster.context];
        if let Some(file) = self.current.value(flag::KUBECONFIG) {
            all.extend(["--kubeconfig", file]);
        }
        all.extend(arguments);
        Shell::new(Tool::Kubectl, all)
    }

    /// Suggests commands for the object versions that this run does not write.
    fn suggest_other_versions(&self, screen: &mut Screen, report: &UndeleteReport) {
        let mut suggestions: Vec<(&str, Named, Moment)> = Vec::new();
        for skipped in &report.left_out {
            suggestions.extend(
                skipped
                    .point_in_time
                    .map(|moment| ("deleted", skipped.object.clone(), moment)),
            );
        }
        for failed in &report.failed {
            suggestions.extend(
                failed
                    .point_in_time
                    .map(|moment| ("complete old", failed.object.clone(), moment)),
            );
        }
        let limit = if self.verbose { usize::MAX } else { MAX_LISTED };
        for (label, object, moment) in suggestions.iter().take(limit) {
            let line = undelete_command_at(self.current, *moment, self.is_before_restore);
            screen.command(
                format!("To get the {label} version of {}", describe_object(object)),
                select_by_kind(&[object], &line).switch(flag::OVERWRITE),
            );
        }
        if suggestions.len() > limit {
            screen.paragraph("--verbose shows the commands for the other objects");
        }
    }

    /// Renders one line per reason, listing the affected objects.
    fn render_reasons(&self, screen: &mut Screen, title: &str, objects: &[UnrestoredObject]) {
        let groups = group_by_reason(objects);
        let limit = if self.verbose { usize::MAX } else { MAX_LISTED };
        for ReasonGroup { reason, objects } in groups.iter().take(limit) {
            let names = printable::join_truncated(objects, limit, ", ");
            screen.paragraph(format!("{title}: {names}: {reason}"));
        }
        if groups.len() > limit {
            let more = groups.len() - limit;
            screen.paragraph(format!(
                "There are {more} more reasons, which --verbose shows"
            ));
        }
    }
}

/// Says that these objects differ, naming Secrets first, because those cannot be generated again.
fn describe_recreated(objects: &[Named]) -> String {
    let mut objects: Vec<&Named> = objects.iter().collect();
    objects.sort_by_key(|object| object.kind != "Secret");
    let names: Vec<String> = objects.into_iter().map(describe_object).collect();
    if let [only] = &names[..] {
        return format!("{only} differs from its deleted version");
    }
    let names = printable::join_truncated(&names, MAX_IN_HEADLINE, ", ");
    format!("{names} differ from their deleted versions")
}

/// Formats a time range as `before revisions 4711 to 4730, at 2026-11-23 14:40:02 UTC (2m ago)`.
fn describe_time_range(period: PlannedRange) -> Text {
    let first = period.revisions.first;
    let mut description = match period.revisions.last {
        Some(last) if last > first => text!["before revisions {first} to {last}"],
        _ => text!["before revision {first}"],
    };
    if let Some(since) = period.since {
        description.push(text![", at ", time_with_age(since, time::now())]);
    }
    description
}

/// A skip or failure reason and the objects that it applies to.
struct ReasonGroup<'r> {
    reason: &'r str,
    objects: Vec<String>,
}

/// Groups objects by reason, in order of first appearance.
fn group_by_reason(objects: &[UnrestoredObject]) -> Vec<ReasonGroup<'_>> {
    let mut groups = Vec::new();
    let mut indexes = BTreeMap::new();
    for UnrestoredObject {
        object,
        why: reason,
        ..
    } in objects
    {
        let index = *indexes.entry(reason).or_insert(groups.len());
        if index == groups.len() {
            groups.push(ReasonGroup {
                reason,
                objects: Vec::new(),
            });
        }
        groups[index].objects.push(describe_object(object));
    }
    groups
}

fn render_warnings(screen: &mut Screen, warnings: &[String]) {
    for warning in warnings {
        screen.paragraph(format!("Warning: {warning}"));
    }
}

/// Renders a table of the created, replaced and existing objects. Skipped and failed objects are
/// listed with their reasons instead.
fn render_object_table(screen: &mut Screen, report: &UndeleteReport) {
    let parts = [
        ("create", &report.created),
        ("replace", &report.replaced),
        ("keep", &report.existing),
    ];
    let mut rows = Vec::new();
    for (action, objects) in parts {
        for object in objects {
            rows.push([
                action.to_owned(),
                object.kind.clone(),
                object.namespace.clone().unwrap_or_default(),
                object.name.clone(),
            ]);
        }
    }
    screen.table(None, ["ACTION", "KIND", "NAMESPACE", "NAME"], rows);
}

/// How many objects of a kind have each outcome.
#[derive(Default)]
struct OutcomeCounts {
    created: usize,
    replaced: usize,
    existing: usize,
    skipped: usize,
    failed: usize,
}

fn render_kind_table(screen: &mut Screen, report: &UndeleteReport) {
    let mut kinds = BTreeMap::<&str, OutcomeCounts>::new();
    for object in &report.created {
        kinds.entry(&object.kind).or_default().created += 1;
    }
    for object in &report.replaced {
        kinds.entry(&object.kind).or_default().replaced += 1;
    }
    for object in &report.existing {
        kinds.entry(&object.kind).or_default().existing += 1;
    }
    for UnrestoredObject { object, .. } in &report.left_out {
        kinds.entry(&object.kind).or_default().skipped += 1;
    }
    for UnrestoredObject { object, .. } in &report.failed {
        kinds.entry(&object.kind).or_default().failed += 1;
    }
    let rows = kinds.into_iter().map(|(kind, counts)| {
        [
            kind.to_owned(),
            blank_if_zero(counts.created),
            blank_if_zero(counts.replaced),
            blank_if_zero(counts.existing),
            blank_if_zero(counts.skipped),
            blank_if_zero(counts.failed),
        ]
    });
    screen.table(
        None,
        ["KIND", "CREATE", "REPLACE", "EXIST", "NOT NEEDED", "FAIL"],
        rows,
    );
}

fn blank_if_zero(count: usize) -> String {
    if count == 0 {
        String::new()
    } else {
        count.to_string()
    }
}
