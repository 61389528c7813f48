//! Proptest strategies for retention policies.

use proptest::prelude::*;

use super::super::calendar::RetentionSpan;
use super::super::policy::{COUNT_RULES, RetentionPolicy};

/// Generates policies with each rule randomly enabled, and at least one enabled.
pub(crate) fn policies() -> impl Strategy<Value = RetentionPolicy> {
    let counts = prop::array::uniform(prop_oneof![2 => Just(0_u32), 3 => 1..8_u32]);
    let span = prop::array::uniform4(prop_oneof![4 => Just(0_u32), 1 => 1..40_u32]);
    (counts, span)
        .prop_map(|(counts, [years, months, days, hours])| RetentionPolicy {
            counts,
            within: RetentionSpan {
                years: years / 10,
                months,
                days,
                hours,
            },
        })
        .prop_filter("the policy must keep something", |policy| {
            *policy != RetentionPolicy::default()
        })
}

/// Generates a policy and a copy with some of its limits raised.
pub(crate) fn increasing_policy_pairs() -> impl Strategy<Value = (RetentionPolicy, RetentionPolicy)>
{
    let raise = || prop_oneof![3 => Just(0_u32), 1 => 1..30_u32];
    (
        policies(),
        prop::array::uniform::<_, { COUNT_RULES.len() + 4 }>(raise()),
    )
        .prop_map(|(policy, raised)| {
            let mut larger = policy;
            let RetentionSpan {
                years,
                months,
                days,
                hours,
            } = &mut larger.within;
            for (number, increase) in larger
                .counts
                .iter_mut()
                .chain([years, months, days, hours])
                .zip(raised)
            {
                *number += increase;
            }
            (policy, larger)
        })
}
