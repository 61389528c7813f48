//! The operator's checks that etcd runs on the restored data. An empty etcd is healthy too, and the
//! Kubernetes API answers on it, so only the revision tells them apart.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::humanize::{agree, etcd_clusters, format_list};
use etcd_backup_contract::{links, text};

use crate::model::ec2::ids::{EtcdCluster, Member};
use crate::model::ec2::volume::Volume;
use crate::model::members::MembershipHealth;
use crate::model::raft::etcdctl::EtcdctlVersion;
use crate::model::snapshot::{ManagedSnapshot, Snapshot};

/// The members of one etcd cluster that should be running.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StartedMembers {
    pub etcd_cluster: EtcdCluster,
    pub members: BTreeSet<Member>,
    /// The highest revision in their snapshots, if `verify` has recorded any.
    pub revision: Option<i64>,
}

impl StartedMembers {
    /// Returns the members that have a volume.
    pub(crate) fn with_volumes(
        health: &MembershipHealth<'_>,
        backups: &[ManagedSnapshot],
        copies: &[Snapshot],
    ) -> Self {
        let volumes = &health.member_list.volumes;
        let revision = |volume: &Volume| {
            let source = volume.snapshot.as_ref()?;
            if let Some(backup) = backups.iter().find(|it| it.id == *source) {
                return backup.position()?.revision;
            }
            let copy = copies.iter().find(|it| it.id == *source)?;
            copy.to_managed_or_copy()?.position()?.revision
        };
        Self {
            etcd_cluster: health.etcd_cluster.name.clone(),
            members: volumes.iter().map(|(member, _)| member.clone()).collect(),
            revision: volumes
                .iter()
                .filter_map(|(_, volume)| revision(volume))
                .max(),
        }
    }
}

/// Returns the instruction to check only these members. `--cluster` would fail for the others.
pub(crate) fn check_members(etcdctl: EtcdctlVersion, all: &[StartedMembers]) -> Text {
    let expected = match expected_revisions(all) {
        Some(revisions) => Some(text!["Expect {revisions}"]),
        None if etcdctl == EtcdctlVersion::V2 => {
            Some("Expect any other member to be unreachable".into())
        }
        None => None,
    };
    let most_members = all.iter().map(|started| started.members.len()).max();
    let node = agree(
        most_members.unwrap_or_default(),
        "its node",
        "each of their nodes",
    );
    text![
        "Check the health of ",
        describe_members(all),
        ", with etcdctl on {node} (",
        links::ETCDCTL_ON_NODE,
        "): ",
        Text::join(etcdctl.member_checks(), ", ")
    ]
    .and(expected)
}

/// Returns the instruction to check etcd clusters of which all members should be running.
pub(crate) fn check_etcd(etcdctl: EtcdctlVersion, all: &[StartedMembers]) -> Text {
    let has_peers = all.iter().any(|started| started.members.len() > 1);
    if !has_peers || etcdctl != EtcdctlVersion::Current {
        return check_members(etcdctl, all);
    }
    let mut expected = Vec::from_iter(expected_revisions(all));
    expected.push("equal hashes at equal revisions".to_owned());
    text![
        "When all members run, check ",
        etcd_clusters(all.iter().map(|started| &started.etcd_cluster)),
        " with etcdctl on a control-plane node (",
        links::ETCDCTL_ON_NODE,
        "): ",
        Text::join(EtcdctlVersion::cluster_checks(), ", "),
        ". Expect ",
        expected.join(", and "),
        // Cilium's members all advertise one name, as do all members with `APIServerNodes`.
        ". If a `member_id` repeats, ask each node without `--cluster`"
    ]
}

fn describe_members(all: &[StartedMembers]) -> String {
    let groups = all.chunk_by(|left, right| left.members == right.members);
    let groups = groups.map(|group| {
        let members = &group[0].members;
        let noun = agree(members.len(), "member", "members");
        let names = etcd_clusters(group.iter().map(|started| &started.etcd_cluster));
        format!("{noun} {} of {names}", format_list(members))
    });
    groups.collect::<Vec<_>>().join(", and ")
}

fn expected_revisions(all: &[StartedMembers]) -> Option<String> {
    let revisions = all.iter().filter_map(|started| {
        let (revision, name) = (started.revision?, &started.etcd_cluster);
        Some(format!("{revision} for {name}"))
    });
    let revisions = format_list(revisions);
    (!revisions.is_empty()).then(|| format!("a `revision` of at least {revisions}"))
}
