//! Runs kubectl and this tool with the same kubeconfig, and compares the requests that the server
//! receives.

use std::collections::BTreeSet;

use futures::{StreamExt, stream};
use scenarios::cli::{CommandOutput, TestShell};
use serde_json::{Value, json};

use super::fixture::{ConnectionFixture, DRY_RUN, TOKEN, kubeconfig};
use super::server::{RequestIdentity, StubApiServer, TunnelProxy};
use crate::undelete::manifests::merge_patch;

/// The number of cases run concurrently. Cases mostly wait, because this tool retries a rejected
/// server for two seconds.
const CASE_CONCURRENCY: usize = 8;

/// The result of running a client with a kubeconfig.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ConnectionOutcome {
    /// The client succeeds and sends a credential.
    Authenticated,
    /// The client succeeds and sends a credential through the proxy.
    Proxied,
    /// The client succeeds without sending a credential.
    Anonymous,
    /// The client fails without sending a request.
    Refused,
}

/// A kubeconfig test case. In its strings, `{port}` and `{proxy}` are placeholders for the ports of
/// the server and of a proxy in front of it.
pub(super) struct KubeconfigCase {
    name: String,
    kubectl_outcome: ConnectionOutcome,
    cli_outcome: ConnectionOutcome,
    /// Text that this tool's output must contain.
    expected_message: &'static str,
    /// The server's certificate chain. If it is empty, the server uses plain HTTP.
    chain: Vec<String>,
    /// Overrides the server's private key with one that does not match its certificate.
    key: Option<&'static str>,
    cluster: Value,
    user: Value,
    /// A config file listed before the main kubeconfig in `KUBECONFIG`.
    first_file: Value,
    variables: Vec<(&'static str, &'static str)>,
}

/// One client's exit status, and the credentials that the server and proxy received from it.
#[derive(Debug, PartialEq, Eq)]
struct ObservedConnection {
    has_succeeded: bool,
    identities: BTreeSet<RequestIdentity>,
    proxy_login: Option<String>,
}

impl KubeconfigCase {
    /// Creates a case in which both clients have the same outcome.
    pub(super) fn new(outcome: ConnectionOutcome, name: &str) -> Self {
        Self {
            name: name.to_owned(),
            kubectl_outcome: outcome,
            cli_outcome: outcome,
            expected_message: "",
            chain: vec!["server".to_owned()],
            key: None,
            cluster: json!({}),
            user: json!({}),
            first_file: json!({}),
            variables: Vec::new(),
        }
    }

    /// Creates a case that both clients reject, with the given text in this tool's error.
    pub(super) fn refused(name: &str, expected_message: &'static str) -> Self {
        Self {
            expected_message,
            ..Self::new(ConnectionOutcome::Refused, name)
        }
    }

    /// Expects a different outcome from kubectl than from this tool.
    pub(super) fn with_kubectl_outcome(self, kubectl_outcome: ConnectionOutcome) -> Self {
        Self {
            kubectl_outcome,
            ..self
        }
    }

    pub(super) fn with_server_chain(mut self, chain: &[&str]) -> Self {
        self.chain = chain.iter().map(ToString::to_string).collect();
        self
    }

    pub(super) fn with_server_key(mut self, key: &'static str) -> Self {
        self.key = Some(key);
        self
    }

    pub(super) fn with_ca(self, authority: &str) -> Self {
        self.cluster(json!({"certificate-authority": format!("{authority}.pem")}))
    }

    /// Adds fields to the merge patch for the default cluster entry.
    pub(super) fn cluster(mut self, patch: Value) -> Self {
        extend_patch(&mut self.cluster, patch);
        self
    }

    pub(super) fn user(mut self, patch: Value) -> Self {
        extend_patch(&mut self.user, patch);
        self
    }

    pub(super) fn with_first_file(mut self, patch: Value) -> Self {
        self.first_file = patch;
        self
    }

    pub(super) fn env(mut self, name: &'static str, value: &'static str) -> Self {
        self.variables.push((name, value));
        self
    }

    /// Writes the case's files, and returns a shell that uses them.
    fn shell(
        &self,
        fixture: &ConnectionFixture,
        server: &StubApiServer,
        proxy: &TunnelProxy,
    ) -> TestShell {
        let port = server.port.to_string();
        let substitute = |text: &str| {
            text.replace("{port}", &port)
                .replace("{proxy}", &proxy.port.to_string())
        };
        let first = merge_patch(
            json!({"apiVersion": "v1", "kind": "Config"}),
            self.first_file.clone(),
        );
        let second = kubeconfig(self.cluster.clone(), self.user.clone());
        fixture.write(&format!("first-{port}"), &substitute(&first.to_string()));
        fixture.write(&format!("second-{port}"), &substitute(&second.to_string()));
        // Both clients ignore files that do not exist.
        let files = format!("absent:first-{port}::second-{port}");
        let mut shell = fixture.shell.clone().env("KUBECONFIG", &files);
        for (name, value) in &self.variables {
            shell = shell.env(name, &substitute(value));
        }
        shell
    }

    /// Runs both clients, and describes the first deviation from the expected behavior, if any.
    async fn find_mismatch(&self, fixture: &ConnectionFixture) -> Option<String> {
        let certified = self
            .chain
            .first()
            .map(|leaf| fixture.certified_key(&self.chain, self.key.unwrap_or(leaf)));
        let server = StubApiServer::start(certified, |_, _| None).await;
        let proxy = TunnelProxy::start(&server).await;
        let shell = self.shell(fixture, &server, &proxy);
        let observe = |output: &CommandOutput| ObservedConnection {
            has_succeeded: output.code == 0,
            identities: server
                .take_requests()
                .into_iter()
                .map(|request| request.identity)
                .collect(),
            proxy_login: proxy.take_login(),
        };
        let kubectl = shell.run_shell("kubectl get --raw /version").await;
        let from_kubectl = observe(&kubectl);
        let program = shell.run_shell(DRY_RUN).await;
        let from_cli = observe(&program);

        let screen = program.text();
        let mismatch = if from_kubectl.outcome() != Some(self.kubectl_outcome) {
            format!("kubectl: {:?}: {}", from_kubectl.outcome(), kubectl.text())
        } else if from_cli.outcome() != Some(self.cli_outcome) {
            format!("etcd-backup: {:?}: {screen}", from_cli.outcome())
        } else if self.cli_outcome == self.kubectl_outcome && from_cli != from_kubectl {
            format!("etcd-backup: {from_cli:?}, kubectl: {from_kubectl:?}")
        } else if !screen.contains(self.expected_message) || screen.contains(TOKEN) {
            format!("etcd-backup output: {screen}")
        } else {
            return None;
        };
        Some(format!("{}: {mismatch}", self.name))
    }
}

/// Adds the fields of `more` to `patch`. Unlike a merge, this preserves `null` values.
fn extend_patch(patch: &mut Value, more: Value) {
    if let (Value::Object(fields), Value::Object(more)) = (patch, more) {
        fields.extend(more);
    }
}

impl ObservedConnection {
    /// Classifies the connection. Returns `None` if the client failed after sending a request.
    fn outcome(&self) -> Option<ConnectionOutcome> {
        let has_credential = self
            .identities
            .iter()
            .any(|sender| sender.authorization.is_some() || sender.certificate.is_some());
        if !self.has_succeeded {
            self.identities
                .is_empty()
                .then_some(ConnectionOutcome::Refused)
        } else if !has_credential {
            Some(ConnectionOutcome::Anonymous)
        } else if self.proxy_login.is_some() {
            Some(ConnectionOutcome::Proxied)
        } else {
            Some(ConnectionOutcome::Authenticated)
        }
    }
}

/// Runs all cases, and panics with a list of those that do not behave as expected.
pub(super) async fn compare_with_kubectl(fixture: &ConnectionFixture, cases: &[KubeconfigCase]) {
    let results = stream::iter(cases)
        .map(|case| case.find_mismatch(fixture))
        .buffered(CASE_CONCURRENCY);
    let mismatches: Vec<String> = results
        .collect::<Vec<_>>()
        .await
        .into_iter()
        .flatten()
        .collect();
    assert!(
        mismatches.is_empty(),
        "{} of {} cases failed:\n{}",
        mismatches.len(),
        cases.len(),
        mismatches.join("\n")
    );
}
