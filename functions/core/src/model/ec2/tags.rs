//! All tag keys that this tool uses, and parsing of the kops etcd tag. Tag keys are defined only
//! here.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use etcd_backup_contract::printable;

use super::ids::{EtcdClusterId, Member};

/// A resource's tags.
pub type Tags = BTreeMap<String, String>;

/// The kops tag that holds the cluster name.
pub const CLUSTER: &str = "KubernetesCluster";
/// The prefix of the kops tag that marks an etcd volume, followed by the etcd cluster name.
pub const ETCD_PREFIX: &str = "k8s.io/etcd/";
/// The tag by which kops finds a volume. See [`EtcdClusterId::volume_name`].
pub const NAME: &str = "Name";
/// The prefix of the ownership tag by which etcd-manager finds a cluster's volumes, followed by the
/// cluster name.
pub const OWNED_PREFIX: &str = "kubernetes.io/cluster/";
/// The value of the cluster ownership tag.
pub const OWNED: &str = "owned";
/// The prefix of the kops tags that identify a resource's node role.
pub const ROLE_PREFIX: &str = "k8s.io/role/";
/// The control-plane role tag used by protokube, and by etcd-manager up to kops 1.25.
pub const ROLE_MASTER: &str = "k8s.io/role/master";
/// The control-plane role tag used by etcd-manager since kops 1.26.
pub const ROLE_CONTROL_PLANE: &str = "k8s.io/role/control-plane";
/// The role tag for groups whose nodes run an API server but not etcd.
pub const ROLE_API_SERVER: &str = "k8s.io/role/apiserver";
/// The role tag for worker node groups.
pub const ROLE_NODE: &str = "k8s.io/role/node";
/// The value of every role tag.
pub const ROLE_VALUE: &str = "1";
/// Instance tag that holds the Auto Scaling group's name.
pub const AUTO_SCALING_GROUP: &str = "aws:autoscaling:groupName";
/// The tag prefix on instances launched by Karpenter.
pub const KARPENTER_PREFIX: &str = "karpenter.sh/";
/// The tag that Data Lifecycle Manager adds to its snapshots.
pub const DLM_MANAGED: &str = "dlm:managed";

/// The prefix of all of this tool's tags.
pub const TOOL_PREFIX: &str = "etcd-backup/";
/// Snapshot tag that holds the kops cluster name. The kops tag is not used, because it would give
/// control-plane nodes permissions on the snapshot.
pub const SNAPSHOT_CLUSTER: &str = "etcd-backup/cluster";
/// Snapshot tag that holds the etcd cluster name.
pub const SNAPSHOT_ETCD_CLUSTER: &str = "etcd-backup/etcd-cluster";
/// Snapshot tag that holds the full value of the volume's etcd tag. See [`Membership`].
pub const SNAPSHOT_MEMBER: &str = "etcd-backup/member";
/// The prefix of the snapshot tags that store the volume's original tags, numbered from 1. See
/// [`crate::model::snapshot::backup_tags::encode_volume_tags`].
pub const ORIGINAL_TAGS_PREFIX: &str = "etcd-backup/tags/";
/// Snapshot tag that holds the slot, in RFC 3339 format.
pub const RECOVERY_POINT: &str = "etcd-backup/recovery-point";
/// Tag on a migrated version 0.1 snapshot. Holds the data that newer versions put in the
/// description.
pub const MIGRATED: &str = "etcd-backup/migrated";
/// Snapshot tag that describes the source volume. See [`crate::model::ec2::recorded_volume`].
pub const VOLUME: &str = "etcd-backup/volume";
/// Snapshot tag that records what started the backup: `schedule` or `manual`.
pub const TRIGGER: &str = "etcd-backup/trigger";
/// Tag that holds the source region of a scheduled copy. IAM tells copies from originals by it.
pub const COPIED_FROM: &str = "etcd-backup/copied-from";
/// Snapshot tag that pins the recovery point.
pub const KEEP: &str = "etcd-backup/keep";
/// Snapshot tag that holds the `verify` result.
pub const VERIFIED: &str = "etcd-backup/verified";
/// Tag on a cluster's last recovery point. Records when an operator confirmed that the cluster was
/// deleted intentionally.
pub const DELETION_ACCEPTED: &str = "etcd-backup/deletion-accepted";
/// Tag on the first recovery point after etcd's data was replaced. Records when an operator
/// confirmed that this was intentional.
pub const DATA_ACCEPTED: &str = "etcd-backup/data-accepted";
/// The prefix of the snapshot tags that store a recovery [record](crate::model::recovery::storage),
/// followed by the recovery ID.
pub const RECOVERY_PREFIX: &str = "etcd-backup/recovery/";
/// Tag on a temporary snapshot, which only checks whether a member is running. Holds the recovery
/// ID.
pub const TEMP_SNAPSHOT: &str = "etcd-backup/probe";
/// Tag that holds the restore ID, on volumes that a restore is creating or has retired.
pub const RESTORE: &str = "etcd-backup/restore";
/// Tag that holds `<etcd cluster>/<member>`, on volumes that a restore is creating.
pub const LINEAGE: &str = "etcd-backup/lineage";
/// Tag on a two-stage restore's new volumes. Holds the volume's stage and the stage count, such as
/// `1/2`.
pub const STAGE: &str = "etcd-backup/stage";
/// Tag that lists all of a restore's new volumes, comma-separated. A volume loses its restore tags
/// when its member is cut over to it. So once the first member cuts over, this list is set on the
/// volumes that are still waiting.
pub const RESTORED_VOLUMES: &str = "etcd-backup/restored-volumes";
/// Tag that records when a volume was retired.
pub const RETIRED_AT: &str = "etcd-backup/retired-at";
/// Tag on a retired volume that identifies its replacement.
pub const REPLACED_BY: &str = "etcd-backup/replaced-by";
/// Tag set to `true` on a retired volume whose member will rejoin on a blank volume. That member
/// gets no restored volume, so the `etcd-backup/replaced-by` tag names another member's new volume.
pub const JOINS_EMPTY: &str = "etcd-backup/joins-empty";
/// The prefix of the tags that store a retired volume's removed tags in encoded form, numbered
/// from 1.
pub const REMOVED_TAGS_PREFIX: &str = "etcd-backup/was/";
/// The prefix reserved for AWS. Only AWS can write these tags, and they do not count toward the tag
/// limit.
pub const AWS_PREFIX: &str = "aws:";
/// The maximum length of a tag value, in characters.
pub const MAX_VALUE_LEN: usize = 256;
/// The maximum number of tags on an EC2 resource.
pub const MAX_TAGS: usize = 50;

/// Returns whether kops, or a tool that finds its volumes, reads this tag. Other volume tags are
/// custom tags.
#[must_use]
pub fn is_kops(key: &str) -> bool {
    key == NAME || key == CLUSTER || is_kubernetes(key)
}

/// Returns whether kops grants, or might grant, control-plane nodes access to resources with this
/// tag. This tool never puts such a tag on a snapshot. Ignores case, as IAM does for tag keys in
/// policies.
#[must_use]
pub fn grants_node_access(key: &str) -> bool {
    let key = fold_case(key);
    key == fold_case(CLUSTER) || is_kubernetes(&key)
}

/// Returns whether the key is in a Kubernetes-owned domain.
fn is_kubernetes(key: &str) -> bool {
    key.split_once('/').is_some_and(|(domain, _)| {
        domain == "k8s.io" || domain == "kubernetes.io" || domain.ends_with(".k8s.io")
    })
}

/// Returns whether IAM could confuse this key with one of this tool's.
#[must_use]
pub fn resembles_tool_key(key: &str) -> bool {
    fold_case(key.trim()).starts_with(TOOL_PREFIX)
}

/// Returns whether a snapshot is pinned. People type this tag, so its key may have another case or
/// surrounding spaces. Every value pins, except exactly `false`.
#[must_use]
pub fn is_pinned(tags: &Tags) -> bool {
    tags.iter()
        .any(|(key, value)| key.trim().eq_ignore_ascii_case(KEEP) && value != "false")
}

/// Returns whether two keys are equal when case is ignored, so that IAM could confuse them.
#[must_use]
pub fn eq_ignore_case(key: &str, other: &str) -> bool {
    fold_case(key) == fold_case(other)
}

/// Case-folds a key, including non-ASCII characters whose uppercase or lowercase form is an ASCII
/// letter, such as the Kelvin sign.
fn fold_case(key: &str) -> String {
    key.to_uppercase().to_lowercase()
}

/// Returns whether protokube, etcd-manager or kops uses this tag to find volumes. Retiring a volume
/// removes these tags.
#[must_use]
pub fn is_discovery_key(key: &str) -> bool {
    key == NAME
        || key == CLUSTER
        || [OWNED_PREFIX, ETCD_PREFIX, ROLE_PREFIX]
            .iter()
            .any(|prefix| key.starts_with(prefix))
}

/// Returns the volume tags that a snapshot saves for a restore: all except AWS's and this tool's.
#[must_use]
pub fn original_tags(tags: &Tags) -> Tags {
    filter_by_key(tags, |key| {
        !key.starts_with(AWS_PREFIX) && !key.starts_with(TOOL_PREFIX)
    })
}

/// Returns the tags whose keys match the predicate.
pub(crate) fn filter_by_key(tags: &Tags, predicate: impl Fn(&str) -> bool) -> Tags {
    tags.iter()
        .filter(|(key, _)| predicate(key))
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}

/// Counts the keys that count toward [`MAX_TAGS`].
#[must_use]
pub fn count<'a>(keys: impl IntoIterator<Item = &'a String>) -> usize {
    keys.into_iter()
        .filter(|key| !key.starts_with(AWS_PREFIX))
        .count()
}

/// Returns whether the tag `key` is set to `value`.
#[must_use]
pub fn has_value(tags: &Tags, key: &str, value: &str) -> bool {
    tags.get(key).is_some_and(|found| found == value)
}

/// Splits a string across numbered tags, starting at `<prefix>1`.
pub(crate) fn split_into_tags(text: &str, prefix: &str) -> Tags {
    let mut values = Vec::new();
    let mut value = String::new();
    let mut units = 0;
    for character in text.chars() {
        // Count UTF-16 code units, so that the text fits however EC2 counts characters.
        if units + character.len_utf16() > MAX_VALUE_LEN {
            values.push(std::mem::take(&mut value));
            units = 0;
        }
        units += character.len_utf16();
        value.push(character);
    }
    values.push(value);
    numbered_tags(values, prefix)
}

/// Builds the tags `<prefix>1`, `<prefix>2` and so on from `values`.
pub(crate) fn numbered_tags(values: impl IntoIterator<Item = String>, prefix: &str) -> Tags {
    let mut tags = Tags::new();
    for (index, value) in values.into_iter().enumerate() {
        tags.insert(format!("{prefix}{}", index + 1), value);
    }
    tags
}

/// Reassembles a string from numbered tags, starting at `<prefix>1`. Returns `None` if a part is
/// missing or its number is invalid.
pub(crate) fn join_numbered(tags: &Tags, prefix: &str) -> Option<String> {
    let mut values: BTreeMap<usize, &str> = BTreeMap::new();
    for (key, value) in tags {
        if let Some(number) = key.strip_prefix(prefix) {
            values.insert(number.parse().ok()?, value);
        }
    }
    let mut text = String::new();
    for number in 1..=values.len() {
        text.push_str(values.get(&number)?);
    }
    Some(text)
}

/// Returns whether `tags` contains every key and value in `wanted`.
#[must_use]
pub fn contains_all(tags: &Tags, wanted: &Tags) -> bool {
    wanted
        .iter()
        .all(|(key, value)| tags.get(key) == Some(value))
}

/// Returns the etcd cluster name and value of each etcd tag. A correctly tagged volume has exactly
/// one.
pub fn etcd_tags(tags: &Tags) -> impl Iterator<Item = (&str, &str)> {
    tags.iter().filter_map(|(key, value)| {
        key.strip_prefix(ETCD_PREFIX)
            .map(|name| (name, value.as_str()))
    })
}

impl EtcdClusterId {
    /// Returns the tag key that assigns a volume to this etcd cluster.
    #[must_use]
    pub fn etcd_key(&self) -> String {
        format!("{ETCD_PREFIX}{}", self.name)
    }

    /// Returns the ownership tag key by which etcd-manager finds the kops cluster's volumes.
    #[must_use]
    pub fn owned_key(&self) -> String {
        format!("{OWNED_PREFIX}{}", self.cluster)
    }
}

/// The value of `k8s.io/etcd/<name>`: `<member>/<all members, comma-separated>`.
///
/// Parsing follows protokube (`ParseEtcdClusterSpec`, kops `pkg/etcd/cluster_spec.go`): the value
/// is trimmed and must have exactly two tokens around `/`. The second is split at `,` without
/// trimming, and must contain the first. Unlike protokube, this parser rejects empty names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Membership {
    /// The member that the volume belongs to.
    pub member: Member,
    /// All members of the etcd cluster, this one included.
    pub members: BTreeSet<Member>,
}

impl Membership {
    /// Parses the etcd tag's value.
    pub fn parse(value: &str) -> Result<Self, InvalidMembership> {
        let invalid = |reason| InvalidMembership {
            value: value.to_owned(),
            reason,
        };
        let (member, list) = value
            .trim()
            .split_once('/')
            .ok_or_else(|| invalid("has no `/`"))?;
        if list.contains('/') {
            return Err(invalid("has more than one `/`"));
        }
        let parse_name =
            |text| Member::parse(text).map_err(|_| invalid("has a name that kops does not use"));
        let member = parse_name(member)?;
        let members = list
            .split(',')
            .map(parse_name)
            .collect::<Result<BTreeSet<_>, _>>()?;
        if !members.contains(&member) {
            return Err(invalid("does not list the member itself"));
        }
        Ok(Self { member, members })
    }
}

impl fmt::Display for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let members: Vec<&str> = self.members.iter().map(Member::as_str).collect();
        write!(f, "{}/{}", self.member, members.join(","))
    }
}

/// An error for an invalid `k8s.io/etcd/<name>` value. protokube skips such volumes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{}` {reason}; kops writes `<member>/<member>,<member>,...`, e.g. `a/a,b,c`",
    printable::value(value)
)]
pub struct InvalidMembership {
    value: String,
    reason: &'static str,
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn membership_parsing_matches_protokube() {
        let read =
            |value| Membership::parse(value).map(|m| (m.member.to_string(), m.members.len()));
        assert_eq!(read("a/a,b,c"), Ok(("a".to_owned(), 3)));
        assert_eq!(
            read(" eu-central-1a/eu-central-1a "),
            Ok(("eu-central-1a".to_owned(), 1))
        );
        for bad in ["", "a", "a/b,c", "a/a/b", "/", "a/a,", "/a", "a/ a,b"] {
            assert!(read(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn invalid_membership_error_shows_expected_format() {
        let error = Membership::parse("a/b,c")
            .expect_err("an unlisted member should be rejected")
            .to_string();
        assert_eq!(
            error,
            "`a/b,c` does not list the member itself; kops writes \
             `<member>/<member>,<member>,...`, e.g. `a/a,b,c`"
        );
    }

    #[test]
    fn custom_tags_are_not_kops_tags() {
        for kops in [
            "Name",
            "KubernetesCluster",
            "k8s.io/etcd/main",
            "kubernetes.io/cluster/x",
            "kops.k8s.io/x",
        ] {
            assert!(is_kops(kops), "{kops}");
        }
        for custom_tag in ["team", "Owner", "example.com/k8s.io", "xk8s.io/y", "name"] {
            assert!(!is_kops(custom_tag), "{custom_tag}");
        }
    }

    #[test]
    fn access_granting_keys_are_case_insensitive() {
        for key in [
            "KubernetesCluster",
            "kubernetescluster",
            "K8s.io/etcd/main",
            "KUBERNETES.io/x",
            "kops.K8S.IO/x",
        ] {
            assert!(grants_node_access(key), "{key}");
        }
        for key in ["Name", "team", "example.com/k8s.io", "xk8s.io/y"] {
            assert!(!grants_node_access(key), "{key}");
        }
        assert!(
            !is_discovery_key("kubernetescluster"),
            "discovery keys should be case-sensitive, like EC2 filters"
        );
    }

    proptest! {
        #[test]
        fn membership_round_trips(members in prop::collection::btree_set("[a-z0-9-]{1,8}", 1..6), pick: usize) {
            let members: BTreeSet<Member> = members.iter().map(|m| Member::parse(m).expect("valid")).collect();
            let member = members.iter().nth(pick % members.len()).expect("not empty").clone();
            let membership = Membership { member, members };
            prop_assert_eq!(Membership::parse(&membership.to_string()), Ok(membership));
        }
    }
}
