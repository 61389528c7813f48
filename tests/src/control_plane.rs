//! A running kops cluster: Auto Scaling groups whose instances attach the volumes, the etcd members
//! on them, and etcd-manager's backup stores.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::bucket::TestBucket;
use crate::cli::TestShell;
use crate::disk::SparseBlocks;
use crate::function::TestFunction;
use crate::kops::KopsVolume;
use crate::{DiskFixture, KopsCluster, LocalAccount, REGION, RawVolume, clock};

/// The name of the kops state store bucket.
pub const STATE_BUCKET: &str = "state-store";

/// A running cluster.
pub struct ControlPlane<'a> {
    /// The cluster's volumes, as kops created them.
    pub kops: KopsCluster<'a>,
    /// The kops state bucket, which holds the backup stores.
    pub state: TestBucket,
    account: &'a LocalAccount,
}

/// When etcd-manager adds a member that has a blank volume.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Joining {
    /// As soon as the volume is attached and all other members are running.
    Automatic,
    /// Only after [`ControlPlane::remove_member`], as before etcd-manager v3.0.20260531.
    AfterRemoval,
}

/// The state and history of an account's Auto Scaling groups.
#[derive(Debug, Deserialize)]
pub struct GroupHistory {
    /// The groups, by name.
    pub groups: BTreeMap<String, SimulatedGroup>,
    /// Volume pairs where a restored member ran at the same time as an original one.
    #[serde(rename = "mixed")]
    pub mixed_volumes: Vec<[String; 2]>,
    /// The times, in seconds, at which `main` lost and regained a quorum of running nodes.
    pub outages: Vec<(f64, Option<f64>)>,
}

/// An Auto Scaling group.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct SimulatedGroup {
    /// The minimum size.
    pub min: u32,
    /// The desired capacity.
    pub desired: u32,
    /// The maximum size.
    pub max: u32,
    /// All instances that the group has ever launched.
    pub nodes: Vec<SimulatedNode>,
}

/// An instance in an Auto Scaling group.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct SimulatedNode {
    /// The instance ID (`i-…`).
    pub id: String,
    /// The EC2 instance state name.
    pub state: String,
    /// The etcd volumes that the instance has mounted.
    pub volumes: Vec<String>,
}

impl<'a> KopsCluster<'a> {
    /// Starts up to three simulated members. Their volumes come from a real etcd cluster in which
    /// member `a` lags behind.
    pub async fn start(self) -> ControlPlane<'a> {
        self.start_with_disks(|member| DiskFixture::for_member(member))
            .await
    }

    /// Starts simulated members on the disks that `member_disk` returns for each member name.
    pub async fn start_with_disks(self, member_disk: fn(&str) -> DiskFixture) -> ControlPlane<'a> {
        self.account
            .control
            .put("members", &json!({"region": REGION}))
            .await;
        for volume in self.volumes() {
            self.account
                .set_volume_contents(&volume.id, &member_disk(&volume.member).blocks)
                .await;
        }
        self.launch("3.5.16").await
    }

    /// Starts a new cluster with the real `etcd` binary running for each member.
    pub async fn start_real(self, etcd: &Path, version: &str, flags: &[&str]) -> ControlPlane<'a> {
        self.account
            .control
            .put(
                "members",
                &json!({"region": REGION, "etcd": etcd, "flags": flags}),
            )
            .await;
        self.launch(version).await
    }

    /// Creates the backup stores, and Auto Scaling groups with the names, tags and lifecycle hook
    /// of kops 1.30.
    async fn launch(self, version: &str) -> ControlPlane<'a> {
        let plane = ControlPlane {
            state: self.account.bucket(STATE_BUCKET).await,
            account: self.account,
            kops: self,
        };
        let first = plane
            .kops
            .volumes()
            .next()
            .expect("the cluster should have a volume")
            .etcd
            .clone();
        let members: Vec<&KopsVolume> = plane
            .kops
            .volumes()
            .filter(|volume| volume.etcd == first)
            .collect();
        for KopsVolume { member, zone, .. } in &members {
            let roles = ["k8s.io/role/master", "k8s.io/role/control-plane"];
            plane
                .add_group(
                    &format!("master-{member}.masters"),
                    &roles,
                    json!({"zones": [zone], "hook_seconds": 300}),
                )
                .await;
        }
        let spec = json!({"memberCount": members.len(), "etcdVersion": version}).to_string();
        for volume in plane
            .kops
            .volumes()
            .filter(|volume| volume.member == members[0].member)
        {
            plane
                .state
                .put(
                    &plane.control_key(&volume.etcd, "etcd-cluster-spec"),
                    spec.clone(),
                )
                .await;
            plane
                .state
                .put(
                    &plane.control_key(&volume.etcd, "etcd-cluster-created"),
                    r#"{"timestamp":1}"#,
                )
                .await;
            for key in plane.old_backup_keys(&volume.etcd) {
                plane.state.put(&key, "{}").await;
            }
        }
        plane
    }
}

impl ControlPlane<'_> {
    /// Returns a shell with `KOPS_STATE_STORE` set.
    pub fn cli(&self) -> TestShell {
        TestShell::new(self.account).env("KOPS_STATE_STORE", &format!("s3://{STATE_BUCKET}"))
    }

    /// Returns the `recover` function, configured with the cluster's backup stores.
    pub fn recover_function(&self) -> TestFunction {
        let store = format!("s3://{STATE_BUCKET}/{{cluster}}/backups/etcd/{{etcd_cluster}}");
        TestFunction::named("recover")
            .account(self.account)
            .env("STORE", &store)
    }

    /// Returns the S3 keys of the old backup that the fixture puts in the store, to make the store
    /// look in use by etcd-manager.
    pub fn old_backup_keys(&self, etcd: &str) -> [String; 2] {
        let prefix = format!(
            "{}/backups/etcd/{etcd}/2020-01-01T00:00:00Z-000001",
            self.kops.name
        );
        ["_etcd_backup.meta", "etcd.backup.gz"].map(|file| format!("{prefix}/{file}"))
    }

    /// Returns the S3 key of an etcd-manager control file.
    pub fn control_key(&self, etcd: &str, file: &str) -> String {
        format!("{}/backups/etcd/{etcd}/control/{file}", self.kops.name)
    }

    /// Adds an Auto Scaling group called `name` followed by the cluster name. `fields` holds
    /// further group fields, as defined in `tools/local-aws/groups.py`.
    pub async fn add_group(&self, name: &str, roles: &[&str], mut fields: Value) {
        let name = format!("{name}.{}", self.kops.name);
        let base_tags = [
            ("KubernetesCluster", self.kops.name.as_str()),
            ("Name", &name),
        ];
        fields["tags"] = json!(
            base_tags
                .into_iter()
                .chain(roles.iter().map(|role| (*role, "1")))
                .collect::<BTreeMap<_, _>>()
        );
        fields["name"] = json!(name);
        self.account.add_group(&fields).await;
    }

    /// Updates the Auto Scaling groups whose names start with `name`.
    pub async fn change_groups(&self, name: &str, set: Value) {
        self.account
            .control
            .patch("groups", &json!({"name": name, "set": set}))
            .await;
    }

    /// Stops all members, as if their region were lost. The groups then exist in `region`, scaled
    /// to zero, and need new zones.
    pub async fn move_groups_to(&self, region: &str) {
        self.account
            .control
            .put("groups_region", &json!(region))
            .await;
    }

    /// Returns the state and history of the Auto Scaling groups.
    pub async fn groups(&self) -> GroupHistory {
        serde_json::from_value(self.account.control.get("groups").await)
            .expect("the groups should parse")
    }

    /// Dumps the volumes, snapshots, groups and nodes, so that a test can reload an earlier
    /// release's unfinished work.
    pub async fn dump_state(&self) -> Value {
        self.account.control.get("control_plane").await
    }

    /// Replaces the volumes, snapshots, groups and nodes with a state dump. EC2's clock resumes
    /// from the recorded time.
    pub async fn load_state(&self, recording: &Value) {
        let mut recording = recording.clone();
        recording["region"] = REGION.into();
        self.account.control.put("control_plane", &recording).await;
    }

    /// Deletes the given members' volumes while their nodes keep running.
    pub async fn destroy_volumes(&self, etcd: &str, members: &[&str]) {
        for member in members {
            self.account
                .control
                .post(
                    "lost",
                    &json!(
                        self.live_volume(etcd, member)
                            .await
                            .expect("the member should have a volume")
                    ),
                )
                .await;
        }
    }

    /// Lets a member on a blank volume join with a new ID, and makes `main` advance between
    /// snapshots while it has a quorum. Call this before the first backup, because it rewrites the
    /// volumes. Real etcds restart, and must have been written to.
    pub async fn enable_member_replacement(&self, joining: Joining) {
        self.account.control.put("joining", &json!(joining)).await;
    }

    /// Starts or ends an outage in a member's Availability Zone.
    pub async fn set_zone_down(&self, member: &str, is_down: bool) {
        self.change_groups(
            &format!("master-{member}"),
            json!({"zone_is_down": is_down}),
        )
        .await;
    }

    /// Makes a volume fail a status check: `io-enabled` or `io-performance`.
    pub async fn fail_status_check(&self, volume: &str, check: &str) {
        self.account
            .control
            .put(
                "failed_check",
                &json!({"region": REGION, "volume": volume, "check": check}),
            )
            .await;
    }

    /// Replaces a volume's contents with `disk`.
    pub async fn overwrite(&self, volume: &str, disk: &SparseBlocks) {
        self.account.set_volume_contents(volume, disk).await;
    }

    /// Copies a volume's current contents into a snapshot.
    pub async fn capture(&self, volume: &str, snapshot: &str) {
        self.account
            .control
            .post("captured", &json!({"volume": volume, "snapshot": snapshot}))
            .await;
    }

    /// Erases a volume's contents.
    pub async fn wipe(&self, volume: &str) {
        self.account
            .control
            .put("volume_disks", &json!({"id": volume, "content": null}))
            .await;
    }

    /// Returns the ID of the volume that is currently tagged for a member.
    pub async fn live_volume(&self, etcd: &str, member: &str) -> Option<String> {
        let volumes = self.account.volumes().await.into_iter();
        let mut live = volumes.filter(|volume| {
            crate::tag_history::claims(&volume.tags, &self.kops.name, etcd, member)
        });
        let id = live.next().map(|volume| volume.id);
        assert!(live.next().is_none(), "{etcd}/{member} has several volumes");
        id
    }

    /// Sets the members whose etcd is prevented from starting, each as `<etcd cluster>/<member>`.
    pub async fn set_stalled_members(&self, members: &[&str]) {
        self.account.control.put("silent", &json!(members)).await;
    }

    /// Simulates `kops update cluster --yes` (`ebsvolume.go` and `autoscalinggroup.go` in
    /// `upup/pkg/fi/cloudup/awstasks`). Creates a blank volume if none matches by `Name`, resets
    /// the tags of a matching volume, and resets each group's minimum size.
    pub async fn kops_update(&self) {
        let volumes = self.account.volumes().await;
        for KopsVolume { zone, tags, .. } in self.kops.volumes() {
            let matches_name = |volume: &&crate::resources::SimulatedVolume| {
                ["Name", "KubernetesCluster"]
                    .iter()
                    .all(|key| volume.tags.get(*key) == tags.get(*key))
            };
            match volumes.iter().filter(matches_name).collect::<Vec<_>>()[..] {
                [] => drop(
                    RawVolume::in_zone(zone)
                        .tags(tags)
                        .create(self.account)
                        .await,
                ),
                [found] => {
                    let unknown: Vec<&str> = found
                        .tags
                        .keys()
                        .filter(|key| !tags.contains_key(*key))
                        .map(String::as_str)
                        .collect();
                    self.account.tag(&found.id, tags).await;
                    if !unknown.is_empty() {
                        self.account.untag(&found.id, &unknown).await;
                    }
                }
                _ => {}
            }
        }
        self.change_groups("master-", json!({"min": 1, "desired": 1}))
            .await;
    }

    /// Writes `count` keys under `prefix` to a real etcd cluster.
    pub async fn write(&self, etcd: &str, prefix: &str, count: u32) {
        self.account
            .control
            .post(
                "etcd/writes",
                &json!({"name": etcd, "prefix": prefix, "count": count}),
            )
            .await;
    }

    /// Writes one key to a real etcd cluster.
    pub async fn put(&self, etcd: &str, key: &str, value: &Value) {
        let put = json!({"name": etcd, "key": key, "value": value.to_string()});
        self.account.control.post("etcd/put", &put).await;
    }

    /// Starts writing keys under `prefix` through `member` in the background. Returns once the
    /// first write is acknowledged.
    pub async fn start_writing(&self, etcd: &str, member: &str, prefix: &str) {
        self.start_writing_every(Duration::ZERO, etcd, member, prefix)
            .await;
    }

    /// Like [`start_writing`](Self::start_writing), but with a pause between writes.
    pub async fn start_writing_every(
        &self,
        pause: Duration,
        etcd: &str,
        member: &str,
        prefix: &str,
    ) {
        let pause = pause.as_secs_f64();
        let writer =
            json!({"name": etcd, "member": member, "prefix": prefix, "pause_seconds": pause});
        self.account.control.post("etcd/writer", &writer).await;
    }

    /// Stops the background writer and returns the number of acknowledged writes.
    pub async fn stop_writing(&self) -> u64 {
        let acknowledged = self.account.control.get("etcd/acknowledged").await;
        acknowledged
            .as_u64()
            .expect("the response should be a number")
    }

    /// Removes a member from etcd. Simulated members list its ID until its replacement joins.
    pub async fn remove_member(&self, etcd: &str, member: &str) {
        let target = json!({"name": etcd, "member": member});
        self.account.control.post("etcd/removed", &target).await;
    }

    /// Adds a voting member to a real etcd cluster, without starting it.
    pub async fn add_voter(&self, etcd: &str) {
        self.account.control.post("etcd/voter", &json!(etcd)).await;
    }

    /// Replaces a real etcd cluster with a new one that has the same keys, as an etcd-manager
    /// restore does.
    pub async fn restore_with_etcd_manager(&self, etcd: &str) {
        self.account
            .control
            .post("etcd/restored", &json!(etcd))
            .await;
    }

    /// Replaces a real etcd cluster with an empty one on the same volumes.
    pub async fn wipe_etcd(&self, etcd: &str) {
        self.account.control.post("etcd/wiped", &json!(etcd)).await;
    }

    /// Lets real members start a new etcd cluster on blank volumes, until the next write.
    pub async fn allow_new_etcd(&self) {
        self.account.control.post("etcd/new", &json!({})).await;
    }

    /// Corrupts the database on a real member's volume. The member keeps running, but cannot
    /// restart.
    pub async fn corrupt_database(&self, etcd: &str, member: &str) {
        let target = json!({"name": etcd, "member": member});
        self.account.control.post("etcd/damaged", &target).await;
    }

    /// Makes a real member skip `count` log entries, so that its database diverges. The first
    /// member takes the writes meanwhile, so it must be another one.
    pub async fn skip_entries(&self, etcd: &str, member: &str, count: u32) {
        let target = json!({"name": etcd, "member": member, "count": count});
        self.account.control.post("etcd/skipped", &target).await;
    }

    /// Returns the name of a real etcd cluster's leader.
    pub async fn leader(&self, etcd: &str) -> String {
        let leader = self.account.control.post("etcd/leader", &json!(etcd)).await;
        leader
            .as_str()
            .expect("the leader should be a string")
            .to_owned()
    }

    /// Returns the client URL of each running member of a real etcd cluster.
    pub async fn endpoints(&self, etcd: &str) -> BTreeMap<String, String> {
        let endpoints = self
            .account
            .control
            .post("etcd/endpoints", &json!(etcd))
            .await;
        serde_json::from_value(endpoints).expect("the endpoints should parse")
    }

    /// Writes through each real member and returns the cluster's state. `hashes` has each member's
    /// `hashkv`, `keys` has its key count per prefix, and `got_a_database` lists the members that
    /// received the leader's database.
    pub async fn etcd_state(&self, etcd: &str, prefixes: &[&str]) -> Value {
        self.account
            .control
            .post("etcd/state", &json!({"name": etcd, "prefixes": prefixes}))
            .await
    }
}

impl LocalAccount {
    /// Adds an Auto Scaling group with the given fields, as defined in `tools/local-aws/groups.py`.
    pub async fn add_group(&self, group: &Value) {
        self.control.post("groups", group).await;
    }

    /// Runs a CLI command and crashes it right after mutating call number `crash_after`. Returns
    /// whether it got that far.
    pub async fn run_until_crash(
        &self,
        cli: &TestShell,
        arguments: &str,
        crash_after: usize,
    ) -> bool {
        let process = format!(
            "process-{}",
            self.control.get("calls/counts").await["arrived"]
        );
        self.with_crash(
            &process,
            crash_after,
            cli.clone()
                .env("AWS_SESSION_TOKEN", &process)
                .run(arguments),
        )
        .await
        .is_none()
    }

    /// Runs `work` and simulates a crash of the caller whose session token is `process`: after
    /// mutating call number `crash_after`, all its calls are dropped. Returns `None` if the crash
    /// happened.
    pub(crate) async fn with_crash<T>(
        &self,
        process: &str,
        crash_after: usize,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        self.control
            .post("changes_left", &json!({process: crash_after}))
            .await;
        let has_crashed = async || {
            self.control
                .get("killed")
                .await
                .as_array()
                .expect("the response should be a list")
                .contains(&json!(process))
        };
        // The process cannot change anything after the crash, so detecting it late is harmless.
        let crash = async {
            while !has_crashed().await {
                clock::sleep(Duration::from_millis(500)).await;
            }
        };
        let result = tokio::select! {
            result = work => Some(result),
            () = crash => None,
        };
        let arrived = self.control.get("calls/counts").await["arrived"]
            .as_u64()
            .expect("the call count should be a number");
        self.wait_for_calls_finished(usize::try_from(arrived).expect("the count should fit"))
            .await;
        if has_crashed().await { None } else { result }
    }
}
