//! Extracts the events that a summary suggests from the response's advice.

use etcd_backup_contract::advice::{Part, Remedy, Request, Span, Text};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::summary::single_suggested_recovery;

/// Returns the first restore event with the given mode suggested in `texts`.
pub(super) fn suggested_restore<'a>(
    texts: impl IntoIterator<Item = &'a Text>,
    mode: Mode,
) -> Option<Event> {
    texts
        .into_iter()
        .flat_map(Text::requests)
        .find_map(|request| match request {
            Request::Restore(event) if event.mode == Some(mode) => Some(event.clone()),
            _ => None,
        })
}

/// Appends advice, and moves its request into a field, from which it can be pasted.
pub(super) fn with_suggestion(mut summary: Summary, advice: &Text) -> Summary {
    if advice.is_question() {
        if let Some(recovery) = single_suggested_recovery([advice]) {
            summary.recover = Some(recovery.clone());
        }
        let summary = summary.with_advice(&advice.first_step());
        if advice.requests().count() < advice.action_count() {
            return summary.with_sentence("`suggestion` says how to do either.");
        }
        return summary.with_sentence("`suggestion` has an event for each.");
    }
    let mut sentences = Text::default();
    for span in advice.spans() {
        match span {
            Span::Part {
                part: Part::Do(Remedy::Send(request)),
                ..
            } => {
                sentences.push(attach(&mut summary, request));
            }
            Span::Part { part, .. } => sentences.push(part.clone()),
            _ => sentences.push(span.as_str()),
        }
    }
    summary.with_advice(&sentences)
}

/// Stores a request in the summary, and returns the words that refer to it.
fn attach(summary: &mut Summary, request: &Request) -> String {
    let key = match request {
        Request::Verify(event) => {
            summary.verify = Some(event.clone());
            "verify"
        }
        Request::Restore(event) if event.mode == Some(Mode::Apply) => {
            summary.then = Some(event.clone());
            "then"
        }
        Request::Restore(event) => {
            summary.plan = Some(event.clone());
            "plan"
        }
        _ => return Remedy::send(request.clone()).to_string(),
    };
    format!(
        "send the event under `{key}` to the `{}` function",
        request.function()
    )
}
