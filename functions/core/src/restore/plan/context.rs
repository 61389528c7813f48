//! The shared inputs for planning a restore's members.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::restore::ResolvedRequest;
use etcd_backup_contract::status::Need;
use jiff::Timestamp;

use crate::model::ec2::volume::Volume;
use crate::model::members::diagnosis::{EtcdClusterDiagnosis, Lifecycle, Treatment};
use crate::model::members::lost::MemberLoss;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::Snapshot;
use crate::model::volume_plan::source::RestoreSources;
use crate::restore::evidence::ClusterEvidence;
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::RestoreRequest;

/// A restore request with its sources and the EC2 listing.
pub(super) struct RestoreContext<'a> {
    pub request: &'a RestoreRequest,
    pub sources: &'a RestoreSources<'a>,
    pub volumes: &'a [Volume],
    pub snapshots: &'a [Snapshot],
    pub observed: &'a RestoreObservation,
    /// The operator's request, from which suggested events are derived.
    pub resolved: ResolvedRequest,
    /// The etcd cluster's recovery points, newest first.
    pub points: &'a [RecoveryPoint],
    /// `None` where health does not matter: for an inspection, or once any restore of this etcd
    /// cluster has started.
    pub diagnosis: Option<EtcdClusterDiagnosis<'a>>,
    /// The cluster's other etcd clusters.
    pub others: Vec<EtcdClusterDiagnosis<'a>>,
    pub now: Timestamp,
}

impl<'a> RestoreContext<'a> {
    pub(super) fn new(
        observed: &'a RestoreObservation,
        evidence: &'a ClusterEvidence<'a>,
        request: &'a RestoreRequest,
        resolved: ResolvedRequest,
        sources: &'a RestoreSources<'a>,
        now: Timestamp,
    ) -> Self {
        let (diagnosis, others) = evidence.diagnose();
        let has_started = request.apply.is_some() || evidence.own.lifecycle == Lifecycle::Restoring;
        Self {
            request,
            sources,
            volumes: &observed.volumes,
            snapshots: &observed.snapshots,
            observed,
            resolved,
            points: &evidence.own.points,
            diagnosis: (request.cut_over && !has_started).then_some(diagnosis),
            others,
            now,
        }
    }

    /// Returns the steps that would repair the etcd cluster without a restore, if any.
    pub(super) fn repair_steps(&self) -> Vec<Text> {
        let Some(diagnosis) = &self.diagnosis else {
            return Vec::new();
        };
        let is_stopped_for_rollback =
            self.request.replace && diagnosis.need == Some(Need::Attach) && self.lost().is_none();
        if diagnosis.treatment != Some(Treatment::Repair) || is_stopped_for_rollback {
            return Vec::new();
        }
        diagnosis.standalone_steps()
    }

    pub(super) fn is_lost(&self) -> bool {
        self.diagnosis
            .as_ref()
            .is_some_and(EtcdClusterDiagnosis::is_lost)
    }

    pub(super) fn lost(&self) -> Option<MemberLoss> {
        self.diagnosis.as_ref()?.health.member_loss()
    }
}
