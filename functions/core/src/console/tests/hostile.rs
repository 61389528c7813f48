//! HTML injection tests. Anyone who can write a tag can put text in the dashboard, so it must
//! always be escaped.

use etcd_backup_contract::advice::{Remedy, Step};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::findings::Findings;
use etcd_backup_contract::printable;
use etcd_backup_contract::recover;
use etcd_backup_contract::restore::RestoreResult;
use etcd_backup_contract::verify::{MemberReport, Outcome, VerifyResult};
use etcd_backup_contract::warning::{Warning, WarningType};
use serde_json::json;

use super::account::{DashboardFixture, viewer};
use super::recoveries::{apply_event, response, with_typed_name};
use crate::console::{
    render_error, render_etcd_cluster, render_interrupted, render_overview, render_point,
    render_recovery, render_recovery_error, render_restore, render_unconfirmed_recovery,
    render_verification,
};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::raft::verdict::Verdict;
use crate::status::EtcdClusterDetails;

/// An injection payload that closes an attribute, elements, a comment and a JSON string, and then
/// opens active elements.
const INJECTION_PAYLOAD: &str = "\"'></cwdb-action></svg></style>--><img src=x \
                       onerror=alert(1)><script>alert(2)</script>\u{202e}\\";

/// Returns the injection payload as it appears in the core's messages.
fn printable_payload() -> String {
    printable::sentence(INJECTION_PAYLOAD).to_string()
}

fn warning() -> Warning {
    Warning::new(WarningType::AnswerIncomplete, printable_payload())
}

fn account() -> DashboardFixture {
    let mut account = DashboardFixture::default().with_cluster("k8s.example.com");
    account = account
        .with_backup("2026-11-23T01:00:00Z", 0)
        .with_backup("2026-11-23T02:00:00Z", 0);
    let verdict = format!("corrupt at=2026-11-23T02:01:07Z reason={INJECTION_PAYLOAD}");
    for newest in &mut account.snapshots[3..] {
        *newest = newest
            .clone()
            .with_tag(tags::VERIFIED, &verdict)
            .with_tag(INJECTION_PAYLOAD, INJECTION_PAYLOAD);
    }
    let [a, b, c] = account.volumes.try_into().expect("three volumes");
    // Forge restore tags on the last volume.
    let c = c
        .without_tag("k8s.io/etcd/main")
        .with_tag(tags::RESTORE, INJECTION_PAYLOAD)
        .with_tag(tags::LINEAGE, "main/c");
    let b = Volume {
        kms_key: Some(INJECTION_PAYLOAD.to_owned()),
        ..b.with_tag("k8s.io/etcd/main", INJECTION_PAYLOAD)
    };
    account.volumes = vec![a.with_tag(INJECTION_PAYLOAD, INJECTION_PAYLOAD), b, c];
    account.unreadable.push(warning());
    account
}

/// Returns the `verify` result for a snapshot whose files contain the payload.
fn verify_result(assessed: &EtcdClusterDetails) -> VerifyResult {
    let listed = &assessed.points[0].listed;
    let member = MemberReport {
        member: listed.members[0].member.clone(),
        snapshot: listed.members[0].snapshot.clone().expect("a snapshot"),
        found: Findings {
            verdict: Verdict::Corrupt,
            reason: Some(INJECTION_PAYLOAD.to_owned()),
            etcd_version: Some(INJECTION_PAYLOAD.to_owned()),
            ..Findings::default()
        },
        blocks_read: 1,
        seconds: 0.1,
    };
    VerifyResult {
        source_region: None,
        outcome: Outcome::Incomplete,
        cluster: assessed.health.etcd_cluster.cluster.to_string(),
        etcd_cluster: assessed.health.etcd_cluster.name.to_string(),
        recovery_point: listed.recovery_point,
        members: vec![member],
        set: listed.set.clone(),
        spread: None,
        best_member: None,
        warnings: vec![warning()],
    }
}

/// Renders the `recover` views for each outcome, an error, and a mistyped cluster name.
fn recover_views() -> Vec<String> {
    let viewer = with_typed_name(INJECTION_PAYLOAD, &apply_event());
    let event = recover::Event {
        cluster: Some(printable_payload()),
        id: Some(printable_payload()),
        ..recover::Event::default()
    };
    let mut views = vec![
        render_recovery_error(&viewer, &printable_payload().into()),
        render_unconfirmed_recovery(&viewer, &event).expect("a name mismatch"),
    ];
    let group = recover::GroupReport {
        launched: None,
        group: INJECTION_PAYLOAD.to_owned(),
        runs_etcd: true,
        found: 0,
        starts: 1,
    };
    for outcome in recover::Outcome::ALL {
        let response = recover::Response {
            cluster: printable_payload(),
            groups: vec![group.clone()],
            refusals: vec![Refusal::new(RefusalKind::NotPermitted, printable_payload())],
            stopped: Some(printable_payload().into()),
            warnings: vec![warning()],
            next_steps: [Step::new(printable_payload())].into_iter().collect(),
            probes: vec![INJECTION_PAYLOAD.to_owned()],
            apply: Some(event.clone()),
            execution: Some(recover::Execution {
                arn: printable_payload(),
                link: printable_payload(),
            }),
            phase: Some(INJECTION_PAYLOAD.to_owned()),
            nodes: Some(recover::Nodes {
                shutting_down: 1,
                running: 0,
                desired: 0,
                stopped_groups: vec![INJECTION_PAYLOAD.to_owned()],
            }),
            ..response(*outcome)
        };
        views.push(render_recovery(&viewer, &response));
    }
    views
}

#[test]
fn untrusted_text_is_escaped_in_every_view() {
    let account = account();
    let older = "2026-11-23T01:00:00Z";
    let event = json!({"mode": "plan", "cluster": "k8s.example.com", "etcd_cluster": "main", "recovery_point": older});
    let mut viewer = viewer("light", &event);
    (viewer.query, viewer.home["cluster"]) =
        (INJECTION_PAYLOAD.to_owned(), json!(printable_payload()));
    let assessment = account.assessment();
    let main = account.only_etcd_cluster();
    let newest = Slot::at(main.points[0].listed.recovery_point);
    let mut planned = account.plan_restore(&event);
    planned.warnings.push(warning());
    let mut all = assessment.clone();
    all.etcd_clusters.clear();
    let views = [
        render_overview(&viewer, &all),
        render_overview(&super::account::viewer("light", &event), &assessment),
        render_etcd_cluster(&viewer, Some(&main), &assessment.warnings),
        render_point(
            &viewer,
            &main.health.etcd_cluster,
            newest,
            Some(&main),
            &account.snapshots,
        ),
        render_restore(&viewer, &planned),
        render_interrupted(
            &viewer,
            &etcd_backup_contract::text![printable_payload(), Remedy::again()],
            &RestoreResult {
                suggestion: None,
                ..planned.clone()
            },
        ),
        render_error(&viewer, &printable_payload().into()),
        render_verification(
            &viewer,
            &verify_result(&main),
            Some(&printable_payload().into()),
        ),
    ];
    for (n, view) in views.iter().chain(&recover_views()).enumerate() {
        assert!(
            view.contains("onerror") || n == 1,
            "view {n} should contain the injected text"
        );
        for element in ["<img", "<script", "\u{202e}"] {
            assert!(!view.contains(element), "{n}: {element} in {view}");
        }
        // If the hostile text were not escaped, it would close elements that our code opened.
        for element in ["cwdb-action", "svg", "style"] {
            let count = |tag: String| view.matches(&tag).count();
            assert_eq!(
                count(format!("<{element}")),
                count(format!("</{element}>")),
                "{n}: {element}"
            );
        }
    }
}
