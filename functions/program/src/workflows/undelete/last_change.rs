//! Finds the moment before the last change of one object that exists, for `--overwrite`.

use etcd_backup_contract::objects::Moment;
use etcd_backup_contract::warning::Warning;
use etcd_backup_kubernetes::timeline::{ObjectChange, Timeline};
use etcd_backup_kubernetes::undelete::{NamedObject, ObjectVersion, VersionChoice, versions_of};
use jiff::Timestamp;
use tokio::time::Instant;

use super::proposal::{MomentReason, Proposal, TIME_FOR_OLDER};
use super::undeletion::Undeletion;
use crate::operations::objects::{
    Histories, HistoryPeriod, ObjectsError, RECENT, Start, warning_of_gap,
};

/// What the history knows about an object.
struct Past {
    /// Newest first.
    versions: Vec<ObjectVersion>,
    choice: VersionChoice,
    /// The period with the version that is chosen, and the moment of that version.
    chosen: Option<(HistoryPeriod, Moment)>,
    doubts: Vec<Warning>,
}

/// `newest` is the plan for the newest point, and `named` says how the object compares with that.
pub(super) async fn take_back(
    mut histories: Histories<'_>,
    undeletion: &mut Undeletion<'_>,
    newest: Proposal,
    named: NamedObject,
    now: Timestamp,
) -> Result<Proposal, ObjectsError> {
    let Past {
        mut versions,
        choice,
        chosen,
        doubts,
    } = read_past(&mut histories, named, now).await?;
    let mut proposal = newest;
    if let Some((period, moment)) = chosen {
        let read = period.read(moment, histories.wanted()).await?;
        proposal = undeletion.plan(read).await?;
    }
    proposal.doubt(doubts);
    proposal.doubt(histories.warning_of_withheld());
    Ok(proposal.because(match choice {
        VersionChoice::Newest => MomentReason::Newest,
        VersionChoice::Before(chosen) => {
            let changed = versions[0].since;
            versions.retain(|version| version.revision < chosen.revision);
            MomentReason::BeforeChange {
                changed,
                older: versions,
            }
        }
        VersionChoice::AlreadyRestored(_) | VersionChoice::Unchanged => {
            versions.retain(|version| !named.has(version));
            MomentReason::NoChange { others: versions }
        }
    }))
}

/// Reads the last day, until it has the version before the last change. Older ones only show
/// whether the object has one of them again, so they are read for as long as that is quick.
async fn read_past(
    histories: &mut Histories<'_>,
    named: NamedObject,
    now: Timestamp,
) -> Result<Past, ObjectsError> {
    let day_ago = now.checked_sub(RECENT).ok();
    histories
        .skip_after_revision(named.last_write, day_ago)
        .await?;
    let mut past = Past {
        versions: Vec::new(),
        choice: named.choose(&[]),
        chosen: None,
        doubts: Vec::new(),
    };
    let mut after_gaps = Vec::<ObjectChange>::new();
    let mut timeline = Timeline::new(histories.wanted());
    let mut deadline = None;
    while histories.has_recent_period(now)
        && deadline.is_none_or(|deadline| Instant::now() < deadline)
        && let Some(period) = histories.next().await?
    {
        timeline = period.add_to(timeline).await?;
        if past.chosen.is_none() {
            timeline.check_has_all_changes()?;
        }
        let changes = [after_gaps.clone(), timeline.changes()].concat();
        past.versions = versions_of(&changes);
        past.doubts.extend(period.doubts());
        if past.versions.len() > 1 {
            deadline.get_or_insert(Instant::now() + TIME_FOR_OLDER);
        } else if let Some(gap) = period.gap(timeline.clock()) {
            // The last change may lie in it.
            past.doubts.push(warning_of_gap(&gap));
        }

        past.choice = named.choose(&past.versions);
        if let VersionChoice::Before(version) | VersionChoice::AlreadyRestored(version) =
            past.choice
            && past
                .chosen
                .as_ref()
                .is_none_or(|(_, moment)| moment.revision != version.revision)
        {
            let moment = Moment {
                revision: version.revision,
                as_of: timeline.clock().time_of(version.revision),
            };
            past.chosen = Some((period.clone(), moment));
        }
        // What came before a restore is not this object's past.
        if matches!(past.choice, VersionChoice::AlreadyRestored(_)) || period.may_follow_restore() {
            break;
        }
        if period.start != Start::Joined {
            after_gaps = changes;
            timeline = Timeline::new(histories.wanted());
        }
    }
    Ok(past)
}
