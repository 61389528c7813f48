//! The members of an etcd cluster may have changed since the snapshots were taken: it grew, it
//! shrank, or its members were renamed. After a restore, all live volumes must list the same
//! members: those that the restored etcd knows.

use std::collections::{BTreeMap, BTreeSet};

use crate::contract::advice::{Shell, Step, Text, join};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{Member, Zone};
use crate::model::ec2::printable;
use crate::model::ec2::tags::{Membership, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{is_among, listed, live, members};
use crate::model::restore_marks::id::RestoreId;
use crate::model::restore_marks::parking::originals;
use crate::model::restores::under_way::under_way;
use crate::restore::selection::source::Sources;
use crate::text;

/// The volumes that this restore has retired, each with the tags that it had.
fn retired_by<'v>(
    volumes: &'v [Volume],
    id: &'v RestoreId,
) -> impl Iterator<Item = (&'v Volume, Tags)> {
    let is_old = |volume: &&Volume| volume.role().replaced_in(id.as_str()).is_some();
    volumes
        .iter()
        .filter(is_old)
        .filter_map(|volume| Some((volume, originals(&volume.tags)?)))
}

/// The members that the restored etcd does not know, but that have a volume: a live one, one that
/// this restore has retired, or one that another restore is making.
pub(crate) fn unknown(
    volumes: &[Volume],
    id: &RestoreId,
    sources: &Sources<'_>,
) -> BTreeSet<Member> {
    let Sources {
        etcd_cluster,
        expected,
        ..
    } = sources;
    let living = live(volumes, etcd_cluster).filter_map(|(_, name)| Member::parse(name).ok());
    let retired = retired_by(volumes, id)
        .filter_map(|(_, was)| Member::parse(members(&was, etcd_cluster).next()?).ok());
    let others = under_way(volumes)
        .into_iter()
        .filter(|one| one.etcd_cluster == *etcd_cluster);
    let all = living
        .chain(retired)
        .chain(others.flat_map(|one| one.waiting.into_keys()));
    all.filter(|member| !expected.contains(member)).collect()
}

/// Refusals because of volumes that would stay live, and would list other members than the restored
/// ones. No `allow_…` overrides them.
pub(crate) fn left_live(volumes: &[Volume], sources: &Sources<'_>) -> Vec<Refusal> {
    let Sources {
        etcd_cluster,
        expected,
        ..
    } = sources;
    let refusal = |(volume, name): (&Volume, &str)| {
        if Member::parse(name).is_err() {
            let message = format!(
                "a control-plane node would use {} for {etcd_cluster}, but its etcd tag names no \
                 member: `{}`. Correct or remove that tag",
                volume.id,
                printable::value(name)
            );
            return Some(Refusal::new(RefusalKind::MemberClaimed, message));
        }
        let is_replaced = sources
            .members
            .iter()
            .any(|source| source.membership.member.as_str() == name);
        let lists_others =
            listed(&volume.tags, etcd_cluster).is_some_and(|listed| listed != *expected);
        let message = format!(
            "{} of member {name} would stay live, and it does not list the members that the \
             restored volumes list: {}. Restore the whole etcd cluster, or take a recovery point \
             with today's members",
            volume.id,
            join(expected)
        );
        let stays = !sources.is_whole() && !is_replaced;
        (stays && (lists_others || !is_among(expected, name)))
            .then(|| Refusal::new(RefusalKind::MemberRollback, message))
    };
    live(volumes, etcd_cluster).filter_map(refusal).collect()
}

/// How the cluster's spec differs from the restored etcd, as far as the volumes show it.
#[derive(Debug)]
pub(crate) struct Changed<'s> {
    sources: &'s Sources<'s>,
    /// The members before the restore, with the zones of those that have a volume.
    today: BTreeMap<Member, Option<Zone>>,
    /// What their volumes list. If the lists differ, the volumes of removed members may be left
    /// over.
    lists: BTreeSet<BTreeSet<Member>>,
}

impl<'s> Changed<'s> {
    /// `None` if the members are the same. If no volume is left, the newest recovery point shows
    /// today's members.
    pub(crate) fn of(volumes: &[Volume], id: &RestoreId, sources: &'s Sources<'s>) -> Option<Self> {
        let etcd_cluster = &sources.etcd_cluster;
        let retired: Vec<(&Volume, Tags)> = retired_by(volumes, id).collect();
        let living = live(volumes, etcd_cluster).map(|(volume, _)| (volume, volume.tags.clone()));
        let before = if retired.is_empty() {
            living.collect()
        } else {
            retired
        };
        let read = |(volume, tags): (&Volume, Tags)| {
            Some((
                Membership::parse(tags.get(&etcd_cluster.etcd_key())?).ok()?,
                volume.zone.clone(),
            ))
        };
        let mut before: Vec<(Membership, Zone)> = before.into_iter().filter_map(read).collect();
        if before.is_empty() {
            before.extend(sources.with_data.iter().map(|(member, snapshot)| {
                let membership = Membership {
                    member: member.clone(),
                    members: (*snapshot.members).clone(),
                };
                (membership, snapshot.volume.zone.clone())
            }));
        }
        let lists: BTreeSet<_> = before
            .iter()
            .map(|(membership, _)| membership.members.clone())
            .collect();
        let mut today: BTreeMap<Member, Option<Zone>> = lists
            .iter()
            .flatten()
            .map(|one| (one.clone(), None))
            .collect();
        today.extend(
            before
                .into_iter()
                .map(|(membership, zone)| (membership.member, Some(zone))),
        );
        lists
            .iter()
            .any(|list| *list != sources.expected)
            .then_some(Self {
                sources,
                today,
                lists,
            })
    }

    fn unknown(&self) -> impl Iterator<Item = (&Member, &Option<Zone>)> {
        self.today
            .iter()
            .filter(|(member, _)| !self.sources.expected.contains(*member))
    }

    /// The step before the masters are stopped, if restored members would have no master. A master
    /// mounts the volume of its zone, whatever the member's name is. etcd-manager removes members
    /// while there are more than the spec says (`pkg/controller/controller.go`,
    /// `removeNodeFromCluster`).
    pub(crate) fn step_before(&self) -> Option<Step> {
        let has_master = |zone: &Zone| {
            self.unknown()
                .any(|(_, other)| other.as_ref() == Some(zone))
        };
        let restored = self
            .sources
            .members
            .iter()
            .map(|source| (&source.membership.member, &source.zone));
        let is_in_spec = |member: &Member| self.lists.iter().all(|list| list.contains(member));
        let without = restored.filter(|(member, zone)| !is_in_spec(member) && !has_master(zone));
        let without: Vec<String> = without
            .map(|(member, zone)| format!("{member} in {zone}"))
            .collect();
        (!without.is_empty()).then(|| {
            let (without, cluster) = (without.join(", "), &self.sources.etcd_cluster.cluster);
            Step::new(text![
                "First give these members a control-plane node, if they have none: {without}. \
                 Then make a new plan. Add them to the cluster's spec (`etcdClusters`, \
                 `etcdMembers`), each with a control-plane instance group in its zone: ",
                Text::join(
                    [
                        Shell::kops("edit", cluster, &[]),
                        Shell::kops("update", cluster, &["--yes"])
                    ],
                    ", "
                ),
            ])
            .with("Otherwise nobody mounts their volumes, and etcd may have no quorum")
        })
    }

    /// The step before kops runs again.
    pub(crate) fn step_after(&self) -> Step {
        let Sources {
            etcd_cluster,
            expected,
            ..
        } = self.sources;
        let unknown: Vec<&Member> = self.unknown().map(|(member, _)| member).collect();
        let (name, expected) = (&etcd_cluster.name, join(expected));
        let step = Step::new(text![
            "Before kops runs again, the cluster's spec must list these members of `{name}`: \
             {expected} (`etcdClusters`, `etcdMembers`): ",
            Shell::kops("edit", &etcd_cluster.cluster, &[]),
        ]);
        if unknown.is_empty() {
            return step;
        }
        step.with(format!(
            "If you keep {} there, kops makes blank volumes for them, and etcd-manager adds them \
             as new members",
            join(unknown)
        ))
    }

    pub(crate) fn warning(&self) -> Warning {
        let Sources {
            etcd_cluster,
            expected,
            ..
        } = self.sources;
        let steps = self
            .step_before()
            .into_iter()
            .chain([self.step_after()])
            .map(|step| step.whole());
        let message = format!(
            "{etcd_cluster} goes from the members {} to {}",
            self.lists.iter().map(join).collect::<Vec<_>>().join(" or "),
            join(expected)
        );
        etcd_cluster.warning(
            WarningType::MembersChanged,
            text!["{message}. ", Text::join(steps, ". ")],
        )
    }
}
