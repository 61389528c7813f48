//! The dangers of a restore under raft's rules: members that kept running can meet members that
//! went back in time.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use super::restore_plan::{EmptiedPlan, MemberPlan, MemberState};
use crate::contract::advice::{Remedy, Text, about, join, valued};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Lineage, Member, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{claimants, listed, live};
use crate::model::point::lost::{Lost, has_data, is_blank};
use crate::model::restores::under_way::under_way;
use crate::restore::request::accepted::{Allow, RestoreRequest};
use crate::restore::selection::source::Sources;
use crate::restore::steps::left_behind::LeftBehind;
use crate::{field, text};

/// The reason why the restored members must not meet the others, if there is one.
pub(crate) fn rollback(
    volumes: &[Volume],
    request: &RestoreRequest,
    sources: &Sources<'_>,
) -> Option<Refusal> {
    if request.allows(Allow::Rollback) {
        return None;
    }
    rollback_hazard(volumes, sources).map(|why| {
        let message = text![
            why,
            ". If you are sure that this is safe, set ",
            field!(restore.allow_rollback)
        ];
        Refusal::new(RefusalKind::MemberRollback, message)
    })
}

fn rollback_hazard(volumes: &[Volume], sources: &Sources<'_>) -> Option<Text> {
    let Sources {
        etcd_cluster,
        expected,
        members,
        ..
    } = sources;
    let restored: BTreeSet<&Member> = members
        .iter()
        .map(|source| &source.membership.member)
        .collect();
    if !sources.is_whole() {
        return Some(text![
            format!(
                "{etcd_cluster} has the members {}, and only {} would go back in time. A member \
                 that forgets what it acknowledged can break the etcd cluster. If the others are \
                 alive, restore nothing: docs/restore.md#one-of-three-members-is-lost. If the \
                 restored members are a quorum, ",
                join(expected),
                join(restored)
            ),
            valued(field!(restore.others), "empty"),
            " replaces the other members by blank ones",
        ]);
    }
    let lists = lists(volumes, etcd_cluster);
    let living: BTreeSet<Member> = lists
        .iter()
        .flat_map(|(_, members)| members.iter().cloned())
        .collect();
    let other = lists
        .iter()
        .find(|(_, members)| living != *expected && members != expected);
    other.map(|(volume, _)| {
        Text::from(format!(
            "{etcd_cluster} had the members {} at this point, but the tags of its live volumes \
             (for example {}) list {}. The restore would bring the former members back, and \
             retire the volumes of all others",
            join(expected),
            volume.id,
            join(&living)
        ))
    })
}

/// The volumes that are live now, each with the members that its tag lists. Acceptance deals with
/// unreadable tags.
fn lists<'v>(
    volumes: &'v [Volume],
    etcd_cluster: &EtcdClusterId,
) -> Vec<(&'v Volume, BTreeSet<Member>)> {
    live(volumes, etcd_cluster)
        .filter_map(|(volume, _)| Some((volume, listed(&volume.tags, etcd_cluster)?)))
        .collect()
}

/// The members that have lost their data, of those that the live volumes list. If a restore has
/// begun, only that restore matters.
pub(crate) fn lost(
    volumes: &[Volume],
    request: &RestoreRequest,
    sources: &Sources<'_>,
) -> Option<Lost> {
    let Sources {
        etcd_cluster,
        with_data,
        ..
    } = sources;
    let has_data = |member: &Member| {
        let lineage = Lineage {
            etcd_cluster: etcd_cluster.clone(),
            member: member.clone(),
        };
        claimants(volumes, &lineage).any(|volume| has_data(volume, with_data.get(member)))
    };
    let has_begun = request.apply.is_some()
        || under_way(volumes)
            .iter()
            .any(|one| one.etcd_cluster == *etcd_cluster);
    let lists = lists(volumes, etcd_cluster);
    let listed = lists.iter().flat_map(|(_, members)| members);
    if !request.cut_over || has_begun {
        return None;
    }
    Some(Lost::among(listed, has_data)?.with_leftovers(volumes, etcd_cluster))
}

/// Warnings about old volumes that may be retired although they are attached.
pub(crate) fn attached(
    volumes: &[Volume],
    request: &RestoreRequest,
    (members, emptied): (&[MemberPlan], &[EmptiedPlan]),
) -> Vec<Warning> {
    if !request.allows(Allow::Attached) {
        return Vec::new();
    }
    let left_behind = LeftBehind::of(volumes, request, members, emptied);
    let of_members = members.iter().map(|member| (&member.lineage, &member.old));
    let old = of_members.chain(emptied.iter().map(|member| (&member.lineage, &member.old)));
    let whose: BTreeMap<&VolumeId, &Lineage> = old
        .flat_map(|(lineage, old)| old.iter().map(move |volume| (volume, lineage)))
        .collect();
    let attached = volumes.iter().filter(|volume| volume.is_attached());
    let told = |volume: &Volume| {
        let lineage = whose.get(&volume.id)?;
        let what_to_do = if left_behind.has(volume) {
            "If its zone is down, nobody can stop it, and it may come back with newer data. \
             Follow the steps, which keep it away from the restored members"
        } else {
            "Stop it before a restored member starts; otherwise a member with newer data meets \
             one that went back in time"
        };
        let message = text![
            "allowed by ",
            field!(restore.allow_attached),
            format!(
                ": {} is `{}` ({}). An etcd that runs on it keeps running when its tags are \
                 removed. {what_to_do}",
                volume.id,
                volume.state,
                join(&volume.attached_to)
            ),
        ];
        Some(lineage.warning(WarningType::RefusalOverridden, message))
    };
    attached.filter_map(told).collect()
}

/// Dangers that do not lead to a refusal.
pub(crate) fn warnings(
    volumes: &[Volume],
    request: &RestoreRequest,
    sources: &Sources<'_>,
) -> Vec<Warning> {
    let mut warnings = Vec::new();
    if request.allows(Allow::Rollback) {
        let message = rollback_hazard(volumes, sources)
            .map(|why| text!["allowed by ", field!(restore.allow_rollback), ": ", why]);
        warnings.extend(message.map(|message| {
            sources
                .etcd_cluster
                .warning(WarningType::RefusalOverridden, message)
        }));
    }
    // In a living etcd cluster, a member on a blank volume has joined the others.
    let others_live = sources.lost.as_ref().is_some_and(Lost::leaves_quorum);
    for source in sources.members.iter().filter(|_| !others_live) {
        let lineage = Lineage {
            etcd_cluster: sources.etcd_cluster.clone(),
            member: source.membership.member.clone(),
        };
        let blank =
            claimants(volumes, &lineage).filter(|volume| is_blank(volume, source.snapshot.started));
        warnings.extend(blank.map(|volume| {
            let message = format!(
                "{} was made blank after this snapshot, as kops does when it finds no volume. An \
                 etcd that started on it is a new etcd cluster. Stop all of its members before \
                 the restored {lineage} starts",
                volume.id
            );
            lineage.warning(WarningType::VolumeReplaced, message)
        }));
    }
    warnings
}

/// How long the volumes of the first stage must have been attached before the next stage is tagged.
/// etcd-manager mounts a volume and starts etcd within that time.
const UP_FOR: SignedDuration = SignedDuration::from_secs(60);

/// The reasons why a later stage must not be tagged yet.
pub(crate) fn not_yet(
    request: &RestoreRequest,
    members: &[MemberPlan],
    volumes: &[Volume],
    now: Timestamp,
) -> Vec<Refusal> {
    let Some(apply) = request.apply.as_ref().filter(|apply| apply.is_later()) else {
        return Vec::new();
    };
    let (before, of_stage): (Vec<&MemberPlan>, Vec<&MemberPlan>) = members
        .iter()
        .filter(|member| member.stage <= apply.stage)
        .partition(|member| member.stage < apply.stage);
    let mut refusals = Vec::new();
    for member in of_stage
        .iter()
        .filter(|member| member.state < MemberState::Available)
    {
        refusals.push(Refusal::invalid(about(
            field!(restore.id),
            text![
                format!(
                    "the restore {} has no volume waiting for {}. Replace the member; or ",
                    request.id, member.lineage
                ),
                Remedy::Undo,
                ", and ",
                Remedy::plan_again(),
            ],
        )));
    }
    if of_stage
        .iter()
        .all(|member| member.state == MemberState::Live)
    {
        return refusals;
    }
    refusals.extend(gone_on(request, volumes));
    let why = |member: &&MemberPlan| {
        if member.state != MemberState::Live {
            return Some(format!(
                "{} has no volume of this restore yet: apply the first stage",
                member.lineage
            ));
        }
        let volume = volumes
            .iter()
            .find(|volume| Some(&volume.id) == member.made.as_ref())?;
        let since = volume
            .attached_since
            .filter(|since| now.duration_since(*since) >= UP_FOR);
        let waits = since.is_none() && !request.allows(Allow::Unattached);
        waits.then(|| {
            format!(
                "{} of {} has not been attached for {} s",
                volume.id,
                member.lineage,
                UP_FOR.as_secs()
            )
        })
    };
    let why: Vec<String> = before.iter().filter_map(why).collect();
    if !why.is_empty() {
        let message = text![
            format!(
                "the members of the first stage must run and be healthy before the others may \
                 join: {}. Start their control-plane nodes, wait until `etcdctl endpoint health \
                 --cluster` reports each as healthy, and ",
                why.join("; ")
            ),
            Remedy::again(),
            "; or set ",
            field!(restore.allow_unattached),
        ];
        refusals.push(Refusal::new(RefusalKind::QuorumNotUp, message));
    }
    refusals
}

/// Old volumes that are still attached. An etcd that runs on one has newer data than the recovery
/// point, and would meet the members that are tagged now. The old volume has lost its tags, so only
/// this check finds it.
fn gone_on(request: &RestoreRequest, volumes: &[Volume]) -> Vec<Refusal> {
    if request.allows(Allow::Attached) {
        return Vec::new();
    }
    let of_this = |volume: &&Volume| volume.role().replaced_in(request.id.as_str()).is_some();
    let attached = volumes
        .iter()
        .filter(of_this)
        .filter(|volume| volume.is_attached());
    let refusal = |volume: &Volume| {
        let message = text![
            format!(
                "this restore has retired {}, but it is still `{}` ({}). An etcd that runs on it \
                 has newer data than the recovery point, and must not meet the restored members. \
                 Set its control-plane node's Auto Scaling group to 0, or detach the volume, and ",
                volume.id,
                volume.state,
                join(&volume.attached_to)
            ),
            Remedy::again(),
            "; or set ",
            field!(restore.allow_attached),
            " if no etcd runs on it",
        ];
        Refusal::new(RefusalKind::VolumeAttached, message)
    };
    attached.map(refusal).collect()
}
