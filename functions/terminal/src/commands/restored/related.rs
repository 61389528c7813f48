//! The commands that a screen of a restore can suggest.

use std::path::Path;

use crate::line::Line;
use crate::suggest::Related;
use crate::{file_names, save};

/// The commands around a plan that is saved in this file. The result of its apply is saved too,
/// because the next stage and the undo need it.
pub(crate) fn after_plan(plan: Line, file: Option<&Path>) -> Related {
    let plan = plan.saving(file);
    let mut related = Related {
        asked: plan.clone(),
        plan: Some(plan),
        apply: None,
        next_stage: None,
        undo: None,
    };
    if let Some(file) = file {
        let applied = file_names::for_applied(file);
        related.apply = Some(Line::reading("apply", file).saving(Some(&applied)));
        related.next_stage = Some(Line::reading("apply", &applied));
        related.undo = Some(Line::reading("undo", &applied));
    }
    related
}

/// The current command, which reads `input` and saves to `output`. If its input will be gone or
/// overwritten, the command has the `whole` JSON instead.
pub(crate) fn again(whole: Line, input: &Path, output: Option<&Path>) -> Line {
    let input_stays = input.is_file() && output.is_none_or(|output| !save::is_same(input, output));
    let line = if input_stays {
        Line::reading(&whole.command, input)
    } else {
        whole
    };
    line.saving(output)
}
