//! Makes a recovery's volumes, and changes the tags by which the members find theirs.
//!
//! Each change first writes tags, and removes others only when EC2 shows the written ones. All
//! volumes that must not be used lose kops' tags before any other gets them.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::action::{Action, Call, Due, call_all, stop_if, try_all};
use super::observed::{Observed, Settings};
use super::probe::NewSnapshot;
use super::restoration::{Restoration, RestoredMember};
use crate::contract::advice::{Shell, join};
use crate::contract::recover::Way;
use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::kops::discovery::{claimants, claims};
use crate::model::recovery::history::kept_new;
use crate::model::recovery::record::{Entry, Mark, Record};
use crate::model::restoration::blueprint::Blueprint;
use crate::model::restoration::overrides::Overrides;
use crate::model::restore_marks::parking::{TagChange, discovery, give_back, retire};
use crate::model::snapshot::Snapshot;
use crate::text;

/// The volumes of one recovery.
#[derive(Clone, Copy)]
pub(super) struct Volumes<'a> {
    pub observed: &'a Observed,
    pub record: &'a Record,
    pub settings: &'a Settings,
    pub now: Timestamp,
}

impl<'a> Volumes<'a> {
    /// The new volumes, by their snapshots.
    ///
    /// They do not have their members' `Name` until the cut-over. kops would take such a volume for
    /// a lost one, and give it all tags, beside a surviving member and before its stage. Now it
    /// makes a blank one, which does no harm.
    pub(super) fn blueprints(self) -> Due<BTreeMap<SnapshotId, Blueprint>> {
        let Self {
            observed,
            record,
            settings,
            ..
        } = self;
        let mut all = BTreeMap::new();
        for (name, restored) in &record.intent.etcd {
            let members: Vec<_> = restored
                .members
                .iter()
                .map(|(member, (snapshot, stage, old))| RestoredMember {
                    member: member.clone(),
                    snapshot: snapshot.clone(),
                    stage: *stage,
                    old: old.clone(),
                })
                .collect();
            let drawn = Restoration {
                id: &record.id,
                etcd_cluster: &observed.id_of(name),
                slot: Slot::at(restored.point),
                volumes: &observed.volumes,
                snapshots: &observed.snapshots,
                encryption: observed.encryption.as_ref(),
                settings: &settings.restore,
            }
            .blueprints(
                &members,
                &Overrides {
                    size: restored.size,
                    initialization_rate: record.intent.rate,
                    ..Overrides::default()
                },
            );
            for mut blueprint in drawn.map_err(|refusal| Action::stop(refusal.message))? {
                if let Some(name) = blueprint.new.tags.get_mut(tags::NAME) {
                    *name = format!("recovery of {name}")
                        .chars()
                        .take(tags::MOST_VALUE)
                        .collect();
                }
                all.insert(blueprint.new.snapshot.clone(), blueprint);
            }
        }
        let gone = record
            .entries()
            .find(|entry| !all.contains_key(entry.snapshot));
        stop_if(gone.map(|entry| {
            format!(
                "{} of {} is gone, or no longer counts",
                entry.snapshot, entry.lineage
            )
        }))?;
        Ok(all)
    }

    /// Snapshots the members that have survived a loss. Their data are newer than the recovery
    /// point.
    pub(super) fn keep_survivors(self) -> Due {
        let Self {
            observed,
            record,
            settings,
            now,
        } = self;
        let is_due = |id: &&VolumeId| {
            self.of_survivor(id).is_none() && !observed.not_snapshotted.contains(*id)
        };
        let survivors = record
            .intent
            .etcd
            .values()
            .filter_map(|restored| restored.survivors.as_ref())
            .flatten();
        let volumes = survivors
            .filter(is_due)
            .filter_map(|id| observed.volume(id))
            .cloned()
            .collect();
        let volumes: Vec<Volume> = volumes;
        try_all(
            super::survivors::snapshots(
                &volumes,
                &record.id,
                &settings.restore.clusters,
                &settings.backup,
                now,
            )
            .into_iter()
            .map(|new| {
                let mut tags = new.tags_without_labels();
                tags.insert(record.survivor_key(), new.lineage.member.to_string());
                Call::Snapshot(NewSnapshot {
                    volume: new.volume.clone(),
                    description: new.description.to_string(),
                    tags,
                })
            }),
        )
    }

    /// The snapshot that this recovery took of a surviving volume.
    pub(super) fn of_survivor(self, volume: &VolumeId) -> Option<SnapshotId> {
        let of_it = self
            .observed
            .snapshots
            .iter()
            .filter(|one| one.volume == *volume)
            .filter_map(Snapshot::ours);
        of_it
            .filter(|ours| ours.request == self.record.id.as_str())
            .map(|ours| ours.id)
            .next()
    }

    /// Makes the volumes, and waits until they can be used. EC2 names them in its responses, also
    /// to a repeated call.
    pub(super) fn make(self) -> Due {
        let Self {
            observed, record, ..
        } = self;
        if record.made.is_none() {
            let missing = self
                .blueprints()?
                .into_iter()
                .filter(|(snapshot, _)| !observed.created.contains_key(snapshot));
            call_all(missing.map(|(_, blueprint)| Call::Create(Box::new(blueprint.new))))?;
            let made: Vec<&VolumeId> = record
                .entries()
                .filter_map(|entry| observed.created.get(entry.snapshot))
                .collect();
            return Err(Action::call(record.write_made(&made)));
        }
        let creating = self
            .new_ones()
            .find(|(_, volume)| volume.state == VolumeState::Creating);
        creating.map_or(Ok(()), |(_, Volume { id, zone, .. })| {
            Err(Action::wait(format!("EC2 is making {id} in {zone}")))
        })
    }

    fn new_ones(self) -> impl Iterator<Item = (Entry<'a>, &'a Volume)> {
        self.record.entries().filter_map(move |entry| {
            kept_new(&entry, &self.observed.volumes).map(|new| (entry, new))
        })
    }

    pub(super) fn old_ones(self) -> impl Iterator<Item = (Entry<'a>, &'a Volume)> {
        let of_one = move |entry: Entry<'a>| {
            entry
                .old
                .iter()
                .filter_map(move |id| Some((entry.clone(), self.observed.volume(id)?)))
        };
        self.record.entries().flat_map(of_one)
    }

    /// Whether a member would find one of the new volumes, or a control-plane node has one already.
    pub(super) fn is_any_new_one_live(self) -> bool {
        let is_on_a_node = |volume: &Volume| {
            self.observed
                .nodes
                .iter()
                .any(|node| volume.attached_to.contains(&node.id))
        };
        self.new_ones()
            .any(|(entry, volume)| claims(&volume.tags, &entry.lineage) || is_on_a_node(volume))
    }

    /// Whether the members still have their old volumes, and no node can have run restored data. An
    /// undo then has no reason to stop a node, or to wait for one.
    ///
    /// No tag changes before a mark `Cut`. Whoever writes that mark looks at the record again
    /// before she acts, and so does whoever begins an undo. So at least one of two operators sees
    /// the other.
    pub(super) fn are_as_found(self) -> bool {
        let has_cut = Way::ALL
            .iter()
            .any(|way| self.record.when(*way, Mark::Cut).is_some());
        !has_cut && !self.is_any_new_one_live()
    }

    /// Nobody else may have tagged or attached a new volume before its time. It may have other data
    /// by now, or have met a member that it must not meet.
    pub(super) fn untouched(self) -> Due {
        let has_its_time = |stage| {
            self.record
                .has(if stage == 1 { Mark::Cut } else { Mark::Quorum })
        };
        let touched = |(entry, volume): (Entry<'_>, &Volume)| {
            let what = match (volume.is_attached(), claims(&volume.tags, &entry.lineage)) {
                (true, _) => format!("attached {} to {}", volume.id, join(&volume.attached_to)),
                (false, true) => format!("given {} kops' tags", volume.id),
                (false, false) => return None,
            };
            Some(format!(
                "somebody else has {what}, the new volume of {}. It cannot be trusted any more: \
                 undo this recovery, and begin another",
                entry.lineage
            ))
        };
        stop_if(
            self.new_ones()
                .filter(|(entry, _)| !has_its_time(entry.stage))
                .find_map(touched),
        )
    }

    /// Calls like those of the cut-over. Policies treat the members alike, so one of each is
    /// enough.
    pub(super) fn to_ask(self) -> Due<Vec<Call>> {
        let blueprints = self.blueprints()?;
        let new = self
            .new_ones()
            .find_map(|(entry, volume)| Some(blueprints.get(entry.snapshot)?.tagging(volume)));
        let old = self
            .old_ones()
            .next()
            .map(|(entry, volume)| self.retirement(volume, entry.new))
            .transpose()?;
        Ok(new.into_iter().chain(old).map(Call::Retag).collect())
    }

    /// Whether the members of the first stage find their new volumes, and nobody finds an old one.
    pub(super) fn is_cut_over(self) -> bool {
        let finds_only_the_new = |entry: Entry<'_>| {
            claimants(&self.observed.volumes, &entry.lineage)
                .map(|one| &one.id)
                .eq(entry.new)
        };
        self.record
            .entries()
            .filter(|entry| entry.stage == 1)
            .all(finds_only_the_new)
            && self
                .old_ones()
                .all(|(_, old)| discovery(&old.tags).is_empty())
    }

    /// Retires the old volumes, and blank ones that kops has made since.
    pub(super) fn retire_the_others(self) -> Due {
        let Self {
            observed, record, ..
        } = self;
        let mut others: BTreeMap<&VolumeId, (&Volume, Option<&VolumeId>)> = BTreeMap::new();
        for name in record.intent.etcd.keys() {
            let entries = record.entries_of(name);
            for (volume, member) in observed.live(name) {
                let entry = entries
                    .iter()
                    .find(|entry| entry.lineage.member.as_str() == member)
                    .or(entries.first());
                others.insert(&volume.id, (volume, entry.and_then(|entry| entry.new)));
            }
        }
        others.extend(
            self.old_ones()
                .map(|(entry, old)| (&old.id, (old, entry.new))),
        );
        others.retain(|id, _| record.entries().all(|entry| entry.new != Some(id)));
        self.retire_all(others.into_values())
    }

    /// Terraform gives retired volumes their tags back. No restored member may meet one that runs
    /// on them. They are retired first, or the node that replaces the terminated one would attach
    /// them again.
    pub(super) fn keep_old_ones_retired(self) -> Due {
        self.retire_all(self.old_ones().map(|(entry, old)| (old, entry.new)))?;
        let attached = self
            .old_ones()
            .filter(|(_, old)| self.record.is_attached_anew(old))
            .find_map(|(entry, old)| Some((entry.lineage, &old.id, old.attached_to.first()?)));
        stop_if(attached.map(|(lineage, id, node)| {
            text![
                "{id}, the old volume of {lineage}, is attached to {node}. An etcd on it must not \
                 meet the restored members. Terminate that instance at once: ",
                Shell::terminate([node]),
            ]
        }))
    }

    /// Gives the members of a stage their new volumes. If kops has made a blank one for a waiting
    /// member, etcd-manager may have let it join on that already. Then it keeps the blank one.
    pub(super) fn tag(self, stage: usize) -> Due {
        let is_taken = |entry: &Entry<'_>| {
            claimants(&self.observed.volumes, &entry.lineage).any(|one| Some(&one.id) != entry.new)
        };
        let waits = |(entry, volume): &(Entry<'_>, &Volume)| {
            entry.stage == stage
                && (volume.waits_for().is_some() || !claims(&volume.tags, &entry.lineage))
        };
        let (taken, waiting): (Vec<_>, Vec<_>) = self
            .new_ones()
            .filter(waits)
            .partition(|(entry, _)| stage > 1 && is_taken(entry));
        self.retire_all(taken.into_iter().map(|(_, volume)| (volume, None)))?;
        if waiting.is_empty() {
            return Ok(());
        }
        let blueprints = self.blueprints()?;
        let drawn = || {
            waiting
                .iter()
                .filter_map(|(entry, volume)| Some((blueprints.get(entry.snapshot)?, *volume)))
        };
        let taggings: Vec<TagChange> = drawn()
            .map(|(blueprint, volume)| blueprint.tagging(volume))
            .collect();
        write(&taggings)?;
        let labels = drawn().map(|(blueprint, volume)| blueprint.labelling(volume));
        let optional = labels
            .filter(|change| !change.write.is_empty() || !change.take.is_empty())
            .map(Call::Retag)
            .collect();
        Err(Action::Call {
            asked: Vec::new(),
            optional,
            needed: taggings.into_iter().map(Call::Retag).collect(),
        })
    }

    /// What an undo retires: all that a member would find except its old volume, because it has the
    /// restored etcd's data.
    fn not_old(self) -> impl Iterator<Item = &'a Volume> {
        let Self {
            observed, record, ..
        } = self;
        let has_run = record.when(Way::Forward, Mark::Cut).is_some();
        let live = record
            .intent
            .etcd
            .keys()
            .filter(move |_| has_run)
            .flat_map(|name| observed.live(name))
            .map(|(volume, _)| volume);
        let new = record
            .entries()
            .filter_map(|entry| observed.volume(entry.new?));
        let all: BTreeMap<&VolumeId, &Volume> =
            live.chain(new).map(|volume| (&volume.id, volume)).collect();
        all.into_values().filter(move |volume| {
            record
                .entries()
                .all(|entry| !entry.old.contains(&volume.id))
        })
    }

    /// Whether the members find what they found before the recovery, and nothing else.
    pub(super) fn is_cut_back(self) -> bool {
        self.not_old()
            .all(|volume| discovery(&volume.tags).is_empty())
            && self.old_ones().all(|(_, old)| !old.is_retired())
    }

    /// Gives the members their old volumes back.
    pub(super) fn cut_back(self) -> Due {
        self.retire_all(self.not_old().map(|volume| (volume, None)))?;
        let changes = self.give_backs()?;
        write(&changes)?;
        call_all(changes.into_iter().map(Call::Retag))
    }

    pub(super) fn give_backs(self) -> Due<Vec<TagChange>> {
        let change = |(_, old): (Entry<'_>, &Volume)| {
            let unreadable = || {
                Action::stop(format!(
                    "the tags that were saved on {} cannot be read. Write kops' tags by hand, and \
                     remove ours",
                    old.id
                ))
            };
            let change = give_back(old).ok_or_else(unreadable)?;
            Ok(if tags::has(&old.tags, &change.write) {
                TagChange {
                    write: Tags::new(),
                    ..change
                }
            } else {
                change
            })
        };
        self.old_ones()
            .filter(|(_, old)| old.is_retired())
            .map(change)
            .collect()
    }

    /// Retires what no recovery needs: the volumes of one that was given up, and those that no
    /// record names.
    pub(super) fn withdraw_strays(self) -> Due {
        let records = self.observed.records();
        let is_stray = |volume: &&Volume| {
            let of = volume.role().made().and_then(|made| {
                records
                    .iter()
                    .find(|record| record.id.as_str() == made.restore)
            });
            let Some(record) = of.filter(|_| !volume.is_leaving()) else {
                return false;
            };
            let is_unnamed = (record.made.is_some() || record.undo.is_some())
                && record.volumes().all(|id| *id != volume.id);
            // A node may run on a volume that has an etcd tag.
            let is_found = tags::etcd_tags(&volume.tags).next().is_some();
            !is_found && (volume.is_retired() || record.is_given_up() || is_unnamed)
        };
        self.retire_all(
            self.observed
                .volumes
                .iter()
                .filter(is_stray)
                .map(|volume| (volume, None)),
        )
    }

    /// Retires volumes, each in favour of a new one if there is one. A retirement that has begun
    /// goes on.
    fn retire_all<'v>(
        self,
        volumes: impl IntoIterator<Item = (&'v Volume, Option<&'v VolumeId>)>,
    ) -> Due {
        let found = volumes
            .into_iter()
            .filter(|(volume, _)| !discovery(&volume.tags).is_empty());
        let changes: Vec<TagChange> = found
            .map(|(volume, new)| self.retirement(volume, new))
            .collect::<Due<_>>()?;
        write(&changes)?;
        call_all(changes.into_iter().map(Call::Retag))
    }

    fn retirement(self, volume: &Volume, new: Option<&VolumeId>) -> Due<TagChange> {
        let change = retire(volume, new.map(|_| &self.record.id), new, self.now);
        change.map_err(|unfit| Action::stop(format!("{} cannot be retired: {unfit}", volume.id)))
    }
}

/// The first half of these changes is due, if EC2 does not show it.
fn write(changes: &[TagChange]) -> Due {
    let unwritten = changes.iter().filter(|change| !change.write.is_empty());
    call_all(unwritten.map(|change| {
        Call::Retag(TagChange {
            take: Tags::new(),
            ..change.clone()
        })
    }))
}
