//! Warns where an undo does less than an operator may expect.

use super::observed::Observed;
use crate::contract::advice::{Text, join};
use crate::contract::recover::{Recover, Way};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::slot::Slot;
use crate::model::recovery::record::{Entry, Mark, Record};
use crate::text;

/// The warnings before a recovery or an undo begins.
pub(super) fn before(observed: &Observed, record: &Record) -> impl Iterator<Item = Warning> {
    [earlier(observed, record), mixed(record), may_run(record)]
        .into_iter()
        .flatten()
}

/// An undo goes back one recovery. This one may follow another that could be undone.
pub(super) fn earlier(observed: &Observed, record: &Record) -> Option<Warning> {
    let is_replaced = |entry: Entry<'_>| {
        record
            .entries()
            .any(|own| entry.new.is_some_and(|new| own.old.contains(new)))
    };
    let follows = |other: &Record| {
        let is_left_behind =
            other.stuck(&observed.volumes).is_some() && other.has_retired(&observed.volumes);
        other.entries().any(is_replaced) || (other.id != record.id && is_left_behind)
    };
    let can_be_undone =
        |other: &Record| other.way() == Way::Forward && other.has_old_quorum(&observed.volumes);
    let earlier = observed
        .records()
        .into_iter()
        .find(|other| follows(other) && can_be_undone(other))?;
    let (time, old) = (
        Slot::at(earlier.began()),
        join(earlier.entries().flat_map(|entry| entry.old)),
    );
    Some(warning(match record.way() {
        Way::Forward => text![
            "after this recovery, you can no longer undo that of {time}. The data from before it \
             are on {old}. To get back to them, use --undo now"
        ],
        Way::Back => text![
            "the old volumes are those that the recovery of {time} made. The data from before it \
             are on {old} (docs/restore.md#inspect-a-volume)"
        ],
    }))
}

/// A roll-back cannot be undone if a lost etcd cluster is restored with it.
fn mixed(record: &Record) -> Option<Warning> {
    let (lost, back): (Vec<_>, Vec<_>) = record
        .intent
        .etcd
        .iter()
        .partition(|(_, one)| one.survivors.is_some());
    let is_mixed = record.undo.is_none() && !lost.is_empty() && !back.is_empty();
    let [lost, back] = [lost, back].map(|some| join(some.into_iter().map(|(name, _)| name)));
    is_mixed.then(|| {
        warning(text![
            "{lost} is lost, so you cannot undo this, also not for {back}. To be able to, restore \
             {lost} first"
        ])
    })
}

/// Only a run of `recover` records a quorum. etcd may have got one after the last run had ended.
fn may_run(record: &Record) -> Option<Warning> {
    let is_withdrawn = record.undo.as_ref().is_some_and(|undo| !undo.returns);
    (is_withdrawn && record.when(Way::Forward, Mark::Started).is_some()).then(|| {
        warning(text![
            "the restored etcd may be running by now, and this would end it. To find out, and to \
             keep it, ",
            Recover::of(&record.cluster)
        ])
    })
}

fn warning(message: Text) -> Warning {
    Warning::new(WarningType::UndoLimited, message)
}
