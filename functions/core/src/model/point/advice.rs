//! Advice for recovery points that cannot be restored as they are.

use etcd_backup_contract::advice::{Remedy, Request, Text, field_error};
use etcd_backup_contract::backup;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::field;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{links, text, verify};

use crate::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId, Member, Region};
use crate::model::ec2::slot::Slot;
use crate::model::raft::ConsistentSubset;
use crate::model::raft::startup::{MemberContradiction, VoterShortfall};

/// Returns the options for a point whose members are inconsistent, to append to a message.
pub(crate) fn contradiction_remedies(
    etcd_cluster: &EtcdClusterId,
    slot: Slot,
    contradiction: &MemberContradiction,
) -> Text {
    let ConsistentSubset { best, quorum } = &contradiction.consistent;
    let plan = |members: &[Member]| Event {
        recovery_point: Some(slot.to_string()),
        members: Some(members.iter().map(ToString::to_string).collect()),
        ..etcd_cluster.event(Mode::Plan)
    };
    let mut options = vec![Text::from("Choose another point")];
    if !quorum.is_empty() {
        let mut event = plan(quorum);
        event.others = Some("empty".to_owned());
        options.push(text![
            "Or, to restore the members that agree and replace the others afterwards, ",
            Remedy::send(event),
        ]);
    }
    if let Some(best) = best {
        let event = Event {
            cut_over: Some(false),
            ..plan(std::slice::from_ref(best))
        };
        options.push(text![
            "Or rebuild etcd from {best}'s snapshot alone (",
            links::REBUILD_FROM_ONE_MEMBER,
            "). To create its volume, ",
            Remedy::send(event),
        ]);
    }
    Text::join(options, ". ")
}

/// Returns the warning for snapshots from which etcd could not elect a leader.
pub(crate) fn voters_missing_warning(
    etcd_cluster: &EtcdClusterId,
    no_majority: VoterShortfall,
) -> Warning {
    let message = text![
        "in these snapshots of {etcd_cluster}, {no_majority}. Restore an earlier recovery point, \
         unless you can start the missing members (",
        links::MISSING_VOTERS,
        ")"
    ];
    etcd_cluster.warning(WarningType::VotersMissing, message)
}

/// Returns advice on restoring a point that `verify` cannot read. `replace` is whether the event
/// may retire live volumes.
pub(crate) fn unsupported_point_advice(
    etcd_cluster: &EtcdClusterId,
    slot: Slot,
    replace: bool,
) -> Text {
    let event = Event {
        replace: replace.then_some(true),
        ..unverified_plan_event(etcd_cluster, slot)
    };
    let time = slot.readable();
    text![
        "This tool cannot read the etcd data in {time}, so it cannot determine a safe start \
         order. To restore that point with all members at once, ",
        Remedy::send(event)
    ]
}

/// Returns the last resort for a point whose blocks `verify` cannot fetch.
pub(crate) fn unreadable_point_advice(
    etcd_cluster: &EtcdClusterId,
    slot: Slot,
    source_region: Option<&Region>,
) -> Text {
    let event = Event {
        source_region: source_region.map(ToString::to_string),
        ..unverified_plan_event(etcd_cluster, slot)
    };
    text![
        "If the error persists and you must restore now, prefer a verified point. As a last \
         resort, you can restore without verification: etcd may not start, and if it has several \
         members, they can hang or end up with different data. To plan that, ",
        Remedy::send(event)
    ]
}

fn unverified_plan_event(etcd_cluster: &EtcdClusterId, slot: Slot) -> Event {
    Event {
        recovery_point: Some(slot.to_string()),
        allow_unordered: Some(true),
        ..etcd_cluster.event(Mode::Plan)
    }
}

/// Refuses a `source_region` from which there are no scheduled copies.
pub(crate) fn no_copies_refusal(region: &Region) -> Refusal {
    let reason = format!("this region has no matching copies from {region}");
    let message = field_error(field!(restore.source_region), reason);
    Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
}

/// Offers this plan as the alternative to a recovery.
pub(crate) fn manual_restore_advice(plan: Request) -> Text {
    text!["To restore it manually instead, ", Remedy::send(plan)]
}

/// Builds the `verify` event for this recovery point.
pub(crate) fn verify_event(etcd_cluster: &EtcdClusterId, slot: Slot) -> verify::Event {
    verify::Event {
        cluster: Some(etcd_cluster.cluster.to_string()),
        etcd_cluster: Some(etcd_cluster.name.to_string()),
        recovery_point: Some(slot.to_string()),
        ..verify::Event::default()
    }
}

/// Builds the event that verifies a point only to compare it with others, so that no restore of it is
/// suggested.
pub(crate) fn verify_to_compare(etcd_cluster: &EtcdClusterId, slot: Slot) -> verify::Event {
    verify::Event {
        plan: Some(Box::new(etcd_cluster.event(Mode::Plan))),
        ..verify_event(etcd_cluster, slot)
    }
}

/// Builds the request that verifies the etcd cluster's latest recovery point.
pub(crate) fn verify_newest(etcd_cluster: &EtcdClusterId) -> Remedy {
    Remedy::send(verify::Event {
        cluster: Some(etcd_cluster.cluster.to_string()),
        etcd_cluster: Some(etcd_cluster.name.to_string()),
        ..verify::Event::default()
    })
}

/// Builds the request confirming that a cluster, or one of its etcd clusters, was deleted
/// intentionally.
pub(crate) fn accept_deletion(cluster: &Cluster, etcd_cluster: Option<&EtcdCluster>) -> Remedy {
    Remedy::send(backup::Event {
        cluster: Some(cluster.to_string()),
        etcd_cluster: etcd_cluster.map(ToString::to_string),
        accept_deletion: Some(true),
        ..backup::Event::default()
    })
}

/// Builds the request confirming that etcd's data was replaced intentionally.
pub(crate) fn accept_data(etcd_cluster: &EtcdClusterId) -> Remedy {
    Remedy::send(backup::Event {
        cluster: Some(etcd_cluster.cluster.to_string()),
        etcd_cluster: Some(etcd_cluster.name.to_string()),
        accept_data: Some(true),
        ..backup::Event::default()
    })
}

/// Returns advice to take and verify a new backup, worded to continue a sentence.
pub(crate) fn back_up_and_verify(etcd_cluster: &EtcdClusterId) -> Text {
    let backup_event = backup::Event {
        cluster: Some(etcd_cluster.cluster.to_string()),
        ..backup::Event::default()
    };
    text![
        Remedy::send(backup_event),
        ". To verify that point when it is complete, ",
        verify_newest(etcd_cluster)
    ]
}

/// Builds the request confirming that members were removed intentionally.
pub(crate) fn accept_members(cluster: &Cluster) -> Remedy {
    Remedy::send(backup::Event {
        cluster: Some(cluster.to_string()),
        accept_members: Some(true),
        ..backup::Event::default()
    })
}
