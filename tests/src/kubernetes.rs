//! A real Kubernetes control plane on loopback: etcd, kube-apiserver and kube-controller-manager,
//! without a kubelet or storage driver. `make test-kubernetes` installs the binaries.

use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use std::{env, iter};

use axum::body::{Body, Bytes, to_bytes};
use axum::http::{Method, Request, Response};
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use serde_json::{Value, json};

use crate::disk::{SparseBlocks, read_sparse_blocks};
use crate::wait;

/// Bearer tokens for an administrator and for the user `guest`, who has no role.
pub const TOKENS: [&str; 2] = ["token-of-admin", "token-of-guest"];

/// Options for starting a test control plane.
#[derive(Default)]
pub struct KubernetesOptions {
    /// Whether to run Kubernetes 1.20.
    pub old_version: bool,
    /// Whether to omit the controller manager.
    pub no_controllers: bool,
    /// The API server's `EncryptionConfiguration`.
    pub encryption: Option<String>,
    /// A gzipped snapshot file with etcd's initial data.
    pub data: Option<PathBuf>,
    /// Whether the controller manager uses leader election, which renews a Lease every two seconds.
    pub leader_election: bool,
    /// How often the API server compacts etcd. The default is five minutes.
    pub compaction_interval: Option<Duration>,
}

impl KubernetesOptions {
    fn compaction_flag(&self) -> String {
        match self.compaction_interval {
            Some(period) => format!("--etcd-compaction-interval={}s", period.as_secs()),
            None => String::new(),
        }
    }

    fn controller_flags(&self) -> String {
        // Use long timeouts, because a leader exits if a busy machine delays its Lease renewal.
        let election = if self.leader_election {
            "--leader-elect-lease-duration=120s --leader-elect-renew-deadline=100s"
        } else {
            "--leader-elect=false"
        };
        let insecure_port = if self.old_version { "--port=0" } else { "" };
        format!("{election} {insecure_port}")
    }
}

/// A running Kubernetes control plane. Its processes exit when their standard input closes, so they
/// do not outlive a killed test.
pub struct LocalKubernetes {
    directory: PathBuf,
    /// A `PATH` value that includes the Kubernetes and etcd binaries.
    pub path: String,
    etcd: String,
    /// The address of the API server.
    pub url: String,
    /// The URL of `kubectl proxy`, which needs neither TLS nor a token.
    proxy_url: String,
    processes: Vec<Child>,
    /// Serializes data directory copies, so that one copy cannot resume etcd while another is in
    /// progress.
    copy_lock: Mutex<()>,
}

impl LocalKubernetes {
    /// Starts a control plane and waits until it is ready.
    pub async fn start(options: KubernetesOptions) -> Self {
        let [client, peer, secure, proxy_port] = [(); 4].map(|()| free_port());
        let directory = env::temp_dir().join(format!("kubernetes-{}-{secure}", std::process::id()));
        fs::create_dir_all(&directory).expect("the directory should be created");
        let names = iter::repeat_n("OLD_KUBERNETES", usize::from(options.old_version))
            .chain(["KUBERNETES", "PATH"]);
        let path: Vec<String> = names
            .map(|name| env::var(name).expect("`make test-kubernetes` should set this"))
            .collect();
        let local_url = |scheme, port| format!("{scheme}://127.0.0.1:{port}");
        let etcd = local_url("http", client);
        let url = local_url("https", secure);
        let peer = local_url("http", peer);
        let mut cluster = Self {
            directory,
            path: path.join(":"),
            etcd,
            url,
            proxy_url: local_url("http", proxy_port),
            processes: Vec::new(),
            copy_lock: Mutex::new(()),
        };
        cluster.run(
            "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext \
             subjectAltName=IP:127.0.0.1 -keyout key -out cert",
        );
        let write = |name, text: String| {
            fs::write(cluster.directory.join(name), text).expect("write should succeed");
        };
        write(
            "tokens",
            format!(
                "{},admin,1,system:masters\n{},guest,2\n",
                TOKENS[0], TOKENS[1]
            ),
        );
        write("config", cluster.kubeconfig("default").to_string());
        let encryption_flag = options
            .encryption
            .clone()
            .map(|text| write("encryption", text))
            .map(|()| "--encryption-provider-config=encryption");
        if let Some(data) = &options.data {
            // From etcd 3.6 on, only etcdutl restores a snapshot file.
            cluster.run(&format!(
                "gzip -dc '{}' > begin.db && $(command -v etcdutl || echo etcdctl) snapshot \
                 restore begin.db --data-dir=data --initial-advertise-peer-urls={peer} \
                 --initial-cluster=default={peer}",
                data.display()
            ));
        }
        let etcd = cluster.etcd.clone();
        cluster.spawn(&format!(
            "etcd --data-dir=data --listen-client-urls={etcd} --advertise-client-urls={etcd} \
             --listen-peer-urls={peer} --initial-advertise-peer-urls={peer} \
             --initial-cluster=default={peer}"
        ));
        // The addresses are in ranges reserved for documentation and benchmarks, and nothing
        // connects to them. The Service IP and port ranges are wide, so that a test is unlikely to
        // be assigned the address or port of a Service that another test has just deleted and is
        // about to restore.
        cluster.spawn(&format!(
            "kube-apiserver --etcd-servers={etcd} --bind-address=127.0.0.1 --secure-port={secure} \
             --tls-cert-file=cert --tls-private-key-file=key --cert-dir=certs \
             --token-auth-file=tokens --authorization-mode=RBAC --advertise-address=192.0.2.1 \
             --endpoint-reconciler-type=none --service-cluster-ip-range=198.18.0.0/16 \
             --service-node-port-range=30000-65535 \
             --service-account-issuer=https://issuer.invalid --service-account-key-file=cert \
             --service-account-signing-key-file=key {} {}",
            encryption_flag.unwrap_or_default(),
            options.compaction_flag()
        ));
        cluster.spawn(&format!(
            "kubectl proxy --address=127.0.0.1 --port={proxy_port}"
        ));
        let exists = async |cluster: &Self, path| {
            cluster
                .forward(Request::get(path).body(Bytes::new()).unwrap())
                .await
                .is_some_and(|response| response.status() == 200)
        };
        poll_until("the API server is ready", async || {
            exists(&cluster, "/readyz").await
                && exists(&cluster, "/api/v1/namespaces/kube-system").await
                && exists(&cluster, "/api/v1/namespaces/default").await
        })
        .await;
        if !options.no_controllers {
            cluster.spawn(&format!(
                "kube-controller-manager --kubeconfig=config --secure-port=0 --root-ca-file=cert \
                 --service-account-private-key-file=key --kube-api-qps=500 --kube-api-burst=1000 \
                 --pvclaimbinder-sync-period=1s --flex-volume-plugin-dir=flex {}",
                options.controller_flags()
            ));
            poll_until("the controllers run", async || {
                exists(
                    &cluster,
                    "/api/v1/namespaces/default/serviceaccounts/default",
                )
                .await
            })
            .await;
        }
        cluster
    }

    /// Returns an administrator's kubeconfig with `namespace` as the default.
    pub fn kubeconfig(&self, namespace: &str) -> Value {
        json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "k8s.example.com",
            "clusters": [{"name": "it", "cluster": {"server": self.url, "certificate-authority": self.directory.join("cert")}}],
            "users": [{"name": "it", "user": {"token": TOKENS[0]}}],
            "contexts": [{"name": "k8s.example.com", "context": {"cluster": "it", "user": "it", "namespace": namespace}}],
        })
    }

    fn shell(&self, line: &str) -> Command {
        let mut shell = Command::new("/bin/sh");
        let variables = [
            ("PATH", &*self.path),
            ("HOME", "."),
            ("KUBECONFIG", "config"),
            ("ETCDCTL_ENDPOINTS", &self.etcd),
            // These short-lived Go programs have small heaps, which need not be collected as often.
            ("GOGC", "300"),
        ];
        shell
            .args(["-c", line])
            .current_dir(&self.directory)
            .env_clear()
            .envs(variables);
        shell
    }

    fn spawn(&mut self, line: &str) {
        let name = line.split(' ').next().unwrap_or_default();
        let line = format!(
            "{line} > {name}.log 2>&1 & echo $! > {name}.pid; read -r _; kill -KILL $!; rm -rf \
             data copies"
        );
        self.processes.push(
            self.shell(&line)
                .stdin(Stdio::piped())
                .spawn()
                .expect("the shell should start"),
        );
    }

    /// Runs a shell command and asserts that it succeeds. `kubectl` and `etcdctl` are configured
    /// for this control plane.
    pub fn run(&self, line: &str) {
        let output = wait::blocking(&format!("`{line}` ends"), || self.shell(line).output())
            .expect("the shell should start");
        assert!(
            output.status.success(),
            "{line}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }

    /// Sends a request as an administrator. Returns `None` if there is no response.
    pub async fn forward(&self, mut request: Request<Bytes>) -> Option<Response<Bytes>> {
        *request.uri_mut() = format!("{}{}", self.proxy_url, request.uri())
            .parse()
            .expect("the URL should parse");
        send_request(request).await
    }

    /// Sends an API request that must succeed, and returns the response, or `null` if a GET finds
    /// no object. Patches are JSON merge patches.
    pub async fn call(&self, method: Method, path: &str, body: &Value) -> Value {
        let content_type = if method == Method::PATCH {
            "application/merge-patch+json"
        } else {
            "application/json"
        };
        let (is_read, bytes) = (
            method == Method::GET,
            if body.is_null() {
                Bytes::new()
            } else {
                body.to_string().into()
            },
        );
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header("Content-Type", content_type)
            .body(bytes);
        let response = self
            .forward(request.expect("the request should be valid"))
            .await
            .expect("the API server should respond");
        if is_read && response.status() == 404 {
            return Value::Null;
        }
        assert!(
            response.status().is_success(),
            "{path}: {:?}",
            response.body()
        );
        serde_json::from_slice(response.body()).expect("the response should be JSON")
    }

    /// Forces etcd to commit its pending batch by requesting a hash (`store.Hash`).
    async fn force_commit(&self) {
        let request = Request::post(format!("{}/v3/maintenance/hash", self.etcd)).body("{}".into());
        let response = send_request(request.expect("the request should be valid"))
            .await
            .expect("etcd should respond");
        assert!(response.status().is_success(), "{response:?}");
    }

    /// Writes a snapshot file.
    pub async fn save(&self, to: &Path) {
        self.force_commit().await;
        self.run(&format!("etcdctl snapshot save '{}'", to.display()));
    }

    /// Makes a crash-consistent copy of etcd's data directory. The copy is removed when the control
    /// plane stops.
    pub async fn copy_data_directory(&self) -> PathBuf {
        self.force_commit().await;
        let _guard = self
            .copy_lock
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let copies = self.directory.join("copies");
        fs::create_dir_all(&copies).expect("the directory should be created");
        let number = fs::read_dir(&copies)
            .expect("the directory should exist")
            .count();
        let copy = copies.join(number.to_string());
        self.run(&format!(
            "kill -STOP $(cat etcd.pid); cp -r data '{}'; kill -CONT $(cat etcd.pid)",
            copy.display()
        ));
        copy
    }

    /// Returns a crash-consistent image of etcd's volume.
    pub async fn volume(&self) -> SparseBlocks {
        self.modified_volume("true").await
    }

    /// Returns an image of etcd's volume after running the shell command `change` in a copy of the
    /// data directory.
    pub async fn modified_volume(&self, change: &str) -> SparseBlocks {
        let copy = self.copy_data_directory().await;
        self.run(&format!(
            "cd '{}' && ({change}) && mkdir -p volume/var/etcd/data && mv member \
             volume/var/etcd/data && PATH=$PATH:/sbin:/usr/sbin mke2fs -q -t ext4 -b 4096 -d \
             volume image 400M",
            copy.display()
        ));
        let blocks =
            read_sparse_blocks(File::open(copy.join("image")).expect("the image should open"));
        // Keep the empty directory, because copies are numbered by counting the directories.
        self.run(&format!("cd '{}' && rm -r volume image", copy.display()));
        blocks
    }

    /// Compacts etcd's history up to `revision`.
    pub fn compact(&self, revision: &str) {
        self.run(&format!("etcdctl compact --physical {revision}"));
    }

    /// Waits until etcd has compacted this revision away.
    pub async fn wait_for_compaction(&self, revision: i64) {
        let read = format!("etcdctl get any-key --rev={revision}");
        poll_until("the revision is compacted", async || {
            let output = wait::blocking("etcdctl exits", || self.shell(&read).output())
                .expect("the shell should start");
            // `ErrGRPCCompacted` in etcd's `api/v3rpc/rpctypes/error.go`.
            String::from_utf8_lossy(&output.stderr).contains("has been compacted")
        })
        .await;
    }
}

async fn send_request(request: Request<Bytes>) -> Option<Response<Bytes>> {
    // Connections are not reused, because a connection would be bound to one test's tokio runtime.
    let http = Client::builder(TokioExecutor::new())
        .pool_max_idle_per_host(0)
        .build_http();
    let label = format!("{} responds", request.uri());
    wait::with_timeout(&label, async {
        let (head, body) = http
            .request(request.map(Body::from))
            .await
            .ok()?
            .into_parts();
        Some(Response::from_parts(
            head,
            to_bytes(Body::new(body), usize::MAX).await.ok()?,
        ))
    })
    .await
}

/// Returns a free port below Linux's ephemeral range, which starts at 32768, so that no outgoing
/// connection takes it before it is bound.
fn free_port() -> u16 {
    const FIRST_PORT: u32 = 12_000;
    const PORT_COUNT: u32 = 16_000;
    static ATTEMPTS: AtomicU32 = AtomicU32::new(0);
    // Spread out the starting ports of concurrent test processes.
    let start = std::process::id() % 32 * 500;
    let next = |_| FIRST_PORT + (start + ATTEMPTS.fetch_add(1, Ordering::Relaxed)) % PORT_COUNT;
    (0..PORT_COUNT)
        .filter_map(|attempt| u16::try_from(next(attempt)).ok())
        .find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok())
        .expect("a port should be free")
}

/// Like [`wait::until`], but it polls less often, because a check often starts `kubectl`.
pub async fn poll_until(label: &str, condition: impl AsyncFn() -> bool) {
    let polling = async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    };
    wait::with_timeout(label, polling).await;
}
