//! The effects of a recovery's AWS calls.

use super::*;

impl RecoverySimulation {
    pub(crate) fn execute(&mut self, call: &AwsCall) {
        match call {
            AwsCall::WriteRecord(RecordTags {
                snapshot: anchor,
                tags,
            }) => {
                let anchor = self
                    .aws
                    .snapshots
                    .iter_mut()
                    .find(|snapshot| snapshot.id == *anchor)
                    .unwrap();
                anchor.tags.extend(tags.clone());
            }
            AwsCall::CreateVolume(new) if self.is_rejected(&new.client_token) => self
                .aws
                .sent_tokens
                .record(&new.client_token, None, self.now),
            AwsCall::CreateVolume(new) => self.create_volume(new),
            AwsCall::CreateBlankVolume(new) => self.create_volume_without_snapshot(new),
            AwsCall::Retag(TagChange {
                volume,
                write,
                remove,
            }) => {
                let tags = &mut self.volume(volume.as_str()).tags;
                tags.extend(write.clone());
                tags.retain(|key, _| !remove.contains_key(key));
            }
            AwsCall::CreateSnapshot(new) => self.take_snapshot(new),
            AwsCall::DeleteSnapshot(id) => self.aws.snapshots.retain(|snapshot| snapshot.id != *id),
            AwsCall::Resize { group, size, .. } => {
                self.aws
                    .groups
                    .iter_mut()
                    .find(|candidate| candidate.name == *group)
                    .unwrap()
                    .size = *size;
            }
            AwsCall::Terminate(node) => self.shut_down(node),
        }
    }

    /// Creates a volume with an ID like `vol-new-main-a`. Each later recovery adds another "new-"
    /// prefix.
    fn create_volume(&mut self, new: &NewVolume) {
        let member_ref = new.tags[tags::LINEAGE].replace('/', "-");
        if let Some(existing) = self.token_volumes.get(&new.client_token) {
            if let Some(volume) = self.aws.volume(&existing.id) {
                assert_eq!(
                    (volume.size_gib, volume.iops),
                    (new.settings.size_gib, new.settings.iops),
                    "a repeated client token must have the same settings"
                );
            }
            self.aws
                .created
                .insert(new.snapshot.clone(), existing.id.clone());
            return;
        }
        let is_earlier = |id: &&VolumeId| id.as_str().ends_with(&format!("new-{member_ref}"));
        let earlier = self.disks.keys().filter(is_earlier).count();
        let id = format!(
            "vol-{}{}{member_ref}",
            self.id_prefix(),
            "new-".repeat(earlier + 1)
        );
        let volume = Volume {
            state: VolumeState::Creating,
            created: self.now,
            snapshot: Some(new.snapshot.clone()),
            tags: new.all_tags(),
            volume_type: new.settings.volume_type.clone(),
            size_gib: new.settings.size_gib,
            iops: new.settings.iops,
            throughput: new.settings.throughput,
            ..Volume::for_member(zone_member(&new.zone)).with_id(&id)
        };
        self.disks.insert(
            volume.id.clone(),
            self.snapshot_contents[&new.snapshot].clone(),
        );
        self.aws
            .created
            .insert(new.snapshot.clone(), volume.id.clone());
        self.add_volume(&new.client_token, volume);
    }

    /// Creates a volume with an ID like `vol-empty1-main-b`, unless the client token has been used.
    fn create_volume_without_snapshot(&mut self, new: &NewVolume<Blank>) {
        let token = &new.client_token;
        let earlier = self.blank_volume_requests.get(token);
        let is_rejected = self.is_rejected(token) || earlier.is_some_and(|earlier| earlier != new);
        if earlier.is_none() {
            self.add_blank_volume(new);
        }
        let response = (!is_rejected).then(|| self.token_volumes[token].clone());
        self.aws.sent_tokens.record(token, response, self.now);
    }

    fn add_blank_volume(&mut self, new: &NewVolume<Blank>) {
        let requests = &mut self.blank_volume_requests;
        requests.insert(new.client_token.clone(), new.clone());
        let (etcd, _) = tags::etcd_tags(&new.tags).next().unwrap();
        let member = zone_member(&new.zone);
        let id = format!("vol-empty{}-{etcd}-{member}", requests.len());
        let volume = Volume {
            state: VolumeState::Creating,
            created: self.now,
            tags: new.all_tags(),
            volume_type: new.settings.volume_type.clone(),
            size_gib: new.settings.size_gib,
            iops: new.settings.iops,
            throughput: new.settings.throughput,
            encrypted: new.requests_encryption(),
            kms_key: new.kms_key.clone(),
            ..Volume::for_member(member).with_id(&id)
        };
        self.disks.insert(volume.id.clone(), blank_disk());
        self.add_volume(&new.client_token, volume);
    }

    fn add_volume(&mut self, token: &str, volume: Volume) {
        let returned = ReturnedVolume {
            id: volume.id.clone(),
            created: volume.created,
        };
        self.token_volumes.insert(token.to_owned(), returned);
        if !self.has_unusable_key {
            self.aws.volumes.push(volume);
        }
    }

    fn is_rejected(&self, token: &str) -> bool {
        let is_deleted = |volume: &ReturnedVolume| self.aws.volume(&volume.id).is_none();
        self.rejects_spent_tokens && self.token_volumes.get(token).is_some_and(is_deleted)
    }

    fn take_snapshot(&mut self, new: &CreateSnapshotParams) {
        self.temp_snapshots_created += usize::from(new.tags.contains_key(tags::TEMP_SNAPSHOT));
        let id = format!("snap-{}{}", self.id_prefix(), self.snapshot_contents.len());
        let id = SnapshotId::parse(&id).unwrap();
        self.snapshot_contents
            .insert(id.clone(), self.disks[&new.volume].clone());
        self.aws.snapshots.push(Snapshot {
            id,
            volume: new.volume.clone(),
            started: self.now,
            description: new.description.clone(),
            tags: new.tags.clone(),
            ..managed_snapshot(FIRST_POINT, "a", SnapshotState::Pending).to_ec2_snapshot()
        });
    }

    pub(crate) fn shut_down(&mut self, id: &InstanceId) {
        let node = self
            .aws
            .nodes
            .iter_mut()
            .find(|node| node.id == *id)
            .unwrap();
        if node.state == InstanceState::Alive {
            node.state = InstanceState::ShuttingDown;
            self.termination_times
                .insert(id.clone(), self.now + seconds(self.latencies.shutdown));
        }
    }
}
