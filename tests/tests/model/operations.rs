//! The operations, and how we generate sequences of them.

use proptest::collection::vec;
use proptest::prelude::{Just, Strategy, any};
use proptest::{option, prop_oneof};
use scenarios::Weather;

use super::retention::Rules;
use super::verdicts::{self, Written};
use crate::sequences::weather;

/// An account, and the function's settings in it.
#[derive(Clone, Debug)]
pub(super) struct Setup {
    pub(super) rules: Rules,
    pub(super) max_prune: usize,
    pub(super) concurrency: u32,
    pub(super) pages_of: Option<u32>,
    pub(super) event_bus: bool,
    pub(super) second: Second,
    /// Whether a new snapshot is completed at once. Otherwise it is pending until an operation
    /// completes it.
    pub(super) at_once: bool,
    /// The past points, newest first. `found` has the verdicts on the newest ones, and `step` the
    /// hours between points.
    pub(super) past: Vec<Past>,
    pub(super) found: Vec<Written>,
    pub(super) step: i64,
    /// The bad weather during all deliveries before the finale.
    pub(super) weather: Option<Weather>,
}

/// Whether there is a second cluster, and whether `CLUSTERS` leaves it out.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Second {
    None,
    InScope,
    OutOfScope,
}

/// A point that exists at the beginning.
#[derive(Clone, Copy, Debug)]
pub(super) enum Past {
    Whole,
    Skewed,
    /// Each member has a second snapshot, and the second ones are further apart.
    Twice,
    /// After this point, a blank volume replaced one member's volume.
    Replaced,
    Partial,
    Failed,
    Pinned,
}

/// One operation. A number selects an item of a list, modulo the list's length.
#[derive(Clone, Debug)]
pub(super) enum Op {
    /// This many hours pass, and the event of the last one is delivered.
    Hour { hours: u8, troubles: Vec<Trouble> },
    /// The last event is delivered again.
    Again {
        same_request: bool,
        troubles: Vec<Trouble>,
    },
    /// An older event is delivered again, this many minutes after the newest slot.
    Retry {
        slot: u8,
        minutes: u8,
        troubles: Vec<Trouble>,
    },
    /// This many hours pass, or none, and the newest slot's event is delivered to two processes at
    /// once. We then move the second snapshots of the members away, by multiples of `apart`
    /// seconds.
    Together {
        hours: u8,
        apart: u8,
        troubles: Vec<Trouble>,
    },
    /// A person takes a backup. The same invocation is delivered once or twice.
    ByHand {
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
    Stick(u8),
    /// A volume is deleted.
    Lose(u8),
    /// All volumes of an etcd cluster are deleted.
    LoseAll(u8),
    /// A blank volume replaces a lost one, or any volume if none is lost.
    Replace(u8),
    /// An operator pins a point by a tag on one member's snapshot.
    Pin(u8),
    /// An operator unpins a point.
    Unpin(u8),
    /// Verdicts are written on several points, from a selected one to older ones: on all snapshots
    /// of a point, or on one.
    Judge {
        found: Vec<Written>,
        which: u8,
        alone: Option<u8>,
    },
    /// A snapshot appears that is not ours.
    Foreign(Foreign, u8),
}

/// A snapshot that is not ours, but looks similar.
#[derive(Clone, Copy, Debug)]
pub(super) enum Foreign {
    /// Another tool's snapshot: it has kops' tags, but none of ours.
    Unmarked,
    /// It has kops' tags and our tag for the recovery point, but none about the volume.
    MarkAlone,
    /// A copy of one of our snapshots: it has all tags, but another `VolumeId`.
    Copy,
    /// It is like one of ours, but belongs to another account.
    OtherOwner,
}

/// A problem with the calls of one delivery. The first number selects the volume.
#[derive(Clone, Copy, Debug)]
pub(super) enum Trouble {
    /// `CreateSnapshot`: EC2 throttles it this many times.
    Throttled(u8, u8),
    /// `CreateSnapshot`: EC2 refuses it, because the volume's last snapshot is too recent.
    TooSoon(u8),
    /// `CreateSnapshot`: EC2 refuses it for good.
    Refused(u8),
    /// `CreateSnapshot`: EC2 carries it out, and the connection breaks.
    AnswerLost(u8),
    /// `CreateSnapshot`: EC2 carries it out, but answers with status 500.
    Answered500(u8),
    /// `CreateSnapshot`: EC2 carries it out, the connection breaks, and listings show the snapshot
    /// only later.
    SeenLate(u8),
    /// `CreateSnapshot`: the connection breaks before EC2 does anything. The timeout is then short.
    RequestLost(u8),
    /// `DeleteSnapshot`: EC2 says that the snapshot is in use.
    InUse,
    /// `DeleteSnapshot`: EC2 carries it out, and the connection breaks.
    DeleteAnswerLost,
    /// The second page of a listing is lost.
    ListingCut,
    /// Lambda ends the process at this call, counted from 1, and delivers the event again.
    Killed(u8),
}

pub(super) fn made_up() -> impl Strategy<Value = (Vec<Op>, Setup)> {
    // A sequence can be short, so that a failing one can shrink to the operations that matter.
    (vec(operation(), 1..30), setups())
}

fn setups() -> impl Strategy<Value = Setup> {
    let second = prop_oneof![2 => Just(Second::None), 2 => Just(Second::InScope), 1 => Just(Second::OutOfScope)];
    let usual = Rules {
        last: 2,
        hourly: 4,
        daily: 2,
        ..Rules::default()
    };
    let any_rules = (
        0..4_u32,
        0..5_u32,
        0..4_u32,
        0..2_u32,
        prop_oneof![2 => Just(0), 1 => 1..30_u32],
    )
        .prop_map(|(last, hourly, daily, weekly, within)| Rules {
            last,
            hourly,
            daily,
            weekly,
            within,
        })
        .prop_filter("all zero is refused", |rules| *rules != Rules::default());
    let past = prop_oneof![
        4 => Just(Past::Whole), 3 => Just(Past::Skewed), 2 => Just(Past::Twice), 1 => Just(Past::Replaced),
        1 => Just(Past::Partial), 3 => Just(Past::Failed), 1 => Just(Past::Pinned)
    ];
    let all = (
        prop_oneof![1 => Just(usual), 2 => any_rules],
        prop_oneof![2 => Just(100_usize), 1 => Just(12)],
        prop_oneof![2 => Just(16_u32), 1 => Just(2)],
        any::<bool>(),
        prop_oneof![3 => Just(false), 1 => Just(true)],
        prop_oneof![2 => Just(None), 1 => (3..8_u32).prop_map(Some)],
        second,
        vec(past, 0..9),
        verdicts::found(0..9),
        1..8_i64,
        option::weighted(0.3, weather()),
    );
    all.prop_map(
        |(
            rules,
            max_prune,
            concurrency,
            event_bus,
            at_once,
            pages_of,
            second,
            past,
            found,
            step,
            weather,
        )| {
            Setup {
                rules,
                max_prune,
                concurrency,
                pages_of,
                event_bus,
                second,
                at_once,
                past,
                found,
                step,
                weather,
            }
        },
    )
}

fn operation() -> impl Strategy<Value = Op> {
    let hours = prop_oneof![3 => Just(1_u8), 1 => 2..7_u8];
    let foreign = prop_oneof![
        Just(Foreign::Unmarked),
        Just(Foreign::MarkAlone),
        Just(Foreign::Copy),
        Just(Foreign::OtherOwner)
    ];
    let deliveries = prop_oneof![
        12 => (hours, troubles()).prop_map(|(hours, troubles)| Op::Hour { hours, troubles }),
        3 => (any::<bool>(), troubles()).prop_map(|(same_request, troubles)| Op::Again { same_request, troubles }),
        3 => (any::<u8>(), 1..90_u8, troubles())
            .prop_map(|(slot, minutes, troubles)| Op::Retry { slot, minutes, troubles }),
        4 => (0..4_u8, 0..9_u8, troubles()).prop_map(|(hours, apart, mut troubles)| {
            // This operation does not test snapshots that listings show only later.
            troubles.retain(|trouble| !matches!(trouble, Trouble::SeenLate(_)));
            Op::Together { hours, apart, troubles }
        }),
        3 => (any::<bool>(), any::<bool>(), any::<bool>(), 1..3_u8)
            .prop_map(|(keep, prune, one_cluster, deliveries)| Op::ByHand { keep, prune, one_cluster, deliveries }),
    ];
    let interference = prop_oneof![
        10 => prop_oneof![4 => Just(1_u8), 1 => 2..4_u8].prop_map(|every| Op::Settle { every }),
        4 => any::<u8>().prop_map(Op::Fail),
        1 => any::<u8>().prop_map(Op::Stick),
        1 => any::<u8>().prop_map(Op::Lose),
        1 => any::<u8>().prop_map(Op::LoseAll),
        4 => any::<u8>().prop_map(Op::Replace),
        1 => any::<u8>().prop_map(Op::Pin),
        1 => any::<u8>().prop_map(Op::Unpin),
        10 => (verdicts::found(1..5), verdicts::which(), option::weighted(0.3, any::<u8>()))
            .prop_map(|(found, which, alone)| Op::Judge { found, which, alone }),
        3 => (foreign, any::<u8>()).prop_map(|(how, which)| Op::Foreign(how, which)),
    ];
    prop_oneof![deliveries, interference]
}

fn troubles() -> impl Strategy<Value = Vec<Trouble>> {
    let volume = any::<u8>;
    let trouble = prop_oneof![
        2 => (volume(), 1..3_u8).prop_map(|(volume, times)| Trouble::Throttled(volume, times)),
        1 => volume().prop_map(Trouble::TooSoon),
        2 => volume().prop_map(Trouble::Refused),
        3 => volume().prop_map(Trouble::AnswerLost),
        2 => volume().prop_map(Trouble::Answered500),
        2 => volume().prop_map(Trouble::SeenLate),
        1 => volume().prop_map(Trouble::RequestLost),
        2 => Just(Trouble::InUse),
        2 => Just(Trouble::DeleteAnswerLost),
        1 => Just(Trouble::ListingCut),
        2 => (1..20_u8).prop_map(Trouble::Killed),
    ];
    prop_oneof![2 => Just(Vec::new()), 1 => vec(trouble, 1..4)].prop_map(
        |mut troubles: Vec<Trouble>| {
            // Here listings must show a snapshot at once. After a lost request, the short timeout could
            // end before they show it. After a kill, the second delivery comes at once, and not after a
            // minute as from Lambda.
            if troubles
                .iter()
                .any(|trouble| matches!(trouble, Trouble::RequestLost(_) | Trouble::Killed(_)))
            {
                troubles.retain(|trouble| !matches!(trouble, Trouble::SeenLate(_)));
            }
            troubles
        },
    )
}
