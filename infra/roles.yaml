# The permissions of each function: only the calls that it makes, on the resources that it is responsible for.
# The names in kms:ViaService end in amazonaws.com in every partition, so they must not use AWS::URLSuffix.
AWSTemplateFormatVersion: "2010-09-09"
Description: "etcd-volume-backup: the functions' roles"

Parameters:
  Prefix:
    Type: String
    Description: The prefix of the names of functions and log groups
  Clusters:
    Type: CommaDelimitedList
    Description: The names of the kops clusters to which the roles are limited, or * for all clusters
  EventBus:
    Type: String
    Description: Name or ARN of the event bus; if empty, no events are sent
  KmsKeyArns:
    Type: CommaDelimitedList
    Description: Customer managed keys of encrypted volumes; empty if there are none
  CopyKmsKeyArn:
    Type: String
    Description: The key that encrypts copies; empty if there is none
  SnapshotKeyArns:
    Type: CommaDelimitedList
    Description: KmsKeyArns and CopyKmsKeyArn in one list
  CopyFromRegion:
    Type: String
    Description: The region from which recovery points are copied; empty if copy is not deployed
  ForeignSnapshots:
    Type: String
    Description: Which snapshots that this tool did not take may be restored (off, account or any)
  PermissionsBoundaryArn:
    Type: String
    Description: The roles' permissions boundary; empty if there is none
  Objects:
    Type: String
    Description: Whether the function objects is deployed (on or off)
  Recover:
    Type: String
    Description: Whether the function recover is deployed (on or off)
  Store:
    Type: String
    Description: The location of etcd-manager's backups; empty if export is not deployed
  Stores:
    Type: String
    Description: The value of Store without s3://, and with * in place of its two placeholders
  ExportStore:
    Type: String
    Description: A separate location for exports; empty if there is none
  ExportStores:
    Type: String
    Description: The value of ExportStore, in the same form as Stores
  ExportStoreKmsKeyArn:
    Type: String
    Description: The key that encrypts exports in ExportStore; empty if there is none
  StoreKmsKeyArn:
    Type: String
    Description: The key that encrypts exports; empty if there is none
  FailuresArn:
    Type: String
    Description: The queue that receives events that could not be delivered, or failed after all retries
  NotificationsArn:
    Type: String
    Description: The queue from which verify reads EC2's notifications about snapshots

Conditions:
  HasBoundary: !Not [!Equals [!Ref PermissionsBoundaryArn, ""]]
  IsCopyEnabled: !Not [!Equals [!Ref CopyFromRegion, ""]]
  HasKmsKeys: !Or [!Not [!Equals [!Join ["", !Ref KmsKeyArns], ""]], !Not [!Equals [!Ref CopyKmsKeyArn, ""]]]
  SendsEvents: !Not [!Equals [!Ref EventBus, ""]]
  RestoresOnlyBackupSnapshots: !Equals [!Ref ForeignSnapshots, "off"]
  RestoresAnySnapshot: !Equals [!Ref ForeignSnapshots, any]
  IsObjectsEnabled: !Equals [!Ref Objects, "on"]
  IsRecoverEnabled: !Equals [!Ref Recover, "on"]
  HasStore: !Not [!Equals [!Ref Store, ""]]
  HasStoreKey: !Not [!Equals [!Ref StoreKmsKeyArn, ""]]
  HasExportStore: !Not [!Equals [!Ref ExportStore, ""]]
  HasExportStoreKey: !Not [!Equals [!Ref ExportStoreKmsKeyArn, ""]]
  # A managed policy has at most 6,144 characters. With more than eight keys, the narrower RecoverPolicy might not fit.
  # CopyKmsKeyArn counts as one of them.
  HasRoomForVolumeConditions: !And
    - !Equals [!Select [8, !Split [",", !Join ["", [!Join [",", !Ref KmsKeyArns], ",,,,,,,,"]]]], ""]
    - !Or
      - !Equals [!Ref CopyKmsKeyArn, ""]
      - !Equals [!Select [7, !Split [",", !Join ["", [!Join [",", !Ref KmsKeyArns], ",,,,,,,"]]]], ""]
  IsBusArn: !Equals [!Select [0, !Split [":", !Sub "${EventBus}:"]], arn]

Resources:
  # The service control policy in infra/guardrails identifies the roles with write access by this path, which does not
  # depend on the stack name.
  BackupRole:
    Type: AWS::IAM::Role
    Properties:
      Path: /etcd-volume-backup/
      Description: Lets the function backup snapshot the volumes of kops clusters, and delete this tool's snapshots
      ManagedPolicyArns: [!Ref EveryFunction, !If [SendsEvents, !Ref Announcing, !Ref AWS::NoValue]]
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundaryArn, !Ref AWS::NoValue]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: backup
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              # These actions support no resource-level permissions.
              - Sid: DescribeResources
                Effect: Allow
                Action: [ec2:DescribeLockedSnapshots, ec2:DescribeSnapshots, ec2:DescribeVolumes]
                Resource: "*"
              # IAM checks CreateSnapshot twice: for the volume, and for the new snapshot.
              - Sid: SnapshotClusterVolumes
                Effect: Allow
                Action: ec2:CreateSnapshot
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
                Condition: {StringLike: {aws:ResourceTag/KubernetesCluster: !Ref Clusters}}
              # Snapshot ARNs contain no account ID. The snapshot must get this tool's tags. It may also get the
              # volume's custom tags and SnapshotTags, but no kops tags.
              - Sid: CreateTaggedSnapshots
                Effect: Allow
                Action: ec2:CreateSnapshot
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                Condition:
                  "Null": {aws:RequestTag/etcd-backup/recovery-point: "false", aws:RequestTag/KubernetesCluster: "true"}
                  ForAllValues:StringNotLike: {aws:TagKeys: [k8s.io/*, "*.k8s.io/*", kubernetes.io/*]}
                  StringLike: {aws:RequestTag/etcd-backup/cluster: !Ref Clusters}
              - Sid: TagOnCreate
                Effect: Allow
                Action: ec2:CreateTags
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                Condition: {StringEquals: {ec2:CreateAction: CreateSnapshot}}
              # Only version 0.1 snapshots have kops tags, until they are migrated (docs/upgrade.md#from-01).
              - Sid: MigrateLegacySnapshotTags
                Effect: Allow
                Action: [ec2:CreateTags, ec2:DeleteTags]
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                Condition:
                  "Null": {aws:ResourceTag/etcd-backup/recovery-point: "false", aws:ResourceTag/etcd-backup/copied-from: "true"}
                  StringLike: {aws:ResourceTag/KubernetesCluster: !Ref Clusters}
              # For accept_deletion and accept_data. "Null" rejects a request without tags, which ForAllValues allows.
              - Sid: WriteAcceptanceTags
                Effect: Allow
                Action: ec2:CreateTags
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                Condition:
                  "Null": {aws:ResourceTag/etcd-backup/recovery-point: "false", aws:TagKeys: "false"}
                  StringLike: {aws:ResourceTag/etcd-backup/cluster: !Ref Clusters}
                  ForAllValues:StringEquals: {aws:TagKeys: [etcd-backup/data-accepted, etcd-backup/deletion-accepted]}
              # The keep tag pins a snapshot, even if set during a run. StringEqualsIfExists also matches a missing tag.
              - Sid: DeleteUnpinnedSnapshots
                Effect: Allow
                Action: ec2:DeleteSnapshot
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                Condition:
                  "Null": {aws:ResourceTag/etcd-backup/recovery-point: "false", aws:ResourceTag/etcd-backup/copied-from: "true"}
                  StringLike: {aws:ResourceTag/etcd-backup/cluster: !Ref Clusters}
                  StringEqualsIfExists: {aws:ResourceTag/etcd-backup/keep: "false"}
              - Sid: WriteLogs
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: !Sub arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:/aws/lambda/${Prefix}-backup:*

  CopyRole:
    Type: AWS::IAM::Role
    Condition: IsCopyEnabled
    Properties:
      Path: /etcd-volume-backup/
      Description: Lets the copy function copy this tool's snapshots from another region, and delete the copies
      ManagedPolicyArns: [!Ref EveryFunction]
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundaryArn, !Ref AWS::NoValue]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: copy
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              # These actions support no resource-level permissions.
              - Sid: DescribeResources
                Effect: Allow
                Action: [ec2:DescribeLockedSnapshots, ec2:DescribeSnapshots, ec2:DescribeVolumes]
                Resource: "*"
              # IAM checks CopySnapshot twice: for the original, and for the new snapshot. AWS does not document which
              # of the two regions is in the original's ARN, nor whether IAM sees its owner and tags across regions. So
              # each condition must also pass without its key.
              - Sid: CopyFromOriginals
                Effect: Allow
                Action: ec2:CopySnapshot
                Resource:
                  - !Sub arn:${AWS::Partition}:ec2:${CopyFromRegion}::snapshot/snap-*
                  - !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/snap-*
                Condition:
                  StringEqualsIfExists: {ec2:Owner: !Ref AWS::AccountId}
                  "Null": {aws:ResourceTag/etcd-backup/copied-from: "true"}
                  StringLikeIfExists: {aws:ResourceTag/etcd-backup/cluster: !Ref Clusters}
              # The new snapshot's ARN ends in a literal asterisk, which IAM writes as ${*}. A wildcard would also match
              # existing snapshots, and so allow copying any of them.
              - Sid: CreateTaggedCopies
                Effect: Allow
                Action: ec2:CopySnapshot
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/${!*}
                Condition:
                  StringEquals: {aws:RequestTag/etcd-backup/copied-from: !Ref CopyFromRegion}
                  "Null": {aws:RequestTag/etcd-backup/recovery-point: "false", aws:RequestTag/KubernetesCluster: "true"}
                  ForAllValues:StringNotLike: {aws:TagKeys: [k8s.io/*, "*.k8s.io/*", kubernetes.io/*, etcd-backup/verified]}
                  StringLike: {aws:RequestTag/etcd-backup/cluster: !Ref Clusters}
              - Sid: TagCopiesOnCreation
                Effect: Allow
                Action: ec2:CreateTags
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                Condition: {StringEquals: {ec2:CreateAction: CopySnapshot}}
              - Sid: DeleteUnpinnedCopies
                Effect: Allow
                Action: ec2:DeleteSnapshot
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                Condition:
                  StringEquals: {aws:ResourceTag/etcd-backup/copied-from: !Ref CopyFromRegion}
                  StringLike: {aws:ResourceTag/etcd-backup/cluster: !Ref Clusters}
                  StringEqualsIfExists: {aws:ResourceTag/etcd-backup/keep: "false"}
              # AWS Backup's own policy for copying snapshots also allows this action without conditions.
              - !If
                - HasKmsKeys
                - Sid: DescribeKeys
                  Effect: Allow
                  Action: kms:DescribeKey
                  Resource: !Ref SnapshotKeyArns
                - !Ref AWS::NoValue
              - !If
                - HasKmsKeys
                - Sid: UseKeysThroughEc2
                  Effect: Allow
                  Action: [kms:Decrypt, kms:GenerateDataKey, kms:GenerateDataKeyWithoutPlaintext, kms:ReEncryptFrom, kms:ReEncryptTo]
                  Resource: !Ref SnapshotKeyArns
                  Condition:
                    StringEquals:
                      kms:ViaService: [!Sub "ec2.${CopyFromRegion}.amazonaws.com", !Sub "ec2.${AWS::Region}.amazonaws.com"]
                - !Ref AWS::NoValue
              - !If
                - HasKmsKeys
                - Sid: CreateGrantsForEc2
                  Effect: Allow
                  Action: kms:CreateGrant
                  Resource: !Ref SnapshotKeyArns
                  Condition:
                    StringEquals:
                      kms:ViaService: [!Sub "ec2.${CopyFromRegion}.amazonaws.com", !Sub "ec2.${AWS::Region}.amazonaws.com"]
                    Bool: {kms:GrantIsForAWSResource: "true"}
                - !Ref AWS::NoValue
              - Sid: WriteLogs
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: !Sub arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:/aws/lambda/${Prefix}-copy:*

  # This role has a separate path, so it is not exempt from the service control policy.
  PlanRole:
    Type: AWS::IAM::Role
    Properties:
      Path: /etcd-volume-backup-plan/
      Description: Lets the function plan list snapshots, volumes, nodes, their status and zones, without changing them
      ManagedPolicyArns: [!Ref EveryFunction, !Ref ReadNodeHealth]
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundaryArn, !Ref AWS::NoValue]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: plan
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              # These actions support no resource-level permissions.
              - Sid: DescribeResources
                Effect: Allow
                Action:
                  - ec2:DescribeAvailabilityZones
                  - ec2:DescribeInstances
                  - ec2:DescribeSnapshots
                  - ec2:DescribeVolumes
                  - ec2:GetEbsDefaultKmsKeyId
                  - ec2:GetEbsEncryptionByDefault
                Resource: "*"
              - Sid: WriteLogs
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: !Sub arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:/aws/lambda/${Prefix}-plan:*

  # Like PlanRole, this role has its own path. Dashboard buttons use the viewer's permissions.
  ConsoleRole:
    Type: AWS::IAM::Role
    Properties:
      Path: /etcd-volume-backup-console/
      Description: Lets the function console list snapshots, volumes and status checks, without changing them
      ManagedPolicyArns: [!Ref EveryFunction]
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundaryArn, !Ref AWS::NoValue]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: console
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              # These actions support no resource-level permissions.
              - Sid: DescribeResources
                Effect: Allow
                Action:
                  - autoscaling:DescribeAutoScalingGroups
                  - ec2:DescribeInstanceStatus
                  - ec2:DescribeLockedSnapshots
                  - ec2:DescribeSnapshots
                  - ec2:DescribeVolumeStatus
                  - ec2:DescribeVolumes
                Resource: "*"
              - Sid: WriteLogs
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: !Sub arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:/aws/lambda/${Prefix}-console:*
              - Sid: ListRecoveries
                Effect: Allow
                Action: states:ListExecutions
                Resource: !Sub arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:stateMachine:${Prefix}-recover
              - Sid: DescribeRecoveries
                Effect: Allow
                Action: states:DescribeExecution
                Resource: !Sub arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:execution:${Prefix}-recover:*

  RestoreRole:
    Type: AWS::IAM::Role
    Properties:
      Path: /etcd-volume-backup/
      Description: Lets the function restore create volumes from snapshots, and change the tags of kops clusters' volumes
      ManagedPolicyArns: [!Ref EveryFunction, !Ref ReadNodeHealth, !If [SendsEvents, !Ref Announcing, !Ref AWS::NoValue]]
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundaryArn, !Ref AWS::NoValue]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: restore
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              # These actions support no resource-level permissions.
              - Sid: DescribeResources
                Effect: Allow
                Action:
                  - ec2:DescribeAvailabilityZones
                  - ec2:DescribeInstances
                  - ec2:DescribeSnapshots
                  - ec2:DescribeVolumes
                  - ec2:GetEbsDefaultKmsKeyId
                  - ec2:GetEbsEncryptionByDefault
                Resource: "*"
              # The new volume may get copied custom tags and VolumeTags, because policies may require them. It must not
              # get the tags that kops components use to discover volumes.
              - Sid: CreateTaggedVolumes
                Effect: Allow
                Action: ec2:CreateVolume
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
                Condition:
                  "Null": {ec2:ParentSnapshot: "false", aws:RequestTag/etcd-backup/restore: "false"}
                  StringLikeIfExists: {aws:RequestTag/KubernetesCluster: !Ref Clusters}
                  ForAllValues:StringNotLike: {aws:TagKeys: [k8s.io/*, "*.k8s.io/*", kubernetes.io/*, etcd-backup/retired-at, etcd-backup/replaced-by, etcd-backup/was/*]}
              # Depending on ForeignSnapshots, the source may be only this tool's snapshots, any snapshot in this
              # account, or also one shared by another account. ec2:Owner is an account ID, or an alias if AWS owns the
              # snapshot.
              - Sid: UseSnapshots
                Effect: Allow
                Action: ec2:CreateVolume
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                Condition: !If
                  - RestoresAnySnapshot
                  - !Ref AWS::NoValue
                  - StringEquals: {ec2:Owner: !Ref AWS::AccountId}
                    "Null": !If
                      - RestoresOnlyBackupSnapshots
                      - {aws:ResourceTag/etcd-backup/recovery-point: "false"}
                      - !Ref AWS::NoValue
                    StringLike: !If
                      - RestoresOnlyBackupSnapshots
                      - {aws:ResourceTag/etcd-backup/cluster: !Ref Clusters}
                      - !Ref AWS::NoValue
              - Sid: TagOnCreate
                Effect: Allow
                Action: ec2:CreateTags
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
                Condition: {StringEquals: {ec2:CreateAction: CreateVolume}}
              - Sid: TagClusterVolumes
                Effect: Allow
                Action: [ec2:CreateTags, ec2:DeleteTags]
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
                Condition:
                  StringLike: {aws:ResourceTag/KubernetesCluster: !Ref Clusters}
                  StringLikeIfExists: {aws:RequestTag/KubernetesCluster: !Ref Clusters}
              # A retired volume (one that a restore replaced) has no cluster tag.
              - Sid: TagRetiredVolumes
                Effect: Allow
                Action: [ec2:CreateTags, ec2:DeleteTags]
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
                Condition:
                  "Null": {aws:ResourceTag/etcd-backup/retired-at: "false", aws:ResourceTag/KubernetesCluster: "true"}
                  StringLikeIfExists: {aws:RequestTag/KubernetesCluster: !Ref Clusters}
              # Prevents privilege escalation: the role cannot gain control of an unrelated volume by adding one of
              # these two tags. This Deny overrides all of the role's other policies. IAM condition keys are
              # case-insensitive.
              - Sid: DenyTaggingOtherVolumes
                Effect: Deny
                Action: ec2:CreateTags
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
                Condition:
                  ForAnyValue:StringEqualsIgnoreCase: {aws:TagKeys: [KubernetesCluster, etcd-backup/retired-at]}
                  "Null":
                    aws:ResourceTag/KubernetesCluster: "true"
                    aws:ResourceTag/etcd-backup/retired-at: "true"
                    ec2:CreateAction: "true"
              - !If
                - HasKmsKeys
                - Sid: UseKeysThroughEc2
                  Effect: Allow
                  Action: [kms:Decrypt, kms:DescribeKey, kms:GenerateDataKeyWithoutPlaintext, kms:ReEncryptFrom, kms:ReEncryptTo]
                  Resource: !Ref SnapshotKeyArns
                  Condition: {StringEquals: {kms:ViaService: !Sub "ec2.${AWS::Region}.amazonaws.com"}}
                - !Ref AWS::NoValue
              - !If
                - HasKmsKeys
                - Sid: CreateGrantsForEc2
                  Effect: Allow
                  Action: kms:CreateGrant
                  Resource: !Ref SnapshotKeyArns
                  Condition:
                    StringEquals: {kms:ViaService: !Sub "ec2.${AWS::Region}.amazonaws.com"}
                    Bool: {kms:GrantIsForAWSResource: "true"}
                - !Ref AWS::NoValue
              - Sid: WriteLogs
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: !Sub arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:/aws/lambda/${Prefix}-restore:*

  RecoverRole:
    Type: AWS::IAM::Role
    Condition: IsRecoverEnabled
    Properties:
      Path: /etcd-volume-backup/
      Description: Lets the function recover stop and start the control-plane nodes of kops clusters, and restore their etcd
      ManagedPolicyArns: [!Ref EveryFunction, !Ref RecoverPolicy, !Ref ReplaceMemberPolicy]
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundaryArn, !Ref AWS::NoValue]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: recover
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              # RecoverPolicy covers all clusters. These four statements deny access to resources that are, or would be,
              # tagged with another cluster's name. Without "Null", they would also deny every call without such a tag.
              - Sid: DenyOtherClusterResources
                Effect: Deny
                Action: [autoscaling:*, ec2:*]
                Resource: "*"
                Condition:
                  "Null": {aws:ResourceTag/KubernetesCluster: "false"}
                  StringNotLike: {aws:ResourceTag/KubernetesCluster: !Ref Clusters}
              - Sid: DenyOtherClusterSnapshots
                Effect: Deny
                Action: [ebs:*, ec2:*]
                Resource: "*"
                Condition:
                  "Null": {aws:ResourceTag/etcd-backup/cluster: "false"}
                  StringNotLike: {aws:ResourceTag/etcd-backup/cluster: !Ref Clusters}
              - Sid: DenyTaggingVolumesForOtherClusters
                Effect: Deny
                Action: ec2:*
                Resource: "*"
                Condition:
                  "Null": {aws:RequestTag/KubernetesCluster: "false"}
                  StringNotLike: {aws:RequestTag/KubernetesCluster: !Ref Clusters}
              - Sid: DenyTaggingSnapshotsForOtherClusters
                Effect: Deny
                Action: ec2:*
                Resource: "*"
                Condition:
                  "Null": {aws:RequestTag/etcd-backup/cluster: "false"}
                  StringNotLike: {aws:RequestTag/etcd-backup/cluster: !Ref Clusters}
              - Sid: StartAndListRecoveries
                Effect: Allow
                Action: [states:ListExecutions, states:StartExecution]
                Resource: !Sub arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:stateMachine:${Prefix}-recover
              - Sid: DescribeRecoveries
                Effect: Allow
                Action: states:DescribeExecution
                Resource: !Sub arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:execution:${Prefix}-recover:*
              - Sid: WriteLogs
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: !Sub arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:/aws/lambda/${Prefix}-recover:*

  VerifyRole:
    Type: AWS::IAM::Role
    Properties:
      Path: /etcd-volume-backup/
      Description: Lets the function verify read this tool's snapshots, and write its verdict into a tag of each snapshot
      ManagedPolicyArns: [!Ref EveryFunction, !If [SendsEvents, !Ref Announcing, !Ref AWS::NoValue]]
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundaryArn, !Ref AWS::NoValue]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: verify
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              # This action supports no resource-level permissions.
              - Sid: DescribeResources
                Effect: Allow
                Action: ec2:DescribeSnapshots
                Resource: "*"
              - Sid: ReadBackupSnapshots
                Effect: Allow
                Action: [ebs:GetSnapshotBlock, ebs:ListSnapshotBlocks]
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                Condition:
                  "Null": {aws:ResourceTag/etcd-backup/recovery-point: "false"}
                  StringLike: {aws:ResourceTag/etcd-backup/cluster: !Ref Clusters}
              - Sid: WriteVerificationTag
                Effect: Allow
                Action: ec2:CreateTags
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                Condition:
                  "Null": {aws:ResourceTag/etcd-backup/recovery-point: "false", aws:TagKeys: "false"}
                  StringLike: {aws:ResourceTag/etcd-backup/cluster: !Ref Clusters}
                  ForAllValues:StringEquals: {aws:TagKeys: etcd-backup/verified}
              - !If
                - HasKmsKeys
                - Sid: DecryptThroughEbs
                  Effect: Allow
                  Action: [kms:Decrypt, kms:DescribeKey]
                  Resource: !Ref SnapshotKeyArns
                  Condition:
                    StringEquals:
                      kms:ViaService: [!Sub "ebs.${AWS::Region}.amazonaws.com", !Sub "ec2.${AWS::Region}.amazonaws.com"]
                - !Ref AWS::NoValue
              # Lambda reads the queue with the function's role.
              - Sid: ReceiveSnapshotNotifications
                Effect: Allow
                Action: [sqs:DeleteMessage, sqs:GetQueueAttributes, sqs:ReceiveMessage]
                Resource: !Ref NotificationsArn
              - Sid: WriteLogs
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: !Sub arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:/aws/lambda/${Prefix}-verify:*

  ObjectsRole:
    Type: AWS::IAM::Role
    Condition: IsObjectsEnabled
    Properties:
      Path: /etcd-volume-backup/
      Description: Lets the function objects read this tool's snapshots
      ManagedPolicyArns: [!Ref EveryFunction]
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundaryArn, !Ref AWS::NoValue]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: objects
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              # This action supports no resource-level permissions.
              - Sid: DescribeResources
                Effect: Allow
                Action: ec2:DescribeSnapshots
                Resource: "*"
              - Sid: ReadBackupSnapshots
                Effect: Allow
                Action: [ebs:GetSnapshotBlock, ebs:ListSnapshotBlocks]
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                Condition:
                  "Null": {aws:ResourceTag/etcd-backup/recovery-point: "false"}
                  StringLike: {aws:ResourceTag/etcd-backup/cluster: !Ref Clusters}
              - !If
                - HasKmsKeys
                - Sid: DecryptThroughEbs
                  Effect: Allow
                  Action: [kms:Decrypt, kms:DescribeKey]
                  Resource: !Ref SnapshotKeyArns
                  Condition:
                    StringEquals:
                      kms:ViaService: [!Sub "ebs.${AWS::Region}.amazonaws.com", !Sub "ec2.${AWS::Region}.amazonaws.com"]
                - !Ref AWS::NoValue
              - Sid: WriteLogs
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: !Sub arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:/aws/lambda/${Prefix}-objects:*

  ExportRole:
    Type: AWS::IAM::Role
    Condition: HasStore
    Properties:
      Path: /etcd-volume-backup/
      Description: Lets the function export read this tool's snapshots, and write backups and restore commands into etcd-manager's store
      ManagedPolicyArns: [!Ref EveryFunction]
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundaryArn, !Ref AWS::NoValue]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: export
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              # This action supports no resource-level permissions.
              - Sid: DescribeResources
                Effect: Allow
                Action: ec2:DescribeSnapshots
                Resource: "*"
              - Sid: ReadBackupSnapshots
                Effect: Allow
                Action: [ebs:GetSnapshotBlock, ebs:ListSnapshotBlocks]
                Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                Condition:
                  "Null": {aws:ResourceTag/etcd-backup/recovery-point: "false"}
                  StringLike: {aws:ResourceTag/etcd-backup/cluster: !Ref Clusters}
              # Allows only listing names. Without this permission for the key's prefix, S3 reports a missing object as
              # access denied. CloudFormation cannot strip the bucket from a string, so the condition builds the prefix
              # from the first path segment (unless it has a placeholder) and the text between and after the
              # placeholders.
              - Sid: ListStore
                Effect: Allow
                Action: s3:ListBucket
                Resource: !Sub
                  - arn:${AWS::Partition}:s3:::${Bucket}
                  - {Bucket: !Select [0, !Split ["/", !Ref Stores]]}
                Condition:
                  StringLike:
                    s3:prefix: !Sub
                      - ${First}*${Between}*${After}/*
                      - First: !Select [0, !Split ["*", !Select [1, !Split ["/", !Sub "${Stores}/"]]]]
                        Between: !Select [1, !Split ["*", !Sub "${Stores}**"]]
                        After: !Select [2, !Split ["*", !Sub "${Stores}**"]]
              # `list` mode discovers stores by listing the path segments that match the two placeholders. The delimiter
              # keeps S3 from listing anything below them.
              - Sid: DiscoverStores
                Effect: Allow
                Action: s3:ListBucket
                Resource: !Sub
                  - arn:${AWS::Partition}:s3:::${Bucket}
                  - {Bucket: !Select [0, !Split ["/", !Ref Stores]]}
                Condition:
                  StringEquals: {s3:delimiter: /}
                  StringLike:
                    s3:prefix:
                      - !Select [0, !Split ["*", !Select [1, !Split ["/", !Sub "${Stores}/"]]]]
                      - !Sub
                        - ${First}/
                        - First: !Select [0, !Split ["*", !Select [1, !Split ["/", !Sub "${Stores}/"]]]]
                      - !Sub
                        - ${First}*${Between}
                        - First: !Select [0, !Split ["*", !Select [1, !Split ["/", !Sub "${Stores}/"]]]]
                          Between: !Select [1, !Split ["*", !Sub "${Stores}**"]]
              # Limited to these files, so that the role cannot read kops state in the same bucket, wherever the
              # placeholders are in Store.
              - Sid: ReadStoreFiles
                Effect: Allow
                Action: s3:GetObject
                Resource:
                  - !Sub arn:${AWS::Partition}:s3:::${Stores}/*/_etcd_backup.meta
                  - !Sub arn:${AWS::Partition}:s3:::${Stores}/*/etcd.backup.gz
                  - !Sub arn:${AWS::Partition}:s3:::${Stores}/etcd-volume-backup-applied/*
                  - !Sub arn:${AWS::Partition}:s3:::${Stores}/control/etcd-cluster-spec
              # The role cannot overwrite etcd-manager's own backups or cluster spec.
              - Sid: WriteExportsAndCommands
                Effect: Allow
                Action: s3:PutObject
                Resource:
                  - !Sub arn:${AWS::Partition}:s3:::${Stores}/etcd-volume-backup-*/_etcd_backup.meta
                  - !Sub arn:${AWS::Partition}:s3:::${Stores}/etcd-volume-backup-*/etcd.backup.gz
                  - !Sub arn:${AWS::Partition}:s3:::${Stores}/etcd-volume-backup-applied/*
                  - !Sub arn:${AWS::Partition}:s3:::${Stores}/control/*/_command.json
              - Sid: AbortUploads
                Effect: Allow
                Action: s3:AbortMultipartUpload
                Resource: !Sub arn:${AWS::Partition}:s3:::${Stores}/etcd-volume-backup-*/etcd.backup.gz
              - !If
                - HasStoreKey
                - Sid: EncryptExportsThroughS3
                  Effect: Allow
                  Action: [kms:Decrypt, kms:GenerateDataKey]
                  Resource: !Ref StoreKmsKeyArn
                  Condition:
                    StringEquals:
                      kms:ViaService: !Sub
                        - s3.${Region}.amazonaws.com
                        - {Region: !Select [3, !Split [":", !Sub "${StoreKmsKeyArn}:::"]]}
                - !Ref AWS::NoValue
              - !If
                - HasKmsKeys
                - Sid: DecryptThroughEbs
                  Effect: Allow
                  Action: [kms:Decrypt, kms:DescribeKey]
                  Resource: !Ref SnapshotKeyArns
                  Condition:
                    StringEquals:
                      kms:ViaService: [!Sub "ebs.${AWS::Region}.amazonaws.com", !Sub "ec2.${AWS::Region}.amazonaws.com"]
                - !Ref AWS::NoValue
              - Sid: WriteLogs
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: !Sub arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:/aws/lambda/${Prefix}-export:*
        # List permissions are restricted in the same way as for Store.
        - !If
          - HasExportStore
          - PolicyName: export-store
            PolicyDocument:
              Version: "2012-10-17"
              Statement:
                - Sid: ListExportStore
                  Effect: Allow
                  Action: s3:ListBucket
                  Resource: !Sub
                    - arn:${AWS::Partition}:s3:::${Bucket}
                    - {Bucket: !Select [0, !Split ["/", !Ref ExportStores]]}
                  Condition:
                    StringLike:
                      s3:prefix: !Sub
                        - ${First}*${Between}*${After}/*
                        - First: !Select [0, !Split ["*", !Select [1, !Split ["/", !Sub "${ExportStores}/"]]]]
                          Between: !Select [1, !Split ["*", !Sub "${ExportStores}**"]]
                          After: !Select [2, !Split ["*", !Sub "${ExportStores}**"]]
                - Sid: DiscoverExportStores
                  Effect: Allow
                  Action: s3:ListBucket
                  Resource: !Sub
                    - arn:${AWS::Partition}:s3:::${Bucket}
                    - {Bucket: !Select [0, !Split ["/", !Ref ExportStores]]}
                  Condition:
                    StringEquals: {s3:delimiter: /}
                    StringLike:
                      s3:prefix:
                        - !Select [0, !Split ["*", !Select [1, !Split ["/", !Sub "${ExportStores}/"]]]]
                        - !Sub
                          - ${First}/
                          - First: !Select [0, !Split ["*", !Select [1, !Split ["/", !Sub "${ExportStores}/"]]]]
                        - !Sub
                          - ${First}*${Between}
                          - First: !Select [0, !Split ["*", !Select [1, !Split ["/", !Sub "${ExportStores}/"]]]]
                            Between: !Select [1, !Split ["*", !Sub "${ExportStores}**"]]
                - Sid: ReadAndWriteExports
                  Effect: Allow
                  Action: [s3:AbortMultipartUpload, s3:GetObject, s3:PutObject]
                  Resource:
                    - !Sub arn:${AWS::Partition}:s3:::${ExportStores}/etcd-volume-backup-*/_etcd_backup.meta
                    - !Sub arn:${AWS::Partition}:s3:::${ExportStores}/etcd-volume-backup-*/etcd.backup.gz
                - !If
                  - HasExportStoreKey
                  - Sid: EncryptExportsThroughS3
                    Effect: Allow
                    Action: [kms:Decrypt, kms:GenerateDataKey]
                    Resource: !Ref ExportStoreKmsKeyArn
                    Condition:
                      StringEquals:
                        kms:ViaService: !Sub
                          - s3.${Region}.amazonaws.com
                          - {Region: !Select [3, !Split [":", !Sub "${ExportStoreKmsKeyArn}:::"]]}
                  - !Ref AWS::NoValue
          - !Ref AWS::NoValue

  EveryFunction:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      Description: Permissions that every function of etcd-volume-backup needs
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          # These actions support no resource-level permissions.
          - Sid: WriteTraces
            Effect: Allow
            Action: [xray:PutTelemetryRecords, xray:PutTraceSegments]
            Resource: "*"
          - Sid: SendToFailureQueue
            Effect: Allow
            Action: sqs:SendMessage
            Resource: !Ref FailuresArn

  # A managed policy, because RestoreRole's inline policies have no room for it with many clusters.
  ReadNodeHealth:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      Description: Lets a plan see stopped control-plane nodes and zone outages
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          # These actions support no resource-level permissions.
          - Sid: DescribeNodeHealth
            Effect: Allow
            Action: [autoscaling:DescribeAutoScalingGroups, ec2:DescribeInstanceStatus, ec2:DescribeVolumeStatus]
            Resource: "*"

  Announcing:
    Type: AWS::IAM::ManagedPolicy
    Condition: SendsEvents
    Properties:
      Description: Lets the functions of etcd-volume-backup send their results to the event bus
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: PublishEvents
            Effect: Allow
            Action: events:PutEvents
            Condition: {"ForAllValues:StringEquals": {events:source: etcd-volume-backup}, "Null": {events:source: "false"}}
            Resource: !If [IsBusArn, !Ref EventBus, !Sub "arn:${AWS::Partition}:events:${AWS::Region}:${AWS::AccountId}:event-bus/${EventBus}"]

  # Used by operators and by RecoverRole. The policy is unnamed, so that CAPABILITY_IAM is enough. It covers all kops
  # clusters in the region, because the names in Clusters would not fit in a managed policy's 6,144 characters.
  # That limit also keeps the Sids short.
  RecoverPolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      Description: Lets a person run etcd-backup recover
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          # These actions support no resource-level permissions.
          - Sid: DescribeResources
            Effect: Allow
            Action:
              - autoscaling:DescribeAutoScalingGroups
              - autoscaling:DescribeLaunchConfigurations
              - autoscaling:DescribeScalingActivities
              - ec2:DescribeImages
              - ec2:DescribeInstanceStatus
              - ec2:DescribeInstances
              - ec2:DescribeLaunchTemplateVersions
              - ec2:DescribeSnapshots
              - ec2:DescribeVolumeStatus
              - ec2:DescribeVolumes
              - ec2:GetEbsDefaultKmsKeyId
              - ec2:GetEbsEncryptionByDefault
            Resource: "*"
          - Sid: ReadSettings
            Effect: Allow
            Action: lambda:GetFunctionConfiguration
            Resource: !Sub arn:${AWS::Partition}:lambda:${AWS::Region}:${AWS::AccountId}:function:${Prefix}-*
          - Sid: ResizeControlPlane
            Effect: Allow
            Action: autoscaling:UpdateAutoScalingGroup
            Resource:
              - !Sub arn:${AWS::Partition}:autoscaling:${AWS::Region}:${AWS::AccountId}:autoScalingGroup:*:autoScalingGroupName/*.masters.*
              - !Sub arn:${AWS::Partition}:autoscaling:${AWS::Region}:${AWS::AccountId}:autoScalingGroup:*:autoScalingGroupName/*.apiservers.*
            Condition: {"Null": {aws:ResourceTag/KubernetesCluster: "false"}}
          # Control-plane nodes only. Only AWS can write the group name tag.
          - Sid: TerminateNodes
            Effect: Allow
            Action: ec2:TerminateInstances
            Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:instance/*
            Condition: {StringLike: {"aws:ResourceTag/aws:autoscaling:groupName": ["*.masters.*", "*.apiservers.*"]}}
          - Sid: CreateVolumes
            Effect: Allow
            Action: ec2:CreateVolume
            Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
            Condition: {"Null": {ec2:ParentSnapshot: "false", aws:RequestTag/etcd-backup/restore: "false"}}
          - Sid: UseSnapshots
            Effect: Allow
            Action: [ebs:GetSnapshotBlock, ebs:ListSnapshotBlocks, ec2:CreateVolume]
            Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
            Condition: {"Null": {aws:ResourceTag/etcd-backup/cluster: "false"}}
          - Sid: TagOnCreate
            Effect: Allow
            Action: ec2:CreateTags
            Resource:
              - !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
              - !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
            Condition: {StringEquals: {ec2:CreateAction: [CreateSnapshot, CreateVolume]}}
          # Name excludes PersistentVolumes and root disks, which also have the cluster tag. A new etcd volume gets Name
          # before its etcd tag. The next two statements cover etcd volumes with other names.
          - Sid: ManageClusterVolumes
            Effect: Allow
            Action: [ec2:CreateSnapshot, ec2:CreateTags, ec2:DeleteTags]
            Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
            Condition:
              "Null": {aws:ResourceTag/KubernetesCluster: "false"}
              StringLike: !If [HasRoomForVolumeConditions, {aws:ResourceTag/Name: "*.etcd-*"}, !Ref AWS::NoValue]
          - !If
            - HasRoomForVolumeConditions
            - Sid: ManageMainVolumes
              Effect: Allow
              Action: [ec2:CreateSnapshot, ec2:CreateTags, ec2:DeleteTags]
              Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
              Condition: {"Null": {aws:ResourceTag/KubernetesCluster: "false", aws:ResourceTag/k8s.io/etcd/main: "false"}}
            - !Ref AWS::NoValue
          - !If
            - HasRoomForVolumeConditions
            - Sid: ManageEventsVolumes
              Effect: Allow
              Action: [ec2:CreateSnapshot, ec2:CreateTags, ec2:DeleteTags]
              Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
              Condition: {"Null": {aws:ResourceTag/KubernetesCluster: "false", aws:ResourceTag/k8s.io/etcd/events: "false"}}
            - !Ref AWS::NoValue
          - Sid: ManageRetiredVolumes
            Effect: Allow
            Action: [ec2:CreateSnapshot, ec2:CreateTags, ec2:DeleteTags]
            Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
            Condition: {"Null": {aws:ResourceTag/etcd-backup/retired-at: "false"}}
          - Sid: CreateSnapshots
            Effect: Allow
            Action: ec2:CreateSnapshot
            Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
            Condition: {"Null": {aws:RequestTag/etcd-backup/cluster: "false", aws:RequestTag/KubernetesCluster: "true"}}
          - Sid: WriteRecoveryTags
            Effect: Allow
            Action: ec2:CreateTags
            Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
            Condition:
              "Null": {aws:ResourceTag/etcd-backup/recovery-point: "false", aws:TagKeys: "false"}
              ForAllValues:StringLike: {aws:TagKeys: etcd-backup/recovery/*}
          - Sid: DeleteTempSnapshots
            Effect: Allow
            Action: ec2:DeleteSnapshot
            Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
            Condition: {"Null": {aws:ResourceTag/etcd-backup/probe: "false", aws:ResourceTag/etcd-backup/recovery-point: "true"}}
          - !If
            - HasKmsKeys
            - Sid: UseKmsKeys
              Effect: Allow
              Action: [kms:CreateGrant, kms:Decrypt, kms:DescribeKey, kms:GenerateDataKeyWithoutPlaintext, kms:ReEncryptFrom, kms:ReEncryptTo]
              Resource: !Ref SnapshotKeyArns
              Condition:
                StringEquals:
                  kms:ViaService: [!Sub "ebs.${AWS::Region}.amazonaws.com", !Sub "ec2.${AWS::Region}.amazonaws.com"]
            - !Ref AWS::NoValue
          - !If
            - HasStore
            - Sid: ListStore
              Effect: Allow
              Action: s3:ListBucket
              Resource: !Sub
                - arn:${AWS::Partition}:s3:::${Bucket}
                - {Bucket: !Select [0, !Split ["/", !Ref Stores]]}
              Condition:
                StringLike:
                  s3:prefix: !Sub
                    - ${First}*${Between}*${After}/*
                    - First: !Select [0, !Split ["*", !Select [1, !Split ["/", !Sub "${Stores}/"]]]]
                      Between: !Select [1, !Split ["*", !Sub "${Stores}**"]]
                      After: !Select [2, !Split ["*", !Sub "${Stores}**"]]
            - !Ref AWS::NoValue
          - !If
            - HasStore
            - Sid: ReadClusterSpec
              Effect: Allow
              Action: s3:GetObject
              Resource: !Sub arn:${AWS::Partition}:s3:::${Stores}/control/etcd-cluster-spec
            - !Ref AWS::NoValue
          - !If
            - HasStoreKey
            - Sid: DecryptSpec
              Effect: Allow
              Action: kms:Decrypt
              Resource: !Ref StoreKmsKeyArn
              Condition:
                StringEquals:
                  kms:ViaService: !Sub
                    - s3.${Region}.amazonaws.com
                    - {Region: !Select [3, !Split [":", !Sub "${StoreKmsKeyArn}:::"]]}
            - !Ref AWS::NoValue

  # What replace_member needs in addition to RecoverPolicy, which has no room left when KmsKeyArns is long.
  ReplaceMemberPolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      Description: Lets etcd-backup recover create a blank volume for a lost etcd member
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          # Nodes attach this volume at once, so it must have no source snapshot. With this tool's tags, it would look
          # like a restored or retired volume. IAM cannot tell whether the member is lost, so the code checks that.
          - Sid: CreateBlankEtcdVolumes
            Effect: Allow
            Action: ec2:CreateVolume
            Resource: !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:volume/*
            Condition:
              "Null": {ec2:ParentSnapshot: "true"}
              StringLike: {aws:RequestTag/KubernetesCluster: !Ref Clusters}
              ForAnyValue:StringLike: {aws:TagKeys: k8s.io/etcd/*}
              ForAllValues:StringNotLike: {aws:TagKeys: etcd-backup/*}

Outputs:
  RecoverPolicyArn:
    Value: !Ref RecoverPolicy
  ReplaceMemberPolicyArn:
    Value: !Ref ReplaceMemberPolicy
  BackupRoleArn:
    Value: !GetAtt BackupRole.Arn
  CopyRoleArn:
    Condition: IsCopyEnabled
    Value: !GetAtt CopyRole.Arn
  PlanRoleArn:
    Value: !GetAtt PlanRole.Arn
  ConsoleRoleArn:
    Value: !GetAtt ConsoleRole.Arn
  RestoreRoleArn:
    Value: !GetAtt RestoreRole.Arn
  RecoverRoleArn:
    Condition: IsRecoverEnabled
    Value: !GetAtt RecoverRole.Arn
  VerifyRoleArn:
    Value: !GetAtt VerifyRole.Arn
  ExportRoleArn:
    Condition: HasStore
    Value: !GetAtt ExportRole.Arn
  ObjectsRoleArn:
    Condition: IsObjectsEnabled
    Value: !GetAtt ObjectsRole.Arn
