//! The etcd volumes that kops makes, and what kops and Terraform do with the volumes that they
//! find.
//!
//! This crate does not use the functions' code, so that a test notices if the functions are wrong
//! about kops. The README beside this crate says where the data comes from.

#![allow(
    clippy::expect_used,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    clippy::return_self_not_must_use,
    reason = "only tests use it, and these fail by panicking"
)]

pub mod terraform;
pub mod update;

use std::collections::BTreeMap;

use serde::Deserialize;

/// Tags by key.
pub type Tags = BTreeMap<String, String>;

/// The etcd volumes of one of kops' example clusters.
#[derive(Debug, Clone, Deserialize)]
pub struct Configuration {
    /// The name that kops gives to the example.
    #[serde(rename = "configuration")]
    pub name: String,
    /// The release of kops.
    #[serde(rename = "kops")]
    pub release: String,
    /// One for each member of each etcd cluster.
    pub volumes: Vec<Volume>,
}

/// An etcd volume as kops asks for it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Volume {
    /// The availability zone.
    #[serde(rename = "az")]
    pub zone: String,
    /// In GiB.
    #[serde(rename = "size")]
    pub size_gib: u32,
    /// E.g. `gp3`.
    #[serde(rename = "type")]
    pub volume_type: String,
    /// `None` if kops does not set them.
    pub iops: Option<u32>,
    /// In MiB/s. `None` if kops does not set it.
    pub throughput: Option<u32>,
    /// Whether it is encrypted.
    pub encrypted: bool,
    /// Every tag.
    pub tags: Tags,
}

/// A volume as EC2 lists it. EC2 also reports IOPS for types on which they cannot be set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// `vol-…`
    pub id: String,
    /// Its settings and tags.
    pub volume: Volume,
}

impl Configuration {
    /// The cluster's name.
    pub fn cluster(&self) -> &str {
        self.volumes[0].cluster()
    }

    /// The same cluster with another name, in another region.
    pub fn moved(mut self, name: &str, region: &str) -> Self {
        let old = self.cluster().to_owned();
        for volume in &mut self.volumes {
            let letter = volume.zone.chars().last().expect("a zone has a letter");
            volume.zone = format!("{region}{letter}");
            let tags = std::mem::take(&mut volume.tags).into_iter();
            volume.tags = tags
                .map(|(key, value)| (key.replace(&old, name), value.replace(&old, name)))
                .collect();
        }
        self
    }

    /// The names of its etcd clusters, e.g. `events` and `main`.
    pub fn etcd_clusters(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self
            .volumes
            .iter()
            .map(|volume| volume.member().0)
            .collect();
        names.sort_unstable();
        names.dedup();
        names
    }
}

impl Volume {
    /// The value of its tag `Name`.
    pub fn name(&self) -> &str {
        &self.tags["Name"]
    }

    /// Whether a volume with other settings was found. Those that kops omits are not compared.
    pub(crate) fn is_modified(&self, found: &Self) -> bool {
        let is_other =
            |wanted: Option<u32>, found: Option<u32>| wanted.is_some() && wanted != found;
        (self.size_gib, &self.volume_type) != (found.size_gib, &found.volume_type)
            || is_other(self.iops, found.iops)
            || is_other(self.throughput, found.throughput)
    }

    /// The name of its cluster.
    pub fn cluster(&self) -> &str {
        &self.tags["KubernetesCluster"]
    }

    /// The names of its etcd cluster and of its member.
    pub fn member(&self) -> (&str, &str) {
        let mut tags = self.tags.iter();
        let tag = tags.find_map(|(key, value)| {
            Some((key.strip_prefix("k8s.io/etcd/")?, value.split('/').next()?))
        });
        tag.expect("kops gives every etcd volume such a tag")
    }
}

/// All 139 configurations.
pub fn configurations() -> Vec<Configuration> {
    serde_json::from_str(include_str!("../volumes.json")).expect("volumes.json has this form")
}

/// One configuration of each shape. The others differ only in the names of the cluster, its zones
/// and its members.
pub fn shapes() -> Vec<Configuration> {
    let mut shapes: BTreeMap<String, Configuration> = BTreeMap::new();
    for configuration in configurations() {
        shapes
            .entry(without_names(&configuration))
            .or_insert(configuration);
    }
    shapes.into_values().collect()
}

fn without_names(configuration: &Configuration) -> String {
    let zones: Vec<&str> = configuration
        .volumes
        .iter()
        .map(|volume| volume.zone.as_str())
        .collect();
    let volume = |volume: &Volume| {
        let Volume {
            zone,
            size_gib,
            volume_type,
            iops,
            throughput,
            encrypted,
            tags,
        } = volume;
        let zone = zones.iter().position(|one| one == zone);
        let holds_a_name = |key: &str| {
            ["Name", "KubernetesCluster"].contains(&key) || key.starts_with("k8s.io/etcd/")
        };
        let tags = tags.iter().map(|(key, value)| {
            let value = if holds_a_name(key) { "" } else { value };
            format!("{}={value}", key.replace(volume.cluster(), ""))
        });
        let tags = tags.collect::<Vec<_>>();
        format!("{zone:?} {size_gib} {volume_type} {iops:?} {throughput:?} {encrypted} {tags:?}")
    };
    configuration
        .volumes
        .iter()
        .map(volume)
        .collect::<Vec<_>>()
        .join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configurations_are_those_that_the_readme_tells_of() {
        let configurations = configurations();
        assert_eq!(configurations.len(), 139);
        assert_eq!(
            configurations
                .iter()
                .map(|one| one.volumes.len())
                .sum::<usize>(),
            345
        );
        for configuration in configurations {
            for volume in &configuration.volumes {
                let (etcd, member) = volume.member();
                assert_eq!(
                    volume.name(),
                    format!("{member}.etcd-{etcd}.{}", configuration.cluster())
                );
            }
        }
    }
}
