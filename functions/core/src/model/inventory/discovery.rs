//! Finds each member's volume by its tags, and problems with these tags.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{printable, text};
use jiff::Timestamp;

use super::problem::MemberProblem;
use crate::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId, Member};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::tags::{self, Membership};
use crate::model::ec2::volume::Volume;

/// The etcd clusters and members discovered from volume tags.
#[derive(Debug, Default)]
pub(crate) struct VolumeDiscovery<'a> {
    pub etcd_clusters: BTreeMap<EtcdClusterId, DiscoveredEtcdCluster<'a>>,
    /// Warnings about ambiguous or invalid tags.
    pub warnings: Vec<Warning>,
}

impl VolumeDiscovery<'_> {
    /// Returns whether any of this kops cluster's etcd clusters has volumes.
    pub(super) fn has_volumes(&self, cluster: &Cluster) -> bool {
        self.etcd_clusters
            .keys()
            .any(|etcd_cluster| etcd_cluster.cluster == *cluster)
    }
}

/// An etcd cluster's volumes.
#[derive(Debug)]
pub(crate) struct DiscoveredEtcdCluster<'a> {
    pub members: Vec<DiscoveredMember<'a>>,
    pub oldest_volume: Option<Timestamp>,
}

/// One member of an etcd cluster, with its volume. If several volumes claim the member, there is
/// one entry per volume.
#[derive(Debug)]
pub(crate) struct DiscoveredMember<'a> {
    /// The member name, or `None` if the volume's tag cannot be parsed.
    pub member: Option<Member>,
    /// The volume to report in the response.
    pub volume: Option<&'a Volume>,
    /// Whether to snapshot the volume, even if there is a problem.
    take_snapshot: bool,
    pub problem: Option<MemberProblem>,
}

/// A member and one of its volumes that can be snapshotted.
#[derive(Debug)]
pub(crate) struct SnapshotTarget<'a> {
    pub member: Member,
    pub volume: &'a Volume,
}

impl<'a> DiscoveredMember<'a> {
    pub(super) fn without_volume(member: &Member, problem: MemberProblem) -> Self {
        Self {
            member: Some(member.clone()),
            volume: None,
            take_snapshot: false,
            problem: Some(problem),
        }
    }

    /// Returns the member and volume to snapshot, if any.
    pub(crate) fn snapshot_target(&self) -> Option<SnapshotTarget<'a>> {
        if !self.take_snapshot {
            return None;
        }
        Some(SnapshotTarget {
            member: self.member.clone()?,
            volume: self.volume?,
        })
    }
}

/// Discovers the etcd clusters and members in scope from volume tags.
pub(crate) fn discover<'a>(volumes: &'a [Volume], scope: &Scope) -> VolumeDiscovery<'a> {
    let mut warnings = Vec::new();
    let mut claims: BTreeMap<EtcdClusterId, Vec<VolumeClaim<'a>>> = BTreeMap::new();
    let mut deferred = Vec::new();
    for volume in volumes {
        for claim in parse_claims(volume, scope, &mut warnings) {
            if claim.lacks_cluster_tag() && !volume.is_attached() {
                deferred.push(claim);
            } else {
                claims
                    .entry(claim.etcd_cluster.clone())
                    .or_default()
                    .push(claim);
            }
        }
    }

    // A detached volume without the cluster tag may have been set aside deliberately. Process such
    // volumes last. Accept a volume's claim only if its member is in the other volumes' member
    // lists and has no other volume.
    for claim in deferred {
        if let Some(others) = claims.get_mut(&claim.etcd_cluster)
            && claim.is_missing_from(others)
        {
            others.push(claim);
        } else if let Some(problem) = &claim.problem {
            let etcd_cluster = &claim.etcd_cluster;
            let message = text!["{etcd_cluster}: ", problem.message()];
            warnings.push(etcd_cluster.warning(WarningType::VolumeTagsUnclear, message));
        }
    }

    let mut etcd_clusters = BTreeMap::new();
    for (etcd_cluster, claims) in claims {
        let found = find_members(&etcd_cluster, &claims, &mut warnings);
        etcd_clusters.insert(etcd_cluster, found);
    }
    VolumeDiscovery {
        etcd_clusters,
        warnings,
    }
}

/// A volume's claim to a member, parsed from its etcd tag.
struct VolumeClaim<'a> {
    etcd_cluster: EtcdClusterId,
    volume: &'a Volume,
    /// The parsed tag value, or `None` if it is invalid.
    membership: Option<Membership>,
    problem: Option<MemberProblem>,
}

impl<'a> VolumeClaim<'a> {
    fn parse(etcd_cluster: EtcdClusterId, volume: &'a Volume, name: &str, value: &str) -> Self {
        let membership = Membership::parse(value);
        let problem = if !volume.tags.contains_key(tags::CLUSTER) {
            Some(missing_cluster_tag_problem(volume))
        } else if tags::etcd_tags(&volume.tags).count() > 1 {
            Some(multiple_etcd_tags_problem(volume))
        } else if let Err(reason) = &membership {
            Some(MemberProblem::InvalidEtcdTag {
                volume: volume.id.clone(),
                key: format!("{}{name}", tags::ETCD_PREFIX),
                reason: reason.to_string(),
            })
        } else {
            None
        };
        Self {
            etcd_cluster,
            volume,
            membership: membership.ok(),
            problem,
        }
    }

    fn lacks_cluster_tag(&self) -> bool {
        matches!(self.problem, Some(MemberProblem::MissingClusterTag { .. }))
    }

    fn claims_member(&self, member: &Member) -> bool {
        self.membership
            .as_ref()
            .is_some_and(|membership| membership.member == *member)
    }

    /// Returns whether this volume's member is in the member lists of `others`, but has no volume
    /// among them.
    fn is_missing_from(&self, others: &[Self]) -> bool {
        let Some(Membership { member, .. }) = &self.membership else {
            return false;
        };
        let is_listed = others
            .iter()
            .filter_map(|other| other.membership.as_ref())
            .any(|other| other.members.contains(member));
        is_listed && !others.iter().any(|other| other.claims_member(member))
    }
}

/// Returns the volume's claims that are in scope. Warns about tags with an invalid cluster or etcd
/// cluster name.
fn parse_claims<'a>(
    volume: &'a Volume,
    scope: &Scope,
    warnings: &mut Vec<Warning>,
) -> Vec<VolumeClaim<'a>> {
    let tagged = volume.tags.get(tags::CLUSTER).map(String::as_str);
    let Some(cluster) = tagged.or_else(|| owning_cluster(volume)) else {
        return Vec::new();
    };
    let mut claims = Vec::new();
    for (name, value) in tags::etcd_tags(&volume.tags) {
        match (Cluster::parse(cluster), EtcdCluster::parse(name)) {
            (Ok(cluster), Ok(parsed_name)) => {
                let etcd_cluster = EtcdClusterId {
                    cluster,
                    name: parsed_name,
                };
                if scope.contains(&etcd_cluster) {
                    claims.push(VolumeClaim::parse(etcd_cluster, volume, name, value));
                }
            }
            (Err(reason), _) | (_, Err(reason)) => {
                let message = format!("volume {} is ignored: {reason}", volume.id);
                warnings.push(Warning::new(WarningType::VolumeTagsUnclear, message));
            }
        }
    }
    claims
}

/// Returns the cluster name from the ownership tag that etcd-manager uses, as a fallback for a
/// missing `KubernetesCluster` tag.
fn owning_cluster(volume: &Volume) -> Option<&str> {
    volume
        .tags
        .iter()
        .filter(|(_, value)| *value == tags::OWNED)
        .find_map(|(key, _)| key.strip_prefix(tags::OWNED_PREFIX))
}

/// Returns the members listed in an etcd cluster's claims, each with its volumes. Volumes with
/// invalid tags come last.
fn find_members<'a>(
    etcd_cluster: &EtcdClusterId,
    claims: &[VolumeClaim<'a>],
    warnings: &mut Vec<Warning>,
) -> DiscoveredEtcdCluster<'a> {
    // A volume that is being deleted keeps its tags, but does not conflict with its replacement.
    let has_live_volume = claims
        .iter()
        .any(|claim| !claim.volume.is_deleting_or_deleted());
    let effective_claims: Vec<&VolumeClaim<'a>> = claims
        .iter()
        .filter(|claim| !has_live_volume || !claim.volume.is_deleting_or_deleted())
        .collect();

    let mut members = Vec::new();
    for member in expected_members(etcd_cluster, &effective_claims, warnings) {
        members.extend(find_member_volumes(member, claims));
    }
    for claim in effective_claims {
        if claim.membership.is_none() {
            members.push(DiscoveredMember {
                member: None,
                volume: Some(claim.volume),
                take_snapshot: false,
                problem: claim.problem.clone(),
            });
        }
    }
    DiscoveredEtcdCluster {
        members,
        oldest_volume: claims.iter().map(|claim| claim.volume.created).min(),
    }
}

/// Returns every member listed in any claim. Warns if the lists differ.
fn expected_members<'c>(
    etcd_cluster: &EtcdClusterId,
    claims: &[&'c VolumeClaim<'_>],
    warnings: &mut Vec<Warning>,
) -> BTreeSet<&'c Member> {
    let lists: BTreeSet<&'c BTreeSet<Member>> = claims
        .iter()
        .filter_map(|&claim| Some(&claim.membership.as_ref()?.members))
        .collect();
    if lists.len() > 1 {
        let lists: Vec<String> = lists.iter().map(|list| join_names(list)).collect();
        let message = format!(
            "{etcd_cluster}: the volumes' tags list different members ({}). The backup expects \
             every member that any of them lists",
            lists.join(" / ")
        );
        warnings.push(etcd_cluster.warning(WarningType::VolumeTagsUnclear, message));
    }
    lists.into_iter().flatten().collect()
}

/// Returns an entry for each volume that claims `member`. All are snapshotted, because tags do not
/// show which one holds the member's data or will be used at the next boot, and control-plane nodes
/// can change the tags.
fn find_member_volumes<'a>(
    member: &Member,
    claims: &[VolumeClaim<'a>],
) -> Vec<DiscoveredMember<'a>> {
    let (deleting, live): (Vec<&VolumeClaim<'a>>, Vec<&VolumeClaim<'a>>) = claims
        .iter()
        .filter(|claim| claim.claims_member(member))
        .partition(|claim| claim.volume.is_deleting_or_deleted());
    if live.is_empty() {
        let Some(claim) = deleting.first() else {
            return vec![DiscoveredMember::without_volume(
                member,
                MemberProblem::NoVolume,
            )];
        };
        return vec![DiscoveredMember {
            member: Some(member.clone()),
            volume: Some(claim.volume),
            take_snapshot: false,
            problem: Some(not_ready_problem(claim.volume)),
        }];
    }

    let conflict = duplicate_claim_problem(&live);
    let mut found = Vec::new();
    for claim in live {
        let is_ready = claim.volume.state.can_be_snapshotted();
        let mut problem = conflict.clone().or_else(|| claim.problem.clone());
        if problem.is_none() && !is_ready {
            problem = Some(not_ready_problem(claim.volume));
        }
        found.push(DiscoveredMember {
            member: Some(member.clone()),
            volume: Some(claim.volume),
            take_snapshot: is_ready && !claim.lacks_cluster_tag(),
            problem,
        });
    }
    found
}

fn missing_cluster_tag_problem(volume: &Volume) -> MemberProblem {
    // The name appears in a suggested command, so it must be untruncated and safe.
    let cluster = match owning_cluster(volume).map(Cluster::parse) {
        Some(Ok(cluster)) => cluster.to_string(),
        Some(Err(_)) | None => "<cluster>".to_owned(),
    };
    MemberProblem::MissingClusterTag {
        volume: volume.id.clone(),
        cluster,
    }
}

fn multiple_etcd_tags_problem(volume: &Volume) -> MemberProblem {
    let keys: Vec<String> = tags::etcd_tags(&volume.tags)
        .map(|(name, _)| format!("{}{}", tags::ETCD_PREFIX, printable::value(name)))
        .collect();
    MemberProblem::MultipleEtcdTags {
        volume: volume.id.clone(),
        keys: keys.join(", "),
    }
}

/// Returns a problem if several volumes claim the same member.
fn duplicate_claim_problem(claims: &[&VolumeClaim<'_>]) -> Option<MemberProblem> {
    if claims.len() < 2 {
        return None;
    }
    let volumes: Vec<String> = claims
        .iter()
        .map(|claim| describe_volume(claim.volume))
        .collect();
    Some(MemberProblem::DuplicateClaim {
        volumes: printable::list(&volumes),
        data: None,
    })
}

/// Formats a volume ID with the instance that it is attached to, if any.
fn describe_volume(volume: &Volume) -> String {
    match volume.attached_to.first() {
        Some(instance) => format!("{} (attached to {instance})", volume.id),
        None => volume.id.to_string(),
    }
}

fn not_ready_problem(volume: &Volume) -> MemberProblem {
    MemberProblem::NotReady {
        volume: volume.id.clone(),
        state: volume.state,
    }
}

fn join_names(members: &BTreeSet<Member>) -> String {
    let names: Vec<String> = members.iter().map(ToString::to_string).collect();
    names.join(", ")
}
