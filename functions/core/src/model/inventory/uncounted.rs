//! Says what exists where recovery points are missing: snapshots that do not count, why, and what
//! to do about them; or a name that is only written differently. Every function takes these
//! sentences from here, so that none of them reports as absent what exists.

use std::collections::{BTreeMap, BTreeSet};
use std::{fmt, iter};

use jiff::{SignedDuration, Timestamp};

use super::own_and_doubtful::{Other, OwnAndDoubtful};
use crate::contract::advice::{Remedy, Shell, Text, Tool, valued};
use crate::contract::restore::{Event, Mode};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::{mistyped, tags};
use crate::model::inventory::former::take_them_over;
use crate::model::settings::ForeignSnapshots;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::marks::etcd_cluster_digest;
use crate::model::snapshot::provenance::{Doubt, Doubtful};
use crate::{field, text};

/// How far apart other tools take the snapshots of one backup.
const SAME_MOMENT: SignedDuration = SignedDuration::from_hours(1);
/// The most snapshots in a command. An etcd cluster has at most seven members.
const MOST_NAMED: usize = 10;

/// The snapshots of an etcd cluster that exist, but do not count.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Uncounted {
    /// How many there are, why they do not count, and what to do about them.
    pub told: Text,
    /// When the newest was taken of a volume in this region. A copy may be of a volume in another
    /// one.
    pub newest: Option<Timestamp>,
}

/// Why snapshots do not count, in the order in which the reasons are told.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    /// Version 0.1 took them.
    Former,
    /// They would be ours without their tags of kops'.
    KopsTags,
    /// They are doubtful for another reason.
    Doubtful,
    /// They are copies of ours.
    Copy,
    /// Others took them.
    Foreign,
}

/// A snapshot that does not count.
#[derive(Debug, Clone, Copy)]
struct One<'a> {
    reason: Reason,
    snapshot: &'a SnapshotId,
    started: Timestamp,
    doubtful: Option<&'a Doubtful>,
    other: Option<&'a Other>,
}

/// Snapshots that do not count for the same reason.
#[derive(Debug)]
struct Group<'a> {
    first: One<'a>,
    more: Vec<One<'a>>,
}

/// What a listing shows besides recovery points.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Existing {
    /// The snapshots of each etcd cluster that do not count.
    pub uncounted: BTreeMap<EtcdClusterId, Uncounted>,
    /// All etcd clusters that the listing names.
    pub names: BTreeSet<EtcdClusterId>,
}

impl Existing {
    /// Sorts a listing.
    #[must_use]
    pub fn of(snapshots: &OwnAndDoubtful) -> Self {
        let names = snapshots.etcd_clusters();
        let by_digest: BTreeMap<String, &EtcdClusterId> = names
            .iter()
            .map(|one| (etcd_cluster_digest(one), *one))
            .collect();
        // Somebody may have changed the tags, so the description counts too.
        let taken_of = |one: &Doubtful| by_digest.get(one.etcd_cluster_digest.as_ref()?).copied();
        let doubtful = snapshots
            .doubtful
            .iter()
            .map(|one| (taken_of(one).or(one.etcd_cluster.as_ref()), One::from(one)));
        let others = snapshots
            .others
            .iter()
            .map(|one| (Some(&*one.etcd_cluster), One::from(one)));
        let mut found: BTreeMap<&EtcdClusterId, BTreeMap<Reason, Group<'_>>> = BTreeMap::new();
        for (etcd_cluster, one) in doubtful.chain(others) {
            let Some(etcd_cluster) = etcd_cluster else {
                continue;
            };
            let reasons = found.entry(etcd_cluster).or_default();
            reasons
                .entry(one.reason)
                .and_modify(|group| group.more.push(one))
                .or_insert_with(|| Group::from(one));
        }
        let uncounted = found
            .into_iter()
            .map(|(one, reasons)| (one.clone(), Uncounted::of(&reasons)))
            .collect();
        Self {
            uncounted,
            names: names.into_iter().cloned().collect(),
        }
    }

    /// What there is of an etcd cluster that lacks the requested recovery point.
    #[must_use]
    pub fn instead(&self, etcd_cluster: &EtcdClusterId) -> Option<Text> {
        let told = self
            .uncounted
            .get(etcd_cluster)
            .map(|uncounted| uncounted.told.clone());
        told.or_else(|| self.alike(&Scope::from(etcd_cluster)))
    }

    /// Warnings about the etcd clusters of a scope that have no recovery points, and about names of
    /// which there is nothing. `found` has the etcd clusters with recovery points.
    #[must_use]
    pub fn warnings(&self, scope: &Scope, found: &BTreeSet<&EtcdClusterId>) -> Vec<Warning> {
        let message = |what: &dyn fmt::Display, instead: Option<Text>| {
            text!["{what} has no recovery points in this account and region"].and(instead)
        };
        let uncounted = self.uncounted.keys().filter(|one| scope.contains(one));
        let missing = scope.missing(&uncounted.clone().chain(found.iter().copied()).collect());
        let uncounted = uncounted.filter(|one| !found.contains(one));
        let uncounted = uncounted
            .map(|one| one.warning(WarningType::NotFound, message(one, self.instead(one))));
        let missing = missing
            .iter()
            .map(|one| one.warning(WarningType::NotFound, message(one, self.alike(one))));
        uncounted.chain(missing).collect()
    }

    /// The advice to name what exists, if a scope may have mistyped it.
    #[must_use]
    pub fn alike(&self, scope: &Scope) -> Option<Text> {
        mistyped::advice(scope, &self.names)
    }
}

/// What to do about a single snapshot that does not count. `None` if it does, or if its tags name
/// no etcd cluster.
#[must_use]
pub fn remedy(snapshot: &Snapshot) -> Option<Text> {
    let snapshots: OwnAndDoubtful = [snapshot].into_iter().collect();
    let doubtful = snapshots.doubtful.first().map(One::from);
    let one = doubtful.or_else(|| snapshots.others.first().map(One::from))?;
    Some(Group::from(one).remedy())
}

impl<'a> From<&'a Doubtful> for One<'a> {
    fn from(one: &'a Doubtful) -> Self {
        // Others may have written the keys. Only those that no shell changes come into a command.
        let is_plain = |key: &String| {
            key.chars()
                .all(|c| c.is_ascii_alphanumeric() || "./_-".contains(c))
        };
        let is_mended = one
            .only_kops_tags
            .as_ref()
            .is_some_and(|keys| keys.iter().all(is_plain));
        let reason = match one.doubt {
            Doubt::Former => Reason::Former,
            _ if is_mended => Reason::KopsTags,
            _ => Reason::Doubtful,
        };
        Self {
            reason,
            snapshot: &one.snapshot,
            started: one.started,
            doubtful: Some(one),
            other: None,
        }
    }
}

impl<'a> From<&'a Other> for One<'a> {
    fn from(one: &'a Other) -> Self {
        let reason = if one.is_marked {
            Reason::Copy
        } else {
            Reason::Foreign
        };
        Self {
            reason,
            snapshot: &one.snapshot,
            started: one.started,
            doubtful: None,
            other: Some(one),
        }
    }
}

impl Uncounted {
    fn of(reasons: &BTreeMap<Reason, Group<'_>>) -> Self {
        let told = Text::join(reasons.values().map(Group::told), ". ");
        let of_volumes = reasons
            .values()
            .flat_map(Group::all)
            .filter(|one| !one.other.is_some_and(|other| other.is_copy));
        Self {
            told: text!["There are snapshots that do not count. ", told],
            newest: of_volumes.map(|one| one.started).max(),
        }
    }
}

impl Reason {
    fn what(self) -> &'static str {
        match self {
            Self::Former => "Taken by version 0.1",
            Self::KopsTags => "With kops' own tags",
            Self::Doubtful => "Doubtful",
            Self::Copy => "Copies",
            Self::Foreign => "Taken by others",
        }
    }
}

impl<'a> From<One<'a>> for Group<'a> {
    fn from(first: One<'a>) -> Self {
        Self {
            first,
            more: Vec::new(),
        }
    }
}

impl<'a> Group<'a> {
    /// How many there are, the newest, and what to do.
    fn told(&self) -> Text {
        let One {
            reason,
            snapshot,
            started,
            ..
        } = self.newest();
        let (what, count) = (reason.what(), self.all().count());
        text![
            "{what}: {count}, the newest is {snapshot} of {started}. ",
            self.remedy()
        ]
    }

    fn all(&self) -> impl Iterator<Item = &One<'a>> {
        iter::once(&self.first).chain(&self.more)
    }

    fn newest(&self) -> &One<'a> {
        self.all()
            .max_by_key(|one| (one.started, one.snapshot))
            .unwrap_or(&self.first)
    }

    /// What to do about them.
    fn remedy(&self) -> Text {
        let One {
            reason,
            snapshot,
            doubtful,
            ..
        } = self.newest();
        let plan = Remedy::send(self.plan());
        let zones = valued(field!(restore.zones), BTreeMap::from([("a", "us-east-1a")]));
        match reason {
            Reason::Former => take_them_over(),
            Reason::KopsTags => text![
                "Perhaps a policy copies the volumes' tags to snapshots: stop it. But a cluster's \
                 control-plane nodes can forge such snapshots, so look first who took them \
                 (docs/security.md#snapshots-with-kops-tags). If `backup` did, this makes the \
                 newest count again (with the guard rails, use a role that `Trusted` names): ",
                self.without_kops_tags(),
            ],
            Reason::Doubtful => {
                let why = doubtful
                    .map(|doubtful| format!("About {snapshot}: {}. ", doubtful.doubt))
                    .unwrap_or_default();
                text!["{why}If you trust it all the same, ", plan]
            }
            Reason::Copy => text![
                "Copies from another region need the zones of this one too, such as ",
                zones,
                ". To restore from copies, ",
                plan,
            ],
            Reason::Foreign => text![
                "A restore needs the volumes' zones too, such as ",
                zones,
                ". To restore from others' snapshots, ",
                ForeignSnapshots::Account.setting(),
                ", and ",
                plan,
            ],
        }
    }

    /// The event that restores the newest snapshots: one of each member, all of the same recovery
    /// point or, if others took them, of the same hour.
    fn plan(&self) -> Event {
        let newest = self.newest();
        let event = Event {
            mode: Some(Mode::Plan),
            allow_foreign: Some(true),
            ..Event::default()
        };
        let alone = Event {
            snapshot: Some(newest.snapshot.to_string()),
            ..event.clone()
        };
        let Some(of_newest) = newest.other else {
            return alone;
        };
        let is_beside = |one: &Other| match of_newest.slot {
            Some(slot) => one.slot == Some(slot),
            None => of_newest.started.duration_since(one.started) < SAME_MOMENT,
        };
        let others = self
            .all()
            .filter_map(|one| one.other)
            .filter(|one| is_beside(one));
        let mut members: BTreeMap<&Member, &Other> = BTreeMap::new();
        for (member, one) in others.filter_map(|one| Some((one.member.as_ref()?, one))) {
            let newest = members.entry(member).or_insert(one);
            if newest.started < one.started {
                *newest = one;
            }
        }
        if members.len() < 2 {
            return alone;
        }
        let snapshots = members
            .iter()
            .map(|(member, one)| (member.to_string(), one.snapshot.to_string()));
        Event {
            cluster: Some(of_newest.etcd_cluster.cluster.to_string()),
            etcd_cluster: Some(of_newest.etcd_cluster.name.to_string()),
            snapshots: Some(snapshots.collect()),
            ..event
        }
    }

    /// The command that removes kops' tags from the newest recovery point. It also removes the
    /// verdict, because masters could have changed it without a trace. `verify` then reads the
    /// snapshots again.
    fn without_kops_tags(&self) -> Shell {
        let tagged = || {
            self.all().filter_map(|one| {
                let doubtful = one.doubtful?;
                Some((
                    one.snapshot,
                    doubtful.slot,
                    doubtful.only_kops_tags.as_ref()?,
                ))
            })
        };
        let newest = tagged().map(|(_, slot, _)| slot).max().flatten();
        let of_newest = tagged()
            .filter(|(_, slot, _)| *slot == newest)
            .take(MOST_NAMED);
        let (ids, keys): (Vec<&str>, Vec<&BTreeSet<String>>) = of_newest
            .map(|(id, _, keys)| (id.as_str(), &**keys))
            .unzip();
        let keys: BTreeSet<&str> = keys
            .into_iter()
            .flatten()
            .map(String::as_str)
            .chain([tags::VERIFIED])
            .collect();
        let keys: Vec<String> = keys.into_iter().map(|key| format!("Key={key}")).collect();
        let call = ["ec2", "delete-tags", "--resources"]
            .into_iter()
            .chain(ids)
            .chain(["--tags"]);
        Shell::new(Tool::Aws, call.chain(keys.iter().map(String::as_str)))
    }
}

#[cfg(test)]
mod tests;
