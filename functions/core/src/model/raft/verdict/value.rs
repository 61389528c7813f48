//! A value of the `etcd-backup/verified` tag, which is parsed only once. Pruning and the lineage ask
//! for each snapshot's verdict many times.

use std::ops::Deref;
use std::sync::Arc;

use super::{VerdictTag, is_outdated};

/// The tag's text, together with the verdict in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerdictValue(Arc<Parsed>);

#[derive(Debug, PartialEq, Eq)]
struct Parsed {
    text: String,
    verdict: Option<VerdictTag>,
    is_outdated: bool,
}

impl VerdictValue {
    /// Returns `None` if the text does not start with a verdict.
    pub(crate) fn verdict(&self) -> Option<&VerdictTag> {
        self.0.verdict.as_ref()
    }

    /// Returns whether the verdict is [outdated](is_outdated).
    pub(crate) fn is_outdated(&self) -> bool {
        self.0.is_outdated
    }
}

impl From<String> for VerdictValue {
    fn from(text: String) -> Self {
        Self(Arc::new(Parsed {
            verdict: VerdictTag::parse(&text),
            is_outdated: is_outdated(&text),
            text,
        }))
    }
}

impl Deref for VerdictValue {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0.text
    }
}
