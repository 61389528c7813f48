//! Finds each member's volume by its tags, and problems with these tags.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::problem::MemberProblem;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId, Member};
use crate::model::ec2::printable;
use crate::model::ec2::scope::Scope;
use crate::model::ec2::tags::{self, Membership};
use crate::model::ec2::volume::Volume;
use crate::text;

/// One member of an etcd cluster, with its volume. If several volumes claim it, each has an entry.
#[derive(Debug)]
pub(super) struct FoundMember<'a> {
    /// `None` if the volume's tag cannot be read.
    pub member: Option<Member>,
    /// The volume that the answer names.
    pub volume: Option<&'a Volume>,
    /// Whether to snapshot the volume, even if there is a problem.
    pub take_snapshot: bool,
    pub problem: Option<MemberProblem>,
}

/// An etcd cluster's volumes.
#[derive(Debug, Default)]
pub(super) struct FoundEtcdCluster<'a> {
    pub members: Vec<FoundMember<'a>>,
    pub oldest_volume: Option<Timestamp>,
}

/// What the tags of all volumes say.
#[derive(Debug, Default)]
pub(super) struct Discovery<'a> {
    pub etcd_clusters: BTreeMap<EtcdClusterId, FoundEtcdCluster<'a>>,
    pub warnings: Vec<Warning>,
}

/// A volume's etcd tag.
struct Claim<'a> {
    volume: &'a Volume,
    membership: Option<Membership>,
    problem: Option<MemberProblem>,
}

/// Reads the volumes' tags.
pub(super) fn discover<'a>(volumes: &'a [Volume], scope: &Scope) -> Discovery<'a> {
    let mut discovery = Discovery::default();
    let mut claims: BTreeMap<EtcdClusterId, Vec<Claim<'a>>> = BTreeMap::new();
    let mut detached = Vec::new();
    for volume in volumes {
        let Some(cluster) = volume
            .tags
            .get(tags::CLUSTER)
            .map(String::as_str)
            .or_else(|| owner(volume))
        else {
            continue;
        };
        let etcd_tags: Vec<_> = tags::etcd_tags(&volume.tags).collect();
        for &(name, value) in &etcd_tags {
            let etcd_cluster = Cluster::parse(cluster).and_then(|cluster| {
                Ok(EtcdClusterId {
                    cluster,
                    name: EtcdCluster::parse(name)?,
                })
            });
            match etcd_cluster {
                Ok(etcd_cluster) if scope.contains(&etcd_cluster) => {
                    let claim = claim(volume, name, value, &etcd_tags);
                    match &claim.problem {
                        Some(MemberProblem::LacksCluster { .. }) if !volume.is_attached() => {
                            detached.push((etcd_cluster, claim));
                        }
                        _ => claims.entry(etcd_cluster).or_default().push(claim),
                    }
                }
                Ok(_) => {}
                Err(why) => {
                    let message = format!("volume {} is ignored: {why}", volume.id);
                    discovery
                        .warnings
                        .push(Warning::new(WarningType::VolumeTagsUnclear, message));
                }
            }
        }
    }
    for (etcd_cluster, claim) in detached {
        match claims
            .get_mut(&etcd_cluster)
            .filter(|others| is_missed(&claim, others))
        {
            Some(others) => others.push(claim),
            // Perhaps somebody put the volume aside.
            None => discovery.warnings.extend(claim.problem.map(|problem| {
                etcd_cluster.warning(
                    WarningType::VolumeTagsUnclear,
                    text!["{etcd_cluster}: ", problem.message()],
                )
            })),
        }
    }
    for (etcd_cluster, claims) in claims {
        let found = found(&etcd_cluster, claims, &mut discovery.warnings);
        discovery.etcd_clusters.insert(etcd_cluster, found);
    }
    discovery
}

/// Whether the other volumes' tags list this volume's member, and none of these volumes is that
/// member's.
fn is_missed(claim: &Claim<'_>, others: &[Claim<'_>]) -> bool {
    let Some(Membership { member, .. }) = &claim.membership else {
        return false;
    };
    let others = || others.iter().filter_map(|other| other.membership.as_ref());
    others().any(|other| other.members.contains(member))
        && others().all(|other| other.member != *member)
}

/// The cluster for which etcd-manager finds the volume, in case kops' older tag is missing.
fn owner(volume: &Volume) -> Option<&str> {
    let mut owners = volume
        .tags
        .iter()
        .filter(|(_, value)| *value == tags::OWNED);
    owners.find_map(|(key, _)| key.strip_prefix(tags::OWNED_PREFIX))
}

fn claim<'a>(volume: &'a Volume, name: &str, value: &str, etcd_tags: &[(&str, &str)]) -> Claim<'a> {
    let membership = Membership::parse(value);
    let problem = match &membership {
        _ if !volume.tags.contains_key(tags::CLUSTER) => {
            // The error has it in a command, so it must be whole and harmless.
            let cluster = owner(volume).and_then(|name| Cluster::parse(name).ok());
            let cluster =
                cluster.map_or_else(|| "<cluster>".to_owned(), |cluster| cluster.to_string());
            Some(MemberProblem::LacksCluster {
                volume: volume.id.clone(),
                cluster,
            })
        }
        _ if etcd_tags.len() > 1 => {
            let keys: Vec<String> = etcd_tags
                .iter()
                .map(|(name, _)| format!("{}{}", tags::ETCD_PREFIX, printable::value(name)))
                .collect();
            Some(MemberProblem::SeveralEtcdTags {
                volume: volume.id.clone(),
                keys: keys.join(", "),
            })
        }
        Err(why) => {
            let key = format!("{}{name}", tags::ETCD_PREFIX);
            Some(MemberProblem::Unreadable {
                volume: volume.id.clone(),
                key,
                why: why.to_string(),
            })
        }
        Ok(_) => None,
    };
    Claim {
        volume,
        membership: membership.ok(),
        problem,
    }
}

fn found<'a>(
    etcd_cluster: &EtcdClusterId,
    claims: Vec<Claim<'a>>,
    warnings: &mut Vec<Warning>,
) -> FoundEtcdCluster<'a> {
    let mut found = FoundEtcdCluster {
        oldest_volume: claims.iter().map(|claim| claim.volume.created).min(),
        ..FoundEtcdCluster::default()
    };
    // A volume that is being deleted still has its tags. It is no rival of the volume that replaces
    // it.
    let (live, leaving): (Vec<_>, Vec<_>) = claims
        .into_iter()
        .partition(|claim| !claim.volume.is_leaving());
    let speaking = if live.is_empty() { &leaving } else { &live };
    let lists: BTreeSet<_> = speaking
        .iter()
        .filter_map(|claim| Some(&claim.membership.as_ref()?.members))
        .collect();
    if lists.len() > 1 {
        let lists: Vec<String> = lists.iter().map(|list| join(list.iter())).collect();
        let message = format!(
            "{etcd_cluster}: the volumes' tags list different members ({}). The backup expects \
             every member that any of them lists",
            lists.join(" / ")
        );
        warnings.push(etcd_cluster.warning(WarningType::VolumeTagsUnclear, message));
    }
    let expected: BTreeSet<Member> = lists.into_iter().flatten().cloned().collect();
    for member in expected {
        let (live, leaving) = (of_member(&live, &member), of_member(&leaving, &member));
        found.members.extend(found_member(&member, &live, &leaving));
    }
    let speaking = if live.is_empty() { leaving } else { live };
    for claim in speaking
        .into_iter()
        .filter(|claim| claim.membership.is_none())
    {
        found.members.push(FoundMember {
            member: None,
            volume: Some(claim.volume),
            take_snapshot: false,
            problem: claim.problem,
        });
    }
    found
}

fn of_member<'b, 'a>(claims: &'b [Claim<'a>], member: &Member) -> Vec<&'b Claim<'a>> {
    let is_of_member = |membership: &Membership| membership.member == *member;
    claims
        .iter()
        .filter(|claim| claim.membership.as_ref().is_some_and(is_of_member))
        .collect()
}

/// If several volumes claim one member, each of them is snapshotted. Their tags do not show which
/// one has the member's etcd, nor which one the next boot uses, and the masters may change the
/// tags.
fn found_member<'a>(
    member: &Member,
    live: &[&Claim<'a>],
    leaving: &[&Claim<'a>],
) -> Vec<FoundMember<'a>> {
    let found = |volume, take_snapshot, problem| FoundMember {
        member: Some(member.clone()),
        volume,
        take_snapshot,
        problem,
    };
    let shared = (live.len() > 1).then(|| {
        let volumes: Vec<String> = live
            .iter()
            .map(|claim| with_instance(claim.volume))
            .collect();
        MemberProblem::SharedLineage {
            volumes: printable::list(&volumes),
        }
    });
    match (live, leaving) {
        ([], []) => vec![found(None, false, Some(MemberProblem::NoVolume))],
        ([], [claim, ..]) => vec![found(
            Some(claim.volume),
            false,
            Some(not_ready(claim.volume)),
        )],
        _ => live
            .iter()
            .map(|claim| {
                let is_ours = !matches!(claim.problem, Some(MemberProblem::LacksCluster { .. }));
                let ready = claim.volume.state.can_be_snapshotted() && is_ours;
                let problem = shared.clone().or_else(|| claim.problem.clone());
                let problem =
                    problem.or_else(|| (is_ours && !ready).then(|| not_ready(claim.volume)));
                found(Some(claim.volume), ready, problem)
            })
            .collect(),
    }
}

/// The volume, and the instance that uses it.
fn with_instance(volume: &Volume) -> String {
    let attached = volume
        .attached_to
        .first()
        .map(|instance| format!(" (attached to {instance})"));
    format!("{}{}", volume.id, attached.unwrap_or_default())
}

fn not_ready(volume: &Volume) -> MemberProblem {
    MemberProblem::NotReady {
        volume: volume.id.clone(),
        state: volume.state,
    }
}

fn join<T: ToString>(items: impl Iterator<Item = T>) -> String {
    items
        .map(|item| item.to_string())
        .collect::<Vec<_>>()
        .join(", ")
}
