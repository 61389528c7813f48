//! The etcd volumes that kops creates, and models of how kops and Terraform treat existing volumes.
//!
//! This crate is independent of the production code, so that tests catch wrong assumptions about
//! kops. The crate's README gives the source of the data.

#![allow(
    clippy::expect_used,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    clippy::return_self_not_must_use,
    reason = "only tests use this crate, and they fail by panicking"
)]

pub mod terraform;
pub mod update;

use std::collections::BTreeMap;

use serde::Deserialize;

/// Tags by key.
pub type KopsTagMap = BTreeMap<String, String>;

/// The etcd volumes of one of kops' example clusters.
#[derive(Debug, Clone, Deserialize)]
pub struct KopsConfiguration {
    /// The example's name in kops.
    #[serde(rename = "configuration")]
    pub name: String,
    /// The kops version.
    #[serde(rename = "kops")]
    pub release: String,
    /// The volumes, one per member of each etcd cluster.
    pub volumes: Vec<KopsVolumeSpec>,
}

/// An etcd volume as kops specifies it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct KopsVolumeSpec {
    /// The availability zone.
    #[serde(rename = "az")]
    pub zone: String,
    /// The size in GiB.
    #[serde(rename = "size")]
    pub size_gib: u32,
    /// The EBS volume type, e.g. `gp3`.
    #[serde(rename = "type")]
    pub volume_type: String,
    /// The provisioned IOPS, if kops sets them.
    pub iops: Option<u32>,
    /// The throughput in MiB/s, if kops sets it.
    pub throughput: Option<u32>,
    /// Whether the volume is encrypted.
    pub encrypted: bool,
    /// All of the volume's tags.
    pub tags: KopsTagMap,
}

/// A volume as EC2 lists it. EC2 also reports IOPS for types on which they cannot be set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExistingVolume {
    /// The volume ID (`vol-…`).
    pub id: String,
    /// The volume's settings and tags.
    pub volume: KopsVolumeSpec,
}

impl KopsConfiguration {
    /// The cluster's name.
    pub fn cluster(&self) -> &str {
        self.volumes[0].cluster()
    }

    /// Renames the cluster to `name` and moves it to `region`.
    pub fn with_name_and_region(mut self, name: &str, region: &str) -> Self {
        let old = self.cluster().to_owned();
        for volume in &mut self.volumes {
            let letter = volume
                .zone
                .chars()
                .last()
                .expect("the zone should not be empty");
            volume.zone = format!("{region}{letter}");
            let tags = std::mem::take(&mut volume.tags).into_iter();
            volume.tags = tags
                .map(|(key, value)| (key.replace(&old, name), value.replace(&old, name)))
                .collect();
        }
        self
    }

    /// Returns the sorted etcd cluster names, e.g. `events` and `main`.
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

impl KopsVolumeSpec {
    /// Returns the `Name` tag.
    pub fn name(&self) -> &str {
        &self.tags["Name"]
    }

    /// Returns whether the size, type or performance settings of `actual` differ from this spec.
    /// Settings that kops omits are not compared.
    pub(crate) fn differs_from(&self, actual: &Self) -> bool {
        let differs =
            |wanted: Option<u32>, actual: Option<u32>| wanted.is_some() && wanted != actual;
        (self.size_gib, &self.volume_type) != (actual.size_gib, &actual.volume_type)
            || differs(self.iops, actual.iops)
            || differs(self.throughput, actual.throughput)
    }

    /// Returns the Kubernetes cluster name.
    pub fn cluster(&self) -> &str {
        &self.tags["KubernetesCluster"]
    }

    /// Returns the etcd cluster name and member name.
    pub fn member(&self) -> (&str, &str) {
        let mut tags = self.tags.iter();
        let tag = tags.find_map(|(key, value)| {
            Some((key.strip_prefix("k8s.io/etcd/")?, value.split('/').next()?))
        });
        tag.expect("the volume should have an etcd tag")
    }
}

/// Returns all 139 example configurations.
pub fn configurations() -> Vec<KopsConfiguration> {
    serde_json::from_str(include_str!("../volumes.json")).expect("volumes.json should parse")
}

/// Returns the configurations, omitting duplicates that differ only in cluster, zone and member
/// names.
pub fn distinct_configurations() -> Vec<KopsConfiguration> {
    let mut shapes: BTreeMap<String, KopsConfiguration> = BTreeMap::new();
    for configuration in configurations() {
        shapes
            .entry(dedup_key(&configuration))
            .or_insert(configuration);
    }
    shapes.into_values().collect()
}

fn dedup_key(configuration: &KopsConfiguration) -> String {
    let zones: Vec<&str> = configuration
        .volumes
        .iter()
        .map(|volume| volume.zone.as_str())
        .collect();
    let volume = |volume: &KopsVolumeSpec| {
        let KopsVolumeSpec {
            zone,
            size_gib,
            volume_type,
            iops,
            throughput,
            encrypted,
            tags,
        } = volume;
        let zone = zones.iter().position(|other| other == zone);
        let contains_name = |key: &str| {
            ["Name", "KubernetesCluster"].contains(&key) || key.starts_with("k8s.io/etcd/")
        };
        let tags = tags.iter().map(|(key, value)| {
            let value = if contains_name(key) { "" } else { value };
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
    fn configurations_match_readme() {
        let configurations = configurations();
        assert_eq!(configurations.len(), 139);
        assert_eq!(
            configurations
                .iter()
                .map(|configuration| configuration.volumes.len())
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
