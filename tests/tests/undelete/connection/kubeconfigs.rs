//! Compares how kubectl and this tool interpret kubeconfigs and proxy settings.

use serde_json::{Value, json};

use super::comparison::ConnectionOutcome::{Anonymous, Authenticated, Proxied, Refused};
use super::comparison::{KubeconfigCase, compare_with_kubectl};
use super::fixture::{ConnectionFixture, TOKEN, exec_credential, plugin_user};
use crate::undelete::manifests::merge_patch;

const PROXY: &str = "http://127.0.0.1:{proxy}";

fn client_certificate() -> Value {
    json!({"token": null, "client-certificate": "client.pem", "client-key": "client.key"})
}

fn password() -> Value {
    json!({"token": null, "username": "alice", "password": "sesame"})
}

fn oidc() -> Value {
    // The token's claims are `{"exp":9999999999}`, so no client contacts the issuer to refresh it.
    let config = json!({
        "id-token": "e30.eyJleHAiOjk5OTk5OTk5OTl9.e30",
        "client-id": "shop",
        "idp-issuer-url": "https://127.0.0.1:{port}",
    });
    json!({"token": null, "auth-provider": {"name": "oidc", "config": config}})
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn cluster_settings_match_kubectl() {
    let fixture = ConnectionFixture::new().await;
    // `openssl base64` wraps its output across lines.
    let base64 = async |file: &str| fixture.sh(&format!("openssl base64 -in {file}")).await;
    let authority = base64("ca.pem").await;
    let inline =
        |data: &str| json!({"certificate-authority": null, "certificate-authority-data": data});
    let inline_user = json!({
        "client-certificate-data": base64("client.pem").await,
        "client-key-data": base64("client.key").await.replace('\n', "\r\n"),
    });
    let insecure = json!({"insecure-skip-tls-verify": true});
    let empty = json!({"tls-server-name": "", "proxy-url": "", "certificate-authority-data": ""});
    let other_user = json!({"name": "alice", "user": {"token": "of-the-first-file"}});
    let cases = [
        KubeconfigCase::new(Authenticated, "the default config"),
        KubeconfigCase::new(Authenticated, "base64 with line breaks")
            .cluster(inline(&authority))
            .user(inline_user),
        KubeconfigCase::refused("base64 with spaces", "not valid base64")
            .cluster(inline(&authority.replace('\n', " "))),
        KubeconfigCase::refused("a CA in a file and inline", "Remove one")
            .cluster(json!({"certificate-authority-data": authority.replace('\n', "")})),
        KubeconfigCase::refused("a missing CA file", "cannot be read").with_ca("absent"),
        KubeconfigCase::refused("a key in place of the CA", "no certificate")
            .cluster(json!({"certificate-authority": "ca.key"})),
        KubeconfigCase::refused("no CA", "UnknownIssuer")
            .cluster(json!({"certificate-authority": null})),
        KubeconfigCase::new(Authenticated, "insecure")
            .cluster(insecure.clone())
            .cluster(json!({"certificate-authority": ""})),
        KubeconfigCase::refused("insecure, with a CA", "Remove one").cluster(insecure),
        KubeconfigCase::new(Authenticated, "empty fields").cluster(empty),
        KubeconfigCase::new(Authenticated, "a tls-server-name")
            .cluster(json!({"server": "https://localhost:{port}/", "tls-server-name": "api.test"})),
        KubeconfigCase::new(Authenticated, "an empty current context first")
            .with_first_file(json!({"current-context": ""})),
        KubeconfigCase::new(Authenticated, "a user in two files")
            .with_first_file(json!({"users": [other_user]})),
        KubeconfigCase::refused("a user twice in one file", "twice")
            .with_first_file(json!({"users": [other_user, other_user]})),
        KubeconfigCase::refused("an unknown current context", "no context `gone`")
            .with_first_file(json!({"current-context": "gone"})),
    ];
    compare_with_kubectl(&fixture, &cases).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn user_settings_match_kubectl() {
    let fixture = ConnectionFixture::new().await;
    fixture.write("token", "of-the-file\n");
    let empty = json!({
        "tokenFile": "",
        "username": "",
        "password": "",
        "as": "",
        "client-certificate": "",
        "client-key-data": "",
    });
    let cases = [
        KubeconfigCase::new(Authenticated, "a certificate").user(client_certificate()),
        KubeconfigCase::new(Authenticated, "a certificate and a token")
            .user(client_certificate())
            .user(json!({"token": TOKEN})),
        KubeconfigCase::refused("a certificate with another key", "does not match")
            .user(client_certificate())
            .user(json!({"client-key": "ca.key"})),
        KubeconfigCase::refused("a certificate without a key", "no `client-key`")
            .user(json!({"client-certificate": "client.pem"})),
        KubeconfigCase::new(Authenticated, "a key without a certificate")
            .user(json!({"client-key": "client.key"})),
        KubeconfigCase::new(Authenticated, "a token in a file")
            .user(json!({"token": null, "tokenFile": "token"})),
        KubeconfigCase::new(Authenticated, "a token and a file")
            .user(json!({"tokenFile": "token"})),
        KubeconfigCase::new(Authenticated, "a token and a missing file")
            .user(json!({"tokenFile": "absent"})),
        KubeconfigCase::refused("only a missing file", "absent")
            .user(json!({"token": null, "tokenFile": "absent"})),
        KubeconfigCase::refused("a token with a newline", "newline")
            .user(json!({"token": format!("{TOKEN}\n")})),
        KubeconfigCase::new(Authenticated, "a password").user(password()),
        KubeconfigCase::refused("a password and a token", "Remove one")
            .user(password())
            .user(json!({"token": TOKEN})),
        KubeconfigCase::new(Authenticated, "empty fields").user(empty),
        KubeconfigCase::new(Authenticated, "impersonation")
            .user(json!({"as": "bob", "as-groups": ["staff"]})),
        KubeconfigCase::refused("impersonation of only a group", "need `as`")
            .user(json!({"as-groups": ["staff"]})),
        KubeconfigCase::new(Authenticated, "OIDC").user(oidc()),
        KubeconfigCase::new(Authenticated, "OIDC and a token")
            .user(oidc())
            .user(json!({"token": TOKEN})),
        KubeconfigCase::refused("a provider that kubectl has dropped", "is `oidc`").user(
            json!({"token": null, "auth-provider": {"name": "gcp", "config": {"id-token": TOKEN}}}),
        ),
    ];
    compare_with_kubectl(&fixture, &cases).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn exec_plugin_handling_matches_kubectl() {
    let fixture = ConnectionFixture::new().await;
    let token = json!({"token": TOKEN});
    let certificate = fixture.status_with_certificate("client");
    fixture.write("token", &exec_credential(&token));
    fixture.write("certificate", &exec_credential(&certificate));
    fixture.write(
        "both",
        &exec_credential(&merge_patch(certificate.clone(), token)),
    );
    fixture.write(
        "half",
        &exec_credential(&merge_patch(certificate, json!({"clientKeyData": null}))),
    );
    fixture.write("nothing", &exec_credential(&json!({})));
    let patched_plugin = |line: &str, exec: Value| {
        let mut user = plugin_user(line);
        user["exec"] = merge_patch(user["exec"].take(), exec);
        user
    };
    let exec_with = |exec: Value| patched_plugin("cat token", exec);
    let with_cluster_info = patched_plugin(
        r#"case $KUBERNETES_EXEC_INFO in *'"certificate-authority-data":"LS0t'*) cat $FILE; esac"#,
        json!({"provideClusterInfo": true, "env": [{"name": "FILE", "value": "token"}]}),
    );
    let beta =
        json!({"apiVersion": "client.authentication.k8s.io/v1beta1", "interactiveMode": null});
    let cases = [
        KubeconfigCase::new(Authenticated, "a token").user(plugin_user("cat token")),
        KubeconfigCase::new(Authenticated, "a certificate").user(plugin_user("cat certificate")),
        KubeconfigCase::new(Authenticated, "a certificate and a token")
            .user(plugin_user("cat both")),
        KubeconfigCase::new(Authenticated, "variables, and the cluster").user(with_cluster_info),
        KubeconfigCase::new(Authenticated, "v1beta1")
            .user(patched_plugin("sed s,/v1,/v1beta1, token", beta.clone())),
        KubeconfigCase::new(Authenticated, "plugin and token")
            .user(plugin_user("cat both"))
            .user(json!({"token": "own"})),
        KubeconfigCase::new(Authenticated, "plugin and certificate")
            .user(plugin_user("cat token"))
            .user(client_certificate()),
        KubeconfigCase::refused("plugin and OIDC", "Remove one")
            .user(plugin_user("cat token"))
            .user(oidc()),
        KubeconfigCase::refused("a failure", "credential plugin failed")
            .user(plugin_user("cat token; false")),
        KubeconfigCase::refused("no credentials", "printed no credentials")
            .user(plugin_user("cat nothing")),
        KubeconfigCase::refused("no key", "client key").user(plugin_user("cat half")),
        KubeconfigCase::refused("another version", "`apiVersion` that does not match")
            .user(exec_with(beta)),
        KubeconfigCase::refused("no version", "`apiVersion`")
            .user(exec_with(json!({"apiVersion": null}))),
        KubeconfigCase::refused("no mode", "`interactiveMode`")
            .user(exec_with(json!({"interactiveMode": null}))),
        KubeconfigCase::refused("no terminal", "needs a terminal")
            .user(exec_with(json!({"interactiveMode": "Always"}))),
        KubeconfigCase::refused("no program", "Ask Bob").user(exec_with(
            json!({"command": "./absent", "installHint": "Ask Bob"}),
        )),
    ];
    compare_with_kubectl(&fixture, &cases).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn credentials_are_not_sent_over_plain_http() {
    let fixture = ConnectionFixture::new().await;
    fixture.write("credential", &exec_credential(&json!({"token": TOKEN})));
    let users = [
        ("a token", json!({})),
        (
            "a token in a file",
            json!({"token": null, "tokenFile": "serial"}),
        ),
        ("a password", password()),
        ("a plugin", plugin_user("cat credential; touch has-run")),
        ("OIDC", oidc()),
        ("impersonation", json!({"as": "bob"})),
    ];
    let cases = users.map(|(name, user)| {
        let server = json!({"server": "http://127.0.0.1:{port}"});
        KubeconfigCase::new(Anonymous, name)
            .with_server_chain(&[])
            .cluster(server)
            .user(user)
    });
    compare_with_kubectl(&fixture, &cases).await;
    assert!(!fixture.shell.file("has-run").exists());
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn proxy_selection_matches_kubectl() {
    let fixture = ConnectionFixture::new().await;
    // This address reaches the local machine, but Go does not treat it as loopback.
    let remote = json!({"server": "https://0.0.0.0:{port}", "tls-server-name": "api.test"});
    let remote_case =
        |outcome, name: &str| KubeconfigCase::new(outcome, name).cluster(remote.clone());
    let explicit_proxy = json!({"proxy-url": PROXY});
    let mut cases = vec![
        KubeconfigCase::new(Proxied, "a login")
            .cluster(json!({"proxy-url": "http://me:s%40cret@127.0.0.1:{proxy}"})),
        remote_case(Proxied, "proxy-url and NO_PROXY")
            .cluster(explicit_proxy.clone())
            .env("NO_PROXY", "0.0.0.0"),
        KubeconfigCase::new(Proxied, "proxy-url and a comma")
            .cluster(explicit_proxy)
            .env("NO_PROXY", "*,"),
        KubeconfigCase::refused("proxy-url without a scheme", "must start with")
            .cluster(json!({"proxy-url": "127.0.0.1:{proxy}"})),
        KubeconfigCase::new(Authenticated, "loopback").env("HTTPS_PROXY", PROXY),
        remote_case(Proxied, "lowercase, no scheme")
            .env("HTTPS_PROXY", "")
            .env("https_proxy", "127.0.0.1:{proxy}"),
        remote_case(Authenticated, "no_proxy")
            .env("HTTPS_PROXY", PROXY)
            .env("no_proxy", "0.0.0.0"),
        remote_case(Authenticated, "other variables")
            .env("HTTP_PROXY", PROXY)
            .env("ALL_PROXY", PROXY),
    ];
    for (outcome, list) in [
        (Proxied, "other.test,"),
        (Proxied, "0.0.0.0:1, 10.0.0.0/8, 1.2.3.4/99, .0"),
        (Authenticated, "other.test,, 0.0.0.0 ,"),
        (Authenticated, "0.0.0.0:{port}"),
        (Authenticated, "0.0.0.0/8"),
        (Authenticated, "other.test,*"),
    ] {
        let case = remote_case(outcome, &format!("NO_PROXY={list}"));
        cases.push(case.env("HTTPS_PROXY", PROXY).env("NO_PROXY", list));
    }
    compare_with_kubectl(&fixture, &cases).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn known_kubeconfig_differences_from_kubectl() {
    let fixture = ConnectionFixture::new().await;
    let cases = [
        // kubectl falls back to plain HTTP.
        KubeconfigCase::refused("a server without a scheme", "starts with https://")
            .with_server_chain(&[])
            .cluster(json!({"server": "127.0.0.1:{port}"}))
            .with_kubectl_outcome(Anonymous),
        // kubectl prompts for a username and password.
        KubeconfigCase::new(Anonymous, "a user without credentials")
            .user(json!({"token": null}))
            .with_kubectl_outcome(Refused),
        // Go's `http.Client` sends credentials that are embedded in the URL.
        KubeconfigCase::new(Anonymous, "a password in the address")
            .with_server_chain(&[])
            .cluster(json!({"server": "http://alice:sesame@127.0.0.1:{port}"}))
            .with_kubectl_outcome(Authenticated),
    ];
    compare_with_kubectl(&fixture, &cases).await;
}
