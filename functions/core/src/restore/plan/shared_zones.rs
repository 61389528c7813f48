//! Keeps a node's volumes in one zone. Members of the same name share a node if they have shared a
//! zone, so a joint plan must not move only one of them.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::text;

use super::restore_plan::RestorePlan;
use crate::model::volume_plan::member_plan::MemberRestorePlan;

/// Refuses each part that would leave a member in another zone than the rest of its node, and
/// suggests the corrected event.
pub(super) fn refuse_split_nodes(plans: &mut [&mut RestorePlan]) {
    let mut events: Vec<Event> = plans
        .iter()
        .map(|it| it.advice.plan_again.clone())
        .collect();
    let mut findings: Vec<(usize, Text)> = Vec::new();
    for (index, plan) in plans.iter().enumerate().filter(|(_, plan)| plan.cut_over) {
        // An existing volume cannot move.
        for member in plan.members.iter().filter(|it| it.created.is_none()) {
            let (leading_part, leader) = leading_namesake(plans, member).unwrap_or((index, member));
            if leader.new.zone == member.new.zone {
                continue;
            }
            let has_single_zone = events[leading_part].zone.is_some() && plan.members.len() == 1;
            move_member(&mut events[index], leader, has_single_zone);
            findings.push((index, describe_split(member, leader)));
        }
    }
    let Some(corrected) = Event::join(events) else {
        return;
    };
    for (index, finding) in findings {
        let advice = text![
            finding,
            ". To plan them in one zone, ",
            Remedy::send(corrected.clone())
        ];
        let plan = &mut *plans[index];
        plan.refusals
            .push(Refusal::new(RefusalKind::ZonesSplit, &advice));
        plan.advice.zone_correction.get_or_insert(advice);
    }
}

/// Returns the member whose zone the others on its node must follow, with the index of its part: one
/// that has its volume, or else the first that moves.
fn leading_namesake<'p>(
    plans: &'p [&mut RestorePlan],
    member: &MemberRestorePlan,
) -> Option<(usize, &'p MemberRestorePlan)> {
    let zone = member.previous_zone.as_ref()?;
    let is_on_node = |other: &&MemberRestorePlan| {
        other.member_ref.member == member.member_ref.member
            && other.previous_zone.as_ref() == Some(zone)
    };
    let parts = plans.iter().enumerate();
    let namesakes =
        parts.filter_map(|(index, plan)| Some((index, plan.members.iter().find(is_on_node)?)));
    namesakes.min_by_key(|(_, other)| (other.created.is_none(), other.new.zone == *zone))
}

/// Uses the same field as the leader's part if it can, so that the parts may differ only by name.
fn move_member(event: &mut Event, leader: &MemberRestorePlan, has_single_zone: bool) {
    let zone = leader.new.zone.to_string();
    if event.zone.is_some() || event.snapshot.is_some() || has_single_zone {
        (event.zone, event.zones) = (Some(zone), None);
    } else {
        let member = leader.member_ref.member.to_string();
        event.zones.get_or_insert_default().insert(member, zone);
    }
}

fn describe_split(member: &MemberRestorePlan, leader: &MemberRestorePlan) -> Text {
    let name = &member.member_ref.member;
    let [own, other] = [member, leader].map(|it| {
        let etcd_cluster = &it.member_ref.etcd_cluster.name;
        format!("in {} for etcd {etcd_cluster}", it.new.zone)
    });
    text!["Member {name} would be {own}, but {other}. No node can attach both volumes"]
}
