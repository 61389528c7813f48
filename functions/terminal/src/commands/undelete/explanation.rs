//! Explains why `undelete` selected its point in time, and lists alternatives from the history.

use std::mem;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::{Log, Moment, What};
use etcd_backup_contract::text;
use etcd_backup_kubernetes::undelete::ObjectVersion;
use etcd_backup_operations::aws::time;
use jiff::Timestamp;

use super::flags::objects_command;
use crate::churn::{ChurnSummaryScope, render_churn};
use crate::command_line::CommandLine;
use crate::incidents::{LogBurst, find_bursts, undelete_command_at};
use crate::screen::{Screen, count, time_with_age};
use crate::workflows::undelete::{PointInTimeReason, UndeleteProposal};

/// The maximum number of other deletions or versions to suggest commands for.
const MAX_ALTERNATIVES: usize = 10;
/// The maximum number of change bursts to list.
const MAX_CHANGE_BURSTS: usize = 5;

/// The output section that explains the selected point in time.
#[expect(
    clippy::struct_excessive_bools,
    reason = "each bool independently controls one paragraph"
)]
pub(super) struct SelectionExplanation {
    reason: PointInTimeReason,
    as_of: Option<Timestamp>,
    /// The other events in the history. `covers_last_day` says whether they cover the last 24
    /// hours.
    log: Log,
    covers_last_day: bool,
    /// Whether the time range extends past the end of the history.
    is_open_ended: bool,
    has_matches: bool,
    /// The command as entered, without the selected point in time.
    current: CommandLine,
    /// Whether the command creates a recovery point, or would without `--dry-run`.
    creates_point: bool,
    is_verbose: bool,
}

impl SelectionExplanation {
    pub(super) fn new(
        proposal: &mut UndeleteProposal,
        current: &CommandLine,
        creates_point: bool,
        is_verbose: bool,
    ) -> Self {
        Self {
            reason: proposal.reason.clone(),
            as_of: proposal.as_of(),
            log: mem::take(&mut proposal.log),
            covers_last_day: proposal.covers_last_day,
            is_open_ended: proposal
                .period
                .is_some_and(|period| period.revisions.last.is_none()),
            has_matches: proposal.plan.write_count() > 0 || proposal.plan.has_missing_objects(),
            current: current.clone(),
            creates_point,
            is_verbose,
        }
    }

    pub(super) fn render(&self, screen: &mut Screen) {
        let scope = if self.has_matches {
            ChurnSummaryScope::HeuristicOnly
        } else {
            ChurnSummaryScope::All
        };
        // Unlike `objects log`, `undelete` lists individual churn entries only with `--verbose`.
        render_churn(
            screen,
            &self.log,
            scope,
            if self.is_verbose { usize::MAX } else { 0 },
        );
        match &self.reason {
            PointInTimeReason::Explicit | PointInTimeReason::OldPoint => {}
            PointInTimeReason::ExplicitRange => self.render_time_range(screen),
            PointInTimeReason::NoDeletion => self.render_no_deletion(screen),
            PointInTimeReason::EndOfHistory => {
                self.render_other_deletions(screen, None);
                self.render_stale_history_note(screen);
            }
            PointInTimeReason::BeforeGap => screen.paragraph(
                "The deletion falls in a gap in the history, so the objects come from the last \
                 recovery point before the gap. Any changes between that point and the deletion \
                 are missing",
            ),
            PointInTimeReason::Incident { .. } => {
                let mut message = text!["That is the newest incident with a deletion"];
                if let Some(until) = self.log.until {
                    message.push(text![
                        ". The history ends at ",
                        time_with_age(until, time::now())
                    ]);
                }
                self.render_other_deletions(screen, Some(message));
            }
            PointInTimeReason::BeforeChange { changed, older } => {
                screen.paragraph(text![
                    "This reverts the object's last change",
                    time_suffix(*changed)
                ]);
                if !older.is_empty() {
                    screen.paragraph("If an earlier change did the damage, use an older version");
                    self.suggest_versions(screen, older);
                }
            }
            PointInTimeReason::NoChange { others } => self.render_versions(screen, others),
        }
    }

    fn render_time_range(&self, screen: &mut Screen) {
        if self.current.has_flag(flag::OVERWRITE) {
            self.render_history_end(
                screen,
                "Later changes are reverted too, including fixes but not expected churn. A field \
                 that first changed after that time is reset to the value it had then",
            );
            return;
        }
        self.render_history_end(
            screen,
            "Objects deleted later are restored too, as they were at that time",
        );
        if find_bursts(&self.log)
            .iter()
            .any(|burst| burst.kind == What::Changed)
        {
            screen.command(
                "Objects that were only changed stay as they are. To revert the changes too",
                self.current.clone().switch(flag::OVERWRITE),
            );
        }
    }

    /// Reports where the history ends, if the time range extends past it.
    fn render_history_end(&self, screen: &mut Screen, consequence: &str) {
        let (true, Some(until)) = (self.is_open_ended, self.log.until) else {
            return;
        };
        let message = text![
            "The history ends at ",
            time_with_age(until, time::now()),
            ". {consequence}"
        ];
        if self.can_create_point() {
            self.suggest_fresh(
                screen,
                text![
                    message,
                    ". To avoid losing changes, create a recovery point first"
                ],
            );
        } else {
            screen.paragraph(message);
        }
    }

    /// Reports that no deletion matches. If there is nothing to restore, the incident may be a
    /// change, so recent changes are listed for the user to choose from.
    fn render_no_deletion(&self, screen: &mut Screen) {
        let mut changes = find_bursts(&self.log);
        changes.retain(|burst| burst.kind == What::Changed && !self.has_matches);
        if !changes.is_empty() {
            screen.paragraph("The history has no matching deletion. These are its newest changes");
            self.render_bursts(screen, &changes, MAX_CHANGE_BURSTS);
        } else if self.can_create_point() {
            self.suggest_fresh(
                screen,
                "The history has no matching deletion. If the object was created after the newest \
                 recovery point, only a new recovery point can show it. To create one",
            );
        } else {
            screen.paragraph("The history has no matching deletion");
        }
    }

    /// Lists the history's other deletions, after the optional introduction in `message`.
    fn render_other_deletions(&self, screen: &mut Screen, message: Option<Text>) {
        let mut others = find_bursts(&self.log);
        others.retain(|burst| burst.kind == What::Deleted);
        let mut sentences = Vec::from_iter(message);
        if !others.is_empty() {
            let others = count(others.len(), "other deletion");
            sentences.push(format!("The history also has {others}").into());
        }
        if !sentences.is_empty() {
            screen.paragraph(Text::join(sentences, ". "));
        }
        self.render_bursts(screen, &others, MAX_ALTERNATIVES);
    }

    fn render_bursts(&self, screen: &mut Screen, bursts: &[LogBurst<'_>], limit: usize) {
        for burst in bursts.iter().take(limit) {
            burst.render(screen, &self.current);
        }
        if !self.covers_last_day || bursts.len() > limit {
            let log = objects_command("objects log", &self.current);
            screen.command("To see the last 24 hours", log);
        }
    }

    fn render_stale_history_note(&self, screen: &mut Screen) {
        let missing = match self.as_of {
            Some(as_of) => {
                let minutes = time::now().duration_since(as_of).as_mins().max(0) + 1;
                let minutes = count(usize::try_from(minutes).unwrap_or(usize::MAX), "minute");
                format!("up to {minutes} of changes")
            }
            None => "later changes".to_owned(),
        };
        let message = format!(
            "The history ends before the deletion or change, so the objects may be missing {missing}"
        );
        if self.can_create_point() {
            self.suggest_fresh(
                screen,
                format!("{message}. To avoid losing changes, create a recovery point first"),
            );
        } else {
            screen.paragraph(message);
        }
    }

    fn render_versions(&self, screen: &mut Screen, others: &[ObjectVersion]) {
        if others.is_empty() {
            screen.paragraph("The history has no change to this object that can be reverted");
            return;
        }
        screen.paragraph(
            "The object's last change only restored an earlier version, so nothing is reverted. \
             These are the object's other versions",
        );
        self.suggest_versions(screen, others);
    }

    fn suggest_versions(&self, screen: &mut Screen, versions: &[ObjectVersion]) {
        for version in versions.iter().take(MAX_ALTERNATIVES) {
            let purpose = match version.written_at {
                Some(since) => text![
                    "To get the version from ",
                    time_with_age(since, time::now())
                ],
                None => "To get the oldest version in the history".into(),
            };
            let moment = Moment {
                revision: version.revision,
                as_of: None,
            };
            screen.command(purpose, undelete_command_at(&self.current, moment, false));
        }
    }

    /// Whether `--fresh` could help: the command creates no point without it, and reads no file.
    fn can_create_point(&self) -> bool {
        !self.current.has_flag(flag::DB) && !self.creates_point
    }

    fn suggest_fresh(&self, screen: &mut Screen, purpose: impl Into<Text>) {
        screen.command(purpose, self.current.clone().switch(flag::FRESH));
    }
}

/// Formats a time as `, at 2026-11-23 14:40:02 UTC (2m ago)`, or returns empty text.
fn time_suffix(time: Option<Timestamp>) -> Text {
    match time {
        Some(time) => text![", at ", time_with_age(time, time::now())],
        None => Text::default(),
    }
}
