//! Plans the revert of a time range that the user specified.

use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::objects::PointInTimeSelector;
use etcd_backup_kubernetes::timeline::{IncidentScope, LogScope, UnmatchedFilter};
use etcd_backup_operations::objects::{HistoryCursor, HistoryRange, LocatedRange, ObjectsError};

use super::proposal::{PointInTimeReason, UndeleteProposal};
use super::runner::UndeleteRunner;

pub(crate) async fn plan_range_revert(
    mut histories: HistoryCursor<'_>,
    runner: &mut UndeleteRunner<'_>,
    bounds: HistoryRange,
) -> Result<UndeleteProposal, ObjectsError> {
    let scope = if runner.overwrites() {
        IncidentScope::DeletionsAndChanges
    } else {
        IncidentScope::Deletions
    };
    let LocatedRange {
        part,
        mut revisions,
        is_before_restore,
    } = histories.locate(bounds, scope).await?;
    let requested = revisions.first..=revisions.last.unwrap_or(i64::MAX);
    revisions.last = revisions.last.or(runner.implicit_range_end(&part));
    let mut proposal = runner
        .plan_range(&part, revisions, scope, histories.wanted())
        .await?;
    proposal.log = part.timeline.log(&LogScope {
        revisions: revisions.first..=revisions.last.unwrap_or(i64::MAX),
        lists_churn: runner.lists_churn,
        is_before_restore: false,
    });
    proposal.log.until = part.timeline.clock().end();
    proposal.is_before_restore = is_before_restore;
    // A revision settles which deletion of an object is meant: the first one from there on.
    if matches!(bounds.since, PointInTimeSelector::Time(..)) {
        proposal.version_choice =
            proposal
                .plan
                .version_choice(&[&part.timeline], &requested, &[])?;
    }
    for unseen in part.timeline.unmatched() {
        if matches!(unseen, UnmatchedFilter::Manager(_)) {
            proposal.add_warnings([Warning::new(
                WarningType::ObjectsIncomplete,
                text!["{unseen}"],
            )]);
        }
    }
    proposal.add_warnings(histories.inaccessible_warning());
    Ok(proposal.with_reason(PointInTimeReason::ExplicitRange))
}
