//! Makes the record of a new recovery: which etcd clusters it restores, and from which snapshots.

use std::collections::BTreeMap;

use super::action::Call;
use super::loss::Loss;
use super::point::Points;
use super::propose::{Halt, MAIN, Proposed, Proposing, Request, by_hand_for, refuse};
use super::restoration::{Checked, Restoration, RestoredMember};
use super::{nodes, outage};
use crate::contract::advice::{Shell, Tool, join};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::recover::{Recover, Way};
use crate::contract::warning::WarningType;
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::inventory::missed::MISSED_FOR;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::history;
use crate::model::recovery::record::{Intent, Mark, Record, Restored};
use crate::model::restore_marks::role::Made;
use crate::model::snapshot::Snapshot;
use crate::text;

impl Proposing<'_> {
    pub(super) fn begin(&self, snapshots: &[Snapshot]) -> Result<Proposed, Halt> {
        let Self {
            observed, request, ..
        } = self;
        let all = self.etcd_clusters(snapshots)?;
        // This comes before the loss is judged: a member in a zone that is down has its volume, and
        // still does not count.
        if let Some(refusal) = outage::refusal(observed, request) {
            return Err(refusal.into());
        }
        let is_asked = |points: &Points<'_>| match &request.etcd_clusters {
            named if named.is_empty() => {
                !request.replace || points.etcd_cluster.name.as_str() == MAIN
            }
            named => named.contains(&points.etcd_cluster.name),
        };
        let judged: Vec<(&Points<'_>, Loss)> = all
            .iter()
            .map(|points| Ok((points, Loss::of(points)?)))
            .collect::<Result<_, Halt>>()?;
        let (asked, beside): (Vec<_>, Vec<_>) =
            judged.iter().partition(|(points, _)| is_asked(points));
        let (restored, sound): (Vec<_>, Vec<_>) = asked
            .into_iter()
            .partition(|(_, loss)| request.replace || loss.has_lost_quorum());
        let matter = if restored.is_empty() {
            &sound
        } else {
            &restored
        };
        refuse(
            matter
                .iter()
                .flat_map(|(_, loss)| loss.untagged.clone())
                .collect(),
        )?;
        if restored.is_empty() || (!request.etcd_clusters.is_empty() && !sound.is_empty()) {
            return Err(self.nothing_lost(&sound)?.into());
        }
        let (mut etcd, mut warnings, mut asked) = (BTreeMap::new(), Vec::new(), Vec::new());
        for (points, loss) in restored {
            let point = points.chosen(request)?;
            if request.at.is_none() {
                Self::must_have_the_usual_data(points, point)?;
                self.must_not_be_discarded(points, point)?;
            }
            let plan = self.plan(points, point, snapshots)?;
            warnings.extend(points.passed_over(point, request.at)?);
            warnings.extend(points.not_ok(point, self.now));
            warnings.extend(plan.warnings);
            asked.extend(plan.retirement.map(Call::Retag));
            let member = |one: &RestoredMember| {
                (
                    one.member.clone(),
                    (one.snapshot.clone(), one.stage, one.old.clone()),
                )
            };
            let survivors = loss.has_lost_quorum().then(|| loss.with_data.clone());
            let one = Restored {
                point: point.slot.time(),
                survivors,
                size: plan.size,
                members: plan.members.iter().map(member).collect(),
            };
            etcd.insert(points.etcd_cluster.name.clone(), one);
        }
        for (Points { etcd_cluster, .. }, _) in
            beside.iter().filter(|(_, loss)| loss.has_lost_quorum())
        {
            let message = format!(
                "{} has lost its quorum too, and is not restored now",
                etcd_cluster.name
            );
            warnings.push(etcd_cluster.warning(WarningType::NotFound, message));
        }
        let sizes = nodes::sizes(observed, history::last(&self.records));
        let record = self.record(Intent {
            replace: request.replace,
            at: request.at,
            rate: request.initialization_rate,
            etcd,
            sizes,
        })?;
        let void = self.records.iter().filter(|other| !other.has(Mark::Ended));
        let begin = void
            .map(|other| other.write_mark(Mark::Ended, self.now, &[]))
            .chain([record.write_intent()])
            .collect();
        self.ready(record, asked, begin, warnings)
    }

    /// The cluster's etcd clusters, without those that were removed from it long ago.
    fn etcd_clusters(&self, snapshots: &[Snapshot]) -> Result<Vec<Points<'_>>, Halt> {
        let Self {
            observed, request, ..
        } = self;
        let names = observed.etcd_clusters();
        let is_known = |name: &&EtcdCluster| names.contains(*name);
        let lacks_main = request.replace
            && request.etcd_clusters.is_empty()
            && names.iter().all(|name| name.as_str() != MAIN);
        if names.is_empty()
            || lacks_main
            || !request.etcd_clusters.iter().all(|name| is_known(&name))
        {
            let has = if names.is_empty() {
                "no etcd volumes and no recovery points here".to_owned()
            } else {
                format!("only the etcd clusters {}", join(&names))
            };
            return Err(Refusal::new(
                RefusalKind::NoSuchRecoveryPoint,
                format!("{} has {has}", observed.cluster),
            )
            .into());
        }
        let mut all: Vec<Points<'_>> = names
            .iter()
            .map(|name| Points::of(observed, snapshots, name))
            .collect();
        let newest = |points: &Points<'_>| points.all.first().map(|point| point.slot);
        let (of_all, with_volumes) = (all.iter().filter_map(newest).max(), observed.with_volumes());
        all.retain(|points| {
            let name = &points.etcd_cluster.name;
            let is_recent = of_all
                .zip(newest(points))
                .is_some_and(|(of_all, own)| of_all.since(own) < MISSED_FOR);
            is_recent
                || name.as_str() == MAIN
                || with_volumes.contains(name)
                || request.etcd_clusters.contains(name)
        });
        Ok(all)
    }

    /// The refusal for etcd clusters that have their quorum, with what helps instead.
    fn nothing_lost(&self, sound: &[&(&Points<'_>, Loss)]) -> Result<Refusal, Halt> {
        let cluster = &self.observed.cluster;
        if let Some((points, lost)) = sound
            .iter()
            .find_map(|(points, loss)| Some((points, loss.lost.as_ref()?)))
        {
            let message = text![
                format!(
                    "{} has lost only {}. So ",
                    points.etcd_cluster,
                    join(&lost.members)
                ),
                lost.advice(Some(cluster))
            ];
            return Ok(Refusal::new(RefusalKind::NothingLost, message));
        }
        for (points, _) in sound {
            points.restorable(None)?.map_or(Ok(()), |newest| {
                Self::must_have_the_usual_data(points, newest)
            })?;
        }
        let names = join(sound.iter().map(|(points, _)| &points.etcd_cluster.name));
        let etcd_cluster = (!self.request.etcd_clusters.is_empty())
            .then(|| join(&self.request.etcd_clusters).replace(' ', ""));
        let message = text![
            "{cluster} has all volumes of {names}. If etcd must go back in time, ",
            Recover {
                etcd_cluster,
                at: self.request.at,
                replace: true,
                ..Recover::of(cluster)
            },
        ];
        Ok(Refusal::new(RefusalKind::NothingLost, message))
    }

    /// If the data were replaced lately, only the operator knows which she wants.
    fn must_have_the_usual_data(points: &Points<'_>, point: &RecoveryPoint) -> Result<(), Halt> {
        let Some(replacement) = points.replacement(point)? else {
            return Ok(());
        };
        let EtcdClusterId { cluster, name } = &points.etcd_cluster;
        let to = |slot: Slot| Recover {
            etcd_cluster: Some(name.to_string()),
            at: Some(slot.time()),
            replace: true,
            ..Recover::of(cluster)
        };
        let message = text![
            format!(
                "{name} has other data since some time between {} and {}, so --at must say which \
                 you want. ",
                replacement.before, replacement.after
            ),
            "For the newest point, ",
            to(point.slot),
            ". For the last point before, ",
            to(replacement.before),
        ];
        Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message).into())
    }

    /// Until the next backup, the newest point may have the very data that a recovery or its undo
    /// has got rid of.
    fn must_not_be_discarded(
        &self,
        points: &Points<'_>,
        point: &RecoveryPoint,
    ) -> Result<(), Halt> {
        let EtcdClusterId { cluster, name } = &points.etcd_cluster;
        let is_in_point = |id: &VolumeId| point.chosen().values().any(|one| one.volume.id == *id);
        let kept_until = |record: &Record| {
            let (restored, down) = (
                record.intent.etcd.get(name)?.point,
                record.when(Way::Forward, Mark::Down)?,
            );
            if record.way() == Way::Back {
                return record
                    .entries()
                    .filter_map(|entry| entry.new)
                    .any(is_in_point)
                    .then_some(down);
            }
            let was_chosen = record.intent.replace || record.intent.at.is_some();
            let is_before = point
                .chosen()
                .values()
                .all(|one| one.started.as_second() <= down.as_second());
            (was_chosen && restored < point.slot.time() && is_before).then_some(restored)
        };
        let of_it = self
            .records
            .iter()
            .filter(|record| record.has(Mark::Started) && record.intent.etcd.contains_key(name));
        let Some(kept) = of_it.max_by_key(|record| &record.id).and_then(kept_until) else {
            return Ok(());
        };
        let Request { replace, again, .. } = *self.request;
        let to = |at| Recover {
            etcd_cluster: Some(name.to_string()),
            at: Some(at),
            replace,
            again,
            ..Recover::of(cluster)
        };
        let message = text![
            "the newest point of {name} has data that the last recovery has discarded, so --at \
             must say which you want. For those data, ",
            to(point.slot.time()),
            ". For the data that it kept, ",
            to(kept),
        ];
        Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message).into())
    }

    /// The restore of one etcd cluster. The volumes of void recoveries are no obstacle: this one
    /// withdraws them.
    fn plan(
        &self,
        points: &Points<'_>,
        point: &RecoveryPoint,
        snapshots: &[Snapshot],
    ) -> Result<Checked, Halt> {
        let mut volumes = self.observed.volumes.clone();
        volumes.retain(|volume| {
            let is_void = |(_, made): (_, Made<'_>)| {
                self.records
                    .iter()
                    .any(|record| record.id.as_str() == made.restore)
            };
            !volume.waits_for().is_some_and(is_void)
                || tags::etcd_tags(&volume.tags).next().is_some()
        });
        let plan = Restoration {
            id: self.id,
            etcd_cluster: &points.etcd_cluster,
            slot: point.slot,
            volumes: &volumes,
            snapshots,
            encryption: self.observed.encryption.as_ref(),
            settings: &self.settings.restore,
        }
        .check(self.now)?;
        match Refusal::all(&plan.refusals) {
            Some(refusal) if refusal.kind == RefusalKind::RestoreInProgress => Err(refusal.into()),
            Some(refusal) => {
                let by_hand = text![
                    "Only `plan` has such flags. ",
                    by_hand_for(&points.etcd_cluster, Some(point.slot))
                ];
                Err(refusal.and(Some(by_hand)).into())
            }
            None => Ok(plan),
        }
    }

    /// A new record, on the snapshot that has most room for it.
    fn record(&self, intent: Intent) -> Result<Record, Halt> {
        let sources = intent
            .etcd
            .values()
            .flat_map(|restored| restored.members.values());
        let anchor = sources
            .filter_map(|(id, ..)| self.observed.snapshot(id))
            .min_by_key(|one| tags::count(one.tags.keys()));
        let anchor = anchor.ok_or_else(|| {
            Refusal::new(
                RefusalKind::NoSuchRecoveryPoint,
                "the recovery point has no snapshot",
            )
        })?;
        let (id, cluster) = (self.id.clone(), self.observed.cluster.clone());
        let record = Record {
            id,
            cluster,
            anchor: anchor.id.clone(),
            intent,
            made: None,
            undo: None,
            marks: BTreeMap::new(),
        };
        let over =
            (tags::count(anchor.tags.keys()) + record.most_tags()).saturating_sub(tags::MOST);
        if over == 0 {
            return Ok(record);
        }
        // The marks have the volume's labels too, so a restore does not need these. Then come the
        // records of earlier recoveries.
        let labels = anchor.tags.keys().filter(|key| {
            ![tags::OURS_PREFIX, tags::AWS_PREFIX]
                .iter()
                .any(|prefix| key.starts_with(prefix))
        });
        let earlier = anchor
            .tags
            .keys()
            .filter(|key| key.starts_with(tags::RECOVERY_PREFIX));
        let keys: serde_json::Value = labels
            .chain(earlier)
            .take(over)
            .map(|key| serde_json::json!({"Key": key}))
            .collect();
        let message = text![
            format!(
                "{} has no room for the record of a recovery. Remove {over} tags that no restore \
                 needs: ",
                anchor.id
            ),
            Shell::new(
                Tool::Aws,
                [
                    "ec2",
                    "delete-tags",
                    "--resources",
                    anchor.id.as_str(),
                    "--tags",
                    &keys.to_string()
                ]
            ),
        ];
        Err(Refusal::new(RefusalKind::TooManyTags, message).into())
    }
}
