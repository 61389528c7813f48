//! The asynchronous runtime of both doors.

use std::io;

/// Runs the work to its end, on this thread.
///
/// Call this from a function that is not inlined into the binary. rustc compiles a future in the
/// crate that polls it, and the binary would compile all operations and the SDK's calls at its own
/// level, for speed instead of size.
pub fn block_on<T>(work: impl Future<Output = T>) -> io::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let ended = runtime.block_on(work);
    // After Ctrl-C, a thread may still be reading.
    runtime.shutdown_background();
    Ok(ended)
}
