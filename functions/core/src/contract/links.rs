//! Messages link to documents by their paths in the repository.

/// The pages that messages link to.
const PAGES: [&str; 6] = [
    "docs/recover.md",
    "docs/reference/export.md",
    "docs/restore.md",
    "docs/security.md",
    "docs/undelete.md",
    "docs/upgrade.md",
];

/// The message with this address before each path.
#[must_use]
pub fn with_address(address: &str, message: &str) -> String {
    PAGES.iter().fold(message.to_owned(), |text, page| {
        text.replace(page, &format!("{address}{page}"))
    })
}
