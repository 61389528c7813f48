//! The operator's steps.

use std::ops::Deref;

use serde::{Deserialize, Serialize};

use super::text::{Piece, Span, Text, known};

/// One step of the operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(into = "InPieces", from = "InPieces")]
pub struct Step {
    /// What to do. It must be safe to follow without the details.
    pub what: Text,
    /// The reasons, and rare cases. It may be empty.
    pub details: Text,
}

impl Step {
    /// A step without details.
    pub fn new(what: impl Into<Text>) -> Self {
        Self {
            what: what.into(),
            details: Text::default(),
        }
    }

    /// The same step with these details.
    #[must_use]
    pub fn with(self, details: impl Into<Text>) -> Self {
        Self {
            details: details.into(),
            ..self
        }
    }

    /// The step with its details.
    #[must_use]
    pub fn whole(&self) -> Text {
        if self.details.is_empty() {
            self.what.clone()
        } else {
            self.what.clone().and(Some(&self.details))
        }
    }

    /// The whole step as the functions say it.
    fn sentence(&self) -> String {
        let mut sentence = self.whole().for_json().as_str().to_owned();
        // A part is worded for the middle of a sentence.
        let begins_with_part = matches!(self.what.spans().first(), Some(Span::Part { .. }));
        if begins_with_part && let Some(first_letter) = sentence.get_mut(..1) {
            first_letter.make_ascii_uppercase();
        }
        sentence
    }
}

/// A step in JSON.
#[derive(Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct InPieces {
    /// What to do.
    what: Vec<Piece>,
    /// The reasons, and rare cases.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    details: Vec<Piece>,
}

impl From<Step> for InPieces {
    fn from(Step { what, details }: Step) -> Self {
        Self {
            what: what.for_json().pieces(),
            details: details.for_json().pieces(),
        }
    }
}

impl From<InPieces> for Step {
    fn from(InPieces { what, details }: InPieces) -> Self {
        Self {
            what: what.into_iter().collect(),
            details: details.into_iter().collect(),
        }
    }
}

/// What the operator does, in order.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(into = "NextSteps", from = "NextSteps")]
pub struct Steps(Vec<Step>);

impl Steps {
    /// Each step as the functions say it.
    #[must_use]
    pub fn sentences(&self) -> Vec<String> {
        self.0.iter().map(Step::sentence).collect()
    }
}

impl Deref for Steps {
    type Target = [Step];

    fn deref(&self) -> &[Step] {
        &self.0
    }
}

impl FromIterator<Step> for Steps {
    fn from_iter<I: IntoIterator<Item = Step>>(steps: I) -> Self {
        Self(steps.into_iter().collect())
    }
}

/// Steps in JSON.
#[derive(Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct NextSteps {
    /// What the operator does, in order.
    next_steps: Vec<String>,
    /// The same steps in a structured form. It is absent if the steps contain only plain text.
    #[serde(
        default,
        skip_serializing_if = "Vec::is_empty",
        deserialize_with = "known"
    )]
    advice: Vec<Step>,
}

impl From<Steps> for NextSteps {
    fn from(steps: Steps) -> Self {
        let is_plain = steps
            .iter()
            .all(|step| step.details.is_empty() && step.what.parts().next().is_none());
        Self {
            next_steps: steps.sentences(),
            advice: if is_plain { Vec::new() } else { steps.0 },
        }
    }
}

impl From<NextSteps> for Steps {
    fn from(NextSteps { next_steps, advice }: NextSteps) -> Self {
        if advice.len() == next_steps.len() {
            Self(advice)
        } else {
            next_steps.into_iter().map(Step::new).collect()
        }
    }
}
