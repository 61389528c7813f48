//! An in-memory AWS stub that is never the bottleneck. It accepts any number of concurrent calls
//! and responds to each after a fixed latency. The benchmarks use it to measure a function's own
//! time and its sequential round trips. A few `backup` scenarios use it to simulate EC2's limit on
//! pending snapshots.
//!
//! The stub supports a few Query API calls, the two read calls of the EBS direct APIs, and S3
//! uploads. It ignores all filters except snapshot IDs, because a function may see the whole fleet.

#![allow(
    clippy::expect_used,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    clippy::return_self_not_must_use,
    reason = "only benchmarks and tests use it, and they fail by panicking"
)]

mod ebs;
mod fleet;
mod limits;
mod query;
mod s3;
#[cfg(test)]
mod tests;
mod xml;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::{Method, Uri};
use axum::response::{IntoResponse, Response};
use axum::serve::ListenerExt;
pub use fleet::{StubFleet, StubSnapshot, StubVolume};
use limits::Ec2Limits;
pub use limits::{BUCKET_CAPACITY, REFILL_RATE, pending_time};
use query::QueryParams;
use scenarios::clock;
use scenarios::disk::LargeDisk;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// A call received by the stub.
#[derive(Clone, Debug)]
pub struct StubCall {
    /// The API action, e.g. `CreateSnapshot`.
    pub action: String,
    /// The time at which the request was received.
    pub received_at: Instant,
    /// The etcd cluster of the volume being snapshotted, e.g. `k8s.example.com/main`.
    pub etcd_cluster: Option<String>,
    /// Whether the call was rejected because of a limit.
    pub throttled: bool,
}

struct StubState {
    latency: Duration,
    fleet: Mutex<StubFleet>,
    disks: ebs::StubDisks,
    objects: Mutex<s3::StubBucket>,
    calls: Mutex<Vec<StubCall>>,
    limits: Option<Mutex<Ec2Limits>>,
}

/// A running AWS stub server, which stops when dropped.
pub struct AwsStub {
    url: String,
    state: Arc<StubState>,
    server: JoinHandle<()>,
}

impl AwsStub {
    /// Serves `fleet`, sending each response `latency` after its request arrived.
    pub async fn serve(fleet: StubFleet, latency: Duration) -> Self {
        Self::start(fleet, ebs::StubDisks::default(), latency, None).await
    }

    /// Serves `fleet` with EC2's rate limits, of which other callers consume the fraction
    /// `competing_share`.
    pub async fn serve_rate_limited(
        fleet: StubFleet,
        latency: Duration,
        competing_share: f64,
    ) -> Self {
        Self::start(
            fleet,
            ebs::StubDisks::default(),
            latency,
            Some(Ec2Limits::new(competing_share)),
        )
        .await
    }

    /// Serves `fleet` with EC2's rate limits and pending snapshot limit. New snapshots are rejected
    /// while `max_pending` are pending. A snapshot stays pending for `mean_pending_time` on
    /// average.
    pub async fn serve_with_pending_limit(
        fleet: StubFleet,
        latency: Duration,
        max_pending: usize,
        mean_pending_time: Duration,
    ) -> Self {
        let limits = Ec2Limits::new(0.0).with_pending_limit(max_pending, mean_pending_time);
        Self::start(fleet, ebs::StubDisks::default(), latency, Some(limits)).await
    }

    /// Serves `fleet` with `disk` as the contents of every snapshot.
    pub async fn serve_disk(fleet: StubFleet, disk: &LargeDisk, latency: Duration) -> Self {
        let disks = ebs::StubDisks {
            current: ebs::StubDisk::from_disk(disk),
            ..ebs::StubDisks::default()
        };
        Self::start(fleet, disks, latency, None).await
    }

    /// Serves `fleet` with `earlier` as the contents of its oldest snapshots, and `later` for all
    /// others.
    pub async fn serve_two_disks(
        fleet: StubFleet,
        earlier: &LargeDisk,
        later: &LargeDisk,
        latency: Duration,
    ) -> Self {
        let snapshots = || fleet.snapshots.iter();
        let oldest = snapshots().map(|snapshot| snapshot.start_time).min();
        let disks = ebs::StubDisks {
            current: ebs::StubDisk::from_disk(later),
            earlier: ebs::StubDisk::from_disk(earlier),
            earlier_snapshots: snapshots()
                .filter(|snapshot| Some(snapshot.start_time) == oldest)
                .map(|snapshot| snapshot.id.clone())
                .collect(),
        };
        Self::start(fleet, disks, latency, None).await
    }

    async fn start(
        fleet: StubFleet,
        disks: ebs::StubDisks,
        latency: Duration,
        limits: Option<Ec2Limits>,
    ) -> Self {
        let state = Arc::new(StubState {
            latency,
            fleet: Mutex::new(fleet),
            disks,
            objects: Mutex::default(),
            calls: Mutex::default(),
            limits: limits.map(Mutex::new),
        });
        let router = Router::new()
            .fallback(handle_request)
            .layer(DefaultBodyLimit::disable())
            .with_state(Arc::clone(&state));
        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port should be free");
        let url = format!(
            "http://{}",
            listener.local_addr().expect("the socket should be bound")
        );
        // Disable Nagle's algorithm, which could delay the end of a large response by 40 ms while
        // it waits for an ACK.
        let listener = listener.tap_io(|connection| {
            connection
                .set_nodelay(true)
                .expect("TCP_NODELAY should be set");
        });
        let server = tokio::spawn(async move {
            axum::serve(listener, router)
                .await
                .expect("the server should keep running");
        });
        Self { url, state, server }
    }

    /// Returns the stub's endpoint URL.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns all calls so far, in order of arrival.
    pub fn calls(&self) -> Vec<StubCall> {
        let mut calls = self
            .state
            .calls
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        calls.sort_by_key(|call| call.received_at);
        calls
    }
}

impl Drop for AwsStub {
    fn drop(&mut self) {
        self.server.abort();
    }
}

async fn handle_request(
    State(state): State<Arc<StubState>>,
    method: Method,
    uri: Uri,
    body: Bytes,
) -> Response {
    let at = clock::instant();
    let path: Vec<&str> = uri.path().split('/').skip(1).collect();
    let (call, response) = match path[..] {
        [""] => state.handle(at, &QueryParams::parse(&String::from_utf8_lossy(&body))),
        ["snapshots", id, "blocks"] => {
            let token = QueryParams::parse(uri.query().unwrap_or_default()).number("pageToken");
            (
                StubCall::new("ListSnapshotBlocks", at),
                state.disks.for_snapshot(id).list(token.unwrap_or_default()),
            )
        }
        ["snapshots", id, "blocks", index] => (
            StubCall::new("GetSnapshotBlock", at),
            state.disks.for_snapshot(id).get(index),
        ),
        _ => {
            let mut objects = state.objects.lock().unwrap_or_else(PoisonError::into_inner);
            let (action, response) = objects.handle(&method, &uri, &body);
            (StubCall::new(action, at), response)
        }
    };
    state
        .calls
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .push(call);
    clock::sleep_until(at + state.latency).await;
    // `backup` reads EC2's time from this header, so use the test clock instead of the system
    // clock.
    let date = clock::now().strftime("%a, %d %b %Y %T GMT").to_string();
    ([("Date", date)], response).into_response()
}

impl StubCall {
    fn new(action: &str, received_at: Instant) -> Self {
        Self {
            action: action.to_owned(),
            received_at,
            etcd_cluster: None,
            throttled: false,
        }
    }
}

impl StubState {
    /// Applies `check` to the limits, or returns `default` if there are none.
    fn with_limits<T>(&self, default: T, check: impl FnOnce(&mut Ec2Limits) -> T) -> T {
        self.limits.as_ref().map_or(default, |limits| {
            check(&mut limits.lock().unwrap_or_else(PoisonError::into_inner))
        })
    }

    fn handle(&self, at: Instant, query: &QueryParams) -> (StubCall, Response) {
        let mut fleet = self.fleet.lock().unwrap_or_else(PoisonError::into_inner);
        let action = query.get("Action").unwrap_or_default();
        let volume = query
            .get("VolumeId")
            .and_then(|id| fleet.volume(id))
            .cloned();
        let etcd_cluster = volume.as_ref().map(|volume| volume.etcd_cluster.clone());
        let success = "<return>true</return>".to_owned();
        let response = match (action, volume) {
            _ if !self.with_limits(true, |limits| limits.try_acquire(action, at)) => {
                Err("RequestLimitExceeded")
            }
            ("DescribeVolumes", _) => {
                let (page, token) = query.page(&fleet.volumes);
                Ok(xml::page("volumeSet", page.iter().map(xml::volume), token))
            }
            ("DescribeSnapshots", _) => {
                let filtered: Option<Vec<StubSnapshot>> = query.filter("snapshot-id").map(|ids| {
                    ids.into_iter()
                        .filter_map(|id| Some(fleet.snapshots[fleet.snapshot_index(id)?].clone()))
                        .collect()
                });
                let (page, token) = query.page(filtered.as_ref().unwrap_or(&fleet.snapshots));
                Ok(xml::page(
                    "snapshotSet",
                    page.iter().map(|snapshot| xml::snapshot(snapshot, at)),
                    token,
                ))
            }
            ("DescribeLockedSnapshots", _) => {
                Ok(xml::page("snapshotSet", std::iter::empty(), None))
            }
            ("DescribeVolumeStatus", _) => {
                Ok(xml::page("volumeStatusSet", std::iter::empty(), None))
            }
            ("DescribeInstanceStatus", _) => {
                Ok(xml::page("instanceStatusSet", std::iter::empty(), None))
            }
            ("DescribeAutoScalingGroups", _) => Ok("<DescribeAutoScalingGroupsResult/>".to_owned()),
            ("CreateSnapshot", Some(volume)) => {
                match self.with_limits(Some(at), |limits| limits.start_snapshot(at)) {
                    Some(completes_at) => {
                        let description = query.get("Description").unwrap_or_default();
                        let snapshot =
                            fleet.add_snapshot(&volume, description.to_owned(), query.tags());
                        snapshot.completes_at = Some(completes_at);
                        Ok(xml::snapshot(snapshot, at))
                    }
                    None => Err("PendingSnapshotLimitExceeded"),
                }
            }
            ("CreateSnapshot", None) => Err("InvalidVolume.NotFound"),
            ("DeleteSnapshot", _)
                if fleet.delete_snapshot(query.get("SnapshotId").unwrap_or_default()) =>
            {
                Ok(success)
            }
            ("DeleteSnapshot", _) => Err("InvalidSnapshot.NotFound"),
            ("CreateTags", _) => Ok(success),
            _ => Err("InvalidAction"),
        };
        let throttled = response
            .as_ref()
            .is_err_and(|code| code.ends_with("LimitExceeded"));
        let call = StubCall {
            etcd_cluster,
            throttled,
            ..StubCall::new(action, at)
        };
        (call, xml::response(action, response).into_response())
    }
}
