//! Warns about inherited tags that schedule a new volume for cleanup.

use etcd_backup_contract::printable;
use etcd_backup_contract::warning::{Warning, WarningType};

use crate::model::ec2::ids::MemberRef;
use crate::model::ec2::tags::Tags;

/// Returns a warning for each Cloud Custodian mark among the tags. The tags are kept, because they
/// belong to the account's own policies.
pub(crate) fn cleanup_mark_warnings(member_ref: &MemberRef, inherited: &Tags) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for (key, value) in inherited {
        let Some(mark) = find_mark(value) else {
            continue;
        };
        let (key, mark) = (printable::value(key), printable::value(mark));
        let message = format!(
            "the new volume of {member_ref} inherits the tag `{key}` with the mark `{mark}`. Cloud \
             Custodian acts on it once that date has passed, so remove the tag as soon as the \
             volume exists"
        );
        warnings.push(member_ref.warning(WarningType::VolumeTagsUnclear, message));
    }
    warnings
}

/// Returns the `<action>@<date>` at the end of a value. Each policy chooses the tag's key and the
/// text before the last colon (Cloud Custodian's `marked-for-op` filter).
fn find_mark(value: &str) -> Option<&str> {
    let mark = value.rsplit(':').next()?.trim();
    let (_action, date) = mark.split_once('@')?;
    let (year, _) = date.split_once(['/', '-'])?;
    let is_year = year.len() == 4 && year.bytes().all(|byte| byte.is_ascii_digit());
    is_year.then_some(mark)
}

#[cfg(test)]
mod tests {
    use super::find_mark;

    #[test]
    fn only_an_action_with_a_date_is_a_mark() {
        for (value, expected) in [
            (
                "Resource does not meet policy: delete@2026/12/01",
                Some("delete@2026/12/01"),
            ),
            (
                "unused: see wiki:detach@2026-12-01 0400 UTC",
                Some("detach@2026-12-01 0400 UTC"),
            ),
            ("owner: ops@team-a.example.com", None),
            ("2026/12/01", None),
        ] {
            assert_eq!(find_mark(value), expected, "{value}");
        }
    }
}
