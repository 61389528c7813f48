//! Finds the names that somebody may have meant.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Text, fields};
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::text;

use super::ids::EtcdClusterId;
use super::scope::{ClusterSet, Scope};

/// The most letters that may be wrong, missing, added or swapped.
const MOST_MISTAKES: usize = 2;
/// The most names that are suggested.
const MOST_NAMED: usize = 3;

/// An etcd cluster whose names are near to those of a scope.
struct NearName<'a> {
    candidate: &'a EtcdClusterId,
    mistakes: usize,
}

/// The advice to name those of the existing etcd clusters that are nearest to the scope's names.
pub(crate) fn advice(scope: &Scope, existing: &BTreeSet<EtcdClusterId>) -> Option<Text> {
    let mut near = Vec::new();
    for candidate in existing {
        if !scope.contains(candidate)
            && let Some(mistakes) = mistakes(scope, candidate)
        {
            near.push(NearName {
                candidate,
                mistakes,
            });
        }
    }
    let fewest = near.iter().map(|name| name.mistakes).min()?;

    // Several etcd clusters give the same correction if the scope names only their kops cluster.
    let mut corrections = BTreeSet::new();
    for name in near {
        if name.mistakes == fewest {
            corrections.insert(correction(scope, name.candidate));
        }
    }
    let nearest = Text::first_of(&Vec::from_iter(corrections), MOST_NAMED, " or ");
    Some(if fewest == 0 {
        text![
            "The tags spell the name differently: ",
            nearest,
            ". If the wrong name comes from the Clusters stack parameter, correct it there",
        ]
    } else {
        text!["A similar name exists. If you meant that, ", nearest]
    })
}

/// The advice to ask again with the candidate's names. It sets only the fields that the scope
/// names.
fn correction(scope: &Scope, candidate: &EtcdClusterId) -> Text {
    let mut event = Event::default();
    if matches!(scope.clusters, ClusterSet::Named(_)) {
        event.cluster = Some(candidate.cluster.to_string());
    }
    if scope.etcd_cluster.is_some() {
        event.etcd_cluster = Some(candidate.name.to_string());
    }
    Text::from(Remedy::Again(fields(&event)))
}

/// How far the scope's names are from the candidate's. `None` if one of them is too far.
fn mistakes(scope: &Scope, candidate: &EtcdClusterId) -> Option<usize> {
    let mut mistakes = 0;
    if let ClusterSet::Named(typed_names) = &scope.clusters {
        let cluster = normalised(candidate.cluster.as_str());
        mistakes += typed_names
            .iter()
            .filter_map(|typed| distance(&normalised(typed.as_str()), &cluster))
            .min()?;
    }
    if let Some(typed) = &scope.etcd_cluster {
        let typed = normalised(typed.as_str());
        // kops puts `etcd-` before an etcd cluster's name in the `Name` of its volumes.
        let typed = typed.trim_start_matches("etcd-");
        mistakes += distance(typed, &normalised(candidate.name.as_str()))?;
    }
    Some(mistakes)
}

/// Capital letters are no mistake, nor is a dot at the end.
fn normalised(name: &str) -> String {
    name.trim_end_matches('.').to_ascii_lowercase()
}

/// The number of mistakes in `typed`, if it was meant to be `name`. `None` if there are too many.
fn distance(typed: &str, name: &str) -> Option<usize> {
    // `k8s` for `k8s.example.com`.
    let is_short_form = name
        .strip_prefix(typed)
        .is_some_and(|rest| rest.starts_with('.'));
    if is_short_form {
        return Some(MOST_MISTAKES);
    }
    let mistakes = strsim::osa_distance(typed, name);
    if mistakes > MOST_MISTAKES {
        return None;
    }
    Some(mistakes)
}
