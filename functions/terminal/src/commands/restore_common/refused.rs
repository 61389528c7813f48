//! Renders a refused plan. Without `--verbose` the output fits on one screen, so that the operator
//! sees both the headline and the next command.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::field;
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::restore::{NextAction, RestoreResult};
use etcd_backup_contract::warning::{Warning, merge_warnings};

use super::sections::{
    WITH_DETAILS, render_headline, render_members, render_refusals, render_steps,
};
use crate::command_line::CommandLine;
use crate::failure::suggest_next_step;
use crate::screen::{Screen, count};
use crate::session::CliSession;
use crate::suggest::offers_replacement;

/// The assumed terminal height, in lines.
const MAX_HEIGHT: usize = 30;

pub(super) fn render_refused_plan(result: &RestoreResult, session: &CliSession) -> Screen {
    let plan = RefusedPlan::new(result, session);
    let mut detail = plan.full_detail();
    loop {
        let screen = plan.render(detail);
        if plan.verbose || screen.height(&session.suggester()) <= MAX_HEIGHT {
            return screen;
        }
        match plan.reduce_detail(detail) {
            Some(shorter) => detail = shorter,
            None => return screen,
        }
    }
}

struct RefusedPlan<'a> {
    result: &'a RestoreResult,
    /// The distinct refusal kinds, excluding the refusal for attached volumes. If attached volumes
    /// are the only blocker, the plan's steps explain how to stop the nodes.
    reasons: Vec<RefusalKind>,
    warnings: Vec<Warning>,
    /// The command that created the plan.
    current: CommandLine,
    verbose: bool,
}

/// How much of the plan a screen shows.
#[derive(Clone, Copy)]
struct DetailLevel {
    has_table: bool,
    /// Whether to show the steps that stop the nodes, if they are required.
    has_steps: bool,
    warnings: usize,
    reasons: usize,
}

impl<'a> RefusedPlan<'a> {
    fn new(result: &'a RestoreResult, session: &CliSession) -> Self {
        let mut reasons = Vec::new();
        for refusal in &result.refusals {
            if refusal.kind != RefusalKind::VolumeAttached && !reasons.contains(&refusal.kind) {
                reasons.push(refusal.kind);
            }
        }
        // A suggestion explains the refusals that it resolves, whose own commands resolve only one
        // each. The refusal for an unfinished restore has the commands that end it. Advice to
        // restore other data resolves nothing for an operator who wants this one.
        if result.suggestion.is_some() && !result.suggests_other_data() {
            use RefusalKind::{RestoreInProgress, SnapshotArchived, SnapshotNotCompleted};
            reasons.retain(|kind| {
                kind.rules_out_point()
                    || matches!(
                        kind,
                        RestoreInProgress | SnapshotArchived | SnapshotNotCompleted
                    )
            });
        }
        let mut current = session.related.current.clone();
        current = current.flag(field!(restore.cluster), Some(&result.cluster));
        if result.also.is_empty() {
            current = current.flag(field!(restore.etcd_cluster), Some(&result.etcd_cluster));
        }
        Self {
            result,
            reasons,
            warnings: merge_warnings(&result.warnings),
            current,
            verbose: session.options.verbose,
        }
    }

    fn is_blocked_only_by_nodes(&self) -> bool {
        self.result
            .refusals
            .iter()
            .all(|refusal| refusal.kind == RefusalKind::VolumeAttached)
    }

    fn full_detail(&self) -> DetailLevel {
        DetailLevel {
            has_table: true,
            has_steps: true,
            warnings: self.warnings.len(),
            reasons: self.reasons.len(),
        }
    }

    /// Drops the least important remaining part of the output. The first refusal reason is always
    /// kept.
    fn reduce_detail(&self, mut detail: DetailLevel) -> Option<DetailLevel> {
        if detail.has_table {
            detail.has_table = false;
        } else if detail.has_steps && self.is_blocked_only_by_nodes() {
            // Drop the steps for stopping the nodes before dropping any warning. Otherwise the
            // operator might stop the control plane, and only then see a warning against the
            // restore.
            detail.has_steps = false;
        } else if detail.warnings > 0 {
            detail.warnings -= 1;
        } else if detail.reasons > 1 {
            detail.reasons -= 1;
        } else {
            return None;
        }
        Some(detail)
    }

    fn render(&self, detail: DetailLevel) -> Screen {
        let mut screen = render_headline(self.result);
        if detail.has_table {
            render_members(&mut screen, self.result);
        }
        screen.warn(&self.warnings[..detail.warnings]);
        if let Some(omitted) = self.omission_note(detail) {
            screen.paragraph(omitted);
        }
        render_refusals(&mut screen, &self.shown_refusals(detail), self.verbose);

        match self.result.next_action() {
            NextAction::Suggestion(advice) => {
                if self.verbose && self.is_blocked_only_by_nodes() {
                    render_steps(&mut screen, &self.result.next_steps, None, WITH_DETAILS);
                }
                self.add_suggestion(&mut screen, advice);
            }
            NextAction::Steps(next) if detail.has_steps => {
                render_steps(&mut screen, &self.result.next_steps, next, self.verbose);
            }
            NextAction::Steps(_) => {
                screen.command(
                    "To see the whole plan, with the steps that stop the control-plane nodes",
                    self.current.clone().switch(flag::VERBOSE),
                );
            }
            NextAction::Decide(_) | NextAction::FixVolumes => {
                if let Some(alternative) = self.result.next_steps.first() {
                    self.add_suggestion(&mut screen, &alternative.what);
                }
            }
        }
        if let Some(first) = self.result.refusals.first() {
            suggest_next_step(&mut screen, first.kind, &self.current);
        }
        screen
    }

    fn shown_refusals(&self, detail: DetailLevel) -> Vec<Refusal> {
        let kinds = &self.reasons[..detail.reasons];
        let mut shown = Refusal::merge(&self.result.refusals);
        if !self.verbose {
            shown.retain(|refusal| kinds.contains(&refusal.kind));
        }
        shown
    }

    /// Returns a note that counts the reasons and warnings that do not fit.
    fn omission_note(&self, detail: DetailLevel) -> Option<String> {
        let reasons = self.reasons.len() - detail.reasons;
        let warnings = self.warnings.len() - detail.warnings;
        let mut hidden = Vec::new();
        if reasons > 0 {
            hidden.push(count(reasons, "reason"));
        }
        if warnings > 0 {
            hidden.push(count(warnings, "warning"));
        }
        if hidden.is_empty() {
            return None;
        }
        Some(format!(
            "Not shown: {}. --verbose shows all",
            hidden.join(" and ")
        ))
    }

    /// Appends a suggestion. If it has no request, it is to repair the members instead of
    /// restoring, and the plan's steps explain how to do that manually.
    fn add_suggestion(&self, screen: &mut Screen, advice: &Text) {
        screen.paragraph(advice);
        if advice.requests().next().is_some() {
            return;
        }
        if self.verbose {
            let title = if offers_replacement(advice) {
                "To replace the member manually"
            } else {
                "Instead"
            };
            screen.steps(title, &self.result.next_steps, WITH_DETAILS);
            return;
        }
        screen.fallback_command(
            "To see what to do instead",
            CommandLine::status(Some(&self.result.cluster)).switch(flag::VERBOSE),
        );
    }
}
