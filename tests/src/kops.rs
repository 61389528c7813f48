//! The etcd volumes of a kops cluster, with the tags that kops writes.

use std::collections::BTreeMap;

use crate::tags::{self, TagMap};
use crate::{LocalAccount, RawVolume};

/// Builder for a simulated kops cluster.
#[derive(Clone, Debug, Default)]
#[must_use = "a cluster is made by `create`"]
pub struct KopsClusterBuilder {
    name: String,
    zones: Vec<String>,
    etcd: Vec<String>,
    /// Explicit member names. If empty, there is one member per zone.
    members: Vec<String>,
    labels: TagMap,
}

/// An etcd member's volume.
#[derive(Clone, Debug)]
pub struct KopsVolume {
    /// The volume ID (`vol-…`).
    pub id: String,
    /// The etcd cluster name, e.g. `main` or `events`.
    pub etcd: String,
    /// The member name, e.g. `a`.
    pub member: String,
    /// The Availability Zone, e.g. `eu-central-1a`.
    pub zone: String,
    /// All of the volume's tags.
    pub tags: TagMap,
}

/// A kops cluster's etcd volumes in a simulated account.
pub struct KopsCluster<'a> {
    pub(crate) account: &'a LocalAccount,
    /// The cluster's name.
    pub name: String,
    volumes: BTreeMap<(String, String), KopsVolume>,
}

impl KopsCluster<'_> {
    /// Starts building a cluster. By default it has `main` and `events`, with members `a`, `b` and
    /// `c` in three zones.
    pub fn builder(name: &str) -> KopsClusterBuilder {
        let builder = KopsClusterBuilder {
            name: name.to_owned(),
            ..KopsClusterBuilder::default()
        };
        builder
            .zones(["eu-central-1a", "eu-central-1b", "eu-central-1c"])
            .etcd(["main", "events"])
    }
}

impl KopsClusterBuilder {
    /// Puts one member into each of these zones.
    pub fn zones<'a>(mut self, zones: impl IntoIterator<Item = &'a str>) -> Self {
        self.zones = zones.into_iter().map(str::to_owned).collect();
        self
    }

    /// Sets the names of the etcd clusters.
    pub fn etcd<'a>(mut self, names: impl IntoIterator<Item = &'a str>) -> Self {
        self.etcd = names.into_iter().map(str::to_owned).collect();
        self
    }

    /// Sets the member names. Members are assigned to zones round-robin.
    pub fn members<'a>(mut self, names: impl IntoIterator<Item = &'a str>) -> Self {
        self.members = names.into_iter().map(str::to_owned).collect();
        self
    }

    /// Uses a single control-plane node, in the first zone.
    pub fn single_node(mut self) -> Self {
        self.zones.truncate(1);
        self
    }

    /// Adds kops' `cloudLabels` to every volume.
    pub fn cloud_labels<'a>(
        mut self,
        labels: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Self {
        self.labels.extend(tags::from_pairs(labels));
        self
    }

    /// Creates the volumes.
    pub async fn create(self, account: &LocalAccount) -> KopsCluster<'_> {
        let by_zone = self
            .zones
            .iter()
            .map(|zone| zone[zone.len() - 1..].to_owned())
            .collect();
        let members = if self.members.is_empty() {
            by_zone
        } else {
            self.members.clone()
        };
        let mut volumes = BTreeMap::new();
        for etcd in &self.etcd {
            for (zone, member) in self.zones.iter().cycle().zip(&members) {
                let mut tags = tags::kops(&self.name, etcd, member, &members);
                tags.extend(self.labels.clone());
                let id = RawVolume::in_zone(zone).tags(&tags).create(account).await;
                let (etcd, member, zone) = (etcd.clone(), member.clone(), zone.clone());
                volumes.insert(
                    (etcd.clone(), member.clone()),
                    KopsVolume {
                        id,
                        etcd,
                        member,
                        zone,
                        tags,
                    },
                );
            }
        }
        KopsCluster {
            account,
            name: self.name,
            volumes,
        }
    }
}

impl KopsCluster<'_> {
    /// Returns the ID of a member's volume.
    pub fn volume(&self, etcd: &str, member: &str) -> &str {
        &self.get(etcd, member).id
    }

    /// Returns a member's volume.
    pub fn get(&self, etcd: &str, member: &str) -> &KopsVolume {
        let volume = self.volumes.get(&(etcd.to_owned(), member.to_owned()));
        volume.unwrap_or_else(|| panic!("{} has no volume for {etcd} {member}", self.name))
    }

    /// Iterates over all volumes, sorted by etcd cluster and member.
    pub fn volumes(&self) -> impl Iterator<Item = &KopsVolume> {
        self.volumes.values()
    }

    /// Deletes a member's volume and returns its ID.
    pub async fn destroy_volume(&mut self, etcd: &str, member: &str) -> String {
        let id = self.volume(etcd, member).to_owned();
        let listed = self.account.volume(&id).await;
        if listed.is_some_and(|volume| volume.instance.is_some()) {
            self.account.detach(&id).await;
        }
        self.account.delete_volume(&id).await;
        self.volumes.remove(&(etcd.to_owned(), member.to_owned()));
        id
    }

    /// Replaces a member's volume with a blank one that has the same tags, as kops does. Returns
    /// the new volume ID.
    pub async fn replace(&mut self, etcd: &str, member: &str) -> String {
        let lost = self.get(etcd, member).clone();
        self.destroy_volume(etcd, member).await;
        let id = RawVolume::in_zone(&lost.zone)
            .tags(&lost.tags)
            .create(self.account)
            .await;
        let key = (lost.etcd.clone(), lost.member.clone());
        self.volumes.insert(
            key,
            KopsVolume {
                id: id.clone(),
                ..lost
            },
        );
        id
    }

    /// Shrinks the member list in the remaining members' volume tags to `members`. Like kops,
    /// leaves the removed members' volumes untouched (kops#16971).
    pub async fn shrink_to(&mut self, members: &[&str]) {
        self.volumes
            .retain(|(_, member), _| members.contains(&member.as_str()));
        for volume in self.volumes.values_mut() {
            let listed = format!("{}/{}", volume.member, members.join(","));
            volume
                .tags
                .insert(format!("k8s.io/etcd/{}", volume.etcd), listed);
            self.account.tag(&volume.id, &volume.tags).await;
        }
    }

    /// Creates a second volume with the same tags as a member's volume, and returns its ID.
    pub async fn duplicate(&self, etcd: &str, member: &str) -> String {
        let volume = self.get(etcd, member);
        RawVolume::in_zone(&volume.zone)
            .tags(&volume.tags)
            .create(self.account)
            .await
    }

    /// Launches a control-plane node in `zone`, tagged with its own Auto Scaling group. Returns the
    /// instance ID.
    pub async fn launch_node(&self, zone: &str) -> String {
        let instance = self.account.run_instance(zone).await;
        let group = format!("master-{zone}.masters.{}", self.name);
        let tags = tags::from_pairs([
            ("KubernetesCluster", self.name.as_str()),
            ("k8s.io/role/control-plane", "1"),
            ("k8s.io/role/master", "1"),
            ("aws:autoscaling:groupName", &group),
        ]);
        self.account.change_instances(&instance).tags(&tags).await;
        instance
    }

    /// Attaches every volume, so that the cluster counts as running.
    pub async fn attach_all(&self) {
        for volume in self.volumes() {
            self.attach(&volume.etcd, &volume.member).await;
        }
    }

    /// Attaches a member's volume to a new instance in its zone, and returns the instance ID.
    pub async fn attach(&self, etcd: &str, member: &str) -> String {
        let volume = self.get(etcd, member);
        let instance = self.account.run_instance(&volume.zone).await;
        self.account
            .attach(&volume.id, &instance, "/dev/xvdu")
            .await;
        instance
    }
}
