//! Tells the operator how a plan's data compares with the other data that exists.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use crate::model::catalog::{DataEntry, DataNeed, LiveData, Recommendation};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::ignored::NotFoundHints;
use crate::model::point::advice::{unsupported_point_advice, verify_event};
use crate::model::point::continuity::Continuity;
use crate::model::point::divergence::Divergences;
use crate::model::point::replaced_data;
use crate::model::point::survivor::lost_survivor_warning;
use crate::model::point::time_limit::describe_time_limit;
use crate::restore::selection::latest::MAX_SKIPPED_SHOWN;
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::situation::Situation;

/// Names the newest data that the plan skips, or else the data of a deleted cluster.
pub(super) fn describe(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Option<String> {
    let Some(time) = selection.data_time() else {
        return Some("EC2 does not record how old a copy's data is.".to_owned());
    };
    let (catalog, wanted) = (situation.catalog(), &situation.wanted);
    if let Some(newer) = catalog.newest_skipped(time, wanted.limit) {
        return Some(format!(
            "{}.",
            newer.describe_as_newer(wanted.as_of()).as_str()
        ));
    }
    let earlier = catalog.earlier_cluster.filter(|slot| slot.time() < time)?;
    Some(format!(
        "An earlier cluster of this name has recovery point {earlier}."
    ))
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
            let replaced = replaced_data::warning(&selection.sources.etcd_cluster, points, point);
            warnings.extend(replaced.or_else(|| new_etcd_warning(situation, point.slot)));
        }
    }
    if situation.request.apply.is_none() {
        warnings.extend(skipped_warning(situation, selection));
        if let Some(slot) = selection.slot {
            warnings.extend(lost_restore_warning(situation, slot));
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

/// Warns about a point that may hold a new etcd, where no pair of verified points proves it.
fn new_etcd_warning(situation: &Situation<'_>, slot: Slot) -> Option<Warning> {
    let id = &situation.evidence.own.health.etcd_cluster;
    let message =
        format!("{slot} may hold an empty etcd: nothing links it to the earlier data of {id}");
    let continuity = situation.catalog().point(slot)?.continuity;
    (continuity != Continuity::Continues).then(|| id.warning(WarningType::DataReplaced, message))
}

/// Warns if a restore replaced the last point's volumes, and its own were lost before any backup.
/// Only they recorded which point it restored.
fn lost_restore_warning(situation: &Situation<'_>, slot: Slot) -> Option<Warning> {
    let own = &situation.evidence.own;
    let last = situation
        .points()
        .first()
        .filter(|point| point.slot == slot)?;
    if situation.catalog().live_data == LiveData::Continues {
        return None;
    }
    let sources = replaced_data::source_volumes(last);
    let volumes = situation.observed.volumes.iter();
    let retired_at = volumes
        .filter(|volume| sources.contains(&volume.id) && !volume.is_retired_for_blank())
        .find_map(Volume::retired_at)?;
    let message = format!(
        "a restore or an undo retired the volumes of {slot} at {retired_at}. If it discarded that \
         data on purpose, select an earlier point"
    );
    Some(
        own.health
            .etcd_cluster
            .warning(WarningType::DataReplaced, message),
    )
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
    let describe = |entry: &&DataEntry| {
        let time = Slot::at(entry.time);
        let reason = entry
            .flaw
            .clone()
            .or_else(|| entry.drawback(wanted.as_of()));
        reason.map_or(text!["{time}"], |reason| text!["{time} (", reason, ")"])
    };
    let reasons: Vec<Text> = skipped.iter().map(describe).collect();
    let until = describe_time_limit(wanted.limit);
    let mut message = text![
        "newer data{until} was skipped: ",
        Text::join_limited(&reasons, MAX_SKIPPED_SHOWN, ", ")
    ];
    if let Some(unsupported) = skipped
        .iter()
        .find(|entry| entry.need == DataNeed::Override)
    {
        let (slot, replace) = (Slot::at(unsupported.time), situation.request.replace);
        message = message.and(Some(unsupported_point_advice(id, slot, replace)));
    }
    let to_verify = skipped.iter().find_map(|entry| match entry.continuity {
        Continuity::Unproven(slot) if wanted.declines_verification => Some(slot),
        _ => None,
    });
    if let Some(slot) = to_verify {
        let verify = Remedy::send(verify_event(id, slot));
        message = message.and(Some(text![
            "To lose fewer writes, first verify {slot}: ",
            verify
        ]));
    }
    if let Some(entry) = skipped
        .iter()
        .find(|entry| matches!(entry.need, DataNeed::Consent(_)))
    {
        let untrusted = Recommendation {
            entry,
            members: entry.members.keys().cloned().collect(),
            verify: None,
        };
        let mut offer = situation.advisor().offer(&untrusted);
        let time = Slot::at(entry.time);
        offer
            .explanations
            .insert(0, text!["You can restore the backup from {time} anyway"]);
        message = message.and(Some(offer.into_advice(id)));
    } else if skipped.iter().any(|entry| entry.point.is_none()) {
        let hints = NotFoundHints::up_to(&situation.evidence.snapshots, wanted.limit);
        message = message.and(hints.hint_for(id));
    }
    Some(id.warning(WarningType::NewerPointPassedOver, message))
}
