//! Names and identifiers. Each is checked once, when it enters the program.

use std::fmt;

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::printable;
use serde::{Deserialize, Deserializer, Serialize, de};

/// An error for an invalid identifier. The message describes the accepted format.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{}` is not {expected}", printable::value(value))]
pub struct InvalidId {
    value: String,
    expected: &'static str,
}

macro_rules! id {
    ($(#[$doc:meta])* $name:ident, $accepts:expr, $expected:literal) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
        #[serde(transparent)]
        pub struct $name(String);

        impl $name {
            /// Validates `value` and wraps it.
            pub fn parse(value: &str) -> Result<Self, InvalidId> {
                let accepts: fn(&str) -> bool = $accepts;
                if accepts(value) {
                    Ok(Self(value.to_owned()))
                } else {
                    Err(InvalidId { value: value.to_owned(), expected: $expected })
                }
            }

            /// Returns the identifier as a string slice.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                Self::parse(&String::deserialize(from)?).map_err(de::Error::custom)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}

id!(
    /// A kops cluster name, from the `KubernetesCluster` tag. It is a DNS name, so it never
    /// contains an EC2 filter wildcard.
    Cluster,
    is_dns_like,
    "a kops cluster name: letters, digits, `.`, `-` and `_`, at most 253"
);
id!(
    /// An etcd cluster: the part after `k8s.io/etcd/` in a volume's tag key, e.g. `main`, `events`,
    /// `cilium`.
    EtcdCluster,
    is_dns_like,
    "an etcd cluster name such as `main` or `events`: letters, digits, `.`, `-` and `_`"
);
id!(
    /// A member of an etcd cluster: the part before `/` in the tag's value, usually named after its
    /// zone. kops makes a DNS name from it.
    Member,
    is_dns_like,
    "an etcd member name: letters, digits, `.`, `-` and `_`"
);
id!(
    /// An EBS volume ID.
    VolumeId,
    |value| is_resource_id(value, "vol-"),
    "a volume id such as `vol-0123456789abcdef0`"
);
id!(
    /// An EBS snapshot ID.
    SnapshotId,
    |value| is_resource_id(value, "snap-"),
    "a snapshot id such as `snap-0123456789abcdef0`"
);
id!(
    /// An EC2 instance ID.
    InstanceId,
    |value| is_resource_id(value, "i-"),
    "an instance id such as `i-0123456789abcdef0`"
);
id!(
    /// An availability zone.
    Zone,
    is_dns_like,
    "an availability zone such as `eu-central-1a`"
);

id!(
    /// An AWS region.
    Region,
    is_region_name,
    "a region such as `eu-central-1`"
);

/// Returns whether `value` consists of two or more words and a number, as in `us-gov-west-1`.
fn is_region_name(value: &str) -> bool {
    const MAX_LEN: usize = 30;
    let Some((words, number)) = value.rsplit_once('-') else {
        return false;
    };
    let is_word = |word: &str| !word.is_empty() && word.bytes().all(|c| c.is_ascii_lowercase());
    let is_number = !number.is_empty() && number.bytes().all(|c| c.is_ascii_digit());
    value.len() <= MAX_LEN && words.contains('-') && words.split('-').all(is_word) && is_number
}

/// Returns whether `value` is a resource ID with the given prefix. A valid ID never contains an EC2
/// filter wildcard.
fn is_resource_id(value: &str, prefix: &str) -> bool {
    const MAX_LEN: usize = 255;
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | ':' | '.');
    value
        .strip_prefix(prefix)
        .is_some_and(|rest| (1..=MAX_LEN).contains(&rest.len()) && rest.chars().all(allowed))
}

/// Returns whether `value` has the length and characters of a DNS name, also allowing `_`.
fn is_dns_like(value: &str) -> bool {
    const MAX_LEN: usize = 253;
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    (1..=MAX_LEN).contains(&value.len()) && value.chars().all(allowed)
}

/// Identifies an etcd cluster within a kops cluster. Its members are snapshotted at the same time,
/// and evaluated and pruned together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EtcdClusterId {
    /// The kops cluster.
    pub cluster: Cluster,
    /// The etcd cluster's name, such as `main`.
    pub name: EtcdCluster,
}

impl EtcdClusterId {
    /// Returns whether this is `main`, the etcd cluster that Kubernetes cannot run without.
    pub(crate) fn is_main(&self) -> bool {
        self.name.as_str() == etcd_backup_contract::defaults::ETCD_CLUSTER
    }

    /// Returns the `Name` tag by which kops finds a member's volume
    /// (`pkg/model/master_volumes.go`). Pass `*` to match all members.
    #[must_use]
    pub fn volume_name(&self, member: &str) -> String {
        format!("{member}.etcd-{}.{}", self.name, self.cluster)
    }

    /// Returns the key that sorts a cluster's etcd clusters as messages list them.
    pub(crate) fn main_first(&self) -> (bool, &EtcdCluster) {
        (!self.is_main(), &self.name)
    }
}

impl fmt::Display for EtcdClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.name, self.cluster)
    }
}

/// The member that a snapshot belongs to, independent of the volume's id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MemberRef {
    /// The etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// The member's name within the etcd cluster.
    pub member: Member,
}

impl MemberRef {
    /// Names one of the member's volumes as the subject of a message, with the nodes that have it.
    pub(crate) fn volume_subject(&self, volume: &VolumeId, nodes: &[InstanceId]) -> Text {
        let (member, name) = (&self.member, &self.etcd_cluster.name);
        if nodes.is_empty() {
            return Text::subject(format!("{volume} (member {member} of {name})"));
        }
        Text::subject(format!(
            "{volume} (member {member} of {name}, on {})",
            join(nodes)
        ))
    }
}

impl fmt::Display for MemberRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "member {} of {}", self.member, self.etcd_cluster)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_name_rejects_wildcards() {
        assert!(Cluster::parse("k8s.example.com").is_ok());
        for bad in ["", "*", "k8s.*", "a b", "a,b", "a?"] {
            assert!(Cluster::parse(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn resource_id_rejects_wildcards() {
        assert!(SnapshotId::parse("snap-0123456789abcdef0").is_ok());
        for bad in ["snap-", "snap-*", "snap-?", "vol-1", "snap-1 "] {
            assert!(SnapshotId::parse(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn regions_are_told_from_every_kind_of_zone() {
        for region in ["eu-central-1", "us-gov-west-1", "eusc-de-east-1"] {
            assert!(Region::parse(region).is_ok(), "{region}");
        }
        for zone in [
            "eu-central-1a",
            "us-west-2-lax-1a",
            "us-east-1-wl1-bos-wlz-1",
            "euc1-az1",
            "a-1",
        ] {
            assert!(Region::parse(zone).is_err(), "{zone}");
        }
    }

    #[test]
    fn invalid_id_error_describes_accepted_format() {
        let error = VolumeId::parse("snap-1")
            .expect_err("a snapshot ID should be rejected")
            .to_string();
        assert_eq!(
            error,
            "`snap-1` is not a volume id such as `vol-0123456789abcdef0`"
        );
    }
}
