//! A local three-member etcd cluster whose members a test can pause, kill and copy.

use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::binary::{EtcdBinary, EtcdPorts, signal, url};
use crate::copy::MemberCopy;
use crate::gateway::{GatewayClient, encode_base64};

pub(crate) const MEMBER_COUNT: usize = 3;

pub(crate) struct LocalEtcdCluster {
    program: EtcdBinary,
    dir: PathBuf,
    members: [LocalEtcdMember; MEMBER_COUNT],
}

struct LocalEtcdMember {
    ports: EtcdPorts,
    process: Option<Child>,
}

impl LocalEtcdCluster {
    pub(crate) fn start(program: EtcdBinary) -> Self {
        let members = [(); MEMBER_COUNT].map(|()| LocalEtcdMember {
            ports: EtcdPorts::allocate(),
            process: None,
        });
        let name = format!("etcds-{}-{}", std::process::id(), members[0].ports.client);
        let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
        let mut cluster = Self {
            program,
            dir,
            members,
        };
        for member in 0..MEMBER_COUNT {
            cluster.start_member(member);
        }
        for member in 0..MEMBER_COUNT {
            cluster.wait_until_ready(member);
        }
        cluster
    }

    pub(crate) fn start_member(&mut self, member: usize) {
        let mut peers = Vec::new();
        for (name, peer) in self.members.iter().enumerate() {
            peers.push(format!("{name}={}", url(peer.ports.peer)));
        }
        let process = self
            .program
            .command(&self.data_dir(member), self.members[member].ports)
            .args(["--name", &member.to_string()])
            .args(["--initial-cluster", &peers.join(",")])
            // Snapshot often, so that the WALs contain records of the members' own snapshots.
            .args(["--snapshot-count", "200"])
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        self.members[member].process = Some(process.expect("etcd should start"));
    }

    fn data_dir(&self, member: usize) -> PathBuf {
        self.dir.join(member.to_string())
    }

    pub(crate) fn gateway(&self, member: usize) -> GatewayClient {
        self.program.gateway(self.members[member].ports)
    }

    /// Waits until a member has a leader and has applied all committed entries.
    pub(crate) fn wait_until_ready(&self, member: usize) {
        let read = json!({"key": encode_base64("any")});
        wait_until("a member responds", || {
            self.gateway(member)
                .call_with_timeout(Duration::from_secs(1), "kv/range", &read)
                .is_some()
        });
    }

    /// Sends a request that etcd must accept.
    pub(crate) fn call_ok(&self, path: &str, request: &Value) -> Value {
        let response = self.gateway(0).call(path, request);
        response.unwrap_or_else(|| panic!("etcd rejected {path}: {request}"))
    }

    pub(crate) fn leader(&self) -> usize {
        let is_leader = |member: &usize| {
            let status = self.gateway(*member).call("maintenance/status", &json!({}));
            status.is_some_and(|status| status["leader"] == status["header"]["member_id"])
        };
        (0..MEMBER_COUNT)
            .find(is_leader)
            .expect("the cluster should have a leader")
    }

    pub(crate) fn kill(&mut self, member: usize) {
        if let Some(mut process) = self.members[member].process.take() {
            process.kill().expect("killing etcd should succeed");
            process.wait().expect("etcd should exit");
        }
    }

    pub(crate) fn pause(&self, member: usize) {
        self.signal(member, "STOP");
    }

    pub(crate) fn resume(&self, member: usize) {
        self.signal(member, "CONT");
    }

    fn signal(&self, member: usize, name: &str) {
        let process = self.members[member]
            .process
            .as_ref()
            .expect("etcd should be running");
        signal(process, name);
    }

    /// Copies a member's files at a single instant, as a volume snapshot would.
    pub(crate) fn copy(&self, member: usize) -> MemberCopy {
        for _ in 0..3000 {
            self.pause(member);
            let copy = MemberCopy::from_data_dir(&self.data_dir(member));
            self.resume(member);
            // Retry if the copy's database is ahead of its WAL. A leader may apply an entry as soon
            // as the followers have logged it, before the entry is in the leader's own WAL.
            if copy.has_supported_version() && copy.wal_covers_database() {
                return copy;
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        panic!("no copy of member {member} can be replayed");
    }
}

impl Drop for LocalEtcdCluster {
    fn drop(&mut self) {
        for member in 0..MEMBER_COUNT {
            self.kill(member);
        }
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

pub(crate) fn wait_until(description: &str, mut is_done: impl FnMut() -> bool) {
    for _ in 0..3000 {
        if is_done() {
            return;
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    panic!("timed out waiting until {description}");
}
