//! Renders the output of `objects log`.

use std::cmp::Reverse;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::{Change, Gap, Log, Moment, What};
use etcd_backup_contract::{field, text};
use etcd_backup_operations::aws::time;
use jiff::Timestamp;

use crate::churn::{ChurnSummaryScope, render_churn};
use crate::command_line::{CommandLine, InvokePolicy};
use crate::incidents::{
    LogBurst, RevisionRange, describe_object, find_bursts, has_selection, render_change_table,
    select_by_kind, undelete_command, undelete_command_at,
};
use crate::screen::{HeadlineTone, Screen, count, time_with_age};
use crate::session::CliSession;
use crate::times::local_time_note;

/// The maximum number of output lines without `--verbose`.
const MAX_HEIGHT: usize = 40;
/// The factor that converts the limit on bursts into a limit on table rows. A row takes at most a
/// third as many lines as a burst.
const ROWS_PER_ENTRY: usize = 3;

struct LogScreen<'a> {
    log: &'a Log,
    current: &'a CommandLine,
    /// The log's bursts, ordered by their start, latest first.
    bursts: Vec<LogBurst<'a>>,
    is_verbose: bool,
    /// Whether this run has just created a recovery point.
    is_fresh: bool,
}

/// Renders as much of the log as fits in `MAX_HEIGHT` lines, or all of it with `--verbose`.
pub(super) fn render(log: &Log, session: &CliSession, is_fresh: bool) -> Screen {
    let view = LogScreen {
        log,
        current: &session.related.current,
        bursts: find_bursts(log),
        is_verbose: session.options.verbose,
        is_fresh,
    };
    if view.is_verbose {
        return view.render_with_limit(usize::MAX);
    }
    (2..MAX_HEIGHT / 2)
        .rev()
        .map(|limit| view.render_with_limit(limit))
        .find(|screen| screen.height(&session.suggester()) <= MAX_HEIGHT)
        .unwrap_or_else(|| view.render_with_limit(1))
}

impl LogScreen<'_> {
    /// Renders at most `limit` bursts and `limit` gaps.
    fn render_with_limit(&self, limit: usize) -> Screen {
        let mut screen = self.headline();
        if let Some(conversion) = self.log.until.and_then(local_time_note) {
            screen.paragraph(conversion);
        }
        screen.warn(&self.log.warnings);
        for gap in self.log.gaps.iter().take(limit) {
            render_gap(&mut screen, gap);
        }
        let max_rows = limit.saturating_mul(ROWS_PER_ENTRY);
        if self.current.has_flag(field!(objects.name)) {
            self.render_object_changes(&mut screen, max_rows);
        } else {
            let has_incident = self.bursts.iter().any(LogBurst::is_incident);
            let scope = if has_incident {
                ChurnSummaryScope::HeuristicOnly
            } else {
                ChurnSummaryScope::All
            };
            render_churn(&mut screen, self.log, scope, max_rows);
            let incidents = self.bursts.iter().filter(|burst| burst.is_incident());
            if incidents.count() > 1
                && self.log.until.is_some()
                && has_selection(self.current)
                && !self.current.has_flag(field!(objects.since))
            {
                screen.paragraph(
                    "Some of this may be intentional. If you know the last good time, pass it \
                     with --since, and the last command shown will revert everything since then",
                );
            }
            self.render_bursts(&mut screen, limit);
        }
        let reaches_end = !self.current.has_flag(field!(objects.until));
        if reaches_end && !self.current.has_flag(flag::DB) && !self.is_fresh {
            let fresh = CommandLine {
                invoke: InvokePolicy::Never,
                ..self.current.clone().switch(flag::FRESH)
            };
            screen.fallback_command(
                "To create a recovery point and bring the history up to date",
                fresh,
            );
        }
        if !self.bursts.is_empty() && !self.is_verbose {
            let verbose = self.current.clone().switch(flag::VERBOSE);
            screen.fallback_command("To see each object", verbose);
        }
        screen
    }

    fn headline(&self) -> Screen {
        let log = self.log;
        let or_none = |number, noun| match number {
            0 => format!("no {noun}"),
            _ => count(number, noun),
        };
        let is_listed_change = |change: &&Change| change.what == What::Changed && !change.routine;
        let changes = log.changes.iter().filter(is_listed_change).count();
        let found = if self.current.has_flag(field!(objects.name)) {
            or_none(log.changes.len(), "change")
        } else {
            let deletions = or_none(log.deletions.len(), "deletion");
            format!("{deletions} and {}", or_none(changes, "change"))
        };
        let mut message = Text::from(found[..1].to_uppercase() + &found[1..]);
        if log.changes.iter().any(|change| change.routine)
            && !self.current.has_flag(field!(objects.name))
        {
            message.push(" besides expected churn");
        }
        if let Some(until) = log.until {
            message.push(text![" up to ", time_with_age(until, time::now())]);
            let requested_until = self.current.value(field!(objects.until));
            if requested_until.and_then(|time| time.parse::<Timestamp>().ok()) != Some(until) {
                message.push(", where the history ends");
            }
        }
        if !log.gaps.is_empty() {
            message.push(format!(". It has {}", count(log.gaps.len(), "gap")));
        }
        let is_quiet = log.deletions.is_empty()
            && changes == 0
            && log.gaps.is_empty()
            && log.warnings.is_empty();
        let tone = if is_quiet {
            HeadlineTone::Good
        } else {
            HeadlineTone::Attention
        };
        Screen::new(tone, message)
    }

    /// Renders the latest bursts. The latest deletion and the latest change are always included, so
    /// that newer deployments or creations cannot hide them.
    fn render_bursts(&self, screen: &mut Screen, limit: usize) {
        // The user pages to hidden bursts with `--until`, so hide the ones that ended earliest.
        let mut by_end: Vec<&LogBurst<'_>> = self.bursts.iter().collect();
        by_end.sort_by_key(|burst| Reverse(burst.range.end_sort_key()));
        let newest = |kind| {
            by_end
                .iter()
                .position(|burst| burst.kind == kind && burst.is_incident())
        };
        let always_shown = [newest(What::Deleted), newest(What::Changed)];
        let (mut shown, mut hidden) = (Vec::new(), Vec::new());
        for (index, burst) in by_end.iter().enumerate() {
            if index < limit || always_shown.contains(&Some(index)) {
                shown.push(burst);
            } else {
                hidden.push(burst);
            }
        }
        shown.sort_by_key(|burst| Reverse(burst.range.start_sort_key()));
        for burst in shown {
            burst.render(screen, self.current);
            if self.is_verbose {
                burst.render_objects(screen);
            }
        }
        if let Some(newest_hidden) = hidden.first() {
            let deletions = hidden.iter().filter(|burst| burst.kind == What::Deleted);
            let message = format!(
                "Not shown: {}, including {}",
                count(hidden.len(), "older incident"),
                count(deletions.count(), "deletion")
            );
            self.suggest_older(screen, &message, newest_hidden.range.until);
        }
        self.suggest_revert_all(screen);
    }

    fn suggest_older(&self, screen: &mut Screen, message: &str, until: Option<Timestamp>) {
        let Some(until) = until else {
            screen.paragraph(format!("{message}. --verbose shows all"));
            return;
        };
        screen.command(
            format!("{message}. --verbose shows all. To see the next ones"),
            self.current
                .clone()
                .flag(field!(objects.until), Some(until)),
        );
    }

    /// Suggests reverting the whole time range, because a user who passes `--since` often knows
    /// that everything was still fine at that time.
    fn suggest_revert_all(&self, screen: &mut Screen) {
        let incidents = || self.bursts.iter().filter(|burst| burst.is_incident());
        let is_complete =
            self.log.gaps.is_empty() && incidents().all(|burst| !burst.range.is_before_restore);
        let is_scoped = self.current.has_flag(field!(objects.since)) && has_selection(self.current);
        let revisions = || incidents().map(|burst| &burst.range.revisions);
        if is_scoped
            && is_complete
            && incidents().count() > 1
            && let Some(first) = revisions().map(|revisions| *revisions.start()).min()
            && let Some(last) = revisions().map(|revisions| *revisions.end()).max()
        {
            let all = RevisionRange {
                revisions: first..=last,
                since: None,
                until: None,
                is_before_restore: false,
            };
            let mut line = undelete_command(self.current).with_fields(&all.flags());
            if incidents().any(|burst| burst.kind == What::Changed) {
                line = line.switch(flag::OVERWRITE);
            }
            screen.command("To revert the whole time range", line);
        }
    }

    fn render_object_changes(&self, screen: &mut Screen, limit: usize) {
        let changes = &self.log.changes;
        render_change_table(screen, changes.iter().take(limit));
        if let Some(newest_hidden) = changes.get(limit) {
            let message = format!(
                "Not shown: {}",
                count(changes.len() - limit, "older change")
            );
            self.suggest_older(screen, &message, newest_hidden.time);
        }
        // A creation loses no data, so there is nothing to restore.
        let losses = || changes.iter().filter(|change| change.what != What::Created);
        let Some(change) = losses()
            .find(|change| !change.routine)
            .or_else(|| losses().next())
        else {
            return;
        };
        let before = Moment {
            revision: change.revision_before,
            as_of: change.time,
        };
        let line = undelete_command_at(self.current, before, change.before_restore);
        let line = select_by_kind(&[&change.object], &line);
        let (object, revision) = (describe_object(&change.object), change.revision);
        if change.object.is_node() {
            let get = CommandLine {
                command: "objects get".to_owned(),
                ..line
            };
            let purpose = format!("To see {object} as it was before revision {revision}");
            screen.command(purpose, get);
        } else if change.what == What::Changed {
            let period = RevisionRange {
                revisions: revision..=revision,
                since: change.time,
                until: change.time,
                is_before_restore: change.before_restore,
            };
            screen.command(
                format!("To revert the change to {object} at revision {revision}"),
                undelete_command(&line)
                    .with_fields(&period.flags())
                    .switch(flag::OVERWRITE),
            );
        } else {
            screen.command(
                format!("To restore {object} as it was before revision {revision}"),
                line.switch(flag::OVERWRITE),
            );
        }
    }
}

fn render_gap(screen: &mut Screen, gap: &Gap) {
    screen.paragraph(format!("Gap: {gap}"));
}
