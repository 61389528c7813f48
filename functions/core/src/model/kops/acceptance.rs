//! Checks that protokube, etcd-manager and kops would find the correct volume for each member.

use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::printable;
use etcd_backup_contract::restore::Acceptance;

use crate::model::ec2::ids::{MemberRef, VolumeId, Zone};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{
    contains_member, etcd_manager_member, listed_members, live_member_volumes, matches_kops_filter,
    protokube_member,
};
use crate::model::kops::generation::KopsGeneration;

/// The volume and zone that protokube, etcd-manager and kops should find for a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpectedVolume {
    /// The member.
    pub member_ref: MemberRef,
    /// The volume that the member should use.
    pub volume: VolumeId,
    /// The zone in which the member's control-plane node looks for the volume.
    pub zone: Zone,
    /// Whether kops created the member's volume with encryption, if known. kops cannot change this
    /// setting.
    pub encrypted: Option<bool>,
    /// The cluster's kops generation, which determines the discovery tags. If `None`, it is
    /// inferred from the volume's tags.
    pub generation: Option<KopsGeneration>,
    /// The program that wrote the volume's data, if `verify` has read it.
    pub layout: Option<Layout>,
}

/// Describes how protokube and etcd-manager handle several volumes for one member.
const AMBIGUOUS_VOLUME_MESSAGE: &str = "ambiguous, it may pick any of them";
/// Describes how kops handles several volumes for one member.
const KOPS_DUPLICATE_MESSAGE: &str = "it fails with the error `found multiple Volumes with name`";

/// Applies the protokube, etcd-manager and kops discovery filters to `volumes`, and compares the
/// results with `expected`.
#[must_use]
pub fn check_acceptance(volumes: &[Volume], expected: &[ExpectedVolume]) -> Acceptance {
    let present: Vec<&Volume> = volumes
        .iter()
        .filter(|volume| !volume.is_deleting_or_deleted())
        .collect();
    let searches: Vec<VolumeSearch<'_>> = expected
        .iter()
        .map(|expected| VolumeSearch {
            volumes: &present,
            expected,
        })
        .collect();
    Acceptance {
        protokube: run_check(&searches, VolumeSearch::check_protokube),
        etcd_manager: run_check(&searches, VolumeSearch::check_etcd_manager),
        kops: run_check(&searches, VolumeSearch::check_kops),
    }
}

/// Runs one program's check for all members, and returns `ok` or the problems found.
fn run_check<'a>(
    searches: &[VolumeSearch<'a>],
    check: fn(&VolumeSearch<'a>) -> Option<String>,
) -> String {
    let mut problems = Vec::new();
    for search in searches {
        if let Some(problem) = check(search) {
            problems.push(format!("member {}: {problem}", search.member()));
        }
    }
    if problems.is_empty() {
        Acceptance::OK.to_owned()
    } else {
        problems.join("; ")
    }
}

/// Describes each program's problems, omitting programs that have none.
pub(crate) fn describe_problems(acceptance: &Acceptance) -> String {
    let verdicts = [
        ("protokube", &acceptance.protokube),
        ("etcd-manager", &acceptance.etcd_manager),
        ("kops", &acceptance.kops),
    ];
    let mut problems = Vec::new();
    for (program, verdict) in verdicts {
        if verdict != Acceptance::OK {
            problems.push(format!("{program}: {verdict}"));
        }
    }
    problems.join("; ")
}

/// Simulates each program's search for one member's volume. Each check returns a problem
/// description, or `None` if it passes.
struct VolumeSearch<'a> {
    /// The volumes that are not being deleted.
    volumes: &'a [&'a Volume],
    expected: &'a ExpectedVolume,
}

impl VolumeSearch<'_> {
    fn check_protokube(&self) -> Option<String> {
        let caveat = match self.generation() {
            KopsGeneration::UpTo1_8 => "",
            KopsGeneration::UpTo1_25 => {
                ". This matters only if the cluster has a legacy etcd, without etcd-manager"
            }
            KopsGeneration::From1_26 => return None,
        };
        let etcd_cluster = &self.expected.member_ref.etcd_cluster;
        let is_match = |tags: &Tags| protokube_member(tags, etcd_cluster) == Some(self.member());
        let problem = self
            .check_unique_match(is_match, AMBIGUOUS_VOLUME_MESSAGE)
            .or_else(|| self.check_unlisted_members())?;
        Some(format!("{problem}{caveat}"))
    }

    fn check_etcd_manager(&self) -> Option<String> {
        let roles = self.generation().roles();
        if roles.is_empty() {
            return self.check_tags_suit_layout();
        }
        let etcd_cluster = &self.expected.member_ref.etcd_cluster;
        // kops may have configured etcd-manager with any of these role tags, so each must work.
        for role in roles {
            let is_match =
                |tags: &Tags| etcd_manager_member(tags, etcd_cluster, role) == Some(self.member());
            if let Some(problem) = self.check_unique_match(is_match, AMBIGUOUS_VOLUME_MESSAGE) {
                return Some(format!("looking for the tag `{role}`, {problem}"));
            }
        }
        self.check_attachable()
            .or_else(|| self.check_unlisted_members())
    }

    /// Checks a volume that has only protokube's tags. They are not enough if etcd-manager wrote
    /// the data, as after a manual restore with the tags from kops' documentation.
    fn check_tags_suit_layout(&self) -> Option<String> {
        let volume = self.expected_volume()?;
        let owned_key = self.expected.member_ref.etcd_cluster.owned_key();
        if self.expected.layout != Some(Layout::EtcdManager)
            || tags::has_value(&volume.tags, &owned_key, tags::OWNED)
        {
            return None;
        }
        Some(format!(
            "it wrote the data, but does not find {} without the tag `{owned_key}={}` and, since \
             kops 1.26, `{}={}`",
            volume.id,
            tags::OWNED,
            tags::ROLE_CONTROL_PLANE,
            tags::ROLE_VALUE
        ))
    }

    fn check_kops(&self) -> Option<String> {
        let is_match = |tags: &Tags| matches_kops_filter(tags, &self.expected.member_ref);
        self.check_unique_match(is_match, KOPS_DUPLICATE_MESSAGE)
            .or_else(|| self.check_encryption())
    }

    /// Checks that the filter `is_match` matches only the expected volume, in its zone.
    /// `duplicate_message` describes the program's behavior with several matches.
    fn check_unique_match(
        &self,
        is_match: impl Fn(&Tags) -> bool,
        duplicate_message: &str,
    ) -> Option<String> {
        let expected = self.expected;
        let found: Vec<&Volume> = self
            .volumes
            .iter()
            .copied()
            .filter(|volume| is_match(&volume.tags))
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
                Some(format!("it finds {}: {duplicate_message}", ids.join(", ")))
            }
        }
    }

    /// Checks for a volume whose member is not listed in the expected volume's tag. A control-plane
    /// node would start etcd on it too, and etcd-manager would treat it as a peer
    /// (`pkg/volumes/aws/discovery.go`).
    fn check_unlisted_members(&self) -> Option<String> {
        let etcd_cluster = &self.expected.member_ref.etcd_cluster;
        let volume = self.expected_volume()?;
        let members = listed_members(&volume.tags, etcd_cluster)?;
        let (other, name) = live_member_volumes(self.volumes.iter().copied(), etcd_cluster)
            .find(|(_, name)| !contains_member(&members, name))?;
        Some(format!(
            "it also finds {} of member {}, which {} does not list",
            other.id,
            printable::value(name),
            volume.id
        ))
    }

    /// Checks that the volume's encryption matches that of the volume it replaces. kops compares
    /// this setting with the cluster spec and cannot change it (`awstasks/ebsvolume.go`,
    /// `CheckChanges`).
    fn check_encryption(&self) -> Option<String> {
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

    /// Checks that the volume has both tags that the control-plane role needs to attach it (kops
    /// `pkg/model/iam/iam_builder.go`, since 1.22).
    fn check_attachable(&self) -> Option<String> {
        let volume = self.expected_volume()?;
        let cluster = self.expected.member_ref.etcd_cluster.cluster.as_str();
        if tags::has_value(&volume.tags, tags::ROLE_MASTER, tags::ROLE_VALUE)
            && tags::has_value(&volume.tags, tags::CLUSTER, cluster)
        {
            return None;
        }
        Some(format!(
            "its role is not allowed to attach {}, which lacks kops' tags",
            volume.id
        ))
    }

    /// Returns the kops generation from the plan or, after an undo, from the old volume's tags.
    fn generation(&self) -> KopsGeneration {
        if let Some(generation) = self.expected.generation {
            return generation;
        }
        let cluster = &self.expected.member_ref.etcd_cluster.cluster;
        self.expected_volume()
            .and_then(|volume| KopsGeneration::from_tags(&volume.tags, cluster))
            .unwrap_or(KopsGeneration::NEWEST)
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
