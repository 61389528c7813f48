//! Tests that a plan's `apply` event reproduces the same plan, with the same snapshots.

use etcd_backup_contract::advice::Text;
use proptest::collection::btree_set;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::json;

use super::*;

fn flag() -> impl Strategy<Value = Option<bool>> {
    option::of(any::<bool>())
}

fn optional_one_of(texts: &'static [&'static str]) -> impl Strategy<Value = Option<String>> {
    option::weighted(0.3, select(texts).prop_map(str::to_owned))
}

/// Generates events with only the snapshot selection fields set.
fn selections() -> impl Strategy<Value = Event> {
    let members = option::of(btree_set(
        select(&MEMBERS[..]).prop_map(str::to_owned),
        1..3,
    ));
    let point = (
        optional_one_of(&["latest", SLOT, OLDER_SLOT]),
        members,
        flag(),
        flag(),
        flag(),
    );
    let main = Event {
        cluster: Some("k8s.example.com".to_owned()),
        etcd_cluster: Some("main".to_owned()),
        ..Event::default()
    };
    let foreign = Event {
        snapshot: Some("snap-foreign".to_owned()),
        member: Some("a/c,b,a".to_owned()),
        ..main.clone()
    };
    let point = point.prop_map(
        move |(recovery_point, members, allow_unordered, allow_partial, verified)| {
            let is_latest = recovery_point.as_deref().is_none_or(|at| at == "latest");
            Event {
                verified: if is_latest { verified } else { None },
                recovery_point,
                members: members.map(|members| members.into_iter().collect()),
                allow_unordered,
                allow_partial,
                ..main.clone()
            }
        },
    );
    let identity = (
        optional_one_of(&["k8s.example.com"]),
        optional_one_of(&["main"]),
        optional_one_of(&["a/a,b,c"]),
    );
    let managed = identity.prop_map(|(cluster, etcd_cluster, member)| Event {
        snapshot: Some(format!("snap-a-{SLOT}")),
        cluster,
        etcd_cluster,
        member,
        ..Event::default()
    });
    prop_oneof![3 => point, 1 => managed, 1 => Just(foreign)]
}

fn events() -> impl Strategy<Value = Event> {
    let flags = (flag(), flag(), flag(), flag(), flag());
    let overrides = (
        optional_one_of(&["gp3", "io2"]),
        option::of(1..9_000_u32),
        option::of(1..900_u32),
        optional_one_of(&["alias/etcd"]),
    );
    let rest = (
        optional_one_of(&["eu-central-1a", "eu-central-1b"]),
        option::of(100..=300_u32),
        option::of(20..60_u32),
    );
    (selections(), flags, overrides, rest).prop_map(
        |(selection, flags, overrides, (zone, initialization_rate, size))| {
            let (replace, cut_over, allow_attached, allow_rollback, allow_corrupt) = flags;
            let (volume_type, iops, throughput, kms_key) = overrides;
            let mut event = Event {
                zone,
                replace,
                cut_over,
                allow_attached,
                allow_rollback,
                allow_corrupt,
                volume_type,
                size,
                iops,
                throughput,
                kms_key,
                initialization_rate,
                ..selection
            };
            if cut_over == Some(false) {
                event.replace = None;
            }
            if event.volume_type.as_deref() == Some("io2") {
                event.throughput = None;
                event.iops = iops.or(Some(100));
            }
            event
        },
    )
}

/// Returns a verified point, a newer point with a degraded member, and a snapshot without tags.
fn snapshots() -> Vec<Snapshot> {
    let mut snapshots = point(OLDER_SLOT, &[SnapshotState::Completed; 3])
        .verified()
        .to_ec2_snapshots();
    let degraded = ok_verdict_tag("b", 100, 100).replacen("ok", "degraded", 1);
    snapshots.extend(
        verified_point()
            .with_verdict("b", &degraded)
            .to_ec2_snapshots(),
    );
    let id = SnapshotId::parse("snap-foreign").expect("an id");
    snapshots.push(Snapshot {
        id,
        tags: Tags::new(),
        ..snapshots[0].clone()
    });
    snapshots
}

fn parse_event(event: Event) -> Result<RestoreOperation, Text> {
    RestoreOperation::from_event(event, &ClusterSet::ALL, restore_id(LATER_ID))
}

fn plan(request: &RestoreRequest) -> Option<RestorePlan> {
    try_plan(request, old_volumes(), snapshots()).ok()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn apply_event_reproduces_its_plan(event in events()) {
        let Ok(RestoreOperation::Plan(request)) = parse_event(event.clone()) else {
            return Err(TestCaseError::fail(format!("{event:?}")));
        };
        let Some(planned) = plan(&request) else { return Ok(()) };
        let Ok(RestoreOperation::Apply(apply_request)) = parse_event(planned.apply.clone()) else {
            return Err(TestCaseError::fail(format!("{:?}", planned.apply)));
        };
        let resolved = match &request.selector {
            SourceSelector::Point { etcd_cluster, members, .. } => {
                let point = RestorePointSelector::Slot(planned.slot.expect("the point's slot"));
                let etcd_cluster = etcd_cluster.clone();
                SourceSelector::Point { etcd_cluster, point, members: members.clone() }
            }
            selector @ (SourceSelector::Snapshot(..) | SourceSelector::Set(_)) => selector.clone(),
        };
        let stages = planned.stages.iter().map(|stage| stage.iter().cloned().collect());
        let listed_stages = if planned.apply.stages.is_some() { stages.collect() } else { Vec::new() };
        let confirmed = apply_request.apply.as_ref().expect("an apply request").confirmed.clone();
        let apply = Some(ApplyParams { stages: listed_stages, stage: 1, confirmed });
        prop_assert_eq!(&apply_request, &RestoreRequest { selector: resolved, apply, ..request });
        // The apply request also produces the same plan.
        let applied = plan(&apply_request).expect("a plan");
        prop_assert_eq!(&applied.members, &planned.members);
        // Only a plan asks a question, which replaces the refusals that would answer it.
        if planned.refusals.iter().any(|it| it.kind == RefusalKind::ChoiceRequired) {
            let replaced = [RefusalKind::MemberRollback, RefusalKind::MemberClaimed];
            prop_assert!(applied.refusals.iter().any(|it| replaced.contains(&it.kind)));
        } else {
            prop_assert_eq!(&applied.refusals, &planned.refusals);
        }
        prop_assert_eq!(applied.apply, planned.apply);
    }

    #[test]
    fn plan_is_independent_of_listing_order(event in events()) {
        let Ok(RestoreOperation::Plan(request)) = parse_event(event) else { return Ok(()) };
        let volumes = old_volumes().into_iter().rev().collect();
        let snapshots = snapshots().into_iter().rev().collect();
        let other = try_plan(&request, volumes, snapshots);
        prop_assert_eq!(
            plan(&request).map(|plan| plan.members),
            other.ok().map(|plan| plan.members)
        );
    }
}

#[test]
fn apply_event_resolves_point_and_omits_defaults() {
    let apply = plan(&RestoreRequest::for_latest().with_replace())
        .expect("a plan")
        .apply;
    let expected = json!({
        "mode": "apply",
        "cluster": "k8s.example.com",
        "etcd_cluster": "main",
        "recovery_point": SLOT,
        "replace": true,
        "snapshots": {
            "a": format!("snap-a-{SLOT}"),
            "b": format!("snap-b-{SLOT}"),
            "c": format!("snap-c-{SLOT}"),
        },
        "retire": ["vol-a", "vol-b", "vol-c"],
        "plan": apply.plan,
        "stages": [["a", "b", "c"]],
        "id": ID,
    });
    assert_eq!(json!(apply), expected);
    assert!(
        apply.plan.is_some_and(
            |digest| digest.len() == 32 && digest.bytes().all(|c| c.is_ascii_hexdigit())
        )
    );
}
