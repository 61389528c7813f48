//! Pairs planned items with their outcomes.

/// Each planned item with its outcome. Both lists are in the same order.
///
/// # Panics
/// If an outcome is missing. Otherwise the report would leave out its item, and say that all went
/// well.
pub(crate) fn with_outcomes<'a, P, O>(
    planned: &'a [P],
    outcomes: &'a [O],
) -> impl Iterator<Item = (&'a P, &'a O)> {
    assert_eq!(
        planned.len(),
        outcomes.len(),
        "every planned item has an outcome"
    );
    planned.iter().zip(outcomes)
}
