# The stack: the functions, their schedule, and the queue of failures. infra/roles.yaml has the functions' permissions,
# infra/alerts.yaml the alarms, and infra/dashboard.yaml the dashboard.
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
        Parameters: [Clusters, Slot, Schedule]
      - Label: {default: What is kept}
        Parameters: [Retention, Prune, MaxPrune, MaxSkew, RecycleBinDays]
      - Label: {default: What is read}
        Parameters: [Verify, Objects]
      - Label: {default: etcd-manager's backup store}
        Parameters: [Store, StoreRegion, StoreKmsKeyArn, Export, StoreBackupMaxAgeMinutes]
      - Label: {default: Who is told}
        Parameters: [AlarmEmail, AlarmTopicArn, EventBus, FailureText, Docs]
      - Label: {default: Keys and permissions}
        Parameters: [KmsKeyArns, ForeignSnapshots, PermissionsBoundaryArn, CodeSigningConfigArn]
      - Label: {default: Tags that policies require}
        Parameters: [SnapshotTags, VolumeTags, CopyLabels]
      - Label: {default: How the functions run}
        Parameters: [Architecture, Concurrency, SnapshotRate, ReserveConcurrency, LogRetentionDays, NamePrefix, OwnerTag, CostCenterTag]
    ParameterLabels:
      Clusters: {default: kops clusters}
      Slot: {default: Period}
      Schedule: {default: Run by schedule}
      Retention: {default: Retention policy}
      Prune: {default: Prune old snapshots}
      MaxPrune: {default: Most deletions a run}
      MaxSkew: {default: Largest skew}
      RecycleBinDays: {default: Days in the Recycle Bin}
      Verify: {default: Read snapshots automatically}
      Objects: {default: Give back single objects}
      Store: {default: Location of etcd-manager's backups}
      StoreRegion: {default: Region of the bucket}
      StoreKmsKeyArn: {default: Key that encrypts exports}
      Export: {default: Export snapshots automatically}
      StoreBackupMaxAgeMinutes: {default: Highest age of etcd-manager's newest backup}
      AlarmEmail: {default: Mail address}
      AlarmTopicArn: {default: SNS topic}
      EventBus: {default: Event bus}
      FailureText: {default: Send failed backups as text}
      Docs: {default: Address of the documentation}
      KmsKeyArns: {default: Keys of encrypted volumes}
      ForeignSnapshots: {default: Foreign snapshots}
      PermissionsBoundaryArn: {default: Permissions boundary}
      SnapshotTags: {default: Tags for every snapshot}
      VolumeTags: {default: Tags for every new volume}
      CopyLabels: {default: Copy the volumes' custom tags}
      CodeSigningConfigArn: {default: Code signing}
      Architecture: {default: Processor}
      Concurrency: {default: EC2 calls in flight}
      SnapshotRate: {default: EC2's limit for snapshots}
      ReserveConcurrency: {default: Reserve concurrency}
      LogRetentionDays: {default: Days that logs are kept}
      NamePrefix: {default: Prefix of names}
      OwnerTag: {default: "Tag: owner"}
      CostCenterTag: {default: "Tag: cost-center"}

Parameters:
  Clusters:
    Type: CommaDelimitedList
    Default: "*"
    Description: The kops clusters to back up, by their full names, separated by commas; * for all clusters of this region. If you name them, the functions' roles are limited to them, and have room for about 25.
    AllowedPattern: '^(\*|[a-z0-9]([a-z0-9.-]*[a-z0-9])?)$'
    ConstraintDescription: give * or cluster names such as k8s.example.com, separated by commas
  Slot:
    Type: String
    Default: 1h
    AllowedValues: [15m, 30m, 1h, 2h, 3h, 4h, 6h, 8h, 12h, 24h]
    Description: How often a recovery point is taken, from 15m to 24h. The schedule, the slots and the alarms follow from it.
  Schedule:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: off stops scheduled backups and verify's hourly sweep, and silences the alarm about old recovery points. You can still invoke every function by hand.
  Retention:
    Type: String
    Default: keep-last=3,keep-hourly=24,keep-daily=7,keep-weekly=4,keep-monthly=12
    Description: The complete recovery points to keep, as options of restic's forget (also keep-yearly, keep-within=7d). Days and weeks are in UTC.
    AllowedPattern: '^(keep-(last|hourly|daily|weekly|monthly|yearly)=[0-9]{1,9}|keep-within=([0-9]{1,4}[ymdh]){1,4})(,(keep-(last|hourly|daily|weekly|monthly|yearly)=[0-9]{1,9}|keep-within=([0-9]{1,4}[ymdh]){1,4}))*$'
    ConstraintDescription: give rules such as keep-last=3,keep-daily=7,keep-within=1y2m3d4h, separated by commas without spaces
  Prune:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: off pauses all pruning.
  MaxPrune:
    Type: Number
    Default: 30
    MinValue: 1
    MaxValue: 1000000
    Description: The most snapshots that one run deletes of each etcd cluster. It deletes whole recovery points, the oldest first.
    ConstraintDescription: give a whole number from 1 to 1000000
  MaxSkew:
    Type: String
    Default: 5s
    Description: If the members' snapshots of a recovery point were taken further apart than this, the point is reported as skewed. This has no other effect.
    AllowedPattern: '^[0-9]{1,6}(ms|s|m)$'
    ConstraintDescription: give a duration such as 500ms, 5s or 1m
  Verify:
    Type: String
    Default: 3h
    AllowedValues: [all, 3h, daily, "off"]
    Description: Which recovery points verify reads automatically. all reads each one, 3h one every three hours, daily the last one of each day in UTC, off none. off also removes the alarm about old verified points.
  Objects:
    Type: String
    Default: "off"
    AllowedValues: ["on", "off"]
    Description: on deploys the function objects, which returns single objects of Kubernetes out of a snapshot. Whoever may invoke it can read all objects, also Secrets.
  Store:
    Type: String
    Default: ""
    Description: The location of etcd-manager's backups, with {cluster} and {etcd_cluster} in place of their names. kops uses s3://<state store>/{cluster}/backups/etcd/{etcd_cluster}. If empty, the export function is not deployed.
    # The role has * in place of the names, so each of them must appear exactly once.
    AllowedPattern: '^$|^s3://[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](/[A-Za-z0-9_-][A-Za-z0-9._-]*)*/([A-Za-z0-9._-]*\{cluster\}[A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*/[A-Za-z0-9._-]*\{etcd_cluster\}[A-Za-z0-9._-]*|[A-Za-z0-9._-]*\{etcd_cluster\}[A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*/[A-Za-z0-9._-]*\{cluster\}[A-Za-z0-9._-]*)(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$'
    ConstraintDescription: give s3://<bucket>/<folders> with {cluster} and {etcd_cluster} in two of the folders, such as s3://state-store/{cluster}/backups/etcd/{etcd_cluster}, or nothing
  StoreRegion:
    Type: String
    Default: ""
    Description: The region of that bucket. If empty, it is this stack's region.
    AllowedPattern: '^$|^[a-z]{2}(-[a-z]+)+-[0-9]$'
    ConstraintDescription: give a region such as eu-west-1, or nothing
  StoreKmsKeyArn:
    Type: String
    Default: ""
    Description: ARN of the customer managed key that encrypts what export writes. If empty, the bucket's settings decide. Also needed if the bucket's default key is a customer managed one.
    AllowedPattern: '^$|^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[A-Za-z0-9-]{1,256}$'
    ConstraintDescription: give the ARN of a KMS key (not of an alias), or nothing
  Export:
    Type: String
    Default: "off"
    AllowedValues: ["off", daily, all]
    Description: Which recovery points export copies into the store automatically, after verify has found them sound. all copies each one, daily each etcd cluster's first one of the day in UTC, off none. Needs a Store, and the name of an event bus in this account.
  StoreBackupMaxAgeMinutes:
    Type: Number
    Default: 120
    MinValue: 0
    MaxValue: 10080
    Description: An alarm fires if etcd-manager's newest backup is older than this. By default etcd-manager makes one every 15 minutes. Set 0 for no alarm, if etcd-manager does not use the store.
    ConstraintDescription: give a whole number of minutes from 0 to 10080
  RecycleBinDays:
    Type: Number
    Default: 0
    MinValue: 0
    MaxValue: 365
    Description: How many days the Recycle Bin keeps this tool's deleted snapshots. You pay for them that long. Pin one that you get back, or it is deleted again. 0 turns it off.
    ConstraintDescription: give a whole number of days from 0 to 365
  AlarmEmail:
    Type: String
    Default: ""
    Description: The mail address for alarms. AWS first sends a mail that asks you to confirm the subscription. If empty, no mail is sent.
    AllowedPattern: '^$|^[^@\s]+@[^@\s]+\.[^@\s]+$'
    ConstraintDescription: give a mail address, or nothing
  AlarmTopicArn:
    Type: String
    Default: ""
    Description: An existing SNS topic of this region, to which cloudwatch.amazonaws.com may publish. If it belongs to another account, its policy must also allow this account's role FailedBackupRole. If empty, the stack makes a topic.
    AllowedPattern: '^$|^arn:aws[a-z-]*:sns:[a-z0-9-]+:[0-9]{12}:[A-Za-z0-9_-]{1,256}$'
    ConstraintDescription: give the ARN of an SNS topic such as arn:aws:sns:eu-central-1:123456789012:oncall, or nothing
  EventBus:
    Type: String
    Default: default
    Description: Name or ARN of the EventBridge bus that receives the results. If empty, none are sent.
    AllowedPattern: '^$|^[A-Za-z0-9/._-]{1,256}$|^arn:aws[a-z-]*:events:[a-z0-9-]+:[0-9]{12}:event-bus/[A-Za-z0-9/._-]{1,256}$'
    ConstraintDescription: give the name or the ARN of an event bus, or nothing
  FailureText:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: on sends a text to the topic for each failed try of a backup, which names the member and the cause. Needs an event bus of this account, given by its name.
  Docs:
    Type: String
    Default: ""
    Description: The address of the folder that contains docs/, for links in alarms, responses and notifications. If empty, a release links to its own documentation.
    # It becomes part of HTML, and of descriptions that CloudWatch limits to 1024 characters.
    AllowedPattern: '^$|^https://[A-Za-z0-9._~:/-]{1,200}/$'
    ConstraintDescription: give an address that begins with https:// and ends with /, or nothing
  KmsKeyArns:
    Type: CommaDelimitedList
    Default: ""
    Description: ARNs of the customer managed keys that encrypt your etcd volumes, so that restore may make volumes with them and verify may read the snapshots. Not needed for aws/ebs.
    AllowedPattern: '^$|^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[A-Za-z0-9-]{1,256}$'
    ConstraintDescription: give ARNs of KMS keys (not of aliases) such as arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab, separated by commas, or nothing
  ForeignSnapshots:
    Type: String
    Default: "off"
    AllowedValues: ["off", account, any]
    Description: Which snapshots that this tool did not take may be restored. off allows none, account those of this account, any also those that other accounts share with it.
  SnapshotTags:
    Type: String
    Default: ""
    Description: Tags that policies of your organisation require on snapshots, as key=value, separated by commas. Tags of kops and of this tool are not allowed.
    AllowedPattern: '^$|^[^=,\s][^=,]{0,127}=[^,]{0,256}(,[^=,\s][^=,]{0,127}=[^,]{0,256})*$'
    ConstraintDescription: give tags such as CostCenter=42,team=platform, separated by commas without spaces, or nothing
  VolumeTags:
    Type: String
    Default: ""
    Description: Tags that policies of your organisation require on new volumes, in the same form. A restored volume loses them when a member gets it, because kops would remove them.
    AllowedPattern: '^$|^[^=,\s][^=,]{0,127}=[^,]{0,256}(,[^=,\s][^=,]{0,127}=[^,]{0,256})*$'
    ConstraintDescription: give tags such as CostCenter=42,team=platform, separated by commas without spaces, or nothing
  CopyLabels:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: If on, snapshots and new volumes get the volume's custom tags when they are made. If off, only restored volumes get them, at the end of the restore.
  PermissionsBoundaryArn:
    Type: String
    Default: ""
    Description: A permissions boundary for the functions' roles, if your organisation requires one.
    AllowedPattern: '^$|^arn:aws[a-z-]*:iam::([0-9]{12}|aws):policy/[A-Za-z0-9+=,.@_/-]+$'
    ConstraintDescription: give the ARN of an IAM policy, or nothing
  CodeSigningConfigArn:
    Type: String
    Default: ""
    Description: A code signing configuration of Lambda, of this region. The functions then run only code that its signers have signed. If empty, no signature is needed.
    AllowedPattern: '^$|^arn:aws[a-z-]*:lambda:[a-z0-9-]+:[0-9]{12}:code-signing-config:csc-[a-z0-9]{17}$'
    ConstraintDescription: give the ARN of a code signing configuration such as arn:aws:lambda:eu-central-1:123456789012:code-signing-config:csc-0123456789abcdef0, or nothing
  Architecture:
    Type: String
    Default: arm64
    AllowedValues: [arm64, x86_64]
    Description: The processor that the functions run on. They must be built for it.
  Concurrency:
    Type: Number
    Default: 16
    MinValue: 1
    MaxValue: 256
    Description: How many EC2 calls each function may have in flight.
    ConstraintDescription: give a whole number from 1 to 256
  SnapshotRate:
    Type: String
    Default: 100/5
    Description: "EC2's limit for making (and deleting) snapshots in this account: calls at once, and calls per second after that. Raise it if AWS has raised yours."
    AllowedPattern: '^[1-9][0-9]{0,4}/[1-9][0-9]{0,2}$'
    ConstraintDescription: give calls at once and calls per second after that, such as 100/5
  ReserveConcurrency:
    Type: String
    Default: "off"
    AllowedValues: ["on", "off"]
    Description: on reserves one concurrent execution for each function, three for verify, and none for console. The account's limit must leave 100 unreserved.
  LogRetentionDays:
    Type: Number
    Default: 90
    AllowedValues: [1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827, 2192, 2557, 2922, 3288, 3653]
    Description: How long the functions' logs are kept.
  # The names do not contain the stack's name, because stack sets give names that are too long for a function.
  NamePrefix:
    Type: String
    Default: etcd-volume-backup
    Description: The prefix of the names of functions, log groups, alarms and dashboard.
    AllowedPattern: '^[A-Za-z][A-Za-z0-9-]{0,49}$'
    ConstraintDescription: give at most 50 letters, digits and hyphens, a letter first

  OwnerTag:
    Type: String
    Default: ""
    Description: Has no effect. Version 0.1 made a tag of it; now `aws cloudformation deploy --tags owner=...` does.
    AllowedPattern: ^.{0,256}$
    ConstraintDescription: give the value of a tag, or nothing
  CostCenterTag:
    Type: String
    Default: ""
    Description: Has no effect. Version 0.1 made a tag of it; now `aws cloudformation deploy --tags cost-center=...` does.
    AllowedPattern: ^.{0,256}$
    ConstraintDescription: give the value of a tag, or nothing

Rules:
  AllOrNamed:
    Assertions:
      - Assert: !Or [!EachMemberEquals [!Ref Clusters, "*"], !Not [!Contains [!Ref Clusters, "*"]]]
        AssertDescription: "Clusters: give either * or names, not both"
  # Without these rules, nobody would notice that nothing is exported.
  ExportsByItself:
    RuleCondition: !Not [!Equals [!Ref Export, "off"]]
    Assertions:
      - Assert: !Not [!Equals [!Ref Store, ""]]
        AssertDescription: "Export: give a Store too, or off"
      - Assert: !Not [!Equals [!Ref EventBus, ""]]
        AssertDescription: "Export: give an EventBus too, on which verify announces sound recovery points, or off"

Mappings:
  # tools/stack/release.py writes the address of the release's documentation here.
  Release: {Docs: {Address: ""}}
  # Schedules are aligned to the day, like slots. An event older than a period belongs to a past slot, and Lambda keeps
  # no event for longer than six hours. A run of 15m that needed all its time is not repeated: its retry would begin
  # together with the next run.
  Slots:
    15m: {Cron: "cron(0/15 * * * ? *)", Seconds: 900, ThreeSlots: 2700, EventAge: 840}
    30m: {Cron: "cron(0/30 * * * ? *)", Seconds: 1800, ThreeSlots: 5400, EventAge: 1800}
    1h: {Cron: "cron(0 * * * ? *)", Seconds: 3600, ThreeSlots: 10800, EventAge: 3600}
    2h: {Cron: "cron(0 0/2 * * ? *)", Seconds: 7200, ThreeSlots: 21600, EventAge: 7200}
    3h: {Cron: "cron(0 0/3 * * ? *)", Seconds: 10800, ThreeSlots: 32400, EventAge: 10800}
    4h: {Cron: "cron(0 0/4 * * ? *)", Seconds: 14400, ThreeSlots: 43200, EventAge: 14400}
    6h: {Cron: "cron(0 0/6 * * ? *)", Seconds: 21600, ThreeSlots: 64800, EventAge: 21600}
    8h: {Cron: "cron(0 0/8 * * ? *)", Seconds: 28800, ThreeSlots: 86400, EventAge: 21600}
    12h: {Cron: "cron(0 0/12 * * ? *)", Seconds: 43200, ThreeSlots: 129600, EventAge: 21600}
    24h: {Cron: "cron(0 0 * * ? *)", Seconds: 86400, ThreeSlots: 259200, EventAge: 21600}
  # By Slot and Verify, in seconds: three slots, plus the time between two points that verify reads.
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
  HasObjects: !Equals [!Ref Objects, "on"]
  HasStore: !Not [!Equals [!Ref Store, ""]]
  # A bus that is named by its ARN may belong to another account, in which this stack cannot make a rule.
  ExportsByItself: !And
    - !Not [!Equals [!Ref Export, "off"]]
    - !Not [!Equals [!Ref EventBus, ""]]
    - !Not [!Equals [!Select [0, !Split [":", !Sub "${EventBus}:"]], arn]]
  IsReserved: !Equals [!Ref ReserveConcurrency, "on"]
  IsSigned: !Not [!Equals [!Ref CodeSigningConfigArn, ""]]
  HasRecycleBin: !Not [!Equals [!Ref RecycleBinDays, 0]]
  HasDocs: !Not [!Equals [!Ref Docs, ""]]

Globals:
  Function:
    Runtime: provided.al2023
    Architectures: [!Ref Architecture]
    CodeUri: .
    # Lambda assigns processor time by memory, and a run with 100,000 snapshots computes for seconds.
    MemorySize: 512
    Tracing: Active
    ReservedConcurrentExecutions: !If [IsReserved, 1, !Ref AWS::NoValue]
    Environment:
      Variables:
        CLUSTERS: !Join [",", !Ref Clusters]
        CONCURRENCY: !Ref Concurrency
        DOCS: !If [HasDocs, !Ref Docs, !FindInMap [Release, Docs, Address]]
        EVENT_BUS: !Ref EventBus

Resources:
  BackupFunction:
    Type: AWS::Serverless::Function
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup}
    Properties:
      FunctionName: !Sub ${NamePrefix}-backup
      Handler: backup
      Description: Snapshots the etcd volumes of kops clusters, and prunes old recovery points
      Role: !GetAtt Roles.Outputs.BackupRoleArn
      CodeSigningConfigArn: !If [IsSigned, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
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
      EventInvokeConfig:
        # A retry does only what is missing.
        MaximumRetryAttempts: 2
        MaximumEventAgeInSeconds: !FindInMap [Slots, !Ref Slot, EventAge]
        DestinationConfig:
          OnFailure: {Type: SQS, Destination: !GetAtt Failures.Arn}
      Events:
        Schedule:
          Type: Schedule
          Properties:
            Description: Takes a recovery point of every etcd cluster
            Schedule: !FindInMap [Slots, !Ref Slot, Cron]
            State: !If [IsScheduled, ENABLED, DISABLED]
            RetryPolicy: {MaximumRetryAttempts: 185, MaximumEventAgeInSeconds: !FindInMap [Slots, !Ref Slot, EventAge]}
            DeadLetterConfig: {Arn: !GetAtt Failures.Arn}

  BackupLog:
    Type: AWS::Logs::LogGroup
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-backup
      RetentionInDays: !Ref LogRetentionDays

  RestoreFunction:
    Type: AWS::Serverless::Function
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup}
    Properties:
      FunctionName: !Sub ${NamePrefix}-restore
      Handler: restore
      Description: Restores etcd volumes from snapshots as planned, and can undo a restore
      Role: !GetAtt Roles.Outputs.RestoreRoleArn
      CodeSigningConfigArn: !If [IsSigned, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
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
      EventInvokeConfig:
        # A restore only continues when an operator sends its event again, and never automatically or late.
        MaximumRetryAttempts: 0
        MaximumEventAgeInSeconds: 60
        DestinationConfig:
          OnFailure: {Type: SQS, Destination: !GetAtt Failures.Arn}

  RestoreLog:
    Type: AWS::Logs::LogGroup
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-restore
      RetentionInDays: !Ref LogRetentionDays

  # The binary of restore, with a role that can only read. Only the caller sees its answers.
  PlanFunction:
    Type: AWS::Serverless::Function
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup}
    Properties:
      FunctionName: !Sub ${NamePrefix}-plan
      Handler: plan
      Description: Lists what can be restored, and says what restore would do. Changes nothing. An empty event lists.
      Role: !GetAtt Roles.Outputs.PlanRoleArn
      CodeSigningConfigArn: !If [IsSigned, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      Timeout: 300
      LoggingConfig: {LogFormat: JSON, LogGroup: !Ref PlanLog}
      Environment:
        Variables:
          SLOT: !Ref Slot
          MAX_SKEW: !Ref MaxSkew
          FOREIGN_SNAPSHOTS: !Ref ForeignSnapshots
          VOLUME_TAGS: !Ref VolumeTags
          COPY_LABELS: !Ref CopyLabels
          MODES: look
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

  # The function behind the dashboard. It has the settings of backup, so that it can show what the next run will keep.
  # It can only read.
  ConsoleFunction:
    Type: AWS::Serverless::Function
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup}
      checkov:
        skip:
          - {id: CKV_AWS_115, comment: "several people may look at once"}
    Properties:
      FunctionName: !Sub ${NamePrefix}-console
      Handler: console
      Description: Shows in the dashboard what can be restored, and leads to a restore. Changes nothing.
      Role: !GetAtt Roles.Outputs.ConsoleRoleArn
      CodeSigningConfigArn: !If [IsSigned, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      # EC2 may take seconds for each thousand snapshots, and an account may have fifty thousand.
      Timeout: 300
      # This gives it a whole virtual CPU, because somebody waits for its answer.
      MemorySize: 1769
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
          EVENT_BUS: ""
      EventInvokeConfig:
        MaximumRetryAttempts: 0
        MaximumEventAgeInSeconds: 60
        DestinationConfig:
          OnFailure: {Type: SQS, Destination: !GetAtt Failures.Arn}

  ConsoleLog:
    Type: AWS::Logs::LogGroup
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-console
      RetentionInDays: !Ref LogRetentionDays

  VerifyFunction:
    Type: AWS::Serverless::Function
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup}
    Properties:
      FunctionName: !Sub ${NamePrefix}-verify
      Handler: verify
      Description: Reads finished snapshots of etcd volumes and checks whether they contain an etcd that can be restored
      Role: !GetAtt Roles.Outputs.VerifyRoleArn
      CodeSigningConfigArn: !If [IsSigned, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      Timeout: 900
      # verify computes as much as it waits, and Lambda assigns processor time by memory.
      MemorySize: 1024
      # Two batches and a sweep. Runs of verify may overlap, and Lambda would reject batches that exceed this number.
      ReservedConcurrentExecutions: !If [IsReserved, 3, !Ref AWS::NoValue]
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
            # verify finds the snapshots of a batch by filters, and a call to EC2 accepts 200 filter values.
            BatchSize: 100
            # The members of a recovery point are complete within seconds of each other. With this window they mostly
            # arrive in one batch.
            MaximumBatchingWindowInSeconds: 60
            FunctionResponseTypes: [ReportBatchItemFailures]
            ScalingConfig: {MaximumConcurrency: 2}
        Sweep:
          Type: Schedule
          Properties:
            Description: Reads selected snapshots that have no verdict yet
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
      BuildProperties: {Binary: etcd-backup}
    Properties:
      FunctionName: !Sub ${NamePrefix}-export
      Handler: export
      Description: Copies snapshots into etcd-manager's backup store, and watches that store
      Role: !GetAtt Roles.Outputs.ExportRoleArn
      CodeSigningConfigArn: !If [IsSigned, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      Timeout: 900
      # This gives it a whole virtual CPU, because it hashes and compresses every byte.
      MemorySize: 1769
      # Room for a copy of the database: all that Lambda has.
      EphemeralStorage: {Size: 10240}
      LoggingConfig: {LogFormat: JSON, LogGroup: !Ref ExportLog}
      Environment:
        Variables:
          STORE: !Ref Store
          STORE_REGION: !Ref StoreRegion
          STORE_KMS_KEY: !Ref StoreKmsKeyArn
          EXPORT: !Ref Export
          # export sends no events.
          EVENT_BUS: ""
      EventInvokeConfig:
        # An existing export is not made again.
        MaximumRetryAttempts: 1
        MaximumEventAgeInSeconds: 21600
        DestinationConfig:
          OnFailure: {Type: SQS, Destination: !GetAtt Failures.Arn}
      Events:
        Verified:
          Type: EventBridgeRule
          Properties:
            EventBusName: !If [ExportsByItself, !Ref EventBus, default]
            State: !If [ExportsByItself, ENABLED, DISABLED]
            Pattern:
              source: [etcd-volume-backup]
              detail-type: [Etcd Snapshot Verified]
              account: [!Ref AWS::AccountId]
            RetryPolicy: {MaximumRetryAttempts: 185, MaximumEventAgeInSeconds: 21600}
            DeadLetterConfig: {Arn: !GetAtt Failures.Arn}
        Watch:
          Type: Schedule
          Properties:
            Description: Checks whether etcd-manager still makes its own backups
            # From 3:00 to 4:00 (UTC) it reads the newest backups completely.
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
    Condition: HasObjects
    Metadata:
      BuildMethod: rust-cargolambda
      BuildProperties: {Binary: etcd-backup}
    Properties:
      FunctionName: !Sub ${NamePrefix}-objects
      Handler: objects
      Description: Returns single objects of Kubernetes out of a snapshot; changes nothing
      Role: !GetAtt Roles.Outputs.ObjectsRoleArn
      CodeSigningConfigArn: !If [IsSigned, !Ref CodeSigningConfigArn, !Ref AWS::NoValue]
      Timeout: 900
      # This gives it a whole virtual CPU, because it reads every object.
      MemorySize: 1769
      # Room for a copy of the database: all that Lambda has.
      EphemeralStorage: {Size: 10240}
      LoggingConfig: {LogFormat: JSON, LogGroup: !Ref ObjectsLog}
      Environment:
        Variables:
          # objects sends no events.
          EVENT_BUS: ""

  ObjectsLog:
    Type: AWS::Logs::LogGroup
    Condition: HasObjects
    Properties:
      LogGroupName: !Sub /aws/lambda/${NamePrefix}-objects
      RetentionInDays: !Ref LogRetentionDays

  # EC2 sends a notification for every snapshot of the account. Most of them are not about etcd: AWS Backup takes
  # thousands of snapshots within minutes. So the notifications wait in a queue, and verify reads them in batches.
  SnapshotNotifications:
    Type: AWS::Events::Rule
    Properties:
      Description: Queues EC2's snapshot notifications for verify
      EventPattern:
        source: [aws.ec2]
        detail-type: [EBS Snapshot Notification]
        detail: {event: [createSnapshot], result: [succeeded, failed]}
      Targets:
        - {Id: queue, Arn: !GetAtt Notifications.Arn}

  # This queue has no dead-letter queue, because nobody could see there which messages are about etcd. Instead, there is
  # an alarm for notifications that verify cannot handle. A message that nobody handled is deleted after four days. By
  # then the hourly sweep has read all complete snapshots.
  Notifications:
    Type: AWS::SQS::Queue
    Metadata:
      checkov: {skip: [{id: CKV_AWS_27, comment: "it is encrypted, with the key of SQS"}]}
      parameters of version 0.1: [!Ref OwnerTag, !Ref CostCenterTag]
    Properties:
      MessageRetentionPeriod: 345600
      SqsManagedSseEnabled: true
      # This is long enough to gather and handle a batch. AWS recommends six times the function's time-out, so that no
      # message comes twice. Here a second delivery does no harm, and a failed backup that could not be announced must
      # not wait for an hour and a half.
      VisibilityTimeout: 960

  NotificationsPolicy:
    Type: AWS::SQS::QueuePolicy
    Properties:
      Queues: [!Ref Notifications]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: WhatEc2Says
            Effect: Allow
            Principal: {Service: events.amazonaws.com}
            Action: sqs:SendMessage
            Resource: !GetAtt Notifications.Arn
            Condition: {ArnEquals: {aws:SourceArn: !GetAtt SnapshotNotifications.Arn}}
          - Sid: OnlyOverTls
            Effect: Deny
            Principal: "*"
            Action: sqs:*
            Resource: !GetAtt Notifications.Arn
            Condition: {Bool: {aws:SecureTransport: "false"}}

  # Events that failed for good, with the errors.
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
          - Sid: WhatTheRulesCouldNotDeliver
            Effect: Allow
            Principal: {Service: events.amazonaws.com}
            Action: sqs:SendMessage
            Resource: !GetAtt Failures.Arn
            Condition:
              ArnEquals:
                aws:SourceArn:
                  - !GetAtt BackupFunctionSchedule.Arn
                  - !GetAtt VerifyFunctionSweep.Arn
                  - !If [HasStore, !GetAtt ExportFunctionVerified.Arn, !Ref AWS::NoValue]
                  - !If [HasStore, !GetAtt ExportFunctionWatch.Arn, !Ref AWS::NoValue]
          - Sid: OnlyOverTls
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
        ForeignSnapshots: !Ref ForeignSnapshots
        PermissionsBoundaryArn: !Ref PermissionsBoundaryArn
        Objects: !Ref Objects
        Store: !Ref Store
        # Store without s3://, and with * in place of the names.
        Stores: !Join ["*", !Split ["{etcd_cluster}", !Join ["*", !Split ["{cluster}", !Select [1, !Split ["s3://", !Sub "${Store}s3://"]]]]]]
        StoreRegion: !Ref StoreRegion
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
        SlotSeconds: !FindInMap [Slots, !Ref Slot, Seconds]
        ThreeSlots: !FindInMap [Slots, !Ref Slot, ThreeSlots]
        Verify: !Ref Verify
        VerifiedAge: !FindInMap [VerifiedAges, !Ref Slot, !Ref Verify]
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
        SlotSeconds: !FindInMap [Slots, !Ref Slot, Seconds]
        ThreeSlots: !FindInMap [Slots, !Ref Slot, ThreeSlots]
        Verify: !Ref Verify
        Store: !Ref Store
        StoreBackupMaxAgeMinutes: !Ref StoreBackupMaxAgeMinutes
        Objects: !Ref Objects

  # A rule needs tag values, and each recovery point has another time. So this rule uses the values of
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
    Description: Takes and prunes recovery points
    Value: !Ref BackupFunction
  PlanFunctionName:
    Description: Lists recovery points and plans restores; changes nothing
    Value: !Ref PlanFunction
  ConsoleFunctionName:
    Description: Shows recovery points in the dashboard; changes nothing
    Value: !Ref ConsoleFunction
  RestoreFunctionName:
    Description: Applies and undoes restores
    Value: !Ref RestoreFunction
  VerifyFunctionName:
    Description: Checks whether a snapshot contains an etcd that can be restored
    Value: !Ref VerifyFunction
  ExportFunctionName:
    Condition: HasStore
    Description: Copies snapshots into etcd-manager's backup store, and makes etcd-manager restore backups from there
    Value: !Ref ExportFunction
  ObjectsFunctionName:
    Condition: HasObjects
    Description: Returns single objects of Kubernetes out of a snapshot; changes nothing
    Value: !Ref ObjectsFunction
  FirstBackup:
    Description: Takes a first recovery point now. It worked if the response has "outcome":"succeeded", and names each of your etcd clusters
    Value: !Sub "AWS_MAX_ATTEMPTS=1 aws lambda invoke --region ${AWS::Region} --function-name ${BackupFunction} --cli-read-timeout 930 --cli-binary-format raw-in-base64-out --payload '{}' /dev/stdout"
  ListRecoveryPoints:
    Description: Shows what can be restored; changes nothing
    Value: !Sub "AWS_MAX_ATTEMPTS=1 aws lambda invoke --region ${AWS::Region} --function-name ${PlanFunction} --cli-read-timeout 930 --cli-binary-format raw-in-base64-out --payload '{}' /dev/stdout"
  RecoverPolicyArn:
    Description: The permissions that etcd-backup recover needs. Attach it to the role of whoever is on call
    Value: !GetAtt Roles.Outputs.RecoverPolicyArn
  RestoreRoleArn:
    Description: The role of restore. If a KMS key's policy does not delegate access to IAM, name this role there
    Value: !GetAtt Roles.Outputs.RestoreRoleArn
  VerifyRoleArn:
    Description: The role of verify, to be named in the same key policies
    Value: !GetAtt Roles.Outputs.VerifyRoleArn
  ExportRoleArn:
    Condition: HasStore
    Description: The role of export. If the store's bucket or key belongs to another account, name this role in their policies
    Value: !GetAtt Roles.Outputs.ExportRoleArn
  DashboardUrl:
    Description: The dashboard. It shows what can be restored, and leads to a restore
    Value: !GetAtt Dashboard.Outputs.Url
  AlarmTopic:
    Description: The SNS topic of all alarms. Subscribe to it to be notified
    Value: !GetAtt Alerts.Outputs.TopicArn
  FailureQueue:
    Description: The queue of events that failed for good
    Value: !Ref Failures
