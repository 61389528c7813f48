# A service control policy. In the accounts it is attached to, only your operators and this tool's functions with write
# access may use this tool's snapshots or write the tags that identify them. Deploy it in the organization's management
# account, or in an account that may manage policies. Service control policies do not apply to the management account.
AWSTemplateFormatVersion: "2010-09-09"
Description: "etcd-volume-backup: a service control policy that lets only trusted roles use or change this tool's snapshots and tags"

Parameters:
  Trusted:
    Type: CommaDelimitedList
    Default: arn:*:iam::*:role/etcd-volume-backup/*
    Description: >-
      The ARNs of the IAM roles that the policy does not restrict, separated by commas. An ARN may contain * as a
      wildcard. Keep the default pattern, which matches the roles of the stack's functions. Add the roles of the
      operators who run undelete, or recover without --invoke, or who pin, lock, copy or delete snapshots manually.
    AllowedPattern: '^arn:[a-z*-]+:iam::([0-9]{12}|\*):role/[A-Za-z0-9+=,.@_/*-]+$'
    ConstraintDescription: give ARNs of roles such as arn:aws:iam::*:role/platform-admin, separated by commas
  Targets:
    Type: CommaDelimitedList
    Description: >-
      The ids of the accounts, organizational units or roots to which the policy is attached, separated by commas.
    AllowedPattern: '^([0-9]{12}|ou-[0-9a-z]{4,32}-[0-9a-z]{8,32}|r-[0-9a-z]{4,32})$'
    ConstraintDescription: give ids such as 123456789012, ou-abcd-12345678 or r-abcd, separated by commas

Resources:
  Policy:
    Type: AWS::Organizations::Policy
    Properties:
      Name: etcd-volume-backup
      Description: Only trusted roles may use or change the snapshots and the tags of etcd-volume-backup
      Type: SERVICE_CONTROL_POLICY
      TargetIds: !Ref Targets
      Content:
        Version: "2012-10-17"
        # Sids count toward the limit of 5,120 characters, so longer ones would leave less room for Trusted.
        Statement:
          # IAM also checks tags in a create call as ec2:CreateTags. The create calls are listed too, so that each is
          # denied independently. kops can still create blank etcd volumes, which have none of these tags.
          - Sid: DenyBackupTags
            Effect: Deny
            Action:
              - ec2:CopySnapshot
              - ec2:CreateSnapshot
              - ec2:CreateSnapshots
              - ec2:CreateTags
              - ec2:CreateVolume
              - ec2:DeleteTags
            Resource: "*"
            Condition:
              ForAnyValue:StringLike: {aws:TagKeys: etcd-backup/*}
              ArnNotLike: {aws:PrincipalArn: !Ref Trusted}
          # DeleteTags without tag keys removes all tags, including this tool's on a retired or partly restored volume.
          - Sid: DenyUntagAll
            Effect: Deny
            Action: ec2:DeleteTags
            Resource:
              - !Sub arn:${AWS::Partition}:ec2:*:*:snapshot/*
              - !Sub arn:${AWS::Partition}:ec2:*:*:volume/*
            Condition:
              "Null": {aws:TagKeys: "true"}
              ArnNotLike: {aws:PrincipalArn: !Ref Trusted}
          # Untrusted roles may not delete, share, archive, lock or read the snapshots, or create volumes from them. Nor
          # may they add any tag, because a kops tag would give control-plane nodes access. Describe calls name no
          # snapshot, so they are not denied.
          - Sid: DenySnapshotUse
            Effect: Deny
            Action: [ebs:*, ec2:*]
            Resource: !Sub arn:${AWS::Partition}:ec2:*:*:snapshot/*
            Condition:
              "Null": {aws:ResourceTag/etcd-backup/recovery-point: "false"}
              ArnNotLike: {aws:PrincipalArn: !Ref Trusted}
          # A temporary snapshot of a recovery or member replacement is not a recovery point, but contains the same secrets.
          - Sid: DenyTempSnapshots
            Effect: Deny
            Action: [ebs:*, ec2:*]
            Resource: !Sub arn:${AWS::Partition}:ec2:*:*:snapshot/*
            Condition:
              "Null": {aws:ResourceTag/etcd-backup/probe: "false"}
              ArnNotLike: {aws:PrincipalArn: !Ref Trusted}
          # Protects the Recycle Bin rule that account.yaml creates.
          - Sid: DenyRecycleBin
            Effect: Deny
            Action: rbin:*
            Resource: !Sub arn:${AWS::Partition}:rbin:*:*:rule/*
            Condition:
              "Null": {aws:ResourceTag/etcd-backup/guardrail: "false"}
              ArnNotLike: {aws:PrincipalArn: !Ref Trusted}
          # Protects the block on public sharing that account.yaml sets. The Enable action can also weaken it.
          - Sid: DenyPublicSharing
            Effect: Deny
            Action: [ec2:DisableSnapshotBlockPublicAccess, ec2:EnableSnapshotBlockPublicAccess]
            Resource: "*"
            Condition: {ArnNotLike: {aws:PrincipalArn: !Ref Trusted}}
