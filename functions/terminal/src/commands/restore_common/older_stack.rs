//! Lets restore events work with the functions of an earlier version.

use etcd_backup_contract::restore::Event;
use etcd_backup_operations::{OperationError, OperationErrorKind};

/// Sends an event, and repeats it in an older form if it is rejected as invalid, which changes
/// nothing. 0.9 has no `next_at`, and earlier versions have no `at` and no default for
/// `etcd_cluster`. The older form takes what it then lacks from `defaults`.
pub(crate) async fn send_with_fallback<T>(
    event: Event,
    defaults: Event,
    send: impl AsyncFn(Event) -> Result<T, OperationError>,
    warn: impl Fn(&str),
) -> Result<T, OperationError> {
    let older = Event {
        at: event
            .at
            .clone()
            .filter(|_| defaults.recovery_point.is_none()),
        next_at: None,
        ..event.clone().or(defaults)
    };
    let is_joint = event.parts().len() > 1;
    let has_older_form = older != event;
    let limit = event.next_at.clone().or(event.at.clone());
    match send(event).await {
        Err(mut error) if is_joint && is_invalid(&error) => {
            error.message.push(
                ". If the stack is older than 0.12, it restores one etcd cluster at a time: plan \
                 each with its own --etcd-cluster, or leave out --invoke",
            );
            Err(error)
        }
        Err(error) if has_older_form && is_invalid(&error) => {
            let response = send(older).await?;
            if let Some(limit) = limit {
                warn(&format!(
                    "The deployed stack is too old to remember --at. Add --at {limit} when you \
                     plan the next etcd cluster."
                ));
            }
            Ok(response)
        }
        result => result,
    }
}

fn is_invalid(error: &OperationError) -> bool {
    error.cause.name() == OperationErrorKind::Invalid.name()
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use serde_json::{Value, json};

    use super::*;

    /// Returns the events that a function receives if it fails in this way.
    async fn received(event: &Value, error: fn(&'static str) -> OperationError) -> Vec<Value> {
        let events = RefCell::new(Vec::new());
        let fail = async |event: Event| {
            events.borrow_mut().push(json!(event));
            Err::<(), _>(error("failed"))
        };
        let event = serde_json::from_value(event.clone()).unwrap();
        let defaults = Event {
            etcd_cluster: Some("main".to_owned()),
            ..Event::default()
        };
        send_with_fallback(event, defaults, fail, |_| ())
            .await
            .unwrap_err();
        events.take()
    }

    #[tokio::test]
    async fn only_an_invalid_event_is_repeated_in_its_older_form() {
        let newer = json!({"next_at": "2026-11-23T02:00:00Z", "size": 40});
        let older = json!({"etcd_cluster": "main", "size": 40});
        assert_eq!(received(&newer, OperationError::external).await.len(), 1);
        assert_eq!(received(&older, OperationError::invalid).await.len(), 1);
        assert_eq!(
            received(&newer, OperationError::invalid).await,
            [newer, older]
        );
    }
}
