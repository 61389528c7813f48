//! Recognizes the tags with which Cloud Custodian schedules an action, such as a deletion.
//!
//! A mark is for one resource. A snapshot or volume that inherited an overdue one could be deleted
//! as soon as it exists.

use super::tags;

/// Returns whether the value is `<message>: <action>@<date>`. Each policy chooses the tag's key and
/// the message (Cloud Custodian's `marked-for-op` filter). Without a message, only a deletion counts,
/// because values such as `etcd@2026-11-23` are common.
pub(crate) fn is_cleanup_mark(key: &str, value: &str) -> bool {
    let last_part = value.rsplit(':').next().unwrap_or(value);
    let Some((action, date)) = last_part.split_once('@') else {
        return false;
    };
    if !value.contains(':') && action.trim() != "delete" {
        return false;
    }
    let Some((year, rest)) = date.split_once(['/', '-']) else {
        return false;
    };
    let is_year = year.len() == 4 && year.bytes().all(|byte| byte.is_ascii_digit());
    let has_month = rest.starts_with(|first: char| first.is_ascii_digit());
    is_year && has_month && !tags::is_kops(key)
}

#[cfg(test)]
mod tests {
    use super::is_cleanup_mark;

    #[test]
    fn only_an_action_with_a_date_is_a_mark() {
        for (value, expected) in [
            ("Resource does not meet policy: delete@2026/12/01", true),
            ("unused: see wiki:detach@2026-12-01 0400 UTC", true),
            ("owner: ops@team-a.example.com", false),
            ("ops@2026-team.example.com", false),
            ("delete@2026/12/01", true),
            ("etcd@2026-11-23", false),
            ("2026/12/01", false),
        ] {
            assert_eq!(is_cleanup_mark("status", value), expected, "{value}");
        }
    }
}
