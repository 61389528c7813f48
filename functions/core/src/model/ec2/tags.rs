//! All tag keys of this project, and the value of kops' etcd tag. No other module contains a tag
//! key.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use etcd_backup_contract::printable;

use super::ids::{EtcdClusterId, Member};

/// A resource's tags.
pub type Tags = BTreeMap<String, String>;

/// kops' tag that names the cluster.
pub const CLUSTER: &str = "KubernetesCluster";
/// The prefix of kops' tag that makes a volume an etcd volume; the etcd cluster's name follows.
pub const ETCD_PREFIX: &str = "k8s.io/etcd/";
/// kops' tag by which it finds a volume, see [`EtcdClusterId::volume_name`].
pub const NAME: &str = "Name";
/// The prefix of kops' tag by which etcd-manager finds a cluster's volumes; the cluster's name
/// follows.
pub const OWNED_PREFIX: &str = "kubernetes.io/cluster/";
/// The value of that tag.
pub const OWNED: &str = "owned";
/// The prefix of kops' tags that say which machines a volume is for.
pub const ROLE_PREFIX: &str = "k8s.io/role/";
/// For masters: the tag that protokube looks for, and etcd-manager up to kops 1.25.
pub const ROLE_MASTER: &str = "k8s.io/role/master";
/// For masters: the tag that etcd-manager looks for since kops 1.26.
pub const ROLE_CONTROL_PLANE: &str = "k8s.io/role/control-plane";
/// On the group of nodes that run an API server, but no etcd.
pub const ROLE_API_SERVER: &str = "k8s.io/role/apiserver";
/// kops writes it on the groups of workers.
pub const ROLE_NODE: &str = "k8s.io/role/node";
/// The value of these tags.
pub const ROLE: &str = "1";
/// On an instance: its Auto Scaling group.
pub const AUTO_SCALING_GROUP: &str = "aws:autoscaling:groupName";
/// The prefix of the tags of an instance that Karpenter has launched.
pub const KARPENTER_PREFIX: &str = "karpenter.sh/";
/// The prefix of every tag of this project.
pub const OURS_PREFIX: &str = "etcd-backup/";
/// On a snapshot: the kops cluster. Not kops' own tag, which would give the cluster's masters
/// rights over the snapshot.
pub const SNAPSHOT_CLUSTER: &str = "etcd-backup/cluster";
/// On a snapshot: the etcd cluster.
pub const SNAPSHOT_ETCD_CLUSTER: &str = "etcd-backup/etcd-cluster";
/// On a snapshot: the whole value of the volume's etcd tag, see [`Membership`].
pub const SNAPSHOT_MEMBER: &str = "etcd-backup/member";
/// The prefix of the tags that contain the volume's own tags, see
/// [`crate::model::snapshot::marks::pack`]. A number from 1 follows.
pub const ORIGINALS_PREFIX: &str = "etcd-backup/tags/";
/// On a snapshot: its slot, RFC 3339.
pub const RECOVERY_POINT: &str = "etcd-backup/recovery-point";
/// On a snapshot of version 0.1 that was taken over: what newer versions write into the
/// description.
pub const MIGRATED: &str = "etcd-backup/migrated";
/// On a snapshot: the volume it was taken of, see [`crate::model::ec2::recorded_volume`].
pub const VOLUME: &str = "etcd-backup/volume";
/// On a snapshot: `schedule` or `manual`.
pub const TRIGGER: &str = "etcd-backup/trigger";
/// On a snapshot: pins its recovery point.
pub const KEEP: &str = "etcd-backup/keep";
/// On a snapshot: what `verify` found.
pub const VERIFIED: &str = "etcd-backup/verified";
/// On the last recovery point of a cluster: when somebody said that it was deleted on purpose.
pub const DELETION_ACCEPTED: &str = "etcd-backup/deletion-accepted";
/// On the first recovery point after etcd's data was replaced: when somebody said that this was
/// intended.
pub const DATA_ACCEPTED: &str = "etcd-backup/data-accepted";
/// On a snapshot: the prefix of a recovery's [record](crate::model::recovery::stored). Its
/// id follows.
pub const RECOVERY_PREFIX: &str = "etcd-backup/recovery/";
/// On a snapshot that only shows whether a member runs: the recovery's id.
pub const PROBE: &str = "etcd-backup/probe";
/// On a volume that a restore is making, and on one that it retired: the restore's id.
pub const RESTORE: &str = "etcd-backup/restore";
/// On a volume that a restore is making: `<etcd cluster>/<member>`.
pub const LINEAGE: &str = "etcd-backup/lineage";
/// On a volume that a restore in two stages is making: its stage and the number of stages, e.g.
/// `1/2`.
pub const STAGE: &str = "etcd-backup/stage";
/// On a volume that a restore is making, from the time when the first member gets its volume: all
/// volumes that the restore makes, comma-separated. A member's own volume has no mark of the
/// restore.
pub const RESTORED_VOLUMES: &str = "etcd-backup/restored-volumes";
/// On a retired volume: when it was retired.
pub const RETIRED_AT: &str = "etcd-backup/retired-at";
/// On a retired volume: the volume that replaced it.
pub const REPLACED_BY: &str = "etcd-backup/replaced-by";
/// On a retired volume whose member is to join empty: `true`. The volume that replaced it belongs
/// to another member.
pub const JOINS_EMPTY: &str = "etcd-backup/joins-empty";
/// On a retired volume: the removed tags, packed. A number from 1 follows.
pub const WAS_PREFIX: &str = "etcd-backup/was/";
/// AWS's own tags. Nobody else can write them, and they do not count towards the limit.
pub const AWS_PREFIX: &str = "aws:";
/// Most characters of a tag's value.
pub const MOST_VALUE: usize = 256;
/// The highest number of tags on a resource.
pub const MOST: usize = 50;

/// Whether kops (or a tool that finds its volumes) reads this tag. All other tags of a volume are
/// cost tags.
#[must_use]
pub fn is_kops(key: &str) -> bool {
    key == NAME || key == CLUSTER || is_kubernetes(key)
}

/// Whether kops gives a cluster's masters rights over resources with this tag, or may do so. No
/// snapshot of ours has such a tag. IAM ignores the difference between small and capital letters in
/// the key that a policy names.
#[must_use]
pub fn gives_rights(key: &str) -> bool {
    let key = alike(key);
    key == alike(CLUSTER) || is_kubernetes(&key)
}

/// Whether the key is in one of Kubernetes' own domains.
fn is_kubernetes(key: &str) -> bool {
    key.split_once('/').is_some_and(|(domain, _)| {
        domain == "k8s.io" || domain == "kubernetes.io" || domain.ends_with(".k8s.io")
    })
}

/// Whether IAM could mistake this tag for one of ours.
#[must_use]
pub fn is_like_ours(key: &str) -> bool {
    alike(key).starts_with(OURS_PREFIX)
}

/// Whether IAM could mistake one key for the other.
#[must_use]
pub fn are_alike(key: &str, other: &str) -> bool {
    alike(key) == alike(other)
}

/// A form that is equal for all keys that differ only in small and capital letters. It also covers
/// characters that become an ASCII letter in one of the two cases, such as the sign of the unit
/// kelvin.
fn alike(key: &str) -> String {
    key.to_uppercase().to_lowercase()
}

/// Whether protokube, etcd-manager or kops find a volume by this tag. Retiring a volume removes
/// these tags.
#[must_use]
pub fn is_discovery(key: &str) -> bool {
    key == NAME
        || key == CLUSTER
        || [OWNED_PREFIX, ETCD_PREFIX, ROLE_PREFIX]
            .iter()
            .any(|prefix| key.starts_with(prefix))
}

/// The tags of a volume that its snapshot keeps for a restore: all but AWS's and this tool's own.
#[must_use]
pub fn originals(tags: &Tags) -> Tags {
    those(tags, |key| {
        !key.starts_with(AWS_PREFIX) && !key.starts_with(OURS_PREFIX)
    })
}

/// The tags whose keys are wanted.
pub(crate) fn those(tags: &Tags, is_wanted: impl Fn(&str) -> bool) -> Tags {
    tags.iter()
        .filter(|(key, _)| is_wanted(key))
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}

/// How many of the tags count against [`MOST`].
#[must_use]
pub fn count<'a>(keys: impl IntoIterator<Item = &'a String>) -> usize {
    keys.into_iter()
        .filter(|key| !key.starts_with(AWS_PREFIX))
        .count()
}

/// Whether a tag has this value.
#[must_use]
pub fn is(tags: &Tags, key: &str, value: &str) -> bool {
    tags.get(key).is_some_and(|found| found == value)
}

/// Cuts a text into the values of numbered tags, `<prefix>1` and so on.
pub(crate) fn cut(text: &str, prefix: &str) -> Tags {
    let mut values = Vec::new();
    let mut value = String::new();
    let mut units = 0;
    for character in text.chars() {
        // Counts UTF-16 units, so that the text fits however EC2 counts.
        if units + character.len_utf16() > MOST_VALUE {
            values.push(std::mem::take(&mut value));
            units = 0;
        }
        units += character.len_utf16();
        value.push(character);
    }
    values.push(value);
    numbered(values, prefix)
}

/// The tags `<prefix>1`, `<prefix>2` and so on, with these values.
pub(crate) fn numbered(values: impl IntoIterator<Item = String>, prefix: &str) -> Tags {
    let mut tags = Tags::new();
    for (index, value) in values.into_iter().enumerate() {
        tags.insert(format!("{prefix}{}", index + 1), value);
    }
    tags
}

/// The text that was cut into the values of numbered tags, `<prefix>1` and so on. `None` if one is
/// missing, or if a number cannot be read.
pub(crate) fn joined(tags: &Tags, prefix: &str) -> Option<String> {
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

/// Whether the tags contain all of these, with the same values.
#[must_use]
pub fn has(tags: &Tags, wanted: &Tags) -> bool {
    wanted
        .iter()
        .all(|(key, value)| tags.get(key) == Some(value))
}

/// The etcd clusters that the tags name, each with the tag's value. A sound volume has one.
pub fn etcd_tags(tags: &Tags) -> impl Iterator<Item = (&str, &str)> {
    tags.iter().filter_map(|(key, value)| {
        key.strip_prefix(ETCD_PREFIX)
            .map(|name| (name, value.as_str()))
    })
}

impl EtcdClusterId {
    /// The key of the tag that marks a volume as one of this etcd cluster.
    #[must_use]
    pub fn etcd_key(&self) -> String {
        format!("{ETCD_PREFIX}{}", self.name)
    }

    /// The key of the tag by which etcd-manager finds the kops cluster's volumes.
    #[must_use]
    pub fn owned_key(&self) -> String {
        format!("{OWNED_PREFIX}{}", self.cluster)
    }
}

/// The value of `k8s.io/etcd/<name>`: `<member>/<all members, comma-separated>`.
///
/// It is read as protokube reads it (`ParseEtcdClusterSpec`, kops `pkg/etcd/cluster_spec.go`): the
/// whole value is trimmed, there must be exactly two tokens around `/`, the second one is split at
/// `,` without trimming, and it must contain the first. In one point this is stricter: no name may
/// be empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Membership {
    /// The member that the volume belongs to.
    pub member: Member,
    /// All members of the etcd cluster, this one included.
    pub members: BTreeSet<Member>,
}

impl Membership {
    /// Reads the tag's value.
    pub fn parse(value: &str) -> Result<Self, InvalidMembership> {
        let invalid = |why| InvalidMembership {
            value: value.to_owned(),
            why,
        };
        let (member, list) = value
            .trim()
            .split_once('/')
            .ok_or_else(|| invalid("has no `/`"))?;
        if list.contains('/') {
            return Err(invalid("has more than one `/`"));
        }
        let name =
            |text| Member::parse(text).map_err(|_| invalid("has a name that kops does not use"));
        let member = name(member)?;
        let members = list
            .split(',')
            .map(name)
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

/// Why a `k8s.io/etcd/<name>` value cannot be read. protokube skips such a volume.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{}` {why}; kops writes `<member>/<member>,<member>,...`, e.g. `a/a,b,c`",
    printable::value(value)
)]
pub struct InvalidMembership {
    value: String,
    why: &'static str,
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_membership_is_read_as_protokube_reads_it() {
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
    fn an_unreadable_membership_says_what_kops_writes() {
        let error = Membership::parse("a/b,c")
            .expect_err("a is not listed")
            .to_string();
        assert_eq!(
            error,
            "`a/b,c` does not list the member itself; kops writes \
             `<member>/<member>,<member>,...`, e.g. `a/a,b,c`"
        );
    }

    #[test]
    fn cost_custom_tags_are_what_nothing_of_kops_reads() {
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
    fn what_gives_rights_does_so_in_small_letters_and_large() {
        for key in [
            "KubernetesCluster",
            "kubernetescluster",
            "K8s.io/etcd/main",
            "KUBERNETES.io/x",
            "kops.K8S.IO/x",
        ] {
            assert!(gives_rights(key), "{key}");
        }
        for key in ["Name", "team", "example.com/k8s.io", "xk8s.io/y"] {
            assert!(!gives_rights(key), "{key}");
        }
        assert!(
            !is_discovery("kubernetescluster"),
            "EC2's filters do tell them apart"
        );
    }

    proptest! {
        #[test]
        fn a_membership_round_trips(members in prop::collection::btree_set("[a-z0-9-]{1,8}", 1..6), pick: usize) {
            let members: BTreeSet<Member> = members.iter().map(|m| Member::parse(m).expect("valid")).collect();
            let member = members.iter().nth(pick % members.len()).expect("not empty").clone();
            let whole = Membership { member, members };
            prop_assert_eq!(Membership::parse(&whole.to_string()), Ok(whole));
        }
    }
}
