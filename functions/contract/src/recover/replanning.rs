//! Rewrites retry advice for readers who did not just send the plan event, such as email
//! recipients.

use serde::Deserialize;
use serde_json::Value;

use super::command::Recover;
use super::response::Response;
use crate::advice::{Part, Remedy, Step, Text, fields};

impl Response {
    /// Replaces any advice to resend the event with a complete request for a new plan, built from
    /// `flags`. Resending an `apply` event would not start another execution.
    #[must_use]
    pub fn with_new_plans(mut self, flags: &Recover) -> Self {
        let rewrite = |text: &Text| text.map_parts(|part| rewrite_as_new_plan(part, flags));
        for refusal in &mut self.refusals {
            refusal.message = rewrite(&refusal.message);
        }
        self.stopped = self.stopped.as_ref().map(rewrite);
        self.next_steps = self
            .next_steps
            .iter()
            .map(|step| Step::new(rewrite(&step.what)).with_details(rewrite(&step.details)))
            .collect();
        self
    }
}

fn rewrite_as_new_plan(part: &Part, flags: &Recover) -> Part {
    match part {
        Part::Do(Remedy::Again(overrides)) => {
            let mut merged = fields(flags).0;
            merged.extend(overrides.0.clone());
            Recover::deserialize(Value::Object(merged)).map_or_else(|_| part.clone(), Part::from)
        }
        // Carry over `skip_store_check`: an operator who needed it once would be refused again
        // without it. A member replacement does not accept that flag.
        Part::Do(Remedy::Recover(other)) if other.replace_member.is_none() => Part::from(Recover {
            skip_store_check: flags.skip_store_check,
            ..*other.clone()
        }),
        _ => part.clone(),
    }
}
