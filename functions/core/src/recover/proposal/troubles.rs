//! Refuses with the remedy if etcd has its volumes and does not work. Going back in time would
//! lose data then, and seldom help.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::status::Need;
use etcd_backup_contract::text;

use super::proposed::NoProposal;
use super::proposer::Proposer;
use super::targets::Target;
use crate::model::point::symptom::symptom;
use crate::model::trouble::{Signs, Trouble, Troubles};

/// Says what `status` says about the most urgent of these etcd clusters, which all have the volumes
/// of a quorum.
pub(super) fn refuse_if_in_trouble(
    proposer: &Proposer<'_>,
    sound: &[Target<'_>],
) -> Result<(), NoProposal> {
    // Whoever names a time wants to go back to it, and may have stopped the nodes for that.
    if proposer.request.at.is_some() {
        return Ok(());
    }
    let mut needs = Vec::new();
    for target in sound {
        if target.loss.lost.is_none() {
            // This has the newest point read, which `verify` may not have done.
            target.points.newest_restorable(None)?;
        }
        let troubles = troubles_of(target);
        if let Some(need) = troubles.need() {
            needs.push((need, troubles));
        }
    }
    let Some((need, troubles)) = needs.into_iter().min_by_key(|(need, _)| *need) else {
        return Ok(());
    };
    // A lost member has a refusal of its own.
    if need == Need::Rejoin {
        return Ok(());
    }
    let etcd_cluster = troubles.etcd_cluster;
    let message = text![
        "{etcd_cluster} has the volumes of a quorum. ",
        Text::join(troubles.steps(need), ". ")
    ];
    Err(Refusal::new(RefusalKind::NothingLost, message).into())
}

fn troubles_of<'a>(target: &'a Target<'_>) -> Troubles<'a> {
    let Target { points, loss } = target;
    let observed = points.observed;
    let signs = Signs {
        cluster: &observed.cluster,
        volumes: &observed.volumes,
        status_checks: &observed.status_checks,
        groups: &observed.groups,
    };
    let members = observed.members(points.name());
    let mut all: Vec<Trouble> = Vec::new();
    for live in observed.live(points.name()) {
        let member = members.iter().find(|member| member.as_str() == live.member);
        if let Some(member) = member
            && loss.with_data.contains(&live.volume.id)
        {
            let symptom = symptom(&points.all, member, &live.volume.id);
            all.extend(signs.trouble(member, live.volume, symptom));
        }
    }
    // EC2 lists volumes in any order.
    all.sort_by(|a, b| a.member.cmp(&b.member));
    Troubles {
        etcd_cluster: &points.etcd_cluster,
        members,
        lost: loss.lost.as_ref(),
        all,
        volumes: &observed.volumes,
    }
}
