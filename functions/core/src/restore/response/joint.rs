//! Combines the results and refusals of an event's parts into one response.

use etcd_backup_contract::advice::{Fields, Part, Remedy, Steps};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::restore::{Event, Mode, Outcome, RestoreResult};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{printable, text};
use serde::Deserialize as _;

use super::next_steps::{steps_after_apply, steps_for_plan};
use super::report::{UndoOutcome, report_applied, report_undo};
use crate::model::ec2::volume::Volume;
use crate::restore::advice::joint_plan::{JointAdvice, for_parts};
use crate::restore::apply::progress::ApplyProgress;
use crate::restore::plan::restore_plan::RestorePlan;
use crate::restore::request::joint::EventPart;
use crate::restore::request::validated::{RestoreRequest, UndoRequest};
use crate::restore::undo::steps::{describe_left_out, steps_after_undo};
use crate::restore::undo::undo_plan::UndoPlan;

/// Returns every part's value, unless a part is refused. The refusal then has the event for the
/// others.
pub fn accept_all<R, T>(
    parts: &[EventPart<R>],
    outcomes: Vec<Result<T, Refusal>>,
) -> Result<Vec<T>, Refusal> {
    let (mut accepted, mut events) = (Vec::new(), Vec::new());
    let mut refusals: Vec<(Refusal, Vec<_>)> = Vec::new();
    for (part, outcome) in parts.iter().zip(outcomes) {
        match outcome {
            Ok(value) => {
                accepted.push(value);
                events.push(part.event.clone());
            }
            Err(refusal) if parts.len() == 1 => return Err(refusal),
            Err(refusal) => {
                let refusal = with_whole_event(&refusal, part, parts);
                let name = printable::value(part.event.part_name());
                match refusals.iter_mut().find(|(known, _)| *known == refusal) {
                    Some((_, names)) => names.push(name),
                    None => refusals.push((refusal, vec![name])),
                }
            }
        }
    }
    // Nobody should stop the nodes for an event that another part rules out.
    if refusals
        .iter()
        .any(|(it, _)| it.kind == RefusalKind::PlanChanged)
    {
        refusals.retain(|(it, _)| it.kind != RefusalKind::VolumeAttached);
    }
    let messages = refusals
        .into_iter()
        .map(|(refusal, names)| Refusal::new(refusal.kind, for_parts(names, &refusal.message)));
    let Some(refusal) = Refusal::combine(&messages.collect::<Vec<_>>()) else {
        return Ok(accepted);
    };
    // The second stages belong together, so they wait or start over together.
    let is_second_stage = parts.iter().any(|part| part.event.stage > Some(1));
    let is_shared = matches!(
        refusal.kind,
        RefusalKind::QuorumNotUp | RefusalKind::PlanChanged | RefusalKind::FirstStageWiped
    );
    if is_second_stage && is_shared {
        return Err(refusal);
    }
    let names = etcd_clusters(events.iter().map(Event::part_name));
    let others = Event::join(events).map(|event| Event {
        mode: event.mode.or(Some(Mode::Plan)),
        ..event
    });
    Err(refusal
        .and(others.map(|event| text!["To continue with only {names}, ", Remedy::send(event)])))
}

/// Replaces the advice to correct a name with the corrected event, which keeps the other parts.
fn with_whole_event<R>(refusal: &Refusal, own: &EventPart<R>, all: &[EventPart<R>]) -> Refusal {
    let correct = |fields: &Fields| {
        let names = Event::deserialize(&fields.0).ok()?;
        let own_name = names.etcd_cluster?;
        Event::join(all.iter().map(|part| {
            let mut event = part.event.clone();
            event.cluster = names.cluster.clone().or(event.cluster);
            if part.event == own.event {
                event.etcd_cluster = Some(own_name.clone());
            }
            event.mode = event.mode.or(Some(Mode::Plan));
            event
        }))
    };
    let message = refusal.message.map_parts(|part| {
        if let Part::Do(Remedy::Again(fields)) = part
            && let Some(event) = correct(fields)
        {
            return Remedy::send(event).into();
        }
        part.clone()
    });
    Refusal::new(refusal.kind, message)
}

/// Why one part of an undo has no plan.
#[derive(Debug)]
pub struct RefusedUndo {
    refusals: Vec<Refusal>,
    /// Whether an earlier attempt has undone the part, or it has left no trace.
    is_done: bool,
}

impl RefusedUndo {
    /// `volumes` is the listing for which `request` was refused.
    #[must_use]
    pub fn new(refusals: Vec<Refusal>, request: &UndoRequest, volumes: &[Volume]) -> Self {
        let is_restored = |volume: &&Volume| request.volumes.values().any(|id| *id == volume.id);
        let mut restored = volumes.iter().filter(is_restored);
        let is_superseded = restored.any(|volume| volume.replacement().is_some());
        let has_nothing_to_undo = refusals
            .iter()
            .all(|it| it.kind == RefusalKind::NothingToUndo);
        // EC2 deletes a new volume whose key it cannot use.
        let is_trace = |volume: &Volume| {
            let is_old = request
                .old_volumes
                .iter()
                .any(|old| old.contains(&volume.id));
            let is_replaced = volume
                .replacement()
                .is_some_and(|new| request.includes_volume(new));
            is_restored(&volume) || is_replaced || (is_old && volume.is_retired())
        };
        let has_vanished = !volumes.iter().any(is_trace);
        Self {
            refusals,
            is_done: has_vanished || (has_nothing_to_undo && !is_superseded),
        }
    }
}

/// Returns the plans of the parts that still have something to undo. Skipping the others lets the
/// same event finish an interrupted undo.
pub fn accept_undos<T>(
    parts: &[EventPart<UndoRequest>],
    outcomes: Vec<Result<T, RefusedUndo>>,
) -> Result<(Vec<T>, Vec<Warning>), Refusal> {
    let has_work = outcomes.iter().any(Result::is_ok);
    let (mut remaining, mut combined, mut warnings) = (Vec::new(), Vec::new(), Vec::new());
    for (part, outcome) in parts.iter().zip(outcomes) {
        match outcome {
            Err(refused) if has_work && refused.is_done => {
                let id = &part.request.etcd_cluster;
                let messages = refused.refusals.into_iter().map(|refusal| refusal.message);
                warnings.extend(messages.map(|message| id.warning(WarningType::NotFound, message)));
            }
            outcome => {
                remaining.push(part.clone());
                combined.push(outcome.map_err(|refused| combine_undo_refusals(&refused.refusals)));
            }
        }
    }
    let plans = accept_all(&remaining, combined).map_err(|refusal| {
        // The run that finished the undo may have lost its response.
        let status = parts
            .first()
            .filter(|_| refusal.kind == RefusalKind::NothingToUndo)
            .map(|part| {
                let list = Event {
                    etcd_cluster: None,
                    ..part.request.etcd_cluster.event(Mode::List)
                };
                text!["For any steps that remain, ", Remedy::send(list)]
            });
        refusal.and(status)
    })?;
    Ok((plans, warnings))
}

fn combine_undo_refusals(refusals: &[Refusal]) -> Refusal {
    Refusal::combine(refusals)
        .unwrap_or_else(|| Refusal::new(RefusalKind::NothingToUndo, "there is nothing to undo"))
}

/// Combines the results of these plans, of which there is at least one.
#[must_use]
pub fn join_plans(plans: &[&RestorePlan], mut results: Vec<RestoreResult>) -> RestoreResult {
    if plans.len() == 1 {
        return results.remove(0);
    }
    let advice = JointAdvice(
        plans
            .iter()
            .map(|plan| (&plan.etcd_cluster, &plan.advice))
            .collect(),
    );
    // Leaving out a part that must move too would separate the node's volumes as well.
    let splits_node = plans.iter().any(|it| it.advice.zone_correction.is_some());
    let mut others =
        advice.plan_only(|index| plans[index].can_apply_once_detached() && !splits_node);
    for (index, result) in results.iter_mut().enumerate() {
        for refusal in &mut result.refusals {
            refusal.message = advice.for_part(index, &refusal.message);
            if refusal.kind != RefusalKind::VolumeAttached {
                *refusal = refusal.clone().and(others.take());
            }
        }
    }
    let applies: Option<Vec<Event>> = results.iter().map(|it| it.apply.clone()).collect();
    RestoreResult {
        apply: applies.and_then(Event::join),
        suggestion: advice.suggestion(),
        discouraged: plans.iter().any(|plan| plan.advice.is_discouraged),
        next_steps: steps_for_plan(plans),
        ..join_results(results)
    }
}

/// Reports each part of a finished apply. Each sends its own notification, so each gets the steps of
/// all.
#[must_use]
pub fn report_applied_parts(parts: &[(&RestorePlan, &ApplyProgress)]) -> Vec<RestoreResult> {
    let results = parts
        .iter()
        .map(|(plan, progress)| report_applied(plan, progress));
    let mut results: Vec<_> = results.collect();
    let has_next_stage = results.iter().any(|result| result.then.is_some());
    let created: Vec<_> = parts
        .iter()
        .map(|(plan, progress)| (*plan, &progress.created))
        .collect();
    for result in &mut results {
        result.next_steps = steps_after_apply(&created, has_next_stage);
    }
    results
}

/// Combines the results of these applies, of which there is at least one.
#[must_use]
pub fn join_applies(
    events: &[EventPart<RestoreRequest>],
    results: Vec<RestoreResult>,
) -> RestoreResult {
    // A finished part repeats its apply, which changes nothing. That keeps it in the next response's
    // undo and steps.
    let next_stages = events.iter().zip(&results);
    let next_stages =
        next_stages.map(|(part, result)| result.then.as_ref().unwrap_or(&part.event).clone());
    let has_next_stage = results.iter().any(|result| result.then.is_some());
    let then = Event::join(next_stages).filter(|_| has_next_stage);
    // What comes next depends on the part with the most stages.
    let last_to_finish = results.iter().rev().max_by_key(|result| result.of_stages);
    let suggestion = last_to_finish.and_then(|result| result.suggestion.clone());
    let next_steps = results[0].next_steps.clone();
    let joint = join_results(results);
    if joint.outcome == Outcome::Interrupted {
        return joint;
    }
    RestoreResult {
        next_steps,
        then,
        suggestion,
        ..joint
    }
}

/// Reports each part of an undo. If all are finished, each gets the steps of all.
#[must_use]
pub fn report_undo_parts(parts: &[(&UndoPlan, &ApplyProgress, UndoOutcome)]) -> Vec<RestoreResult> {
    let plans: Vec<&UndoPlan> = parts.iter().map(|(plan, ..)| *plan).collect();
    let is_finished = parts
        .iter()
        .all(|(.., outcome)| *outcome == UndoOutcome::Finished);
    let mut results = Vec::new();
    for (plan, progress, outcome) in parts {
        let mut result = report_undo(plan, progress, *outcome);
        if is_finished {
            result.next_steps = steps_after_undo(&plans);
            // An operator who follows the suggestion may never read the steps.
            if let Some(left_out) = describe_left_out(&plans)
                && let Some(suggestion) = &mut result.suggestion
            {
                *suggestion = text![left_out, ": see the first step. ", &*suggestion];
            }
        }
        results.push(result);
    }
    results
}

/// Combines the results of these undos, of which there is at least one.
#[must_use]
pub fn join_undos(results: Vec<RestoreResult>) -> RestoreResult {
    let suggestion = results.iter().find_map(|result| result.suggestion.clone());
    let next_steps = results[0].next_steps.clone();
    let joint = join_results(results);
    if joint.outcome == Outcome::Interrupted {
        return joint;
    }
    RestoreResult {
        next_steps,
        suggestion,
        ..joint
    }
}

/// Puts the later results under the first one's `also`, and moves their outcomes, refusals, warnings
/// and undo events up. Drops all advice on what to do next, which holds for one part only.
fn join_results(mut results: Vec<RestoreResult>) -> RestoreResult {
    let undo = Event::join(results.iter_mut().filter_map(|result| result.undo.take()));
    for result in &mut results {
        (result.apply, result.then, result.suggestion) = (None, None, None);
        result.next_steps = Steps::default();
        result.discouraged = false;
    }
    let mut joint = results.remove(0);
    for part in &mut results {
        if part.outcome == Outcome::Interrupted {
            joint.outcome = Outcome::Interrupted;
        }
        joint.refusals.append(&mut part.refusals);
        part.warnings
            .retain(|warning| !joint.warnings.contains(warning));
        joint.warnings.append(&mut part.warnings);
    }
    RestoreResult {
        undo,
        also: results,
        ..joint
    }
}
