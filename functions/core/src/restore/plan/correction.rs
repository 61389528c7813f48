//! Builds the one event that resolves all of a plan's routine refusals, so that the operator makes
//! those decisions together.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Text, join};
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::restore::{Event, Mode, foreign_snapshot_caution};
use etcd_backup_contract::{field, text};

use super::context::RestoreContext;
use super::other_point::verify_then_plan;
use super::restore_plan::RestorePlan;
use crate::model::ec2::ids::{Member, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::ignored::same_backup;
use crate::model::kops::discovery::live_member_volumes;
use crate::model::point::startable::needs_only_verification;
use crate::restore::request::to_event::to_string_map;
use crate::restore::request::validated::{AllowedRisk, SnapshotIdentity, SourceSelector};
use crate::restore::selection::identify::NamedSnapshot;
use crate::restore::selection::zones::{guess_zone, guessed_zone_caution, is_in_region};

/// A new plan event, with a sentence for each decision in it.
struct Correction<'a> {
    context: &'a RestoreContext<'a>,
    event: Event,
    explanations: Vec<Text>,
    resolved: Vec<RefusalKind>,
}

/// Returns the advice to send a corrected event. Returns `None` if there is nothing to correct, or
/// if that event would still be refused once the nodes are stopped.
pub(super) fn corrected_plan(plan: &RestorePlan, context: &RestoreContext<'_>) -> Option<Text> {
    let is_refused = |kind| plan.refusals.iter().any(|refusal| refusal.kind == kind);
    if plan
        .refusals
        .iter()
        .any(|refusal| refusal.message.requires_setting())
    {
        return None;
    }
    let mut correction = Correction {
        context,
        event: context.resolved.plan(),
        explanations: Vec::new(),
        resolved: vec![RefusalKind::VolumeAttached],
    };
    let mut needs_replace = is_refused(RefusalKind::MemberClaimed);
    if is_refused(RefusalKind::MemberRollback) {
        correction.add_other_members()?;
        needs_replace = live_member_volumes(context.volumes, &plan.etcd_cluster)
            .next()
            .is_some();
    } else if is_refused(RefusalKind::NotOurs) {
        let sources = context.sources.members.iter();
        correction.name_snapshots(
            &sources
                .map(|source| (source.member(), &source.snapshot.id))
                .collect(),
        )?;
    }
    if is_refused(RefusalKind::Foreign) {
        correction.allow_foreign();
    }
    let mut verify_first = None;
    if needs_replace && !context.request.replace {
        correction.resolved.push(RefusalKind::MemberClaimed);
        verify_first = unverified_rollback_point(context);
        if verify_first.is_none() {
            correction.replace();
        }
    }

    let is_resolved = plan
        .refusals
        .iter()
        .all(|refusal| correction.resolved.contains(&refusal.kind));
    if !is_resolved || correction.explanations.is_empty() {
        return None;
    }
    let explanation = Text::join(correction.explanations, ". ");
    let Some(slot) = verify_first else {
        return Some(text![
            explanation,
            ". To plan that restore, ",
            Remedy::send(correction.event)
        ]);
    };
    Some(text![
        explanation,
        ". To verify their recovery point first, ",
        verify_then_plan(&plan.etcd_cluster, slot, correction.event)
    ])
}

/// Returns the point of a single snapshot, if verifying it could show that a repair is enough. That
/// must come before `replace`, which later plans take as the decision to roll back.
fn unverified_rollback_point(context: &RestoreContext<'_>) -> Option<Slot> {
    let names_snapshot = matches!(context.request.selector, SourceSelector::Snapshot(..));
    if !names_snapshot
        || context.sources.covers_all_members()
        || context.is_lost()
        || context.request.allows(AllowedRisk::Rollback)
    {
        return None;
    }
    let slot = context.sources.members.first()?.snapshot.to_managed()?.slot;
    let point = context.points.iter().find(|point| point.slot == slot)?;
    needs_only_verification(point).then_some(slot)
}

impl Correction<'_> {
    /// Extends a single snapshot to the whole backup that it belongs to.
    fn add_other_members(&mut self) -> Option<()> {
        let RestoreContext {
            request,
            sources,
            snapshots,
            ..
        } = *self.context;
        let SourceSelector::Snapshot(id, _) = &request.selector else {
            return None;
        };
        if sources.covers_all_members() {
            return None;
        }
        let members = join(&sources.expected);
        self.explanations.push(text![
            "One member must not be rolled back alone, so restore members {members} together"
        ]);
        self.resolved.push(RefusalKind::MemberRollback);
        if let Some(managed) = sources.members.first()?.snapshot.to_managed() {
            if request
                .zone
                .as_ref()
                .is_none_or(|zone| *zone == managed.volume.zone)
            {
                self.event = self.context.resolved.plan_point(&managed.slot.to_string());
                self.event.zone = None;
                return Some(());
            }
            // Only `snapshots` can move one of several members.
            let point = self
                .context
                .points
                .iter()
                .find(|point| point.slot == managed.slot)?;
            let selected = point.selected_snapshots().into_iter();
            return self.name_snapshots(
                &selected
                    .map(|(member, snapshot)| (member, &snapshot.id))
                    .collect(),
            );
        }
        let classified: ClassifiedSnapshots = snapshots.iter().collect();
        let backup = same_backup(&classified, id);
        if !backup.keys().copied().eq(&sources.expected) {
            return None;
        }
        self.name_snapshots(&backup)
    }

    /// Selects each member's snapshot by ID, with a zone in this region.
    fn name_snapshots(&mut self, snapshots: &BTreeMap<&Member, &SnapshotId>) -> Option<()> {
        // `snapshots` cannot express an identity that the operator had to supply.
        if self.event.member.is_some() {
            return None;
        }
        let RestoreContext {
            sources, observed, ..
        } = *self.context;
        let mut zones = BTreeMap::new();
        let mut has_guess = false;
        for (member, id) in snapshots {
            let found = NamedSnapshot::describe(id, &SnapshotIdentity::default(), None, observed)
                .ok()?
                .zone;
            let known = sources
                .find(member)
                .map(|source| &source.zone)
                .or(found.as_ref());
            let zone = match known {
                Some(zone) if is_in_region(observed, zone) => zone.clone(),
                original => {
                    has_guess = true;
                    guess_zone(observed, &sources.member_ref(member), original)?
                }
            };
            if found.as_ref() != Some(&zone) || known != Some(&zone) {
                zones.insert(member, zone);
            }
        }
        self.clear_selection();
        self.event.snapshots = Some(to_string_map(snapshots));
        self.event.zones = (!zones.is_empty()).then(|| to_string_map(&zones));
        if has_guess {
            self.explanations
                .push(guessed_zone_caution(field!(restore.zones)));
        }
        self.resolved.push(RefusalKind::NotOurs);
        Some(())
    }

    fn clear_selection(&mut self) {
        let options = Event {
            snapshot: None,
            member: None,
            zone: None,
            ..self.event.clone()
        };
        self.event = self
            .context
            .sources
            .etcd_cluster
            .event(Mode::Plan)
            .or(options);
    }

    fn allow_foreign(&mut self) {
        self.event.allow_foreign = Some(true);
        self.explanations.push(text![
            "This tool cannot confirm that it took the snapshots. ",
            foreign_snapshot_caution()
        ]);
        self.resolved.push(RefusalKind::Foreign);
    }

    fn replace(&mut self) {
        self.event.replace = Some(true);
        self.explanations.push(text![
            "With ",
            field!(restore.replace),
            ", the restore retires the current volumes and discards their newer data. Do that only \
             to roll etcd back, or if too few members have their data for a quorum"
        ]);
    }
}
