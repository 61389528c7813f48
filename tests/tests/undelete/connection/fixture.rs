//! A test shell with kubectl, certificates, kubeconfigs and a small etcd snapshot.

use std::{env, fs};

use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use scenarios::cli::{CommandOutput, TestShell};
use scenarios::{LocalAws, database};
use serde_json::{Value, json};

use super::server::StubApiServer;
use crate::undelete::manifests::merge_patch;

pub(super) const TOKEN: &str = "token-of-alice";
/// The dry-run command. It needs `--other-cluster`, because the snapshot is too small to identify
/// its cluster.
pub(super) const DRY_RUN: &str = "etcd-backup undelete --db db -n shop --dry-run --other-cluster";
pub(super) const EXEC_VERSION: &str = "client.authentication.k8s.io/v1";

/// X.509 extensions in `openssl` syntax.
pub(super) const CA_EXTENSION: &str = "basicConstraints=critical,CA:true";
pub(super) const SERVER_SAN: &str = "subjectAltName=IP:127.0.0.1,DNS:api.test";

/// Configuration for `openssl ca`, the only subcommand that can set both validity dates in all
/// OpenSSL versions.
const OPENSSL_CA: &str = "
[ca]
default_ca = own
[own]
database = issued
serial = serial
new_certs_dir = .
default_md = sha256
policy = names
unique_subject = no
[names]
commonName = supplied
";

pub(super) struct ConnectionFixture {
    pub(super) shell: TestShell,
}

/// A certificate to issue as `<name>.pem`, with its key in `<name>.key`.
pub(super) struct CertSpec<'o> {
    name: &'o str,
    issuer: &'o str,
    extensions: Vec<&'o str>,
    /// The flags for `openssl genpkey`.
    key: &'o str,
    first_year: u16,
    last_year: u16,
}

impl<'o> CertSpec<'o> {
    /// Describes a certificate, which is self-signed if `issuer` equals `name`. Without extensions,
    /// `openssl` before 3.2 issues a version 1 certificate.
    pub(super) fn new(name: &'o str, issuer: &'o str, extensions: &[&'o str]) -> Self {
        Self {
            name,
            issuer,
            extensions: extensions.to_vec(),
            key: "-algorithm EC -pkeyopt ec_paramgen_curve:P-256",
            first_year: 2020,
            last_year: 2200,
        }
    }

    pub(super) fn with_validity(self, first_year: u16, last_year: u16) -> Self {
        Self {
            first_year,
            last_year,
            ..self
        }
    }

    pub(super) fn with_key(self, key: &'o str) -> Self {
        Self { key, ..self }
    }
}

impl ConnectionFixture {
    /// Creates a fixture with the certificates `ca`, `server` and `client`, and a snapshot with one
    /// object.
    pub(super) async fn new() -> Self {
        let dirs = ["KUBERNETES", "PATH"].map(|name| {
            env::var(name).expect("`make test-kubernetes` should set KUBERNETES and PATH")
        });
        let shell = TestShell::new(&LocalAws::account()).env("PATH", &dirs.join(":"));
        let fixture = Self { shell };
        fixture.write("openssl.cnf", OPENSSL_CA);
        fixture.write("issued", "");
        fixture.write("serial", "01\n");
        fixture
            .issue(CertSpec::new("ca", "ca", &[CA_EXTENSION]))
            .await;
        fixture
            .issue(CertSpec::new("server", "ca", &[SERVER_SAN]))
            .await;
        fixture
            .issue(CertSpec::new(
                "client",
                "ca",
                &["extendedKeyUsage=clientAuth"],
            ))
            .await;
        fixture.save_config_maps(1);
        fixture
    }

    pub(super) fn write(&self, file: &str, text: &str) {
        fs::write(self.shell.file(file), text).unwrap();
    }

    pub(super) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.shell.file(file)).unwrap()
    }

    /// Runs a shell command, asserts that it succeeds and returns its stdout.
    pub(super) async fn sh(&self, line: &str) -> String {
        let output = self.shell.run_shell(line).await;
        assert_eq!(output.code, 0, "{line}: {output:?}");
        output.stdout
    }

    /// Writes the snapshot `db`, with the `ConfigMap`s `map-0` and so on in the namespace `shop`.
    pub(super) fn save_config_maps(&self, count: usize) {
        const CHECKSUM_LEN: usize = 32;
        let values = (0..count).map(|number| {
            let name = format!("map-{number}");
            let value = database::config_map("shop", &name, &[]);
            (format!("/registry/configmaps/shop/{name}"), value)
        });
        let path = self.shell.file("db");
        database::write(&path, values);
        // Strip the checksum: a missing one is accepted, but a wrong one is not.
        let bytes = fs::read(&path).unwrap();
        fs::write(path, &bytes[..bytes.len() - CHECKSUM_LEN]).unwrap();
    }

    pub(super) async fn issue(&self, spec: CertSpec<'_>) {
        let CertSpec {
            name,
            issuer,
            key,
            first_year,
            last_year,
            ..
        } = spec;
        let signer = if issuer == name {
            "-selfsign".to_owned()
        } else {
            format!("-cert {issuer}.pem")
        };
        self.write("extensions", &spec.extensions.join("\n"));
        let extensions = if spec.extensions.is_empty() {
            ""
        } else {
            "-extfile extensions"
        };
        self.sh(&format!(
            "openssl genpkey {key} -out {name}.key && openssl req -new -key {name}.key -subj \
             /CN={name} -out request && openssl ca -batch -notext -config openssl.cnf -in request \
             {signer} -keyfile {issuer}.key {extensions} -startdate {first_year:04}0101000000Z \
             -enddate {last_year}1231235959Z -out {name}.pem"
        ))
        .await;
    }

    pub(super) fn certificate(&self, name: &str) -> CertificateDer<'static> {
        CertificateDer::from_pem_slice(self.read(&format!("{name}.pem")).as_bytes()).unwrap()
    }

    /// Loads the certificate chain and signing key for a TLS server.
    pub(super) fn certified_key(&self, chain: &[String], key: &str) -> CertifiedKey {
        let key = PrivateKeyDer::from_pem_slice(self.read(&format!("{key}.key")).as_bytes());
        let chain = chain.iter().map(|name| self.certificate(name)).collect();
        CertifiedKey::new(chain, any_supported_type(&key.unwrap()).unwrap())
    }

    pub(super) fn default_certified_key(&self) -> CertifiedKey {
        self.certified_key(&["server".to_owned()], "server")
    }

    /// Builds the `status` with which a credential plugin returns the named certificate.
    pub(super) fn status_with_certificate(&self, name: &str) -> Value {
        json!({
            "clientCertificateData": self.read(&format!("{name}.pem")),
            "clientKeyData": self.read(&format!("{name}.key")),
        })
    }

    /// Performs a dry run, with `user` as a merge patch for the default kubeconfig user.
    pub(super) async fn dry_run(&self, server: &StubApiServer, user: Value) -> CommandOutput {
        let config = kubeconfig(json!({}), user).to_string();
        self.write(
            "config",
            &config.replace("{port}", &server.port.to_string()),
        );
        self.shell
            .run_shell(&format!("{DRY_RUN} --kubeconfig config"))
            .await
    }
}

/// A kubeconfig that trusts `ca` and has a token, with these merge patches. `{port}` stands for
/// the port of the server.
pub(super) fn kubeconfig(cluster: Value, user: Value) -> Value {
    let default_cluster =
        json!({"server": "https://127.0.0.1:{port}", "certificate-authority": "ca.pem"});
    json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "shop",
        "clusters": [{"name": "shop", "cluster": merge_patch(default_cluster, cluster)}],
        "users": [{"name": "alice", "user": merge_patch(json!({"token": TOKEN}), user)}],
        "contexts": [{"name": "shop", "context": {"cluster": "shop", "user": "alice"}}],
    })
}

/// Builds the patch for a user whose only credential is an exec plugin that runs the shell command
/// `line`.
pub(super) fn plugin_user(line: &str) -> Value {
    let exec = json!({
        "apiVersion": EXEC_VERSION,
        "command": "sh",
        "args": ["-c", line],
        "interactiveMode": "Never",
    });
    json!({"token": null, "exec": exec})
}

/// Builds the `ExecCredential` JSON that a credential plugin prints.
pub(super) fn exec_credential(status: &Value) -> String {
    json!({"apiVersion": EXEC_VERSION, "kind": "ExecCredential", "status": status}).to_string()
}
