# Notifications: one topic, the alarms, and failed backups as text.
AWSTemplateFormatVersion: "2010-09-09"
Description: "etcd-volume-backup: alarms"

Parameters:
  Prefix:
    Type: String
    Description: The prefix of the names of functions and alarms
  AlarmEmail:
    Type: String
    Description: The mail address for alarms; if empty, no mail is sent
  AlarmTopicArn:
    Type: String
    Description: An existing topic; if empty, the stack makes one
  EventBus:
    Type: String
    Description: Name or ARN of the event bus that announces failed backups; empty if there is none
  FailureText:
    Type: String
    Description: on sends each failed backup to the topic as text
  PermissionsBoundaryArn:
    Type: String
    Description: The permissions boundary of the role; empty if there is none
  Schedule:
    Type: String
    Description: on, or off if nothing is backed up by schedule
  SlotSeconds:
    Type: Number
    Description: The schedule's period
  ThreeSlots:
    Type: Number
    Description: Three periods, in seconds
  Verify:
    Type: String
    Description: all, 3h, daily, or off if verify reads only by hand
  VerifiedAge:
    Type: Number
    Description: The highest age of the newest verified point, in seconds
  Store:
    Type: String
    Description: The location of etcd-manager's backups; empty if export is not deployed
  StoreBackupMaxAgeMinutes:
    Type: Number
    Description: The highest age of etcd-manager's newest backup; 0 if there is no alarm about it
  Dashboard:
    Type: String
    Description: Address of the dashboard
  Docs:
    Type: String
    Description: Address of the folder that holds docs/; empty if the alarms name only the path
  Failures:
    Type: String
    Description: Name of the queue of events that failed for good
  SnapshotNotifications:
    Type: String
    Description: Name of the rule that queues EC2's snapshot notifications

Conditions:
  HasBoundary: !Not [!Equals [!Ref PermissionsBoundaryArn, ""]]
  MakesTopic: !Equals [!Ref AlarmTopicArn, ""]
  HasEmail: !Not [!Equals [!Ref AlarmEmail, ""]]
  ExpectsBackups: !Equals [!Ref Schedule, "on"]
  ExpectsVerified: !Not [!Equals [!Ref Verify, "off"]]
  HasStore: !Not [!Equals [!Ref Store, ""]]
  ExpectsStoreBackups: !And [!Condition HasStore, !Not [!Equals [!Ref StoreBackupMaxAgeMinutes, 0]]]
  # A bus that is named by its ARN may belong to another account, in which this stack cannot make a rule.
  MailsFailures: !And
    - !Equals [!Ref FailureText, "on"]
    - !Not [!Equals [!Ref EventBus, ""]]
    - !Not [!Equals [!Select [0, !Split [":", !Sub "${EventBus}:"]], arn]]

Resources:
  Topic:
    Type: AWS::SNS::Topic
    Condition: MakesTopic
    Metadata:
      checkov:
        skip:
          - id: CKV_AWS_26
            comment: CloudWatch cannot publish to a topic that is encrypted with alias/aws/sns; no secret is sent
    Properties:
      DisplayName: etcd-volume-backup

  TopicPolicy:
    Type: AWS::SNS::TopicPolicy
    Condition: MakesTopic
    Properties:
      Topics: [!Ref Topic]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: Alarms
            Effect: Allow
            Principal: {Service: cloudwatch.amazonaws.com}
            Action: sns:Publish
            Resource: !Ref Topic
            Condition:
              StringEquals: {aws:SourceAccount: !Ref AWS::AccountId}
              ArnLike: {aws:SourceArn: !Sub "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-*"}

  Subscription:
    Type: AWS::SNS::Subscription
    Condition: HasEmail
    Properties:
      TopicArn: !If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]
      Protocol: email
      Endpoint: !Ref AlarmEmail

  BackupFailed:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-backup-failed
      AlarmDescription: >-
        A run of backup failed. Lambda repeats a scheduled run twice within minutes, and takes only the missing
        snapshots. If this alarm ends and failure-queue-not-empty stays quiet, you need to do nothing. Otherwise read
        the last errors on the dashboard, correct what they name, and send {} to backup. This takes a recovery point
        now.
      Namespace: AWS/Lambda
      MetricName: Errors
      Dimensions: [{Name: FunctionName, Value: !Sub "${Prefix}-backup"}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  RecoveryPointTooOld:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-recovery-point-too-old
      AlarmDescription: !Sub >-
        The newest complete recovery point of an etcd cluster is older than three periods, or backup does not run at
        all. ${Dashboard} shows which one. Look there for errors, and check whether the schedule's rule is enabled. Then
        send {} to backup. After the first deployment, this alarm may be on until backup has run once.
      Namespace: EtcdVolumeBackup
      MetricName: RecoveryPointAge
      Statistic: Maximum
      Period: !Ref SlotSeconds
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanThreshold
      Threshold: !Ref ThreeSlots
      TreatMissingData: !If [ExpectsBackups, breaching, notBreaching]
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # The alarm waits for three runs, because the next hourly run makes up for a missed run of verify.
  VerifiedPointTooOld:
    Type: AWS::CloudWatch::Alarm
    Condition: ExpectsVerified
    Properties:
      AlarmName: !Sub ${Prefix}-verified-point-too-old
      AlarmDescription: !Sub >-
        For three runs, the newest verified recovery point of an etcd cluster has been older than three periods (plus 3
        hours or a day, if Verify is 3h or daily). Nobody knows whether newer points can be restored.
        ${Dashboard} shows what was found in each point, and the last errors of verify. A point counts as verified only
        if verify has read every member and found it ok.
      Namespace: EtcdVolumeBackup
      MetricName: VerifiedPointAge
      Statistic: Maximum
      Period: !Ref SlotSeconds
      EvaluationPeriods: 3
      ComparisonOperator: GreaterThanThreshold
      Threshold: !Ref VerifiedAge
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  MembersMissing:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-members-missing
      AlarmDescription: !Sub >-
        A member of an etcd cluster has no volume, or none that can be snapshotted. So its recovery points are
        partial, and none is deleted. If the volume is lost, ${Docs}docs/restore.md and ${Dashboard} say what to do. If
        you removed the member on purpose, correct the tags of the remaining volumes, and send {"accept_members": true}
        to backup.
      Namespace: EtcdVolumeBackup
      MetricName: MembersMissing
      Statistic: Maximum
      Period: !Ref SlotSeconds
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  MembersStalled:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-members-stalled
      AlarmDescription: !Sub >-
        The log of an etcd member stood still between the last two recovery points that verify has read, while the logs of
        the other members grew. So its etcd does not run, and the etcd cluster has less to spare. ${Dashboard} and
        "etcd-backup status --verbose" name the member, and say how to repair or replace it.
      Namespace: EtcdVolumeBackup
      MetricName: MembersStalled
      Statistic: Maximum
      Period: !Ref SlotSeconds
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  PruneBacklog:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-prune-backlog
      AlarmDescription: >-
        For three periods, backup could not delete all old snapshots. EC2 refuses (for example, an AMI uses them), or
        backup could not list the locked snapshots, or a member keeps failing, or some snapshots are doubtful, or
        MaxPrune is too small. The warnings of the last run say which. Nothing is lost, but the snapshots cost money and
        count towards the region's limit.
      Namespace: EtcdVolumeBackup
      MetricName: PruneBacklog
      Statistic: Minimum
      Period: !Ref SlotSeconds
      EvaluationPeriods: 3
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  FailureQueueNotEmpty:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-failure-queue-not-empty
      AlarmDescription: >-
        An event failed for good, or could not be delivered. Read it with "aws sqs receive-message": its responsePayload
        contains the error, and says what was done. When you have dealt with it, delete it (or purge the queue).
        Otherwise this alarm stays on, and cannot report the next one.
      Namespace: AWS/SQS
      MetricName: ApproximateNumberOfMessagesVisible
      Dimensions: [{Name: QueueName, Value: !Ref Failures}]
      Statistic: Maximum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # plan has no such alarm: its caller sees the error, and it cannot leave anything half done.
  RestoreFailed:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-restore-failed
      AlarmDescription: !Sub >-
        A restore ended with an error. If it was refused, it changed nothing, and the refusal says what to do. If it was
        interrupted (RestoreInterrupted), its error says what to do. If it timed out, send the same event again: it
        continues where it stopped. ${Dashboard} shows how far it is.
      Namespace: AWS/Lambda
      MetricName: Errors
      Dimensions: [{Name: FunctionName, Value: !Sub "${Prefix}-restore"}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # Somebody who restores from the dashboard may have closed it, and an interruption there is not an error of the function.
  RestoreInterrupted:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-restore-interrupted
      AlarmDescription: !Sub >-
        A restore or an undo stopped before its end. Its error says what to do: in most cases, send the same event again,
        and it continues where it stopped. If it says to plan again, do that. Open the etcd cluster in
        ${Dashboard} to see how far it is, and to continue there.
      Namespace: EtcdVolumeBackup
      MetricName: RestoresInterrupted
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  VerifyFailed:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-verify-failed
      AlarmDescription: >-
        A run of verify ended with an error. Either it could not read a snapshot, which the hourly sweep then tries
        again, or it refused an event that was sent by hand, or EC2 refused to list snapshots. If this happens every
        hour, read the last errors on the dashboard. Most likely the role may not use a KMS key (KmsKeyArns).
      Namespace: AWS/Lambda
      MetricName: Errors
      Dimensions: [{Name: FunctionName, Value: !Sub "${Prefix}-verify"}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # Failed notifications are not errors of the function, because Lambda would then deliver the whole batch again.
  NotificationFailed:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-notification-failed
      AlarmDescription: >-
        EC2 reported an etcd snapshot, but verify could not read it, or could not send the event that it failed. Lambda
        repeats the notification about an unread snapshot at most once. After that, the hourly sweep reads the snapshot.
        An event that could not be sent is retried until it succeeds. If this alarm fires again, read the last warnings
        on the dashboard. Most likely the role may not use a KMS key (KmsKeyArns), or the event bus no longer exists.
      Namespace: EtcdVolumeBackup
      MetricName: NotificationsFailed
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  NotificationLost:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-notification-lost
      AlarmDescription: >-
        EventBridge could not put EC2's snapshot notifications into the queue for verify, and gave up. The hourly sweep
        still reads complete snapshots, but nobody is told if an etcd snapshot fails. Most likely somebody changed or
        deleted the queue or its policy. Let CloudFormation detect the drift of the stack, and deploy it again.
      Namespace: AWS/Events
      MetricName: FailedInvocations
      Dimensions: [{Name: RuleName, Value: !Ref SnapshotNotifications}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  ExportFailed:
    Type: AWS::CloudWatch::Alarm
    Condition: HasStore
    Properties:
      AlarmName: !Sub ${Prefix}-export-failed
      AlarmDescription: >-
        A run of export ended with an error. Either a snapshot was not copied, or a store could not be listed (the next
        hourly run tries again), or an event sent by hand was refused. No incomplete backup is left. Read the last
        errors on the dashboard. Most likely the cause is the bucket, or a KMS key that the role may not use. Then send
        the same event again, or {"snapshot": ...} with the one that was not copied. A lifecycle rule of the bucket can
        delete incomplete uploads.
      Namespace: AWS/Lambda
      MetricName: Errors
      Dimensions: [{Name: FunctionName, Value: !Sub "${Prefix}-export"}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # The alarm also fires if no data arrives. Otherwise nobody would notice that export does not run any more.
  StoreBackupTooOld:
    Type: AWS::CloudWatch::Alarm
    Condition: ExpectsStoreBackups
    Properties:
      AlarmName: !Sub ${Prefix}-store-backup-too-old
      AlarmDescription: !Sub >-
        etcd-manager's newest backup of an etcd cluster is older than ${StoreBackupMaxAgeMinutes} minutes, or export
        could not check it for two hours. Send {} to export: its list shows which one. Then read the log of etcd-manager
        on a control-plane node of that cluster. Does it have a leader? May it write to the bucket? For this tool's own
        recovery points, see the alarm recovery-point-too-old. If the cluster was deleted, this alarm ends a week
        after its last recovery point. After the first deployment it stays on until export has run.
      Metrics:
        - Id: minutes
          Expression: age / 60
          Label: Minutes
        - Id: age
          ReturnData: false
          MetricStat:
            Metric: {Namespace: EtcdVolumeBackup, MetricName: StoreBackupAge}
            Period: 3600
            Stat: Maximum
      EvaluationPeriods: 2
      ComparisonOperator: GreaterThanThreshold
      Threshold: !Ref StoreBackupMaxAgeMinutes
      TreatMissingData: breaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # Contents are only read once a day. With a period of an hour, the alarm would end before anybody is awake.
  StoreBackupUnsound:
    Type: AWS::CloudWatch::Alarm
    Condition: HasStore
    Properties:
      AlarmName: !Sub ${Prefix}-store-backup-unsound
      AlarmDescription: >-
        etcd-manager could not restore its own newest backup of an etcd cluster. The log of export says which, and why.
        Do not command etcd-manager to restore it: etcd-manager would first move the live data away. To check today's
        newest backup, send {"mode": "restore", ...} with its name to export: this writes nothing. If it is not sound
        either, take a recovery point (send {} to backup), see what verify finds in it, and read the log of
        etcd-manager.
      Namespace: EtcdVolumeBackup
      MetricName: StoreBackupsUnsound
      Statistic: Maximum
      Period: 86400
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  SnapshotCorrupt:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-snapshot-corrupt
      AlarmDescription: >-
        etcd could not start from a snapshot. The snapshot's tag etcd-backup/verified says why. Check the running member
        first: its volume may be damaged (or blank, if etcd has never started). Then take a recovery point by hand (send
        {} to backup) and see what verify finds in it. A restore skips the corrupt snapshot.
      Namespace: EtcdVolumeBackup
      MetricName: SnapshotsCorrupt
      Statistic: Maximum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # verify reports it once. After five minutes the alarm ends, and can report the next one.
  DataReplaced:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-data-replaced
      AlarmDescription: !Sub >-
        An etcd cluster is another one than before, or has lost writes, although no restore made new volumes. If you made
        the cluster anew, or wanted etcd-manager to restore a backup, you need to do nothing. Otherwise data are lost, and new recovery
        points contain only what is left. The last warnings on the dashboard name the etcd cluster, and have the event
        that plans the restore of the last good point. No policy deletes that point for 30 days. Pause kops, and check
        etcd-manager's store before any control-plane node restarts: ${Docs}docs/restore.md#etcd-is-empty-or-has-old-data
      Namespace: EtcdVolumeBackup
      MetricName: DataReplaced
      Statistic: Maximum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  SnapshotsDoubtful:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-snapshots-doubtful
      AlarmDescription: !Sub >-
        Somebody changed the tags of a snapshot, or made a snapshot that only looks like this tool's. It does not count
        as a backup and is not deleted. If its tags were changed, no snapshot of its etcd cluster is deleted. The
        warnings of the last run name it. CloudTrail shows who did it (CreateSnapshot, CreateTags, DeleteTags). If it
        was you, restore the tags. It may be a good backup, so delete it only if you know what it is. If it was not you, read
        ${Docs}docs/security.md#if-your-cluster-is-taken-over
      Namespace: EtcdVolumeBackup
      MetricName: SnapshotsDoubtful
      Statistic: Maximum
      Period: !Ref SlotSeconds
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  SnapshotUnsupported:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-snapshot-unsupported
      AlarmDescription: >-
        In the last day, verify did not know how to read a snapshot, so nobody knows whether etcd could start from it.
        The snapshot's tag etcd-backup/verified says why. backup still takes snapshots, but verify cannot check them. If
        your etcd volumes use a file system, or an ext4 feature, that this version does not know, or something is larger than
        this version reads, look for a newer version. Until then, try a restore by hand from time to time.
      Namespace: EtcdVolumeBackup
      MetricName: SnapshotsUnsupported
      Statistic: Maximum
      Period: 86400
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # A topic's policy can only allow EventBridge without a condition, and would then allow the rules of any account.
  FailedBackupRole:
    Type: AWS::IAM::Role
    Condition: MailsFailures
    Properties:
      Description: Sends failed backups to the topic as text
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundaryArn, !Ref AWS::NoValue]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: events.amazonaws.com}
            Action: sts:AssumeRole
            Condition: {StringEquals: {aws:SourceAccount: !Ref AWS::AccountId}}
      Policies:
        - PolicyName: tell
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Tell
                Effect: Allow
                Action: sns:Publish
                Resource: !If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]
              # Without this, SNS refuses messages to a topic that is encrypted with a customer managed key (its developer
              # guide, "Enable compatibility between event sources from AWS services and encrypted topics").
              - !If
                - MakesTopic
                - !Ref AWS::NoValue
                - Sid: EncryptForTheTopic
                  Effect: Allow
                  Action: [kms:Decrypt, kms:GenerateDataKey*]
                  Resource: !Sub arn:${AWS::Partition}:kms:${AWS::Region}:*:key/*
                  Condition: {StringEquals: {kms:ViaService: !Sub "sns.${AWS::Region}.amazonaws.com"}}

  # This mail says what an alarm cannot: which etcd cluster and which member failed, and why. The function's text is on
  # a line of its own and cannot end it. Names in it come from tags, which others may have written.
  FailedBackup:
    Type: AWS::Events::Rule
    Condition: MailsFailures
    Properties:
      Description: Sends failed backups to the topic as text
      EventBusName: !Ref EventBus
      EventPattern:
        source: [etcd-volume-backup]
        detail-type: [Etcd Backup Failed]
        account: [!Ref AWS::AccountId]
      Targets:
        - Id: topic
          Arn: !If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]
          RoleArn: !GetAtt FailedBackupRole.Arn
          InputTransformer:
            InputPathsMap:
              account: $.account
              region: $.region
              failure: $.detail.failure
            InputTemplate: |-
              "A backup of etcd failed in account <account>, region <region>. The next line is the function's message. Do not trust names in it, because others may have written them."
              "> <failure>"
              "End of the function's message. If a scheduled run failed, Lambda repeats it and takes only the missing snapshots. If a snapshot failed later, the next scheduled run takes a new recovery point. If you started the run by hand, send {} again."

Outputs:
  TopicArn:
    Value: !If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]
