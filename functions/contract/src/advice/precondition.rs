//! The conditions that only the operator can check before running a command.

/// A condition for the commands that follow it in the same step. It starts a sentence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Precondition {
    /// The Kubernetes API responds and has the expected objects.
    ClusterWorks,
    /// The opposite of [`Self::ClusterWorks`].
    ClusterIsLost,
    /// The earlier steps did not bring the quorum back.
    StillNoQuorum,
    /// A member is still listed with its old ID, so etcd-manager has not replaced it automatically.
    OldIdIsListed,
    /// etcd's data was replaced intentionally.
    DataReplacedOnPurpose,
    /// The opposite of [`Self::DataReplacedOnPurpose`].
    DataReplacedByMistake,
    /// The cluster was deleted intentionally.
    DeletedOnPurpose,
    /// The operator wanted to restore an etcd cluster that got no volume. No tag records that.
    RestoreWasJoint,
    /// etcd has quorum, and the lost members have not rejoined since their last verified snapshot.
    /// Applies to all later steps except the last.
    MajorityIsHealthy,
    /// Only the reported members are down. Applies to all later steps except the last.
    OthersAreHealthy,
    /// Stopping the next node would make the `main` etcd cluster lose quorum. In that case, the
    /// operator must skip all later steps.
    MainWouldLoseQuorum,
    /// The node that an earlier step stopped is back. This is a step of its own.
    PreviousNodeIsBack,
}

impl Precondition {
    /// Returns the wording that all front ends use.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ClusterWorks => "If the cluster works and has its objects",
            Self::ClusterIsLost => "If the cluster is down or its objects are gone",
            Self::StillNoQuorum => {
                "Only if etcd stays down because those members cannot be started"
            }
            Self::OldIdIsListed => "Only if a member is unhealthy and still listed with its old ID",
            Self::DataReplacedOnPurpose => "If the data was replaced on purpose",
            Self::DataReplacedByMistake => "If the data was replaced by mistake",
            Self::DeletedOnPurpose => "If you deleted this etcd on purpose",
            Self::RestoreWasJoint => "Only if you meant to restore that data too",
            Self::MainWouldLoseQuorum => {
                "If the healthy members on the other nodes are not a majority, stop here"
            }
            Self::PreviousNodeIsBack => {
                "Before you stop another node, wait until the previous one or its replacement has \
                 started etcd"
            }
            Self::MajorityIsHealthy => {
                "Continue only if a majority is healthy, and no member to be replaced is. \
                 Otherwise skip to the last step"
            }
            Self::OthersAreHealthy => {
                "Continue only if the fault persists and all other members are healthy. Otherwise \
                 skip to the last step"
            }
        }
    }
}
