//! Chooses the recovery point of an etcd cluster. What counts is what this run has read in it.

use jiff::Timestamp;

use super::observed::Observed;
use super::propose::{Halt, Request, by_hand_for};
use crate::contract::advice::{Remedy, Text, join};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::findings::Findings;
use crate::contract::recover::Recover;
use crate::contract::restore::{Event, Mode};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId, Member};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::{printable, tags};
use crate::model::point::advice::verify_event;
use crate::model::point::recovery_point::{RecoveryPoint, group};
use crate::model::point::replaced_data::{self, KEPT_FOR, Replacement};
use crate::model::raft::quorum;
use crate::model::raft::verdict::{self, Verdict};
use crate::model::snapshot::{OurSnapshot, Snapshot, not_ok};
use crate::text;

/// How many newer points are read only to see whether they have a sound quorum. The operator waits
/// meanwhile.
const MOST_READ_FOR_A_QUORUM: usize = 3;

/// The snapshots as if `verify` had tagged them with what was read. It tags none, because a stack's
/// function would then skip them, and raise no alarm.
pub(super) fn as_read(observed: &Observed, now: Timestamp) -> Vec<Snapshot> {
    let mut snapshots = observed.snapshots.clone();
    for snapshot in &mut snapshots {
        let is_corrupt = snapshot
            .tags
            .get(tags::VERIFIED)
            .and_then(|value| verdict::read(value))
            == Some(Verdict::Corrupt);
        if let Some(found) = observed.found.get(&snapshot.id).filter(|_| !is_corrupt) {
            snapshot
                .tags
                .insert(tags::VERIFIED.to_owned(), found.verified(now).to_string());
        }
    }
    snapshots
}

/// The recovery points of one etcd cluster, newest first.
pub(super) struct Points<'a> {
    pub observed: &'a Observed,
    pub etcd_cluster: EtcdClusterId,
    pub all: Vec<RecoveryPoint>,
}

impl<'a> Points<'a> {
    pub(super) fn of(observed: &'a Observed, snapshots: &[Snapshot], name: &EtcdCluster) -> Self {
        let etcd_cluster = observed.id_of(name);
        let all = group(snapshots.iter().filter_map(Snapshot::ours).collect())
            .remove(&etcd_cluster)
            .unwrap_or_default();
        Self {
            observed,
            etcd_cluster,
            all,
        }
    }

    /// Those that count, and have nothing from after this time.
    pub(super) fn up_to(&self, at: Option<Timestamp>) -> impl Iterator<Item = &RecoveryPoint> {
        self.all
            .iter()
            .filter(move |point| is_up_to(point, at) && point.counts())
    }

    /// The newest of these in which each member has an etcd, and whose members have a known order.
    pub(super) fn restorable(&self, at: Option<Timestamp>) -> Result<Option<&RecoveryPoint>, Halt> {
        self.newest_restorable(self.up_to(at))
    }

    fn newest_restorable<'p>(
        &self,
        points: impl Iterator<Item = &'p RecoveryPoint>,
    ) -> Result<Option<&'p RecoveryPoint>, Halt> {
        for point in points.filter(|point| !self.is_archived(point)) {
            self.read(point)?;
            if point.chosen().values().all(|one| one.position().is_some())
                && point.set().order().is_some()
            {
                return Ok(Some(point));
            }
        }
        Ok(None)
    }

    fn is_archived(&self, point: &RecoveryPoint) -> bool {
        point.chosen().values().any(|one| {
            self.observed
                .snapshot(&one.id)
                .is_some_and(|it| it.archived)
        })
    }

    fn read(&self, point: &RecoveryPoint) -> Result<(), Halt> {
        let ids = point.chosen().into_values().map(|one| one.id.clone());
        let unread: Vec<_> = ids
            .filter(|id| !self.observed.found.contains_key(id))
            .collect();
        if unread.is_empty() {
            Ok(())
        } else {
            Err(Halt::Read(unread))
        }
    }

    /// The newest point from which every member can start. One with a member that cannot is taken
    /// only by its exact time.
    pub(super) fn chosen(&self, request: &Request) -> Result<&RecoveryPoint, Halt> {
        let at = request.at;
        let may_be_taken = |point: &&RecoveryPoint| {
            point.unstartable().is_empty() || Some(point.slot.time()) == at
        };
        match self.newest_restorable(self.up_to(at).filter(may_be_taken))? {
            Some(point) => Ok(point),
            None => Err(self.none_can_start(request)?.into()),
        }
    }

    fn none_can_start(&self, request: &Request) -> Result<Refusal, Halt> {
        let (etcd_cluster, at) = (&self.etcd_cluster, request.at);
        let until = at
            .map(|at| format!(" up to {}", Slot::at(at)))
            .unwrap_or_default();
        let mut message = text![
            "{etcd_cluster} has no complete recovery point{until} in which all members can start. "
        ];
        let restorable = self.restorable(at)?;

        let newest = self
            .up_to(at)
            .next()
            .map(RecoveryPoint::chosen)
            .unwrap_or_default();
        let cannot_start = newest
            .iter()
            .find(|(_, one)| !one.position().is_some_and(|position| position.can_start));
        if let Some((member, one)) = cannot_start
            && let Some(Findings {
                verdict, reason, ..
            }) = self.observed.found.get(&one.id)
        {
            let reason = reason
                .as_ref()
                .map(|it| format!(": {}", printable::sentence(it.trim_end_matches('.'))));
            message.push(format!(
                "In the newest, member {member} has the verdict {verdict}{}. ",
                reason.unwrap_or_default()
            ));
        }

        if let Some(sound_quorum) = self.sound_quorum(None, at)? {
            message.push(sound_quorum);
        } else if let Some(point) = restorable {
            let all_the_same = Recover {
                etcd_cluster: Some(etcd_cluster.name.to_string()),
                at: Some(point.slot.time()),
                replace: request.replace,
                again: request.again,
                ..Recover::of(&etcd_cluster.cluster)
            };
            message.push(text![
                "To restore it all the same, and to repair the files on the new nodes, ",
                all_the_same
            ]);
        } else {
            message.push(by_hand_for(etcd_cluster, None));
        }
        Ok(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message))
    }

    /// Names the newest point between these times in which a quorum of members can start, and the
    /// plan that restores those.
    fn sound_quorum(
        &self,
        after: Option<Slot>,
        at: Option<Timestamp>,
    ) -> Result<Option<Text>, Halt> {
        let is_between = |point: &&RecoveryPoint| Some(point.slot) > after && is_up_to(point, at);
        let may_have_one = |point: &&RecoveryPoint| {
            point.flaw().is_none()
                && point.chosen().len() >= quorum(point.expected().len())
                && !self.is_archived(point)
        };
        for point in self
            .all
            .iter()
            .filter(is_between)
            .filter(may_have_one)
            .take(MOST_READ_FOR_A_QUORUM)
        {
            self.read(point)?;
            let members = point.sound_quorum();
            if !members.is_empty() {
                return Ok(Some(self.plan_of_a_quorum(point, &members)));
            }
        }
        Ok(None)
    }

    fn plan_of_a_quorum(&self, point: &RecoveryPoint, members: &[Member]) -> Text {
        let (etcd_cluster, slot) = (&self.etcd_cluster, point.slot);
        let mut advice = text![format!(
            "In the point of {slot}, the members {} are a sound quorum. ",
            join(members)
        )];
        // `plan` reads no snapshot, and this run writes no verdict.
        let has_verdict = |one: &&OurSnapshot| {
            self.observed
                .snapshot(&one.id)
                .and_then(Snapshot::ours)
                .is_some_and(|it| it.verdict().is_some())
        };
        if !point.chosen().values().all(has_verdict) {
            advice.push(text![
                "A plan needs its verdicts, so first ",
                Remedy::send(verify_event(etcd_cluster, slot)),
                ". "
            ]);
        }
        let plan = Event {
            recovery_point: Some(slot.to_string()),
            members: Some(members.iter().map(ToString::to_string).collect()),
            others: Some("empty".to_owned()),
            replace: Some(true),
            ..etcd_cluster.event(Mode::Plan)
        };
        text![
            advice,
            "To restore these members by hand, and to replace the others afterwards, ",
            Remedy::send(plan)
        ]
    }

    /// The warnings about those of a point's snapshots that are not `ok`. A tag has no room for
    /// their whole reasons.
    pub(super) fn not_ok(&self, point: &RecoveryPoint, now: Timestamp) -> Vec<Warning> {
        let warning = |one: &OurSnapshot| {
            let found = self.observed.found.get(&one.id)?.verified(now);
            not_ok::warning(&one.id, &one.lineage, &found)
        };
        point.chosen().into_values().filter_map(warning).collect()
    }

    /// The replacement, if this point has other data than the points before. A new etcd on blank
    /// volumes is as sound as any other, so the last point of the volumes before is read too.
    pub(super) fn replacement(&self, point: &RecoveryPoint) -> Result<Option<Replacement>, Halt> {
        let own = point.chosen();
        let is_replaced = |one: &&&OurSnapshot| {
            own.get(&one.lineage.member)
                .is_some_and(|now| now.volume.made_blank && now.volume.id != one.volume.id)
        };
        let older = self
            .up_to(None)
            .filter(|older| older.slot < point.slot && point.slot.since(older.slot) < KEPT_FOR);
        let mut older = older
            .filter(|older| older.chosen().values().filter(is_replaced).count() * 2 > own.len());
        older.next().map_or(Ok(()), |before| self.read(before))?;
        Ok(replaced_data::recent(&self.all, point))
    }

    /// The warning that newer points were asked for, and cannot be restored.
    pub(super) fn passed_over(
        &self,
        chosen: &RecoveryPoint,
        at: Option<Timestamp>,
    ) -> Result<Option<Warning>, Halt> {
        let is_newer = |point: &&RecoveryPoint| {
            point.slot > chosen.slot && at.is_none_or(|at| point.slot.time() <= at)
        };
        let newer = self.all.iter().filter(is_newer).count();
        if newer == 0 {
            return Ok(None);
        }
        let (name, points) = (
            &self.etcd_cluster.name,
            if newer == 1 { "point" } else { "points" },
        );
        let message = text![
            "{name} has {newer} newer recovery {points}, from which not every member can start: \
             incomplete, damaged, or of blank volumes"
        ];
        let message = message.and(self.sound_quorum(Some(chosen.slot), at)?);
        Ok(Some(
            self.etcd_cluster
                .warning(WarningType::NewerPointPassedOver, message),
        ))
    }
}

/// Whether a point has nothing from after this time. A slot's own time means that slot.
fn is_up_to(point: &RecoveryPoint, at: Option<Timestamp>) -> bool {
    let Some(at) = at else { return true };
    point.slot.time() == at
        || (point.slot.time() < at && point.chosen().values().all(|one| one.started <= at))
}
