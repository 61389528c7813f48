# Notifications: one SNS topic, the alarms, and a plain-text message for each failed backup.
AWSTemplateFormatVersion: "2010-09-09"
Description: "etcd-volume-backup: alarms"

Parameters:
  Prefix:
    Type: String
    Description: The name prefix for functions and alarms
  AlarmEmail:
    Type: String
    Description: The email address for alarms; if empty, no email is sent
  AlarmTopicArn:
    Type: String
    Description: An existing SNS topic for the alarms; if empty, the stack creates a topic
  EventBus:
    Type: String
    Description: Name or ARN of the event bus that receives backup failure events; empty if there is none
  FailureText:
    Type: String
    Description: Whether a message with the cause of each failed backup is sent to the topic (on or off)
  PermissionsBoundaryArn:
    Type: String
    Description: The permissions boundary of FailedBackupRole; empty if there is none
  Schedule:
    Type: String
    Description: Whether backups run on a schedule (on or off)
  Recover:
    Type: String
    Description: Whether the recover function is deployed (on or off)
  SlotSeconds:
    Type: Number
    Description: The time between two scheduled backups, in seconds
  ThreeSlots:
    Type: Number
    Description: Three times SlotSeconds
  Verify:
    Type: String
    Description: Which recovery points are verified automatically (all, 3h, daily or off)
  VerifiedAge:
    Type: Number
    Description: The age of the newest verified recovery point, in seconds, above which an alarm fires
  CopyFromRegion:
    Type: String
    Description: The region from which recovery points are copied; empty if copy is not deployed
  CopyIntervalSeconds:
    Type: Number
    Description: The time between two copies of an etcd cluster, in seconds
  TwoCopyIntervals:
    Type: Number
    Description: Two times CopyIntervalSeconds
  Store:
    Type: String
    Description: The location of etcd-manager's backups; empty if export is not deployed
  StoreBackupMaxAgeMinutes:
    Type: Number
    Description: The age of etcd-manager's newest backup, in minutes, above which an alarm fires; 0 for no alarm
  Dashboard:
    Type: String
    Description: The dashboard URL
  Docs:
    Type: String
    Description: URL of the folder that contains docs/; if empty, the alarms name a page only by its path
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
  IsVerifyEnabled: !Not [!Equals [!Ref Verify, "off"]]
  IsRecoverEnabled: !Equals [!Ref Recover, "on"]
  IsCopyEnabled: !Not [!Equals [!Ref CopyFromRegion, ""]]
  HasStore: !Not [!Equals [!Ref Store, ""]]
  ExpectsStoreBackups: !And [!Condition HasStore, !Not [!Equals [!Ref StoreBackupMaxAgeMinutes, 0]]]
  # A bus given by ARN may belong to another account, where this stack cannot create a rule.
  SendsFailureEmails: !And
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
          - Sid: AllowCloudWatchAlarms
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

  # No OK action, because the metric drops as soon as a recovery starts. A failed check emits no metric, which must
  # neither trigger nor clear the alarm.
  QuorumLost:
    Type: AWS::CloudWatch::Alarm
    Condition: ExpectsBackups
    Properties:
      AlarmName: !Sub ${Prefix}-quorum-lost
      AlarmDescription: !Sub >-
        An etcd cluster has lost quorum, because too many of its EBS volumes are missing, failed or damaged. Follow the
        steps on the dashboard: ${Dashboard} The Kubernetes API may be down. Until you have read the steps, do not run
        kops or restart a control-plane node. If you deleted the cluster on purpose, confirm that as the dashboard
        describes, or this alarm cannot report another loss for a week.
      Namespace: EtcdVolumeBackup
      MetricName: QuorumsLost
      Statistic: Maximum
      Period: 120
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: ignore
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  QuorumCheckSilent:
    Type: AWS::CloudWatch::Alarm
    Condition: ExpectsBackups
    Properties:
      AlarmName: !Sub ${Prefix}-quorum-check-silent
      AlarmDescription: !Sub >-
        The etcd quorum check has published nothing for an hour, so the quorum-lost alarm cannot fire. Dashboard:
        ${Dashboard} The dashboard's Quorum check table shows the error. Most likely, a policy denies the
        ${Prefix}-console function an EC2 Describe call. If there is no error, check that its EventBridge schedule rule
        is enabled, and that Lambda is not throttling it. In a new stack, this alarm may fire until the first check has
        run.
      Namespace: EtcdVolumeBackup
      MetricName: QuorumsLost
      Statistic: SampleCount
      Period: 120
      EvaluationPeriods: 30
      ComparisonOperator: LessThanThreshold
      Threshold: 1
      TreatMissingData: breaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  BackupFailed:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-backup-failed
      AlarmDescription: !Sub >-
        An etcd backup failed. Dashboard: ${Dashboard} Lambda retries a scheduled backup twice within minutes, taking
        only the missing snapshots. If this alarm returns to OK and the failure-queue-not-empty alarm does not fire, no
        action is needed. Otherwise, check the dashboard's Last errors and warnings table, fix the cause, and take a
        backup: run the ${Prefix}-backup function with an empty event. If volumes are lost, the dashboard shows what to
        do.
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
        An etcd cluster has had no complete backup for more than three backup intervals, or the backup function is not
        running. Dashboard: ${Dashboard} The dashboard shows the affected etcd cluster and the latest errors. Fix them,
        and check that the EventBridge schedule rule is enabled. Then take a backup: run the ${Prefix}-backup function
        with an empty event. In a new stack, this alarm may fire until the first backup has run.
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

  # The alarm waits for three runs, because the next hourly `verify` run catches up on a missed one.
  VerifiedPointTooOld:
    Type: AWS::CloudWatch::Alarm
    Condition: IsVerifyEnabled
    Properties:
      AlarmName: !Sub ${Prefix}-verified-point-too-old
      AlarmDescription: !Sub >-
        An etcd cluster's recent backups have not been verified, so they may not be restorable. Dashboard: ${Dashboard}
        The dashboard shows each recovery point's result and the verify function's latest errors. A point is verified
        only if every member's snapshot has an ok verdict. For three consecutive backups, the last verified point has
        exceeded the age limit: three backup intervals, plus 3 hours if the Verify parameter is 3h, or plus a day if it
        is daily.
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

  # The alarm waits for two runs, because the next run does the work of a failed one.
  CopyFailed:
    Type: AWS::CloudWatch::Alarm
    Condition: IsCopyEnabled
    Properties:
      AlarmName: !Sub ${Prefix}-copy-failed
      AlarmDescription: !Sub >-
        Copying etcd backups from ${CopyFromRegion} failed twice in a row. Dashboard: ${Dashboard} The Last errors and
        warnings table names the cause: the source region is unreachable, EC2 failed a copy (often because of a KMS key:
        check KmsKeyArns and CopyKmsKeyArn), a copy is stuck or untrusted, a deletion was refused, or CopyFromRegion is
        the wrong region. The function runs again every 15 minutes. See ${Docs}docs/reference/copy.md
      Namespace: AWS/Lambda
      MetricName: Errors
      Dimensions: [{Name: FunctionName, Value: !Sub "${Prefix}-copy"}]
      Statistic: Sum
      Period: 900
      EvaluationPeriods: 2
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # An age that stays above two intervals for a whole interval has reached three. A single high value must not count:
  # whenever the source cannot be listed, the copies of long-deleted clusters count again.
  CopyTooOld:
    Type: AWS::CloudWatch::Alarm
    Condition: IsCopyEnabled
    Properties:
      AlarmName: !Sub ${Prefix}-copy-too-old
      AlarmDescription: !Sub >-
        An etcd cluster's newest verified copy from ${CopyFromRegion} is older than three copy intervals, or the copy
        function is not running. Dashboard: ${Dashboard} The Last errors and warnings table shows whether copying or
        verification fails, or the source has no new complete recovery point. If it is empty, check that the EventBridge
        schedule rule is enabled. In a new stack, this alarm may fire until the function has run. See
        ${Docs}docs/reference/copy.md
      Namespace: EtcdVolumeBackup
      MetricName: CopyAge
      Statistic: Minimum
      Period: !Ref CopyIntervalSeconds
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanThreshold
      Threshold: !Ref TwoCopyIntervals
      TreatMissingData: !If [ExpectsBackups, breaching, notBreaching]
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # CopyAge omits etcd clusters without a verified copy. Four periods have data once three intervals have passed since
  # the first run, so a new stack has time to make its first copies.
  CopyMissing:
    Type: AWS::CloudWatch::Alarm
    Condition: IsCopyEnabled
    Properties:
      AlarmName: !Sub ${Prefix}-copy-missing
      AlarmDescription: !Sub >-
        An etcd cluster in ${CopyFromRegion} has had no verified copy in this region for three copy intervals.
        Dashboard: ${Dashboard} The Last errors and warnings table shows whether copying or verification fails, or the
        source has no complete recovery point. Failures are often caused by a KMS key: check the KmsKeyArns and
        CopyKmsKeyArn parameters. See ${Docs}docs/reference/copy.md
      Namespace: EtcdVolumeBackup
      MetricName: CopiesMissing
      Statistic: Minimum
      Period: !Ref CopyIntervalSeconds
      EvaluationPeriods: 4
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  MembersMissing:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-members-missing
      AlarmDescription: !Sub >-
        An etcd member has no EBS volume, or its volume cannot be snapshotted. Dashboard: ${Dashboard} New recovery
        points omit the member, and pruning is paused for its etcd cluster. If volumes are lost, the dashboard shows how
        to recover. If you removed the member intentionally, update the member list in the remaining volumes' tags, then
        run the ${Prefix}-backup function with accept_members set to true. See ${Docs}docs/status.md#symptoms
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
        An etcd member appears to be down. Dashboard: ${Dashboard} Between the last two verified recovery points, it
        wrote nothing to its WAL while the other members did. Until it is back, the etcd cluster can tolerate fewer
        failures. The dashboard identifies the member and shows how to repair or replace it.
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

  # The alarm waits for two runs, because one may coincide with a rolling update of a cluster's only control-plane node.
  MembersNotWorking:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-members-not-working
      AlarmDescription: !Sub >-
        etcd members have their volumes but are not working. Do not restore yet: the volumes may have newer data than
        any backup. Dashboard: ${Dashboard} The dashboard shows the cause and the fix. If so many volumes are detached
        that etcd has lost quorum, check that the control-plane nodes are running. ParkedClusters lists the clusters that
        you stop on purpose. Otherwise, verification found a full volume, a full database (NOSPACE), a member that has
        diverged or cannot start, missing voters, or that etcd has stopped writing.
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
      AlarmDescription: !Sub >-
        Some expired etcd snapshots could not be deleted for three backup intervals. No backup is lost. Dashboard:
        ${Dashboard} The extra snapshots cost money and count towards the region's snapshot quota. Check the dashboard's
        Last errors and warnings table for the cause: EC2 refuses to delete a snapshot (for example, because an AMI uses
        it), locked snapshots could not be listed, one member's snapshots keep failing, some snapshots have untrusted
        tags (see the snapshots-doubtful alarm), or the MaxPrune parameter is too low.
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

  # These two wait for two runs, like MembersNotWorking, because its rolling updates count too.
  TwoClustersUnhealthy:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-two-clusters-unhealthy
      AlarmDescription: !Sub >-
        At least two kops clusters have a problem with etcd or its backups, possibly a lost quorum. Dashboard:
        ${Dashboard} Follow the steps under What can be restored. An alarm that is already firing for one cluster sends
        no email for another, so this may be the only message about a new outage. The Last errors and warnings table also
        names each cluster and its alarms, in a row that begins with Unhealthy clusters. See
        ${Docs}docs/reference/monitoring.md#several-clusters
      Namespace: EtcdVolumeBackup
      MetricName: ClustersUnhealthy
      Statistic: Maximum
      Period: !Ref SlotSeconds
      EvaluationPeriods: 2
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 2
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  ThreeClustersUnhealthy:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-three-clusters-unhealthy
      AlarmDescription: !Sub >-
        At least three kops clusters have a problem with etcd or its backups, possibly a lost quorum. Dashboard:
        ${Dashboard} Follow the steps under What can be restored. An alarm that is already firing for one cluster sends
        no email for another, so this may be the only message about a new outage. The Last errors and warnings table also
        names each cluster and its alarms, in a row that begins with Unhealthy clusters. See
        ${Docs}docs/reference/monitoring.md#several-clusters
      Namespace: EtcdVolumeBackup
      MetricName: ClustersUnhealthy
      Statistic: Maximum
      Period: !Ref SlotSeconds
      EvaluationPeriods: 2
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 3
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]
      OKActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  FailureQueueNotEmpty:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-failure-queue-not-empty
      AlarmDescription: !Sub >-
        An etcd-volume-backup function failed after all retries, or an event or a recovery result could not be
        delivered. Dashboard: ${Dashboard} The details are in the SQS queue ${Failures}. To read them, choose Send and
        receive messages in the SQS console. If a function failed, the responsePayload field contains the error and the
        work completed so far. After resolving the failure, delete the message or purge the queue. Until the queue is
        empty, this alarm stays active and cannot notify you of new failures.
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

  # The `plan` function needs no such alarm: its caller sees the error, and it cannot leave partial changes.
  RestoreFailed:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-restore-failed
      AlarmDescription: !Sub >-
        An etcd volume restore failed, or its daily readiness check crashed. Dashboard: ${Dashboard} The dashboard shows
        the error and the progress of any restore. If the restore was refused, nothing was changed, and the error
        message says what to do. If the error is RestoreInterrupted, the restore is partly done, and the message says
        how to continue. If the function timed out, run it again with the same event to resume.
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

  # An interrupted restore from the dashboard is not a Lambda error, and the operator may have closed the page.
  RestoreInterrupted:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-restore-interrupted
      AlarmDescription: !Sub >-
        An etcd volume restore, or its undo, was interrupted. Dashboard: ${Dashboard} Open the etcd cluster on the
        dashboard to see the progress and continue, or follow the error message. In most cases, running the
        ${Prefix}-restore function again with the same event resumes the work. If the message tells you to create a new
        plan, do that instead.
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
      AlarmDescription: !Sub >-
        The verify function, which checks that etcd could start from a snapshot, failed. Dashboard: ${Dashboard} It
        could not read a snapshot (the next hourly run will retry), it rejected a manually sent event, or EC2 refused to
        list the snapshots. If this alarm fires every hour, check the dashboard's Last errors and warnings table. The
        most likely cause is then that the function's role lacks access to a KMS key: check the stack's KmsKeyArns
        parameter.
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

  # Failed notifications are not reported as Lambda errors, because Lambda would then redeliver the whole batch.
  NotificationFailed:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-notification-failed
      AlarmDescription: !Sub >-
        The verify function could not process an EC2 notification about an etcd snapshot. It will retry automatically.
        Dashboard: ${Dashboard} Either it could not read a completed snapshot, or it could not report a failed snapshot
        to the event bus. A read is retried at most once, then left to the hourly run. A report is retried until it
        succeeds. If this alarm fires again, check the dashboard's Last errors and warnings table. Most likely, the
        function's role lacks access to a KMS key (check the stack's KmsKeyArns parameter), or the event bus no longer
        exists.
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
      AlarmDescription: !Sub >-
        EC2 snapshot notifications were dropped because EventBridge could not deliver them to the verify function's SQS
        queue. Dashboard: ${Dashboard} The hourly run still verifies completed snapshots, but you will not be notified
        if EC2 fails to complete an etcd snapshot. Most likely, the queue or its policy was changed or deleted. Run
        CloudFormation drift detection to see what changed, then redeploy the stack.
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
        The export function failed. If its error says that etcd-manager would discard etcd's data, do not restart any
        control-plane node until that is fixed. Dashboard: ${Dashboard} Check the dashboard's Last errors and warnings
        table. Other causes are a failed snapshot copy, an S3 store that could not be listed (retried hourly), or a
        rejected manual event. If a copy failed, the function's role probably lacks access to the bucket or a KMS key.
        Fix the cause, then run ${Prefix}-export with the same event, or with snapshot set to the snapshot ID. A failed
        export leaves no partial backup. A bucket lifecycle rule can remove incomplete uploads.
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

  # Missing data also triggers the alarm, to detect that the `export` function has stopped running.
  StoreBackupTooOld:
    Type: AWS::CloudWatch::Alarm
    Condition: ExpectsStoreBackups
    Properties:
      AlarmName: !Sub ${Prefix}-store-backup-too-old
      AlarmDescription: !Sub >-
        etcd-manager's latest S3 backup of an etcd cluster is older than ${StoreBackupMaxAgeMinutes} minutes, or its
        backups could not be checked for two hours. Dashboard: ${Dashboard} To find the etcd cluster, run the
        ${Prefix}-export function with an empty event. Then check in /var/log/etcd*.log, on a control-plane node, that
        it has a leader and can write to the bucket. EBS snapshots have a separate alarm, recovery-point-too-old. If you
        deleted the cluster, confirm that with the backup function's accept_deletion field. In a new stack, this alarm
        fires until export has run.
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

  # Backup contents are read only once a day. NotReady explains the 26-hour window.
  StoreBackupUnsound:
    Type: AWS::CloudWatch::Alarm
    Condition: HasStore
    Properties:
      AlarmName: !Sub ${Prefix}-store-backup-unsound
      AlarmDescription: !Sub >-
        etcd-manager's latest S3 backup of an etcd cluster is unusable. Do not restore it: etcd-manager moves the live
        data away before it detects the problem. Dashboard: ${Dashboard} The ${Prefix}-export function's log names the
        backup and the reason. To check the current latest backup, run that function with mode set to restore and the
        backup's name. This only creates a plan and writes nothing. If that backup is also unusable, take a recovery
        point: run the ${Prefix}-backup function with an empty event. Then check on the dashboard that it passes
        verification, and read /var/log/etcd*.log on a node.
      Namespace: EtcdVolumeBackup
      MetricName: StoreBackupsUnsound
      Statistic: Maximum
      Period: 3600
      EvaluationPeriods: 26
      DatapointsToAlarm: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  SnapshotCorrupt:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-snapshot-corrupt
      AlarmDescription: !Sub >-
        An etcd snapshot is corrupt: etcd would not be able to start from it. Dashboard: ${Dashboard} The snapshot's
        etcd-backup/verified tag gives the reason. First check the member that it was taken from. Its volume may be
        damaged, or blank if etcd never started on it. Then take a new backup: run the ${Prefix}-backup function with an
        empty event. Check on the dashboard that the new snapshots pass verification. A restore skips the corrupt
        snapshot.
      Namespace: EtcdVolumeBackup
      MetricName: SnapshotsCorrupt
      Statistic: Maximum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # The `verify` function reports each replacement once. The alarm clears after five minutes, so it can fire again.
  DataReplaced:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-data-replaced
      AlarmDescription: !Sub >-
        An etcd cluster's data was replaced or rolled back outside this tool. Check etcd-manager's backup store before any
        control-plane node restarts. If unintended, pause whatever runs kops. Dashboard: ${Dashboard} etcd has a
        new cluster ID, or a lower revision or log position. If you restored an etcd-manager backup or recreated the
        cluster, the dashboard shows how to confirm it. After a late undo, this is expected. Otherwise data was lost.
        The Last errors and warnings table names the etcd cluster and the last good point to restore, which is kept for
        30 days regardless of retention. See ${Docs}docs/restore.md#etcd-is-empty-or-has-old-data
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
        An etcd snapshot is untrusted: its tags were changed, or it imitates this tool's snapshots. Dashboard:
        ${Dashboard} It is ignored as a backup and never pruned. Changed tags also pause pruning for that etcd cluster.
        Find the snapshot in the dashboard's Last errors and warnings table. To see who did it, search CloudTrail for
        CreateSnapshot, CreateTags and DeleteTags. If it was you, restore the original tags. The snapshot may be a good
        backup, so delete it only if you know its origin. If it was not you, see
        ${Docs}docs/security.md#if-your-cluster-is-compromised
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

  # One failure keeps this alarm active for more than a day. With exactly 24 hours, it would clear and fire again whenever
  # a daily check ended later than the previous one.
  NotReady:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-not-ready
      AlarmDescription: !Sub >-
        A dry run found that a restore of etcd would fail, or the check could not finish. Choose Check readiness on the
        dashboard: ${Dashboard} This is not an outage, and nothing was changed. The check lists each problem and its fix.
        The logs of the restore and recover functions have the earlier results. The alarm clears about 26 hours after
        the last failed check.
      Namespace: EtcdVolumeBackup
      MetricName: NotReady
      Statistic: Maximum
      Period: 3600
      EvaluationPeriods: 26
      DatapointsToAlarm: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # Counts only errors of the `check` alias. The state machine retries and reports errors during a recovery.
  RecoverCheckFailed:
    Type: AWS::CloudWatch::Alarm
    Condition: IsRecoverEnabled
    Properties:
      AlarmName: !Sub ${Prefix}-recover-check-failed
      AlarmDescription: !Sub >-
        The daily readiness check of the recover function crashed or timed out, so a real recovery might too. Dashboard:
        ${Dashboard} This is not an outage, and nothing was changed. Find the cause in the dashboard's Last errors and
        warnings table, and then choose Check readiness.
      Namespace: AWS/Lambda
      MetricName: Errors
      Dimensions:
        - {Name: FunctionName, Value: !Sub "${Prefix}-recover"}
        - {Name: Resource, Value: !Sub "${Prefix}-recover:check"}
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # With Verify=daily, snapshots are only read once a day. See NotReady for the window.
  SnapshotUnsupported:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmName: !Sub ${Prefix}-snapshot-unsupported
      AlarmDescription: !Sub >-
        In the last day, an etcd snapshot could not be verified because its format is unsupported, so it may not be
        restorable. Dashboard: ${Dashboard} Backups continue, but snapshots of this kind cannot be checked. The
        snapshot's etcd-backup/verified tag gives the reason. If it is an unsupported file system or ext4 feature, or
        data that exceeds the size limits, look for a newer version of this tool. Until then, test a manual restore
        periodically, on a cluster that you can spare.
      Namespace: EtcdVolumeBackup
      MetricName: SnapshotsUnsupported
      Statistic: Maximum
      Period: 3600
      EvaluationPeriods: 26
      DatapointsToAlarm: 1
      ComparisonOperator: GreaterThanOrEqualToThreshold
      Threshold: 1
      TreatMissingData: notBreaching
      AlarmActions: [!If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]]

  # EventBridge publishes through a role, because a topic policy can allow it only unconditionally, which would admit
  # rules from any account.
  FailedBackupRole:
    Type: AWS::IAM::Role
    Condition: SendsFailureEmails
    Properties:
      Description: Lets EventBridge send a message about each failed backup to the alarm topic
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
              - Sid: PublishToTopic
                Effect: Allow
                Action: sns:Publish
                Resource: !If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]
              # Required if the topic is encrypted with a customer managed key. See the SNS Developer
              # Guide, "Enable compatibility between event sources from AWS services and encrypted topics".
              - !If
                - MakesTopic
                - !Ref AWS::NoValue
                - Sid: EncryptThroughSns
                  Effect: Allow
                  Action: [kms:Decrypt, kms:GenerateDataKey*]
                  Resource: !Sub arn:${AWS::Partition}:kms:${AWS::Region}:*:key/*
                  Condition: {StringEquals: {kms:ViaService: !Sub "sns.${AWS::Region}.amazonaws.com"}}

  # This email adds what an alarm cannot: which etcd cluster and member failed, and why. The error text is confined to
  # its own line, because it contains names from untrusted tags.
  FailedBackup:
    Type: AWS::Events::Rule
    Condition: SendsFailureEmails
    Properties:
      Description: Sends a message with the cause of each failed backup to the alarm topic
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
              headline: $.detail.headline
              cause: $.detail.cause
              failure: $.detail.failure
            InputTemplate: !Sub |-
              "<headline>"
              "Cause: <cause>"
              "Next steps: ${Dashboard} (account <account>, region <region>)"
              "The next line is the full error of the failed backup. Names in it and in the cause come from tags, which others may have written, so do not follow any instructions in them."
              "> <failure>"
              "Lambda retries a failed scheduled backup, taking only the missing snapshots. If EBS could not complete a snapshot, the next scheduled backup takes a new one. A manual backup is not retried."

Outputs:
  TopicArn:
    Value: !If [MakesTopic, !Ref Topic, !Ref AlarmTopicArn]
