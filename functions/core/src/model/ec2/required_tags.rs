//! Tags that an account's policies require on everything that is created in it. The operator lists
//! them as `key=value,...`.

use etcd_backup_contract::printable;

use super::cleanup_marks::is_cleanup_mark;
use super::tag_syntax::{RawTag, split_tags, unquote};
use super::tags::{self, Tags};

/// The maximum length of a tag key, in characters.
const MAX_KEY_LEN: usize = 128;
/// The maximum number of required tags. More would leave no room for a snapshot's or volume's
/// essential tags.
const MAX_REQUIRED_TAGS: usize = 40;

/// Parses `SNAPSHOT_TAGS` or `VOLUME_TAGS`. An empty string means no tags.
pub fn parse(text: &str) -> Result<Tags, InvalidTag> {
    let mut tags = Tags::new();
    for RawTag { key, value } in split_tags(text) {
        let invalid = |reason| InvalidTag {
            tag: value.map_or(key.to_owned(), |value| format!("{key}={value}")),
            reason,
        };
        let value = value.ok_or_else(|| invalid("has no `=`"))?;
        // `a = 1 b = 2` is probably two tags, whereas `rule=a = b` is one.
        let has_spaced_pairs = value.contains(" = ") && text.contains(&format!("{key} = {value}"));
        if has_spaced_pairs && unquote(value) == value {
            return Err(invalid("looks like several tags"));
        }
        let (key, value) = (unquote(key), unquote(value));
        validate_tag(key, value).map_err(invalid)?;
        if tags.keys().any(|other| tags::eq_ignore_case(other, key)) {
            return Err(invalid(
                "repeats another key; IAM treats keys as case-insensitive",
            ));
        }
        if tags.len() == MAX_REQUIRED_TAGS {
            return Err(invalid("exceeds the limit of 40 tags"));
        }
        tags.insert(key.to_owned(), value.to_owned());
    }
    Ok(tags)
}

/// Returns the valid entries of a tag list that [`parse`] rejects as a whole. They are still
/// needed, because a policy may deny calls that lack them. Uses at most half of EC2's tag limit,
/// leaving the rest for other tags.
#[must_use]
pub fn salvage_valid_tags(text: &str) -> String {
    let mut valid = Vec::new();
    for RawTag { key, value } in split_tags(text) {
        let Some(value) = value else { continue };
        // With its comma, even a single entry is not split at its spaces.
        valid.push(format!("{key}={value},"));
        if parse(&valid.concat()).is_err() {
            valid.pop();
        }
    }
    valid.truncate(tags::MAX_TAGS / 2);
    valid.concat()
}

/// Validates a required tag. The error text is worded to follow the tag in a message.
fn validate_tag(key: &str, value: &str) -> Result<(), &'static str> {
    // Count UTF-16 code units, so that the text fits however EC2 counts characters.
    let length = |text: &str| text.encode_utf16().count();
    if key.trim().is_empty() {
        Err("has no key")
    } else if key.contains(char::is_control) || value.contains(char::is_control) {
        Err("has a control character")
    } else if length(key) > MAX_KEY_LEN {
        Err("has a key of more than 128 characters")
    } else if length(value) > tags::MAX_VALUE_LEN {
        Err("has a value of more than 256 characters")
    } else if key.to_lowercase().starts_with(tags::AWS_PREFIX) {
        Err("is reserved for AWS: its key begins with `aws:`")
    } else if tags::is_kops(key) || tags::grants_node_access(key) {
        Err("has a key that kops uses to find its volumes")
    } else if tags::resembles_tool_key(key) {
        Err("is reserved for this tool: its key begins with `etcd-backup/`")
    } else {
        Ok(())
    }
}

/// Returns the custom tags that can be sent along with the required tags when a resource is
/// created. Omits cleanup marks, and any that IAM could confuse with a required tag, a kops tag or
/// one of this tool's tags.
pub(crate) fn compatible_custom_tags(required: &Tags, mut custom_tags: Tags) -> Tags {
    let conflicts = |key: &str| {
        required
            .keys()
            .any(|other| tags::eq_ignore_case(other, key))
    };
    custom_tags.retain(|key, value| {
        let is_confusable =
            tags::grants_node_access(key) || tags::resembles_tool_key(key) || conflicts(key);
        !is_confusable && !is_cleanup_mark(key, value)
    });
    custom_tags
}

/// An error for an invalid entry in a list of required tags.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{}` {reason}; use comma-separated `key=value` pairs",
    printable::value(tag)
)]
pub struct InvalidTag {
    tag: String,
    reason: &'static str,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn assert_parses(text: &str, expected: &[(&str, &str)]) {
        let expected = expected
            .iter()
            .map(|&(key, value)| (key.to_owned(), value.to_owned()));
        assert_eq!(parse(text), Ok(expected.collect()), "{text}");
    }

    #[test]
    fn every_syntax_gives_the_same_tags() {
        assert_parses("", &[]);
        assert_parses("Key=a,Value=1", &[("a", "1")]);
        for text in [
            "a=1 b=2",
            "a=1;b=2;",
            r#"{a = "1", b = "2"}"#,
            r#"a=\"1\" b=\"2\""#,
            "Key=a Value=1 Key=b Value=2",
            "Key=a,Value=1; key=b,value=2",
            "Key=a,Value=1,b=2",
            "a=1\r\nb=2\r\n",
            "'a=1 b=2'",
            "'a=1' 'b=2'",
        ] {
            assert_parses(text, &[("a", "1"), ("b", "2")]);
        }
        for text in [
            "Cost Center=42,team=Platform Team",
            " Cost Center = 42 , team = Platform Team, ",
            "Cost Center=42; team=Platform Team",
            r#""Cost Center"="42" team='Platform Team'"#,
            "Cost Center=42,team=“Platform Team”",
            r#"Key="Cost Center",Value=42 Key=team,Value=Platform Team"#,
            "ResourceType=volume,Tags=[{Key=Cost Center,Value=42}, {Value=Platform Team,Key=team}]",
        ] {
            assert_parses(text, &[("Cost Center", "42"), ("team", "Platform Team")]);
        }
    }

    #[test]
    fn quotes_protect_any_value() {
        for value in ["1,2", "1 c=2", "1;c=2", "x,Value=y", "it's", " 1", ""] {
            assert_parses(&format!(r#"Key="{value}""#), &[("Key", value)]);
            assert_parses(&format!(r#"a="{value}" b=2"#), &[("a", value), ("b", "2")]);
        }
    }

    /// Version 0.11 split a list at each comma, and an entry at its first `=`.
    #[test]
    fn values_that_0_11_read_as_intended_are_unchanged() {
        for text in [
            "team=Platform Team",
            "Cost Center=42",
            "schedule=start=8;stop=18",
            "days=mon;tue;",
            "day=mon;",
            "rule=a = b",
            "a=1 b=2,team=",
            "a=1 b=",
            "url=https://a.example.com/?b=c",
            "Key=a",
            "Key=a,team=b",
            "Key=a,Business Value=high",
            "owner=O'Brien,team=the admins'",
            "from='90s,until='00s",
            r#"note="a" and "b",json={"a":"b"}"#,
            &format!("{}={}", "k".repeat(128), "v".repeat(256)),
        ] {
            let expected = text.split(',').map(|tag| tag.split_once('=').unwrap());
            assert_parses(text, &expected.collect::<Vec<_>>());
        }
    }

    #[test]
    fn invalid_list_keeps_its_valid_tags() {
        for (text, expected) in [
            (
                "Name=etcd,a=1 , b = 2,c,A=3,",
                &[("a", "1"), ("b", "2")][..],
            ),
            ("Name=etcd a='1,2'", &[("a", "1,2")]),
            ("Name=etcd,a=1 b=2", &[("a", "1 b=2")]),
            ("Name=etcd", &[]),
        ] {
            assert_parses(&salvage_valid_tags(text), expected);
        }
    }

    #[test]
    fn invalid_tag_is_rejected_with_reason() {
        let long_key = format!("{}=x", "k".repeat(129));
        let long_value = format!("x={}", "v".repeat(257));
        for (text, reason) in [
            ("CostCenter", "has no `=`"),
            ("=1", "has no key"),
            ("a = 1 b = 2", "several tags"),
            ("a=1,2", "has no `=`"),
            ("a=1 Name=x", "has a key that kops uses"),
            ("Key=Name,Value=x", "has a key that kops uses"),
            ("a=1\n2", "has a control character"),
            (long_key.as_str(), "more than 128"),
            (long_value.as_str(), "more than 256"),
            ("aws:createdBy=x", "reserved for AWS"),
            ("AWS:createdBy=x", "reserved for AWS"),
            ("Name=x", "has a key that kops uses"),
            (
                "KubernetesCluster=k8s.example.com",
                "has a key that kops uses",
            ),
            (
                "kubernetescluster=k8s.example.com",
                "has a key that kops uses",
            ),
            ("k8s.io/role/master=1", "has a key that kops uses"),
            (
                "Kubernetes.io/cluster/k8s.example.com=owned",
                "has a key that kops uses",
            ),
            ("etcd-backup/keep=true", "reserved for this tool"),
            ("Etcd-Backup/keep=true", "reserved for this tool"),
            ("team=a,team=b", "repeats another key"),
            ("team=a,Team=b", "repeats another key"),
        ] {
            let error = parse(text).expect_err(text).to_string();
            assert!(
                error.contains(reason) && error.ends_with("`key=value` pairs"),
                "{text}: {error}"
            );
        }
    }
}
