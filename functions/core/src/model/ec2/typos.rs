//! Suggests corrections for mistyped cluster names.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Text, fields};
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::text;

use super::ids::EtcdClusterId;
use super::scope::Scope;

/// The maximum number of substituted, missing, extra or transposed letters.
const MAX_EDIT_DISTANCE: usize = 2;
/// The maximum number of names to suggest.
const MAX_SUGGESTIONS: usize = 3;

/// An etcd cluster whose names are similar to the requested ones.
struct SimilarName<'a> {
    candidate: &'a EtcdClusterId,
    edits: usize,
}

/// Suggests the existing etcd clusters whose names are closest to those in `scope`.
pub(crate) fn suggest_names(scope: &Scope, existing: &BTreeSet<EtcdClusterId>) -> Option<Text> {
    let mut similar = Vec::new();
    for candidate in existing {
        if !scope.contains(candidate)
            && let Some(edits) = scope_distance(scope, candidate)
        {
            similar.push(SimilarName { candidate, edits });
        }
    }
    let min_edits = similar.iter().map(|name| name.edits).min()?;

    // Use a set to remove duplicates: if the scope names only a kops cluster, each of its etcd
    // clusters yields the same correction.
    let mut corrections = BTreeSet::new();
    for name in similar {
        if name.edits == min_edits {
            corrections.insert(correction(scope, name.candidate));
        }
    }
    let nearest = Text::join_limited(&Vec::from_iter(corrections), MAX_SUGGESTIONS, " or ");
    Some(if min_edits == 0 {
        text![
            "The tags spell the name differently: ",
            nearest,
            ". If the wrong name comes from the Clusters stack parameter, correct it there",
        ]
    } else {
        text!["A similar name exists. If you meant that, ", nearest]
    })
}

/// Returns advice to retry with the candidate's names. Sets only the fields that `scope` specifies.
fn correction(scope: &Scope, candidate: &EtcdClusterId) -> Text {
    let mut event = Event::default();
    if scope.clusters.names().is_some() {
        event.cluster = Some(candidate.cluster.to_string());
    }
    if scope.etcd_cluster.is_some() {
        event.etcd_cluster = Some(candidate.name.to_string());
    }
    Text::from(Remedy::Again(fields(&event)))
}

/// Returns the total edit distance from the scope's names to the candidate's, or `None` if either
/// name differs too much.
fn scope_distance(scope: &Scope, candidate: &EtcdClusterId) -> Option<usize> {
    let mut edits = 0;
    if let Some(typed_names) = scope.clusters.names() {
        let cluster = normalize(candidate.cluster.as_str());
        edits += typed_names
            .iter()
            .filter_map(|typed| edit_distance(&normalize(typed.as_str()), &cluster))
            .min()?;
    }
    if let Some(typed) = &scope.etcd_cluster {
        let typed = normalize(typed.as_str());
        // kops puts `etcd-` before an etcd cluster's name in the `Name` of its volumes.
        let typed = typed.trim_start_matches("etcd-");
        edits += edit_distance(typed, &normalize(candidate.name.as_str()))?;
    }
    Some(edits)
}

/// Normalizes a name so that case and trailing dots are ignored.
fn normalize(name: &str) -> String {
    name.trim_end_matches('.').to_ascii_lowercase()
}

/// Returns the edit distance from `typed` to `name`, or `None` if it exceeds the limit.
fn edit_distance(typed: &str, name: &str) -> Option<usize> {
    // Accept a short form, such as `k8s` for `k8s.example.com`.
    let is_short_form = name
        .strip_prefix(typed)
        .is_some_and(|rest| rest.starts_with('.'));
    if is_short_form {
        return Some(MAX_EDIT_DISTANCE);
    }
    let edits = strsim::osa_distance(typed, name);
    if edits > MAX_EDIT_DISTANCE {
        return None;
    }
    Some(edits)
}
