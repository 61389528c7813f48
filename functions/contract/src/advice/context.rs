//! Provides messages with what only the front end knows: the documentation URL and the region.
//!
//! Neither serde nor `Display` can pass context to nested values, and a message can appear anywhere
//! in a response, so each value is kept in a thread-local for the duration of one call.

use std::cell::RefCell;
use std::thread::LocalKey;

thread_local! {
    /// Empty outside [`with_docs_url`].
    pub(super) static DOCS_URL: RefCell<String> = const { RefCell::new(String::new()) };
    /// Empty outside [`with_command_region`].
    pub(super) static COMMAND_REGION: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Calls `serialize` with this base URL prepended to the links of every message that it serializes.
/// Outside the call, links remain relative paths.
pub fn with_docs_url<T>(base_url: &str, serialize: impl FnOnce() -> T) -> T {
    let _guard = ContextGuard::set(&DOCS_URL, base_url);
    serialize()
}

/// Calls `render` with `--region` appended to every `aws` command that it renders, because the
/// operator's shell may default to another region. Structured advice stays without it, because the
/// CLI adds its own flags.
pub fn with_command_region<T>(region: &str, render: impl FnOnce() -> T) -> T {
    let _guard = ContextGuard::set(&COMMAND_REGION, region);
    render()
}

/// A guard that restores the previous value when dropped, including during a panic.
struct ContextGuard {
    key: &'static LocalKey<RefCell<String>>,
    previous: String,
}

impl ContextGuard {
    fn set(key: &'static LocalKey<RefCell<String>>, value: &str) -> Self {
        let previous = key.replace(value.to_owned());
        Self { key, previous }
    }
}

impl Drop for ContextGuard {
    fn drop(&mut self) {
        self.key.set(std::mem::take(&mut self.previous));
    }
}
