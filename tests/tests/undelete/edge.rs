//! The way to the cluster, and all that is checked before the first write.

use std::cell::Cell;

use scenarios::kubernetes::TOKENS;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

use super::*;

/// A team that has lost a `ConfigMap` and a Secret.
async fn bereft(name: &str) -> Team<'static> {
    let team = Team::new(name).await;
    team.create(config_map("a")).await;
    team.create(secret("a", "first")).await;
    team.save().await;
    team.delete("configmaps/a").await;
    team.delete("secrets/a").await;
    team
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn nothing_is_written_in_a_dry_run_without_a_yes_or_from_a_damaged_file() {
    let team = bereft("careful").await;
    let mut bytes = std::fs::read(team.shell.file("db")).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    std::fs::write(team.shell.file("damaged"), bytes).unwrap();
    for (flags, code, words) in [
        ("--db db -n careful --dry-run", 0, "creates 2 objects"),
        ("--db db -n careful --dry-run --yes", 0, "Secret careful a"),
        ("--db db -n careful", 1, "nobody can confirm this"),
        (
            "--db db -n carefull --yes",
            1,
            "does not have such an object",
        ),
        ("--db damaged -n careful --yes", 2, "its SHA-256 is wrong"),
    ] {
        let reads = async |call: between::Call| {
            assert!(!call.writes(), "{flags}: {}", call.path());
            call.pass(&team).await
        };
        let ran = Between::run(&team, &format!("undelete {flags}"), reads).await;
        assert!(
            ran.code == code && ran.words().contains(words),
            "{flags}: {ran:?}"
        );
    }
    let dry = team
        .shell
        .run("undelete --db db -n careful --kind secret --dry-run")
        .await;
    team.sh(&format!("{} --yes", dry.next_command())).await;
    assert!(team.get("secrets/a").await.is_object() && team.get("configmaps/a").await.is_null());
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn a_missing_permission_is_named_before_the_first_write() {
    let team = bereft("guests").await;
    team.write(
        "guest",
        &team
            .cluster
            .kubeconfig("guests")
            .to_string()
            .replace(TOKENS[0], TOKENS[1]),
    );
    let run = async || {
        team.shell
            .run(&format!("{} --kubeconfig guest", team.all()))
            .await
    };
    let blind = run().await;
    assert!(
        blind.code == 1 && blind.words().contains("cannot get resource 'namespaces'"),
        "{blind:?}"
    );
    let grant = |role: &str, rules: &str| {
        format!(
            "kubectl create clusterrole {role} {rules} && kubectl create clusterrolebinding \
             {role} --clusterrole {role} --user guest"
        )
    };
    team.sh(&grant("guest-reads", "--verb get --resource ns,cm,secret"))
        .await;
    team.sh(&grant("guest-writes", "--verb create,patch --resource cm"))
        .await;
    until("the roles hold", async || {
        team.shell
            .line("kubectl auth can-i patch cm --as guest")
            .await
            .code
            == 0
    })
    .await;
    let ran = run().await;
    assert!(
        ran.code == 1
            && ran
                .words()
                .contains("cluster: create secrets in guests, patch secrets in guests."),
        "{ran:?}"
    );
    assert!(team.get("configmaps/a").await.is_null());
    team.undeletes("--kind cm --kubeconfig guest").await;
}

/// A proxy that leads only to the API server.
async fn tunnel(listener: &TcpListener, to: &str, used: &Cell<bool>) {
    loop {
        let mut client = BufReader::new(listener.accept().await.unwrap().0);
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") && client.read_line(&mut head).await.unwrap() > 0 {}
        // The Base64 is that of `me:s@cret`.
        used.set(
            head.starts_with(&format!("CONNECT {to} ")) && head.contains("Basic bWU6c0BjcmV0"),
        );
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
        let mut server = TcpStream::connect(to).await.unwrap();
        tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
    }
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn the_kubeconfig_means_what_it_means_to_kubectl() {
    let team = bereft("connected").await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let credential = json!({"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": TOKENS[0]}});
    team.write("token", &format!("{}\n", TOKENS[0]));
    team.write("credential", &credential.to_string());
    let plugin = |line: &str| json!({"token": null, "exec": {"apiVersion": credential["apiVersion"], "command": "sh", "args": ["-c", line], "interactiveMode": "Never"}});
    let run = async |cluster: Value, user: Value| {
        let mut config = team.cluster.kubeconfig("connected");
        config["clusters"][0]["cluster"] = merged(config["clusters"][0]["cluster"].take(), cluster);
        config["users"][0]["user"] = merged(config["users"][0]["user"].take(), user);
        team.write(
            "second",
            &merged(config, json!({"current-context": null})).to_string(),
        );
        // Neither program takes a proxy from the environment for this machine, or minds a file that
        // does not exist.
        let shell = team
            .shell
            .clone()
            .env("KUBECONFIG", "absent:second")
            .env("HTTPS_PROXY", "http://127.0.0.1:1");
        let ours = shell
            .line(&format!(
                "etcd-backup {} --dry-run --context k8s.example.com",
                team.all()
            ))
            .await;
        let theirs = shell
            .line("kubectl --context k8s.example.com get --raw /api/v1/namespaces/default")
            .await;
        assert_eq!(ours.code == 0, theirs.code == 0, "{ours:?} {theirs:?}");
        assert!(!ours.words().contains(TOKENS[0]), "{ours:?}");
        ours.words()
    };
    let (used, proxy) = (
        Cell::new(false),
        json!({"proxy-url": format!("http://me:s%40cret@{}", listener.local_addr().unwrap())}),
    );
    tokio::select! {
        () = tunnel(&listener, team.cluster.url.trim_start_matches("https://"), &used) => {}
        words = run(proxy, plugin("cat credential")) => assert!(words.contains("ConfigMap") && used.get(), "{words}"),
    }
    team.sh(
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext \
         subjectAltName=IP:127.0.0.1 -keyout key -out other",
    )
    .await;
    for (cluster, user, words) in [
        (
            json!({}),
            json!({"token": null, "tokenFile": "token"}),
            "ConfigMap",
        ),
        (
            json!({}),
            json!({"token": "two\nlines"}),
            "its token has a line end",
        ),
        (
            json!({"certificate-authority": "other"}),
            json!({}),
            "invalid peer certificate",
        ),
        (
            json!({"tls-server-name": "other.example.com"}),
            json!({}),
            "not valid for name",
        ),
        (
            json!({}),
            json!({"token": "expired"}),
            "does not accept your credentials",
        ),
        (
            json!({}),
            plugin("cat credential; false"),
            "plugin for credentials has failed",
        ),
    ] {
        let told = run(cluster, user).await;
        assert!(told.contains(words), "{told}");
    }
}
