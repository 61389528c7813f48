//! A real etcd that is the only member of its cluster, so that it serves as soon as it has started.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Child;
use std::time::Duration;

use serde_json::{Value, json};

use crate::cluster::wait_until;
use crate::gateway::{Gateway, encoded, number};
use crate::program::{Ports, Program, signal, url};
use crate::volume::Volume;

pub(crate) struct Single {
    process: Child,
    gateway: Gateway,
    output: PathBuf,
}

/// The name of a key. Only the entry that writes it has this text.
pub(crate) fn key(nth: i64) -> String {
    format!("key/{nth}.")
}

impl Single {
    /// `None` if etcd ends instead of serving.
    pub(crate) fn start(program: &Program, volume: &Volume, flags: &[&str]) -> Option<Self> {
        let ports = Ports::unused();
        let output = volume.folder.join("output");
        let process = program
            .command(&volume.data_dir(), ports)
            .args(["--initial-cluster", &format!("default={}", url(ports.peer))])
            .args(["--heartbeat-interval", "10", "--election-timeout", "50"])
            .args(["--snapshot-count", "100"])
            .args(flags)
            .stderr(File::create(&output).expect("a file"))
            .spawn();
        let mut etcd = Self {
            process: process.expect("the program"),
            gateway: program.gateway(ports),
            output,
        };
        let read = json!({"key": encoded("any")});
        wait_until("etcd serves or ends", || {
            let patience = Duration::from_secs(1);
            etcd.has_ended()
                || etcd
                    .gateway
                    .call_within(patience, "kv/range", &read)
                    .is_some()
        });
        if etcd.has_ended() { None } else { Some(etcd) }
    }

    fn has_ended(&mut self) -> bool {
        self.process.try_wait().expect("our process").is_some()
    }

    /// After this, its database has the cluster's version, and all that is in its log.
    pub(crate) fn stop(mut self) {
        wait_until("the cluster has a version", || {
            self.gateway.has_a_cluster_version()
        });
        signal(&self.process, "TERM");
        wait_until("etcd ends", || self.has_ended());
    }

    /// Its volume at one instant.
    pub(crate) fn copy(&self, volume: &Volume) -> Volume {
        signal(&self.process, "STOP");
        let copy = volume.copy();
        signal(&self.process, "CONT");
        copy
    }

    /// Whether it accepts a key. The value spans several sectors.
    pub(crate) fn put(&self, key: &str) -> bool {
        let put = json!({"key": encoded(key), "value": encoded(&"v".repeat(1500))});
        self.gateway.call("kv/put", &put).is_some()
    }

    /// Adds a megabyte to the log, and nothing to the database.
    pub(crate) fn lengthen_log(&self) {
        let absent_key = Value::from("eHh4".repeat(333_333));
        self.gateway
            .call("kv/deleterange", &json!({"key": absent_key}));
    }

    /// How many of the keys of [`key`] it has.
    pub(crate) fn keys(&self) -> i64 {
        let all = json!({"key": encoded("key/"), "range_end": encoded("key0"), "count_only": true});
        let response = self.gateway.call("kv/range", &all).unwrap_or_default();
        response.get("count").map_or(0, number)
    }

    pub(crate) fn revision(&self) -> i64 {
        let read = self
            .gateway
            .call("kv/range", &json!({"key": encoded("any")}));
        number(&read.expect("etcd serves")["header"]["revision"])
    }

    /// Removes all versions but the present ones.
    pub(crate) fn compact(&self) {
        let request = json!({"revision": self.revision(), "physical": true});
        assert!(self.gateway.call("kv/compaction", &request).is_some());
    }

    /// A number that raft has printed at its start: `newRaft 8e9e [peers: [], term: 2, commit: 7, …`.
    pub(crate) fn started_with(&self, name: &str) -> Option<u64> {
        let output = fs::read_to_string(&self.output).expect("a file");
        let (_, line) = output.split_once("newRaft")?;
        let (_, value) = line.split_once(&format!(" {name}: "))?;
        value.split([',', ']']).next()?.parse().ok()
    }
}

impl Drop for Single {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
