//! The model's operations, and strategies that generate sequences of them.

use proptest::collection::vec;
use proptest::prelude::{Just, Strategy, any};
use proptest::{option, prop_oneof};
use scenarios::FaultInjection;

use super::retention::ModelRetentionRules;
use super::verdicts::{self, VerdictTagValue};
use crate::sequences::arb_fault_injection;

/// The initial account state and function settings of a test case.
#[derive(Clone, Debug)]
pub(super) struct BackupModelSetup {
    pub(super) rules: ModelRetentionRules,
    pub(super) max_prune: usize,
    pub(super) concurrency: u32,
    pub(super) page_size: Option<u32>,
    pub(super) event_bus: bool,
    pub(super) second_cluster: SecondCluster,
    /// Whether new snapshots complete immediately, instead of staying pending until an operation
    /// completes them.
    pub(super) instant_snapshots: bool,
    /// The initial recovery points, latest first. `verdicts` holds the verdicts of the latest ones,
    /// and `step_hours` the hours between points.
    pub(super) past: Vec<InitialPoint>,
    pub(super) verdicts: Vec<VerdictTagValue>,
    pub(super) step_hours: i64,
    /// The random faults to inject into all deliveries before the convergence check.
    pub(super) fault_injection: Option<FaultInjection>,
}

/// Whether a second cluster exists, and whether `CLUSTERS` includes it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum SecondCluster {
    None,
    InScope,
    OutOfScope,
}

/// The kind of a recovery point that exists when a test case starts.
#[derive(Clone, Copy, Debug)]
pub(super) enum InitialPoint {
    Complete,
    Skewed,
    /// Each member has a duplicate snapshot, and the duplicates have a larger skew.
    Duplicated,
    /// After this point, a blank volume replaced one member's volume.
    Replaced,
    Partial,
    Failed,
    Pinned,
}

/// A step of a test case. Numeric selectors index into a list, modulo its length.
#[derive(Clone, Debug)]
pub(super) enum BackupModelOp {
    /// Advances the time by `hours` and delivers that slot's event.
    Hour {
        hours: u8,
        faults: Vec<DeliveryFault>,
    },
    /// The last event is delivered again.
    Redeliver {
        same_request: bool,
        faults: Vec<DeliveryFault>,
    },
    /// Redelivers an older event, `minutes` after the latest slot.
    Retry {
        slot: u8,
        minutes: u8,
        faults: Vec<DeliveryFault>,
    },
    /// Advances the time by `hours`, possibly zero, and delivers that slot's event to two processes
    /// concurrently. Duplicate snapshots are then shifted by multiples of `spread_secs` seconds.
    Concurrent {
        hours: u8,
        spread_secs: u8,
        faults: Vec<DeliveryFault>,
    },
    /// An operator runs a manual backup. The invocation is delivered once or twice.
    Manual {
        keep: bool,
        prune: bool,
        one_cluster: bool,
        deliveries: u8,
    },
    /// Every nth pending snapshot is completed.
    Settle { every: u8 },
    /// A pending snapshot ends in error.
    Fail(u8),
    /// A pending snapshot never settles.
    Stall(u8),
    /// A volume is deleted.
    Lose(u8),
    /// All volumes of an etcd cluster are deleted.
    LoseAll(u8),
    /// A blank volume replaces a lost one, or any volume if none is lost.
    Replace(u8),
    /// An operator pins a recovery point by tagging one member's snapshot.
    Pin(u8),
    /// An operator unpins a point.
    Unpin(u8),
    /// Writes verdicts on a selected recovery point and the ones before it, on either all snapshots
    /// of a point or just one.
    WriteVerdicts {
        verdicts: Vec<VerdictTagValue>,
        index: u8,
        only_snapshot: Option<u8>,
    },
    /// A foreign snapshot appears.
    Foreign(LookalikeKind, u8),
}

/// A kind of foreign snapshot that resembles this tool's.
#[derive(Clone, Copy, Debug)]
pub(super) enum LookalikeKind {
    /// Another tool's snapshot, with kops tags but no backup tags.
    KopsTagsOnly,
    /// A snapshot with kops tags and the recovery point tag, but no volume tag.
    PointTagOnly,
    /// A copy of a managed snapshot, with the same tags but a different `VolumeId`.
    Copy,
    /// A snapshot that matches a managed one, but belongs to another account.
    OtherOwner,
}

/// A fault injected into one delivery. For `CreateSnapshot` faults, the first number selects the
/// volume.
#[derive(Clone, Copy, Debug)]
pub(super) enum DeliveryFault {
    /// `CreateSnapshot` is throttled the given number of times.
    Throttled(u8, u8),
    /// `CreateSnapshot` is rejected because the volume's last snapshot is too recent.
    TooSoon(u8),
    /// `CreateSnapshot` fails with a permanent error.
    Refused(u8),
    /// `CreateSnapshot` takes effect, but the response is dropped.
    ResponseLost(u8),
    /// `CreateSnapshot` takes effect, but returns HTTP 500.
    ServerError(u8),
    /// `CreateSnapshot` takes effect, but the response is dropped and the snapshot is listed only
    /// after a delay.
    DelayedVisibility(u8),
    /// The `CreateSnapshot` request is dropped before it takes effect. The run then uses a short
    /// timeout.
    RequestLost(u8),
    /// `DeleteSnapshot` fails because the snapshot is in use.
    InUse,
    /// `DeleteSnapshot` takes effect, but the response is dropped.
    DeleteResponseLost,
    /// The second page of a listing is lost.
    ListingPageLost,
    /// Lambda kills the process at the given call, counted from 1, and redelivers the event.
    Killed(u8),
}

pub(super) fn arb_case() -> impl Strategy<Value = (Vec<BackupModelOp>, BackupModelSetup)> {
    // Allow sequences as short as one operation, so that proptest can shrink a failing sequence to
    // the operations that matter.
    (vec(arb_operation(), 1..30), arb_setup())
}

fn arb_setup() -> impl Strategy<Value = BackupModelSetup> {
    let second_cluster = prop_oneof![2 => Just(SecondCluster::None), 2 => Just(SecondCluster::InScope), 1 => Just(SecondCluster::OutOfScope)];
    let usual = ModelRetentionRules {
        last: 2,
        hourly: 4,
        daily: 2,
        ..ModelRetentionRules::default()
    };
    let any_rules = (
        0..4_u32,
        0..5_u32,
        0..4_u32,
        0..2_u32,
        prop_oneof![2 => Just(0), 1 => 1..30_u32],
    )
        .prop_map(
            |(last, hourly, daily, weekly, within)| ModelRetentionRules {
                last,
                hourly,
                daily,
                weekly,
                within,
            },
        )
        .prop_filter("at least one rule must be above 0", |rules| {
            *rules != ModelRetentionRules::default()
        });
    let past = prop_oneof![
        4 => Just(InitialPoint::Complete), 3 => Just(InitialPoint::Skewed), 2 => Just(InitialPoint::Duplicated), 1 => Just(InitialPoint::Replaced),
        1 => Just(InitialPoint::Partial), 3 => Just(InitialPoint::Failed), 1 => Just(InitialPoint::Pinned)
    ];
    let all = (
        prop_oneof![1 => Just(usual), 2 => any_rules],
        prop_oneof![2 => Just(100_usize), 1 => Just(12)],
        prop_oneof![2 => Just(16_u32), 1 => Just(2)],
        any::<bool>(),
        prop_oneof![3 => Just(false), 1 => Just(true)],
        prop_oneof![2 => Just(None), 1 => (3..8_u32).prop_map(Some)],
        second_cluster,
        vec(past, 0..9),
        verdicts::arb_verdicts(0..9),
        1..8_i64,
        option::weighted(0.3, arb_fault_injection()),
    );
    all.prop_map(
        |(
            rules,
            max_prune,
            concurrency,
            event_bus,
            instant_snapshots,
            page_size,
            second_cluster,
            past,
            verdicts,
            step_hours,
            fault_injection,
        )| {
            BackupModelSetup {
                rules,
                max_prune,
                concurrency,
                page_size,
                event_bus,
                second_cluster,
                instant_snapshots,
                past,
                verdicts,
                step_hours,
                fault_injection,
            }
        },
    )
}

fn arb_operation() -> impl Strategy<Value = BackupModelOp> {
    let hours = prop_oneof![3 => Just(1_u8), 1 => 2..7_u8];
    let foreign = prop_oneof![
        Just(LookalikeKind::KopsTagsOnly),
        Just(LookalikeKind::PointTagOnly),
        Just(LookalikeKind::Copy),
        Just(LookalikeKind::OtherOwner)
    ];
    let deliveries = prop_oneof![
        12 => (hours, arb_faults()).prop_map(|(hours, faults)| BackupModelOp::Hour { hours, faults }),
        3 => (any::<bool>(), arb_faults()).prop_map(|(same_request, faults)| BackupModelOp::Redeliver { same_request, faults }),
        3 => (any::<u8>(), 1..90_u8, arb_faults())
            .prop_map(|(slot, minutes, faults)| BackupModelOp::Retry { slot, minutes, faults }),
        4 => (0..4_u8, 0..9_u8, arb_faults()).prop_map(|(hours, spread_secs, mut faults)| {
            // This operation does not cover snapshots that are listed only after a delay.
            faults.retain(|fault| !matches!(fault, DeliveryFault::DelayedVisibility(_)));
            BackupModelOp::Concurrent { hours, spread_secs, faults }
        }),
        3 => (any::<bool>(), any::<bool>(), any::<bool>(), 1..3_u8)
            .prop_map(|(keep, prune, one_cluster, deliveries)| BackupModelOp::Manual { keep, prune, one_cluster, deliveries }),
    ];
    let interference = prop_oneof![
        10 => prop_oneof![4 => Just(1_u8), 1 => 2..4_u8].prop_map(|every| BackupModelOp::Settle { every }),
        4 => any::<u8>().prop_map(BackupModelOp::Fail),
        1 => any::<u8>().prop_map(BackupModelOp::Stall),
        1 => any::<u8>().prop_map(BackupModelOp::Lose),
        1 => any::<u8>().prop_map(BackupModelOp::LoseAll),
        4 => any::<u8>().prop_map(BackupModelOp::Replace),
        1 => any::<u8>().prop_map(BackupModelOp::Pin),
        1 => any::<u8>().prop_map(BackupModelOp::Unpin),
        10 => (verdicts::arb_verdicts(1..5), verdicts::arb_point_index(), option::weighted(0.3, any::<u8>()))
            .prop_map(|(verdicts, index, only_snapshot)| BackupModelOp::WriteVerdicts { verdicts, index, only_snapshot }),
        3 => (foreign, any::<u8>()).prop_map(|(kind, index)| BackupModelOp::Foreign(kind, index)),
    ];
    prop_oneof![deliveries, interference]
}

fn arb_faults() -> impl Strategy<Value = Vec<DeliveryFault>> {
    let volume = any::<u8>;
    let fault = prop_oneof![
        2 => (volume(), 1..3_u8).prop_map(|(volume, times)| DeliveryFault::Throttled(volume, times)),
        1 => volume().prop_map(DeliveryFault::TooSoon),
        2 => volume().prop_map(DeliveryFault::Refused),
        3 => volume().prop_map(DeliveryFault::ResponseLost),
        2 => volume().prop_map(DeliveryFault::ServerError),
        2 => volume().prop_map(DeliveryFault::DelayedVisibility),
        1 => volume().prop_map(DeliveryFault::RequestLost),
        2 => Just(DeliveryFault::InUse),
        2 => Just(DeliveryFault::DeleteResponseLost),
        1 => Just(DeliveryFault::ListingPageLost),
        2 => (1..20_u8).prop_map(DeliveryFault::Killed),
    ];
    prop_oneof![2 => Just(Vec::new()), 1 => vec(fault, 1..4)].prop_map(
        |mut faults: Vec<DeliveryFault>| {
            // Do not combine delayed visibility with these faults. After a dropped request, the
            // short timeout could expire before the snapshot is listed. After a kill, the event is
            // redelivered immediately, whereas Lambda waits a minute.
            if faults.iter().any(|fault| {
                matches!(
                    fault,
                    DeliveryFault::RequestLost(_) | DeliveryFault::Killed(_)
                )
            }) {
                faults.retain(|fault| !matches!(fault, DeliveryFault::DelayedVisibility(_)));
            }
            faults
        },
    )
}
