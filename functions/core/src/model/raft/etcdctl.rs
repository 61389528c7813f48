//! Builds `etcdctl` commands for a cluster's etcd version.

use std::fmt::Display;

use etcd_backup_contract::advice::{Shell, Text, Tool};
use etcd_backup_contract::findings::{EtcdId, Layout};
use etcd_backup_contract::{links, text};

use super::verdict::VerdictTag;
use crate::model::ec2::ids::{EtcdCluster, Member};

/// The `etcdctl` variant that ships with a cluster's etcd version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EtcdctlVersion {
    V2,
    EarlyV3,
    Current,
}

impl EtcdctlVersion {
    /// Infers the `etcdctl` variant from the first verdict that has a Raft position.
    pub(crate) fn from_verdicts(verdicts: impl IntoIterator<Item = VerdictTag>) -> Self {
        for verdict in verdicts {
            let Some(position) = verdict.position else {
                continue;
            };
            if verdict.early_version.is_some() {
                return Self::EarlyV3;
            }
            // The revision and voters come from the database, which etcd 2 does not have.
            if position.revision.is_none() && position.voters.is_none() {
                return Self::V2;
            }
            break;
        }
        Self::Current
    }

    /// Returns instructions for checking member health, worded to continue a sentence.
    pub(crate) fn health_instructions(self, etcd_cluster: &impl Display) -> Text {
        let command = match self {
            Self::V2 => command(&["cluster-health"]),
            Self::EarlyV3 => command(&["endpoint", "health"]),
            Self::Current => command(&["endpoint", "health", "--cluster"]),
        };
        text![self.location_hint(etcd_cluster), ": ", command]
    }

    /// Returns the commands that check the local member. Only the JSON output has the revision.
    pub(crate) fn member_checks(self) -> Vec<Shell> {
        if self == Self::V2 {
            return vec![command(&["cluster-health"])];
        }
        vec![
            command(&["endpoint", "health"]),
            command(&["endpoint", "status", "-w", "json"]),
        ]
    }

    /// Returns the commands that compare all members of a [current](Self::Current) etcd.
    pub(crate) fn cluster_checks() -> [Shell; 2] {
        [
            command(&["endpoint", "status", "--cluster", "-w", "json"]),
            command(&["endpoint", "hashkv", "--cluster"]),
        ]
    }

    pub(crate) fn delete_prefix(self, prefix: &str) -> Shell {
        match self {
            Self::V2 => command(&["rm", "--recursive", prefix]),
            Self::EarlyV3 | Self::Current => command(&["del", "--prefix", prefix]),
        }
    }

    /// Returns instructions for saving a running member's data, worded to continue a sentence.
    pub(crate) fn save_instructions(
        self,
        etcd_cluster: &EtcdCluster,
        layout: Option<Layout>,
    ) -> Text {
        // With etcd 2, `etcdctl backup` would only copy the damaged files.
        if self == Self::V2 {
            return "by exporting the objects with kubectl".into();
        }
        // etcdctl runs in etcd's container. etcd-manager's has the node's files under `/rootfs`, and
        // protokube's has only the member's data directory.
        let (path, place) = if layout == Some(Layout::Protokube) {
            let suffix = if etcd_cluster.as_str() == "main" {
                String::new()
            } else {
                format!("-{etcd_cluster}")
            };
            let path = format!("/var/etcd/data{suffix}/saved.db");
            (path, "that file off the member's volume".to_owned())
        } else {
            let on_node = format!("/root/{etcd_cluster}.db");
            (
                format!("/rootfs{on_node}"),
                format!("{on_node} off that node"),
            )
        };
        text![
            self.location_hint(etcd_cluster),
            ", and copy {place}: ",
            command(&["snapshot", "save", &path])
        ]
    }

    fn location_hint(self, etcd_cluster: &impl Display) -> Text {
        let which = if self == Self::EarlyV3 { "each" } else { "a" };
        text![
            "with etcdctl for {etcd_cluster} on {which} control-plane node (",
            links::ETCDCTL_ON_NODE,
            ")"
        ]
    }
}

pub(crate) fn list_members() -> Shell {
    command(&["member", "list"])
}

/// Builds `etcdctl member remove` with a placeholder, for a member whose ID is unknown.
pub(crate) fn remove_member(member: &Member) -> Shell {
    command(&["member", "remove", &format!("OLD_ID_OF_{member}")])
}

pub(crate) fn remove_member_id(id: EtcdId) -> Shell {
    command(&["member", "remove", &String::from(id)])
}

pub(crate) fn disarm_alarms() -> Shell {
    command(&["alarm", "disarm"])
}

fn command(arguments: &[&str]) -> Shell {
    Shell::new(Tool::Etcdctl, arguments)
}

#[cfg(test)]
mod tests {
    use etcd_backup_contract::advice::Part;

    use super::*;
    use crate::model::fixtures::{main_etcd_cluster, ok_verdict_tag};

    /// kops mounts the node's root at `/rootfs` (`pkg/model/components/etcdmanager/model.go`).
    #[test]
    fn saved_snapshot_outlives_the_container() {
        let step = EtcdctlVersion::Current.save_instructions(&main_etcd_cluster().name, None);
        let Some(Part::Run(save)) = step.parts().last() else {
            panic!("the instructions should end with a command");
        };
        let on_node = save.arguments[2].strip_prefix("/rootfs").unwrap();
        assert!(step.first_step().contains(&format!(" {on_node} ")));
    }

    /// etcd's CHANGELOG-3.3 adds `endpoint --cluster` and `endpoint hashkv`, and `etcdctl` 3.1 and
    /// 3.2 refuse both.
    #[test]
    fn commands_match_etcd_version_in_verdict() {
        let current = ok_verdict_tag("a", 7, 7);
        for (tag, check, delete) in [
            ("ok term=2 last=2.7 commit=7", "cluster-health", "rm"),
            (&format!("{current} etcd=3.2"), "endpoint health", "del"),
            (&current, "endpoint health --cluster", "del"),
        ] {
            let written = VerdictTag::parse(tag).unwrap().to_string();
            let etcdctl = EtcdctlVersion::from_verdicts(
                ["corrupt", &written]
                    .into_iter()
                    .filter_map(VerdictTag::parse),
            );
            let step = etcdctl.health_instructions(&main_etcd_cluster().name);
            let expected = Part::Run(Shell::new(Tool::Etcdctl, check.split(' ')));
            assert_eq!(step.parts().last(), Some(&expected));
            assert_eq!(etcdctl.delete_prefix("/a/").arguments[0], delete);
        }
    }
}
