"""Responses and delays that were recorded on real AWS in September 2026.

The captures are in github.com/radkawar/stackd, under `testdata/aws/ebs`. Here and in the other modules, "capture" and a
name refer to a file there. They used us-east-1, and small volumes that were not attached.
"""

from typing import Any

from moto.ec2.exceptions import EC2ClientError

import clock

# EC2 calls some well-formed IDs that it never issued malformed, by an unknown rule (capture volume_data_contract).
MALFORMED_SNAPSHOT_ID = "snap-0123456789abcdef0"
# What GetEbsDefaultKmsKeyId returns until the default is changed (capture volume_data_key_reuse_settled_contract).
AWS_MANAGED_KEY = "alias/aws/ebs"

# The delays apply only with the setting `recorded_delays`, so that other tests need not wait for each snapshot.
# Even 512 KiB took 30 to 79 seconds (capture volume_data_snapshot_controls).
PENDING_SECONDS = 60
# A second snapshot of a volume was refused after 12 seconds (same capture). The documented limit is 15.
SECONDS_BETWEEN_SNAPSHOTS = 15
# How long a completed snapshot stayed unknown to the direct APIs, at worst (capture encryption).
UNREADABLE_SECONDS = 55

CALLER = "arn:aws:sts::123456789012:assumed-role/etcd-volume-backup-Roles-1A2B3C4D5E6F7-Role-8G9H0I1J2K3L/function"
ENCODED_LENGTH = 800


def denial(action: str) -> str:
    """EC2's message for a denied call, which has about 1,000 characters or more (capture volume_data_contract)."""
    encoded = ("Zm9yZ2Vk-_" * ENCODED_LENGTH)[:ENCODED_LENGTH]
    return (
        f"You are not authorized to perform this operation. User: {CALLER} is not authorized to perform: ec2:{action} "
        f"on resource: * because no identity-based policy allows the ec2:{action} action. "
        f"Encoded authorization failure message: {encoded}"
    )


def check_snapshot_rate(volume: Any) -> None:
    if clock.now() < getattr(volume, "next_snapshot_at", 0.0):
        # A refused call may count too (aws-ebs-csi-driver#1659, unconfirmed).
        volume.next_snapshot_at = clock.now() + SECONDS_BETWEEN_SNAPSHOTS
        message = "The maximum per volume CreateSnapshot request rate has been exceeded."
        raise EC2ClientError("SnapshotCreationPerVolumeRateExceeded", message)


def delay_snapshot(snapshot: Any, volume: Any) -> None:
    volume.next_snapshot_at = clock.now() + SECONDS_BETWEEN_SNAPSHOTS
    snapshot.pending_until = clock.now() + PENDING_SECONDS
    snapshot.unreadable_until = snapshot.pending_until + UNREADABLE_SECONDS
