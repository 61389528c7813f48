//! Tells the operator how a plan's data compares with the other data that exists.

use etcd_backup_contract::advice::{Remedy, Text, join};

use etcd_backup_contract::humanize::{etcd_clusters, format_utc};
use etcd_backup_contract::restore::NewerData;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{text, verify};
use jiff::Timestamp;

use super::joint_offer::{Joining, describe_offers};
use crate::model::catalog::{DataEntry, DataNeed, DataRequest, LiveData, Recommendation};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::ignored::NotFoundHints;
use crate::model::lineage::Continuity;
use crate::model::point::advice::{accept_data, unsupported_point_advice, verify_event};
use crate::model::point::divergence::Divergences;
use crate::model::point::survivor::lost_survivor_warning;
use crate::model::point::time_limit::describe_time_limit;
use crate::model::raft::quorum;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::restore_tags::retirement::was_retired_from;
use crate::restore::selection::latest::MAX_SKIPPED_SHOWN;
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::situation::Situation;

/// Returns the newest data that the plan skips.
pub(super) fn newer(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Option<NewerData> {
    situation
        .catalog()
        .newer_data(selection.data_time()?, &situation.wanted)
}

/// Names any other data that the operator may want. If the plan skips none, that is the data of a
/// deleted cluster.
pub(super) fn describe(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Option<String> {
    let Some(time) = selection.data_time() else {
        return Some("EC2 does not record how old a copy's data is.".to_owned());
    };
    let (catalog, wanted) = (situation.catalog(), &situation.wanted);
    let has_newer = newer(situation, selection).is_some();
    let mut sentences = Vec::new();
    let own = &situation.evidence.own.catalog;
    if situation.copies.is_some()
        && let Some(restored) = own.lineage.branch(None).restored_copy()
    {
        // After a failover, the copy is the last resort, and this region's points say why.
        let is_last_resort = own.recommend(&DataRequest::default()).is_none();
        if is_last_resort && let Some(NewerData { name, drawback }) = own.newer_data(time, wanted) {
            let reason = drawback.map(|it| format!(" ({it})")).unwrap_or_default();
            sentences.push(text!["{name} of this region is newer{reason}"]);
        }
        // A source that nobody could stop has copies that are as new as this region's first point.
        let mut since_failover = own.newer_than(restored.slot.time());
        if !has_newer
            && sentences.is_empty()
            && let Some(pending) = since_failover.find(|entry| entry.need == DataNeed::Waiting)
        {
            let slot = format_utc(pending.time);
            sentences.push(text![
                "This region's recovery point {slot} is pending, so you must wait to use it"
            ]);
        }
        // Such a source may also have rolled back, so that a later copy lacks the restored writes.
        let slot = restored.slot;
        if is_last_resort && slot.time() < time {
            sentences.push(text![
                "The last failover restored the copy of ",
                slot.readable()
            ]);
        }
    }
    if selection
        .slot
        .is_some_and(|slot| Some(slot) <= catalog.earlier_cluster)
    {
        sentences.push("The data to restore is of an earlier cluster with this name".into());
    }
    let cluster = &selection.sources.etcd_cluster.cluster;
    if let Some(parameter) = situation.settings.clusters.left_out_by(cluster) {
        let reason = parameter.reason();
        sentences.push(text!["This cluster gets no scheduled backups ({reason})"]);
    }
    // Whoever has copied a point's exact time has seen no question about it.
    if wanted.chooses(time) && catalog.lineage.has_new_etcd_in(Slot::at(time)) {
        sentences.push("The point to restore is of a new etcd that may be empty".into());
    }
    sentences.extend(describe_wanted(situation, selection, time));
    if situation.request.apply.is_none() && selection.slot.is_some() {
        sentences.extend(describe_lost_restore(situation));
    }
    if !sentences.is_empty() {
        return Some(format!("{}.", Text::join(sentences, ". ").as_str()));
    }
    let earlier = catalog
        .earlier_cluster
        .filter(|slot| !has_newer && slot.time() < time)?;
    let earlier = earlier.readable();
    Some(format!(
        "An earlier cluster of this name has recovery point {earlier}."
    ))
}

/// Names the data that continues etcd's history, if the selected data lacks some of its writes. The
/// newest skipped data has its own sentence, and may be an empty etcd.
fn describe_wanted(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
    time: Timestamp,
) -> Vec<Text> {
    let (catalog, limit) = (situation.catalog(), situation.wanted.limit);
    let branch = catalog.lineage.branch(None);
    let is_unwanted = |entry: &DataEntry| !entry.continuity(&branch).may_be_wanted();
    let is_elsewhere = selection.entry(catalog).is_some_and(is_unwanted);
    let newest = catalog.newest_skipped(time, limit);
    // A pending point may turn out to hold anything.
    let is_no_substitute =
        |entry: &DataEntry| is_unwanted(entry) || entry.need == DataNeed::Waiting;
    let mut sentences = Vec::new();
    for best in catalog.best_of_today(limit) {
        let slot = format_utc(best.time);
        if newest.is_some_and(|newest| newest.time == best.time) {
            continue;
        }
        if is_elsewhere && catalog.live_data == LiveData::Continues {
            sentences.push(text!["etcd's current data continues from {slot}"]);
        } else if best.need == DataNeed::Nothing && (is_elsewhere || best.time > time) {
            sentences.push(text!["The last good point is {slot}"]);
        } else if is_elsewhere || (best.time > time && newest.is_some_and(is_no_substitute)) {
            sentences.push(text!["The recommended data is from {slot}"]);
        }
    }
    let is_in_doubt = |entry: &&DataEntry| {
        let continuity = entry.continuity(&catalog.lineage.branch(None));
        entry.is_within(limit) && matches!(continuity, Continuity::Unproven(_))
    };
    // Data from another branch may lack the writes of earlier points too.
    let last_good = catalog.best_of_today(limit).first().map(|best| best.time);
    let known_until = if is_elsewhere {
        last_good.unwrap_or(Timestamp::MIN).min(time)
    } else {
        time
    };
    let in_doubt = catalog.newer_than(known_until).find(is_in_doubt);
    if let Some(entry) = in_doubt.filter(|it| newest.is_none_or(|newest| newest.time != it.time)) {
        let slot = format_utc(entry.time);
        sentences.push(text![
            "The unverified points up to {slot} may have later writes"
        ]);
    }
    let is_unusable = selection
        .entry(catalog)
        .is_some_and(|entry| matches!(entry.need, DataNeed::Quorum | DataNeed::Corrupt));
    let mut of_today = catalog.best_of_today(limit).into_iter();
    if let Some(copy) = catalog.lineage.branch(None).restored_copy()
        && (is_elsewhere || is_unusable || copy.slot.time() > time)
        && !of_today.any(|best| best.need == DataNeed::Nothing)
    {
        sentences.push(text![
            "The last good data is the copy of ",
            copy.slot.readable()
        ]);
    }
    sentences
}

/// Returns the warnings about the selected data, and in a plan about the data that it skips.
pub(super) fn warnings(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Vec<Warning> {
    let (points, volumes) = (situation.points(), &situation.observed.volumes);
    let sources = selection.sources.members.iter();
    let trusted: Vec<_> = sources
        .filter_map(|source| source.snapshot.to_managed())
        .collect();
    let mut warnings = Divergences::find(points, volumes).warnings(&trusted);
    for point in points {
        if trusted.iter().any(|snapshot| snapshot.slot == point.slot) {
            let (catalog, as_of) = (situation.catalog(), situation.wanted.as_of());
            let replaced = catalog.lineage.replacement(Some(point.slot));
            let replaced =
                replaced.filter(|it| it.is_accepted || !catalog.is_discarded(it.before, as_of));
            let replaced = replaced.map(|it| it.finding(&selection.sources.etcd_cluster));
            warnings.extend(replaced.or_else(|| new_etcd_warning(situation, point.slot)));
        }
    }
    if situation.request.apply.is_none() {
        warnings.extend(skipped_warning(situation, selection));
        warnings.extend(late_undo_warnings(situation, selection));
        warnings.extend(skipped_etcd_warning(situation, selection));
        if let Some(slot) = selection.slot {
            warnings.extend(lost_survivor_warning(
                points,
                slot,
                situation.wanted.limit,
                volumes,
            ));
        }
    }
    warnings
}

/// Names the points that a late undo has left behind, unless the plan restores one of them.
fn late_undo_warnings(situation: &Situation<'_>, selection: &RestoreSelection<'_>) -> Vec<Warning> {
    let mut undos = situation.evidence.own.catalog.lineage.late_undos();
    if let Some(copies) = situation.copies {
        undos.extend(copies.catalog.lineage.late_undos());
    }
    undos.retain(|undo| selection.slot != Some(undo.left.last));
    let id = &selection.sources.etcd_cluster;
    undos.iter().map(|undo| undo.warning(id)).collect()
}

/// Says how to keep the data of a new etcd that the restore would discard.
fn skipped_etcd_warning(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Option<Warning> {
    situation.diagnosis.as_ref()?;
    let (catalog, id) = (situation.catalog(), &selection.sources.etcd_cluster);
    let first_new = catalog.lineage.unaccepted_replacement()?.after;
    // A time within the new etcd is a question, which says the same.
    let given = situation
        .wanted
        .limit
        .filter(|_| situation.wanted.is_limit_given);
    if selection.data_time()? >= first_new.time() || given >= Some(first_new.time()) {
        return None;
    }
    let steps = if situation.copies.is_some() {
        // Nothing can be accepted while the source is down.
        let newest = Slot::at(catalog.newest()?);
        let (time, newest) = (newest.readable(), newest.to_string());
        let plan = Remedy::send(situation.resolved.plan_point(&newest));
        [
            text!["this skips a new etcd, which the `apply` of {time} would keep"],
            text!["To get that event, whatever its plan advises, ", plan],
        ]
    } else {
        [
            text![
                "this discards the new etcd. If you created it on purpose, use `accept_data` instead"
            ],
            text![
                "To keep the new data of ",
                etcd_clusters([&id.name]),
                " and restore nothing, ",
                accept_data(id)
            ],
        ]
    };
    Some(id.warning(WarningType::WritesLost, Text::from_steps(steps)))
}

/// Warns about a point that may hold a new etcd, where no pair of verified points proves it.
fn new_etcd_warning(situation: &Situation<'_>, slot: Slot) -> Option<Warning> {
    let id = &situation.evidence.own.health.etcd_cluster;
    let time = slot.readable();
    let message =
        format!("{time} may hold an empty etcd: nothing links it to the earlier data of {id}");
    let branch = situation.catalog().lineage.branch(Some(slot.time()));
    (!branch.continuity(slot).is_wanted()).then(|| id.warning(WarningType::DataReplaced, message))
}

/// Returns a warning if the last restore's volumes were lost before their first backup. Nothing
/// else recorded which point was restored.
fn describe_lost_restore(situation: &Situation<'_>) -> Option<Text> {
    let (own, volumes) = (&situation.evidence.own, &situation.observed.volumes);
    let id = &own.health.etcd_cluster;
    // A volume that was created blank and has no backup may hold anything, even if it is old.
    let has_known_data = own.health.member_list.volumes.iter().any(|(_, volume)| {
        let mut backups = own.points.iter().flat_map(|point| &point.snapshots);
        !volume.was_created_blank() || backups.any(|backup| backup.volume.id == volume.id)
    });
    if situation.catalog().live_data == LiveData::Continues && has_known_data {
        return None;
    }
    let best = *situation.catalog().best_of_today(None).first()?;
    let is_unknown = |new: &str| {
        let records = situation.evidence.snapshots.recoveries.iter();
        // If most members had several volumes, a point does not show which were in use.
        let backups = own
            .points
            .iter()
            .filter(|point| {
                point.ambiguous_members().len() < quorum(point.expected_members().len())
            })
            .flat_map(|point| &point.snapshots);
        let known = volumes.iter().map(|volume| &volume.id);
        let known = known.chain(backups.map(|snapshot| &snapshot.volume.id));
        let mut known = known.chain(records.flat_map(RecoveryRecord::new_volumes));
        known.all(|id| id.as_str() != new)
    };
    let retired: Vec<&Volume> = volumes
        .iter()
        .filter(|old| old.replacement().is_some_and(is_unknown) && !old.is_retired_for_blank())
        .filter(|old| was_retired_from(old, id))
        .filter(|old| old.retired_at().is_some_and(|at| at.time() >= best.time))
        .collect();
    let retired_at = retired.first()?.retired_at()?.readable();
    let old = join(retired.iter().map(|old| &old.id));
    Some(text![
        "The volumes that replaced {old} at {retired_at} were lost before any backup. If that \
         restore discarded data on purpose, select its point"
    ])
}

/// Lists the newer data within the time limit, unless the operator chose to go back further.
fn skipped_warning(situation: &Situation<'_>, selection: &RestoreSelection<'_>) -> Option<Warning> {
    let (id, wanted) = (&selection.sources.etcd_cluster, &situation.wanted);
    let newer = situation.catalog().newer_than(selection.data_time()?);
    let skipped: Vec<&DataEntry> = newer
        .filter(|entry| entry.is_within(wanted.limit))
        .collect();
    if skipped.is_empty() || (wanted.limit.is_none() && situation.prefers_older_data()) {
        return None;
    }
    let catalog = situation.catalog();
    let branch = catalog.lineage.branch(wanted.as_of());
    let describe = |entry: &&DataEntry| {
        let time = Slot::at(entry.time).readable();
        let drawback = || entry.drawback(&catalog.branch_for(entry, wanted));
        let reason = entry.flaw.clone().or_else(drawback);
        reason.map_or(text!["{time}"], |reason| text!["{time} (", reason, ")"])
    };
    let reasons: Vec<Text> = skipped.iter().map(describe).collect();
    let until = describe_time_limit(wanted.limit);
    let mut message = text![
        "newer data of ",
        Text::subject(id.name.as_str()),
        "{until} was skipped: ",
        Text::join_limited(&reasons, MAX_SKIPPED_SHOWN, ", ")
    ];
    if let Some(unsupported) = skipped
        .iter()
        .find(|entry| entry.need == DataNeed::Override)
    {
        let (slot, replace) = (Slot::at(unsupported.time), situation.request.replace);
        message = message.and(Some(unsupported_point_advice(id, slot, replace)));
    }
    let to_verify = skipped
        .iter()
        .find_map(|entry| match entry.continuity(&branch) {
            Continuity::Unproven(slot) if wanted.declines_verification => Some(slot),
            _ => None,
        });
    if let Some(slot) = to_verify {
        let verify = Remedy::send(verify::Event {
            plan: Some(Box::new(situation.resolved.original())),
            ..verify_event(id, slot)
        });
        let time = slot.readable();
        message = message.and(Some(text![
            "To lose fewer writes, first verify {time}: ",
            verify
        ]));
    }
    if let Some(entry) = skipped
        .iter()
        .find(|entry| matches!(entry.need, DataNeed::Consent { .. }))
    {
        let untrusted = Recommendation {
            entry,
            members: entry.members.keys().cloned().collect(),
            verify: None,
            earlier: None,
            is_searching: false,
            rival: None,
        };
        let mut offer = situation.advisor().offer(&untrusted);
        let time = Slot::at(entry.time);
        offer
            .explanations
            .insert(0, text!["You can restore the backup from {time} anyway"]);
        message = message.and(Some(describe_offers(&[offer], &Joining::default())));
    } else if skipped.iter().any(|entry| entry.point.is_none()) {
        let hints = NotFoundHints::up_to(situation.evidence.snapshots, wanted.limit);
        message = message.and(hints.hint_for(id));
    }
    Some(id.warning(WarningType::NewerPointPassedOver, message))
}
