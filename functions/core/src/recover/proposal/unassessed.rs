//! Asks before a recovery gives up a survivor that it could not snapshot or read. Only evidence or
//! the operator may do that, and a failed call is neither.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Shell, Text, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::recover::{EVENTS, Recover};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;

use super::proposer::Proposer;
use super::target::RecoveryTarget;
use crate::model::ec2::ids::{EtcdCluster, Member, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::members::{QuorumState, abandon_members_advice};
use crate::model::recovery::record::RestoredEtcdCluster;
use crate::model::snapshot::SnapshotState;
use crate::recover::points::MAIN;
use crate::recover::rollback::rollback_command;
use crate::recover::survivors::inspection;

/// A member that may have survived, but whose data this run has not seen.
#[derive(Debug, Clone)]
pub(super) struct UnassessedSurvivor {
    pub member: Member,
    pub cause: MissingEvidence,
}

/// Why a survivor's data is unknown.
#[derive(Debug, Clone)]
pub(super) enum MissingEvidence {
    /// A read revealed the volume only after the temporary snapshots were taken.
    SnapshotNotRequested(VolumeId),
    SnapshotPending(VolumeId),
    /// EC2 rejected the snapshot, or EBS could not complete it.
    SnapshotFailed {
        volume: VolumeId,
        error: Text,
    },
    Unreadable {
        volume: VolumeId,
        error: Text,
    },
    /// A rebuild would leave all of them tagged.
    SeveralVolumes {
        volumes: Vec<VolumeId>,
        /// The commands that untag the others, if the evidence shows which one to keep.
        untag: Vec<Shell>,
    },
}

impl MissingEvidence {
    /// Returns why the volume has no temporary snapshot that can be read, if it has none.
    pub(super) fn find(proposer: &Proposer<'_>, volume: &VolumeId) -> Option<Self> {
        let observed = proposer.observed;
        let volume = volume.clone();
        let Some(snapshot) = inspection::best_snapshot(observed, &volume, proposer.now) else {
            if !observed.not_snapshotted.contains(&volume) {
                return Some(Self::SnapshotNotRequested(volume));
            }
            let error = observed.snapshot_errors.get(&volume).cloned();
            let error = error.unwrap_or_else(|| "CreateSnapshot failed".into());
            return Some(Self::SnapshotFailed { volume, error });
        };
        match snapshot.state {
            SnapshotState::Completed => {
                let error = observed.unreadable_survivors.get(&snapshot.id)?.clone();
                Some(Self::Unreadable { volume, error })
            }
            SnapshotState::Pending => Some(Self::SnapshotPending(volume)),
            SnapshotState::Error | SnapshotState::Other => {
                let id = &snapshot.id;
                let reason = snapshot.state_message.as_deref();
                let reason = reason.unwrap_or("EC2 gives no reason");
                let error = text!["{id} has failed ({reason}). Check the volume's KMS key"];
                Some(Self::SnapshotFailed { volume, error })
            }
        }
    }

    fn volume(&self) -> Option<&VolumeId> {
        match self {
            Self::SnapshotNotRequested(volume)
            | Self::SnapshotPending(volume)
            | Self::SnapshotFailed { volume, .. }
            | Self::Unreadable { volume, .. } => Some(volume),
            Self::SeveralVolumes { .. } => None,
        }
    }
}

impl UnassessedSurvivor {
    /// Names the cause, and how to remove it if waiting does not.
    pub(super) fn describe(&self) -> Text {
        let member = &self.member;
        match &self.cause {
            MissingEvidence::SnapshotNotRequested(volume)
            | MissingEvidence::SnapshotPending(volume) => {
                text!["{volume} of member {member} has no completed temporary snapshot yet"]
            }
            MissingEvidence::SnapshotFailed { volume, error } => text![
                "{volume} of member {member} could not be snapshotted: ",
                error
            ],
            MissingEvidence::Unreadable { volume, error } => {
                text!["{volume} of member {member} could not be checked: ", error]
            }
            MissingEvidence::SeveralVolumes { volumes, untag } => {
                let volumes = join(volumes);
                let mut message = text![
                    "member {member} has the volumes {volumes}. Keep the one on which etcd ran \
                     last, and remove kops' tags from the others"
                ];
                if !untag.is_empty() {
                    message.push(text![": ", Text::join(untag.clone(), ", ")]);
                }
                message
            }
        }
    }
}

/// An etcd cluster whose plan leaves out survivors that were not assessed.
pub(super) struct AtStake<'a> {
    pub target: &'a RecoveryTarget<'a>,
    pub survivors: Vec<UnassessedSurvivor>,
}

/// Refuses a new plan that would give up such a survivor.
pub(super) fn ensure_survivors_assessed(
    proposer: &Proposer<'_>,
    mut at_stake: Vec<AtStake<'_>>,
    planned: &BTreeMap<EtcdCluster, RestoredEtcdCluster>,
) -> Result<(), Refusal> {
    // The operator has confirmed a plan with an ID, and its digest covers the survivors.
    if proposer.request.id.is_some() {
        return Ok(());
    }
    at_stake.retain(|it| !it.survivors.is_empty());
    if at_stake.iter().all(|it| yields_to_main(it, planned)) {
        return Ok(());
    }
    at_stake.sort_by_key(|it| !it.target.points.etcd_cluster.is_main());

    let names = etcd_clusters(at_stake.iter().map(|it| it.target.points.name()));
    let mut question = text!["Decide whether to keep the newer data that {names} may have"];
    // One cause, such as a quota, usually affects all survivors.
    if let Some(first) = at_stake.iter().flat_map(|it| &it.survivors).next() {
        question.push(text![": ", first.describe()]);
    }
    let mut answers = text![
        "To keep it, remove the cause or wait, and then ",
        proposer.request.to_command(&proposer.observed.cluster)
    ];
    for etcd_cluster in &at_stake {
        if planned[etcd_cluster.target.points.name()].rebuild.is_some() {
            answers = answers.and(rebuild_without(proposer, etcd_cluster));
        }
    }
    let answers = answers
        .and(roll_back(proposer, &at_stake, planned))
        .and(restore_manually(proposer, &at_stake));
    let message = Text::question(question, answers);
    Err(Refusal::new(RefusalKind::SnapshotNotCompleted, message))
}

/// Returns whether the survivors are given up without a question. No event can roll back `events`
/// and rebuild `main` at once, and Events are not worth keeping the API down for.
fn yields_to_main(
    at_stake: &AtStake<'_>,
    planned: &BTreeMap<EtcdCluster, RestoredEtcdCluster>,
) -> bool {
    let is_main_rebuilt = planned
        .iter()
        .any(|(name, restored)| name.as_str() == MAIN && restored.rebuild.is_some());
    let was_attempted =
        |it: &UnassessedSurvivor| !matches!(it.cause, MissingEvidence::SnapshotNotRequested(_));
    at_stake.target.points.name().as_str() == EVENTS
        && is_main_rebuilt
        && at_stake.survivors.iter().all(was_attempted)
}

/// Offers to rebuild from the other survivors, if the next plan would accept the untagged volumes.
fn rebuild_without(proposer: &Proposer<'_>, at_stake: &AtStake<'_>) -> Option<Text> {
    let RecoveryTarget { points, members } = at_stake.target;
    let mut abandoned: Vec<(&Member, &Volume)> = Vec::new();
    for UnassessedSurvivor { member, cause } in &at_stake.survivors {
        let volume = proposer.observed.volume(cause.volume()?)?;
        let has_data = members.volumes_with_data.contains(&volume.id);
        if has_data && !members.is_untagged_on_purpose(member, volume, &points.all) {
            return None;
        }
        abandoned.push((member, volume));
    }
    let cluster = &proposer.observed.cluster;
    Some(abandon_members_advice(cluster, &abandoned))
}

/// Offers the rollback. A time applies to all etcd clusters of a recovery, so those that can be
/// rebuilt are left to a second one.
fn roll_back(
    proposer: &Proposer<'_>,
    at_stake: &[AtStake<'_>],
    planned: &BTreeMap<EtcdCluster, RestoredEtcdCluster>,
) -> Option<Text> {
    let is_at_stake = |name| at_stake.iter().any(|it| it.target.points.name() == name);
    let (rolled_back, rebuilt): (Vec<&EtcdCluster>, Vec<&EtcdCluster>) = planned
        .keys()
        .partition(|name| is_at_stake(*name) || planned[*name].rebuild.is_none());
    let selection = rollback_command(proposer.observed, rolled_back)?;
    let again = proposer.request.to_command(&proposer.observed.cluster);
    let rollback = Recover {
        etcd_cluster: selection.etcd_cluster,
        at: selection.at,
        // Damaged members still have their volumes.
        replace: at_stake
            .iter()
            .any(|it| it.target.members.quorum() == QuorumState::Damaged),
        ..again
    };
    let mut advice = text![
        "To roll back to the last recovery point instead, losing all later writes, ",
        rollback
    ];
    if !rebuilt.is_empty() {
        let rebuilt = etcd_clusters(rebuilt);
        advice.push(text![". A second recovery then rebuilds {rebuilt}"]);
    }
    Some(advice)
}

/// A recovery checks etcd's health with snapshots, so it stops halfway while EC2 takes none.
fn restore_manually(proposer: &Proposer<'_>, at_stake: &[AtStake<'_>]) -> Option<Text> {
    let mut survivors = at_stake.iter().flat_map(|it| &it.survivors);
    if !survivors.any(|it| matches!(it.cause, MissingEvidence::SnapshotFailed { .. })) {
        return None;
    }
    let plan = Event {
        mode: Some(Mode::Plan),
        cluster: Some(proposer.observed.cluster.to_string()),
        ..Event::default()
    };
    Some(text![
        "A recovery cannot finish while no volume can be snapshotted. To restore manually in that \
         case, ",
        Remedy::send(plan)
    ])
}
