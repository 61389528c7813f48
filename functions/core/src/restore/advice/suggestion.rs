//! Decides what the operator should do next, where that is not simply to follow the steps.
//!
//! Following suggestions always ends. Each one pins or verifies a point, selects earlier data, adds
//! decisions to the event, or moves on to another etcd cluster.

use etcd_backup_contract::advice::{Remedy, Text, enabled_flag};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::humanize::etcd_clusters_at_start;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::{field, humanize, printable, text};

use super::advise::Suggestion;
use super::diagnosis::untagged_volumes;
use super::loss::{ask_about_stopped_nodes, ask_before_widening, may_be_stopped};
use super::offer::{self, Offer};
use super::other_clusters::OtherEtcdClusters;
use super::other_history;
use super::typed_minute::ask_about_minute;
use super::zone_outage;
use crate::model::catalog::{DataEntry, DataNeed, HistoryChoice, Recommendation};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::kops::discovery::live_member_volumes;
use crate::model::lineage::Continuity;
use crate::model::restores::in_progress::restores_in_progress;
use crate::model::volume_plan::stages::Stages;
use crate::restore::request::validated::AllowedRisk;
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::selection::zones::ZoneGuesser;
use crate::restore::situation::Situation;

pub(super) fn suggest(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
    stages: &Stages,
    refusals: &[Refusal],
    others: &OtherEtcdClusters,
) -> Option<Suggestion> {
    let (request, id) = (situation.request, &selection.sources.etcd_cluster);
    if let Some(apply) = &request.apply {
        let advice = after_apply(apply.stage, stages, others).filter(|_| request.cut_over);
        return advice.map(Suggestion::Other);
    }
    if request.cut_over && is_refused(refusals, RefusalKind::RestoreInProgress) {
        return Some(Suggestion::Other(finish_other_restore(situation, id)));
    }
    if let Some(question) = ask_about_minute(situation) {
        return Some(question);
    }
    // A repair would also start etcd on what may be stale data.
    if is_refused(refusals, RefusalKind::AmbiguousHistory) {
        return None;
    }
    if let Some(advice) = instead_of_restore(situation, others) {
        let question = ask_about_stopped_nodes(situation).filter(|_| !others.has_lost());
        return Some(question.map_or(Suggestion::NoRestore(advice), Suggestion::from));
    }
    if may_be_stopped(situation)
        && let Some(question) = ask_about_stopped_nodes(situation)
    {
        return Some(question.into());
    }
    if let Some(suggestion) = use_copies(situation) {
        return Some(suggestion);
    }
    let best = better_data(refusals, situation, selection);
    if let Some(question) = best
        .as_ref()
        .and_then(|it| situation.advisor().question(it))
    {
        return Some(question.into());
    }
    // The answer that accepts a loss would name discarded data without saying so.
    if !is_discarded(situation, selection)
        && let Some(offer) = ask_about_loss(situation, selection)
    {
        return Some(offer.into());
    }
    match best {
        // The search keeps the request as it is.
        Some(best) if best.is_searching => {
            Some(offer_better_data(&best, situation, selection).into())
        }
        Some(best) => {
            let offer = offer_better_data(&best, situation, selection);
            Some(ask_before_widening(offer, situation, &selection.sources).into())
        }
        None if is_discarded(situation, selection) => Some(Suggestion::Other(text![
            "Decide whether you want this data. It was discarded, but no other is usable. To \
             restore it anyway, put its time in ",
            field!(restore.recovery_point)
        ])),
        None => resolve_refusals(refusals, situation, selection)
            .map(Suggestion::from)
            .or_else(|| move_together(refusals))
            .or_else(|| offer_joint_restore(refusals, situation, others)),
    }
}

fn finish_other_restore(situation: &Situation<'_>, id: &EtcdClusterId) -> Text {
    let mut unfinished = restores_in_progress(&situation.observed.volumes);
    unfinished.retain(|it| it.etcd_cluster == *id && it.id != situation.request.id.as_str());
    let ids = humanize::format_list(unfinished.iter().map(|it| printable::value(&it.id)));
    text![
        "Restore {ids} is not finished. To see how to finish or undo it, ",
        Remedy::send(id.event(Mode::List))
    ]
}

/// Offers to restore `main` together with the others that need it, if the request names no etcd cluster.
fn offer_joint_restore(
    refusals: &[Refusal],
    situation: &Situation<'_>,
    others: &OtherEtcdClusters,
) -> Option<Suggestion> {
    let id = &situation.diagnosis.as_ref()?.health.etcd_cluster;
    let only_needs_stopped_nodes = refusals
        .iter()
        .all(|it| it.kind == RefusalKind::VolumeAttached);
    let can_join = situation.request.is_main_implied
        && only_needs_stopped_nodes
        && !others.joining().offers.is_empty();
    can_join.then(|| Offer::new(id, situation.resolved.plan()).into())
}

fn move_together(refusals: &[Refusal]) -> Option<Suggestion> {
    let split = refusals
        .iter()
        .find(|it| it.kind == RefusalKind::ZonesSplit)?;
    Some(Suggestion::Other(split.message.clone()))
}

fn ask_about_loss(situation: &Situation<'_>, selection: &RestoreSelection<'_>) -> Option<Offer> {
    situation
        .diagnosis
        .as_ref()
        .filter(|_| !situation.is_failover())?;
    let selected = selection.entry(situation.catalog())?;
    let own = &situation.evidence.own;
    situation.advisor().ask_about_loss(own, selected)
}

/// Returns the same advice for a request that selects no snapshots.
pub(super) fn suggest_without_plan(
    situation: &Situation<'_>,
    others: &OtherEtcdClusters,
) -> Option<Suggestion> {
    if let Some(question) = ask_about_minute(situation) {
        return Some(question);
    }
    if let HistoryChoice::Both(copies) = situation.history() {
        return Some(Suggestion::Other(other_history::question(
            situation, copies,
        )));
    }
    // Nothing can be said about the health of an etcd cluster whose name may be mistyped.
    let is_known =
        situation.request.is_main_implied || !situation.evidence.own.members().is_empty();
    if is_known && let Some(advice) = instead_of_restore(situation, others) {
        return Some(Suggestion::NoRestore(advice));
    }
    use_copies(situation).or_else(|| {
        situation.diagnosis.as_ref()?;
        situation.advisor().advise(&situation.evidence.own)
    })
}

/// Offers the scheduled copies if they are recommended, and the request selects neither them nor
/// any snapshot by its ID.
pub(super) fn use_copies(situation: &Situation<'_>) -> Option<Suggestion> {
    let request = situation.request;
    let copies = situation.history().copies()?;
    let is_open = situation.copies.is_none()
        && request.apply.is_none()
        && request.selector.snapshot_ids().is_empty();
    is_open.then(|| {
        situation
            .advisor()
            .with_copies(copies)
            .advise(&situation.evidence.own)
    })?
}

/// Returns whether `latest` has selected data that this cluster's operator has discarded.
pub(super) fn is_discarded(situation: &Situation<'_>, selection: &RestoreSelection<'_>) -> bool {
    let (catalog, wanted) = (situation.catalog(), &situation.wanted);
    let is_discarded = |slot| catalog.is_discarded(slot, wanted.as_of());
    situation.diagnosis.is_some()
        && wanted.named.is_none()
        && selection.slot.is_some_and(is_discarded)
}

pub(super) fn is_refused(refusals: &[Refusal], kind: RefusalKind) -> bool {
    refusals.iter().any(|refusal| refusal.kind == kind)
}

fn after_apply(stage: usize, stages: &Stages, others: &OtherEtcdClusters) -> Option<Text> {
    if stage == 1
        && let Some(advice) = others.next_plan()
    {
        return Some(text![
            "Do not start any node yet, because ",
            others.describe_lost(),
            ". Keep these steps for later. ",
            advice
        ]);
    }
    if stage == 1
        && let Some(advice) = others.finish_interrupted()
    {
        return Some(advice);
    }
    if stage < stages.0.len() {
        return None;
    }
    others.next_stage()
}

/// Advises against a restore that would discard the data on the members' volumes needlessly, unless
/// the operator asked for that.
fn instead_of_restore(situation: &Situation<'_>, others: &OtherEtcdClusters) -> Option<Text> {
    let diagnosis = situation.diagnosis.as_ref()?;
    if situation.is_failover() {
        return None;
    }
    let request = situation.request;
    let is_rollback = request.replace && !request.is_main_implied;
    let restore_other = others.next_plan().filter(|_| !others.has_lost_part);
    let has_lost_other = restore_other.is_some() || others.has_lost_part;
    let keeps_rival = situation.evidence.own.runs_rival(situation.wanted.as_of());
    let needs_restore = situation.needs_restore() && !keeps_rival;
    if !is_rollback && !needs_restore && has_lost_other {
        let name = etcd_clusters_at_start([&diagnosis.health.etcd_cluster.name]);
        let advice = text![
            "{name} needs no restore. Only a deliberate rollback needs ",
            field!(restore.etcd_cluster),
            " and ",
            field!(restore.replace)
        ];
        return Some(advice.and(restore_other));
    }
    if request.replace {
        return None;
    }
    let rollback = text![
        "Only a deliberate rollback needs ",
        enabled_flag(field!(restore.replace))
    ];
    if !untagged_volumes(situation).is_empty() {
        return Some(text![
            "Put the tags back instead of restoring, with the command in the warning. ",
            rollback
        ]);
    }
    let advice = text![situation.repair_steps().first()?, ". ", rollback];
    if diagnosis.wait.is_none() {
        return Some(advice.and(diagnosis.nodes.replacement_offer()));
    }
    if has_lost_other {
        return Some(advice.and(restore_other));
    }
    let list = Event {
        etcd_cluster: None,
        ..diagnosis.health.etcd_cluster.event(Mode::List)
    };
    Some(text![
        advice,
        ". To see what comes first, ",
        Remedy::send(list)
    ])
}

/// Returns the recommendation, unless the plan already follows it or the operator has overruled it.
///
/// For example, the plan is for 11:00, which holds a new etcd. This returns 10:00, first to verify
/// it, and then to plan it. For the plan of 10:00, it returns `None`.
pub(super) fn better_data<'a>(
    refusals: &[Refusal],
    situation: &'a Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Option<Recommendation<'a>> {
    situation.diagnosis.as_ref()?;
    let selected = selection.entry(situation.catalog())?;
    if is_operators_choice(selected, refusals, situation, selection) {
        return None;
    }
    let best = situation.catalog().recommend(&situation.wanted)?;
    let is_provisional = best.verify.is_some() || best.rival.is_some();
    let is_selected = std::ptr::eq(best.entry, selected);
    if is_provisional
        || !is_selected
        || !restores_as_recommended(&best, refusals, situation, selection)
    {
        return Some(best);
    }
    // The plan has the right data. After its own decisions, an earlier point may remain to verify.
    let earlier = best.earlier?;
    if resolve_refusals(refusals, situation, selection).is_some() {
        return None;
    }
    Some(Recommendation {
        verify: Some(earlier),
        ..best
    })
}

/// Returns whether the operator has named this data, and evidently wants no other.
fn is_operators_choice(
    selected: &DataEntry,
    refusals: &[Refusal],
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> bool {
    let is_ruled_out = refusals.iter().any(|it| it.kind.rules_out_point());
    if situation.wanted.named.is_none() || is_ruled_out {
        return false;
    }
    let (request, has_all_members) = (situation.request, selection.sources.covers_all_members());
    let accepts_flaw = request.allows(AllowedRisk::Corrupt)
        || request.allows(AllowedRisk::Partial)
        || (request.allows(AllowedRisk::Rollback) && !has_all_members);
    let is_hand_picked = has_all_members && selection.trusted_slot().is_none();
    accepts_flaw || is_hand_picked || selected.need == DataNeed::Waiting
}

/// Returns whether a plan of the recommended entry also has the members and options that it needs.
pub(super) fn restores_as_recommended(
    best: &Recommendation<'_>,
    refusals: &[Refusal],
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> bool {
    let sources = &selection.sources;
    if !best.members.iter().eq(sources.restored_members()) {
        return false;
    }
    // The event must list the members if it leaves any out.
    if !sources.covers_all_members() && situation.wanted.members.is_none() {
        return false;
    }
    let lacks_override = best.entry.need == DataNeed::Override
        && !situation.request.allows(AllowedRisk::Unordered)
        && is_refused(refusals, RefusalKind::PositionUnknown);
    !lacks_override
}

fn offer_better_data(
    best: &Recommendation<'_>,
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Offer {
    let mut offer = situation.advisor().offer(best);
    let selected = selection.entry(situation.catalog());
    let is_selected = selected.is_some_and(|selected| std::ptr::eq(selected, best.entry));
    // The recommended data may be that of a new etcd, which the operator has chosen.
    let as_of = situation.wanted.as_of();
    let branch = situation.catalog().lineage.branch(as_of);
    let is_answer = is_selected && best.entry.continuity(&branch) == Continuity::Replaced;
    let chosen = branch.new_etcds().next().filter(|_| is_answer);
    let drawback = selected
        .filter(|selected| selected.time >= best.entry.time)
        .and_then(|selected| selected.drawback(&chosen.unwrap_or(branch)));
    let description = offer::describe(best, situation.now);
    let reason = match drawback {
        _ if best.is_searching && !is_selected => description,
        Some(drawback) if selected.is_some_and(|it| it.is_intact_minority) => {
            text!["That backup is newer, but ", drawback, ". ", description]
        }
        Some(drawback) if !is_selected => {
            text!["Avoid that backup, because ", drawback, ". ", description]
        }
        Some(drawback) if best.verify.is_some() => {
            text!["Do not rely on that backup yet, because ", drawback]
        }
        Some(_) if best.members.len() < best.entry.member_count => {
            text!["Not every member's snapshot is usable. ", description]
        }
        None if is_selected && best.verify.is_some() => {
            "Only an earlier point can show that etcd was not wiped before this one".into()
        }
        None if is_selected && !selection.sources.covers_all_members() => {
            let named = humanize::members(selection.sources.restored_members());
            let all = selection.sources.expected.len();
            text![
                "The request covers only {named}, but all {all} members must be restored together"
            ]
        }
        None if is_selected => "The members must be restored together".into(),
        _ => description,
    };
    offer.explanations.insert(0, reason);
    // Verification may yet show that a repair is enough, and `replace` would overrule that.
    let id = &selection.sources.etcd_cluster;
    if best.verify.is_none()
        && live_member_volumes(&situation.observed.volumes, id)
            .next()
            .is_some()
    {
        offer.replace(situation.needs_restore());
    }
    offer
}

/// Makes all of a plan's routine decisions in one event. Returns `None` if there are none, or if
/// that event would still be refused once the nodes are stopped.
fn resolve_refusals(
    refusals: &[Refusal],
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Option<Offer> {
    let mut offer = Offer::new(&selection.sources.etcd_cluster, situation.resolved.plan());
    let mut kinds: Vec<RefusalKind> = Vec::new();
    for refusal in refusals {
        if refusal.message.requires_setting() {
            return None;
        }
        if kinds.contains(&refusal.kind) {
            continue;
        }
        kinds.push(refusal.kind);
        match refusal.kind {
            RefusalKind::VolumeAttached => zone_outage::allow_stuck_volumes(&mut offer, situation),
            RefusalKind::ZonesSplit => {}
            RefusalKind::ZoneImpaired => {
                zone_outage::leave_out_zone(&mut offer, situation, &selection.sources)?;
            }
            RefusalKind::Foreign => offer.allow_foreign(),
            RefusalKind::MemberClaimed if !situation.request.replace => {
                offer.replace(situation.needs_restore());
            }
            RefusalKind::PositionUnknown if selection.is_untrusted() => {
                offer.event.allow_unordered = Some(true);
                offer.explanations.push(text![
                    "Unverifiable snapshots need ",
                    field!(restore.allow_unordered),
                    ": etcd may not start"
                ]);
            }
            RefusalKind::NotOurs => {
                let sources = selection.sources.members.iter();
                let zones = sources.map(|source| (source.member(), Some(&source.zone)));
                let caution = ZoneGuesser::new(situation.observed).complete(
                    &mut offer.event,
                    &selection.sources.etcd_cluster,
                    zones,
                )?;
                offer.explanations.push(caution);
            }
            _ => return None,
        }
    }
    (!offer.explanations.is_empty()).then_some(offer)
}
