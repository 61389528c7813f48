//! Confirmation prompts for buttons that make changes.

use etcd_backup_contract::restore::{Event, Mode};
use serde_json::Value;

use super::formatting::format_list;
use super::functions::ViewFunction;

/// The confirmation prompt for verifying a recovery point.
pub(crate) const VERIFY_PROMPT: &str =
    "Verifies this point's snapshots and stores the results in their tags. No volumes are changed.";

/// Returns the confirmation prompt for resending this event to a function, or `None` if the event
/// is read-only.
pub(crate) fn retry_prompt(called: ViewFunction, event: &Value) -> Option<String> {
    if called == ViewFunction::Verify {
        return Some(VERIFY_PROMPT.to_owned());
    }
    let event: Event = serde_json::from_value(event.clone()).ok()?;
    let prompt = match event.mode {
        Some(Mode::Apply) => next_stage_prompt(&event).unwrap_or_else(|| apply_prompt(&event)),
        Some(Mode::Undo) => undo_prompt(&event),
        _ => return None,
    };
    Some(format!("{prompt} Completed steps are not repeated."))
}

/// Describes the new volumes in the restore stage that the event applies, or returns `None` for the
/// first stage. Each volume is identified by its member's name, because the event has no volume
/// IDs.
fn describe_later_stage(event: &Event) -> Option<String> {
    let stage = usize::try_from(event.stage?).ok()?;
    if stage <= 1 {
        return None;
    }
    let members = event.stages.as_ref()?.get(stage - 1)?;
    Some(format_list(
        members
            .iter()
            .map(|member| format!("{member}'s new volume")),
    ))
}

/// Returns the confirmation prompt for an apply, listing the affected volumes.
pub(crate) fn apply_prompt(apply: &Event) -> String {
    let parts = apply.parts();
    let members = parts.iter().map(|part| {
        let members = format_list(part.snapshots.iter().flatten().map(|(member, _)| member));
        format!("{members} of {}", describe_etcd_cluster(part))
    });
    let members = members.collect::<Vec<_>>().join(", and for ");
    if apply.cut_over == Some(false) {
        return format!(
            "This creates new volumes for {members} without retiring any. No member will use them. \
             Delete them manually when you are done."
        );
    }
    let mut retired = format_list(parts.iter().flat_map(|part| part.retire.iter().flatten()));
    if retired.is_empty() {
        "no volumes".clone_into(&mut retired);
    }
    format!(
        "This creates new volumes for {members}, and retires {retired}. Nothing is deleted, and it \
         can be undone."
    )
}

/// Returns the confirmation prompt for a later stage, or `None` if the event applies the first.
pub(crate) fn next_stage_prompt(event: &Event) -> Option<String> {
    let mut sentences = Vec::new();
    for part in event.parts() {
        if let Some(volumes) = describe_later_stage(&part) {
            let etcd_cluster = describe_etcd_cluster(&part);
            sentences.push(format!(
                "This gives {etcd_cluster} its second-stage volumes: {volumes}."
            ));
        }
    }
    if sentences.is_empty() {
        return None;
    }
    Some(format!(
        "{} Only do this when the first-stage members are healthy.",
        sentences.join(" ")
    ))
}

/// Returns the confirmation prompt for an undo, listing the affected volumes.
pub(crate) fn undo_prompt(undo: &Event) -> String {
    let parts = undo.parts();
    let new = parts.iter().flat_map(|part| part.volumes.iter().flatten());
    let new = format_list(new.map(|(_, volume)| volume));
    let old = format_list(
        parts
            .iter()
            .flat_map(|part| part.old_volumes.iter().flatten()),
    );
    let reinstated = if old.is_empty() {
        "does not reinstate any old volumes".to_owned()
    } else {
        format!("restores the kops tags on {old}")
    };
    let names = format_list(parts.iter().map(Event::part_name));
    format!(
        "This retires {new}, and {reinstated}. All writes to etcd {names} since the restore will be \
         lost. The control-plane nodes must be stopped."
    )
}

fn describe_etcd_cluster(event: &Event) -> String {
    match (&event.etcd_cluster, &event.cluster) {
        (Some(etcd_cluster), Some(cluster)) => format!("etcd {etcd_cluster} ({cluster})"),
        // When restoring a single snapshot, only its tags identify the etcd cluster.
        _ => "the snapshot's etcd".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn retry_prompt_lists_affected_volumes() {
        let apply = json!({"mode": "apply", "cluster": "k8s.example.com", "etcd_cluster": "main", "retire": ["vol-1", "vol-2"],
            "snapshots": {"a": "snap-1", "b": "snap-2", "c": "snap-3"}, "stages": [["a", "b"], ["c"]]});
        let mut next_stage = apply.clone();
        next_stage["stage"] = json!(2);
        let undo = json!({"mode": "undo", "volumes": {"a": "vol-3"}, "old_volumes": ["vol-1"]});
        for (event, expected) in [
            (
                &apply,
                "This creates new volumes for a, b and c of etcd main (k8s.example.com), and \
                 retires vol-1 and vol-2.",
            ),
            (
                &next_stage,
                "This gives etcd main (k8s.example.com) its second-stage volumes: c's new volume.",
            ),
            (
                &undo,
                "This retires vol-3, and restores the kops tags on vol-1.",
            ),
        ] {
            let prompt = retry_prompt(ViewFunction::Restore, event).expect("a confirmation");
            assert!(
                prompt.starts_with(expected) && prompt.ends_with("are not repeated."),
                "{prompt}"
            );
        }
        assert_eq!(
            retry_prompt(ViewFunction::Verify, &json!({"recovery_point": "latest"})).as_deref(),
            Some(VERIFY_PROMPT)
        );
        assert_eq!(
            retry_prompt(ViewFunction::Plan, &json!({"mode": "plan"})),
            None
        );
    }
}
