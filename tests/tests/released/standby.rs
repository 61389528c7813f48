//! Tests that the scheduled copies and failovers of earlier releases still work after an upgrade.

use std::collections::BTreeSet;

use scenarios::events::scheduled;
use scenarios::resources::SimulatedSnapshot;
use scenarios::{DiskFixture, KopsCluster, REGION, STANDBY_REGION};

use super::restores::volumes_by_member;
use super::*;
use crate::copy::regions::snapshots;
use crate::copy::{original_of, standby_snapshots};

const CLUSTER_CREATED: &str = "2026-11-21T12:00:00Z";
const SOURCE_POINT: &str = "2026-11-22T11:00:00Z";
const COPIED: &str = "2026-11-22T11:15:00Z";
const NEXT_COPY_RUN: &str = "2026-11-22T11:30:00Z";
const BLANK_VOLUMES_CREATED: &str = "2026-11-22T12:00:00Z";
const PLANNED: &str = "2026-11-22T12:05:00Z";
const FIRST_STAGE: &str = "2026-11-22T12:10:00Z";
const SECOND_STAGE: &str = "2026-11-22T12:20:00Z";
const STANDBY_POINT: &str = "2026-11-22T13:00:00Z";
const NEXT_STANDBY_POINT: &str = "2026-11-22T14:00:00Z";

/// The zones of members a, b and c in the standby.
const ZONES: [&str; 3] = ["eu-west-1a", "eu-west-1b", "eu-west-1c"];
const VERIFIED_TAG: &str = "etcd-backup/verified";
const VOLUME_TAG: &str = "etcd-backup/volume";

/// Sends `event` at `time`. Both EC2's clock and the function's are set, because a plan expires,
/// and its time is compared with that of its volumes.
async fn send_at(
    account: &LocalAccount,
    function: TestFunction,
    time: &str,
    event: Value,
) -> Value {
    account.freeze_clock(time).await;
    let function = function.account(account);
    let running = function
        .with_start_time(time.parse().unwrap())
        .start()
        .await;
    let response = running.invoke(event).await;
    response.unwrap_or_else(|error| panic!("at {time}: {error}"))
}

fn standby_function(name: &str) -> TestFunction {
    TestFunction::named(name).in_standby()
}

/// Lets a `then` event run although no node has started.
fn without_nodes(then: &Value) -> Value {
    let mut event = then.clone();
    event["allow_unattached"] = json!(true);
    event
}

fn member_of(snapshot: &SimulatedSnapshot) -> &str {
    &snapshot.tags["etcd-backup/member"][..1]
}

/// Returns the snapshots of one recovery point in the account's region, in the order of
/// [`MEMBERS`].
async fn point_snapshots(account: &LocalAccount, point: &str) -> Vec<SimulatedSnapshot> {
    let mut found = snapshots(account).await;
    found.retain(|snapshot| snapshot.tags["etcd-backup/recovery-point"] == point);
    found.sort_by(|one, other| member_of(one).cmp(member_of(other)));
    assert_eq!(found.len(), MEMBERS.len(), "{point}: {found:#?}");
    found
}

/// Gives a point's snapshots real etcd data that must be restored in two stages.
async fn put_staged_disks(account: &LocalAccount, point: &str) {
    for snapshot in point_snapshots(account, point).await {
        let disk = DiskFixture::from_set("3.5-skewed-1", member_of(&snapshot));
        account.put_disk(&snapshot.id, &disk.blocks).await;
    }
}

/// Dumps only the account's region, because a dump does not say where a snapshot is.
async fn dump_region(account: &LocalAccount) -> Value {
    let own = snapshots(account).await;
    let mut state = account.dump_state().await;
    let dumped = state["snapshots"].as_array_mut().unwrap();
    dumped.retain(|dumped| own.iter().any(|snapshot| dumped["id"] == snapshot.id));
    let volumes = state["volumes"].as_array_mut().unwrap();
    volumes.retain(|volume| {
        let zone = volume["zone"].as_str().unwrap();
        zone.starts_with(account.region())
    });
    state
}

/// Loads a dump into the account's region. A copy's description names its owner, so that is changed
/// to this account.
async fn load_region(account: &LocalAccount, case: &ReleasedCase, state: &Value) {
    let recorded_owner = format!("copy={}/", case.text("owner"));
    let owner = format!("copy={}/", account.id());
    let text = state.to_string().replace(&recorded_owner, &owner);
    let state: Value = serde_json::from_str(&text).unwrap();
    account.load_state(&state).await;
}

/// Creates an account that has nothing but this dump of the standby region.
async fn load_standby(case: &ReleasedCase, state: &Value) -> LocalAccount {
    let standby = LocalAws::account().in_region(STANDBY_REGION);
    load_region(&standby, case, state).await;
    standby
}

pub(super) async fn record() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    cases::add("copies", [record_copies(&source, &standby).await]);
    cases::add("failovers", [record_failover(&standby).await]);
}

/// Records both regions after one recovery point was copied, and its copies were verified.
async fn record_copies(source: &LocalAccount, standby: &LocalAccount) -> Value {
    source.freeze_clock(CLUSTER_CREATED).await;
    let cluster = KopsCluster::builder(CLUSTER).etcd(["main"]);
    cluster.create(source).await;
    let backup = TestFunction::named("backup");
    send_at(source, backup, SOURCE_POINT, scheduled(SOURCE_POINT)).await;
    put_staged_disks(source, SOURCE_POINT).await;

    let copy = standby_function("copy");
    send_at(standby, copy, COPIED, scheduled(COPIED)).await;
    let event = main_event(json!({"source_region": REGION}));
    send_at(standby, standby_function("verify"), COPIED, event).await;

    let (originals, copies) = (dump_region(source).await, dump_region(standby).await);
    json!({"owner": source.id(), "source": originals, "standby": copies})
}

/// Records the events of a failover onto kops' blank volumes, and the standby after the plan,
/// between the stages, and after its first verified backup.
async fn record_failover(standby: &LocalAccount) -> Value {
    let restore = || standby_function("restore");
    standby.freeze_clock(BLANK_VOLUMES_CREATED).await;
    let blank = KopsCluster::builder(CLUSTER).zones(ZONES).etcd(["main"]);
    blank.create(standby).await;
    let event = main_event(json!({"source_region": REGION, "replace": true}));
    let plan = send_at(standby, restore(), PLANNED, event).await;
    assert!(plan["apply"].is_object(), "{plan:#}");
    let planned = dump_region(standby).await;

    let first = send_at(standby, restore(), FIRST_STAGE, plan["apply"].clone()).await;
    assert!(first["then"].is_object(), "{first:#}");
    let between = dump_region(standby).await;

    let then = without_nodes(&first["then"]);
    send_at(standby, restore(), SECOND_STAGE, then).await;
    let backup = standby_function("backup");
    send_at(standby, backup, STANDBY_POINT, scheduled(STANDBY_POINT)).await;
    put_staged_disks(standby, STANDBY_POINT).await;
    let event = main_event(json!({"source_region": STANDBY_REGION}));
    send_at(standby, standby_function("verify"), STANDBY_POINT, event).await;
    let backed_up = dump_region(standby).await;

    json!({
        "owner": standby.id(),
        "apply": plan["apply"], "then": first["then"], "undo": first["undo"],
        "planned": planned, "between": between, "backed_up": backed_up
    })
}

/// Runs the second stage, and asserts that each member's only volume comes from its copy.
async fn assert_second_stage_finishes(standby: &LocalAccount, then: &Value, version: &str) {
    let restore = standby_function("restore");
    let result = send_at(standby, restore, SECOND_STAGE, without_nodes(then)).await;
    assert!(is_accepted(&result), "{version}: {result:#}");

    let copies = point_snapshots(standby, SOURCE_POINT).await;
    let volumes = standby.volumes().await;
    for (index, claimants) in volumes_by_member(&volumes).iter().enumerate() {
        assert_eq!(claimants.len(), 1, "{version}: {volumes:#?}");
        let source = claimants[0].snapshot.as_ref();
        assert_eq!(source, Some(&copies[index].id), "{version}");
        assert_eq!(claimants[0].zone, ZONES[index], "{version}");
    }
}

/// Asserts that `current` has all the space-separated fields of `released`.
#[track_caller]
fn assert_keeps_fields(released: &str, current: &str) {
    let fields: BTreeSet<&str> = current.split(' ').collect();
    for field in released.split(' ') {
        assert!(fields.contains(field), "{current} should have {field}");
    }
}

#[tokio::test]
async fn released_copies_are_trusted_and_not_repeated() {
    for recorded in cases("copies") {
        let standby = load_standby(&recorded, &recorded["standby"]).await;
        load_region(&standby.in_region(REGION), &recorded, &recorded["source"]).await;
        let before = standby.snapshots().await;

        // A run fails if it does not trust a copy. A manual run ignores the copy interval.
        for event in [scheduled(NEXT_COPY_RUN), json!({})] {
            let run = send_at(&standby, standby_function("copy"), NEXT_COPY_RUN, event).await;
            assert_eq!(run["copies"], json!([]), "{}", recorded.version);
            assert_eq!(run["warnings"], json!([]), "{}", recorded.version);
        }

        assert_eq!(standby.snapshots().await, before, "{}", recorded.version);
    }
}

/// Unknown fields are ignored, so a renamed field would silently drop out of all stored copies.
#[tokio::test]
async fn new_copy_keeps_released_description_and_tags() {
    let recorded = cases("copies").pop().unwrap();
    let standby = load_standby(&recorded, &recorded["standby"]).await;
    let released = point_snapshots(&standby, SOURCE_POINT).await;
    let source = LocalAws::account();
    load_region(&source, &recorded, &recorded["source"]).await;

    let copy = standby_function("copy");
    send_at(&source, copy, COPIED, scheduled(COPIED)).await;

    let copies = standby_snapshots(&source).await;
    for mut old in released {
        let original = Some(original_of(&old).unwrap());
        let new = copies.iter().find(|new| original_of(new) == original);
        let new = new.expect("every original should be copied");
        let description = old.description.replacen(standby.id(), source.id(), 1);
        assert_keeps_fields(&description, &new.description);
        old.tags.remove(VERIFIED_TAG);
        for (key, value) in &old.tags {
            assert_eq!(new.tags.get(key), Some(value), "{key}");
        }
    }
}

#[tokio::test]
async fn released_copies_are_restored_without_their_originals() {
    for recorded in cases("copies") {
        let standby = load_standby(&recorded, &recorded["standby"]).await;
        let restore = || standby_function("restore");
        let zones = json!({"a": ZONES[0], "b": ZONES[1], "c": ZONES[2]});
        let event = main_event(json!({"source_region": REGION, "zones": zones}));

        let plan = send_at(&standby, restore(), PLANNED, event).await;
        assert!(plan["apply"].is_object(), "{}: {plan:#}", recorded.version);
        let first = send_at(&standby, restore(), FIRST_STAGE, plan["apply"].clone()).await;

        assert_second_stage_finishes(&standby, &first["then"], &recorded.version).await;
    }
}

#[tokio::test]
async fn saved_apply_event_starts_or_repeats_first_stage_of_failover() {
    for recorded in cases("failovers") {
        for state in ["planned", "between"] {
            let standby = load_standby(&recorded, &recorded[state]).await;
            let restore = standby_function("restore");

            let first = send_at(&standby, restore, FIRST_STAGE, recorded["apply"].clone()).await;

            assert_second_stage_finishes(&standby, &first["then"], &recorded.version).await;
        }
    }
}

#[tokio::test]
async fn saved_then_event_finishes_failover() {
    for recorded in cases("failovers") {
        let standby = load_standby(&recorded, &recorded["between"]).await;
        assert_second_stage_finishes(&standby, &recorded["then"], &recorded.version).await;
    }
}

#[tokio::test]
async fn saved_undo_event_brings_back_blank_volumes() {
    for recorded in cases("failovers") {
        let planned = load_standby(&recorded, &recorded["planned"]).await;
        let before = planned.volumes().await;
        let standby = load_standby(&recorded, &recorded["between"]).await;
        let restore = standby_function("restore");

        send_at(&standby, restore, SECOND_STAGE, recorded["undo"].clone()).await;

        let after = standby.volumes().await;
        let (found, expected) = (volumes_by_member(&after), volumes_by_member(&before));
        assert_eq!(found, expected, "{}", recorded.version);
    }
}

/// Without the volumes, only `from=` in the `volume` tag shows that the backups continue the
/// copies.
#[tokio::test]
async fn backup_after_released_failover_is_linked_to_copies() {
    for recorded in cases("failovers") {
        let mut state = recorded["backed_up"].clone();
        state["volumes"] = json!([]);
        let standby = load_standby(&recorded, &state).await;
        let restore = standby_function("restore");

        let plan = send_at(&standby, restore, NEXT_STANDBY_POINT, main_event(json!({}))).await;

        let is_ambiguous = plan["refusals"].to_string().contains("AmbiguousHistory");
        assert!(!is_ambiguous, "{}: {plan:#}", recorded.version);
        assert_eq!(plan["recovery_point"], STANDBY_POINT, "{plan:#}");
        assert_eq!(plan.get("source_region"), None, "{plan:#}");
    }
}

#[tokio::test]
async fn new_backup_of_restored_volume_keeps_released_volume_tag() {
    let recorded = cases("failovers").pop().unwrap();
    let standby = load_standby(&recorded, &recorded["backed_up"]).await;
    let (backup, event) = (standby_function("backup"), scheduled(NEXT_STANDBY_POINT));

    send_at(&standby, backup, NEXT_STANDBY_POINT, event).await;

    let copies = point_snapshots(&standby, SOURCE_POINT).await;
    let released = point_snapshots(&standby, STANDBY_POINT).await;
    let current = point_snapshots(&standby, NEXT_STANDBY_POINT).await;
    for ((copy, old), new) in copies.iter().zip(&released).zip(&current) {
        assert_keeps_fields(&format!("from={}", copy.id), &old.tags[VOLUME_TAG]);
        assert_keeps_fields(&old.tags[VOLUME_TAG], &new.tags[VOLUME_TAG]);
    }
}
