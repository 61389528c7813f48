//! Selects an etcd cluster's recovery point by reading points one at a time, newest first, until
//! one is usable.

use etcd_backup_contract::advice::{Remedy, Text, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::humanize::count;
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use super::manual::{manual_restore_up_to, quorum_plan_event};
use super::outcome::{ProposalError, request_reads};
use super::request::RecoveryRequest;
use crate::model::catalog::{DataNeed, DataRequest};
use crate::model::ec2::commands;
use crate::model::ec2::ids::Member;
use crate::model::ec2::slot::Slot;
use crate::model::lineage::Continuity;
use crate::model::point::advice::{unsupported_point_advice, verify_event, voters_missing_warning};
use crate::model::point::divergence::Divergences;
use crate::model::point::recovery_point::{PointState, RecoveryPoint};
use crate::model::point::survivor::is_survivor_point;
use crate::model::point::time_limit::{describe_time_limit, is_within_time_limit};
use crate::model::raft::findings::verdict_tag;
use crate::model::raft::startup::StartupAssessment;
use crate::model::snapshot::verdict_warnings::VerdictWarnings;
use crate::model::snapshot::{ManagedSnapshot, verdict_warnings};
use crate::recover::points::PointCatalog;

/// Maximum number of newer points to read just to look for an intact quorum. Kept low because the
/// operator is waiting.
const MAX_QUORUM_SEARCH_POINTS: usize = 3;

impl PointCatalog<'_> {
    /// Selects the newest point from which every member can start and elect a leader. Other points
    /// must be requested by their exact time.
    pub(super) fn select(
        &self,
        request: &RecoveryRequest,
        now: Timestamp,
    ) -> Result<&RecoveryPoint, ProposalError> {
        let branch = self.lineage().branch(None);
        let is_eligible = |point: &&RecoveryPoint| {
            // A recovery would ask which data is wanted. A check takes the recommended data.
            if request.is_check && branch.continuity(point.slot) == Continuity::Replaced {
                return false;
            }
            let can_start = point.unstartable_members().is_empty()
                && point.assess_startup().no_majority().is_none();
            can_start || request.at == Some(point.slot.time())
        };
        match self.first_restorable(self.live_at(request.at).filter(is_eligible))? {
            Some(point) => Ok(point),
            None => Err(self.no_usable_point_refusal(request, now)?.into()),
        }
    }

    /// Returns the newest point in which all members have etcd data and are consistent with each
    /// other. With `at`, it has the data that was live at that time.
    pub(super) fn newest_restorable(
        &self,
        at: Option<Timestamp>,
    ) -> Result<Option<&RecoveryPoint>, ProposalError> {
        match at {
            Some(_) => self.first_restorable(self.live_at(at)),
            None => self.first_restorable(self.up_to(None)),
        }
    }

    fn first_restorable<'p>(
        &self,
        points: impl Iterator<Item = &'p RecoveryPoint>,
    ) -> Result<Option<&'p RecoveryPoint>, ProposalError> {
        for point in points.filter(|point| !is_archived(point)) {
            self.read(point)?;
            let all_have_data = point
                .selected_snapshots()
                .values()
                .all(|snapshot| snapshot.position().is_some());
            if all_have_data
                && matches!(
                    point.assess_startup(),
                    StartupAssessment::Ordered(_) | StartupAssessment::NoMajority(_)
                )
            {
                return Ok(Some(point));
            }
        }
        Ok(None)
    }

    /// Requests a read of the point's snapshots unless this run has read them. An existing `verify`
    /// verdict is not enough.
    pub(super) fn read(&self, point: &RecoveryPoint) -> Result<(), ProposalError> {
        let ids = point
            .selected_snapshots()
            .into_values()
            .map(|snapshot| snapshot.id.clone());
        request_reads(
            ids.filter(|id| !self.observed.findings.contains_key(id))
                .collect(),
        )
    }

    /// Requests a read of the newest finished point, even if partial, since `verify` may not have
    /// read it.
    pub(super) fn read_newest(&self) -> Result<(), ProposalError> {
        let newest = self
            .all
            .iter()
            .find(|point| point.state() != PointState::Pending);
        newest.map_or(Ok(()), |point| self.read_unless_archived(point))
    }

    pub(super) fn read_unless_archived(&self, point: &RecoveryPoint) -> Result<(), ProposalError> {
        if is_archived(point) {
            return Ok(());
        }
        self.read(point)
    }

    /// Builds the refusal for when no point can be selected, with the best available remedy.
    fn no_usable_point_refusal(
        &self,
        request: &RecoveryRequest,
        now: Timestamp,
    ) -> Result<Refusal, ProposalError> {
        let etcd_cluster = &self.etcd_cluster;
        let until = describe_time_limit(request.at);
        let restorable = self.first_restorable(self.live_at(request.at))?;
        let mut message = text![
            "{etcd_cluster} has no complete recovery point{until} in which all members can start. "
        ];
        if let Some(defect) = self.describe_newest_defect(request.at) {
            message.push(defect);
        }

        if let Some(advice) = self.intact_quorum_advice(None, request.at, now)? {
            message.push(advice);
        } else if let Some(advice) = self.unsupported_point_advice(None, request.at) {
            message.push(advice);
        } else if let Some(point) = restorable {
            let recover_exact_point = Recover {
                etcd_cluster: Some(etcd_cluster.name.to_string()),
                at: Some(point.slot.time().to_string()),
                kms_key: request.kms_key.clone(),
                replace: request.replace,
                again: request.again,
                ..commands::recover(&etcd_cluster.cluster)
            };
            message.push(text![
                "To restore it anyway and repair etcd on the new nodes, ",
                recover_exact_point
            ]);
        } else {
            message.push(manual_restore_up_to(etcd_cluster, request.at));
        }
        let copies = self.copies_warning(request.at, now);
        Ok(
            Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
                .and(copies.map(|it| it.message)),
        )
    }

    /// Explains why etcd cannot start from the newest point.
    fn describe_newest_defect(&self, at: Option<Timestamp>) -> Option<Text> {
        if let Some(no_majority) = self.newest_up_to(at)?.assess_startup().no_majority() {
            return Some(text!["In the newest point, {no_majority}. "]);
        }
        let can_start = |snapshot: &ManagedSnapshot| {
            snapshot
                .position()
                .is_some_and(|position| position.can_start)
        };
        let (member, snapshot) = self
            .newest_up_to(at)?
            .selected_snapshots()
            .into_iter()
            .find(|(_, snapshot)| !can_start(snapshot))?;
        let findings = self.observed.findings.get(&snapshot.id)?;
        let verdict = findings.verdict;
        let reason = match &findings.reason {
            Some(reason) => text![
                ": ",
                verdict_warnings::sanitize_reason(reason.trim_end_matches('.'))
            ],
            None => Text::default(),
        };
        Some(text![
            "In the newest point, member {member} has the verdict {verdict}",
            reason,
            ". "
        ])
    }

    /// Returns advice on restoring the recommended data manually, if it is a quorum of a point later
    /// than `after`.
    pub(super) fn intact_quorum_advice(
        &self,
        after: Option<Slot>,
        limit: Option<Timestamp>,
        now: Timestamp,
    ) -> Result<Option<Text>, ProposalError> {
        let data = self.data(now);
        let Some(best) = data.recommend(&DataRequest {
            limit,
            ..DataRequest::default()
        }) else {
            return Ok(None);
        };
        let find = |slot| self.all.iter().find(|point| Some(point.slot) == slot);
        let Some(point) = find(best.entry.point).filter(|point| Some(point.slot) > after) else {
            return Ok(None);
        };
        if let Some(unverified) = find(best.verify.or(best.earlier)) {
            let was_read = |point: &&RecoveryPoint| {
                point
                    .snapshots
                    .iter()
                    .any(|snapshot| self.observed.findings.contains_key(&snapshot.id))
            };
            let partial = self
                .all
                .iter()
                .filter(|point| point.state() != PointState::Complete);
            if partial.filter(was_read).count() < MAX_QUORUM_SEARCH_POINTS {
                self.read_unless_archived(unverified)?;
            }
            return Ok(None);
        }
        let is_quorum =
            best.entry.need == DataNeed::Nothing && best.members.len() < best.entry.member_count;
        Ok(is_quorum.then(|| self.describe_quorum_restore(point, &Vec::from_iter(best.members))))
    }

    /// Returns advice on restoring the newest point in this time range that this version cannot
    /// read.
    fn unsupported_point_advice(
        &self,
        after: Option<Slot>,
        up_to: Option<Timestamp>,
    ) -> Option<Text> {
        let point = self
            .up_to(up_to)
            .take_while(|point| after.is_none_or(|after| point.slot > after))
            .find(|point| point.is_unsupported())?;
        let replace = true;
        Some(unsupported_point_advice(
            &self.etcd_cluster,
            point.slot,
            replace,
        ))
    }

    fn describe_quorum_restore(&self, point: &RecoveryPoint, members: &[Member]) -> Text {
        let etcd_cluster = &self.etcd_cluster;
        let slot = point.slot;
        let names = join(members);
        let mut advice = text!["In recovery point {slot}, members {names} form a usable quorum. "];
        // Advise running `verify` first if the point has no verdict tags. `plan` relies on those
        // tags instead of reading snapshots, and this run does not write them.
        if !self.has_verdict_tags(point) {
            advice.push(text![
                "That point must be verified before planning, so first ",
                Remedy::send(verify_event(etcd_cluster, slot)),
                ". "
            ]);
        }
        advice.push(text![
            "To restore these members manually and replace the others afterwards, ",
            Remedy::send(quorum_plan_event(etcd_cluster, slot, members))
        ]);
        advice
    }

    /// Returns whether the point's verdicts are stored as EC2 tags, rather than only known to this
    /// run.
    pub(super) fn has_verdict_tags(&self, point: &RecoveryPoint) -> bool {
        point.selected_snapshots().values().all(|snapshot| {
            let listed = self.observed.backup(&snapshot.id);
            listed
                .is_some_and(|listed| listed.verdict().is_some() && !listed.has_outdated_verdict())
        })
    }

    /// Returns a warning if points newer than the selected one match the request but cannot be
    /// restored.
    pub(super) fn newer_points_warning(
        &self,
        selected: &RecoveryPoint,
        at: Option<Timestamp>,
        now: Timestamp,
    ) -> Result<Option<Warning>, ProposalError> {
        let branch = self.lineage().branch(at);
        let is_newer = |point: &&RecoveryPoint| {
            point.slot > selected.slot
                && is_within_time_limit(point, at)
                && !is_survivor_point(point)
                && branch.continuity(point.slot) != Continuity::Discarded
        };
        let (pending, unusable): (Vec<_>, Vec<_>) = self
            .all
            .iter()
            .filter(is_newer)
            .partition(|point| point.state() == PointState::Pending);
        let name = self.name();
        let mut sentences = Vec::new();
        if let Some(point) = pending.first() {
            let slot = point.slot;
            sentences.push(text![
                "{name} has a newer recovery point, {slot}, which is still pending. To use it, \
                 wait until EBS has copied it"
            ]);
        }
        if !unusable.is_empty() {
            let newer = count(unusable.len(), "newer recovery point");
            sentences.push(text![
                "{name} has {newer} from which not every member can start: snapshots are \
                 incomplete, damaged or blank, or voting members are missing"
            ]);
        }
        if sentences.is_empty() {
            return Ok(None);
        }
        let message = Text::join(sentences, ". ");
        let advice = self
            .intact_quorum_advice(Some(selected.slot), at, now)?
            .or_else(|| self.unsupported_point_advice(Some(selected.slot), at));
        let message = message.and(advice);
        Ok(Some(
            self.etcd_cluster
                .warning(WarningType::NewerPointPassedOver, message),
        ))
    }

    /// Warns if a manual restore would prefer earlier data to the selected point.
    pub(super) fn earlier_data_warning(
        &self,
        selected: &RecoveryPoint,
        limit: Option<Timestamp>,
        now: Timestamp,
    ) -> Option<Warning> {
        let (data, slot) = (self.data(now), selected.slot);
        // Whoever has copied a point's exact time has seen no question about it.
        let best = data
            .recommend(&DataRequest {
                limit,
                ..DataRequest::default()
            })?
            .entry
            .point?;
        let drawback = data
            .point(slot)?
            .drawback(&data.lineage.branch(limit))
            .filter(|_| best < slot)?;
        let message = text![
            "{slot} may not have the data that you want: ",
            drawback,
            ". The best recovery point is {best}"
        ];
        Some(
            self.etcd_cluster
                .warning(WarningType::DataReplaced, message),
        )
    }

    /// Returns warnings for the point's snapshots that are not `ok`. These use the findings,
    /// because verdict tags truncate reasons.
    pub(super) fn verdict_warnings(&self, point: &RecoveryPoint, now: Timestamp) -> Vec<Warning> {
        let mut not_ok = VerdictWarnings::new();
        for snapshot in point.selected_snapshots().into_values() {
            if let Some(findings) = self.observed.findings.get(&snapshot.id) {
                not_ok.add(
                    &snapshot.id,
                    &snapshot.member_ref.member,
                    &verdict_tag(findings, now),
                );
            }
        }
        let mut warnings = not_ok.warnings(&self.etcd_cluster);
        let divergences = Divergences::find(&self.all, &self.observed.volumes);
        warnings.extend(divergences.warnings(point.selected_snapshots().into_values()));
        if let Some(no_majority) = point.assess_startup().no_majority() {
            warnings.push(voters_missing_warning(&self.etcd_cluster, no_majority));
        }
        warnings
    }
}

/// Returns whether any of the point's snapshots is in the archive tier, where it can be neither read
/// nor restored.
fn is_archived(point: &RecoveryPoint) -> bool {
    point
        .selected_snapshots()
        .values()
        .any(|snapshot| snapshot.archived)
}
