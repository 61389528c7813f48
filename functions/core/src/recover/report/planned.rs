//! The result that the operator confirms.

use super::answer::of_record;
use super::undo_limits;
use crate::contract::recover::{Answer, Outcome, Way};
use crate::contract::warning::Warning;
use crate::model::recovery::record::Record;
use crate::recover::observed::Observed;

/// What a run still has to do to the control-plane nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NodeEffect {
    /// Nothing: they have been started, or it is the undo of a recovery that never came to them.
    None,
    /// It is an undo before the cut. The groups get their sizes back, and no node is stopped.
    SizesGivenBack,
    /// All of them are stopped, and new ones start.
    Replaced,
}

/// What would happen. `record` is as it will be when the run has begun.
pub(crate) fn answer(
    observed: &Observed,
    record: &Record,
    effect: NodeEffect,
    warnings: Vec<Warning>,
) -> Answer {
    let mut answer = of_record(Outcome::Planned, observed, record);
    answer.warnings = warnings;

    let has_begun = observed
        .records()
        .iter()
        .any(|stored| stored.id == record.id && stored.way() == record.way());
    if !has_begun {
        answer
            .warnings
            .extend(undo_limits::before_beginning(observed, record));
        answer.began = None;
        // A new recovery gets another id with each proposal. An undo has that of its recovery.
        if record.way() == Way::Forward {
            answer.id = None;
        }
    }

    match effect {
        NodeEffect::None => answer.groups.clear(),
        NodeEffect::SizesGivenBack => {}
        NodeEffect::Replaced => answer.stops_nodes = !answer.groups.is_empty(),
    }
    answer
}
