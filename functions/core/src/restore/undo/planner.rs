//! Undoes a restore: it retires the restored volumes, and gives the old ones back every tag that
//! they had.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::steps;
use super::undo_plan::{UndoMember, UndoPlan};
use crate::contract::advice::{Remedy, about, join};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Lineage, Member, VolumeId};
use crate::model::ec2::printable;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{claimants, claims, is_among, listed, live};
use crate::model::restore_marks::parking::{self, TagsError, fits, originals};
use crate::model::restores::made::{member_of, undo_event, volumes_of_restore};
use crate::restore::observed::Observed;
use crate::restore::request::accepted::UndoRequest;
use crate::{field, text};

/// Decides an undo.
pub fn plan_undo(observed: &Observed, request: &UndoRequest) -> Result<UndoPlan, Vec<Refusal>> {
    let mut warnings = observed.warnings.clone();
    let marked = || {
        observed
            .volumes
            .iter()
            .filter(|volume| volume.replacement().is_some_and(|new| request.names(new)))
    };
    let Some(named) = &request.old_volumes else {
        let proven = marked().map(|old| is_proven(observed, old).then(|| old.id.clone()));
        // Without any old volume, the member had none, or it is gone. Only the operator knows.
        let has_none = |(member, new): (&Member, &VolumeId)| {
            let lineage = Lineage {
                etcd_cluster: request.etcd_cluster.clone(),
                member: member.clone(),
            };
            claimants(&observed.volumes, &lineage).any(|one| one.id == *new)
                && !marked().any(|old| old.is_replaced_by(new))
        };
        return match proven
            .collect::<Option<_>>()
            .filter(|_| !request.volumes.iter().any(has_none))
        {
            Some(old) => plan_undo(
                observed,
                &UndoRequest {
                    old_volumes: Some(old),
                    ..request.clone()
                },
            ),
            None => Err(vec![old_ones_missing(observed, request)]),
        };
    };
    warnings.extend(
        marked()
            .filter(|volume| !named.contains(&volume.id))
            .map(|volume| not_named(&request.etcd_cluster, volume)),
    );
    let (mut members, mut refusals, mut nothing, mut lost) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for (member, new) in &request.volumes {
        let lineage = Lineage {
            etcd_cluster: request.etcd_cluster.clone(),
            member: member.clone(),
        };
        let is_lost = is_lost(&observed.volumes, &lineage, new);
        match undo_member(&observed.volumes, lineage, (new, named)) {
            Ok((member, emptied))
                if member.retire || !(member.old.is_empty() && emptied.is_empty()) =>
            {
                members.push(member);
                members.extend(emptied);
            }
            Ok((member, _)) => nothing.push(Refusal::new(
                RefusalKind::NothingToUndo,
                format!(
                    "{new} of {} has already been undone: it is retired, and there is no old \
                     volume to give its tags back to",
                    member.lineage
                ),
            )),
            Err(refusal) if is_lost => lost.push((member, new, refusal)),
            Err(refusal) => refusals.push(refusal),
        }
    }
    // A deleted volume does not stop the undo of other members, if their volumes are known to be of
    // a restore.
    if members.is_empty() && nothing.is_empty() {
        refusals.extend(lost.into_iter().map(|(_, _, refusal)| refusal));
    } else {
        let gone = |(member, new, _)| {
            format!(
                "{new} of member {member} is gone, and there is no old volume to give its tags \
                 back to"
            )
        };
        nothing.extend(
            lost.into_iter()
                .map(gone)
                .map(|message| Refusal::new(RefusalKind::NothingToUndo, message)),
        );
    }
    refusals.extend(left_behind(&observed.volumes, request, &members));
    refusals.extend(joined_since(
        &observed.volumes,
        &request.etcd_cluster,
        &members,
    ));
    refusals.extend(old_one_gone(&observed.volumes, request, &members));
    refusals.extend(
        members
            .iter()
            .filter_map(|member| left_without(&observed.volumes, member)),
    );
    refusals.extend(
        members
            .iter()
            .flat_map(|member| in_the_way(&observed.volumes, member)),
    );
    // A repeated undo of several members continues with the remaining ones.
    if members.is_empty() {
        refusals.extend(nothing);
    } else {
        warnings.extend(nothing.into_iter().map(|one| {
            request
                .etcd_cluster
                .warning(WarningType::NotFound, one.message)
        }));
    }
    if !refusals.is_empty() {
        return Err(refusals);
    }
    warnings.extend(hazards(&request.etcd_cluster, &members, &observed.volumes));
    let steps_after = steps::of_undo(observed, &request.etcd_cluster.cluster, &members);
    Ok(UndoPlan {
        etcd_cluster: request.etcd_cluster.clone(),
        members,
        named: request.volumes.clone(),
        named_old: named.clone(),
        warnings,
        steps_after,
    })
}

/// What the undo loses, and what was ambiguous before the restore and will be again.
fn hazards(
    etcd_cluster: &EtcdClusterId,
    members: &[UndoMember],
    volumes: &[Volume],
) -> Vec<Warning> {
    let several = members
        .iter()
        .filter(|member| member.old.len() > 1)
        .map(|member| {
            let old = join(member.old.iter().map(|(id, _)| id));
            let message = format!(
                "{old} all had the tags of {} before the restore, and have them again. A \
                 control-plane node may pick any of them: remove the etcd tag from all but one",
                member.lineage
            );
            member
                .lineage
                .warning(WarningType::VolumeTagsUnclear, message)
        });
    let mut hazards: Vec<Warning> = several.collect();
    let message = "everything written to the restored volumes since the apply is lost";
    hazards.push(etcd_cluster.warning(WarningType::WritesLost, message));
    // A restore that has only made its volumes has not retired the old ones.
    let has_other = |member: &UndoMember| {
        claimants(volumes, &member.lineage).any(|one| member.new.as_ref() != Some(&one.id))
    };
    let without = members
        .iter()
        .filter(|member| member.old.is_empty() && !has_other(member));
    let without: Vec<&Member> = without.map(|member| &member.lineage.member).collect();
    if !without.is_empty() {
        let message = format!(
            "these members had no volume before, and have none again: {}. kops would make blank \
             ones",
            join(without)
        );
        hazards.push(etcd_cluster.warning(WarningType::NotFound, message));
    }
    hazards
}

/// All members of one restore are undone together: a member that went back in time must not meet
/// one that did not.
fn left_behind(
    volumes: &[Volume],
    request: &UndoRequest,
    members: &[UndoMember],
) -> Option<Refusal> {
    let of_undone = |volume: &&Volume| members.iter().any(|member| member.is_old(&volume.id));
    let restores: BTreeSet<&str> = volumes
        .iter()
        .filter(of_undone)
        .filter_map(|volume| volume.role().replaced()?.restore)
        .collect();
    let made: Vec<_> = restores
        .into_iter()
        .map(|restore| volumes_of_restore(volumes, &request.etcd_cluster, restore))
        .collect();
    let is_named = |volume: &String| {
        request
            .volumes
            .values()
            .any(|named| named.as_str() == volume)
    };
    let whole = made.iter().find(|made| !made.values().all(is_named))?;
    let message = format!(
        "the same restore has made more volumes. Undo all of them together; otherwise members \
         with old data meet restored ones: {}",
        undo_event(&request.etcd_cluster, whole, volumes)
    );
    Some(Refusal::new(RefusalKind::MemberRollback, message))
}

/// Members that the cluster got after the restore have the restored etcd's data, and must not meet
/// the old ones.
fn joined_since(
    volumes: &[Volume],
    etcd_cluster: &EtcdClusterId,
    members: &[UndoMember],
) -> Vec<Refusal> {
    let old = || {
        volumes
            .iter()
            .filter(|volume| members.iter().any(|member| member.is_old(&volume.id)))
    };
    let known: BTreeSet<Member> = old()
        .filter_map(|volume| listed(&originals(&volume.tags)?, etcd_cluster))
        .flatten()
        .collect();
    let retired = old()
        .filter_map(|volume| volume.role().replaced()?.at)
        .min();
    let has_joined = |(volume, name): &(&Volume, &str)| {
        let is_undone = members
            .iter()
            .any(|member| member.new.as_ref() == Some(&volume.id));
        !is_undone
            && !known.is_empty()
            && !is_among(&known, name)
            && retired.is_some_and(|at| volume.created >= at.time())
    };
    let refusal = |(volume, name): (&Volume, &str)| {
        let message = text![
            format!(
                "{} of member {} was made after the restore, and the old volumes do not know this \
                 member. Stop its control-plane node, remove the volume's etcd tag and its \
                 `Name`, and ",
                volume.id,
                printable::value(name)
            ),
            Remedy::again(),
        ];
        Refusal::new(RefusalKind::MemberClaimed, message)
    };
    live(volumes, etcd_cluster)
        .filter(has_joined)
        .map(refusal)
        .collect()
}

/// Whether nothing is left of a restored volume: it has replaced no volume, and its member has no
/// other one now.
fn is_lost(volumes: &[Volume], lineage: &Lineage, new: &VolumeId) -> bool {
    let is_left =
        |volume: &Volume| (volume.id == *new && !volume.is_leaving()) || volume.is_replaced_by(new);
    !volumes.iter().any(is_left) && claimants(volumes, lineage).next().is_none()
}

/// The undo of a member, and of the members that were to join empty beside it. Their old volumes
/// name its new one.
fn undo_member(
    volumes: &[Volume],
    lineage: Lineage,
    (new, old): (&VolumeId, &BTreeSet<VolumeId>),
) -> Result<(UndoMember, Vec<UndoMember>), Refusal> {
    let not_ours = |why: String| {
        Err(Refusal::new(
            RefusalKind::NotOurs,
            about(field!(restore.volumes), format!("{new} {why}")),
        ))
    };
    let volume = volumes
        .iter()
        .find(|volume| volume.id == *new && !volume.is_leaving());
    let replaced = volumes
        .iter()
        .filter(|volume| old.contains(&volume.id) && volume.is_replaced_by(new));
    let replaced: Vec<&Volume> = replaced.collect();
    if volume.is_none() && replaced.is_empty() {
        return not_ours(format!(
            "does not belong to {lineage}, and did not replace one of its volumes in this account \
             and region"
        ));
    }
    if let Some(volume) = volume {
        let is_marked = volume
            .role()
            .made()
            .is_some_and(|made| made.is_for(&lineage));
        let was = originals(&volume.tags).unwrap_or_default();
        let is_of = [&volume.tags, &was].iter().any(|tags| {
            claims(tags, &lineage)
                || (is_marked
                    && tags::is(tags, tags::CLUSTER, lineage.etcd_cluster.cluster.as_str()))
        });
        if is_marked && !is_of && !volume.is_retired() && replaced.is_empty() {
            let message = format!(
                "{new} was made for inspection and belongs to no member: delete it by hand when \
                 you are done"
            );
            return Err(Refusal::new(RefusalKind::NothingToUndo, message));
        }
        if !is_of && volume.is_retired() && originals(&volume.tags).is_none() {
            return not_ours(format!(
                "is retired, and its tags `{}<n>` cannot be read: were they changed? Leave it \
                 retired, and check that the old volume has kops' tags",
                tags::WAS_PREFIX
            ));
        }
        if !is_of {
            return not_ours(format!("does not belong to {lineage}"));
        }
        // kops makes no volume from a snapshot. So this check keeps a mistaken event from retiring
        // a healthy volume.
        if volume.snapshot.is_none() {
            return not_ours("was not made from a snapshot, so no restore made it".to_owned());
        }
    }
    let (mut own, mut emptied) = (Vec::new(), BTreeMap::<Lineage, Vec<&Volume>>::new());
    for old in replaced {
        match originals(&old.tags) {
            Some(was) if claims(&was, &lineage) => own.push(old),
            Some(was) => match of_another_member(&was, &lineage)
                .filter(|_| old.role().replaced().is_some_and(|old| old.joins_empty))
            {
                Some(other) => emptied.entry(other).or_default().push(old),
                None => {
                    return not_ours(format!("replaced {}, which was not of {lineage}", old.id));
                }
            },
            None => {
                return Err(TagsError::Unreadable
                    .refusal(about(field!(restore.volumes), old.id.to_string())));
            }
        }
    }
    let old = |old: Vec<&Volume>| {
        old.into_iter()
            .map(|old| (old.id.clone(), old.zone.clone()))
            .collect()
    };
    let member = UndoMember {
        lineage,
        new: Some(new.clone()),
        made_from: volume.and_then(|volume| Some((volume.snapshot.clone()?, volume.zone.clone()))),
        retire: volume.is_some_and(|volume| {
            !(volume.is_retired() && parking::discovery(&volume.tags).is_empty())
        }),
        old: old(own),
    };
    let emptied = emptied.into_iter().map(|(lineage, volumes)| UndoMember {
        lineage,
        new: None,
        made_from: None,
        retire: false,
        old: old(volumes),
    });
    Ok((member, emptied.collect()))
}

/// The other member of the same etcd cluster to which a volume with these tags belongs.
fn of_another_member(tags: &Tags, lineage: &Lineage) -> Option<Lineage> {
    let member = Member::parse(&member_of(tags, &lineage.etcd_cluster)?).ok()?;
    let other = Lineage {
        etcd_cluster: lineage.etcd_cluster.clone(),
        member,
    };
    claims(tags, &other).then_some(other)
}

fn in_the_way(volumes: &[Volume], member: &UndoMember) -> Vec<Refusal> {
    let find = |id: &VolumeId| volumes.iter().find(|volume| volume.id == *id);
    let mut refusals = Vec::new();
    let new = member.new.as_ref().and_then(find).filter(|_| member.retire);
    refusals.extend(member.attached(volumes));
    refusals.extend(member.rival(volumes));
    // Both giving tags back and parking them write tags before they remove others.
    let old = member
        .old
        .iter()
        .filter_map(|(id, _)| find(id))
        .map(|volume| {
            let was = originals(&volume.tags).unwrap_or_default();
            (
                volume,
                fits(
                    volume
                        .tags
                        .keys()
                        .chain(was.keys().filter(|key| !volume.tags.contains_key(*key))),
                ),
            )
        });
    let new = new.map(|volume| {
        (
            volume,
            parking::could_be_retired(&volume.tags, Timestamp::UNIX_EPOCH),
        )
    });
    let unfit = old
        .chain(new)
        .filter_map(|(volume, fits)| Some(fits.err()?.refusal(volume.id.as_str())));
    refusals.extend(unfit);
    refusals
}

/// Everybody who may tag volumes can write the marks of a retired volume. So only volumes that the
/// apply's answer named get kops' tags back.
pub(crate) fn not_named(etcd_cluster: &EtcdClusterId, volume: &Volume) -> Warning {
    let message = format!(
        "{} has the marks of a volume that the restore retired, but `old_volumes` does not name \
         it, so it stays as it is",
        volume.id
    );
    etcd_cluster.warning(WarningType::VolumeTagsUnclear, message)
}

/// Refuses to leave a member without a volume while there is one with the marks of its old volume.
pub(crate) fn left_without(volumes: &[Volume], member: &UndoMember) -> Option<Refusal> {
    let new = member.new.as_ref().filter(|_| member.old.is_empty())?;
    let was_of =
        |volume: &&Volume| originals(&volume.tags).is_some_and(|was| claims(&was, &member.lineage));
    let mut unnamed = volumes.iter().filter(|volume| volume.is_replaced_by(new));
    let unnamed = unnamed.find(was_of)?;
    Some(Refusal::invalid(about(
        field!(restore.old_volumes),
        text![
            format!(
                "{} would be left without a volume. {} has the marks of the volume that {new} \
                 replaced. If it is that volume, name it; if not, remove its tag `{}`. Then ",
                member.lineage,
                unnamed.id,
                tags::REPLACED_BY
            ),
            Remedy::again(),
        ],
    )))
}

/// Refuses to leave a member without a volume if a named old volume is gone, because that may have
/// been the member's.
pub(crate) fn old_one_gone(
    volumes: &[Volume],
    request: &UndoRequest,
    members: &[UndoMember],
) -> Option<Refusal> {
    let has_only_the_new = |member: &&UndoMember| {
        let mut live = claimants(volumes, &member.lineage).peekable();
        live.peek().is_some() && live.all(|volume| Some(&volume.id) == member.new.as_ref())
    };
    let without = members
        .iter()
        .filter(|member| member.old.is_empty())
        .find(has_only_the_new)?;
    let is_there = |id: &VolumeId| {
        volumes
            .iter()
            .any(|volume| volume.id == *id && !volume.is_leaving())
    };
    let gone = request
        .old_volumes
        .iter()
        .flatten()
        .find(|id| !is_there(id))?;
    Some(Refusal::invalid(about(
        field!(restore.old_volumes),
        text![
            format!(
                "{gone} is gone, or has lost its tags. So {} would be left without a volume, and \
                 kops would make a blank one. Keep the restored volumes; or, if you want that, \
                 remove {gone} from `old_volumes`, and ",
                without.lineage
            ),
            Remedy::again(),
        ],
    )))
}

/// Whether EC2 too shows that a volume was retired in favour of the one that its marks name: that
/// one was made from a snapshot of it. So an `undo` of version 0.1, which names no old volumes,
/// still works.
pub(crate) fn is_proven(observed: &Observed, old: &Volume) -> bool {
    let made = observed
        .volumes
        .iter()
        .find(|new| old.is_replaced_by(&new.id));
    let of = made.and_then(|new| {
        observed
            .snapshots
            .iter()
            .find(|one| Some(&one.id) == new.snapshot.as_ref())
    });
    of.is_some_and(|snapshot| snapshot.is_of_account && snapshot.volume == old.id)
}

pub(crate) fn old_ones_missing(observed: &Observed, request: &UndoRequest) -> Refusal {
    let made = request
        .volumes
        .iter()
        .map(|(member, volume)| (member.to_string(), volume.to_string()))
        .collect();
    Refusal::invalid(about(
        field!(restore.old_volumes),
        text![
            "is missing. Name the volumes that the restore retired: the `undo` that its apply \
             returned lists them. Everybody who may tag volumes can forge their tags, so check \
             what these suggest. If it is right, ",
            Remedy::send(undo_event(&request.etcd_cluster, &made, &observed.volumes)),
        ],
    ))
}
