//! The shared inputs for planning a restore's members.

use jiff::Timestamp;

use crate::model::ec2::volume::Volume;
use crate::model::inventory::snapshot_listing::SnapshotListing;
use crate::model::volume_plan::source::RestoreSources;
use crate::restore::request::validated::RestoreRequest;
use crate::restore::situation::Situation;

/// A restore request with its sources and the EC2 listing.
pub(super) struct RestoreContext<'a> {
    pub request: &'a RestoreRequest,
    pub sources: &'a RestoreSources<'a>,
    pub volumes: &'a [Volume],
    pub snapshots: &'a SnapshotListing,
    pub situation: &'a Situation<'a>,
    pub now: Timestamp,
}
