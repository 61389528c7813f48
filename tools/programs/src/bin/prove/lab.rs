//! Client for `tools/prove/lab.py`, which runs real etcd on loop mounts. The protocol is one
//! command and one response per line.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};

use crate::ProveResult;

/// A running `lab.py`. When its standard input closes, it stops everything that it started.
pub(crate) struct EtcdLab {
    stdin: ChildStdin,
    responses: Lines<BufReader<ChildStdout>>,
    _process: Child,
}

/// The result of running three members under write load.
#[derive(Debug, Deserialize)]
pub(crate) struct LoadRun {
    #[serde(rename = "etcd")]
    pub(crate) etcd_version: String,
    /// Acknowledged writes per second.
    #[serde(rename = "reached")]
    pub(crate) achieved_rate: f64,
    pub(crate) sets: Vec<ClonedSet>,
}

/// Clones of the members' volumes.
#[derive(Debug, Deserialize)]
pub(crate) struct ClonedSet {
    /// The intended time between the first and the last clone, in seconds.
    pub(crate) skew: f64,
    /// The time of each member's clone, in seconds after the first clone.
    #[serde(rename = "after")]
    pub(crate) clone_offsets: BTreeMap<String, f64>,
    pub(crate) images: BTreeMap<String, PathBuf>,
    /// The highest revision acknowledged before the first clone.
    pub(crate) acknowledged: i64,
}

impl ClonedSet {
    /// Returns the measured time between the first and last clones, in seconds.
    pub(crate) fn actual_skew(&self) -> f64 {
        self.clone_offsets.values().copied().fold(0.0, f64::max)
    }

    /// Returns the members in the order in which they were cloned.
    pub(crate) fn clone_order(&self) -> Vec<&str> {
        let mut members: Vec<(&String, &f64)> = self.clone_offsets.iter().collect();
        members.sort_by(|(_, left), (_, right)| left.total_cmp(right));
        members
            .into_iter()
            .map(|(member, _)| member.as_str())
            .collect()
    }
}

/// The result of writing to the started members and comparing their data.
#[derive(Debug, Deserialize)]
pub(crate) struct MemberDataComparison {
    /// The members' revision when they started.
    pub(crate) revision: i64,
    /// The reason why the members do not form one healthy etcd cluster, if any.
    #[serde(rename = "wrong")]
    pub(crate) problem: Option<String>,
}

impl EtcdLab {
    pub(crate) fn open(tools: &Path, work: &Path) -> ProveResult<Self> {
        let mut process = Command::new("python3")
            .arg("tools/prove/lab.py")
            .args([tools, work])
            .env("PYTHONPATH", "tools/fixtures")
            .env("PYTHONDONTWRITEBYTECODE", "1")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let stdin = process
            .stdin
            .take()
            .ok_or("the lab has no standard input")?;
        let stdout = process
            .stdout
            .take()
            .ok_or("the lab has no standard output")?;
        Ok(Self {
            stdin,
            responses: BufReader::new(stdout).lines(),
            _process: process,
        })
    }

    pub(crate) async fn run_load(
        &mut self,
        rate: u32,
        skews: &[f64],
        sets: u32,
    ) -> ProveResult<LoadRun> {
        self.send(json!({"do": "load", "rate": rate, "skews": skews, "sets": sets}))
            .await
    }

    /// Starts members, each on a fresh clone of its image.
    pub(crate) async fn start(&mut self, images: &BTreeMap<String, PathBuf>) -> ProveResult {
        self.send(json!({"do": "start", "images": images})).await
    }

    /// Waits up to `seconds` for the members to become healthy, and returns those that did not.
    pub(crate) async fn unhealthy_members(&mut self, seconds: u32) -> ProveResult<Vec<String>> {
        self.send(json!({"do": "unhealthy", "seconds": seconds}))
            .await
    }

    /// Writes through each member and compares all members' data, with a timeout of `seconds`.
    pub(crate) async fn compare(&mut self, seconds: u32) -> ProveResult<MemberDataComparison> {
        self.send(json!({"do": "compare", "seconds": seconds}))
            .await
    }

    /// Removes a member from the etcd cluster, adds it again, and starts it on a blank volume.
    pub(crate) async fn join(&mut self, member: &str) -> ProveResult {
        self.send(json!({"do": "join", "member": member})).await
    }

    /// Stops all members.
    pub(crate) async fn stop(&mut self) -> ProveResult {
        self.send(json!({"do": "stop"})).await
    }

    pub(crate) async fn delete_clones(&mut self, set: &ClonedSet) -> ProveResult {
        self.send(json!({"do": "drop", "images": set.images.values().collect::<Vec<_>>()}))
            .await
    }

    async fn send<T: DeserializeOwned>(&mut self, command: Value) -> ProveResult<T> {
        #[derive(Deserialize)]
        #[serde(rename_all = "kebab-case")]
        enum LabResponse {
            Done(Value),
            Failed(String),
        }
        self.stdin
            .write_all(format!("{command}\n").as_bytes())
            .await?;
        let line = self
            .responses
            .next_line()
            .await?
            .ok_or("the lab process exited")?;
        match serde_json::from_str(&line)? {
            LabResponse::Done(value) => Ok(serde_json::from_value(value)?),
            LabResponse::Failed(reason) => Err(format!("{command}: {reason}").into()),
        }
    }
}
