//! Finds the last change of one object that exists, and has the plan made that takes it back.

use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::warning::Warning;
use etcd_backup_kubernetes::Wanted;
use etcd_backup_kubernetes::timeline::{Automation, Damage, Revisions};
use etcd_backup_kubernetes::undelete::{
    End, NamedObject, ObjectVersion, VersionChoice, versions_of,
};
use etcd_backup_operations::objects::{
    Histories, HistoryPart, ObjectsError, RECENT, Read, Start, warning_of_gap,
};
use jiff::Timestamp;
use tokio::time::Instant;

use super::proposal::{MomentReason, Proposal, TIME_FOR_OLDER};
use super::undeletion::Undeletion;

/// What the history knows about an object.
struct Past {
    /// Newest first, with gaps between them.
    parts: Vec<HistoryPart>,
    /// Newest first.
    versions: Vec<ObjectVersion>,
    choice: VersionChoice,
    doubts: Vec<Warning>,
}

/// `newest` is the plan for the newest point, and `named` says how the object compares with that.
pub(super) async fn take_back(
    mut histories: Histories<'_>,
    undeletion: &mut Undeletion<'_>,
    newest: Proposal,
    named: &NamedObject,
    now: Timestamp,
) -> Result<Proposal, ObjectsError> {
    let past = read_past(&mut histories, named, now).await?;
    let mut proposal = Box::pin(past.plan(undeletion, newest, histories.wanted())).await?;
    proposal.doubt(past.doubts);
    proposal.doubt(histories.warning_of_withheld());
    let mut versions = past.versions;
    Ok(proposal.because(match past.choice {
        VersionChoice::Newest | VersionChoice::NewestWithRoutine => MomentReason::Newest,
        VersionChoice::Before(chosen) => {
            let next = versions
                .iter()
                .rfind(|version| version.revision > chosen.revision);
            let changed = next.and_then(|next| next.since);
            versions.retain(|version| {
                version.revision < chosen.revision && version.end != End::Routine
            });
            MomentReason::BeforeChange {
                changed,
                older: versions,
            }
        }
        VersionChoice::AlreadyRestored(_) | VersionChoice::Unchanged => {
            versions.retain(|version| !named.has(version) && version.end != End::Routine);
            MomentReason::NoChange { others: versions }
        }
    }))
}

/// Reads the last day, until it has the version before the last change. Older ones only show
/// whether the object has one of them again, so they are read for as long as that is quick.
async fn read_past(
    histories: &mut Histories<'_>,
    named: &NamedObject,
    now: Timestamp,
) -> Result<Past, ObjectsError> {
    let day_ago = now.checked_sub(RECENT).ok();
    histories
        .skip_after_revision(named.last_write, day_ago)
        .await?;
    let mut past = Past {
        parts: Vec::new(),
        versions: Vec::new(),
        choice: named.choose(&[], &Automation::default()),
        doubts: Vec::new(),
    };
    let mut is_joined = false;
    let mut deadline = None;
    // However old the newest point is, only its history tells routine from the rest.
    while (histories.has_recent_period(now) || (past.parts.is_empty() && named.differs()))
        && deadline.is_none_or(|deadline| Instant::now() < deadline)
        && let Some(period) = histories.next().await?
    {
        let wanted = histories.wanted();
        let joined = past.parts.pop_if(|_| is_joined);
        let mut oldest = joined.unwrap_or_else(|| HistoryPart::new(wanted));
        oldest.add(period.clone(), wanted).await?;
        is_joined = period.start == Start::Joined;
        if deadline.is_none() {
            oldest.timeline.check_has_all_changes()?;
        }
        let gap = period.gap(oldest.timeline.clock());
        past.doubts.extend(period.doubts());
        past.add(oldest, named);

        if past.last_change().is_none() {
            // The last change may lie in it.
            past.doubts.extend(gap.as_ref().map(warning_of_gap));
        }
        if is_joined && past.may_be_routine(named) {
            continue;
        }
        if past.last_change().is_some() {
            deadline.get_or_insert(Instant::now() + TIME_FOR_OLDER);
        }
        past.drop_needless_periods();
        let is_restored =
            deadline.is_some() && matches!(past.choice, VersionChoice::AlreadyRestored(_));
        // What came before a restore is not this object's past.
        if is_restored || period.may_follow_restore() {
            break;
        }
    }
    Ok(past)
}

impl Past {
    fn add(&mut self, oldest: HistoryPart, named: &NamedObject) {
        self.parts.push(oldest);
        let changes: Vec<_> = self
            .parts
            .iter()
            .flat_map(|part| part.timeline.changes())
            .collect();
        self.versions = versions_of(&changes);
        self.choice = named.choose(&changes, &self.parts[0].timeline.automation());
    }

    /// The version before the last change that is no routine.
    fn last_change(&self) -> Option<&ObjectVersion> {
        self.versions
            .iter()
            .skip(1)
            .find(|version| version.end != End::Routine)
    }

    /// Whether more history may show that this change is routine, or the one after the history.
    fn may_be_routine(&self, named: &NamedObject) -> bool {
        let Some(HistoryPart { timeline, .. }) = self.parts.last() else {
            return false;
        };
        let end = *timeline.reach().end();
        let first = self.last_change().map_or(end, |before| before.revision) + 1;
        let last = if named.differs() { i64::MAX } else { end };
        timeline.has_undecided_change(&(first..=last))
    }

    /// Each period keeps a database and a log on this machine.
    fn drop_needless_periods(&mut self) {
        let mut needed = vec![self.end()];
        let mut versions = vec![self.versions.get(1), self.last_change()];
        if let VersionChoice::AlreadyRestored(version) = &self.choice {
            versions.push(Some(version));
        }
        for version in versions.into_iter().flatten() {
            needed.extend([version.revision, version.revision + 1]);
        }
        for part in &mut self.parts {
            part.periods
                .retain(|period| needed.iter().any(|revision| period.has(*revision)));
        }
    }

    /// The last revision that was read.
    fn end(&self) -> i64 {
        self.parts
            .first()
            .map_or(0, |part| *part.timeline.reach().end())
    }

    async fn plan(
        &self,
        undeletion: &mut Undeletion<'_>,
        newest: Proposal,
        wanted: &Wanted,
    ) -> Result<Proposal, ObjectsError> {
        let revisions = match self.choice {
            VersionChoice::Newest => return Ok(newest),
            VersionChoice::Unchanged if newest.plan.replacements().len() == 0 => return Ok(newest),
            VersionChoice::Unchanged => {
                return undeletion
                    .plan_keeping(self.read(self.end(), wanted).await?)
                    .await;
            }
            VersionChoice::AlreadyRestored(version) => {
                return undeletion
                    .plan_keeping(self.read(version.revision, wanted).await?)
                    .await;
            }
            // No change of fields is known that leads from this version to the next.
            VersionChoice::Before(version) if version.end == End::Other => {
                return undeletion
                    .plan(self.read(version.revision, wanted).await?)
                    .await;
            }
            VersionChoice::Before(version) => Revisions {
                first: version.revision + 1,
                last: Some(version.revision + 1),
            },
            VersionChoice::NewestWithRoutine => Revisions {
                first: self.end() + 1,
                last: None,
            },
        };
        let part = self.part_with(revisions.first - 1)?;
        undeletion
            .plan_period(part, revisions, Damage::DeletionsAndChanges, wanted)
            .await
    }

    async fn read(&self, revision: i64, wanted: &Wanted) -> Result<Read, ObjectsError> {
        self.part_with(revision)?.read_at(revision, wanted).await
    }

    fn part_with(&self, revision: i64) -> Result<&HistoryPart, Refusal> {
        let mut parts = self.parts.iter();
        parts
            .find(|part| part.timeline.reach().contains(&revision))
            .ok_or(Refusal::invalid(
                "the history does not cover that point in time",
            ))
    }
}
