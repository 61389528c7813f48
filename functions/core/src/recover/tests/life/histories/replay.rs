//! Replays a history from its steps, and shrinks one that fails.

use super::History;
use super::steps::{Backup, Step};
use super::tally::Tally;
use super::violation::{Fault, Violation};

/// Everything that determines a history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Script {
    pub members: usize,
    pub first_backups: Backup,
    pub has_standby: bool,
    pub steps: Vec<Step>,
}

pub(super) fn with_standby(members: usize, steps: &[Step]) -> Script {
    Script {
        members,
        first_backups: Backup::Verified,
        has_standby: true,
        steps: steps.to_vec(),
    }
}

pub(super) fn without_standby(members: usize, steps: &[Step]) -> Script {
    Script {
        has_standby: false,
        ..with_standby(members, steps)
    }
}

impl Script {
    /// Leaves the backups before the first step unverified.
    pub(super) fn unverified(self) -> Self {
        Self {
            first_backups: Backup::Unverified,
            ..self
        }
    }

    pub(super) fn of(history: &History) -> Self {
        Self {
            members: history.life.sim.members.len(),
            first_backups: history.first_backups,
            has_standby: history.other.is_some(),
            steps: history.steps.clone(),
        }
    }

    pub(super) fn start(&self) -> History {
        let history = History::new(self.members, self.first_backups);
        if self.has_standby {
            return history.with_standby();
        }
        history
    }

    /// Returns the steps up to the first that breaks a guarantee, if it does so with this fault.
    pub(super) fn fails_with(&self, fault: Fault) -> Option<(Self, Violation)> {
        let (mut history, mut tally) = (self.start(), Tally::default());
        for &step in &self.steps {
            let next = history.after(step, &mut tally);
            match next.and_then(|next| next.checked(&mut tally)) {
                Some(next) => history = next,
                None => break,
            }
        }
        let mut failures = tally.failures.into_iter();
        failures.find(|(_, violation)| violation.kind == fault)
    }

    /// Drops steps and members for as long as the same fault remains.
    pub(super) fn shrink(self, violation: Violation) -> (Self, Violation) {
        let mut simpler = self.simplifications().into_iter();
        match simpler.find_map(|script| script.fails_with(violation.kind)) {
            Some((script, violation)) => script.shrink(violation),
            None => (self, violation),
        }
    }

    fn simplifications(&self) -> Vec<Self> {
        let mut scripts = vec![
            Self {
                members: 1,
                ..self.clone()
            },
            Self {
                first_backups: Backup::Verified,
                ..self.clone()
            },
        ];
        scripts.retain(|script| script != self);
        for index in 0..self.steps.len() {
            let mut shorter = self.clone();
            shorter.steps.remove(index);
            scripts.push(shorter);
        }
        scripts
    }
}
