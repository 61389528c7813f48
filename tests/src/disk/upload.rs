//! Uploads volume contents to snapshots through the EBS direct APIs.

use std::path::Path;

use aws_sdk_ebs::primitives::ByteStream;
use aws_sdk_ebs::types::ChecksumAlgorithm;
use ring::digest::{SHA256, digest};
use serde_json::json;

use super::{BLOCK_SIZE, SparseBlocks};
use crate::LocalAccount;

impl LocalAccount {
    /// Sets a snapshot's contents. Each distinct disk is uploaded only once, because uploads
    /// dominate the run time.
    pub async fn put_disk(&self, snapshot: &str, disk: &SparseBlocks) {
        let indexes: Vec<_> = disk.keys().collect();
        let request = json!({"id": snapshot, "content": fingerprint(disk), "indexes": indexes});
        if disk.is_empty() || self.control.post("disks", &request).await["is_known"] == true {
            return;
        }
        for (index, block) in disk {
            self.put_block(
                snapshot,
                i32::try_from(*index).expect("the index should fit"),
                block,
            )
            .await;
        }
        self.control.put("disks", &request).await;
    }

    /// Sets a volume's contents, in an account that has Auto Scaling groups.
    pub(crate) async fn set_volume_contents(&self, volume: &str, disk: &SparseBlocks) {
        let staging = self
            .ec2()
            .create_snapshot()
            .volume_id(volume)
            .send()
            .await
            .expect("CreateSnapshot should succeed");
        let staging = staging.snapshot_id.expect("the snapshot should have an ID");
        self.put_disk(&staging, disk).await;
        self.control
            .put(
                "volume_disks",
                &json!({"id": volume, "content": fingerprint(disk)}),
            )
            .await;
        self.ec2()
            .delete_snapshot()
            .snapshot_id(staging)
            .send()
            .await
            .expect("DeleteSnapshot should succeed");
    }

    /// Sets a volume's contents from an image file. Use this for large disks.
    pub async fn set_volume_image(&self, volume: &str, image: &Path) {
        self.control.put("images", &json!(image)).await;
        let disk = json!({"id": volume, "content": image});
        self.control.put("volume_disks", &disk).await;
    }

    /// Deletes all uploaded snapshot blocks, which simulated AWS keeps in memory.
    pub async fn clear_disks(&self) {
        self.control.delete("blocks").await;
    }

    /// Sets the size of the snapshot's volume in GiB, and marks every block as written.
    pub async fn put_full_disk(&self, snapshot: &str, gib: u32) {
        self.put_block(snapshot, 0, &[1]).await;
        self.control
            .post("full_snapshots", &json!({ "id": snapshot, "gib": gib }))
            .await;
    }

    /// Puts one block into a snapshot.
    pub async fn put_block(&self, snapshot: &str, index: i32, bytes: &[u8]) {
        let mut block = bytes.to_vec();
        block.resize(BLOCK_SIZE, 0);
        let checksum = aws_smithy_types::base64::encode(digest(&SHA256, &block));
        let put = self
            .ebs()
            .put_snapshot_block()
            .snapshot_id(snapshot)
            .block_index(index);
        put.data_length(i32::try_from(BLOCK_SIZE).expect("the size should fit"))
            .checksum_algorithm(ChecksumAlgorithm::ChecksumAlgorithmSha256)
            .checksum(checksum)
            .block_data(ByteStream::from(block))
            .send()
            .await
            .unwrap_or_else(|error| panic!("block {index} of {snapshot}: {error:?}"));
    }
}

/// Returns the fingerprint that identifies a disk's contents to simulated AWS.
fn fingerprint(disk: &SparseBlocks) -> String {
    format!(
        "{:?}",
        disk.iter()
            .map(|(index, block)| (index, crc32c::crc32c(block)))
            .collect::<Vec<_>>()
    )
}
