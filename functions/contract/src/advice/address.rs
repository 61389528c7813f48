//! Tells a text that is being serialised the address of the documents.
//!
//! serde passes no context down to a value, and a text can lie anywhere in a response. So the
//! thread has the address for as long as one call takes.

use std::cell::RefCell;

thread_local! {
    static ADDRESS: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Calls `serialize`. Each text that it serialises has this address before its links. Everywhere
/// else, links stay paths.
pub fn with_docs_at<T>(address: &str, serialize: impl FnOnce() -> T) -> T {
    let _earlier = EarlierAddress(ADDRESS.replace(address.to_owned()));
    serialize()
}

/// Calls `read` with the address. That is empty outside of [`with_docs_at`].
pub(super) fn in_effect<T>(read: impl FnOnce(&str) -> T) -> T {
    ADDRESS.with_borrow(|address| read(address))
}

/// Comes into effect again when it is dropped, so also after a panic.
struct EarlierAddress(String);

impl Drop for EarlierAddress {
    fn drop(&mut self) {
        ADDRESS.set(std::mem::take(&mut self.0));
    }
}
