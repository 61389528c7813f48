//! Whether protokube, etcd-manager and kops would find the right volume for each member.

use crate::contract::restore::Acceptance;
use crate::model::ec2::ids::{Lineage, VolumeId, Zone};
use crate::model::ec2::volume::Volume;
use crate::model::ec2::{printable, tags};
use crate::model::kops::discovery::{etcd_manager, is_among, kops, listed, live, protokube};
use crate::model::kops::generation::Generation;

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
pub(crate) fn complaints(acceptance: &Acceptance) -> String {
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
