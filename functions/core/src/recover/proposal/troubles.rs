//! Refuses with the remedy if etcd has the volumes of a quorum, and not all is well. Going back in
//! time would lose data then, and seldom help.

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::status::Need;
use etcd_backup_contract::text;

use super::proposed::NoProposal;
use super::proposer::Proposer;
use super::target::Target;
use crate::model::members::Members;

/// Says what `status` says about the most urgent of these etcd clusters.
pub(super) fn refuse_if_in_trouble(
    proposer: &Proposer<'_>,
    sound: &[Target<'_>],
) -> Result<(), NoProposal> {
    let mut remedies = Vec::new();
    for Target { points, members } in sound {
        // Whoever names a time wants to go back to it, and may have stopped the nodes for that.
        if proposer.request.at.is_some() && members.need() != Some(Need::Rejoin) {
            continue;
        }
        points.read_the_newest()?;
        // The steps for another etcd cluster could start a node in a zone that was left behind.
        if members
            .lost()
            .is_some_and(|lost| lost.has_nodes_left_behind())
            && let Some((_, message)) = remedy(members)
        {
            return Err(Refusal::new(RefusalKind::NothingLost, message).into());
        }
        remedies.extend(remedy(members));
    }
    match remedies.into_iter().min_by_key(|(need, _)| *need) {
        Some((_, message)) => Err(Refusal::new(RefusalKind::NothingLost, message).into()),
        None => Ok(()),
    }
}

/// `None` if all members work.
pub(super) fn remedy(members: &Members<'_>) -> Option<(Need, Text)> {
    let etcd_cluster = &members.etcd_cluster;
    let need = members.need()?;
    if need == Need::Rejoin
        && let Some(lost) = members.lost()
    {
        let names = join(&lost.members);
        let steps = Text::of_steps(lost.steps(etcd_cluster));
        return Some((need, text!["{etcd_cluster} has lost only {names}. ", steps]));
    }
    let steps = Text::of_steps(members.steps(need));
    Some((
        need,
        text!["{etcd_cluster} has enough volumes for quorum. ", steps],
    ))
}
