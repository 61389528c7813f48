//! Waits that end. Their limit only turns a hang into a failure, so no test may rely on it.

use std::time::Duration;

use crate::clock;

/// In real time, and far above what the longest wait needs on an overloaded machine.
pub(crate) const LIMIT: Duration = Duration::from_mins(15);

/// Awaits the work. `what` completes the sentence "gave up waiting until …".
pub async fn limited<T>(what: &str, work: impl Future<Output = T>) -> T {
    let ended = tokio::time::timeout(LIMIT, work).await;
    ended.unwrap_or_else(|_| panic!("gave up waiting until {what}, after {LIMIT:?}"))
}

/// Waits until the search finds something, and returns that.
pub async fn until_some<T, F>(what: &str, search: impl Fn() -> F) -> T
where
    F: Future<Output = Option<T>>,
{
    limited(what, clock::watch(search)).await
}

/// Waits until the condition holds.
pub async fn until<F: Future<Output = bool>>(what: &str, holds: impl Fn() -> F) {
    until_some(what, || async { holds().await.then_some(()) }).await;
}
