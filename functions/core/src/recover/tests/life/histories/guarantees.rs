//! The guarantees about data, judged by the writes that each volume and snapshot really holds.

use etcd_backup_contract::humanize::format_utc;
use std::collections::BTreeSet;
use std::iter::successors;

use etcd_backup_contract::advice::{self, Request, Text};
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::restore::RestoreResult;
use etcd_backup_contract::status::Need;
use jiff::Timestamp;

use super::History;
use super::backups::DAYS_KEPT;
use super::ledger::Writes;
use super::operator::{Conversation, Way, plan_events};
use super::steps::Step;
use super::storage::{UsablePoint, is_copy};
use super::violation::{Fault, Violation};
use crate::model::ec2::tags;
use crate::model::fixtures::main_etcd_cluster;
use crate::recover::tests::life::etcds::{WriteId, last_write};
use crate::recover::{ProposalOutcome, RecoveryRequest};
use crate::restore::RefusalKind;

const SECONDS_PER_DAY: i64 = 24 * 3600;

impl History {
    pub(super) fn violation(&self, kind: Fault, conversation: &Conversation) -> Violation {
        let warns = |it: &Conversation| it.summaries.contains("were lost before any backup");
        Violation {
            kind,
            details: self.transcript_with_answers(conversation),
            is_warned: warns(conversation) || self.answers(conversation).iter().any(warns),
            ..Violation::default()
        }
    }

    fn transcript_with_answers(&self, conversation: &Conversation) -> String {
        let mut lines = conversation.transcript.clone();
        for answer in self.answers(conversation) {
            lines.push("  One answer:".to_owned());
            lines.extend(answer.transcript);
        }
        lines.join("\n")
    }

    pub(super) fn check_guarantees(&mut self) -> Vec<Violation> {
        self.note_undecidable();
        let mut violations = std::mem::take(&mut self.earlier_violations);
        if self.other.is_some() {
            violations.extend(self.check_standby());
        }
        if self.is_region_checked() {
            violations.extend(self.check_this_region());
        }
        violations
    }

    /// The histories without a standby cover a region that has only its own points.
    pub(super) fn is_region_checked(&self) -> bool {
        self.other.is_none() || (!self.is_deleted && !self.usable_copies().is_empty())
    }

    fn check_this_region(&mut self) -> Vec<Violation> {
        let mut violations = self.check_alarms();
        let mut unlimited = Vec::new();
        for way in [
            Way::Empty,
            Way::Cluster,
            Way::Rollback,
            Way::EarlierTime,
            Way::OldestSnapshot,
            Way::NewestSnapshot,
        ] {
            let Some((event, limit)) = self.first_event(way) else {
                continue;
            };
            let conversation = self.converse(event.into());
            let kinds = self.check_conversation(&conversation, way, limit);
            violations.extend(kinds.into_iter().map(|kind| Violation {
                as_of: limit,
                has_limit: limit.is_some(),
                ..self.violation(kind, &conversation)
            }));
            let of_today = self.check_todays_data_is_named(&conversation, way);
            violations.extend(of_today.map(|kind| self.violation(kind, &conversation)));
            if limit.is_none() {
                unlimited.push(conversation);
            }
        }
        // A rollback has an answer even where the other ways end at a repair.
        let rollback = unlimited.pop().unwrap();
        violations.extend(self.check_one_answer(&rollback, unlimited));
        violations.extend(self.check_pruning(&rollback));
        violations
    }

    pub(super) fn converse(&self, first: Request) -> Conversation {
        self.life.clone().converse(first)
    }

    /// Follows each event between which a conversation leaves the choice.
    pub(super) fn answers(&self, conversation: &Conversation) -> Vec<Conversation> {
        let options = conversation.options.iter();
        options.map(|it| self.converse(it.clone().into())).collect()
    }

    /// Returns every plan to which the conversation's questions can lead.
    pub(super) fn offered_plans(&self, conversation: &Conversation) -> Vec<RestoreResult> {
        let mut plans = Vec::from_iter(conversation.plan.clone());
        for answer in self.answers(conversation) {
            plans.extend(self.offered_plans(&answer));
        }
        plans
    }

    pub(super) fn restored_writes(&self, plan: &RestoreResult) -> Writes {
        let is_restored = |id: &str| {
            let mut members = plan.members.iter();
            members.any(|member| member.snapshot.as_deref() == Some(id))
        };
        let contents = self.life.sim.snapshot_contents.iter();
        let restored = contents.filter(|(id, _)| is_restored(id.as_str()));
        self.log(restored.filter_map(|(_, disk)| last_write(disk)).max())
    }

    /// Returns the point within the limit that has the most wanted writes, and no others.
    pub(super) fn best_point(&self, limit: Option<Timestamp>) -> Option<UsablePoint> {
        let mut points = self.usable_points_and_copies();
        points.retain(|point| {
            limit.is_none_or(|limit| point.started <= limit)
                && self.ledger.kept.wanted.contains(&point.last_write)
        });
        points
            .into_iter()
            .max_by_key(|point| (point.last_write, !point.is_pending))
    }

    /// Checks that no write is lost silently, and that no discarded write returns.
    pub(super) fn check_conversation(
        &self,
        conversation: &Conversation,
        way: Way,
        limit: Option<Timestamp>,
    ) -> Vec<Fault> {
        if conversation.is_endless {
            return vec![Fault::NoAnswer];
        }
        let best = self.best_point(limit);
        let Some(plan) = &conversation.plan else {
            let must_answer = way == Way::Rollback && best.as_ref().is_some_and(|b| !b.is_pending);
            if conversation.offers_two_regions() {
                return self.check_choice_of_region(conversation, way, limit);
            }
            if conversation.options.len() > 1 || conversation.after_acceptance.is_some() {
                return Vec::from_iter(self.check_question(conversation, limit));
            }
            return Vec::from_iter(must_answer.then_some(Fault::NoAnswer));
        };
        let restored = self.restored_writes(plan);
        let mut kinds = Vec::new();
        if let Some(best) = best.filter(|best| !restored.contains(&best.last_write)) {
            // An undo may have revived writes that were discarded at the requested time.
            let mut moments = self.moments.iter();
            let was_live =
                moments.all(|(time, live)| Some(*time) != limit || live.contains(&best.last_write));
            if !self.names_data(conversation, &best)
                && !self.names_volume(conversation, Some(best.last_write))
            {
                kinds.push(Fault::SilentLoss);
            } else if best.is_pending && was_live && !conversation.summaries.contains("wait") {
                kinds.push(Fault::NoWait);
            } else if best.is_verified && limit.is_none() {
                kinds.push(Fault::WrongPoint);
            }
        }
        // A spared run stands as if its restore had not been undone.
        let is_spared = restored.last().is_some_and(|last| {
            !self.ledger.undiscarded().contains(last) && self.spared_writes().contains(last)
        });
        if limit.is_none() && !is_spared && self.skips_volume_silently(conversation, &restored) {
            kinds.push(Fault::SilentVolume);
        }
        let is_of_new_etcd = |it: UsablePoint| self.ledger.kept.unaccepted.contains(&it.last_write);
        let newest_completed = self.usable_points().into_iter().rfind(|it| !it.is_pending);
        let names_new_etcd =
            way == Way::NewestSnapshot && newest_completed.is_some_and(is_of_new_etcd);
        if (limit.is_none() || names_new_etcd)
            && self.is_question_due(limit)
            && restored.is_disjoint(&self.ledger.kept.unaccepted)
        {
            kinds.push(Fault::NoQuestion);
        }
        // A source goes on taking snapshots after a failover. The operator may name one, or a time
        // for which there is no copy.
        let is_named_despite_warning =
            limit.is_some() && conversation.summaries.contains("Two regions have data");
        if !restored.is_subset(&self.permitted_writes(limit)) && !is_named_despite_warning {
            kinds.push(Fault::DiscardedWrites);
        }
        kinds
    }

    /// Checks what a conversation must name, whichever time the operator has asked for.
    fn check_todays_data_is_named(&self, conversation: &Conversation, way: Way) -> Option<Fault> {
        if (way == Way::Empty || conversation.plan.is_some())
            && let Some(fault) = self.check_late_undo_is_named(conversation)
        {
            return Some(fault);
        }
        let restored = self.restored_writes(conversation.plan.as_ref()?);
        let best = self.best_point(None).filter(|best| best.is_verified)?;
        let is_silent = matches!(way, Way::OldestSnapshot | Way::NewestSnapshot)
            && !restored.contains(&best.last_write)
            && !self.names_data(conversation, &best)
            && !self.names_volume(conversation, Some(best.last_write));
        is_silent.then_some(Fault::SilentLoss)
    }

    /// Returns whether a summary names a point that has all of this point's writes.
    fn names_data(&self, conversation: &Conversation, best: &UsablePoint) -> bool {
        self.usable_points_and_copies().iter().any(|point| {
            self.last_wanted(point.last_write) >= Some(best.last_write)
                && conversation.summaries.contains(&format_utc(point.slot))
        })
    }

    /// Checks that etcd has run here, that the copies differ or cannot be linked to its data, and that
    /// one answer is right.
    fn check_choice_of_region(
        &self,
        conversation: &Conversation,
        way: Way,
        limit: Option<Timestamp>,
    ) -> Vec<Fault> {
        let answers = self.answers(conversation);
        let own = answers[0].plan.as_ref().map(|it| self.restored_writes(it));
        let copies = self.usable_copies();
        let has_all = own.is_some_and(|own| copies.iter().all(|it| own.contains(&it.last_write)));
        let has_run = self.life.etcds().last_writes.contains_key("main");
        // Calling off a failover discards this region's writes, and ends with the same deletion.
        let is_deleted = self
            .own_snapshots()
            .any(|it| it.tags.contains_key(tags::DELETION_ACCEPTED));
        let is_linked = answers[0]
            .plan
            .as_ref()
            .is_some_and(|it| self.descends_from_copy(it));
        if !has_run || (has_all && is_linked && limit.is_none() && !is_deleted) {
            return vec![Fault::NeedlessQuestion];
        }
        let faults = answers.iter().map(|answer| {
            let mut faults = self.check_conversation(answer, way, limit);
            faults.retain(|fault| *fault != Fault::NoQuestion);
            faults
        });
        let severity = |faults: &Vec<Fault>| (faults.contains(&Fault::SilentLoss), faults.len());
        faults.rev().min_by_key(severity).unwrap_or_default()
    }

    /// Returns whether existing snapshots lead from a plan's data back to a copy.
    fn descends_from_copy(&self, plan: &RestoreResult) -> bool {
        let snapshots = &self.life.sim.aws.snapshots;
        let find = |id: &str| snapshots.iter().find(|it| it.id.as_str() == id);
        let restored = plan
            .members
            .iter()
            .find_map(|it| find(it.snapshot.as_ref()?));
        let mut ancestors = successors(restored, |child| {
            find(child.to_managed()?.volume.source.as_ref()?.as_str())
        });
        ancestors.any(is_copy)
    }

    /// Returns the writes that nobody has discarded, or that were live at the requested time.
    fn permitted_writes(&self, limit: Option<Timestamp>) -> Writes {
        let mut permitted = &self.ledger.undiscarded() | &self.spared_writes();
        permitted.extend(self.ledger.before_empty_restore());
        if let Some(limit) = limit {
            // The writes of the step during which that time lies, and those before it.
            let next = self.moments.partition_point(|(time, _)| *time < limit);
            for (_, writes) in self.moments.iter().take(next + 1).rev().take(2) {
                permitted.extend(writes);
            }
        }
        permitted
    }

    fn skips_volume_silently(&self, conversation: &Conversation, restored: &Writes) -> bool {
        let sim = &self.life.sim;
        let intact = sim.aws.volumes.iter().filter_map(|volume| {
            let disk = &sim.disks[&volume.id];
            let write = last_write(disk).filter(|_| disk.verdict == Verdict::Ok)?;
            let is_wanted = self.ledger.kept.wanted.contains(&write);
            (is_wanted && !restored.contains(&write)).then_some(write)
        });
        let newest = intact.max();
        // Every plan says that a rollback loses later writes. Until `verify` finds damage, nothing
        // shows that it is more than a rollback.
        let members = self.member_volumes();
        let seem_intact = members.iter().filter(|id| {
            let has_wanted_data = last_write(&sim.disks[*id])
                .is_some_and(|write| self.ledger.kept.wanted.contains(&write));
            (has_wanted_data || self.is_move_unseen()) && !self.is_known_corrupt(id)
        });
        let is_rollback = self.is_quorum(seem_intact.count())
            && members
                .iter()
                .any(|id| last_write(&sim.disks[id]) == newest);
        newest.is_some() && !is_rollback && !self.names_volume(conversation, newest)
    }

    /// Returns whether a summary names a volume that this write has reached. It has room for only
    /// one member's, and the warnings have the others.
    fn names_volume(&self, conversation: &Conversation, write: Option<WriteId>) -> bool {
        self.life.sim.disks.iter().any(|(id, disk)| {
            conversation.summaries.contains(id.as_str())
                && last_write(disk).and_then(|last| self.last_wanted(last)) >= write
        })
    }

    /// Only a verified backup can show that data was moved back within its volumes.
    fn is_move_unseen(&self) -> bool {
        let mut latest_first = self.steps.iter().rev();
        let last = latest_first.find(|step| step.verifies() || **step == Step::MoveDataBack);
        last == Some(&Step::MoveDataBack)
    }

    /// Returns the newest point if this step has verified it.
    fn just_verified(&self) -> Option<UsablePoint> {
        let step = self.steps.last()?;
        let newest = self.usable_points().pop()?;
        let is_fresh = self.life.period.slot(self.life.sim.now).time() == newest.slot;
        (step.verifies() && is_fresh && newest.is_verified).then_some(newest)
    }

    /// Returns whether this point's new etcd lacks the verified writes of an earlier new etcd.
    fn has_replaced_new_etcd(&self, point: &UsablePoint) -> bool {
        let (unaccepted, log) = (
            &self.ledger.kept.unaccepted,
            self.log(Some(point.last_write)),
        );
        let is_lost = |it: &UsablePoint| {
            it.is_verified && unaccepted.contains(&it.last_write) && !log.contains(&it.last_write)
        };
        unaccepted.contains(&point.last_write) && self.usable_points().iter().any(is_lost)
    }

    pub(super) fn has_replacement_alarm(&self) -> bool {
        let mut alarms = self.life.data_alarms.iter();
        alarms.any(|alarm| !self.is_about_late_undo(alarm))
    }

    /// Returns whether an alarm names a new etcd's point, and asks whether to accept that etcd. If the
    /// volumes of a late undo are wiped before `verify` reads them, one alarm reports both.
    fn has_alarm_for_new_etcd(&self) -> bool {
        let accepts_data = |request: &Request| matches!(request, Request::Backup(it) if it.accept_data == Some(true));
        self.life.data_alarms.iter().any(|alarm| {
            let point = self.leftovers.taken.get(&alarm.recovery_point);
            point.is_some_and(|it| self.ledger.kept.unaccepted.contains(&it.last_write))
                && alarm.message.requests().any(accepts_data)
        })
    }

    /// Checks that `DataReplaced` and the status report every loss of verified writes, and nothing else.
    pub(super) fn check_alarms(&mut self) -> Vec<Violation> {
        let mut kinds = Vec::from_iter(self.check_late_undo_alarm(self.just_verified().is_some()));
        let has_alarm = self.has_replacement_alarm();
        self.ledger.kept.is_loss_reported |= has_alarm || self.has_alarm_for_new_etcd();
        // A region that has only copies has no status of its own.
        let Some(status) = self.life.status().etcd_clusters.pop() else {
            return Vec::new();
        };
        let is_live_data_lost = self.lacks_verified_writes(&self.live_data());
        if let Some(point) = self.just_verified() {
            let is_lost = self.lacks_verified_writes(&self.log(Some(point.last_write)));
            if is_lost && !self.ledger.kept.is_loss_reported {
                kinds.push(Fault::NoAlarm);
            }
            let may_report = self.lacks_backed_up_writes(&self.log(Some(point.last_write)))
                || is_lost
                || self.has_replaced_new_etcd(&point);
            if !may_report && has_alarm {
                kinds.push(Fault::FalseAlarm);
            }
            if !may_report && status.need == Need::Compare {
                kinds.push(Fault::FalseStatus);
            }
            // A later verdict may yet prove the loss that an alarm has already reported.
            let is_new_etcd = !self.ledger.kept.wanted.contains(&point.last_write);
            self.ledger.kept.is_loss_reported &= is_lost || is_new_etcd;
        }
        let is_visible = self.usable_points().iter().any(|point| {
            point.is_verified
                && self.ledger.kept.unaccepted.contains(&point.last_write)
                && self.live_data().contains(&point.last_write)
        });
        if is_live_data_lost && is_visible && status.need == Need::Nothing {
            kinds.push(Fault::QuietStatus);
        }
        let has_switched = self
            .leftovers
            .switches
            .last()
            .is_some_and(|it| !self.is_backed_up(it));
        if has_switched
            && !self.is_move_unseen()
            && self.is_running()
            && !is_live_data_lost
            && !self.lacks_backed_up_writes(&self.live_data())
            && status.need == Need::Compare
        {
            kinds.push(Fault::FalseStatus);
        }
        let details = format!(
            "  {:?} {}",
            status.need,
            status.next_steps.to_strings().join(" ")
        );
        let to_violation = |kind| Violation {
            kind,
            details: details.clone(),
            ..Violation::default()
        };
        kinds.into_iter().map(to_violation).collect()
    }

    /// Checks that every way to ask leads to the same data.
    fn check_one_answer(
        &self,
        rollback: &Conversation,
        mut others: Vec<Conversation>,
    ) -> Vec<Violation> {
        let mut messages: Vec<Text> = Vec::new();
        if let Some(status) = self.life.status().etcd_clusters.pop()
            && matches!(status.need, Need::Compare | Need::Restore)
        {
            messages.extend(status.next_steps.iter().map(advice::Step::full_text));
        }
        let alarms = self.life.data_alarms.iter();
        let replacements = alarms.filter(|alarm| !self.is_about_late_undo(alarm));
        messages.extend(replacements.map(|alarm| alarm.message.clone()));
        for events in messages.iter().map(plan_events) {
            if let [event] = &events[..] {
                others.push(self.converse(event.clone().into()));
            }
        }
        let mut violations = Vec::new();
        let mut disagree = |details: String| {
            let details = format!("{}\n  but:\n{details}", rollback.transcript.join("\n"));
            violations.push(Violation {
                kind: Fault::TwoAnswers,
                details,
                ..Violation::default()
            });
        };
        let mut points = vec![rollback.point()];
        if rollback.offers_two_regions() {
            points.extend(self.answers(rollback).iter().map(Conversation::point));
        }
        for other in others {
            if other.plan.is_some() && !points.contains(&other.point()) {
                disagree(other.transcript.join("\n"));
            }
        }
        if let Err(details) = self.life.check_front_ends_agree() {
            disagree(details);
        }
        // Neither the readiness check nor `recover` would write the verdicts that this has added.
        let Some(point) = rollback.point().filter(|_| !rollback.has_verified) else {
            return violations;
        };
        if let Ok(report) = self.life.check_restore(&main_etcd_cluster())
            && report.checked[0].recovery_point != point
        {
            disagree(format!("the readiness check: {:?}", report.checked));
        }
        if let Some(details) = self.check_recover_names(point) {
            disagree(format!("`recover`: {details}"));
        }
        violations
    }

    /// Returns what `recover` says, unless it chooses or names this point.
    pub(super) fn check_recover_names(&self, point: Timestamp) -> Option<String> {
        let request = RecoveryRequest {
            replace: true,
            again: true,
            ..RecoveryRequest::default()
        };
        let said = match self.life.sim.clone().dry_run(&request) {
            ProposalOutcome::Ready(proposal) => {
                let chosen = proposal.record.intent.etcd[&main_etcd_cluster().name].point;
                // `recover` reads an unverified point itself, and may find that the data is back.
                let best = self.best_point(None);
                if best.is_some_and(|best| best.slot == chosen && !best.is_verified) {
                    return None;
                }
                format!("{chosen} {:?}", proposal.response.warnings)
            }
            ProposalOutcome::Refused(refusals)
                if refusals[0].kind == RefusalKind::NoSuchRecoveryPoint =>
            {
                refusals[0].message.to_string()
            }
            _ => return None,
        };
        let is_named = said.contains(&point.to_string()) || said.contains(&format_utc(point));
        (!is_named).then_some(said)
    }

    /// Checks that pruning keeps the recommended data, and a usable point of each day.
    fn check_pruning(&self, rollback: &Conversation) -> Vec<Violation> {
        let mut violations = Vec::new();
        let plan = self.plan_backup();
        let plans = plan.etcd_clusters.iter();
        let mut deletions = plans.flat_map(|plan| &plan.prune.deletions);
        let is_own = rollback
            .plan
            .as_ref()
            .is_some_and(|plan| plan.source_region.is_none());
        if is_own
            && !rollback.has_verified
            && deletions.any(|deletion| Some(deletion.slot.time()) == rollback.point())
        {
            violations.push(self.violation(Fault::PrunedBest, rollback));
        }
        if self.leftovers.has_pruned_wanted {
            violations.push(self.violation(Fault::PrunedWanted, rollback));
        }

        let day = |time: &Timestamp| time.as_second() / SECONDS_PER_DAY;
        let taken = &self.leftovers.taken;
        let mut days: BTreeSet<i64> = taken.keys().map(day).collect();
        let mut kept: BTreeSet<i64> = self.usable_points().iter().map(|p| day(&p.slot)).collect();
        // Pruning cannot know that an unverified point is unusable.
        let snapshots = self.life.sim.aws.snapshots.iter();
        let unverified = snapshots.filter(|snapshot| !snapshot.tags.contains_key(tags::VERIFIED));
        kept.extend(unverified.map(|snapshot| day(&snapshot.started)));
        // So the day of such a point counts toward the policy too.
        days.extend(&kept);
        if let Some(missing) = days
            .iter()
            .rev()
            .take(DAYS_KEPT)
            .find(|day| !kept.contains(day))
        {
            violations.push(Violation {
                kind: Fault::PrunedDay,
                details: format!("  day {missing}"),
                ..Violation::default()
            });
        }
        violations
    }
}
