//! Whether protokube, etcd-manager and kops would find the right volume for each member.

use etcd_backup_contract::printable;
use etcd_backup_contract::restore::Acceptance;

use crate::model::ec2::ids::{MemberRef, VolumeId, Zone};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{etcd_manager, is_among, kops, listed, live, protokube};
use crate::model::kops::generation::Generation;

/// The volume that the programs should find for a member, and its zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expected {
    /// The member.
    pub member_ref: MemberRef,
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

/// What protokube and etcd-manager do if they find several volumes of a member.
const PICKS_ANY: &str = "ambiguous, it may pick any of them";
/// What kops does then.
const KOPS_STOPS: &str = "it fails with the error `found multiple Volumes with name`";

/// Applies the filters of the cluster's programs to the volumes that EC2 lists.
#[must_use]
pub fn acceptance(volumes: &[Volume], expected: &[Expected]) -> Acceptance {
    let present: Vec<&Volume> = volumes
        .iter()
        .filter(|volume| !volume.is_leaving())
        .collect();
    let searches: Vec<Search<'_>> = expected
        .iter()
        .map(|expected| Search {
            volumes: &present,
            expected,
        })
        .collect();
    Acceptance {
        protokube: verdict(&searches, Search::protokube_complaint),
        etcd_manager: verdict(&searches, Search::etcd_manager_complaint),
        kops: verdict(&searches, Search::kops_complaint),
    }
}

/// What one program says: `ok`, or its complaints about all members.
fn verdict<'a>(searches: &[Search<'a>], complaint_of: fn(&Search<'a>) -> Option<String>) -> String {
    let mut complaints = Vec::new();
    for search in searches {
        if let Some(complaint) = complaint_of(search) {
            complaints.push(format!("member {}: {complaint}", search.member()));
        }
    }
    if complaints.is_empty() {
        Acceptance::OK.to_owned()
    } else {
        complaints.join("; ")
    }
}

/// What the programs would do instead; programs without a complaint are left out.
pub(crate) fn complaints(acceptance: &Acceptance) -> String {
    let verdicts = [
        ("protokube", &acceptance.protokube),
        ("etcd-manager", &acceptance.etcd_manager),
        ("kops", &acceptance.kops),
    ];
    let mut complaints = Vec::new();
    for (program, verdict) in verdicts {
        if verdict != Acceptance::OK {
            complaints.push(format!("{program}: {verdict}"));
        }
    }
    complaints.join("; ")
}

/// The search of the programs for the volume of one member. Each check returns its complaint, or
/// `None` if all is well.
struct Search<'a> {
    /// The volumes that are not being deleted.
    volumes: &'a [&'a Volume],
    expected: &'a Expected,
}

impl Search<'_> {
    fn protokube_complaint(&self) -> Option<String> {
        let caveat = match self.generation() {
            Generation::UpTo1_8 => "",
            Generation::UpTo1_25 => {
                ". This matters only if the cluster has a legacy etcd, without etcd-manager"
            }
            Generation::From1_26 => return None,
        };
        let etcd_cluster = &self.expected.member_ref.etcd_cluster;
        let finds = |tags: &Tags| protokube(tags, etcd_cluster) == Some(self.member());
        let complaint = self
            .not_found_alone(finds, PICKS_ANY)
            .or_else(|| self.unlisted_member())?;
        Some(format!("{complaint}{caveat}"))
    }

    fn etcd_manager_complaint(&self) -> Option<String> {
        let roles = self.generation().roles();
        let has_etcd_manager = !roles.is_empty();
        if !has_etcd_manager {
            return None;
        }
        let etcd_cluster = &self.expected.member_ref.etcd_cluster;
        // kops may have started it with any of these tags, so it must work with each.
        for role in roles {
            let finds = |tags: &Tags| etcd_manager(tags, etcd_cluster, role) == Some(self.member());
            if let Some(complaint) = self.not_found_alone(finds, PICKS_ANY) {
                return Some(format!("looking for the tag `{role}`, {complaint}"));
            }
        }
        self.cannot_attach().or_else(|| self.unlisted_member())
    }

    fn kops_complaint(&self) -> Option<String> {
        let finds = |tags: &Tags| kops(tags, &self.expected.member_ref);
        self.not_found_alone(finds, KOPS_STOPS)
            .or_else(|| self.encryption_differs())
    }

    /// Complains unless a program finds exactly the expected volume, in its zone. `finds`: the
    /// program's filter. `if_several`: what it does if it finds more than one.
    fn not_found_alone(&self, finds: impl Fn(&Tags) -> bool, if_several: &str) -> Option<String> {
        let expected = self.expected;
        let found: Vec<&Volume> = self
            .volumes
            .iter()
            .copied()
            .filter(|volume| finds(&volume.tags))
            .collect();
        match found.as_slice() {
            [] => Some(format!("it does not find {}", expected.volume)),
            [volume] if volume.id != expected.volume => {
                Some(format!("it finds {}, not {}", volume.id, expected.volume))
            }
            [volume] if volume.zone != expected.zone => Some(format!(
                "it finds {} in {}, while its control-plane node is in {}",
                volume.id, volume.zone, expected.zone
            )),
            [_] => None,
            several => {
                let ids: Vec<&str> = several.iter().map(|volume| volume.id.as_str()).collect();
                Some(format!("it finds {}: {if_several}", ids.join(", ")))
            }
        }
    }

    /// Complains of a volume of a member that the expected volume does not list. A master also
    /// starts etcd on that one, and etcd-manager takes it for a peer
    /// (`pkg/volumes/aws/discovery.go`).
    fn unlisted_member(&self) -> Option<String> {
        let etcd_cluster = &self.expected.member_ref.etcd_cluster;
        let volume = self.expected_volume()?;
        let members = listed(&volume.tags, etcd_cluster)?;
        let (other, name) = live(self.volumes.iter().copied(), etcd_cluster)
            .find(|(_, name)| !is_among(&members, name))?;
        Some(format!(
            "it also finds {} of member {}, which {} does not list",
            other.id,
            printable::value(name),
            volume.id
        ))
    }

    /// Complains if the volume is not encrypted like the one that it replaces. kops compares the
    /// volume with the cluster's spec, and cannot change it (`awstasks/ebsvolume.go`,
    /// `CheckChanges`).
    fn encryption_differs(&self) -> Option<String> {
        let volume = self.expected_volume()?;
        if self.expected.encrypted? == volume.encrypted {
            return None;
        }
        let encryption = if volume.encrypted {
            "is encrypted"
        } else {
            "is not encrypted"
        };
        Some(format!(
            "it fails with `Field cannot be changed: Encrypted` unless the cluster spec has been \
             updated: {} {encryption}, unlike the volume that it replaces",
            volume.id
        ))
    }

    /// Complains if the volume lacks one of the two tags without which the masters' own role may
    /// not attach it (kops `pkg/model/iam/iam_builder.go`, since 1.22).
    fn cannot_attach(&self) -> Option<String> {
        let volume = self.expected_volume()?;
        let cluster = self.expected.member_ref.etcd_cluster.cluster.as_str();
        if tags::is(&volume.tags, tags::ROLE_MASTER, tags::ROLE)
            && tags::is(&volume.tags, tags::CLUSTER, cluster)
        {
            return None;
        }
        Some(format!(
            "its role is not allowed to attach {}, which lacks kops' tags",
            volume.id
        ))
    }

    /// The generation of kops, which the plan knows. After an undo, the old volume's own tags show
    /// it again.
    fn generation(&self) -> Generation {
        if let Some(generation) = self.expected.generation {
            return generation;
        }
        let cluster = &self.expected.member_ref.etcd_cluster.cluster;
        self.expected_volume()
            .and_then(|volume| Generation::of_tags(&volume.tags, cluster))
            .unwrap_or(Generation::From1_26)
    }

    fn expected_volume(&self) -> Option<&Volume> {
        self.volumes
            .iter()
            .copied()
            .find(|volume| volume.id == self.expected.volume)
    }

    fn member(&self) -> &str {
        self.expected.member_ref.member.as_str()
    }
}
