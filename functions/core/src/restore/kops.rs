//! How kops, protokube and etcd-manager find an etcd volume, which tags kops writes for them, and
//! what they would find.

use super::membership::{is_among, listed, live};
use super::parking::originals;
use crate::contract::restore::Acceptance;
use crate::model::ec2::ids::{Cluster, EtcdClusterId, Lineage, VolumeId, Zone};
use crate::model::ec2::printable;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::marks::unpack;

/// The member for which protokube uses the volume. The tag `KubernetesCluster` must be the
/// cluster's name, and `k8s.io/role/master` must exist with any value (kops
/// `protokube/pkg/protokube/aws_volume.go`, `FindVolumes`). The etcd tag's trimmed value must be
/// two tokens around a `/`, and the first must be in the comma-separated second
/// (`pkg/etcd/cluster_spec.go`).
pub(super) fn protokube<'a>(tags: &'a Tags, etcd_cluster: &EtcdClusterId) -> Option<&'a str> {
    let is_of_cluster = tags::is(tags, tags::CLUSTER, etcd_cluster.cluster.as_str());
    let value = tags
        .get(&etcd_cluster.etcd_key())
        .filter(|_| is_of_cluster && tags.contains_key(tags::ROLE_MASTER))?;
    let (member, members) = value
        .trim()
        .split_once('/')
        .filter(|(_, members)| !members.contains('/'))?;
    members
        .split(',')
        .any(|one| one == member)
        .then_some(member)
}

/// The member for which etcd-manager uses the volume, if kops started it with this role tag. Every
/// tag that it was given must match. The text before the first `/` is the member's name
/// (etcd-manager `pkg/volumes/aws/volumes.go`, kops `pkg/model/components/etcdmanager/model.go`).
pub(super) fn etcd_manager<'a>(
    tags: &'a Tags,
    etcd_cluster: &EtcdClusterId,
    role: &str,
) -> Option<&'a str> {
    let is_found =
        tags::is(tags, &etcd_cluster.owned_key(), tags::OWNED) && tags::is(tags, role, tags::ROLE);
    let value = tags.get(&etcd_cluster.etcd_key()).filter(|_| is_found)?;
    value.split('/').next()
}

/// Whether kops uses the volume for the member. It looks at `Name` and `KubernetesCluster`, in any
/// state and zone (`upup/pkg/fi/cloudup/awstasks/ebsvolume.go`, `Find`).
pub(super) fn kops(tags: &Tags, lineage: &Lineage) -> bool {
    tags::is(tags, tags::CLUSTER, lineage.etcd_cluster.cluster.as_str())
        && tags::is(
            tags,
            tags::NAME,
            &lineage.etcd_cluster.volume_name(lineage.member.as_str()),
        )
}

/// Whether a volume with these tags claims the member: protokube or etcd-manager would use it, with
/// any role tag.
pub(crate) fn claims(tags: &Tags, lineage: &Lineage) -> bool {
    members(tags, &lineage.etcd_cluster).any(|found| found == lineage.member.as_str())
}

/// The members of the etcd cluster for which protokube or etcd-manager would use a volume with
/// these tags.
pub(super) fn members<'a>(
    tags: &'a Tags,
    etcd_cluster: &EtcdClusterId,
) -> impl Iterator<Item = &'a str> {
    protokube(tags, etcd_cluster).into_iter().chain(
        ROLES
            .iter()
            .filter_map(move |role| etcd_manager(tags, etcd_cluster, role)),
    )
}

/// The volumes that claim a member. A volume that is being deleted claims nothing.
pub(crate) fn claimants<'a>(
    volumes: &'a [Volume],
    lineage: &Lineage,
) -> impl Iterator<Item = &'a Volume> {
    volumes
        .iter()
        .filter(move |volume| !volume.is_leaving() && claims(&volume.tags, lineage))
}

/// All role tags with which kops has started etcd-manager.
pub(super) const ROLES: [&str; 2] = [tags::ROLE_CONTROL_PLANE, tags::ROLE_MASTER];

/// Groups of kops versions that write the same tags (`pkg/model/master_volumes.go` and its
/// predecessors).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Generation {
    /// Up to 1.8. protokube mounts the volumes and starts etcd.
    UpTo1_8,
    /// 1.9 to 1.25, which also write `kubernetes.io/cluster/<cluster>`. etcd-manager starts etcd,
    /// or protokube if the cluster still has a legacy etcd (up to 1.22).
    UpTo1_25,
    /// Since 1.26, which also write `k8s.io/role/control-plane`. etcd-manager starts etcd.
    From1_26,
}

impl Generation {
    /// The generation that wrote a volume's tags. `None` if it is not an etcd volume of this
    /// cluster.
    pub(super) fn of_tags(tags: &Tags, cluster: &Cluster) -> Option<Self> {
        let owned = tags.contains_key(&format!("{}{cluster}", tags::OWNED_PREFIX));
        let is_of_cluster = owned || tags::is(tags, tags::CLUSTER, cluster.as_str());
        tags::etcd_tags(tags).next().filter(|_| is_of_cluster)?;
        Some(match (tags.contains_key(tags::ROLE_CONTROL_PLANE), owned) {
            (true, _) => Self::From1_26,
            (false, true) => Self::UpTo1_25,
            (false, false) => Self::UpTo1_8,
        })
    }

    /// The newest generation that the cluster's volumes and snapshots show. A snapshot may be older
    /// than the last upgrade of kops, and etcd-manager would not find a volume without the current
    /// tags. If nothing shows a generation, it is the newest one: an extra tag does no harm until
    /// kops removes it.
    pub(super) fn known(volumes: &[Volume], snapshots: &[Snapshot], cluster: &Cluster) -> Self {
        let of_volumes = volumes
            .iter()
            .map(|volume| Self::of_volume(volume, cluster));
        let is_of_cluster = |tags: &&Tags| tags::is(tags, tags::SNAPSHOT_CLUSTER, cluster.as_str());
        // Other tools may have copied only some of the volume's tags to their snapshots. Ours have
        // all of them.
        let ours = snapshots
            .iter()
            .map(|snapshot| &snapshot.tags)
            .filter(is_of_cluster);
        let of_snapshots = ours.map(|tags| Self::of_tags(&unpack(tags)?, cluster));
        let mut known = None;
        for told in of_volumes.chain(of_snapshots) {
            known = known.max(told);
            if known == Some(Self::From1_26) {
                break;
            }
        }
        known.unwrap_or(Self::From1_26)
    }

    /// The generation by the tags that a volume has, or had before it was retired. A volume that
    /// was made from a snapshot does not count, because kops never makes one: a person did, and may
    /// have left out tags.
    fn of_volume(volume: &Volume, cluster: &Cluster) -> Option<Self> {
        let before = originals(&volume.tags).and_then(|tags| Self::of_tags(&tags, cluster));
        let told = Self::of_tags(&volume.tags, cluster).max(before)?;
        (volume.snapshot.is_none() || told == Self::From1_26).then_some(told)
    }

    /// The role tags with which this generation may have started etcd-manager. None: it starts etcd
    /// without it.
    pub(super) fn roles(self) -> &'static [&'static str] {
        match self {
            Self::UpTo1_8 => &[],
            Self::UpTo1_25 => &[tags::ROLE_MASTER],
            Self::From1_26 => &ROLES,
        }
    }

    /// The tags that only some generations write.
    pub(super) fn tags(self, etcd_cluster: &EtcdClusterId) -> Tags {
        let owned =
            (self >= Self::UpTo1_25).then(|| (etcd_cluster.owned_key(), tags::OWNED.to_owned()));
        let role = (self >= Self::From1_26)
            .then(|| (tags::ROLE_CONTROL_PLANE.to_owned(), tags::ROLE.to_owned()));
        owned.into_iter().chain(role).collect()
    }
}

/// The volume that the programs should find for a member, and its zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expected {
    /// The member.
    pub lineage: Lineage,
    /// Its volume.
    pub volume: VolumeId,
    /// Its zone, in which the member's master looks for it.
    pub zone: Zone,
    /// Whether kops made the member's volume encrypted, if that is known. kops cannot change it.
    pub encrypted: Option<bool>,
    /// The generation of the cluster's kops, which decides what the programs look for. `None`: the
    /// volume's own tags show it.
    pub generation: Option<Generation>,
}

/// Applies the filters of the cluster's programs to the volumes that EC2 lists.
#[must_use]
pub fn acceptance(volumes: &[Volume], expected: &[Expected]) -> Acceptance {
    let present: Vec<&Volume> = volumes
        .iter()
        .filter(|volume| !volume.is_leaving())
        .collect();
    let verdict = |judge: &dyn Fn(&Expected) -> Option<String>| {
        let complaints: Vec<String> = expected
            .iter()
            .filter_map(|one| {
                judge(one).map(|complaint| format!("member {}: {complaint}", one.lineage.member))
            })
            .collect();
        if complaints.is_empty() {
            Acceptance::OK.to_owned()
        } else {
            complaints.join("; ")
        }
    };
    Acceptance {
        protokube: verdict(&|one| protokube_finds(&present, one)),
        etcd_manager: verdict(&|one| etcd_manager_finds(&present, one)),
        kops: verdict(&|one| kops_finds(&present, one)),
    }
}

/// What the programs would do instead; programs without a complaint are left out.
pub(super) fn complaints(acceptance: &Acceptance) -> String {
    let said = [
        ("protokube", &acceptance.protokube),
        ("etcd-manager", &acceptance.etcd_manager),
        ("kops", &acceptance.kops),
    ];
    let complaints = said.iter().filter(|(_, said)| *said != Acceptance::OK);
    complaints
        .map(|(program, said)| format!("{program}: {said}"))
        .collect::<Vec<_>>()
        .join("; ")
}

fn protokube_finds(volumes: &[&Volume], expected: &Expected) -> Option<String> {
    let generation = generation(volumes, expected);
    let takes = |volume: &&&Volume| {
        protokube(&volume.tags, &expected.lineage.etcd_cluster) == Some(member(expected))
    };
    let complaint = complaint(
        volumes,
        takes,
        expected,
        "ambiguous, it may pick any of them",
    );
    let complaint = complaint.or_else(|| unlisted(volumes, expected))?;
    match generation {
        Generation::UpTo1_8 => Some(complaint),
        Generation::UpTo1_25 => Some(format!(
            "{complaint}. This matters only if the cluster has a legacy etcd, without etcd-manager"
        )),
        Generation::From1_26 => None,
    }
}

fn etcd_manager_finds(volumes: &[&Volume], expected: &Expected) -> Option<String> {
    let roles = generation(volumes, expected).roles();
    if roles.is_empty() {
        return None;
    }
    let role_complaint = |role: &&str| {
        let takes = |volume: &&&Volume| {
            etcd_manager(&volume.tags, &expected.lineage.etcd_cluster, role)
                == Some(member(expected))
        };
        let complaint = complaint(
            volumes,
            takes,
            expected,
            "ambiguous, it may pick any of them",
        )?;
        Some(format!("looking for the tag `{role}`, {complaint}"))
    };
    let complaint = roles.iter().find_map(role_complaint);
    complaint
        .or_else(|| cannot_attach(volumes, expected))
        .or_else(|| unlisted(volumes, expected))
}

/// A master also starts etcd on a volume of a member that the expected volume does not list, and
/// etcd-manager takes it for a peer (`pkg/volumes/aws/discovery.go`).
fn unlisted(volumes: &[&Volume], expected: &Expected) -> Option<String> {
    let etcd_cluster = &expected.lineage.etcd_cluster;
    let members = listed(
        &volumes
            .iter()
            .find(|volume| volume.id == expected.volume)?
            .tags,
        etcd_cluster,
    )?;
    let (other, name) =
        live(volumes.iter().copied(), etcd_cluster).find(|(_, name)| !is_among(&members, name))?;
    Some(format!(
        "it also finds {} of member {}, which {} does not list",
        other.id,
        printable::value(name),
        expected.volume
    ))
}

fn kops_finds(volumes: &[&Volume], expected: &Expected) -> Option<String> {
    let takes = |volume: &&&Volume| kops(&volume.tags, &expected.lineage);
    complaint(
        volumes,
        takes,
        expected,
        "it stops with the error `found multiple Volumes with name`",
    )
    .or_else(|| otherwise_encrypted(volumes, expected))
}

/// The generation of kops, which the plan knows. After an undo, the old volume's own tags show it
/// again.
fn generation(volumes: &[&Volume], expected: &Expected) -> Generation {
    let by_tags = || {
        let volume = volumes.iter().find(|volume| volume.id == expected.volume)?;
        Generation::of_tags(&volume.tags, &expected.lineage.etcd_cluster.cluster)
    };
    expected
        .generation
        .or_else(by_tags)
        .unwrap_or(Generation::From1_26)
}

fn member(one: &Expected) -> &str {
    one.lineage.member.as_str()
}

/// What is wrong if the program does not find exactly the expected volume, in its zone.
fn complaint(
    volumes: &[&Volume],
    takes: impl Fn(&&&Volume) -> bool,
    expected: &Expected,
    of_several: &str,
) -> Option<String> {
    let found: Vec<&&Volume> = volumes.iter().filter(takes).collect();
    match found.as_slice() {
        [] => Some(format!("it does not find {}", expected.volume)),
        [volume] if volume.id == expected.volume && volume.zone == expected.zone => None,
        [volume] if volume.id == expected.volume => Some(format!(
            "it finds {} in {}, while its control-plane node is in {}",
            volume.id, volume.zone, expected.zone
        )),
        [volume] => Some(format!("it finds {}, not {}", volume.id, expected.volume)),
        several => {
            let ids: Vec<&str> = several.iter().map(|volume| volume.id.as_str()).collect();
            Some(format!("it finds {}: {of_several}", ids.join(", ")))
        }
    }
}

/// kops compares the volume with the cluster's spec, and cannot change it (`awstasks/ebsvolume.go`,
/// `CheckChanges`).
fn otherwise_encrypted(volumes: &[&Volume], expected: &Expected) -> Option<String> {
    let volume = volumes.iter().find(|volume| volume.id == expected.volume)?;
    let differs = expected
        .encrypted
        .is_some_and(|encrypted| encrypted != volume.encrypted);
    let is = if volume.encrypted {
        "is encrypted"
    } else {
        "is not encrypted"
    };
    differs.then(|| {
        format!(
            "it stops with `Field cannot be changed: Encrypted`, unless the cluster's spec has \
             been changed: {} {is}, unlike the volume that it replaces",
            volume.id
        )
    })
}

/// The masters' own role may only attach volumes that have these two tags (kops
/// `pkg/model/iam/iam_builder.go`, since 1.22).
fn cannot_attach(volumes: &[&Volume], expected: &Expected) -> Option<String> {
    let volume = volumes.iter().find(|volume| volume.id == expected.volume)?;
    let cluster = expected.lineage.etcd_cluster.cluster.as_str();
    let may = tags::is(&volume.tags, tags::ROLE_MASTER, tags::ROLE)
        && tags::is(&volume.tags, tags::CLUSTER, cluster);
    (!may).then(|| {
        format!(
            "its role may not attach {}, which lacks kops' tags",
            volume.id
        )
    })
}
