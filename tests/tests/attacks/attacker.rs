//! Makes calls with the permissions of a cluster's control-plane nodes. An IAM simulator first
//! checks each call against the policy that kops writes.

use aws_sdk_ec2::types::{ResourceType, Tag, TagSpecification};
use scenarios::LocalAccount;
use scenarios::stack::{IamRequest, IamRole};
use scenarios::tags::{self, TagMap};

use crate::stack::iam_requests::{SNAPSHOT_ARN, VOLUME_ARN, iam_request, with_condition};
use crate::stack::node_role::control_plane_role;

pub(crate) struct Attacker<'a> {
    account: &'a LocalAccount,
    role: IamRole,
}

impl<'a> Attacker<'a> {
    pub(crate) fn new(account: &'a LocalAccount, cluster: &str) -> Self {
        Self {
            account,
            role: control_plane_role(cluster),
        }
    }

    fn is_allowed(&self, requests: &[IamRequest]) -> bool {
        self.role.allows(requests).iter().all(|allowed| *allowed)
    }

    /// Returns whether IAM allows `action` on a volume or snapshot with the given request tags.
    async fn can_modify(&self, id: &str, action: &str, request_tags: &TagMap) -> bool {
        let (resource, tags) = match self.account.snapshot(id).await {
            Some(snapshot) => (SNAPSHOT_ARN, snapshot.tags),
            None => (
                VOLUME_ARN,
                self.account
                    .volume(id)
                    .await
                    .expect("the volume should exist")
                    .tags,
            ),
        };
        self.is_allowed(&[iam_request(resource, action, &tags, request_tags)])
    }

    /// Writes tags. Returns `false` if IAM refuses.
    pub(crate) async fn tag(&self, id: &str, written: &[(&str, &str)]) -> bool {
        let written = tags::from_pairs(written.iter().copied());
        let allowed = self.can_modify(id, "ec2:CreateTags", &written).await;
        if allowed {
            self.account.tag(id, &written).await;
        }
        allowed
    }

    /// Removes a tag. Returns `false` if IAM refuses.
    pub(crate) async fn untag(&self, id: &str, key: &str) -> bool {
        let allowed = self
            .can_modify(id, "ec2:DeleteTags", &tags::from_pairs([(key, "")]))
            .await;
        if allowed {
            self.account.untag(id, &[key]).await;
        }
        allowed
    }

    /// Deletes a snapshot. Returns `false` if IAM refuses.
    pub(crate) async fn delete(&self, snapshot: &str) -> bool {
        let allowed = self
            .can_modify(snapshot, "ec2:DeleteSnapshot", &TagMap::new())
            .await;
        if allowed {
            self.account
                .ec2()
                .delete_snapshot()
                .snapshot_id(snapshot)
                .send()
                .await
                .expect("a call that IAM allows should succeed");
        }
        allowed
    }

    /// Takes a snapshot of a volume. Returns `None` if IAM refuses.
    pub(crate) async fn snapshot(
        &self,
        volume: &str,
        description: &str,
        request_tags: &[(&str, &str)],
    ) -> Option<String> {
        let request_tags = tags::from_pairs(request_tags.iter().copied());
        let volume_tags = self
            .account
            .volume(volume)
            .await
            .expect("the volume should exist")
            .tags;
        let requests = [
            iam_request(
                VOLUME_ARN,
                "ec2:CreateSnapshot",
                &volume_tags,
                &TagMap::new(),
            ),
            iam_request(
                SNAPSHOT_ARN,
                "ec2:CreateSnapshot",
                &TagMap::new(),
                &request_tags,
            ),
            with_condition(
                iam_request(
                    SNAPSHOT_ARN,
                    "ec2:CreateTags",
                    &TagMap::new(),
                    &request_tags,
                ),
                "ec2:CreateAction",
                "CreateSnapshot",
            ),
        ];
        if !self.is_allowed(&requests) {
            return None;
        }
        let request_tags = request_tags
            .iter()
            .map(|(key, value)| Tag::builder().key(key).value(value).build())
            .collect();
        let tagged = TagSpecification::builder()
            .resource_type(ResourceType::Snapshot)
            .set_tags(Some(request_tags))
            .build();
        let call = self
            .account
            .ec2()
            .create_snapshot()
            .volume_id(volume)
            .description(description);
        let created = call
            .tag_specifications(tagged)
            .send()
            .await
            .expect("a call that IAM allows should succeed");
        created.snapshot_id
    }
}
