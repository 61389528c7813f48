//! Real-world network conditions: slow connections, TLS-inspecting proxies, NAT gateways, bastion
//! hosts and Lambda throttling.

use std::collections::BTreeSet;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post, put};
use axum::{Json, Router};
use scenarios::cli::TestShell;
use scenarios::disk::objects_volume;
use scenarios::link::ThrottledLink;
use scenarios::{DiskFixture, KopsCluster, LocalAws, REGION, clock, wait};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::net::TcpListener;
use tokio::process::Command;

use crate::etcds::{CLUSTER, seed_single_member};

const SLOW_BANDWIDTH: u32 = 2_000_000;

async fn serve(router: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
    url
}

/// A snapshot block is 4 Mbit, and the blocks of this volume's journal are prefetched concurrently.
/// They share the slow link, so each block takes longer than the normal call timeout.
#[tokio::test]
async fn objects_and_verify_finish_at_2_mbit() {
    let run_throttled = async |command: &str| {
        let account = LocalAws::account();
        let snapshot =
            seed_single_member(&account, &DiskFixture::load("dirty-journal-3.5").blocks).await;
        let link = ThrottledLink::start(account.url(), SLOW_BANDWIDTH).await;
        let shell = TestShell::new(&account).env("AWS_ENDPOINT_URL_EBS", link.url());
        let response = shell
            .run_json(&format!("{command} --snapshot {snapshot}"))
            .await;
        let calls = account.calls("GetSnapshotBlock").await;
        let blocks: BTreeSet<_> = calls.iter().map(|call| call.param("BlockIndex")).collect();
        assert_eq!(
            calls.len(),
            blocks.len(),
            "{command} should read each block once"
        );
        response
    };
    let (verified, listed) = tokio::join!(run_throttled("verify"), run_throttled("objects list"));
    assert_eq!(verified["members"][0]["verdict"], "ok", "{verified:#}");
    assert!(
        listed["objects"][0]["count"].as_u64() > Some(0),
        "{listed:#}"
    );
}

#[tokio::test]
async fn stalled_block_is_retried_then_fails() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &objects_volume("before")).await;
    let link = ThrottledLink::start(account.url(), 100 * SLOW_BANDWIDTH).await;
    let shell = TestShell::new(&account).env("AWS_ENDPOINT_URL_EBS", link.url());
    link.stall(1);
    assert_eq!(
        shell
            .run_json(&format!("verify --snapshot {snapshot}"))
            .await["members"][0]["verdict"],
        "ok"
    );
    link.stall(usize::MAX);
    let started_at = clock::now();
    let output = shell
        .run(&format!("objects list --snapshot {snapshot}"))
        .await;
    assert!(
        output.code == 1 && output.stderr.contains("GetSnapshotBlock"),
        "{output:?}"
    );
    assert!(clock::now().duration_since(started_at).as_mins() < 10);
}

/// The AWS CLI honors both `AWS_CA_BUNDLE` and the profile's `ca_bundle` (botocore's
/// `configprovider.py`).
#[tokio::test]
async fn custom_ca_bundle_is_trusted() {
    let account = LocalAws::account();
    let shell = TestShell::new(&account).env("AWS_MAX_ATTEMPTS", "1");
    let mut proxy = Command::new(scenarios::local_aws::python());
    proxy.arg(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../tools/local-aws/inspecting_proxy.py"
    ));
    proxy
        .arg(account.url().rsplit(':').next().unwrap())
        .arg(shell.file(""))
        .stdout(Stdio::piped())
        .stderr(Stdio::null());
    let mut proxy = proxy.kill_on_drop(true).spawn().unwrap();
    let mut lines = BufReader::new(proxy.stdout.take().unwrap()).lines();
    let port = wait::with_timeout("the proxy listens", lines.next_line())
        .await
        .unwrap()
        .unwrap();
    let shell = shell
        .env("AWS_ENDPOINT_URL", &format!("https://127.0.0.1:{port}"))
        .env("AWS_CONFIG_FILE", "config");

    let authority = std::fs::read_to_string(shell.file("authority.pem")).unwrap();
    let broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    std::fs::write(
        shell.file("windows.pem"),
        format!("\u{feff}{authority}# old\n{broken}").replace('\n', "\r\n"),
    )
    .unwrap();
    std::fs::write(
        shell.file("config"),
        "[profile work]\nca_bundle = authority.pem\n",
    )
    .unwrap();
    shell
        .clone()
        .env("AWS_CA_BUNDLE", "windows.pem")
        .run_json("list")
        .await;
    shell
        .clone()
        .env("AWS_PROFILE", "work")
        .run_json("list")
        .await;
    let output = shell.env("AWS_CA_BUNDLE", "config").run("list").await;
    assert!(
        output.code == 1
            && output.stderr.contains("config contains no PEM certificate")
            && output.stderr.contains("UnknownIssuer"),
        "{output:?}"
    );
}

/// The instance metadata service is a loopback stub. It serves the path that aws-config's
/// `imds/region.rs` requests.
#[tokio::test]
async fn region_falls_back_to_instance_metadata() {
    let token = put(async || ([("x-aws-ec2-metadata-token-ttl-seconds", "21600")], "token"));
    let instance = Router::new()
        .route("/latest/api/token", token)
        .route("/latest/meta-data/placement/region", get(REGION));
    let account = LocalAws::account();
    KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    let shell =
        TestShell::new(&account).env("AWS_EC2_METADATA_SERVICE_ENDPOINT", &serve(instance).await);
    let shell = shell
        .without_env("AWS_REGION")
        .without_env("AWS_EC2_METADATA_DISABLED");
    assert_eq!(
        shell.run_json("backup --dry-run").await["recovery_points"][0]["cluster"],
        CLUSTER
    );
}

/// Lambda's API model says that long invocations need TCP keep-alive. A NAT gateway drops idle
/// connections after 350 s.
#[tokio::test]
async fn invocation_uses_tcp_keepalive() {
    let (account, lambda) = (
        LocalAws::account(),
        TcpListener::bind("127.0.0.1:0").await.unwrap(),
    );
    let shell = TestShell::new(&account).env(
        "AWS_ENDPOINT_URL_LAMBDA",
        &format!("http://{}", lambda.local_addr().unwrap()),
    );
    let timer = async {
        let (mut connection, program) = lambda.accept().await.unwrap();
        let _called = connection.read(&mut [0; 4096]).await.unwrap();
        let endpoints = format!(
            ":{:04X} 0100007F:{:04X} 01 ",
            program.port(),
            lambda.local_addr().unwrap().port()
        );
        // Per `proc_net_tcp(5)`, the field after a socket's queue sizes holds the timer type and
        // the timer's remaining time in hundredths of a second.
        loop {
            let sockets = std::fs::read_to_string("/proc/net/tcp").unwrap();
            let timer = sockets
                .split_once(&endpoints)
                .and_then(|(_, rest)| rest.split(' ').nth(1)?.split_once(':'));
            match timer {
                // The request has not been acknowledged yet, or the socket list changed during the
                // read.
                None | Some(("01", _)) => tokio::task::yield_now().await,
                Some((kind, left)) => {
                    break (kind.to_owned(), u32::from_str_radix(left, 16).unwrap());
                }
            }
        }
    };
    tokio::select! {
        (kind, left) = wait::with_timeout("the call is acknowledged", timer) => assert!(kind == "02" && left < 350 * 100, "{kind} {left}"),
        output = shell.run("list --invoke") => panic!("{output:?}"),
    }
}

fn error_response(status: StatusCode, kind: &'static str) -> Response {
    (
        status,
        [("X-Amzn-ErrorType", kind)],
        Json(json!({"message": "no"})),
    )
        .into_response()
}

/// Per Lambda's API model, `TooManyRequestsException` means that nothing ran. After
/// `ServiceException` the outcome is unknown.
#[tokio::test]
async fn only_throttled_invocations_are_retried() {
    let calls = Arc::new(AtomicUsize::new(0));
    let throttle_every_other = |respond: fn() -> Response| {
        let calls = Arc::clone(&calls);
        async move || match calls.fetch_add(1, Ordering::Relaxed) % 2 {
            0 => error_response(StatusCode::TOO_MANY_REQUESTS, "TooManyRequestsException"),
            _ => respond(),
        }
    };
    let functions = |name: &str| format!("/2015-03-31/functions/etcd-volume-backup-{name}");
    let settings = || {
        Json(json!({"Environment": {"Variables": {"CLUSTERS": "other.example.com"}}}))
            .into_response()
    };
    let lambda = Router::new()
        .route(
            &functions("plan/configuration"),
            get(throttle_every_other(settings)),
        )
        .route(
            &functions("plan/invocations"),
            post(throttle_every_other(|| {
                Json(json!({"outcome": "listed"})).into_response()
            })),
        )
        .route(
            &functions("backup/invocations"),
            post(throttle_every_other(|| {
                error_response(StatusCode::INTERNAL_SERVER_ERROR, "ServiceException")
            })),
        );
    let shell =
        TestShell::new(&LocalAws::account()).env("AWS_ENDPOINT_URL_LAMBDA", &serve(lambda).await);

    let output = shell.run(&format!("list --cluster {CLUSTER}")).await;
    assert!(
        output.stderr.contains("is not one of CLUSTERS"),
        "the stack's settings should apply: {output:?}"
    );
    assert_eq!(shell.run_json("list --invoke").await["outcome"], "listed");
    assert_eq!(
        (
            shell.run("backup --invoke").await.code,
            calls.load(Ordering::Relaxed)
        ),
        (1, 6)
    );
}

/// Per Lambda's API model, `EnvironmentResponse` has either the variables or an error.
#[tokio::test]
async fn undecryptable_settings_warn_and_still_detect_stack() {
    let encrypted = json!({"Environment": {"Error": {"ErrorCode": "AccessDeniedException", "Message": "no kms:Decrypt"}}});
    let lambda = Router::new()
        .route(
            "/2015-03-31/functions/{name}/configuration",
            get(Json(encrypted)),
        )
        .fallback(async || error_response(StatusCode::NOT_FOUND, "ResourceNotFoundException"));
    let shell =
        TestShell::new(&LocalAws::account()).env("AWS_ENDPOINT_URL_LAMBDA", &serve(lambda).await);
    let output = shell.run("list").await;
    assert!(
        output.code == 0
            && output.stderr.contains("so the defaults apply")
            && output.stderr.contains("no kms:Decrypt"),
        "{output:?}"
    );
    assert!(
        shell
            .run("verify --snapshot snap-01234567")
            .await
            .stderr
            .contains("add --invoke"),
        "the CLI should detect the stack"
    );

    for (command, parameter) in [
        ("objects list", "Objects=on"),
        ("export", "Store stack parameter"),
    ] {
        let output = shell
            .run(&format!("{command} --cluster {CLUSTER} --invoke"))
            .await;
        assert!(
            output.code == 1 && output.stderr.contains(parameter),
            "{output:?}"
        );
    }
}
