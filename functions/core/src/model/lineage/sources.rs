//! The input from which a lineage is traced, other than the recovery points.

use super::regions::CopiedPoints;
use crate::model::ec2::ids::Member;
use crate::model::ec2::volume::Volume;
use crate::model::recovery::record::RecoveryRecord;

/// What a caller knows besides the recovery points. `volumes` and `records` may cover other etcd
/// clusters.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct LineageSources<'a> {
    pub volumes: &'a [Volume],
    /// The members' current volumes.
    pub members: &'a [(Member, &'a Volume)],
    pub records: &'a [RecoveryRecord],
    /// The etcd cluster's scheduled copies.
    pub copies: &'a [CopiedPoints],
    /// How many of the oldest points belong to deleted clusters with the same name.
    pub deleted_points: usize,
}

impl<'a> LineageSources<'a> {
    pub(crate) fn new(
        volumes: &'a [Volume],
        records: &'a [RecoveryRecord],
        copies: &'a [CopiedPoints],
    ) -> Self {
        Self {
            volumes,
            records,
            copies,
            ..Self::default()
        }
    }
}
