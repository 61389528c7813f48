//! Three real etcds on this machine, which a test can pause, kill and copy.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::copy::MemberCopy;
use crate::gateway::{Gateway, encoded};

pub(crate) const MEMBERS: usize = 3;

pub(crate) struct Cluster {
    program: PathBuf,
    folder: PathBuf,
    members: [Member; MEMBERS],
}

struct Member {
    client_port: u16,
    peer_port: u16,
    process: Option<Child>,
}

impl Cluster {
    pub(crate) fn start(program: PathBuf) -> Self {
        let listen = || TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = |listener: &TcpListener| listener.local_addr().expect("an address").port();
        let listeners = [(); MEMBERS].map(|()| [listen(), listen()]);
        let members = listeners.map(|[client, peer]| Member {
            client_port: port(&client),
            peer_port: port(&peer),
            process: None,
        });
        let name = format!("etcds-{}-{}", std::process::id(), members[0].client_port);
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
        let mut cluster = Self {
            program,
            folder,
            members,
        };
        for member in 0..MEMBERS {
            cluster.start_member(member);
        }
        for member in 0..MEMBERS {
            cluster.wait_for(member);
        }
        cluster
    }

    pub(crate) fn start_member(&mut self, member: usize) {
        let url = |port| format!("http://127.0.0.1:{port}");
        let mut peers = Vec::new();
        for (name, peer) in self.members.iter().enumerate() {
            peers.push(format!("{name}={}", url(peer.peer_port)));
        }
        let client = url(self.members[member].client_port);
        let peer = url(self.members[member].peer_port);
        let process = Command::new(&self.program)
            // etcd takes each variable that begins with `ETCD_` for an option.
            .env_clear()
            .args(["--name", &member.to_string()])
            .arg("--data-dir")
            .arg(self.data_dir(member))
            .args(["--listen-client-urls", &client])
            .args(["--advertise-client-urls", &client])
            .args(["--listen-peer-urls", &peer])
            .args(["--initial-advertise-peer-urls", &peer])
            .args(["--initial-cluster", &peers.join(",")])
            // So that the logs have records of the members' own snapshots.
            .args(["--snapshot-count", "200"])
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        self.members[member].process = Some(process.expect("etcd starts"));
    }

    fn data_dir(&self, member: usize) -> PathBuf {
        self.folder.join(member.to_string())
    }

    pub(crate) fn gateway(&self, member: usize) -> Gateway {
        Gateway {
            port: self.members[member].client_port,
        }
    }

    /// Waits until a member has a leader, and has applied all that is committed.
    pub(crate) fn wait_for(&self, member: usize) {
        let read = json!({"key": encoded("any")});
        wait_until("a member answers", || {
            self.gateway(member)
                .call_within(Duration::from_secs(1), "kv/range", &read)
                .is_some()
        });
    }

    /// Sends a request that etcd must accept.
    pub(crate) fn insist(&self, path: &str, request: &Value) -> Value {
        let response = self.gateway(0).call(path, request);
        response.unwrap_or_else(|| panic!("etcd has refused {path}: {request}"))
    }

    pub(crate) fn leader(&self) -> usize {
        let is_leader = |member: &usize| {
            let status = self.gateway(*member).call("maintenance/status", &json!({}));
            status.is_some_and(|status| status["leader"] == status["header"]["member_id"])
        };
        (0..MEMBERS).find(is_leader).expect("a leader")
    }

    pub(crate) fn kill(&mut self, member: usize) {
        if let Some(mut process) = self.members[member].process.take() {
            process.kill().expect("it is our process");
            process.wait().expect("it ends");
        }
    }

    pub(crate) fn pause(&self, member: usize) {
        self.signal(member, "STOP");
    }

    pub(crate) fn resume(&self, member: usize) {
        self.signal(member, "CONT");
    }

    fn signal(&self, member: usize, signal: &str) {
        let process = self.members[member].process.as_ref().expect("it runs");
        let command = format!("kill -{signal} {}", process.id());
        let status = Command::new("sh").args(["-c", &command]).status();
        assert!(status.expect("a shell").success());
    }

    /// The files of a member at one instant, as a snapshot of its volume has them.
    pub(crate) fn copy(&self, member: usize) -> MemberCopy {
        loop {
            self.pause(member);
            let copy = MemberCopy::of(&self.data_dir(member));
            self.resume(member);
            // A leader applies an entry that the others have logged, and may log it only later.
            if copy.has_logged_what_it_applied() {
                return copy;
            }
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for member in 0..MEMBERS {
            self.kill(member);
        }
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

pub(crate) fn wait_until(what: &str, is_done: impl Fn() -> bool) {
    for _ in 0..300 {
        if is_done() {
            return;
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    panic!("waited in vain until {what}");
}
