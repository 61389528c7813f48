//! Lets a workflow report how far it has come when the person presses Ctrl-C.

/// Does the work. `None` if the person stops it.
pub(crate) async fn unless_stopped<T>(work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        done = Box::pin(work) => Some(done),
        _ = tokio::signal::ctrl_c() => None,
    }
}
