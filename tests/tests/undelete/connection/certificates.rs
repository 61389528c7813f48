//! Compares how kubectl and this tool handle invalid and unusual certificates.

use serde_json::json;

use super::comparison::ConnectionOutcome::Authenticated;
use super::comparison::{KubeconfigCase, compare_with_kubectl};
use super::fixture::{CA_EXTENSION, CertSpec, ConnectionFixture, SERVER_SAN};

const CLIENT_AUTH_ONLY: &str = "extendedKeyUsage=clientAuth";
const UNKNOWN_EXTENSION: &str = "1.2.3.4=critical,ASN1:NULL";
const P_521: &str = "-algorithm EC -pkeyopt ec_paramgen_curve:P-521";
const RSA_1024: &str = "-algorithm RSA -pkeyopt rsa_keygen_bits:1024";
const RSA_2048: &str = "-algorithm RSA -pkeyopt rsa_keygen_bits:2048";

/// A defect that makes a certificate invalid.
struct TestCertDefect {
    name: &'static str,
    extensions: &'static [&'static str],
    valid_years: [u16; 2],
    /// The text that this tool's error must contain when it can identify the defect.
    expected_message: &'static str,
}

impl TestCertDefect {
    const fn new(
        name: &'static str,
        extensions: &'static [&'static str],
        expected_message: &'static str,
    ) -> Self {
        Self {
            name,
            extensions,
            valid_years: [2020, 2200],
            expected_message,
        }
    }

    fn cert_spec<'o>(&self, name: &'o str, issuer: &'o str) -> CertSpec<'o> {
        CertSpec::new(name, issuer, self.extensions)
            .with_validity(self.valid_years[0], self.valid_years[1])
    }
}

const ISSUER_DEFECTS: [TestCertDefect; 8] = [
    TestCertDefect {
        valid_years: [2020, 2021],
        ..TestCertDefect::new("expired", &[CA_EXTENSION], "expired on 2021-12-31")
    },
    TestCertDefect {
        valid_years: [2199, 2200],
        ..TestCertDefect::new("early", &[CA_EXTENSION], "not valid before 2199")
    },
    TestCertDefect::new(
        "no-ca",
        &["basicConstraints=CA:false"],
        "is not marked as a CA",
    ),
    TestCertDefect::new(
        "no-constraints",
        &["keyUsage=keyCertSign"],
        "is not marked as a CA",
    ),
    TestCertDefect::new(
        "no-signer",
        &[CA_EXTENSION, "keyUsage=digitalSignature,cRLSign"],
        "may not sign",
    ),
    TestCertDefect::new(
        "for-clients",
        &[CA_EXTENSION, CLIENT_AUTH_ONLY],
        "not meant for servers",
    ),
    TestCertDefect::new(
        "unknown-extension",
        &[CA_EXTENSION, UNKNOWN_EXTENSION],
        "critical extension",
    ),
    TestCertDefect::new(
        "for-other-names",
        &[
            CA_EXTENSION,
            "nameConstraints=critical,permitted;DNS:other.test",
        ],
        "NameConstraintViolation",
    ),
];

const SERVER_DEFECTS: [TestCertDefect; 6] = [
    TestCertDefect {
        valid_years: [2020, 2021],
        ..TestCertDefect::new("expired", &[SERVER_SAN], "expired on 2021-12-31")
    },
    TestCertDefect {
        valid_years: [2199, 2200],
        ..TestCertDefect::new("early", &[SERVER_SAN], "not valid before 2199")
    },
    TestCertDefect::new(
        "for-clients",
        &[SERVER_SAN, CLIENT_AUTH_ONLY],
        "not meant for servers",
    ),
    TestCertDefect::new(
        "unknown-extension",
        &[SERVER_SAN, UNKNOWN_EXTENSION],
        "critical extension",
    ),
    TestCertDefect::new(
        "other-name",
        &["subjectAltName=IP:127.0.0.2"],
        "not valid for name",
    ),
    TestCertDefect::new(
        "no-name",
        &["keyUsage=digitalSignature"],
        "not valid for name",
    ),
];

/// Issues the CA and a server certificate signed by it. The returned case serves that certificate
/// and trusts only that CA.
async fn case_with_ca(
    fixture: &ConnectionFixture,
    name: &str,
    authority: CertSpec<'_>,
    case: KubeconfigCase,
) -> KubeconfigCase {
    let server = format!("below-{name}");
    fixture.issue(authority).await;
    fixture
        .issue(CertSpec::new(&server, name, &[SERVER_SAN]))
        .await;
    case.with_ca(name).with_server_chain(&[&server])
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn invalid_issuer_receives_no_credentials() {
    let fixture = ConnectionFixture::new().await;
    let mut cases = Vec::new();
    for defect in &ISSUER_DEFECTS {
        let root = format!("root-{}", defect.name);
        let case = KubeconfigCase::refused(&root, defect.expected_message);
        cases.push(case_with_ca(&fixture, &root, defect.cert_spec(&root, &root), case).await);

        let intermediate = format!("middle-{}", defect.name);
        let case = KubeconfigCase::refused(&intermediate, "invalid peer certificate");
        let case = case_with_ca(
            &fixture,
            &intermediate,
            defect.cert_spec(&intermediate, "ca"),
            case,
        )
        .await;
        cases.push(
            case.with_ca("ca")
                .with_server_chain(&[&format!("below-{intermediate}"), &intermediate]),
        );
    }
    let path_len_zero = [CA_EXTENSION, ",pathlen:0"].concat();
    fixture
        .issue(CertSpec::new("last", "last", &[&path_len_zero]))
        .await;
    fixture
        .issue(CertSpec::new("surplus", "last", &[CA_EXTENSION]))
        .await;
    fixture
        .issue(CertSpec::new("too-deep", "surplus", &[SERVER_SAN]))
        .await;
    // Create a CA with the same subject as `ca` but a different key.
    fixture
        .sh("openssl req -x509 -key client.key -subj /CN=ca -days 60000 -out namesake.pem")
        .await;
    cases.extend([
        KubeconfigCase::refused("a chain that is too long", "UnknownIssuer")
            .with_ca("last")
            .with_server_chain(&["too-deep", "surplus"]),
        KubeconfigCase::refused("another CA", "UnknownIssuer").with_ca("last"),
        KubeconfigCase::refused("the server sends its own CA", "UnknownIssuer")
            .with_ca("last")
            .with_server_chain(&["server", "ca"]),
        KubeconfigCase::refused("another CA with the same name", "BadSignature")
            .with_ca("namesake"),
        KubeconfigCase::refused("an expired system CA", "expired")
            .cluster(json!({"certificate-authority": null}))
            .env("SSL_CERT_FILE", "root-expired.pem")
            .with_server_chain(&["below-root-expired"]),
    ]);
    compare_with_kubectl(&fixture, &cases).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn invalid_server_certificate_receives_no_credentials() {
    let fixture = ConnectionFixture::new().await;
    let mut cases = Vec::new();
    for defect in &SERVER_DEFECTS {
        fixture.issue(defect.cert_spec(defect.name, "ca")).await;
        cases.push(
            KubeconfigCase::refused(defect.name, defect.expected_message)
                .with_server_chain(&[defect.name]),
        );
        let directly_trusted = KubeconfigCase::refused(
            &format!("{}, trusted directly", defect.name),
            defect.expected_message,
        );
        cases.push(
            directly_trusted
                .with_server_chain(&[defect.name])
                .with_ca(defect.name),
        );
    }
    fixture
        .issue(CertSpec::new(
            "lone",
            "lone",
            &[CA_EXTENSION, SERVER_SAN, CLIENT_AUTH_ONLY],
        ))
        .await;
    fixture
        .sh(&format!(
            "cp server.key negative.key && openssl req -x509 -key negative.key -subj /CN=negative \
         -set_serial -5 -addext {SERVER_SAN} -out negative.pem"
        ))
        .await;
    cases.extend([
        KubeconfigCase::refused("a negative serial number", "has no certificate")
            .with_ca("negative")
            .with_server_chain(&["negative"]),
        KubeconfigCase::refused("self-signed, only for clients", "not meant for servers")
            .with_ca("lone")
            .with_server_chain(&["lone"]),
        KubeconfigCase::refused("a certificate without its key", "BadSignature")
            .with_server_key("client"),
        KubeconfigCase::refused("trusted directly, without its key", "BadSignature")
            .with_ca("server")
            .with_server_key("client"),
        KubeconfigCase::refused("another tls-server-name", "not valid for name")
            .cluster(json!({"tls-server-name": "other.test"})),
    ]);
    compare_with_kubectl(&fixture, &cases).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn accepts_same_unusual_certificates_as_kubectl() {
    let fixture = ConnectionFixture::new().await;
    let path_len_zero = [CA_EXTENSION, ",pathlen:0"].concat();
    let path_len_one = [CA_EXTENSION, ",pathlen:1"].concat();
    let name_constraints = "nameConstraints=critical,permitted;DNS:test";
    let usages = [
        CA_EXTENSION,
        "keyUsage=critical,keyCertSign",
        "extendedKeyUsage=serverAuth",
    ];
    // Microsoft's CA writes object identifiers (OIDs) of this length into certificates.
    let long_id = format!("1.3.6.1.4.1.311.21.8{}", ".16000000".repeat(9));
    let long_usage = format!("extendedKeyUsage={long_id},serverAuth");
    let long_extension = format!("{long_id}=ASN1:NULL");
    let roots = [
        (
            "long",
            CertSpec::new(
                "long",
                "long",
                &[CA_EXTENSION, &long_usage, &long_extension],
            ),
        ),
        ("version-1", CertSpec::new("version-1", "version-1", &[])),
        ("last", CertSpec::new("last", "last", &[&path_len_zero])),
        (
            "own-names",
            CertSpec::new("own-names", "own-names", &[CA_EXTENSION, name_constraints]),
        ),
        ("usages", CertSpec::new("usages", "usages", &usages)),
        (
            "eternal",
            CertSpec::new("eternal", "eternal", &[CA_EXTENSION]).with_validity(1, 9999),
        ),
        (
            "rsa",
            CertSpec::new("rsa", "rsa", &[&path_len_one]).with_key(RSA_2048),
        ),
        ("middle", CertSpec::new("middle", "rsa", &[CA_EXTENSION])),
    ];
    let mut cases = Vec::new();
    for (name, spec) in roots {
        cases.push(
            case_with_ca(
                &fixture,
                name,
                spec,
                KubeconfigCase::new(Authenticated, name),
            )
            .await,
        );
    }
    fixture
        .issue(CertSpec::new("lone", "lone", &[CA_EXTENSION, SERVER_SAN]))
        .await;
    fixture
        .issue(CertSpec::new("old-client", "ca", &[]).with_key(RSA_2048))
        .await;
    let old_client = json!({
        "token": null,
        "client-certificate": "old-client.pem",
        "client-key": "old-client.key",
    });
    // Create a CA bundle with a broken PEM block, and with an expired copy of the CA certificate
    // before the valid copy.
    fixture
        .sh(
            "openssl req -new -key ca.key -subj /CN=ca -out request && openssl ca -batch -notext \
         -config openssl.cnf -in request -selfsign -keyfile ca.key -startdate 20200101000000Z \
         -enddate 20210101000000Z -out former.pem && sed '2s/./!/' rsa.pem | cat - former.pem \
         ca.pem > bundle.pem",
        )
        .await;
    cases.extend([
        KubeconfigCase::new(Authenticated, "a chain")
            .with_ca("rsa")
            .with_server_chain(&["below-middle", "middle", "rsa"]),
        KubeconfigCase::new(Authenticated, "a bundle").with_ca("bundle"),
        KubeconfigCase::new(Authenticated, "the server's certificate as the CA").with_ca("server"),
        KubeconfigCase::new(Authenticated, "a self-signed server certificate")
            .with_ca("lone")
            .with_server_chain(&["lone"]),
        KubeconfigCase::new(Authenticated, "a system CA")
            .cluster(json!({"certificate-authority": null}))
            .env("SSL_CERT_FILE", "ca.pem"),
        KubeconfigCase::new(Authenticated, "a client certificate of version 1").user(old_client),
    ]);
    compare_with_kubectl(&fixture, &cases).await;
}

/// `ring` does not support these key types, and `webpki` is stricter than Go about these server
/// certificates.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn rejects_unsupported_certificates_that_kubectl_accepts() {
    let fixture = ConnectionFixture::new().await;
    let mut cases = Vec::new();
    for (kind, key) in [("P-521", P_521), ("RSA-1024", RSA_1024)] {
        let spec = CertSpec::new(kind, kind, &[CA_EXTENSION]).with_key(key);
        let case = KubeconfigCase::refused(&format!("a CA with {kind}"), kind);
        cases.push(case_with_ca(&fixture, kind, spec, case).await);
        let user = json!({
            "client-certificate": format!("{kind}.pem"),
            "client-key": format!("{kind}.key"),
        });
        cases.push(KubeconfigCase::refused(&format!("a client with {kind}"), kind).user(user));
    }
    fixture
        .issue(CertSpec::new("also-ca", "ca", &[CA_EXTENSION, SERVER_SAN]))
        .await;
    fixture
        .issue(CertSpec::new(
            "for-all",
            "ca",
            &[SERVER_SAN, "extendedKeyUsage=anyExtendedKeyUsage"],
        ))
        .await;
    cases.extend([
        KubeconfigCase::refused("a server that is an intermediate CA", "CaUsedAsEndEntity")
            .with_server_chain(&["also-ca"]),
        KubeconfigCase::refused("a server for any usage", "extended key usage")
            .with_server_chain(&["for-all"]),
    ]);
    let cases: Vec<KubeconfigCase> = cases
        .into_iter()
        .map(|case| case.with_kubectl_outcome(Authenticated))
        .collect();
    compare_with_kubectl(&fixture, &cases).await;
}
