# The root stack: the functions, their schedules, and the failure queue. Permissions are in infra/roles.yaml, alarms in
# infra/alerts.yaml, the dashboard in infra/dashboard.yaml, and the recovery state machine in infra/recover.yaml.
AWSTemplateFormatVersion: "2010-09-09"
Transform: AWS::Serverless-2016-10-31
Description: >-
  etcd-volume-backup: snapshots the etcd volumes of kops clusters on a schedule, verifies and prunes the snapshots, and
  restores them.
  Deploy one stack for each account and region.

Metadata:
  AWS::CloudFormation::Interface:
    ParameterGroups:
      - Label: {default: "What is backed up, and when"}
        Parameters: [Clusters, ExcludeClusters, ParkedClusters, Slot, Schedule]
      - Label: {default: Which snapshots are kept}
        Parameters: [Retention, Prune, MaxPrune, MaxSkew, RecycleBinDays]
      - Label: {default: Reading snapshot contents}
        Parameters: [Verify, Objects]
      - Label: {default: Recovering a control plane}
        Parameters: [Recover]
      - Label: {default: Copying recovery points from another region}
        Parameters: [CopyFromRegion, CopyInterval, CopyRetention, CopyKmsKeyArn]
      - Label: {default: etcd-manager's backup store}
        Parameters: [Store, StoreRegion, StoreKmsKeyArn, Export, ExportStore, ExportStoreKmsKeyArn, StoreBackupMaxAgeMinutes]
      - Label: {default: Alarms and notifications}
        Parameters: [AlarmEmail, AlarmTopicArn, EventBus, FailureText, Docs]
      - Label: {default: Keys and permissions}
        Parameters: [KmsKeyArns, ForeignSnapshots, PermissionsBoundaryArn, CodeSigningConfigArn]
      - Label: {default: Tags on snapshots and restored volumes}
        Parameters: [SnapshotTags, VolumeTags, CopyLabels]
      - Label: {default: How the functions run}
        Parameters: [Architecture, MemoryLimit, Concurrency, SnapshotRate, ReserveConcurrency, LogRetentionDays, NamePrefix]
    ParameterLabels:
      Clusters: {default: kops clusters}
      ExcludeClusters: {default: Clusters to leave out}
      ParkedClusters: {default: Clusters that may be stopped}
      Slot: {default: Time between backups}
      Schedule: {default: Back up on a schedule}
      Retention: {default: Retention policy}
      Prune: {default: Delete old snapshots}
      MaxPrune: {default: Maximum snapshots deleted per run}
      MaxSkew: {default: Expected time between the snapshots of one recovery point}
      RecycleBinDays: {default: Recycle Bin retention in days}
      Verify: {default: Verify snapshots automatically}
      Objects: {default: Deploy the function that reads Kubernetes objects}
      Recover: {default: Let the stack stop and recover a control plane}
      CopyFromRegion: {default: Region to copy recovery points from}
      CopyInterval: {default: Time between copies}
      CopyRetention: {default: Retention policy for copies}
      CopyKmsKeyArn: {default: KMS key of the copies}
      Store: {default: Location of etcd-manager's backups}
      StoreRegion: {default: Region of the store's bucket}
      StoreKmsKeyArn: {default: KMS key of the store}
      ExportStore: {default: Separate location for exports}
      ExportStoreKmsKeyArn: {default: KMS key of the export location}
      Export: {default: Export snapshots automatically}
      StoreBackupMaxAgeMinutes: {default: Maximum age of etcd-manager's newest backup in minutes}
      AlarmEmail: {default: Email address for alarms}
      AlarmTopicArn: {default: Existing SNS topic for alarms}
      EventBus: {default: Event bus}
      FailureText: {default: Send a message with the cause of each failed backup}
      Docs: {default: Documentation URL}
      KmsKeyArns: {default: KMS keys of the etcd volumes}
      ForeignSnapshots: {default: Allow restoring snapshots from other tools}
      PermissionsBoundaryArn: {default: Permissions boundary}
      SnapshotTags: {default: Tags for every snapshot}
      VolumeTags: {default: Tags for every restored volume}
      CopyLabels: {default: Copy the volumes' custom tags}
      CodeSigningConfigArn: {default: Code signing configuration}
      Architecture: {default: Processor architecture}
      MemoryLimit: {default: Memory limit in MB}
      Concurrency: {default: Maximum concurrent calls to EC2}
      SnapshotRate: {default: EC2 snapshot rate limit}
      ReserveConcurrency: {default: Reserve concurrency}
      LogRetentionDays: {default: Log retention in days}
      NamePrefix: {default: Resource name prefix}

Parameters:
  Clusters:
    Type: CommaDelimitedList
    Default: "*"
    Description: >-
      The kops clusters to back up: full names separated by commas, or * for all in this region. Names also restrict the
      functions' IAM roles, whose size limit allows about 25. The stack neither backs up nor restores a cluster that is not
      listed, even a new one. To leave a cluster out, use ExcludeClusters.
    AllowedPattern: '^(\*|[a-z0-9]([a-z0-9.-]*[a-z0-9])?)$'
    ConstraintDescription: must be * or cluster names such as k8s.example.com, separated by commas
  ExcludeClusters:
    Type: CommaDelimitedList
    Default: ""
    Description: >-
      The clusters that are not backed up, pruned, copied or monitored: names separated by commas, in which * stands for
      any characters, as in ci-*. An event that names such a cluster still works.
    AllowedPattern: '^$|^(\*[.*-]*)?[a-z0-9]([a-z0-9.*-]*[a-z0-9*])?$'
    ConstraintDescription: must be cluster names or patterns such as ci-*, separated by commas, and not * alone
  ParkedClusters:
    Type: CommaDelimitedList
    Default: ""
    Description: >-
      The clusters whose control plane may be stopped without an alarm: names separated by commas, in which * stands for
      any characters, as in dev-*. They are still backed up.
    AllowedPattern: '^$|^[a-z0-9*]([a-z0-9.*-]*[a-z0-9*])?$'
    ConstraintDescription: must be cluster names or patterns such as dev-*, separated by commas
  Slot:
    Type: String
    Default: 1h
    AllowedValues: [15m, 30m, 1h, 2h, 3h, 4h, 6h, 8h, 12h, 24h]
    Description: >-
      The backup interval: 15m, 30m, 1h, 2h, 3h, 4h, 6h, 8h, 12h or 24h. The recovery-point-too-old alarm fires after
      three intervals.
  Schedule:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: >-
      "off" disables scheduled backups and copies, the daily readiness check, the quorum-lost alarm, and the verify
      function's hourly run. The recovery-point-too-old and copy-too-old alarms then do not fire merely because nothing
      runs. You can still invoke every function manually.
  Retention:
    Type: String
    Default: keep-last=3,keep-hourly=24,keep-daily=7,keep-weekly=4,keep-monthly=12
    Description: >-
      Which recovery points to keep, as in "restic forget", but with commas and no spaces. Your value replaces the whole
      policy. You can also use keep-yearly and keep-within (such as keep-within=7d or 1y2m3d4h, where m means months).
      Days, weeks and months are in UTC.
    AllowedPattern: '^\s*(keep-(last|hourly|daily|weekly|monthly|yearly)=[0-9]{1,9}|keep-within=([0-9]{1,4}[ymdh]){1,4})\s*(,\s*(keep-(last|hourly|daily|weekly|monthly|yearly)=[0-9]{1,9}|keep-within=([0-9]{1,4}[ymdh]){1,4})\s*)*$'
    ConstraintDescription: must be rules such as keep-last=3,keep-daily=7,keep-within=1y2m3d4h, separated by commas
  Prune:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: >-
      Whether the backup and copy functions delete expired recovery points. With "off", they delete no snapshots.
  MaxPrune:
    Type: Number
    Default: 30
    MinValue: 1
    MaxValue: 1000000
    Description: >-
      The maximum number of snapshots that one backup or copy run deletes per etcd cluster. It deletes whole recovery
      points, oldest first.
    ConstraintDescription: must be a whole number from 1 to 1000000
  MaxSkew:
    Type: String
    Default: 5s
    Description: >-
      The maximum expected time between a recovery point's first and last snapshot. A point that exceeds it is reported
      as skewed, but remains valid.
    AllowedPattern: '^[0-9]{1,6}(ms|s|m)$'
    ConstraintDescription: must be a duration such as 500ms, 5s or 1m
  Verify:
    Type: String
    Default: all
    AllowedValues: [all, 3h, daily, "off"]
    Description: >-
      Which recovery points are checked automatically for whether etcd could start from them: "all", one every three
      hours ("3h"), the last of each UTC day ("daily"), or none ("off"). "off" also removes the verified-point-too-old
      alarm.
  Objects:
    Type: String
    Default: "off"
    AllowedValues: ["on", "off"]
    Description: >-
      "on" deploys the objects function, which returns Kubernetes objects from a snapshot. Anyone who can invoke it can
      read all of the clusters' objects, including Secrets.
  Recover:
    Type: String
    Default: "off"
    AllowedValues: ["on", "off"]
    Description: >-
      "on" deploys the recover function and its Step Functions state machine. They replace a lost member, or stop the
      control-plane nodes, restore etcd, and start new nodes. Anyone who can invoke or start them can do this. If you
      use etcd-manager, also set Store.
  CopyFromRegion:
    Type: String
    Default: ""
    Description: >-
      Another region of this account in which this tool takes backups. Setting this deploys the copy function, which
      copies recovery points from there. The copies contain the clusters' Secrets.
    AllowedPattern: '^$|^[a-z]{2}(-[a-z]+)+-[0-9]$'
    ConstraintDescription: must be a region such as eu-central-1, or empty
  CopyInterval:
    Type: String
    Default: 6h
    AllowedValues: [1h, 2h, 3h, 4h, 6h, 8h, 12h, 24h]
    Description: >-
      The time between copies of an etcd cluster: 1h, 2h, 3h, 4h, 6h, 8h, 12h or 24h. Use at least the source region's
      Slot. The copy-too-old alarm fires after three intervals.
  CopyRetention:
    Type: String
    Default: keep-last=4,keep-daily=7,keep-weekly=4
    Description: >-
      Which copies to keep, in the format of Retention: commas and no spaces. Your value replaces the whole default.
      Deleting an original does not delete its copy.
    AllowedPattern: '^\s*(keep-(last|hourly|daily|weekly|monthly|yearly)=[0-9]{1,9}|keep-within=([0-9]{1,4}[ymdh]){1,4})\s*(,\s*(keep-(last|hourly|daily|weekly|monthly|yearly)=[0-9]{1,9}|keep-within=([0-9]{1,4}[ymdh]){1,4})\s*)*$'
    ConstraintDescription: must be rules such as keep-last=3,keep-daily=7,keep-within=1y2m3d4h, separated by commas
  CopyKmsKeyArn:
    Type: String
    Default: ""
    Description: >-
      The ARN of the customer managed KMS key in this region for copies of encrypted snapshots. Leave empty to use this
      region's default EBS key.
    AllowedPattern: '^$|^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[A-Za-z0-9-]{1,256}$'
    ConstraintDescription: must be the ARN of a KMS key (not an alias), or empty
  Store:
    Type: String
    Default: ""
    Description: >-
      The S3 location of etcd-manager's own backups, with placeholders for the names. kops uses s3://<state
      store>/{cluster}/backups/etcd/{etcd_cluster}. Setting this deploys the export function, which checks those backups
      and can add a snapshot's database to them. The recover function checks etcd-manager's control files there.
    # The IAM policies replace the placeholders with *, so each must appear exactly once.
    AllowedPattern: '^$|^s3://[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](/[A-Za-z0-9_-][A-Za-z0-9._-]*)*/([A-Za-z0-9._-]*\{cluster\}[A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*/[A-Za-z0-9._-]*\{etcd_cluster\}[A-Za-z0-9._-]*|[A-Za-z0-9._-]*\{etcd_cluster\}[A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*/[A-Za-z0-9._-]*\{cluster\}[A-Za-z0-9._-]*)(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$'
    ConstraintDescription: must be s3://<bucket>/<folders> with {cluster} and {etcd_cluster} in two of the folders, such as s3://state-store/{cluster}/backups/etcd/{etcd_cluster}, or empty
  StoreRegion:
    Type: String
    Default: ""
    Description: >-
      The region of the Store bucket. Set this only if S3 does not report it.
    AllowedPattern: '^$|^[a-z]{2}(-[a-z]+)+-[0-9]$'
    ConstraintDescription: must be a region such as eu-west-1, or empty
  StoreKmsKeyArn:
    Type: String
    Default: ""
    Description: >-
      The ARN of the customer managed KMS key that encrypts exports to Store. Leave empty to use the bucket's default
      encryption, unless that uses a customer managed key.
    AllowedPattern: '^$|^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[A-Za-z0-9-]{1,256}$'
    ConstraintDescription: must be the ARN of a KMS key (not an alias), or empty
  Export:
    Type: String
    Default: "off"
    AllowedValues: ["off", daily, all]
    Description: >-
      Which verified recovery points are exported automatically: "all", each etcd cluster's first of the UTC day
      ("daily"), or none ("off"). Requires Store, and EventBus must be the name (not the ARN) of a bus in this account.
  ExportStore:
    Type: String
    Default: ""
    Description: >-
      The S3 location for exports, in the format of Store, which it requires. The bucket can be in another region or
      account. Leave empty to export to Store.
    AllowedPattern: '^$|^s3://[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](/[A-Za-z0-9_-][A-Za-z0-9._-]*)*/([A-Za-z0-9._-]*\{cluster\}[A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*/[A-Za-z0-9._-]*\{etcd_cluster\}[A-Za-z0-9._-]*|[A-Za-z0-9._-]*\{etcd_cluster\}[A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*/[A-Za-z0-9._-]*\{cluster\}[A-Za-z0-9._-]*)(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$'
    ConstraintDescription: must be s3://<bucket>/<folders> with {cluster} and {etcd_cluster} in two of the folders, such as s3://state-store/{cluster}/backups/etcd/{etcd_cluster}, or empty
  ExportStoreKmsKeyArn:
    Type: String
    Default: ""
    Description: >-
      The ARN of the customer managed KMS key that encrypts exports to a separate ExportStore. Leave empty to use the
      bucket's default encryption, unless that uses a customer managed key.
    AllowedPattern: '^$|^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[A-Za-z0-9-]{1,256}$'
    ConstraintDescription: must be the ARN of a KMS key (not an alias), or empty
  StoreBackupMaxAgeMinutes:
    Type: Number
    Default: 120
    MinValue: 0
    MaxValue: 10080
    Description: >-
      The store-backup-too-old alarm fires if etcd-manager's latest backup in Store is older than this. By default, it
      takes one every 15 minutes. Use 0 to remove the alarm, as for clusters without etcd-manager.
    ConstraintDescription: must be a whole number of minutes from 0 to 10080
  RecycleBinDays:
    Type: Number
    Default: 0
    MinValue: 0
    MaxValue: 365
    Description: >-
      The number of days that Recycle Bin retains this tool's deleted snapshots, at your expense. 0 creates no rule. If
      you retrieve a snapshot, add the etcd-backup/keep tag, or it is pruned again.
    ConstraintDescription: must be a whole number of days from 0 to 365
  AlarmEmail:
    Type: String
    Default: ""
    Description: >-
      The email address that receives alarms, if any. Confirm the subscription with the link that AWS sends there.
    AllowedPattern: '^$|^[^@\s]+@[^@\s]+\.[^@\s]+$'
    ConstraintDescription: must be an email address, or empty
  AlarmTopicArn:
    Type: String
    Default: ""
    Description: >-
      The ARN of an existing SNS topic in this region to send alarms to. The topic policy must allow
      cloudwatch.amazonaws.com to publish. If the topic is in another account, it must also allow this stack's
      FailedBackupRole and, if Recover is on, RecoverStateMachineRole and RecoverCutShortRole. Leave empty to create a
      new topic.
    AllowedPattern: '^$|^arn:aws[a-z-]*:sns:[a-z0-9-]+:[0-9]{12}:[A-Za-z0-9_-]{1,256}$'
    ConstraintDescription: must be the ARN of an SNS topic such as arn:aws:sns:eu-central-1:123456789012:oncall, or empty
  EventBus:
    Type: String
    Default: default
    Description: >-
      The name or ARN of the EventBridge bus that receives the functions' result events, such as a failed backup. Leave
      empty to disable events.
    AllowedPattern: '^$|^[A-Za-z0-9/._-]{1,256}$|^arn:aws[a-z-]*:events:[a-z0-9-]+:[0-9]{12}:event-bus/[A-Za-z0-9/._-]{1,256}$'
    ConstraintDescription: must be the name or the ARN of an event bus, or empty
  FailureText:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: >-
      With "on", every failed backup attempt sends the alarm topic a message that names the member and the cause.
      EventBus must be the name (not the ARN) of a bus in this account.
  Docs:
    Type: String
    Default: ""
    Description: >-
      The URL of the folder that contains docs/, for links in alarms, responses and notifications. If empty, the stack
      uses its release's URL, if any.
    # The URL is embedded in HTML, and in alarm descriptions, which CloudWatch limits to 1024 characters.
    AllowedPattern: '^$|^https://[A-Za-z0-9._~:/-]{1,200}/$'
    ConstraintDescription: must be a URL that starts with https:// and ends with /, or empty
  KmsKeyArns:
    Type: CommaDelimitedList
    Default: ""
    Description: >-
      The comma-separated ARNs of the customer managed KMS keys that encrypt your etcd volumes or their snapshots.
      Keep an earlier key listed while a snapshot has it. Without them, verification and restores fail. The AWS managed
      key aws/ebs needs no entry. With CopyFromRegion, also list the source region's keys, and this region's default EBS
      key if it is customer managed.
    AllowedPattern: '^$|^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[A-Za-z0-9-]{1,256}$'
    ConstraintDescription: must be ARNs of KMS keys (not aliases) such as arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab, separated by commas, or empty
  ForeignSnapshots:
    Type: String
    Default: "off"
    AllowedValues: ["off", account, any]
    Description: >-
      Whether the stack can restore snapshots that this tool did not take. "off" allows none, "account" allows those
      owned by this AWS account, and "any" also allows those shared by other accounts.
  SnapshotTags:
    Type: String
    Default: ""
    Description: >-
      Tags that your organization requires on every snapshot, as comma-separated key=value pairs, or in the syntax of
      SAM or the AWS CLI. Quote a value that contains a comma or looks like another pair. Keys used by kops or this tool
      are not allowed.
    # Comma-separated pairs, several pairs without commas, or pairs with quotes. The functions check the last two in full.
    AllowedPattern: '^\s*([^=,\s][^=,]{0,127}=[^,]{0,256})?(,\s*([^=,\s][^=,]{0,127}=[^,]{0,256})?)*$|^[^=,]{1,128}=[^=,]*=[^,]*$|^[\s\S]*(["''\u2018\u201C][^=]*=|=\s*\\?["''\u2018\u201C])[\s\S]*$'
    ConstraintDescription: must be tags such as CostCenter=42,team=platform, or empty
  VolumeTags:
    Type: String
    Default: ""
    Description: >-
      Tags that your organization requires on every restored volume, in the format of SnapshotTags. The restore removes
      them at its end, because kops would anyway.
    # Comma-separated pairs, several pairs without commas, or pairs with quotes. The functions check the last two in full.
    AllowedPattern: '^\s*([^=,\s][^=,]{0,127}=[^,]{0,256})?(,\s*([^=,\s][^=,]{0,127}=[^,]{0,256})?)*$|^[^=,]{1,128}=[^=,]*=[^,]*$|^[\s\S]*(["''\u2018\u201C][^=]*=|=\s*\\?["''\u2018\u201C])[\s\S]*$'
    ConstraintDescription: must be tags such as CostCenter=42,team=platform, or empty
  CopyLabels:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: >-
      Whether an etcd volume's custom tags (those not owned by kops or this tool) are copied to snapshots and restored
      volumes on creation. With "off", snapshots do not get them, and restored volumes get them at the end of the
      restore.
  PermissionsBoundaryArn:
    Type: String
    Default: ""
    Description: >-
      The ARN of an IAM policy to set as the permissions boundary of the stack's roles.
    AllowedPattern: '^$|^arn:aws[a-z-]*:iam::([0-9]{12}|aws):policy/[A-Za-z0-9+=,.@_/-]+$'
    ConstraintDescription: must be the ARN of an IAM policy, or empty
  CodeSigningConfigArn:
    Type: String
    Default: ""
    Description: >-
      The ARN of a Lambda code signing configuration in this region. If set, Lambda accepts only code with a signature
      that it allows.
    AllowedPattern: '^$|^arn:aws[a-z-]*:lambda:[a-z0-9-]+:[0-9]{12}:code-signing-config:csc-[a-z0-9]{17}$'
    ConstraintDescription: must be the ARN of a code signing configuration such as arn:aws:lambda:eu-central-1:123456789012:code-signing-config:csc-0123456789abcdef0, or empty
  Architecture:
    Type: String
    Default: arm64
    AllowedValues: [arm64, x86_64]
    Description: The processor architecture of the Lambda functions. The code that you deploy must be built for it.
  MemoryLimit:
    Type: String
    Default: none
    AllowedValues: [none, "512"]
    Description: >-
      512 limits every function to 512 MB, the most that Lambda allows in some new AWS accounts. Several functions then
      run more slowly. With "none", they get up to 2,048 MB.
  Concurrency:
    Type: Number
    Default: 16
    MinValue: 1
    MaxValue: 256
    Description: The maximum number of concurrent EC2 calls per function invocation.
    ConstraintDescription: must be a whole number from 1 to 256
  SnapshotRate:
    Type: String
    Default: 100/5
    Description: >-
      This account's EC2 rate limit for creating snapshots, and for deleting them: the burst size, then the calls per
      second. Increase these only if AWS has raised your limit.
    AllowedPattern: '^[1-9][0-9]{0,4}/[1-9][0-9]{0,2}$'
    ConstraintDescription: must be the burst size, a slash, and the sustained calls per second, such as 100/5
  ReserveConcurrency:
    Type: String
    Default: "off"
    AllowedValues: ["on", "off"]
    Description: >-
      "on" reserves three concurrent executions for the verify function, and one for each other function except console
      and recover. Lambda requires at least 100 of the account's to remain unreserved.
  LogRetentionDays:
    Type: Number
    Default: 90
    AllowedValues: [1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827, 2192, 2557, 2922, 3288, 3653]
    Description: The number of days that CloudWatch Logs retains the functions' logs.
  # Resource names omit the stack name, because StackSets generates names that are too long for a function.
  NamePrefix:
    Type: String
    Default: etcd-volume-backup
    Description: The name prefix for the stack's functions, log groups, alarms and dashboard.
    AllowedPattern: '^[A-Za-z][A-Za-z0-9-]{0,49}$'
    ConstraintDescription: must be at most 50 letters, digits and hyphens, starting with a letter

Rules:
  ClustersAreWildcardOrNames:
    Assertions:
      - Assert: !Or [!EachMemberEquals [!Ref Clusters, "*"], !Not [!Contains [!Ref Clusters, "*"]]]
        AssertDescription: "Clusters: specify either * or cluster names, not both"
  # Without these rules, a misconfigured stack would silently export nothing.
  ExportRequiresStoreAndEventBus:
    RuleCondition: !Not [!Equals [!Ref Export, "off"]]
    Assertions:
      - Assert: !Not [!Equals [!Ref Store, ""]]
        AssertDescription: "Export: automatic exports require the Store parameter. Set Store, or set Export to off"
      - Assert: !Not [!Equals [!Ref EventBus, ""]]
        AssertDescription: "Export: automatic exports are started by events from verify, so they require the EventBus parameter. Set EventBus, or set Export to off"
  ExportStoreRequiresStore:
    Assertions:
      - Assert: !Or [!Equals [!Ref ExportStore, ""], !Not [!Equals [!Ref Store, ""]]]
        AssertDescription: "ExportStore: requires the Store parameter, which is etcd-manager's own store"
  ExportStoreKeyRequiresExportStore:
    RuleCondition: !Not [!Equals [!Ref ExportStoreKmsKeyArn, ""]]
    Assertions:
      - Assert: !Not [!Or [!Equals [!Ref ExportStore, ""], !Equals [!Ref ExportStore, !Ref Store]]]
        AssertDescription: "ExportStoreKmsKeyArn: requires a separate ExportStore. For Store, use StoreKmsKeyArn"
  CopyFromAnotherRegion:
    Assertions:
      - Assert: !Not [!Equals [!Ref CopyFromRegion, !Ref AWS::Region]]
        AssertDescription: "CopyFromRegion: must differ from the stack's region. Deploy this stack in the region that receives the copies"

Mappings:
  # tools/stack/release.py fills in the release's documentation URL.
  Release: {Docs: {Address: ""}}
  # Schedules are aligned to the day, like slots. An event older than one interval belongs to a past slot, and Lambda
  # keeps events for at most six hours. With 15m, a run that times out is not retried, because the retry would coincide
  # with the next run.
  Slots:
    15m: {Cron: "cron(0/15 * * * ? *)", Seconds: 900, TwoSlots: 1800, ThreeSlots: 2700, EventAge: 840}
    30m: {Cron: "cron(0/30 * * * ? *)", Seconds: 1800, TwoSlots: 3600, ThreeSlots: 5400, EventAge: 1800}
    1h: {Cron: "cron(0 * * * ? *)", Seconds: 3600, TwoSlots: 7200, ThreeSlots: 10800, EventAge: 3600}
    2h: {Cron: "cron(0 0/2 * * ? *)", Seconds: 7200, TwoSlots: 14400, ThreeSlots: 21600, EventAge: 7200}
    3h: {Cron: "cron(0 0/3 * * ? *)", Seconds: 10800, TwoSlots: 21600, ThreeSlots: 32400, EventAge: 10800}
    4h: {Cron: "cron(0 0/4 * * ? *)", Seconds: 14400, TwoSlots: 28800, ThreeSlots: 43200, EventAge: 14400}
    6h: {Cron: "cron(0 0/6 * * ? *)", Seconds: 21600, TwoSlots: 43200, ThreeSlots: 64800, EventAge: 21600}
    8h: {Cron: "cron(0 0/8 * * ? *)", Seconds: 28800, TwoSlots: 57600, ThreeSlots: 86400, EventAge: 21600}
    12h: {Cron: "cron(0 0/12 * * ? *)", Seconds: 43200, TwoSlots: 86400, ThreeSlots: 129600, EventAge: 21600}
    24h: {Cron: "cron(0 0 * * ? *)", Seconds: 86400, TwoSlots: 172800, ThreeSlots: 259200, EventAge: 21600}
  # Alarm thresholds in seconds, by Slot and Verify: three slots, plus the interval between verified points.
  VerifiedAges:
    15m: {all: 2700, 3h: 13500, daily: 89100, "off": 2700}
    30m: {all: 5400, 3h: 16200, daily: 91800, "off": 5400}
    1h: {all: 10800, 3h: 21600, daily: 97200, "off": 10800}
    2h: {all: 21600, 3h: 32400, daily: 108000, "off": 21600}
    3h: {all: 32400, 3h: 43200, daily: 118800, "off": 32400}
    4h: {all: 43200, 3h: 54000, daily: 129600, "off": 43200}
    6h: {all: 64800, 3h: 75600, daily: 151200, "off": 64800}
    8h: {all: 86400, 3h: 97200, daily: 172800, "off": 86400}
    12h: {all: 129600, 3h: 140400, daily: 216000, "off": 129600}
    24h: {all: 259200, 3h: 270000, daily: 345600, "off": 259200}

Conditions:
  IsScheduled: !Equals [!Ref Schedule, "on"]
  IsObjectsEnabled: !Equals [!Ref Objects, "on"]
  IsRecoverEnabled: !Equals [!Ref Recover, "on"]
  HasStore: !Not [!Equals [!Ref Store, ""]]
  IsCopyEnabled: !Not [!Equals [!Ref CopyFromRegion, ""]]
  HasCopyKey: !Not [!Equals [!Ref CopyKmsKeyArn, ""]]
  HasVolumeKeys: !Not [!Equals [!Join ["", !Ref KmsKeyArns], ""]]
  # A bus given by ARN may belong to another account, where this stack cannot create a rule.
  ExportsAutomatically: !And
    - !Not [!Equals [!Ref Export, "off"]]
    - !Not [!Equals [!Ref EventBus, ""]]
    - !Not [!Equals [!Select [0, !Split [":", !Sub "${EventBus}:"]], arn]]
  HasMemoryLimit: !Equals [!Ref MemoryLimit, "512"]
  ReservesConcurrency: !Equals [!Ref ReserveConcurrency, "on"]
  HasCodeSigningConfig: !Not [!Equals [!Ref CodeSigningConfigArn, ""]]
  HasRecycleBin: !Not [!Equals [!Ref RecycleBinDays, 0]]
  HasDocs: !Not [!Equals [!Ref Docs, ""]]

Globals:
  Function:
    Runtime: provided.al2023
    Architectures: [!Ref Architecture]
    CodeUri: .
    # Lambda allocates CPU in proportion to memory, and a run with 100,000 snapshots needs seconds of CPU time.
    MemorySize: 512
    Tracing: Active
    ReservedConcurrentExecutions: !If [ReservesConcurrency, 1, !Ref AWS::NoValue]
    Environment:
      Variables:
        CLUSTERS: !Join [",", !Ref Clusters]
        CONCURRENCY: !Ref Concurrency
        DOCS: !If [HasDocs, !Ref Docs, !FindInMap [Release, Docs, Address]]
        EVENT_BUS: !Ref EventBus
        EXCLUDE_CLUSTERS: !Join [",", !Ref ExcludeClusters]
        PARKED_CLUSTERS: !Join [",", !Ref ParkedClusters]

Resources:
  BackupFunction:
    Type: AWS::Serverless::Function
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup-bootstrap}
    Properties:
      FunctionName: !Sub ${NamePrefix}-backup
      Handler: backup
      Description: Snapshots the etcd volumes of kops clusters, and deletes old recovery points
      Role: !GetAtt Roles.Outputs.BackupRoleArn
      CodeSigningConfigArn: !If [HasCodeSigningConfig, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      # The shortest slot is 15 minutes, so a run ends before the next one begins. With longer slots, so does the first
      # retry, which starts a minute after the run.
      Timeout: 840
      LoggingConfig: {LogFormat: JSON, LogGroup: !Ref BackupLog}
      Environment:
        Variables:
          MAX_SKEW: !Ref MaxSkew
          RETENTION: !Ref Retention
          PRUNE: !Ref Prune
          SLOT: !Ref Slot
          MAX_PRUNE: !Ref MaxPrune
          SNAPSHOT_RATE: !Ref SnapshotRate
          SNAPSHOT_TAGS: !Ref SnapshotTags
          COPY_LABELS: !Ref CopyLabels
          COPY_FROM_REGION: !Ref CopyFromRegion
          VERIFY: !Ref Verify
      Events:
        Schedule:
          Type: Schedule
          Properties:
            Description: Takes a recovery point of every etcd cluster
            Schedule: !FindInMap [Slots, !Ref Slot, Cron]
            State: !If [IsScheduled, ENABLED, DISABLED]
            RetryPolicy: {MaximumRetryAttempts: 185, MaximumEventAgeInSeconds: !FindInMap [Slots, !Ref Slot, EventAge]}
            DeadLetterConfig: {Arn: !GetAtt Failures.Arn}

  # Not a property of the function, because SAM would replace Slot with its value there. An update that keeps the
  # template would then keep the old age.
  BackupFunctionEventInvokeConfig:
    Type: AWS::Lambda::EventInvokeConfig
    Properties:
      FunctionName: !Ref BackupFunction
      Qualifier: $LATEST
      # A retry does only the remaining work.
      MaximumRetryAttempts: 2
      MaximumEventAgeInSeconds: !FindInMap [Slots, !Ref Slot, EventAge]
      DestinationConfig:
        OnFailure: {Destination: !GetAtt Failures.Arn}

  BackupLog:
    Type: AWS::Logs::LogGroup
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-backup
      RetentionInDays: !Ref LogRetentionDays

  CopyFunction:
    Type: AWS::Serverless::Function
    Condition: IsCopyEnabled
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup-bootstrap}
    Properties:
      FunctionName: !Sub ${NamePrefix}-copy
      Handler: copy
      Description: Copies recovery points from another region to this one, and deletes old copies
      Role: !GetAtt Roles.Outputs.CopyRoleArn
      CodeSigningConfigArn: !If [HasCodeSigningConfig, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      # EventBridge and Lambda may each hold an event for a minute. Overlapping runs could copy a snapshot twice.
      Timeout: 780
      LoggingConfig: {LogFormat: JSON, LogGroup: !Ref CopyLog}
      Environment:
        Variables:
          COPY_FROM_REGION: !Ref CopyFromRegion
          COPY_INTERVAL: !Ref CopyInterval
          COPY_RETENTION: !Ref CopyRetention
          COPY_KMS_KEY: !Ref CopyKmsKeyArn
          PRUNE: !Ref Prune
          MAX_PRUNE: !Ref MaxPrune
          SNAPSHOT_RATE: !Ref SnapshotRate
          SNAPSHOT_TAGS: !Ref SnapshotTags
          VERIFY: !Ref Verify
          # This function sends no events.
          EVENT_BUS: ""
      # The next scheduled run does the remaining work, so a failed one is neither retried nor queued.
      EventInvokeConfig:
        MaximumRetryAttempts: 0
        MaximumEventAgeInSeconds: 60
      Events:
        Schedule:
          Type: Schedule
          Properties:
            Description: Copies the recovery points that are due, and deletes old copies
            # Ten minutes after a slot begins, the source's snapshots have usually completed.
            Schedule: cron(10/15 * * * ? *)
            State: !If [IsScheduled, ENABLED, DISABLED]
            RetryPolicy: {MaximumRetryAttempts: 0, MaximumEventAgeInSeconds: 60}

  CopyLog:
    Type: AWS::Logs::LogGroup
    Condition: IsCopyEnabled
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-copy
      RetentionInDays: !Ref LogRetentionDays

  RestoreFunction:
    Type: AWS::Serverless::Function
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup-bootstrap}
    Properties:
      FunctionName: !Sub ${NamePrefix}-restore
      Handler: restore
      Description: Restores etcd volumes from snapshots according to a plan, and can undo a restore
      Role: !GetAtt Roles.Outputs.RestoreRoleArn
      CodeSigningConfigArn: !If [HasCodeSigningConfig, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      Timeout: 900
      LoggingConfig: {LogFormat: JSON, LogGroup: !Ref RestoreLog}
      Environment:
        Variables:
          SLOT: !Ref Slot
          MAX_SKEW: !Ref MaxSkew
          FOREIGN_SNAPSHOTS: !Ref ForeignSnapshots
          VOLUME_TAGS: !Ref VolumeTags
          COPY_LABELS: !Ref CopyLabels
          MODES: all
          RECOVER_FUNCTION: !If [IsRecoverEnabled, !Ref RecoverFunction, ""]
      EventInvokeConfig:
        # A restore resumes only when an operator resends its event, never automatically or after a delay.
        MaximumRetryAttempts: 0
        MaximumEventAgeInSeconds: 60
        DestinationConfig:
          OnFailure: {Type: SQS, Destination: !GetAtt Failures.Arn}

  RestoreLog:
    Type: AWS::Logs::LogGroup
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-restore
      RetentionInDays: !Ref LogRetentionDays

  RecoverFunction:
    Type: AWS::Serverless::Function
    Condition: IsRecoverEnabled
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup-bootstrap}
    Properties:
      FunctionName: !Sub ${NamePrefix}-recover
      Handler: recover
      Description: Recovers a lost etcd and replaces the control-plane nodes. Invoke it with {} to get the plan.
      Role: !GetAtt Roles.Outputs.RecoverRoleArn
      CodeSigningConfigArn: !If [HasCodeSigningConfig, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      Timeout: 900
      # More than one full vCPU, because the function reads databases while the Kubernetes API is down.
      MemorySize: !If [HasMemoryLimit, 512, 2048]
      # Lambda's maximum, to cache snapshot blocks.
      EphemeralStorage: {Size: 10240}
      # While one invocation runs a recovery, others show its progress, plan its undo, or recover another cluster.
      ReservedConcurrentExecutions: !Ref AWS::NoValue
      LoggingConfig: {LogFormat: JSON, LogGroup: !Ref RecoverLog}
      Environment:
        Variables:
          SLOT: !Ref Slot
          MAX_SKEW: !Ref MaxSkew
          VOLUME_TAGS: !Ref VolumeTags
          SNAPSHOT_TAGS: !Ref SnapshotTags
          COPY_LABELS: !Ref CopyLabels
          STORE: !Ref Store
          STATE_MACHINE: !Sub arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:stateMachine:${NamePrefix}-recover
          DASHBOARD: !GetAtt Dashboard.Outputs.Url
          # This function sends no events.
          EVENT_BUS: ""
      EventInvokeConfig:
        # Only the state machine retries. Lambda must not start a recovery after the operator has stopped expecting it.
        MaximumRetryAttempts: 0
        MaximumEventAgeInSeconds: 60
        DestinationConfig:
          OnFailure: {Type: SQS, Destination: !GetAtt Failures.Arn}

  RecoverLog:
    Type: AWS::Logs::LogGroup
    Condition: IsRecoverEnabled
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-recover
      RetentionInDays: !Ref LogRetentionDays

  # The daily readiness checks. EventBridge may invoke only the alias, so permission to edit a rule is not permission to
  # restore. The alias points to $LATEST, because a published version would keep its old code and settings.
  RestoreCheckAlias:
    Type: AWS::Lambda::Alias
    Properties:
      FunctionName: !Ref RestoreFunction
      FunctionVersion: $LATEST
      Name: check
      Description: Runs only the readiness check, whatever the event says

  # Lambda keeps these settings for each qualifier, and rejects concurrent changes to one function. A throttled check
  # waits for up to an hour, because a restore may hold the only execution slot.
  RestoreCheckInvokeConfig:
    Type: AWS::Lambda::EventInvokeConfig
    DependsOn: [RestoreCheckAlias, RestoreFunctionEventInvokeConfig]
    Properties:
      FunctionName: !Ref RestoreFunction
      Qualifier: check
      MaximumRetryAttempts: 0
      MaximumEventAgeInSeconds: 3600
      DestinationConfig:
        OnFailure: {Destination: !GetAtt Failures.Arn}

  RestoreCheckSchedule:
    Type: AWS::Events::Rule
    Properties:
      Description: Checks every day that the restore function would work
      ScheduleExpression: cron(20 9 * * ? *)
      State: !If [IsScheduled, ENABLED, DISABLED]
      Targets:
        - Id: check
          Arn: !Ref RestoreCheckAlias
          Input: '{"check": true}'
          RetryPolicy: {MaximumRetryAttempts: 185, MaximumEventAgeInSeconds: 21600}
          DeadLetterConfig: {Arn: !GetAtt Failures.Arn}

  RestoreCheckPermission:
    Type: AWS::Lambda::Permission
    Properties:
      FunctionName: !Ref RestoreCheckAlias
      Action: lambda:InvokeFunction
      Principal: events.amazonaws.com
      SourceArn: !GetAtt RestoreCheckSchedule.Arn

  RecoverCheckAlias:
    Type: AWS::Lambda::Alias
    Condition: IsRecoverEnabled
    Properties:
      FunctionName: !Ref RecoverFunction
      FunctionVersion: $LATEST
      Name: check
      Description: Runs only the readiness check, whatever the event says

  RecoverCheckInvokeConfig:
    Type: AWS::Lambda::EventInvokeConfig
    Condition: IsRecoverEnabled
    DependsOn: [RecoverCheckAlias, RecoverFunctionEventInvokeConfig]
    Properties:
      FunctionName: !Ref RecoverFunction
      Qualifier: check
      MaximumRetryAttempts: 0
      MaximumEventAgeInSeconds: 3600
      DestinationConfig:
        OnFailure: {Destination: !GetAtt Failures.Arn}

  RecoverCheckSchedule:
    Type: AWS::Events::Rule
    Condition: IsRecoverEnabled
    Properties:
      Description: Checks every day that the recover function would work
      ScheduleExpression: cron(35 9 * * ? *)
      State: !If [IsScheduled, ENABLED, DISABLED]
      Targets:
        - Id: check
          Arn: !Ref RecoverCheckAlias
          Input: '{"check": true}'
          RetryPolicy: {MaximumRetryAttempts: 185, MaximumEventAgeInSeconds: 21600}
          DeadLetterConfig: {Arn: !GetAtt Failures.Arn}

  RecoverCheckPermission:
    Type: AWS::Lambda::Permission
    Condition: IsRecoverEnabled
    Properties:
      FunctionName: !Ref RecoverCheckAlias
      Action: lambda:InvokeFunction
      Principal: events.amazonaws.com
      SourceArn: !GetAtt RecoverCheckSchedule.Arn

  # The same code as the `restore` function, with a read-only role. Only the caller sees its responses.
  PlanFunction:
    Type: AWS::Serverless::Function
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup-bootstrap}
    Properties:
      FunctionName: !Sub ${NamePrefix}-plan
      Handler: plan
      Description: Lists recovery points and plans restores. Read-only. Invoke it with {} to get the list.
      Role: !GetAtt Roles.Outputs.PlanRoleArn
      CodeSigningConfigArn: !If [HasCodeSigningConfig, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      Timeout: 300
      LoggingConfig: {LogFormat: JSON, LogGroup: !Ref PlanLog}
      Environment:
        Variables:
          SLOT: !Ref Slot
          MAX_SKEW: !Ref MaxSkew
          FOREIGN_SNAPSHOTS: !Ref ForeignSnapshots
          VOLUME_TAGS: !Ref VolumeTags
          COPY_LABELS: !Ref CopyLabels
          RECOVER_FUNCTION: !If [IsRecoverEnabled, !Ref RecoverFunction, ""]
          EVENT_BUS: ""
      EventInvokeConfig:
        MaximumRetryAttempts: 0
        MaximumEventAgeInSeconds: 60
        DestinationConfig:
          OnFailure: {Type: SQS, Destination: !GetAtt Failures.Arn}

  PlanLog:
    Type: AWS::Logs::LogGroup
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-plan
      RetentionInDays: !Ref LogRetentionDays

  # The read-only function behind the dashboard. It shares the `backup` function's settings, so that it can show what
  # the next run will keep.
  ConsoleFunction:
    Type: AWS::Serverless::Function
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup-bootstrap}
      checkov:
        skip:
          - {id: CKV_AWS_115, comment: "several people may look at once"}
    Properties:
      FunctionName: !Sub ${NamePrefix}-console
      Handler: console
      Description: Shows the recovery points in the dashboard, and guides you through a restore. Read-only.
      Role: !GetAtt Roles.Outputs.ConsoleRoleArn
      CodeSigningConfigArn: !If [HasCodeSigningConfig, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      # EC2 may take seconds for each thousand snapshots, and an account may have fifty thousand.
      Timeout: 300
      # One full vCPU, because a user is waiting for the response.
      MemorySize: !If [HasMemoryLimit, 512, 1769]
      # Several people may use the dashboard at once.
      ReservedConcurrentExecutions: !Ref AWS::NoValue
      LoggingConfig: {LogFormat: JSON, LogGroup: !Ref ConsoleLog}
      Environment:
        Variables:
          MAX_SKEW: !Ref MaxSkew
          RETENTION: !Ref Retention
          PRUNE: !Ref Prune
          SLOT: !Ref Slot
          MAX_PRUNE: !Ref MaxPrune
          SNAPSHOT_RATE: !Ref SnapshotRate
          SNAPSHOT_TAGS: !Ref SnapshotTags
          COPY_LABELS: !Ref CopyLabels
          COPY_FROM_REGION: !Ref CopyFromRegion
          VERIFY: !Ref Verify
          EVENT_BUS: ""
          RECOVER_FUNCTION: !If [IsRecoverEnabled, !Ref RecoverFunction, ""]
          STATE_MACHINE: !If [IsRecoverEnabled, !GetAtt Recovery.Outputs.StateMachineArn, ""]
      # The next scheduled run comes in two minutes, so a failed one is neither retried nor queued.
      EventInvokeConfig:
        MaximumRetryAttempts: 0
        MaximumEventAgeInSeconds: 60
      Events:
        Quorum:
          Type: Schedule
          Properties:
            Description: Checks whether an etcd cluster has lost quorum
            # Odd minutes, so that it does not list snapshots at the same moment as the hourly backup.
            Schedule: cron(1/2 * * * ? *)
            State: !If [IsScheduled, ENABLED, DISABLED]
            RetryPolicy: {MaximumRetryAttempts: 2, MaximumEventAgeInSeconds: 60}

  ConsoleLog:
    Type: AWS::Logs::LogGroup
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-console
      RetentionInDays: !Ref LogRetentionDays

  VerifyFunction:
    Type: AWS::Serverless::Function
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup-bootstrap}
    Properties:
      FunctionName: !Sub ${NamePrefix}-verify
      Handler: verify
      Description: Verifies that completed etcd volume snapshots can be restored
      Role: !GetAtt Roles.Outputs.VerifyRoleArn
      CodeSigningConfigArn: !If [HasCodeSigningConfig, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      Timeout: 900
      # Verification spends as much time on CPU as on I/O, and Lambda allocates CPU in proportion to memory.
      MemorySize: !If [HasMemoryLimit, 512, 1024]
      # Two batches plus the hourly sweep. Runs may overlap, and Lambda would throttle batches beyond this limit.
      ReservedConcurrentExecutions: !If [ReservesConcurrency, 3, !Ref AWS::NoValue]
      LoggingConfig: {LogFormat: JSON, LogGroup: !Ref VerifyLog}
      Environment:
        Variables:
          SLOT: !Ref Slot
          VERIFY: !Ref Verify
      EventInvokeConfig:
        # The hourly sweep finds what a failed run missed.
        MaximumRetryAttempts: 1
        MaximumEventAgeInSeconds: 21600
        DestinationConfig:
          OnFailure: {Type: SQS, Destination: !GetAtt Failures.Arn}
      Events:
        Notifications:
          Type: SQS
          Properties:
            Queue: !GetAtt Notifications.Arn
            # The function looks up a batch's snapshots with filters, and EC2 accepts 200 filter values per call.
            BatchSize: 100
            # A recovery point's snapshots complete within seconds of each other. With this window, they usually arrive
            # in one batch.
            MaximumBatchingWindowInSeconds: 60
            FunctionResponseTypes: [ReportBatchItemFailures]
            ScalingConfig: {MaximumConcurrency: 2}
        Sweep:
          Type: Schedule
          Properties:
            Description: Verifies snapshots that are due and have no verdict yet
            Schedule: cron(30 * * * ? *)
            State: !If [IsScheduled, ENABLED, DISABLED]
            RetryPolicy: {MaximumRetryAttempts: 185, MaximumEventAgeInSeconds: 3600}
            DeadLetterConfig: {Arn: !GetAtt Failures.Arn}

  VerifyLog:
    Type: AWS::Logs::LogGroup
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-verify
      RetentionInDays: !Ref LogRetentionDays

  ExportFunction:
    Type: AWS::Serverless::Function
    Condition: HasStore
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup-bootstrap}
    Properties:
      FunctionName: !Sub ${NamePrefix}-export
      Handler: export
      Description: Copies snapshots into etcd-manager's backup store in S3, and checks etcd-manager's own backups there
      Role: !GetAtt Roles.Outputs.ExportRoleArn
      CodeSigningConfigArn: !If [HasCodeSigningConfig, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      Timeout: 900
      # One full vCPU, because the function hashes and compresses every byte.
      MemorySize: !If [HasMemoryLimit, 512, 1769]
      # Lambda's maximum, to hold a copy of the database.
      EphemeralStorage: {Size: 10240}
      LoggingConfig: {LogFormat: JSON, LogGroup: !Ref ExportLog}
      Environment:
        Variables:
          STORE: !Ref Store
          STORE_REGION: !Ref StoreRegion
          STORE_KMS_KEY: !Ref StoreKmsKeyArn
          EXPORT: !Ref Export
          EXPORT_STORE: !Ref ExportStore
          EXPORT_STORE_KMS_KEY: !Ref ExportStoreKmsKeyArn
          # This function sends no events.
          EVENT_BUS: ""
      EventInvokeConfig:
        # A retry skips exports that already exist.
        MaximumRetryAttempts: 1
        MaximumEventAgeInSeconds: 21600
        DestinationConfig:
          OnFailure: {Type: SQS, Destination: !GetAtt Failures.Arn}
      Events:
        Verified:
          Type: EventBridgeRule
          Properties:
            EventBusName: !If [ExportsAutomatically, !Ref EventBus, default]
            State: !If [ExportsAutomatically, ENABLED, DISABLED]
            Pattern:
              source: [etcd-volume-backup]
              detail-type: [Etcd Snapshot Verified]
              account: [!Ref AWS::AccountId]
            RetryPolicy: {MaximumRetryAttempts: 185, MaximumEventAgeInSeconds: 21600}
            DeadLetterConfig: {Arn: !GetAtt Failures.Arn}
        Watch:
          Type: Schedule
          Properties:
            Description: Checks whether etcd-manager is still taking its own backups
            # The run between 03:00 and 04:00 UTC reads the latest backups in full.
            Schedule: cron(50 * * * ? *)
            RetryPolicy: {MaximumRetryAttempts: 185, MaximumEventAgeInSeconds: 3600}
            DeadLetterConfig: {Arn: !GetAtt Failures.Arn}

  ExportLog:
    Type: AWS::Logs::LogGroup
    Condition: HasStore
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-export
      RetentionInDays: !Ref LogRetentionDays

  ObjectsFunction:
    Type: AWS::Serverless::Function
    Condition: IsObjectsEnabled
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup-bootstrap}
    Properties:
      FunctionName: !Sub ${NamePrefix}-objects
      Handler: objects
      Description: Returns individual Kubernetes objects from a snapshot. Read-only.
      Role: !GetAtt Roles.Outputs.ObjectsRoleArn
      CodeSigningConfigArn: !If [HasCodeSigningConfig, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      Timeout: 900
      # One full vCPU, because the function reads every object.
      MemorySize: !If [HasMemoryLimit, 512, 1769]
      # Lambda's maximum, to hold a copy of the database.
      EphemeralStorage: {Size: 10240}
      LoggingConfig: {LogFormat: JSON, LogGroup: !Ref ObjectsLog}
      Environment:
        Variables:
          # This function sends no events.
          EVENT_BUS: ""

  ObjectsLog:
    Type: AWS::Logs::LogGroup
    Condition: IsObjectsEnabled
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-objects
      RetentionInDays: !Ref LogRetentionDays

  # EC2 sends a notification for every snapshot of the account. Most of them are not about etcd: AWS Backup takes
  # thousands of snapshots within minutes. So the notifications wait in a queue, and verify reads them in batches.
  SnapshotNotifications:
    Type: AWS::Events::Rule
    Properties:
      Description: Queues EC2 notifications about finished snapshots for the verify function
      EventPattern:
        source: [aws.ec2]
        detail-type: [EBS Snapshot Notification]
        detail:
          event: !If [IsCopyEnabled, [createSnapshot, copySnapshot], [createSnapshot]]
          result: [succeeded, failed]
      Targets:
        - {Id: queue, Arn: !GetAtt Notifications.Arn}

  # No dead-letter queue, because an operator could not tell which of its messages concern etcd. Instead, an alarm
  # reports notifications that `verify` cannot process. Unprocessed messages expire after four days, by which time the
  # hourly sweep has read all completed snapshots.
  Notifications:
    Type: AWS::SQS::Queue
    Metadata:
      checkov: {skip: [{id: CKV_AWS_27, comment: "it is encrypted, with the key of SQS"}]}
    Properties:
      MessageRetentionPeriod: 345600
      SqsManagedSseEnabled: true
      # Long enough to collect and process a batch. AWS recommends six times the function timeout to avoid duplicates.
      # Duplicates are harmless here, and an undelivered backup failure report must not wait 90 minutes for its retry.
      VisibilityTimeout: 960

  NotificationsPolicy:
    Type: AWS::SQS::QueuePolicy
    Properties:
      Queues: [!Ref Notifications]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: AllowSnapshotNotifications
            Effect: Allow
            Principal: {Service: events.amazonaws.com}
            Action: sqs:SendMessage
            Resource: !GetAtt Notifications.Arn
            Condition: {ArnEquals: {aws:SourceArn: !GetAtt SnapshotNotifications.Arn}}
          - Sid: DenyUnencryptedTransport
            Effect: Deny
            Principal: "*"
            Action: sqs:*
            Resource: !GetAtt Notifications.Arn
            Condition: {Bool: {aws:SecureTransport: "false"}}

  # Permanently failed events, with their errors.
  Failures:
    Type: AWS::SQS::Queue
    Metadata: {checkov: {skip: [{id: CKV_AWS_27, comment: "it is encrypted, with the key of SQS"}]}}
    Properties:
      MessageRetentionPeriod: 1209600
      SqsManagedSseEnabled: true

  FailuresPolicy:
    Type: AWS::SQS::QueuePolicy
    Properties:
      Queues: [!Ref Failures]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: AllowUndeliveredEvents
            Effect: Allow
            Principal: {Service: events.amazonaws.com}
            Action: sqs:SendMessage
            Resource: !GetAtt Failures.Arn
            Condition:
              ArnEquals:
                aws:SourceArn:
                  - !GetAtt BackupFunctionSchedule.Arn
                  - !GetAtt VerifyFunctionSweep.Arn
                  - !GetAtt RestoreCheckSchedule.Arn
                  - !If [IsRecoverEnabled, !GetAtt RecoverCheckSchedule.Arn, !Ref AWS::NoValue]
                  - !If [HasStore, !GetAtt ExportFunctionVerified.Arn, !Ref AWS::NoValue]
                  - !If [HasStore, !GetAtt ExportFunctionWatch.Arn, !Ref AWS::NoValue]
                  - !If [IsRecoverEnabled, !GetAtt Recovery.Outputs.CutShortRuleArn, !Ref AWS::NoValue]
          - Sid: DenyUnencryptedTransport
            Effect: Deny
            Principal: "*"
            Action: sqs:*
            Resource: !GetAtt Failures.Arn
            Condition: {Bool: {aws:SecureTransport: "false"}}

  Roles:
    Type: AWS::CloudFormation::Stack
    Properties:
      TemplateURL: infra/roles.yaml
      Parameters:
        Prefix: !Ref NamePrefix
        Clusters: !Join [",", !Ref Clusters]
        EventBus: !Ref EventBus
        KmsKeyArns: !Join [",", !Ref KmsKeyArns]
        CopyKmsKeyArn: !Ref CopyKmsKeyArn
        SnapshotKeyArns: !If
          - HasCopyKey
          - !If [HasVolumeKeys, !Join [",", [!Join [",", !Ref KmsKeyArns], !Ref CopyKmsKeyArn]], !Ref CopyKmsKeyArn]
          - !Join [",", !Ref KmsKeyArns]
        CopyFromRegion: !Ref CopyFromRegion
        ForeignSnapshots: !Ref ForeignSnapshots
        PermissionsBoundaryArn: !Ref PermissionsBoundaryArn
        Objects: !Ref Objects
        Recover: !Ref Recover
        Store: !Ref Store
        # Store without s3://, and with * in place of the placeholders.
        Stores: !Join ["*", !Split ["{etcd_cluster}", !Join ["*", !Split ["{cluster}", !Select [1, !Split ["s3://", !Sub "${Store}s3://"]]]]]]
        ExportStore: !Ref ExportStore
        ExportStores: !Join ["*", !Split ["{etcd_cluster}", !Join ["*", !Split ["{cluster}", !Select [1, !Split ["s3://", !Sub "${ExportStore}s3://"]]]]]]
        ExportStoreKmsKeyArn: !Ref ExportStoreKmsKeyArn
        StoreKmsKeyArn: !Ref StoreKmsKeyArn
        FailuresArn: !GetAtt Failures.Arn
        NotificationsArn: !GetAtt Notifications.Arn

  Alerts:
    Type: AWS::CloudFormation::Stack
    Properties:
      TemplateURL: infra/alerts.yaml
      Parameters:
        Prefix: !Ref NamePrefix
        AlarmEmail: !Ref AlarmEmail
        AlarmTopicArn: !Ref AlarmTopicArn
        EventBus: !Ref EventBus
        FailureText: !Ref FailureText
        PermissionsBoundaryArn: !Ref PermissionsBoundaryArn
        Schedule: !Ref Schedule
        Recover: !Ref Recover
        SlotSeconds: !FindInMap [Slots, !Ref Slot, Seconds]
        ThreeSlots: !FindInMap [Slots, !Ref Slot, ThreeSlots]
        Verify: !Ref Verify
        VerifiedAge: !FindInMap [VerifiedAges, !Ref Slot, !Ref Verify]
        CopyFromRegion: !Ref CopyFromRegion
        CopyIntervalSeconds: !FindInMap [Slots, !Ref CopyInterval, Seconds]
        TwoCopyIntervals: !FindInMap [Slots, !Ref CopyInterval, TwoSlots]
        Store: !Ref Store
        StoreBackupMaxAgeMinutes: !Ref StoreBackupMaxAgeMinutes
        Dashboard: !GetAtt Dashboard.Outputs.Url
        Docs: !If [HasDocs, !Ref Docs, !FindInMap [Release, Docs, Address]]
        Failures: !GetAtt Failures.QueueName
        SnapshotNotifications: !Ref SnapshotNotifications

  Dashboard:
    Type: AWS::CloudFormation::Stack
    Properties:
      TemplateURL: infra/dashboard.yaml
      Parameters:
        Prefix: !Ref NamePrefix
        Schedule: !Ref Schedule
        SlotSeconds: !FindInMap [Slots, !Ref Slot, Seconds]
        ThreeSlots: !FindInMap [Slots, !Ref Slot, ThreeSlots]
        Verify: !Ref Verify
        Store: !Ref Store
        StoreBackupMaxAgeMinutes: !Ref StoreBackupMaxAgeMinutes
        Objects: !Ref Objects
        Recover: !Ref Recover
        CopyFromRegion: !Ref CopyFromRegion
        MaxCopyAge: !FindInMap [Slots, !Ref CopyInterval, ThreeSlots]

  Recovery:
    Type: AWS::CloudFormation::Stack
    Condition: IsRecoverEnabled
    Properties:
      TemplateURL: infra/recover.yaml
      Parameters:
        Prefix: !Ref NamePrefix
        FunctionArn: !GetAtt RecoverFunction.Arn
        TopicArn: !GetAtt Alerts.Outputs.TopicArn
        FailuresUrl: !Ref Failures
        FailuresArn: !GetAtt Failures.Arn
        PermissionsBoundaryArn: !Ref PermissionsBoundaryArn
        Dashboard: !GetAtt Dashboard.Outputs.Url
        Docs: !If [HasDocs, !Ref Docs, !FindInMap [Release, Docs, Address]]

  # A rule must match exact tag values. The recovery point tag differs for every point, so this rule matches
  # etcd-backup/trigger.
  RecycleBin:
    Type: AWS::Rbin::Rule
    Condition: HasRecycleBin
    Properties:
      Description: !Sub Deleted etcd snapshots of ${NamePrefix}
      ResourceType: EBS_SNAPSHOT
      RetentionPeriod: {RetentionPeriodUnit: DAYS, RetentionPeriodValue: !Ref RecycleBinDays}
      ResourceTags:
        - {ResourceTagKey: etcd-backup/trigger, ResourceTagValue: schedule}
        - {ResourceTagKey: etcd-backup/trigger, ResourceTagValue: manual}

Outputs:
  BackupFunctionName:
    Description: The Lambda function that takes recovery points and deletes old ones
    Value: !Ref BackupFunction
  CopyFunctionName:
    Condition: IsCopyEnabled
    Description: The Lambda function that copies recovery points from CopyFromRegion and deletes old copies
    Value: !Ref CopyFunction
  PlanFunctionName:
    Description: The Lambda function that lists recovery points and plans restores (read-only)
    Value: !Ref PlanFunction
  ConsoleFunctionName:
    Description: The Lambda function that shows the recovery points in the dashboard (read-only)
    Value: !Ref ConsoleFunction
  RestoreFunctionName:
    Description: The Lambda function that applies a restore plan or undoes a restore
    Value: !Ref RestoreFunction
  RecoverFunctionName:
    Condition: IsRecoverEnabled
    Description: The Lambda function that plans and starts the recovery of a control plane
    Value: !Ref RecoverFunction
  RecoverStateMachineArn:
    Condition: IsRecoverEnabled
    Description: The Step Functions state machine that invokes the recover function until a recovery ends
    Value: !GetAtt Recovery.Outputs.StateMachineArn
  VerifyFunctionName:
    Description: The Lambda function that checks whether etcd could start from a snapshot
    Value: !Ref VerifyFunction
  ExportFunctionName:
    Condition: HasStore
    Description: >-
      The Lambda function that exports snapshots to etcd-manager's S3 backup store, and tells etcd-manager to restore a
      backup from it
    Value: !Ref ExportFunction
  ObjectsFunctionName:
    Condition: IsObjectsEnabled
    Description: The Lambda function that reads individual Kubernetes objects from a snapshot (read-only)
    Value: !Ref ObjectsFunction
  FirstBackup:
    Description: >-
      Run this command to take the first recovery point now. The backup worked if the response contains
      "outcome":"succeeded" and names each of your etcd clusters
    Value: !Sub "AWS_MAX_ATTEMPTS=1 aws lambda invoke --region ${AWS::Region} --function-name ${BackupFunction} --cli-read-timeout 930 --cli-binary-format raw-in-base64-out --payload '{}' /dev/stdout"
  CheckReadiness:
    Description: Run this command after the first backup, to check that a restore would work (changes nothing)
    Value: !Sub "AWS_MAX_ATTEMPTS=1 aws lambda invoke --region ${AWS::Region} --function-name ${RestoreFunction} --cli-read-timeout 930 --cli-binary-format raw-in-base64-out --payload '{\"check\":true}' /dev/stdout"
  ListRecoveryPoints:
    Description: Run this command to list the recovery points that can be restored (read-only)
    Value: !Sub "AWS_MAX_ATTEMPTS=1 aws lambda invoke --region ${AWS::Region} --function-name ${PlanFunction} --cli-read-timeout 930 --cli-binary-format raw-in-base64-out --payload '{}' /dev/stdout"
  RecoverPolicyArn:
    Description: The IAM policy that "etcd-backup recover" requires. Attach it to your on-call role
    Value: !GetAtt Roles.Outputs.RecoverPolicyArn
  ReplaceMemberPolicyArn:
    Description: The additional IAM policy that "etcd-backup recover --replace-member" requires. Attach it to the same role
    Value: !GetAtt Roles.Outputs.ReplaceMemberPolicyArn
  RestoreRoleArn:
    Description: >-
      The IAM role of the restore function. If the policy of a key in KmsKeyArns does not delegate access to IAM, allow
      this role in that key policy
    Value: !GetAtt Roles.Outputs.RestoreRoleArn
  RecoverRoleArn:
    Condition: IsRecoverEnabled
    Description: >-
      The IAM role of the recover function. If the policy of a key in KmsKeyArns does not delegate access to IAM, or the
      bucket in Store belongs to another account, allow this role in the key policy or the bucket policy
    Value: !GetAtt Roles.Outputs.RecoverRoleArn
  VerifyRoleArn:
    Description: >-
      The IAM role of the verify function. If the policy of a key in KmsKeyArns does not delegate access to IAM, allow
      this role in that key policy
    Value: !GetAtt Roles.Outputs.VerifyRoleArn
  CopyRoleArn:
    Condition: IsCopyEnabled
    Description: >-
      The IAM role of the copy function. If the policy of CopyKmsKeyArn or of a key in KmsKeyArns does not delegate
      access to IAM, allow this role in that key policy
    Value: !GetAtt Roles.Outputs.CopyRoleArn
  ExportRoleArn:
    Condition: HasStore
    Description: >-
      The IAM role of the export function. If the bucket in Store or its KMS key belongs to another account, allow this
      role in the bucket policy or the key policy
    Value: !GetAtt Roles.Outputs.ExportRoleArn
  DashboardUrl:
    Description: >-
      The URL of the CloudWatch dashboard, which shows what can be restored and guides you through a restore
    Value: !GetAtt Dashboard.Outputs.Url
  AlarmTopic:
    Description: The SNS topic that receives all alarms. Subscribe to it to be notified
    Value: !GetAtt Alerts.Outputs.TopicArn
  FailureQueue:
    Description: The SQS queue for events that could not be delivered to a function, or that failed after all retries
    Value: !Ref Failures
