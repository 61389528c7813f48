//! Looks for proof that etcd has no quorum right now. Stored verdicts are too old for that.

use std::collections::BTreeSet;

use super::evidence::WriteStall;
use super::fault::HealthSignals;
use super::member_list::MemberList;
use super::sample::{Sample, most_current};
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::raft::quorum;
use crate::model::raft::verdict::Verdict;

/// An outage that the volumes or their temporary snapshots prove.
#[derive(Debug, Clone)]
pub(crate) struct ConfirmedOutage {
    /// The members that are not working.
    pub members: BTreeSet<Member>,
    /// Set if the only proof is that `main` has stopped writing.
    pub(super) stall: Option<WriteStall>,
}

impl ConfirmedOutage {
    /// Returns `None` for callers that take no temporary snapshots.
    pub(super) fn detect(
        etcd_cluster: &EtcdClusterId,
        member_list: &MemberList<'_>,
        signals: HealthSignals<'_>,
        points: &[RecoveryPoint],
    ) -> Option<Self> {
        let fresh = signals.fresh?;
        let volumes = attached_volumes(member_list, signals.volumes, points);
        let samples: Vec<Sample<'_>> = volumes
            .iter()
            .filter_map(|(_, volume)| fresh.sample(&volume.id))
            .collect();
        let voters = most_current(&samples).and_then(|findings| findings.voters.as_ref());
        let needed = quorum(voters.map_or(member_list.members.len(), Vec::len));
        // A member whose snapshots failed may be running.
        let outage_without = |is_down: fn(Sample<'_>) -> bool, stall| {
            let may_run: BTreeSet<Member> = volumes
                .iter()
                .filter(|(_, volume)| !fresh.sample(&volume.id).is_some_and(is_down))
                .map(|(member, _)| (*member).clone())
                .collect();
            (may_run.len() < needed).then(|| Self {
                members: &member_list.members - &may_run,
                stall,
            })
        };

        if let Some(outage) = outage_without(|_| false, None) {
            return Some(outage);
        }
        if !samples.iter().all(|sample| sample.stands_still()) {
            return None;
        }
        if let Some(outage) =
            outage_without(|sample| sample.later.verdict == Verdict::Corrupt, None)
        {
            return Some(outage);
        }
        // Kubernetes writes to `main` all the time, but the other etcd clusters can be idle.
        if !etcd_cluster.is_main() {
            return None;
        }
        let Sample { from, to, .. } = *samples.first()?;
        let stall = WriteStall {
            from: Slot::at(from),
            to: Slot::at(to),
        };
        outage_without(
            |sample| sample.later.verdict != Verdict::Unsupported,
            Some(stall),
        )
    }
}

/// Returns the volumes on which members could be running, including any that only lost their tags.
fn attached_volumes<'a>(
    member_list: &'a MemberList<'a>,
    all: &'a [Volume],
    points: &[RecoveryPoint],
) -> Vec<(&'a Member, &'a Volume)> {
    let mut volumes: Vec<(&Member, &Volume)> = member_list
        .volumes
        .iter()
        .map(|(member, volume)| (member, *volume))
        .collect();
    for member in &member_list.members {
        let mut backups = points.iter().flat_map(|point| &point.snapshots);
        if let Some(last) = backups.find(|backup| backup.member_ref.member == *member)
            && volumes
                .iter()
                .all(|(_, tagged)| tagged.id != last.volume.id)
            && let Some(untagged) = all
                .iter()
                .find(|volume| volume.id == last.volume.id && !volume.is_retired())
        {
            volumes.push((member, untagged));
        }
    }
    volumes.retain(|(_, volume)| volume.is_attached() && volume.state.can_be_snapshotted());
    volumes
}
