//! Says what a recovery would do, after it has checked all that can be checked before the first change.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use super::action::{Action, Call};
use super::history::{self, Unfinished};
use super::loss::Loss;
use super::nodes::{self, Nodes};
use super::observed::{Observed, Settings};
use super::point::{Points, as_read};
use super::probe::{Probes, Taken};
use super::propose_undo::undo;
use super::record::{Intent, Mark, Record, Restored};
use super::volumes::{self, Volumes};
use super::{report, store};
use crate::backup::MISSED_FOR;
use crate::contract::advice::{Fields, Remedy, Shell, Text, Tool};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::recover::{Answer, Recover, Way};
use crate::contract::restore::{Event, Mode};
use crate::contract::warning::{Warning, WarningType};
use crate::ec2::ids::{EtcdCluster, EtcdClusterId, SnapshotId};
use crate::ec2::slot::Slot;
use crate::ec2::tags;
use crate::point::recovery_point::RecoveryPoint;
use crate::restore::{self, RestoreId, RestorePlan, join};
use crate::snapshot::Snapshot;
use crate::text;

/// For this long after its end, the same command only reports a recovery. It may have been killed before it could.
pub(super) const REPORTED_FOR: SignedDuration = SignedDuration::from_hours(1);

/// What the operator asks for.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag by its own name")]
pub struct Request {
    /// Only these etcd clusters. If there are none: those that are lost, or `main` for a roll-back.
    pub etcd_clusters: BTreeSet<EtcdCluster>,
    /// The time to go back to.
    pub at: Option<Timestamp>,
    /// Whether etcd clusters that have their volumes go back in time.
    pub replace: bool,
    /// Whether another recovery may follow one that has just ended.
    pub again: bool,
    /// Whether the last recovery is taken back.
    pub undo: bool,
    /// Whether the stores must be checked, and nothing says where they are.
    pub lacks_store: bool,
}

/// What can be said about a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Proposed {
    /// Nothing yet. These snapshots must be read first.
    Read(Vec<SnapshotId>),
    /// It is refused.
    Refused(Vec<Refusal>),
    /// It was done a moment ago.
    Ended(Box<Record>),
    /// It can begin, or go on.
    Ready(Box<Proposal>),
}

/// Why there is no proposal.
pub(super) enum Halt {
    Read(Vec<SnapshotId>),
    Refused(Vec<Refusal>),
}

impl From<Refusal> for Halt {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(vec![refusal])
    }
}

/// What would happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    /// The recovery.
    pub record: Record,
    /// For the operator, who has to confirm it.
    pub answer: Answer,
    /// Calls like those that it will make. AWS must allow them.
    pub asked: Vec<Call>,
    /// The calls that begin it, one after the other.
    pub begin: Vec<Call>,
}

/// Decides what a request leads to. A new recovery gets this id, whose time is now.
#[must_use]
pub fn propose(observed: &Observed, request: &Request, settings: &Settings, id: &RestoreId) -> Proposed {
    let proposing = Proposing { observed, request, settings, id, now: id.planned(), records: observed.records() };
    let proposed = if request.undo { undo(&proposing) } else { proposing.recovery() };
    proposed.unwrap_or_else(|halt| match halt {
        Halt::Read(snapshots) => Proposed::Read(snapshots),
        Halt::Refused(refusals) => Proposed::Refused(refusals),
    })
}

/// The way by `plan` and `apply`, for a recovery that cannot act.
#[must_use]
pub fn by_hand(record: &Record) -> Text {
    let plan = |(name, restored): (&EtcdCluster, &Restored)| {
        let etcd_cluster = EtcdClusterId { cluster: record.cluster.clone(), name: name.clone() };
        by_hand_for(&etcd_cluster, Some(Slot::at(restored.point)))
    };
    // `main` matters most, so it ends the screen.
    let mut etcd: Vec<_> = record.intent.etcd.iter().collect();
    etcd.sort_by_key(|(name, _)| name.as_str() == MAIN);
    Text::join(etcd.into_iter().map(plan), ". ")
}

pub(super) fn by_hand_for(etcd_cluster: &EtcdClusterId, point: Option<Slot>) -> Text {
    let recovery_point = point.map(|point| point.to_string());
    let plan = Event { recovery_point, replace: Some(true), ..etcd_cluster.event(Mode::Plan) };
    text![format!("To restore {} by hand, ", etcd_cluster.name), Remedy::send(plan)]
}

const MAIN: &str = "main";

pub(super) struct Proposing<'a> {
    pub observed: &'a Observed,
    pub request: &'a Request,
    pub settings: &'a Settings,
    id: &'a RestoreId,
    pub now: Timestamp,
    pub records: Vec<Record>,
}

impl Proposing<'_> {
    /// The record is read before the loss is judged: once the first stage is tagged, nothing looks lost.
    fn recovery(&self) -> Result<Proposed, Halt> {
        let Self { observed, request, .. } = self;
        let snapshots = as_read(observed, self.now);
        let last = history::last(&self.records);
        let valid = last.filter(|record| !record.is_given_up() && record.contradiction(&observed.volumes).is_none());
        // A member may never come back. Then only another recovery helps.
        let may_follow = |record: &Record| {
            request.again && (record.has(Mark::Ended) || (record.has(Mark::Quorum) && !self.fits(record, &snapshots)))
        };
        match valid.filter(|record| !may_follow(record)) {
            Some(record) if !record.has(Mark::Ended) => self.go_on(record, &snapshots),
            Some(record) if record.way() == Way::Forward && self.has_just_ended(record) => {
                self.after(record, &snapshots)
            }
            _ => self.begin(&snapshots),
        }
    }

    pub(super) fn has_just_ended(&self, record: &Record) -> bool {
        record.when(record.way(), Mark::Ended).is_some_and(|at| self.now.duration_since(at) < REPORTED_FOR)
    }

    /// Whether the request names no other etcd clusters and no other time than the record.
    fn fits(&self, record: &Record, snapshots: &[Snapshot]) -> bool {
        let (Request { etcd_clusters, at, .. }, intent) = (self.request, &record.intent);
        let leads_to = |(name, restored): (&EtcdCluster, &Restored)| {
            Points::of(self.observed, snapshots, name)
                .up_to(*at)
                .next()
                .is_some_and(|point| point.slot.time() == restored.point)
        };
        (etcd_clusters.is_empty() || etcd_clusters.iter().eq(intent.etcd.keys()))
            && (at.is_none() || *at == intent.at || intent.etcd.iter().all(leads_to))
    }

    fn go_on(&self, record: &Record, snapshots: &[Snapshot]) -> Result<Proposed, Halt> {
        if record.way() == Way::Back || !self.fits(record, snapshots) {
            let points = record.intent.etcd.iter().map(|(name, restored)| format!("{name} to {}", restored.point));
            let points = points.collect::<Vec<_>>().join(", ");
            let undo = (record.way() == Way::Forward)
                .then(|| text!["To take it back, ", Recover::going(&record.cluster, Way::Back), ". "]);
            let message = text![
                "this cluster has a recovery of {points}. ",
                undo.unwrap_or_default(),
                Unfinished::of(record).advice()
            ];
            return Err(Refusal::new(RefusalKind::RestoreInProgress, message).into());
        }
        self.ready(record.clone(), Vec::new(), Vec::new(), Vec::new())
    }

    fn after(&self, record: &Record, snapshots: &[Snapshot]) -> Result<Proposed, Halt> {
        let (request, intent) = (self.request, &record.intent);
        let is_of_main = intent.etcd.keys().map(EtcdCluster::as_str).eq([MAIN]);
        let is_same = self.fits(record, snapshots)
            && request.replace == intent.replace
            && request.at.is_some() == intent.at.is_some();
        let report = || Ok(Proposed::Ended(Box::new(record.clone())));
        if !request.replace {
            return match self.begin(snapshots) {
                Err(Halt::Refused(all)) if is_same && all.iter().all(|one| one.kind == RefusalKind::NothingLost) => {
                    report()
                }
                proposed => proposed,
            };
        }
        if is_same && (is_of_main || !request.etcd_clusters.is_empty()) {
            return report();
        }
        let message = text![
            "a recovery of this cluster has ended less than an hour ago. If etcd must go back in time once more, ",
            Remedy::Again(Fields([("again".to_owned(), true.into())].into_iter().collect())),
        ];
        Err(Refusal::new(RefusalKind::AlreadyApplied, message).into())
    }

    fn begin(&self, snapshots: &[Snapshot]) -> Result<Proposed, Halt> {
        let Self { observed, request, .. } = self;
        let all = self.etcd_clusters(snapshots)?;
        let is_asked = |points: &Points<'_>| match &request.etcd_clusters {
            named if named.is_empty() => !request.replace || points.etcd_cluster.name.as_str() == MAIN,
            named => named.contains(&points.etcd_cluster.name),
        };
        let judged: Vec<(&Points<'_>, Loss)> =
            all.iter().map(|points| Ok((points, Loss::of(points)?))).collect::<Result<_, Halt>>()?;
        let (asked, beside): (Vec<_>, Vec<_>) = judged.iter().partition(|(points, _)| is_asked(points));
        let (restored, sound): (Vec<_>, Vec<_>) =
            asked.into_iter().partition(|(_, loss)| request.replace || loss.has_lost_quorum());
        let matter = if restored.is_empty() { &sound } else { &restored };
        refuse(matter.iter().flat_map(|(_, loss)| loss.untagged.clone()).collect())?;
        if restored.is_empty() || (!request.etcd_clusters.is_empty() && !sound.is_empty()) {
            return Err(self.nothing_lost(&sound)?.into());
        }
        let (mut etcd, mut warnings, mut asked) = (BTreeMap::new(), Vec::new(), Vec::new());
        for (points, loss) in restored {
            let point = points.chosen(request.at)?;
            if request.at.is_none() {
                Self::must_have_the_usual_data(points, point)?;
            }
            let plan = self.plan(points, point, snapshots)?;
            let is_told = |warning: &&Warning| {
                !matches!(
                    warning.kind,
                    WarningType::RefusalOverridden
                        | WarningType::VolumeReplaced
                        | WarningType::DataReplaced
                        | WarningType::WritesLost
                )
            };
            warnings.extend(
                points.passed_over(point, request.at).into_iter().chain(plan.warnings.iter().filter(is_told).cloned()),
            );
            asked.extend(
                plan.would_retire(&observed.volumes, self.now)
                    .into_iter()
                    .take(1)
                    .map(|(_, change)| Call::Retag(change)),
            );
            let member = |one: &restore::MemberPlan| {
                (one.lineage.member.clone(), (one.new.snapshot.clone(), one.stage, one.old.clone()))
            };
            let survivors = loss.has_lost_quorum().then(|| loss.with_data.clone());
            let one = Restored {
                point: point.slot.time(),
                survivors,
                size: plan.apply.size,
                members: plan.members.iter().map(member).collect(),
            };
            etcd.insert(points.etcd_cluster.name.clone(), one);
        }
        for (Points { etcd_cluster, .. }, _) in beside.iter().filter(|(_, loss)| loss.has_lost_quorum()) {
            let message = format!("{} has lost its quorum too, and is not restored now", etcd_cluster.name);
            warnings.push(etcd_cluster.warning(WarningType::NotFound, message));
        }
        let sizes = nodes::sizes(observed, history::last(&self.records));
        let record = self.record(Intent { replace: request.replace, at: request.at, etcd, sizes })?;
        let void = self.records.iter().filter(|other| !other.has(Mark::Ended));
        let begin =
            void.map(|other| other.write_mark(Mark::Ended, self.now, &[])).chain([record.write_intent()]).collect();
        self.ready(record, asked, begin, warnings)
    }

    /// The cluster's etcd clusters, without those that were removed from it long ago.
    fn etcd_clusters(&self, snapshots: &[Snapshot]) -> Result<Vec<Points<'_>>, Halt> {
        let Self { observed, request, .. } = self;
        let names = observed.etcd_clusters();
        let is_known = |name: &&EtcdCluster| names.contains(*name);
        let lacks_main =
            request.replace && request.etcd_clusters.is_empty() && names.iter().all(|name| name.as_str() != MAIN);
        if names.is_empty() || lacks_main || !request.etcd_clusters.iter().all(|name| is_known(&name)) {
            let has = if names.is_empty() {
                "no etcd volumes and no recovery points here".to_owned()
            } else {
                format!("only the etcd clusters {}", join(&names))
            };
            return Err(
                Refusal::new(RefusalKind::NoSuchRecoveryPoint, format!("{} has {has}", observed.cluster)).into()
            );
        }
        let mut all: Vec<Points<'_>> = names.iter().map(|name| Points::of(observed, snapshots, name)).collect();
        let newest = |points: &Points<'_>| points.all.first().map(|point| point.slot);
        let (of_all, with_volumes) = (all.iter().filter_map(newest).max(), observed.with_volumes());
        all.retain(|points| {
            let name = &points.etcd_cluster.name;
            let is_recent = of_all.zip(newest(points)).is_some_and(|(of_all, own)| of_all.since(own) < MISSED_FOR);
            is_recent || name.as_str() == MAIN || with_volumes.contains(name) || request.etcd_clusters.contains(name)
        });
        Ok(all)
    }

    /// The refusal for etcd clusters that have their quorum, with what helps instead.
    fn nothing_lost(&self, sound: &[&(&Points<'_>, Loss)]) -> Result<Refusal, Halt> {
        let cluster = &self.observed.cluster;
        if let Some((points, lost)) = sound.iter().find_map(|(points, loss)| Some((points, loss.lost.as_ref()?))) {
            let message = text![
                format!("{} has lost only {}. So ", points.etcd_cluster, join(&lost.members)),
                lost.advice(Some(cluster))
            ];
            return Ok(Refusal::new(RefusalKind::NothingLost, message));
        }
        for (points, _) in sound {
            points.up_to(None).next().map_or(Ok(()), |newest| Self::must_have_the_usual_data(points, newest))?;
        }
        let names = join(sound.iter().map(|(points, _)| &points.etcd_cluster.name));
        let etcd_cluster =
            (!self.request.etcd_clusters.is_empty()).then(|| join(&self.request.etcd_clusters).replace(' ', ""));
        let message = text![
            "{cluster} has all volumes of {names}. If etcd must go back in time, ",
            Recover { etcd_cluster, at: self.request.at, replace: true, ..Recover::of(cluster) },
        ];
        Ok(Refusal::new(RefusalKind::NothingLost, message))
    }

    /// If the data were replaced lately, only the operator knows which she wants.
    fn must_have_the_usual_data(points: &Points<'_>, point: &RecoveryPoint) -> Result<(), Halt> {
        let Some(replacement) = points.replacement(point)? else { return Ok(()) };
        let EtcdClusterId { cluster, name } = &points.etcd_cluster;
        let to = |slot: Slot| Recover {
            etcd_cluster: Some(name.to_string()),
            at: Some(slot.time()),
            replace: true,
            ..Recover::of(cluster)
        };
        let message = text![
            format!(
                "{name} has other data since some time between {} and {}, so --at must say which you want. ",
                replacement.before, replacement.after
            ),
            "For the newest point, ",
            to(point.slot),
            ". For the last point before, ",
            to(replacement.before),
        ];
        Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message).into())
    }

    /// The restore of one etcd cluster. The volumes of void recoveries are no obstacle: this one withdraws them.
    fn plan(&self, points: &Points<'_>, point: &RecoveryPoint, snapshots: &[Snapshot]) -> Result<RestorePlan, Halt> {
        let mut volumes = self.observed.volumes.clone();
        volumes.retain(|volume| {
            let is_void = |(_, made): (_, restore::Made<'_>)| {
                self.records.iter().any(|record| record.id.as_str() == made.restore)
            };
            !volume.waits_for().is_some_and(is_void) || tags::etcd_tags(&volume.tags).next().is_some()
        });
        // No volume can be of this restore yet, whatever its age says.
        let later = volumes.iter().map(|volume| volume.created).fold(self.now, Timestamp::max);
        let id = RestoreId::new(later.checked_add(SignedDuration::from_secs(1)).unwrap_or(later), 0);
        let request = volumes::request(&id, points.etcd_cluster.clone(), point.slot);
        let observed = self.observed.for_restore(volumes, snapshots.to_vec());
        let plan = restore::plan(&observed, &request, &self.settings.restore, self.now)?;
        match Refusal::all(&plan.refusals) {
            Some(refusal) if refusal.kind == RefusalKind::RestoreInProgress => Err(refusal.into()),
            Some(refusal) => {
                let by_hand =
                    text!["Only `plan` has such flags. ", by_hand_for(&points.etcd_cluster, Some(point.slot))];
                Err(refusal.and(Some(by_hand)).into())
            }
            None => Ok(plan),
        }
    }

    /// A new record, on the snapshot that has most room for it.
    fn record(&self, intent: Intent) -> Result<Record, Halt> {
        let sources = intent.etcd.values().flat_map(|restored| restored.members.values());
        let anchor =
            sources.filter_map(|(id, ..)| self.observed.snapshot(id)).min_by_key(|one| tags::count(one.tags.keys()));
        let anchor = anchor
            .ok_or_else(|| Refusal::new(RefusalKind::NoSuchRecoveryPoint, "the recovery point has no snapshot"))?;
        let (id, cluster) = (self.id.clone(), self.observed.cluster.clone());
        let record =
            Record { id, cluster, anchor: anchor.id.clone(), intent, made: None, undo: None, marks: BTreeMap::new() };
        let over = (tags::count(anchor.tags.keys()) + record.most_tags()).saturating_sub(tags::MOST);
        if over == 0 {
            return Ok(record);
        }
        // The marks have the volume's labels too, so a restore does not need these. Then come the records of earlier recoveries.
        let labels = anchor
            .tags
            .keys()
            .filter(|key| ![tags::OURS_PREFIX, tags::AWS_PREFIX].iter().any(|prefix| key.starts_with(prefix)));
        let earlier = anchor.tags.keys().filter(|key| key.starts_with(tags::RECOVERY_PREFIX));
        let keys: serde_json::Value =
            labels.chain(earlier).take(over).map(|key| serde_json::json!({"Key": key})).collect();
        let message = text![
            format!(
                "{} has no room for the record of a recovery. Remove {over} tags that no restore needs: ",
                anchor.id
            ),
            Shell::new(
                Tool::Aws,
                ["ec2", "delete-tags", "--resources", anchor.id.as_str(), "--tags", &keys.to_string()]
            ),
        ];
        Err(Refusal::new(RefusalKind::TooManyTags, message).into())
    }

    /// Checks the nodes and the stores, as far as they still matter. `record` is as it will be when the run has begun.
    pub(super) fn ready(
        &self,
        record: Record,
        mut asked: Vec<Call>,
        begin: Vec<Call>,
        mut warnings: Vec<Warning>,
    ) -> Result<Proposed, Halt> {
        let Self { observed, settings, now, .. } = *self;
        let (nodes, volumes) =
            (Nodes { observed, record: &record }, Volumes { observed, record: &record, settings, now });
        let touches_nodes = record.undo.is_none() || record.has_come_to_the_nodes() || volumes.is_any_new_one_live();
        if let (None, Err(Action::Stop(why, _))) = (&record.undo, volumes.untouched()) {
            let message = text![why, ". To do that, ", Recover::going(&record.cluster, Way::Back)];
            return Err(Refusal::new(RefusalKind::VolumeAttached, message).into());
        }
        if touches_nodes && !record.has(Mark::Started) {
            refuse(self.in_the_way(nodes, &record))?;
            warnings.extend(nodes.warnings());
            asked.extend(nodes.to_ask());
            let probes = Probes { observed, record: &record, way: record.way(), taken: Taken::After };
            let volume = record.volumes().find_map(|id| observed.volume(id));
            asked.extend(volume.map(|volume| Call::Snapshot(probes.new_one(&volume.id, settings))));
        }
        if record.undo.is_none() && record.made.is_none() {
            let blueprints = volumes.blueprints().map_err(|stop| match stop {
                Action::Stop(why, _) => Refusal::new(RefusalKind::NoSuchRecoveryPoint, why),
                _ => Refusal::new(RefusalKind::NoSuchRecoveryPoint, "the recovery point is gone"),
            })?;
            asked.extend(blueprints.into_values().map(|blueprint| Call::Create(Box::new(blueprint.new))));
        }
        asked.push(record.write_mark(Mark::Ended, now, &[]));
        let has_begun = self.records.iter().any(|known| known.id == record.id && known.way() == record.way());
        let answer = report::planned(observed, &record, (has_begun, touches_nodes), warnings);
        Ok(Proposed::Ready(Box::new(Proposal { record, answer, asked, begin })))
    }

    fn in_the_way(&self, nodes: Nodes<'_>, record: &Record) -> Vec<Refusal> {
        let observed = self.observed;
        let zones = |name| {
            let sources =
                record.entries_of(name).into_iter().filter_map(|entry| observed.snapshot(entry.snapshot)?.ours());
            sources.map(|ours| ours.volume.zone.clone()).collect::<Vec<_>>()
        };
        let zones = record.intent.etcd.keys().map(zones).max_by_key(Vec::len).unwrap_or_default();
        let mut against = nodes.cannot_start(&zones.iter().collect::<Vec<_>>());
        let cannot_act = !against.is_empty() && record.way() == Way::Forward && !record.has_come_to_the_nodes();
        against.splice(..0, nodes.cannot_stop());
        let mut refusals = store::refusals(observed, record, record.way());
        if self.request.lacks_store {
            let message = "nothing says where etcd-manager's store is, and a wrong file there destroys the restored data. Set \
                           KOPS_STATE_STORE, or add --store. If you have checked it, or etcd-manager does not run, add \
                           --skip-store-check";
            refusals.push(Refusal::new(RefusalKind::StoreNotEtcdManagers, message));
        }
        refusals.extend(against.into_iter().map(|why| Refusal::new(RefusalKind::NodesNotReplaceable, why)));
        if let Some(last) = refusals.pop() {
            refusals.push(last.and(cannot_act.then(|| by_hand(record))));
        }
        refusals
    }
}

pub(super) fn refuse(refusals: Vec<Refusal>) -> Result<(), Halt> {
    if refusals.is_empty() { Ok(()) } else { Err(Halt::Refused(refusals)) }
}
