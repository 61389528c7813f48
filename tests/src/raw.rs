//! Builders for volumes and snapshots with arbitrary tags, such as those created by other tools.

use aws_sdk_ec2::types::{ResourceType, Tag, TagSpecification, VolumeType};
use serde::Serialize;
use serde_json::{Value, json};

use crate::LocalAccount;
use crate::patch::parse_ids;
use crate::tags::{self, TagMap};

/// Builder for a volume in simulated AWS.
#[derive(Clone, Debug)]
#[must_use = "a volume is made by `create`"]
pub struct RawVolume(kops_volumes::KopsVolumeSpec);

impl From<kops_volumes::KopsVolumeSpec> for RawVolume {
    fn from(volume: kops_volumes::KopsVolumeSpec) -> Self {
        Self(volume)
    }
}

impl RawVolume {
    /// Describes an untagged volume in `zone` with the kops defaults: gp3, 20 GiB, 3000 IOPS, 125
    /// MiB/s, encrypted.
    pub fn in_zone(zone: &str) -> Self {
        Self(kops_volumes::KopsVolumeSpec {
            zone: zone.to_owned(),
            size_gib: 20,
            volume_type: "gp3".to_owned(),
            iops: Some(3000),
            throughput: Some(125),
            encrypted: true,
            tags: TagMap::new(),
        })
    }

    /// Leaves the volume unencrypted, as kops did before 1.20.
    pub fn unencrypted(mut self) -> Self {
        self.0.encrypted = false;
        self
    }

    /// Sets the size in GiB.
    pub fn size(mut self, gib: u32) -> Self {
        self.0.size_gib = gib;
        self
    }

    /// Adds tags.
    pub fn tagged<'a>(mut self, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        self.0.tags.extend(tags::from_pairs(pairs));
        self
    }

    /// Adds tags.
    pub fn tags(mut self, tags: &TagMap) -> Self {
        self.0.tags.extend(tags.clone());
        self
    }

    /// Creates the volume and returns its ID.
    pub async fn create(self, account: &LocalAccount) -> String {
        let kops_volumes::KopsVolumeSpec {
            zone,
            size_gib,
            volume_type,
            iops,
            throughput,
            encrypted,
            tags,
        } = self.0;
        let number = |number: u32| i32::try_from(number).expect("the number should fit in i32");
        let call = account
            .ec2()
            .create_volume()
            .availability_zone(zone)
            .volume_type(VolumeType::from(volume_type.as_str()))
            .size(number(size_gib))
            .set_iops(iops.map(number))
            .set_throughput(throughput.map(number))
            .encrypted(encrypted);
        let tag_spec = TagSpecification::builder()
            .resource_type(ResourceType::Volume)
            .set_tags(Some(sdk_tags(&tags)));
        let call = if tags.is_empty() {
            call
        } else {
            call.tag_specifications(tag_spec.build())
        };
        call.send()
            .await
            .expect("CreateVolume should succeed")
            .volume_id
            .expect("the volume should have an ID")
    }
}

pub(crate) fn sdk_tags(tags: &TagMap) -> Vec<Tag> {
    tags.iter()
        .map(|(key, value)| Tag::builder().key(key).value(value).build())
        .collect()
}

/// A snapshot to insert directly into simulated AWS. It can have properties that the EC2 API cannot
/// set.
#[derive(Clone, Debug, Serialize)]
#[must_use = "a snapshot is created by `Account::plant_snapshots`"]
pub struct RawSnapshot {
    volume_id: String,
    state: String,
    start_time: String,
    tags: TagMap,
    description: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    owner_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
}

impl RawSnapshot {
    /// Describes a completed, untagged snapshot of `volume`, started at `start_time` (RFC 3339).
    /// The volume does not have to exist.
    pub fn new(volume: &str, start_time: &str) -> Self {
        Self {
            volume_id: volume.to_owned(),
            state: "completed".to_owned(),
            start_time: start_time.to_owned(),
            tags: TagMap::new(),
            description: String::new(),
            owner_id: None,
            id: None,
        }
    }

    /// Sets the state, e.g. `pending` or `error`.
    pub fn state(mut self, state: &str) -> Self {
        state.clone_into(&mut self.state);
        self
    }

    /// Adds tags.
    pub fn tagged<'a>(mut self, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        self.tags.extend(tags::from_pairs(pairs));
        self
    }

    /// Adds tags.
    pub fn tags(mut self, tags: &TagMap) -> Self {
        self.tags.extend(tags.clone());
        self
    }

    /// Sets the description.
    pub fn description(mut self, text: &str) -> Self {
        text.clone_into(&mut self.description);
        self
    }

    /// Sets the description that `backup` would write for the current tags and the given Lambda
    /// request ID.
    pub fn with_request_id(self, request: &str) -> Self {
        let description = tags::description(&self.tags, request);
        self.description(&description)
    }

    /// Sets the snapshot ID.
    pub fn with_id(mut self, id: &str) -> Self {
        self.id = Some(id.to_owned());
        self
    }

    /// Makes this a snapshot that another account owns and has shared.
    pub fn owned_by(mut self, account: &str) -> Self {
        self.owner_id = Some(account.to_owned());
        self
    }
}

impl LocalAccount {
    /// Inserts `snapshots` into the account and returns their IDs in the same order.
    pub async fn seed_snapshots(&self, snapshots: &[RawSnapshot]) -> Vec<String> {
        let in_region = |snapshot: &RawSnapshot| {
            let mut fields = json!(snapshot);
            fields["region"] = self.region.into();
            fields
        };
        let body: Value = snapshots.iter().map(in_region).collect();
        parse_ids(&self.control.post("raw_snapshots", &body).await)
    }
}
