//! An S3 bucket, for tests that write objects and check them.

use aws_sdk_s3::Client;
use aws_sdk_s3::operation::list_objects_v2::ListObjectsV2Output;
use aws_sdk_s3::primitives::ByteStream;

use crate::account::config;
use crate::{LocalAccount, REGION};

/// An S3 bucket in a simulated account.
pub struct TestBucket {
    client: Client,
    name: String,
}

impl LocalAccount {
    /// Creates a bucket. Other accounts may have one of the same name.
    pub async fn bucket(&self, name: &str) -> TestBucket {
        let client = Client::from_conf(
            config!(aws_sdk_s3, self.id(), self.url())
                .force_path_style(true)
                .build(),
        );
        let region = aws_sdk_s3::types::BucketLocationConstraint::from(REGION);
        let location = aws_sdk_s3::types::CreateBucketConfiguration::builder()
            .location_constraint(region)
            .build();
        let created = client
            .create_bucket()
            .bucket(name)
            .create_bucket_configuration(location)
            .send()
            .await;
        if let Err(error) = created {
            let error = error.into_service_error();
            assert!(error.is_bucket_already_owned_by_you(), "{error:?}");
        }
        TestBucket {
            client,
            name: name.to_owned(),
        }
    }
}

impl TestBucket {
    /// Lists all object keys.
    pub async fn keys(&self) -> Vec<String> {
        let request = self.client.list_objects_v2().bucket(&self.name);
        let pages = request.into_paginator().send().try_collect().await;
        let pages = pages.expect("ListObjectsV2 should succeed");
        let objects = pages.iter().flat_map(ListObjectsV2Output::contents);
        objects
            .filter_map(|object| object.key().map(str::to_owned))
            .collect()
    }

    /// Returns an object's contents, if it exists.
    pub async fn get(&self, key: &str) -> Option<Vec<u8>> {
        let object = self
            .client
            .get_object()
            .bucket(&self.name)
            .key(key)
            .send()
            .await
            .ok()?;
        Some(
            object
                .body
                .collect()
                .await
                .expect("the object should be readable")
                .to_vec(),
        )
    }

    /// Writes an object.
    pub async fn put(&self, key: &str, bytes: impl Into<Vec<u8>>) {
        let body = ByteStream::from(bytes.into());
        self.client
            .put_object()
            .bucket(&self.name)
            .key(key)
            .body(body)
            .send()
            .await
            .expect("PutObject should succeed");
    }

    /// Deletes an object.
    pub async fn delete(&self, key: &str) {
        self.client
            .delete_object()
            .bucket(&self.name)
            .key(key)
            .send()
            .await
            .expect("DeleteObject should succeed");
    }

    /// The number of open multipart uploads.
    pub async fn open_uploads(&self) -> usize {
        let listed = self
            .client
            .list_multipart_uploads()
            .bucket(&self.name)
            .send()
            .await
            .expect("ListMultipartUploads should succeed");
        listed.uploads().len()
    }
}
