//! Finds the names that somebody may have meant.

use std::collections::BTreeSet;

use super::ids::EtcdClusterId;
use super::scope::{ClusterSet, Scope};
use crate::contract::advice::{Remedy, Text, fields};
use crate::contract::restore::Event;
use crate::text;

/// The most letters that may be wrong, missing, added or swapped.
const MOST_MISTAKES: usize = 2;
/// The most names that are suggested.
const MOST_NAMED: usize = 3;

/// The advice to name those of the existing etcd clusters that are nearest to the scope's names.
pub(crate) fn advice(scope: &Scope, existing: &BTreeSet<EtcdClusterId>) -> Option<Text> {
    let others = existing.iter().filter(|one| !scope.contains(one));
    let near: Vec<(usize, &EtcdClusterId)> = others
        .filter_map(|one| Some((mistakes(scope, one)?, one)))
        .collect();
    let fewest = near.iter().map(|(mistakes, _)| *mistakes).min()?;
    let again = |one: &EtcdClusterId| {
        let cluster =
            matches!(scope.clusters, ClusterSet::Named(_)).then(|| one.cluster.to_string());
        let etcd_cluster = scope.etcd_cluster.as_ref().map(|_| one.name.to_string());
        Text::from(Remedy::Again(fields(&Event {
            cluster,
            etcd_cluster,
            ..Event::default()
        })))
    };
    let nearest: BTreeSet<Text> = near
        .iter()
        .filter(|(mistakes, _)| *mistakes == fewest)
        .map(|(_, one)| again(one))
        .collect();
    let nearest = Text::first_of(&Vec::from_iter(nearest), MOST_NAMED, " or ");
    Some(if fewest == 0 {
        text![
            "The tags write the name differently: ",
            nearest,
            ". If the wrong name comes from the stack's parameter Clusters, correct it there",
        ]
    } else {
        text!["A similar name exists. If you meant that, ", nearest]
    })
}

/// How far the scope's names are from these. Capital letters do not count, nor a dot at the end,
/// nor the `etcd-` that kops puts before an etcd cluster's name in the `Name` of its volumes.
fn mistakes(scope: &Scope, one: &EtcdClusterId) -> Option<usize> {
    let plain = |name: &str| name.trim_end_matches('.').to_ascii_lowercase();
    let between = |typed: &str, name: &str| {
        // `k8s` for `k8s.example.com`.
        let is_short = name
            .strip_prefix(typed)
            .is_some_and(|rest| rest.starts_with('.'));
        let mistakes = if is_short {
            MOST_MISTAKES
        } else {
            strsim::osa_distance(typed, name)
        };
        (mistakes <= MOST_MISTAKES).then_some(mistakes)
    };
    let in_cluster = match &scope.clusters {
        ClusterSet::All => Some(0),
        ClusterSet::Named(names) => names
            .iter()
            .filter_map(|name| between(&plain(name.as_str()), &plain(one.cluster.as_str())))
            .min(),
    };
    let in_name = scope.etcd_cluster.as_ref().map_or(Some(0), |name| {
        between(
            plain(name.as_str()).trim_start_matches("etcd-"),
            &plain(one.name.as_str()),
        )
    });
    Some(in_cluster? + in_name?)
}
