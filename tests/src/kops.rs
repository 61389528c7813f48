//! The etcd volumes of a kops cluster, with the tags that kops writes.

use std::collections::BTreeMap;

use crate::tags::{self, Tags};
use crate::{Account, RawVolume};

/// A cluster to create.
#[derive(Clone, Debug, Default)]
#[must_use = "a cluster is made by `create`"]
pub struct NewCluster {
    name: String,
    zones: Vec<String>,
    etcd: Vec<String>,
    /// The members' names, if a zone has several members. Otherwise there is one member for each
    /// zone.
    members: Vec<String>,
    labels: Tags,
}

/// A volume of a member.
#[derive(Clone, Debug)]
pub struct KopsVolume {
    /// `vol-…`
    pub id: String,
    /// `main`, `events`, …
    pub etcd: String,
    /// `a`
    pub member: String,
    /// `eu-central-1a`
    pub zone: String,
    /// Every tag.
    pub tags: Tags,
}

/// A cluster in an account.
pub struct Kops<'a> {
    pub(crate) account: &'a Account,
    /// The cluster's name.
    pub name: String,
    volumes: BTreeMap<(String, String), KopsVolume>,
}

impl Kops<'_> {
    /// A cluster that by default has `main` and `events` in three zones, with members `a`, `b` and
    /// `c`.
    pub fn cluster(name: &str) -> NewCluster {
        let new_cluster = NewCluster {
            name: name.to_owned(),
            ..NewCluster::default()
        };
        new_cluster
            .zones(["eu-central-1a", "eu-central-1b", "eu-central-1c"])
            .etcd(["main", "events"])
    }
}

impl NewCluster {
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

    /// Sets the members, and distributes them over the zones in turn.
    pub fn members<'a>(mut self, names: impl IntoIterator<Item = &'a str>) -> Self {
        self.members = names.into_iter().map(str::to_owned).collect();
        self
    }

    /// Leaves one master, in the first zone.
    pub fn single_master(mut self) -> Self {
        self.zones.truncate(1);
        self
    }

    /// Adds kops' `cloudLabels` to every volume.
    pub fn cloud_labels<'a>(
        mut self,
        labels: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Self {
        self.labels.extend(tags::of(labels));
        self
    }

    /// Creates the volumes.
    pub async fn create(self, account: &Account) -> Kops<'_> {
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
        Kops {
            account,
            name: self.name,
            volumes,
        }
    }
}

impl Kops<'_> {
    /// The id of a member's volume.
    pub fn volume(&self, etcd: &str, member: &str) -> &str {
        &self.get(etcd, member).id
    }

    /// A member's volume.
    pub fn get(&self, etcd: &str, member: &str) -> &KopsVolume {
        let volume = self.volumes.get(&(etcd.to_owned(), member.to_owned()));
        volume.unwrap_or_else(|| panic!("{} has no volume of {etcd} {member}", self.name))
    }

    /// Every volume, by etcd cluster and member.
    pub fn volumes(&self) -> impl Iterator<Item = &KopsVolume> {
        self.volumes.values()
    }

    /// Deletes a member's volume. Returns its id.
    pub async fn lose(&mut self, etcd: &str, member: &str) -> String {
        let id = self.volume(etcd, member).to_owned();
        self.account.delete_volume(&id).await;
        self.volumes.remove(&(etcd.to_owned(), member.to_owned()));
        id
    }

    /// Deletes a member's volume, and makes a blank one with the same tags, as kops does. Returns
    /// the new id.
    pub async fn replace(&mut self, etcd: &str, member: &str) -> String {
        let lost = self.get(etcd, member).clone();
        self.lose(etcd, member).await;
        let id = RawVolume::in_zone(&lost.zone)
            .tags(&lost.tags)
            .create(self.account)
            .await;
        let place = (lost.etcd.clone(), lost.member.clone());
        self.volumes.insert(
            place,
            KopsVolume {
                id: id.clone(),
                ..lost
            },
        );
        id
    }

    /// Lists only these members in their volumes' tags. As kops does, it leaves the volumes of the
    /// others as they are (kops#16971).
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

    /// Makes a second volume with the tags of a member's volume. Returns its id.
    pub async fn duplicate(&self, etcd: &str, member: &str) -> String {
        let volume = self.get(etcd, member);
        RawVolume::in_zone(&volume.zone)
            .tags(&volume.tags)
            .create(self.account)
            .await
    }

    /// Starts a master in this zone, in its own Auto Scaling group. Returns the instance's id.
    pub async fn master(&self, zone: &str) -> String {
        let instance = self.account.run_instance(zone).await;
        let group = format!("master-{zone}.masters.{}", self.name);
        let tags = tags::of([
            ("KubernetesCluster", self.name.as_str()),
            ("k8s.io/role/control-plane", "1"),
            ("k8s.io/role/master", "1"),
            ("aws:autoscaling:groupName", &group),
        ]);
        self.account.change_instances(&instance).tags(&tags).await;
        instance
    }

    /// Starts a new master in the member's zone, and attaches the member's volume to it. Returns
    /// the instance's id.
    pub async fn attach(&self, etcd: &str, member: &str) -> String {
        let volume = self.get(etcd, member);
        let instance = self.account.run_instance(&volume.zone).await;
        self.account
            .attach(&volume.id, &instance, "/dev/xvdu")
            .await;
        instance
    }
}
