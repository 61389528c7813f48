//! Says what the undo of the last recovery would do.

use super::nodes;
use super::propose::{Halt, Proposed, Proposing};
use crate::contract::advice::{Text, join};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::recover::{Recover, Way};
use crate::model::recovery::history::{self, Contradiction};
use crate::model::recovery::record::{Mark, Record, Undo};
use crate::text;

pub(super) fn undo(proposing: &Proposing<'_>) -> Result<Proposed, Halt> {
    let Proposing {
        observed,
        records,
        now,
        ..
    } = proposing;
    let nothing = |why: Text| Err(Refusal::new(RefusalKind::NothingToUndo, why).into());
    let cluster = &observed.cluster;
    let just_undone =
        |record: &&Record| record.way() == Way::Back && proposing.has_just_ended(record);
    let newest = records
        .iter()
        .max_by_key(|record| &record.id)
        .filter(just_undone);
    let Some(record) = history::open(records)
        .or(newest)
        .or_else(|| history::last(records))
    else {
        return nothing(text![
            "{cluster} has no record of a recovery. It lasts for 30 days. `etcd-backup undo` \
             takes back what `apply` did"
        ]);
    };
    if record.way() == Way::Back && record.has(Mark::Ended) {
        let is_news = proposing.has_just_ended(record) && !record.is_given_up();
        return if is_news {
            Ok(Proposed::Ended(Box::new(record.clone())))
        } else {
            nothing(text!["the last recovery of {cluster} is already undone"])
        };
    }
    match record.contradiction(&observed.volumes) {
        Some(Contradiction::Overtaken(why)) => {
            return nothing(text![
                "the last recovery of {cluster} no longer counts: {why}"
            ]);
        }
        Some(Contradiction::Gone(why)) if record.way() == Way::Back => {
            return nothing(text![
                "the undo cannot go on: {why}. To restore etcd instead, ",
                Recover::of(cluster)
            ]);
        }
        _ if record.way() == Way::Back => {
            return proposing.ready(record.clone(), Vec::new(), Vec::new(), Vec::new());
        }
        _ => {}
    }
    if !record.can_be_undone(&observed.volumes) {
        let names = join(record.without_old_quorum(&observed.volumes));
        let why = text![
            "too few of the old volumes of {names} are left with their data, so etcd could not \
             run on them"
        ];
        let before = record.again(record.when(Way::Forward, Mark::Down));
        let instead = record.intent.replace.then(|| {
            text![
                "To restore the last point from before the roll-back, ",
                before
            ]
        });
        return nothing(why.and(instead));
    }
    let returns = record.has_old_quorum(&observed.volumes);
    for (name, restored) in record
        .intent
        .etcd
        .iter()
        .filter(|_| record.has(Mark::Ended))
    {
        let now = observed.members(name);
        if now
            .iter()
            .any(|member| !restored.members.contains_key(member))
        {
            let message = format!(
                "{name} has the members {} by now, and its old volumes know only {}",
                join(&now),
                join(restored.members.keys())
            );
            return Err(Refusal::new(RefusalKind::MemberRollback, message).into());
        }
    }
    let undo = Undo {
        at: *now,
        returns,
        automatic: false,
        sizes: nodes::sizes(observed, Some(record)),
    };
    proposing.ready(record.undone_by(undo), Vec::new(), Vec::new(), Vec::new())
}
