//! The events that a summary suggests: new ones, and those that the response's advice has.

use etcd_backup_contract::advice::{Part, Remedy, Request, Text};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::verify;
use jiff::Timestamp;

/// The event that plans the restore of this recovery point, or else of `latest`.
pub(super) fn plan_event(cluster: &str, etcd_cluster: &str, point: Option<Timestamp>) -> Event {
    Event {
        mode: Some(Mode::Plan),
        recovery_point: point.map(|point| point.to_string()),
        ..list_event(cluster, etcd_cluster)
    }
}

/// The event whose response says how the etcd cluster stands, and what to do next.
pub(super) fn list_event(cluster: &str, etcd_cluster: &str) -> Event {
    Event {
        mode: Some(Mode::List),
        cluster: Some(cluster.to_owned()),
        etcd_cluster: Some(etcd_cluster.to_owned()),
        ..Event::default()
    }
}

/// The first event for `verify` in these texts.
pub(super) fn suggested_verify<'a>(
    texts: impl IntoIterator<Item = &'a Text>,
) -> Option<verify::Event> {
    requests(texts).find_map(|request| match request {
        Request::Verify(event) => Some(event.clone()),
        _ => None,
    })
}

/// The first event of this mode in these texts.
pub(super) fn suggested_restore<'a>(
    texts: impl IntoIterator<Item = &'a Text>,
    mode: Mode,
) -> Option<Event> {
    requests(texts).find_map(|request| match request {
        Request::Restore(event) if event.mode == Some(mode) => Some(event.clone()),
        _ => None,
    })
}

fn requests<'a>(texts: impl IntoIterator<Item = &'a Text>) -> impl Iterator<Item = &'a Request> {
    let parts = texts.into_iter().flat_map(Text::parts);
    parts.filter_map(|part| match part {
        Part::Do(Remedy::Send(request)) => Some(&**request),
        _ => None,
    })
}
