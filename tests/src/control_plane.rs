//! A kops cluster that runs: groups whose instances attach the volumes, members on these, and
//! etcd-manager's stores.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

use crate::bucket::Bucket;
use crate::disk::Written;
use crate::function::Function;
use crate::kops::KopsVolume;
use crate::terminal::Terminal;
use crate::{Account, Disk, Kops, REGION, RawVolume, clock};

/// The bucket of kops' state.
pub const STATE: &str = "state-store";

/// A running cluster.
pub struct ControlPlane<'a> {
    /// Its volumes, as kops made them.
    pub kops: Kops<'a>,
    /// The bucket with its stores.
    pub state: Bucket,
    account: &'a Account,
}

/// What the groups of an account have done.
#[derive(Debug, Deserialize)]
pub struct Groups {
    /// By name.
    pub groups: BTreeMap<String, Group>,
    /// The volumes of restored members that have run beside an old one.
    pub mixed: Vec<[String; 2]>,
    /// When `main` lost its quorum of running nodes, and when it had one again, in seconds.
    pub outages: Vec<(f64, Option<f64>)>,
}

/// An Auto Scaling group.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Group {
    /// Its minimum.
    pub min: u32,
    /// Its desired capacity.
    pub desired: u32,
    /// Its maximum.
    pub max: u32,
    /// All instances that it has ever launched.
    pub nodes: Vec<Node>,
}

/// An instance of a group.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Node {
    /// `i-…`
    pub id: String,
    /// As EC2 names it.
    pub state: String,
    /// The etcd volumes that it has mounted.
    pub volumes: Vec<String>,
}

impl<'a> Kops<'a> {
    /// Starts simulated members, at most three. Their volumes are those of a real etcd, whose
    /// member `a` lags behind.
    pub async fn start(self) -> ControlPlane<'a> {
        self.start_on(|member| Disk::of_member(member)).await
    }

    /// The same with these disks, by the name of the member.
    pub async fn start_on(self, disk_of: fn(&str) -> Disk) -> ControlPlane<'a> {
        self.account
            .control
            .put("members", &json!({"region": REGION}))
            .await;
        for volume in self.volumes() {
            self.account
                .put_disk_onto(&volume.id, &disk_of(&volume.member).bytes)
                .await;
        }
        self.launch("3.5.16").await
    }

    /// Starts this etcd for each member, as a new etcd cluster.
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

    /// The groups have the names, tags and hook of kops 1.30.
    async fn launch(self, version: &str) -> ControlPlane<'a> {
        let plane = ControlPlane {
            state: self.account.bucket(STATE).await,
            account: self.account,
            kops: self,
        };
        let first = plane.kops.volumes().next().expect("a volume").etcd.clone();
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
                    &plane.control(&volume.etcd, "etcd-cluster-spec"),
                    spec.clone(),
                )
                .await;
            plane
                .state
                .put(
                    &plane.control(&volume.etcd, "etcd-cluster-created"),
                    r#"{"timestamp":1}"#,
                )
                .await;
            for key in plane.old_backup(&volume.etcd) {
                plane.state.put(&key, "{}").await;
            }
        }
        plane
    }
}

impl ControlPlane<'_> {
    /// A shell that knows kops' state store.
    pub fn terminal(&self) -> Terminal {
        Terminal::of(self.account).env("KOPS_STATE_STORE", &format!("s3://{STATE}"))
    }

    /// The function `recover`, in a stack that knows the stores.
    pub fn recover_function(&self) -> Function {
        let store = format!("s3://{STATE}/{{cluster}}/backups/etcd/{{etcd_cluster}}");
        Function::named("recover")
            .account(self.account)
            .env("STORE", &store)
    }

    /// The keys of the backup that shows that etcd-manager writes to this store.
    pub fn old_backup(&self, etcd: &str) -> [String; 2] {
        let folder = format!(
            "{}/backups/etcd/{etcd}/2020-01-01T00:00:00Z-000001",
            self.kops.name
        );
        ["_etcd_backup.meta", "etcd.backup.gz"].map(|file| format!("{folder}/{file}"))
    }

    /// The key of a file that controls etcd-manager.
    pub fn control(&self, etcd: &str, file: &str) -> String {
        format!("{}/backups/etcd/{etcd}/control/{file}", self.kops.name)
    }

    /// Adds a group whose name begins so. `more` are fields of `Group` in
    /// `tools/local-aws/groups.py`.
    pub async fn add_group(&self, name: &str, roles: &[&str], mut more: Value) {
        let name = format!("{name}.{}", self.kops.name);
        let own = [
            ("KubernetesCluster", self.kops.name.as_str()),
            ("Name", &name),
        ];
        more["tags"] = json!(
            own.into_iter()
                .chain(roles.iter().map(|role| (*role, "1")))
                .collect::<BTreeMap<_, _>>()
        );
        more["name"] = json!(name);
        self.account.add_group(&more).await;
    }

    /// Changes the groups whose names begin so.
    pub async fn change_groups(&self, name: &str, set: Value) {
        self.account
            .control
            .patch("groups", &json!({"name": name, "set": set}))
            .await;
    }

    /// What the groups have done.
    pub async fn groups(&self) -> Groups {
        serde_json::from_value(self.account.control.get("groups").await).expect("groups")
    }

    /// Its volumes, snapshots, groups and nodes, so that a test can put back what an earlier
    /// version left unfinished.
    pub async fn recording(&self) -> Value {
        self.account.control.get("control_plane").await
    }

    /// Replaces its volumes, snapshots, groups and nodes by recorded ones. EC2's clock runs on from
    /// the recorded time.
    pub async fn put_back(&self, recording: &Value) {
        let mut recording = recording.clone();
        recording["region"] = REGION.into();
        self.account.control.put("control_plane", &recording).await;
    }

    /// Deletes volumes under their running nodes.
    pub async fn lose(&self, etcd: &str, members: &[&str]) {
        for member in members {
            self.account
                .control
                .post(
                    "lost",
                    &json!(self.live(etcd, member).await.expect("it has a volume")),
                )
                .await;
        }
    }

    /// The zone of this member goes down, or comes back.
    pub async fn zone_is_down(&self, member: &str, is_down: bool) {
        self.change_groups(
            &format!("master-{member}"),
            json!({"zone_is_down": is_down}),
        )
        .await;
    }

    /// A volume fails this status check: `io-enabled` or `io-performance`.
    pub async fn fail_check(&self, volume: &str, check: &str) {
        self.account
            .control
            .put(
                "failed_check",
                &json!({"region": REGION, "volume": volume, "check": check}),
            )
            .await;
    }

    /// Puts another disk onto a volume.
    pub async fn overwrite(&self, volume: &str, disk: &Written) {
        self.account.put_disk_onto(volume, disk).await;
    }

    /// Puts into a snapshot what is on a volume now.
    pub async fn capture(&self, volume: &str, snapshot: &str) {
        self.account
            .control
            .post("captured", &json!({"volume": volume, "snapshot": snapshot}))
            .await;
    }

    /// Erases all that is on a volume.
    pub async fn wipe(&self, volume: &str) {
        self.account
            .control
            .put("volume_disks", &json!({"id": volume, "content": null}))
            .await;
    }

    /// The volume that a member would find.
    pub async fn live(&self, etcd: &str, member: &str) -> Option<String> {
        let volumes = self.account.volumes().await.into_iter();
        let mut live = volumes
            .filter(|volume| crate::ledger::claims(&volume.tags, &self.kops.name, etcd, member));
        let one = live.next().map(|volume| volume.id);
        assert!(live.next().is_none(), "{etcd}/{member} has several volumes");
        one
    }

    /// From now on only these members start no etcd. Each is `<etcd cluster>/<member>`.
    pub async fn silence(&self, members: &[&str]) {
        self.account.control.put("silent", &json!(members)).await;
    }

    /// `kops update cluster --yes` (`ebsvolume.go` and `autoscalinggroup.go` in
    /// `upup/pkg/fi/cloudup/awstasks`): it makes a blank volume where it finds none by `Name`,
    /// gives one that it finds exactly its own tags, and resets each minimum.
    pub async fn kops_update(&self) {
        let volumes = self.account.volumes().await;
        for KopsVolume { zone, tags, .. } in self.kops.volumes() {
            let is_it = |one: &&crate::observed::Volume| {
                ["Name", "KubernetesCluster"]
                    .iter()
                    .all(|key| one.tags.get(*key) == tags.get(*key))
            };
            match volumes.iter().filter(is_it).collect::<Vec<_>>()[..] {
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

    /// Writes this many keys below the prefix into a real etcd.
    pub async fn write(&self, etcd: &str, prefix: &str, count: u32) {
        self.account
            .control
            .post(
                "etcd/writes",
                &json!({"name": etcd, "prefix": prefix, "count": count}),
            )
            .await;
    }

    /// Writes one key into a real etcd.
    pub async fn put(&self, etcd: &str, key: &str, value: &Value) {
        let put = json!({"name": etcd, "key": key, "value": value.to_string()});
        self.account.control.post("etcd/put", &put).await;
    }

    /// Writes keys below the prefix through this member in the background. It returns when the first
    /// one is acknowledged.
    pub async fn keep_writing(&self, etcd: &str, member: &str, prefix: &str) {
        let writer = json!({"name": etcd, "member": member, "prefix": prefix});
        self.account.control.post("etcd/writer", &writer).await;
    }

    /// Stops those writes, and returns how many were acknowledged.
    pub async fn stop_writing(&self) -> u64 {
        let acknowledged = self.account.control.get("etcd/acknowledged").await;
        acknowledged.as_u64().expect("a number")
    }

    /// Removes a member from a real etcd.
    pub async fn remove_member(&self, etcd: &str, member: &str) {
        let which = json!({"name": etcd, "member": member});
        self.account.control.post("etcd/removed", &which).await;
    }

    /// Adds a voter that never starts to a real etcd.
    pub async fn add_voter(&self, etcd: &str) {
        self.account.control.post("etcd/voter", &json!(etcd)).await;
    }

    /// Replaces a real etcd by a new one with the same keys, as etcd-manager's restore does.
    pub async fn restore_a_backup(&self, etcd: &str) {
        self.account
            .control
            .post("etcd/restored", &json!(etcd))
            .await;
    }

    /// Damages the database on a real member's volume. Its etcd runs on, but cannot start again.
    pub async fn damage(&self, etcd: &str, member: &str) {
        let which = json!({"name": etcd, "member": member});
        self.account.control.post("etcd/damaged", &which).await;
    }

    /// The member that leads a real etcd.
    pub async fn leader(&self, etcd: &str) -> String {
        let leader = self.account.control.post("etcd/leader", &json!(etcd)).await;
        leader.as_str().expect("a name").to_owned()
    }

    /// Writes through each real member. Returns its `hashkv` in `hashes`, and in `keys` how many
    /// keys it has below each prefix. `got_a_database` has those that needed the leader's.
    pub async fn state_of(&self, etcd: &str, prefixes: &[&str]) -> Value {
        self.account
            .control
            .post("etcd/state", &json!({"name": etcd, "prefixes": prefixes}))
            .await
    }
}

impl Account {
    /// Adds a group with these fields of `Group` in `tools/local-aws/groups.py`.
    pub async fn add_group(&self, group: &Value) {
        self.control.post("groups", group).await;
    }

    /// Runs a command that dies right after its `nth` call that changes something. Returns whether
    /// it came so far.
    pub async fn dying(&self, terminal: &Terminal, arguments: &str, nth: usize) -> bool {
        let process = format!(
            "process-{}",
            self.control.get("calls/counts").await["arrived"]
        );
        self.dying_as(
            &process,
            nth,
            terminal
                .clone()
                .env("AWS_SESSION_TOKEN", &process)
                .run(arguments),
        )
        .await
        .is_none()
    }

    /// Does the work of the process with this session token. `None` if that has come to its `nth`
    /// call that changes something, after which all its calls are lost.
    pub(crate) async fn dying_as<T>(
        &self,
        process: &str,
        nth: usize,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        self.control
            .post("changes_left", &json!({process: nth}))
            .await;
        let is_dead = async || {
            self.control
                .get("killed")
                .await
                .as_array()
                .expect("a list")
                .contains(&json!(process))
        };
        // The process can change nothing after its death, so a late look does no harm.
        let death = async {
            while !is_dead().await {
                clock::sleep(Duration::from_millis(500)).await;
            }
        };
        let result = tokio::select! {
            result = work => Some(result),
            () = death => None,
        };
        let arrived = self.control.get("calls/counts").await["arrived"]
            .as_u64()
            .expect("a number");
        self.until_ended(usize::try_from(arrived).expect("it fits"))
            .await;
        if is_dead().await { None } else { result }
    }
}
