//! Has the plan made for a period that the person has named.

use etcd_backup_core::objects::WhichMoment;
use etcd_backup_kubernetes::timeline::Listing;

use super::proposal::{Choice, Proposal};
use super::undeletion::Undeletion;
use crate::operations::objects::{Bounds, Failed, Histories};

pub(crate) async fn take_back_period(
    mut histories: Histories<'_>,
    undeletion: &mut Undeletion<'_>,
    bounds: Bounds,
) -> Result<Proposal, Failed> {
    let (part, revisions) = histories.part_with(bounds).await?;
    let damage = undeletion.damage_of_period();
    let mut proposal = undeletion
        .plan_period(&part, revisions, damage, histories.wanted())
        .await?;
    proposal.log = part.timeline.log(&Listing {
        revisions: revisions.first..=revisions.last.unwrap_or(i64::MAX),
        lists_routine: undeletion.lists_routine,
        is_before_restore: false,
    });
    proposal.log.until = part.timeline.clock().span().map(|span| *span.end());
    let is_by_time = matches!(bounds.since, WhichMoment::Time(..));
    proposal.is_before_restore = is_by_time && histories.has_restore();
    proposal.namesakes = part.timeline.namesakes(revisions);
    proposal.doubt(histories.warning_of_withheld());
    Ok(proposal.because(Choice::Period))
}
