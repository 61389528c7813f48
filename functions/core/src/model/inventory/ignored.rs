//! Explains why recovery points are missing, by describing ignored snapshots and their remedies or
//! by suggesting a similar name. All Lambda functions share these messages, so that no function
//! claims that there are no snapshots when ignored snapshots exist.

use std::collections::{BTreeMap, BTreeSet};
use std::{fmt, iter};

use etcd_backup_contract::advice::{Remedy, Shell, Text, Tool, field_value, join};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, links, text};
use jiff::Timestamp;

use super::classified::ClassifiedSnapshots;
use super::ignored_backup::{IgnoreReason, IgnoredBackup, IgnoredSnapshot};
use crate::model::ec2::ids::{EtcdClusterId, Region};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::{tags, typos};
use crate::model::inventory::unmigrated::migration_instructions;
use crate::model::settings::ForeignSnapshots;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::backup_tags::etcd_cluster_digest;

/// The maximum number of snapshots in a suggested command. An etcd cluster has at most seven
/// members.
const MAX_SNAPSHOTS_PER_COMMAND: usize = 10;

/// A summary of an etcd cluster's snapshots that exist but are not used as backups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IgnoredSummary {
    /// A message giving the number of ignored snapshots, the reasons and the remedies.
    pub message: Text,
    /// The start time of the latest ignored snapshot. Excludes copies, whose volumes may be in
    /// another region.
    pub newest: Option<Timestamp>,
}

/// A non-empty group of snapshots that are ignored for the same reason.
#[derive(Debug)]
struct IgnoredGroup<'a> {
    first: IgnoredSnapshot<'a>,
    rest: Vec<IgnoredSnapshot<'a>>,
}

/// One etcd cluster's ignored snapshots, grouped by reason.
#[derive(Debug, Default)]
struct IgnoredByReason<'a>(BTreeMap<IgnoreReason, IgnoredGroup<'a>>);

impl<'a> IgnoredByReason<'a> {
    fn add(&mut self, entry: IgnoredSnapshot<'a>) {
        self.0
            .entry(entry.reason)
            .and_modify(|group| group.rest.push(entry))
            .or_insert_with(|| IgnoredGroup::from(entry));
    }
}

/// The ignored snapshots and etcd cluster names in a listing, used to explain missing recovery
/// points.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotFoundHints {
    /// The ignored snapshots of each etcd cluster.
    pub ignored: BTreeMap<EtcdClusterId, IgnoredSummary>,
    /// All etcd clusters that appear in the listing.
    pub names: BTreeSet<EtcdClusterId>,
    /// The regions from which each etcd cluster has scheduled copies.
    pub copied: BTreeMap<EtcdClusterId, BTreeSet<Region>>,
}

impl NotFoundHints {
    /// Collects the ignored snapshots and etcd cluster names from a listing.
    #[must_use]
    pub fn from_snapshots(snapshots: &ClassifiedSnapshots) -> Self {
        Self::up_to(snapshots, None)
    }

    /// Like [`Self::from_snapshots`], but leaves out the snapshots with data from after `limit`.
    #[must_use]
    pub fn up_to(snapshots: &ClassifiedSnapshots, limit: Option<Timestamp>) -> Self {
        let is_within =
            |entry: &IgnoredSnapshot<'_>| limit.is_none_or(|limit| entry.captured() <= limit);
        let names = snapshots.etcd_clusters();
        let by_digest: BTreeMap<String, &EtcdClusterId> = names
            .iter()
            .map(|name| (etcd_cluster_digest(name), *name))
            .collect();
        let mut groups: BTreeMap<&EtcdClusterId, IgnoredByReason<'_>> = BTreeMap::new();
        for untrusted in &snapshots.untrusted {
            // Identify the etcd cluster from the snapshot's description if possible, because the
            // tags may have been changed.
            let digest = untrusted.etcd_cluster_digest.as_ref();
            let by_description = digest.and_then(|digest| by_digest.get(digest).copied());
            if let Some(etcd_cluster) = by_description.or(untrusted.etcd_cluster.as_ref())
                && is_within(&untrusted.into())
            {
                groups
                    .entry(etcd_cluster)
                    .or_default()
                    .add(untrusted.into());
            }
        }
        for foreign in &snapshots.foreign {
            if is_within(&foreign.into()) {
                groups
                    .entry(&foreign.etcd_cluster)
                    .or_default()
                    .add(foreign.into());
            }
        }
        let copied = snapshots.copied_etcd_clusters();
        let ignored = groups
            .into_iter()
            .map(|(etcd_cluster, groups)| {
                (etcd_cluster.clone(), IgnoredSummary::from_groups(&groups))
            })
            .collect();
        Self {
            ignored,
            names: names.into_iter().chain(copied.keys()).cloned().collect(),
            copied,
        }
    }

    /// Returns a hint for an etcd cluster that lacks the requested recovery point: its scheduled
    /// copies, its ignored snapshots, or a similar name.
    #[must_use]
    pub fn hint_for(&self, etcd_cluster: &EtcdClusterId) -> Option<Text> {
        let ignored = self.ignored.get(etcd_cluster);
        let ignored = ignored.map(|ignored| ignored.message.clone());
        let Some(regions) = self.copied.get(etcd_cluster) else {
            return ignored.or_else(|| self.suggest_names(&Scope::from(etcd_cluster)));
        };
        let regions = join(regions);
        let copied = text![
            "It has copies from {regions}. Select one by its snapshot ID, or in `plan` and \
             `verify` with ",
            field!(restore.source_region)
        ];
        Some(copied.and(ignored))
    }

    /// Returns warnings for etcd clusters in scope that have no recovery points, and for names that
    /// match nothing. `found` holds the etcd clusters that do have points.
    #[must_use]
    pub fn warnings(&self, scope: &Scope, found: &BTreeSet<&EtcdClusterId>) -> Vec<Warning> {
        let message = |subject: &dyn fmt::Display, hint: Option<Text>| {
            text!["{subject} has no recovery points in this account and region"].and(hint)
        };
        let mut warnings = Vec::new();
        let mut with_snapshots = found.clone();
        for etcd_cluster in self.ignored.keys() {
            if scope.contains(etcd_cluster) && !found.contains(etcd_cluster) {
                let message = message(etcd_cluster, self.hint_for(etcd_cluster));
                warnings.push(etcd_cluster.warning(WarningType::NotFound, message));
                with_snapshots.insert(etcd_cluster);
            }
        }
        for missing in scope.missing_scopes(&with_snapshots) {
            let message = message(&missing, self.suggest_names(&missing));
            warnings.push(missing.warning(WarningType::NotFound, message));
        }
        warnings
    }

    /// Suggests existing names that `scope` may have mistyped.
    #[must_use]
    pub fn suggest_names(&self, scope: &Scope) -> Option<Text> {
        typos::suggest_names(scope, &self.names)
    }
}

/// Returns the remedy for a single ignored snapshot, or `None` if it is trusted or its tags
/// identify no etcd cluster.
#[must_use]
pub fn remedy(snapshot: &Snapshot) -> Option<Text> {
    let snapshots: ClassifiedSnapshots = [snapshot].into_iter().collect();
    let untrusted = snapshots.untrusted.first().map(IgnoredSnapshot::from);
    let entry = untrusted.or_else(|| snapshots.foreign.first().map(IgnoredSnapshot::from))?;
    Some(IgnoredGroup::from(entry).remedy())
}

impl IgnoredSummary {
    fn from_groups(IgnoredByReason(groups): &IgnoredByReason<'_>) -> Self {
        let summaries = Text::join(groups.values().map(IgnoredGroup::summary), ". ");
        let originals = groups
            .values()
            .flat_map(IgnoredGroup::entries)
            .filter(|entry| !entry.foreign.is_some_and(|foreign| foreign.is_copy));
        Self {
            message: text!["Some snapshots are ignored. ", summaries],
            newest: originals.map(|entry| entry.started).max(),
        }
    }
}

impl IgnoreReason {
    fn label(self) -> &'static str {
        match self {
            Self::Unmigrated => "Taken by version 0.1",
            Self::KopsTags => "With kops' own tags",
            Self::Untrusted => "Untrusted",
            Self::Copy => "Copies",
            Self::Foreign => "Taken by others",
        }
    }
}

impl<'a> From<IgnoredSnapshot<'a>> for IgnoredGroup<'a> {
    fn from(first: IgnoredSnapshot<'a>) -> Self {
        Self {
            first,
            rest: Vec::new(),
        }
    }
}

impl<'a> IgnoredGroup<'a> {
    /// Describes the group's size, its latest snapshot and the remedy.
    fn summary(&self) -> Text {
        let IgnoredSnapshot {
            reason,
            snapshot,
            started,
            ..
        } = self.newest();
        let label = reason.label();
        let count = self.entries().count();
        text![
            "{label}: {count}, the newest is {snapshot} from {started}. ",
            self.remedy()
        ]
    }

    fn entries(&self) -> impl Iterator<Item = &IgnoredSnapshot<'a>> {
        iter::once(&self.first).chain(&self.rest)
    }

    fn newest(&self) -> &IgnoredSnapshot<'a> {
        self.entries()
            .max_by_key(|entry| (entry.captured(), entry.snapshot))
            .unwrap_or(&self.first)
    }

    /// Returns advice on how to use the snapshots in this group.
    fn remedy(&self) -> Text {
        let IgnoredSnapshot {
            reason,
            snapshot,
            untrusted,
            ..
        } = self.newest();
        let plan = Remedy::send(self.plan_event());
        let zones = field_value(field!(restore.zones), BTreeMap::from([("a", "us-east-1a")]));
        match reason {
            IgnoreReason::Unmigrated => migration_instructions(),
            IgnoreReason::KopsTags => text![
                "If a policy copies volume tags to snapshots, disable it. A cluster's \
                 control-plane nodes can also forge such snapshots, so first check who took them (",
                links::SNAPSHOTS_WITH_KOPS_TAGS,
                "). If `backup` took them, this command removes kops' tags and the verdict from the \
                 newest one, which makes it usable again (if you use the guardrails, run it with a \
                 role listed in `Trusted`): ",
                self.remove_kops_tags_command(),
            ],
            IgnoreReason::Untrusted => {
                let explanation = untrusted
                    .map(|untrusted| text!["About {snapshot}: ", untrusted.issue.message(), ". "])
                    .unwrap_or_default();
                text![
                    explanation,
                    "If you trust every snapshot of that backup anyway, ",
                    plan
                ]
            }
            IgnoreReason::Copy => text![
                "For copies from another region, you must also specify zones in this region, such \
                 as ",
                zones,
                ". To restore from copies, ",
                plan,
            ],
            IgnoreReason::Foreign => text![
                "For a restore, you must also specify the volumes' zones, such as ",
                zones,
                ". To restore from snapshots that `backup` did not take in this account, ",
                ForeignSnapshots::Account.setting(),
                ", and ",
                plan,
            ],
        }
    }

    /// Builds the event that plans a restore of the newest backup that has a quorum.
    fn plan_event(&self) -> Event {
        let event = Event {
            mode: Some(Mode::Plan),
            allow_foreign: Some(true),
            ..Event::default()
        };
        let backups = IgnoredBackup::group(self.entries().copied().collect());
        let members = backups
            .iter()
            .find(|backup| backup.has_quorum())
            .map(IgnoredBackup::usable)
            .unwrap_or_default();
        let first = members.values().next().copied().unwrap_or(self.newest());
        let (Some(etcd_cluster), 2..) = (first.etcd_cluster, members.len()) else {
            return Event {
                snapshot: Some(first.snapshot.to_string()),
                ..event
            };
        };
        let snapshots = members
            .iter()
            .map(|(member, entry)| (member.to_string(), entry.snapshot.to_string()));
        Event {
            snapshots: Some(snapshots.collect()),
            ..etcd_cluster.event(Mode::Plan).or(event)
        }
    }

    /// Builds the command that removes the kops tags from the latest recovery point's snapshots.
    /// Control-plane nodes could have changed the snapshots' verdict tag undetected, so the command
    /// removes that tag too, which makes `verify` read the snapshots again.
    fn remove_kops_tags_command(&self) -> Shell {
        let tagged = || {
            self.entries()
                .filter_map(|entry| entry.untrusted)
                .filter(|untrusted| untrusted.disqualifying_tags.is_some())
        };
        let newest = tagged().filter_map(|untrusted| untrusted.slot).max();
        let latest_snapshots = tagged().filter(|untrusted| untrusted.slot == newest);
        let mut ids = Vec::new();
        let mut keys = BTreeSet::from([tags::VERIFIED]);
        for untrusted in latest_snapshots.take(MAX_SNAPSHOTS_PER_COMMAND) {
            ids.push(untrusted.snapshot.as_str());
            if let Some(kops_tags) = &untrusted.disqualifying_tags {
                keys.extend(kops_tags.iter().map(String::as_str));
            }
        }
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
