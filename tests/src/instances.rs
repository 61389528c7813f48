//! Simulates other users of the account, who launch instances, attach volumes, write tags and lock
//! snapshots.

use aws_sdk_ec2::types::{InstanceType, LockMode, Placement, Tag};
use jiff::SignedDuration;

use crate::raw::sdk_tags;
use crate::tags::TagMap;
use crate::{LocalAccount, clock};

impl LocalAccount {
    /// Launches an instance in `zone` and returns its ID.
    pub async fn run_instance(&self, zone: &str) -> String {
        self.ec2()
            .run_instances()
            .image_id("ami-0123456789abcdef0")
            .instance_type(InstanceType::T3Medium)
            .placement(Placement::builder().availability_zone(zone).build())
            .min_count(1)
            .max_count(1)
            .send()
            .await
            .expect("RunInstances should succeed")
            .instances
            .and_then(|mut instances| instances.pop())
            .and_then(|instance| instance.instance_id)
            .expect("RunInstances should return an instance")
    }

    /// Attaches a volume as this device, e.g. `/dev/xvdu`.
    pub async fn attach(&self, volume: &str, instance: &str, device: &str) {
        let call = self
            .ec2()
            .attach_volume()
            .volume_id(volume)
            .instance_id(instance)
            .device(device);
        call.send().await.expect("AttachVolume should succeed");
    }

    /// Attaches each volume to a new instance, backdating the attachment by `seconds`.
    pub async fn attach_backdated(&self, volumes: &[&str], seconds: i64) {
        self.freeze_clock(&(clock::now() - SignedDuration::from_secs(seconds)).to_string())
            .await;
        for volume in volumes {
            let zone = self
                .volume(volume)
                .await
                .expect("the volume should exist")
                .zone;
            self.attach(volume, &self.run_instance(&zone).await, "/dev/xvdu")
                .await;
        }
        self.reset_clock().await;
    }

    /// Detaches a volume.
    pub async fn detach(&self, volume: &str) {
        let instance = self
            .volume(volume)
            .await
            .and_then(|volume| volume.instance)
            .expect("the volume should be attached");
        let call = self
            .ec2()
            .detach_volume()
            .volume_id(volume)
            .instance_id(instance);
        call.send().await.expect("DetachVolume should succeed");
    }

    /// Locks a snapshot for a day.
    pub async fn lock_snapshot(&self, snapshot: &str) {
        let call = self
            .ec2()
            .lock_snapshot()
            .snapshot_id(snapshot)
            .lock_mode(LockMode::Governance)
            .lock_duration(1);
        call.send().await.expect("LockSnapshot should succeed");
    }

    /// Writes tags on a resource.
    pub async fn tag(&self, resource: &str, tags: &TagMap) {
        self.ec2()
            .create_tags()
            .resources(resource)
            .set_tags(Some(sdk_tags(tags)))
            .send()
            .await
            .expect("CreateTags should succeed");
    }

    /// Removes the tags with these keys from a resource.
    pub async fn untag(&self, resource: &str, keys: &[&str]) {
        let tags = keys
            .iter()
            .map(|key| Tag::builder().key(*key).build())
            .collect();
        self.ec2()
            .delete_tags()
            .resources(resource)
            .set_tags(Some(tags))
            .send()
            .await
            .expect("DeleteTags should succeed");
    }

    /// Deletes a volume, as an operator would by mistake.
    pub async fn delete_volume(&self, volume: &str) {
        self.ec2()
            .delete_volume()
            .volume_id(volume)
            .send()
            .await
            .expect("DeleteVolume should succeed");
    }
}
