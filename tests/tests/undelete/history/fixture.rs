//! A shared pair of snapshots with all incidents between them. It is created only once, because the
//! incidents must follow the intentional deletions by more than a minute.

use std::panic::AssertUnwindSafe;
use std::path::PathBuf;

use futures::FutureExt;
use futures::future::join_all;
use jiff::Timestamp;

use super::incidents::SimulatedIncident;
use super::point_in_time::{self, ConfigMapTimeline};
use super::*;

pub(super) struct IncidentHistoryFixture {
    /// The data directory before anything was changed.
    pub(super) earlier: PathBuf,
    /// The data directory after all incidents and a compaction.
    pub(super) later: PathBuf,
    /// A time shortly before the incidents.
    pub(super) before_incidents: Timestamp,
    pub(super) timeline: ConfigMapTimeline,
}

impl IncidentHistoryFixture {
    pub(super) async fn shared() -> &'static Self {
        static FIXTURE: OnceCell<Option<IncidentHistoryFixture>> = OnceCell::const_new();
        // Cache a failure too. Otherwise each test would retry the setup on top of its leftovers.
        let try_create = async || {
            let created = AssertUnwindSafe(Box::pin(Self::create())).catch_unwind();
            created.await.ok()
        };
        let fixture = FIXTURE.get_or_init(try_create).await.as_ref();
        fixture.expect("the shared fixture should exist; see the first failed test for the cause")
    }

    async fn create() -> Self {
        let cluster = control_plane().await;
        let mut incidents = Vec::new();
        for incident in SimulatedIncident::ALL {
            let ns = create_namespace(incident.namespace()).await;
            incident.prepare(&ns).await;
            incidents.push((incident, ns));
        }
        let timeline_ns = point_in_time::prepare().await;
        let earlier = cluster.copy_data_directory().await;

        for (incident, ns) in &incidents {
            incident.make_intentional_changes(ns).await;
        }
        let intentional_deletion_time = Timestamp::now();
        let timeline = ConfigMapTimeline::record(&timeline_ns).await;
        clock::wait_for_incident_gap(cluster, intentional_deletion_time).await;
        let before_incidents = clock::mark_time(cluster).await;

        join_all(incidents.iter().map(|(incident, ns)| incident.trigger(ns))).await;
        wait_for_compaction(cluster).await;
        Self {
            earlier,
            later: cluster.copy_data_directory().await,
            before_incidents,
            timeline,
        }
    }

    /// Returns the flags for both snapshots and the encryption keys.
    pub(super) fn both_db_flags(&self) -> String {
        format!(
            "{} --earlier-db {}",
            self.later_db_flags(),
            self.earlier.display()
        )
    }

    pub(super) fn later_db_flags(&self) -> String {
        format!("--db {} --encryption-config keys", self.later.display())
    }
}
