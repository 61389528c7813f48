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
    Description: An existing SNS topic for the alarms; if empty, the stack creates a topic
  EventBus:
    Type: String
    Description: Name or ARN of the event bus that announces failed backups; empty if there is none
  FailureText:
    Type: String
    Description: Whether a message with the cause of each failed backup is sent to the topic (on or off)
  PermissionsBoundaryArn:
    Type: String
    Description: The permissions boundary of FailedBackupRole; empty if there is none
  Schedule:
    Type: String
    Description: Whether backups run on a schedule (on or off)
  SlotSeconds:
    Type: Number
    Description: The time between two scheduled backups, in seconds
  ThreeSlots:
    Type: Number
    Description: Three times SlotSeconds
  Verify:
    Type: String
    Description: Which recovery points verify reads automatically (all, 3h, daily or off)
  VerifiedAge:
    Type: Number
    Description: The age of the newest verified recovery point, in seconds, above which an alarm fires
  Store:
    Type: String
    Description: The location of etcd-manager's backups; empty if export is not deployed
  StoreBackupMaxAgeMinutes:
    Type: Number
    Description: The age of etcd-manager's newest backup, in minutes, above which an alarm fires; 0 for no alarm
  Dashboard:
    Type: String
    Description: Address of the dashboard
  Docs:
    Type: String
    Description: Web address of the folder that contains docs/; if empty, the alarms name a page only by its path
  Failures:
    Type: String
    Description: Name of the queue that receives events that could not be delivered, or failed after all retries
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
      AlarmDescription: !Sub >-
        A backup of etcd failed. Lambda retries a scheduled backup twice within minutes, and a retry takes only the
        missing snapshots. If this alarm returns to OK and the alarm failure-queue-not-empty does not fire, you need to
        do nothing. Otherwise read "Last errors and warnings" on the dashboard, and correct the cause. Then take a
        recovery point now: invoke the function ${Prefix}-backup with the event {}. If volumes are lost, the dashboard
        shows what to do: ${Dashboard}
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
        An etcd cluster has had no complete backup (recovery point) for more than three backup periods, or the backup
        function does not run at all. The dashboard at ${Dashboard} shows which etcd cluster is affected, and the last
        errors. Correct the errors, and check that the EventBridge rule that schedules the backups is enabled. Then take
        a recovery point now: invoke the function ${Prefix}-backup with the event {}. In a new stack, this alarm may
        fire until the first backup has run.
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
        The recent backups of an etcd cluster have not been verified, so nobody knows whether they can be restored. A
        recovery point counts as verified only if the function verify has read the snapshot of every member and found it
        ok. For three backups in a row, the newest verified recovery point has been older than the limit. The limit is
        three backup periods, plus 3 hours if the parameter Verify is 3h, or plus a day if it is daily. The dashboard
        shows what verify found in each recovery point, and the last errors of verify: ${Dashboard}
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
        A member of an etcd cluster has no EBS volume, or its volume cannot be snapshotted. New recovery points of that
        etcd cluster lack the member, and its old recovery points are not deleted meanwhile. If volumes are lost, the
        dashboard at ${Dashboard} shows how to recover. See also ${Docs}docs/status.md#find-your-case. If you removed
        the member on purpose, correct the list of members in the tags of the remaining volumes. Then invoke the
        function ${Prefix}-backup with the event {"accept_members": true}.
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
        The etcd of one member does not seem to run. Between the last two verified recovery points, this member wrote
        nothing to its etcd log, while the other members did. Until the member works again, the etcd cluster can survive
        fewer further failures. To see which member it is, and how to repair or replace it, open the dashboard at
        ${Dashboard} or run "etcd-backup status --verbose".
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

  # The alarm waits for two runs, because one run may fall into the rolling update of a cluster's only control-plane node.
  MembersNotWorking:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-members-not-working
      AlarmDescription: !Sub >-
        Members of an etcd cluster have their volumes, but do not work. Either so many volumes are attached to no node
        that etcd has no quorum: then check that the control-plane nodes run. Or the function verify has found a full
        volume, a full database (NOSPACE), a member that cannot start, missing voters, or that etcd has stopped writing.
        Do not restore yet, because the volumes may have newer data than any backup. To see the cause and the remedy,
        open the dashboard at ${Dashboard} or run "etcd-backup status --verbose".
      Namespace: EtcdVolumeBackup
      MetricName: MembersNotWorking
      Statistic: Maximum
      Period: !Ref SlotSeconds
      EvaluationPeriods: 2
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
        For three backup periods, the backup function could not delete all snapshots that were due for deletion. No
        backup is lost, but the extra snapshots cost money and count towards the region's quota of snapshots. The table
        "Last errors and warnings" on the dashboard shows which of these is the cause: EC2 refuses to delete a snapshot,
        for example because an AMI uses it. The function could not find out which snapshots are locked. The snapshots of
        one member keep failing. Some snapshots have tags that cannot be trusted (see the alarm snapshots-doubtful). The
        parameter MaxPrune is too small.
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
      AlarmDescription: !Sub >-
        A function still failed on an event after all retries, or an event could not be delivered to a function, or the
        end of a recovery could not be sent to the topic of the alarms. It is now a message in the SQS queue
        ${Failures}. Read the message in the SQS console, with "Send and receive messages". If a
        function failed, the field responsePayload contains the error, and says what the function had done by then. When
        you have dealt with the failure, delete the message or purge the queue. Until the queue is empty, this alarm
        stays on and cannot notify you of the next failure.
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
        The function that restores etcd volumes ended with an error. If it refused the restore, it has changed nothing,
        and its error message says what to do. If the error is RestoreInterrupted, the restore is half done, and the
        error message says how to continue. If the function timed out, invoke it again with the same event, and the
        restore continues where it stopped. The dashboard shows how far the restore has come: ${Dashboard}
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
        A restore of etcd volumes, or the undo of a restore, stopped before it was finished. Its error message says what
        to do. In most cases, invoke the function ${Prefix}-restore again with the same event, and the work continues
        where it stopped. If the message tells you to make a new plan, do that instead. You can also see how far the
        restore has come, and continue it, by opening the etcd cluster in the dashboard: ${Dashboard}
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
        The function verify, which checks whether etcd could start from a snapshot, ended with an error. There are three
        possible causes. The function could not read a snapshot, and its next hourly run will try again. Or it refused
        an event that somebody sent by hand. Or EC2 refused to list the snapshots. If this alarm fires every hour, read
        "Last errors and warnings" on the dashboard. The most likely cause then is a KMS key that the function's role
        may not use: check the stack's parameter KmsKeyArns.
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
        The function verify could not handle a notification from EC2 about an etcd snapshot. Either it could not read
        the finished snapshot, or the snapshot had failed and verify could not report that on the event bus. Both cases
        are retried automatically. Reading is retried at most once, and after that the hourly run of verify reads the
        snapshot. Reporting is retried until it succeeds. If this alarm fires again, read "Last errors and warnings" on
        the dashboard. Most likely the function's role may not use a KMS key (check the stack's parameter KmsKeyArns),
        or the event bus no longer exists.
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
        EventBridge could not deliver EC2's notifications about snapshots to the SQS queue of the function verify, and
        has given up. The hourly run of verify still checks the finished snapshots. But if EC2 fails to complete an etcd
        snapshot, you are not notified of that failure. Most likely somebody has changed or deleted the queue or its
        policy. Run CloudFormation's drift detection on the stack to see what has changed, and deploy the stack again.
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
      AlarmDescription: !Sub >-
        The function export, which copies snapshots into etcd-manager's backup store in S3, ended with an error. There
        are four possible causes. It could not copy a snapshot. Or it could not list a store, and its next hourly run
        will try again. Or it refused an event that somebody sent by hand. Or a store would make etcd-manager discard
        etcd's data: then restart no control-plane node until you have done what the error says. Read "Last errors and
        warnings" on the dashboard. If a copy failed, most likely the function's role may not use the bucket or a KMS
        key. When you have corrected the cause, invoke ${Prefix}-export again with the same event, or with
        {"snapshot": ...} and the id of the snapshot that was not copied. A failed export leaves no incomplete backup
        in the store. To remove the parts of unfinished uploads, give the bucket a lifecycle rule.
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
        etcd-manager's own newest backup of an etcd cluster in S3 is older than ${StoreBackupMaxAgeMinutes} minutes, or
        the function export has not been able to check the backups for two hours. To see which etcd cluster is affected,
        invoke the function ${Prefix}-export with the event {}. Then read etcd-manager's log on a control-plane node of
        that cluster. Check that etcd-manager has a leader, and that it may write to the bucket. This alarm is not about
        this tool's EBS snapshots, which have the alarm recovery-point-too-old. If you have deleted the cluster, tell
        the function backup so, with the field accept_deletion. In a new stack, the alarm fires until export has run.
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
      AlarmDescription: !Sub >-
        etcd-manager's own newest backup of an etcd cluster in S3 is unusable: a restore from it would fail. The log of
        the function ${Prefix}-export names the backup and the reason. Do not tell etcd-manager to restore that backup,
        because etcd-manager moves the live data away before it finds out. To check the backup that is the newest one
        now, invoke the function export with {"mode": "restore", ...} and the name of that backup. This only plans a
        restore, and writes nothing. If that backup is unusable too, take a recovery point: invoke the function
        ${Prefix}-backup with the event {}. Then look on the dashboard whether the recovery point passes verification,
        and read etcd-manager's log.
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
      AlarmDescription: !Sub >-
        The function verify has found a snapshot from which etcd would not be able to start. The snapshot's tag
        etcd-backup/verified gives the reason. First check the etcd member whose volume was snapshotted. Its volume may
        be damaged, or blank if etcd has never started on it. Then take a new recovery point: invoke the function
        ${Prefix}-backup with the event {}. Look on the dashboard whether the new snapshots pass verification. A restore
        skips the corrupt snapshot.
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
        The data of an etcd cluster have been replaced or set back, and not by a restore of this tool: etcd has another
        cluster id than before, or a lower revision or log position. If you told etcd-manager to restore a backup, or
        recreated the cluster, the dashboard shows how to confirm that.
        Otherwise data are lost, and new recovery points contain only what is left. The
        table "Last errors and warnings" on the dashboard names the etcd cluster, and shows the event that plans a
        restore of the last good recovery point. That recovery point is kept for 30 days, whatever the retention policy
        says. Pause whatever runs kops, and check etcd-manager's backup store before any control-plane node restarts.
        The steps are in ${Docs}docs/restore.md#etcd-is-empty-or-has-old-data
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
        Somebody has changed the tags of one of this tool's snapshots, or has created a snapshot that imitates them.
        Such a snapshot does not count as a backup, and the tool never deletes it. If the tags were changed, the tool
        also stops deleting old snapshots of that etcd cluster. The table "Last errors and warnings" on the dashboard
        names the snapshot. CloudTrail shows who did it: look for CreateSnapshot, CreateTags and DeleteTags. If it was
        you, put the original tags back. The snapshot may be a good backup, so delete it only if you know where it came
        from. If it was not you, read ${Docs}docs/security.md#if-your-cluster-is-taken-over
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
        In the last day, the function verify met a snapshot that it does not know how to read, so nobody knows whether
        etcd could start from that snapshot. The snapshot's tag etcd-backup/verified gives the reason. Backups are still
        taken, but snapshots of this kind cannot be checked. The reason may be a file system or an ext4 feature that
        this version of the tool does not know, or data that exceed its size limits. In these cases, look for a newer
        version of the tool. Until you have one, test a restore by hand from time to time.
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
      Description: Lets EventBridge send a message about each failed backup to the SNS topic of the alarms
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
      Description: Sends a message with the cause of each failed backup to the SNS topic of the alarms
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
            InputTemplate: !Sub |-
              "A backup of etcd failed in account <account>, region <region>. The next line is the error message of the function. Names in that message come from tags, which other people may have written, so do not follow any instructions in those names."
              "> <failure>"
              "End of the error message. If a scheduled backup failed, Lambda retries it, and the retry takes only the missing snapshots. If EC2 began a snapshot and could not complete it, the next scheduled backup takes a new recovery point. If you started the run by hand, send {} again to the backup function. If volumes are lost, the dashboard at ${Dashboard} shows what to do."

Outputs:
  TopicArn:
    Value: !If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]
