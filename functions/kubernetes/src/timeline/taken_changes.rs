//! Chooses which changes of one object a period takes back, and which of their fields.

use std::collections::BTreeSet;

use super::autoscalers::Autoscaling;
use super::changes::What;
use super::judgement::{JudgedChange, Relevance};
use crate::decoding::metadata::REPLACER;
use crate::index::ChangePlaces;
use crate::kinds::table::Rule;
use crate::manifest::edit::{Meaning, has_more_than_pauses};
use crate::selection::wanted::Wanted;

/// A change that is taken back.
#[derive(Debug)]
pub(crate) struct TakenChange {
    pub(crate) revision: i64,
    pub(crate) places: ChangePlaces,
    /// The names of those of its fields that stay as they are.
    pub(crate) spared: BTreeSet<String>,
    /// Whether its replicas stay too, unless they are still 0.
    pub(crate) is_autoscaled: bool,
    pub(crate) is_by_helm: bool,
}

/// What a period does with the changes of one object.
#[derive(Debug, Default)]
pub(crate) struct TakenChanges {
    /// Oldest first.
    pub(crate) taken: Vec<TakenChange>,
    /// With `--changed-by`: all changes by that manager, oldest first.
    pub(crate) by_manager: Vec<ChangePlaces>,
    /// The last change of the period, whether it is taken or not.
    pub(crate) last: Option<ChangePlaces>,
    /// Whether it has a change that is taken only if somebody names the object.
    pub(crate) has_spared: bool,
    /// Whether the period has created the object. Its first version may be empty, or half made.
    pub(crate) is_new: bool,
    /// Whether somebody other than an autoscaler has set its replicas.
    pub(crate) is_scaled: bool,

    /// The last revision at which it had its contents from the start of the period. The cluster's
    /// own bookkeeping, such as binding a claim, does not count as a change of these.
    pub(crate) baseline: Option<i64>,
}

impl TakenChanges {
    /// `writes` are all that the object had in the period, oldest first.
    pub(super) fn among(
        mut writes: Vec<&JudgedChange<'_>>,
        wanted: &Wanted,
        has_end: bool,
    ) -> Self {
        let is_new = writes
            .first()
            .is_some_and(|first| first.kept.change.what == What::Created);
        let baseline = baseline(&writes).filter(|_| !is_new && wanted.changed_by.is_none());
        writes.retain(|judged| judged.kept.change.what == What::Changed);
        let last = writes.last().and_then(|judged| judged.kept.places);
        let mut by_manager = Vec::new();
        if let Some(manager) = &wanted.changed_by {
            writes.retain(|judged| judged.kept.change.is_by(manager));
            by_manager.extend(writes.iter().filter_map(|judged| judged.kept.places));
        }

        let is_named = wanted.name.is_some();
        let matters = |judged: &JudgedChange<'_>| {
            judged.verdict == Relevance::Notable
                || judged.is_spared
                || (is_named && judged.verdict == Relevance::Churn)
        };
        let is_ours = |judged: &JudgedChange<'_>| judged.kept.change.is_by(REPLACER);
        // Whoever names an object that has only routine means that routine, unless the period may
        // have another change that the history has not seen. And an `--overwrite` is taken back
        // whole, whatever it wrote.
        let takes_all = (is_named
            && has_end
            && writes
                .iter()
                .all(|judged| is_ours(judged) || !matters(judged)))
            || (wanted.changed_by.is_some() && writes.iter().all(|judged| is_ours(judged)));

        let mut changes = Self {
            by_manager,
            last,
            is_new,
            baseline,
            is_scaled: writes
                .iter()
                .any(|judged| judged.kept.change.is_scaled_by_client()),
            ..Self::default()
        };
        // Beside another change, a pause protects the repair. So it stays even if the object is named.
        let takes_pauses = is_named
            && !writes
                .iter()
                .any(|judged| matters(judged) && has_more_than_pauses(&judged.kept.change.fields));
        for judged in writes {
            let is_asked_for = judged.is_only_steady && wanted.changed_by.is_some();
            let is_spared = (judged.is_spared && !is_asked_for) || (is_new && matters(judged));
            changes.has_spared |= is_spared;
            // Nodes are followed only if somebody asks for them, who must then hear that they
            // differ.
            let kind = &judged.kept.change.object.kind;
            let is_node = kind.is(Rule::OfCluster) && kind.is(Rule::NeverReplaced);
            if takes_all {
                changes.taken.extend(TakenChange::whole(judged));
            } else if is_node || (matters(judged) && (is_named || !is_spared)) {
                changes
                    .taken
                    .extend(TakenChange::without_routine(judged, takes_pauses));
            }
        }
        changes
    }
}

/// See [`TakenChanges::baseline`]. `None` if nobody has changed the contents.
fn baseline(writes: &[&JudgedChange<'_>]) -> Option<i64> {
    let mut changes = writes.iter().map(|judged| &judged.kept.change);
    let first = changes.find(|change| !change.is_routine)?;
    (!first.object.kind.is(Rule::NeverReplaced)).then_some(first.revision - 1)
}

impl TakenChange {
    fn whole(judged: &JudgedChange<'_>) -> Option<Self> {
        let change = &judged.kept.change;
        Some(Self {
            revision: change.revision,
            places: judged.kept.places?,
            spared: BTreeSet::new(),
            is_autoscaled: false,
            is_by_helm: change.is_by("helm"),
        })
    }

    fn without_routine(judged: &JudgedChange<'_>, takes_pauses: bool) -> Option<Self> {
        let mut taken = Self::whole(judged)?;
        for field in &judged.kept.change.fields {
            if judged.autoscaling.is_routine(field)
                || (field.meaning == Meaning::Suspension && !takes_pauses)
            {
                taken.spared.insert(field.name.clone());
            } else if field.meaning == Meaning::ScalingToZero {
                taken.is_autoscaled = judged.autoscaling != Autoscaling::Never;
            }
        }
        Some(taken)
    }
}
