# The dashboard. It begins with the restorable recovery points, and the age of each etcd cluster's newest one.
AWSTemplateFormatVersion: "2010-09-09"
Description: "etcd-volume-backup: dashboard"

Parameters:
  Prefix:
    Type: String
    Description: The name prefix for functions, log groups, alarms and dashboard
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
    Description: Which recovery points are verified automatically (all, 3h, daily or off)
  Store:
    Type: String
    Description: The location of etcd-manager's backups; empty if export is not deployed
  StoreBackupMaxAgeMinutes:
    Type: Number
    Description: The age of etcd-manager's newest backup, in minutes, above which an alarm fires; 0 for no alarm
  Objects:
    Type: String
    Description: Whether the objects function is deployed (on or off)
  Recover:
    Type: String
    Description: Whether the recover function is deployed (on or off)
  CopyFromRegion:
    Type: String
    Description: The region from which recovery points are copied; empty if copy is not deployed
  MaxCopyAge:
    Type: Number
    Description: The age of the data in the newest verified copy, in seconds, above which an alarm fires

Conditions:
  IsChina: !Equals [!Ref AWS::Partition, aws-cn]
  IsGovCloud: !Equals [!Ref AWS::Partition, aws-us-gov]
  IsVerifyEnabled: !Not [!Equals [!Ref Verify, "off"]]
  IsScheduled: !Equals [!Ref Schedule, "on"]
  IsObjectsEnabled: !Equals [!Ref Objects, "on"]
  IsRecoverEnabled: !Equals [!Ref Recover, "on"]
  IsCopyEnabled: !Not [!Equals [!Ref CopyFromRegion, ""]]
  HasStore: !Not [!Equals [!Ref Store, ""]]
  ExpectsStoreBackups: !And [!Condition HasStore, !Not [!Equals [!Ref StoreBackupMaxAgeMinutes, 0]]]

Resources:
  Board:
    Type: AWS::CloudWatch::Dashboard
    Properties:
      # Dashboard names are global to an account, so the name includes the region.
      DashboardName: !Sub ${Prefix}-${AWS::Region}
      # The custom widget does not reload on refresh or resize, which would discard a plan that the operator is reading.
      DashboardBody: !Sub
        - |
          {"start": "-P3D", "widgets": [
            {"type": "alarm", "x": 0, "y": 0, "width": 24, "height": 3, "properties": {
              "title": "Alarms",
              "alarms": [
                ${QuorumAlarms} ${RecoverAlarm}
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-recovery-point-too-old",
                ${VerifiedAlarm} ${CopyAlarms} ${StoreAlarms} ${StoreAgeAlarm}
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-two-clusters-unhealthy",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-three-clusters-unhealthy",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-backup-failed",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-not-ready",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-members-missing",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-members-stalled",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-members-not-working",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-prune-backlog",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-snapshots-doubtful",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-failure-queue-not-empty",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-restore-failed",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-restore-interrupted",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-verify-failed",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-notification-failed",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-notification-lost",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-data-replaced",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-snapshot-corrupt",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-snapshot-unsupported"]}},
            {"type": "custom", "x": 0, "y": 3, "width": 24, "height": 10, "properties": {
              "title": "What can be restored", "endpoint": "arn:${AWS::Partition}:lambda:${AWS::Region}:${AWS::AccountId}:function:${Prefix}-console",
              "updateOn": {"refresh": false, "resize": false, "timeRange": false}}},
            {"type": "metric", "x": 0, "y": 13, "width": 12, "height": 7, "properties": {
              "title": "Age of the newest complete recovery point, in seconds (an etcd cluster gets its own line while its backup is late or lacks a member)", "region": "${AWS::Region}",
              "view": "timeSeries", "stat": "Maximum", "period": ${SlotSeconds},
              "yAxis": {"left": {"min": 0, "showUnits": false}},
              "annotations": {"horizontal": [{"label": "Alarm threshold", "value": ${ThreeSlots}}]},
              "metrics": [[{"id": "age", "expression": "SEARCH('{EtcdVolumeBackup,Cluster,EtcdCluster} MetricName=\"RecoveryPointAge\"', 'Maximum', ${SlotSeconds})"}],
                ["EtcdVolumeBackup", "RecoveryPointAge", {"label": "newest complete point (worst etcd cluster)"}],
                ["EtcdVolumeBackup", "VerifiedPointAge", {"label": "newest verified point (worst etcd cluster)"}]]}},
            {"type": "metric", "x": 12, "y": 13, "width": 12, "height": 7, "properties": {
              "title": "Time between the first and the last snapshot of a recovery point, in milliseconds", "region": "${AWS::Region}",
              "view": "timeSeries", "stat": "Maximum", "period": ${SlotSeconds},
              "yAxis": {"left": {"min": 0, "showUnits": false}},
              "metrics": [["EtcdVolumeBackup", "RecoveryPointSkew", {"label": "longest time (skew)"}]]}},
            {"type": "metric", "x": 0, "y": 20, "width": 12, "height": 7, "properties": {
              "title": "Snapshots and etcd members", "region": "${AWS::Region}",
              "view": "timeSeries", "stat": "Sum", "period": ${SlotSeconds},
              "yAxis": {"left": {"min": 0, "showUnits": false}},
              "metrics": [
                ["EtcdVolumeBackup", "SnapshotsCreated", {"label": "snapshots created"}],
                ["EtcdVolumeBackup", "SnapshotsPruned", {"label": "old snapshots deleted"}],
                ["EtcdVolumeBackup", "SnapshotsFailed", {"label": "snapshots failed", "color": "#d62728"}],
                ["EtcdVolumeBackup", "NotReady", {"label": "failed readiness check", "stat": "Maximum"}],
                ["EtcdVolumeBackup", "QuorumsLost", {"label": "etcd clusters that have lost quorum", "stat": "Maximum"}],
                ["EtcdVolumeBackup", "ClustersUnhealthy", {"label": "clusters with a problem", "stat": "Maximum"}],
                ["EtcdVolumeBackup", "MembersMissing", {"label": "members without a usable volume", "stat": "Maximum"}],
                ["EtcdVolumeBackup", "MembersStalled", {"label": "stalled members (no WAL writes)", "stat": "Maximum"}],
                ["EtcdVolumeBackup", "MembersNotWorking", {"label": "members that are stopped, full or cannot start", "stat": "Maximum"}],
                ["EtcdVolumeBackup", "SnapshotsDoubtful", {"label": "snapshots with untrusted tags", "stat": "Maximum"}],
                ["EtcdVolumeBackup", "PruneBacklog", {"label": "snapshots overdue for deletion", "stat": "Maximum"}]]}},
            {"type": "metric", "x": 12, "y": 20, "width": 12, "height": 7, "properties": {
              "title": "Longest run of each Lambda function, in milliseconds", "region": "${AWS::Region}",
              "view": "timeSeries", "stat": "Maximum", "period": ${SlotSeconds},
              "yAxis": {"left": {"min": 0, "showUnits": false}},
              "metrics": [
                ["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-backup", {"label": "backup"}],
                ["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-console", {"label": "console"}],
                ${CopyDuration}
                ${ExportDuration}
                ${ObjectsDuration}
                ${RecoverDuration}
                ["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-plan", {"label": "plan"}],
                ["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-restore", {"label": "restore"}],
                ["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-verify", {"label": "verify"}]]}},
            {"type": "metric", "x": 0, "y": 27, "width": 12, "height": 5, "properties": {
              "title": "Snapshot verification", "region": "${AWS::Region}",
              "view": "timeSeries", "stat": "Sum", "period": ${SlotSeconds},
              "yAxis": {"left": {"min": 0, "showUnits": false}},
              "metrics": [
                ["EtcdVolumeBackup", "SnapshotsVerified", {"label": "snapshots checked"}],
                ["EtcdVolumeBackup", "SnapshotsUnsupported", {"label": "snapshots in an unsupported format"}],
                ["EtcdVolumeBackup", "NotificationsFailed", {"label": "EC2 notifications not handled"}],
                ["EtcdVolumeBackup", "DataReplaced", {"label": "etcd clusters whose data was replaced"}],
                ["EtcdVolumeBackup", "SnapshotsCorrupt", {"label": "corrupt snapshots", "color": "#d62728"}]]}},
            {"type": "metric", "x": 12, "y": 27, "width": 12, "height": 5, "properties": {
              "title": "Restores", "region": "${AWS::Region}",
              "view": "timeSeries", "stat": "Sum", "period": 300,
              "yAxis": {"left": {"min": 0, "showUnits": false}},
              "metrics": [
                ["EtcdVolumeBackup", "RestoresApplied", {"label": "applied"}],
                ["EtcdVolumeBackup", "RestoresUndone", {"label": "undone"}],
                ["EtcdVolumeBackup", "RestoresInterrupted", {"label": "interrupted", "color": "#d62728"}]]}},
            {"type": "log", "x": 0, "y": 32, "width": 24, "height": 8, "properties": {
              "title": "Last errors and warnings", "region": "${AWS::Region}", "view": "table",
              "query": "SOURCE '/aws/lambda/${Prefix}-backup' | ${CopySource} ${ExportSource} ${ObjectsSource} ${RecoverSource} SOURCE '/aws/lambda/${Prefix}-plan' | SOURCE '/aws/lambda/${Prefix}-restore' | SOURCE '/aws/lambda/${Prefix}-verify' | ${LastErrors}"}},
            {"type": "log", "x": 0, "y": 40, "width": 24, "height": 4, "properties": {
              "title": "Quorum check and dashboard: last errors and warnings", "region": "${AWS::Region}", "view": "table",
              "query": "SOURCE '/aws/lambda/${Prefix}-console' | ${LastErrors}"}} ${StoreWidget} ${CopyWidget}
          ]}
        # `console` gets its own table, because the quorum check can log every two minutes and would crowd out the rest.
        - LastErrors: "filter level in ['ERROR', 'WARN'] or record.status in ['error', 'failure', 'timeout'] | fields @timestamp, @log, coalesce(level, record.status) as what, `fields.message` as message | sort @timestamp desc | limit 50"
          # Optional widgets and alarms.
          VerifiedAlarm: !If [IsVerifyEnabled, !Sub '"arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-verified-point-too-old",', ""]
          QuorumAlarms: !If
            - IsScheduled
            - !Sub '"arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-quorum-lost", "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-quorum-check-silent",'
            - ""
          RecoverAlarm: !If [IsRecoverEnabled, !Sub '"arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-recover-check-failed",', ""]
          CopyAlarms: !If
            - IsCopyEnabled
            - !Sub |-
              "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-copy-too-old",
              "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-copy-missing",
              "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-copy-failed",
            - ""
          StoreAlarms: !If
            - HasStore
            - !Sub '"arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-export-failed", "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-store-backup-unsound",'
            - ""
          StoreAgeAlarm: !If [ExpectsStoreBackups, !Sub '"arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-store-backup-too-old",', ""]
          CopyDuration: !If [IsCopyEnabled, !Sub '["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-copy", {"label": "copy"}],', ""]
          CopySource: !If [IsCopyEnabled, !Sub "SOURCE '/aws/lambda/${Prefix}-copy' |", ""]
          ExportDuration: !If [HasStore, !Sub '["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-export", {"label": "export"}],', ""]
          ExportSource: !If [HasStore, !Sub "SOURCE '/aws/lambda/${Prefix}-export' |", ""]
          ObjectsDuration: !If [IsObjectsEnabled, !Sub '["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-objects", {"label": "objects"}],', ""]
          ObjectsSource: !If [IsObjectsEnabled, !Sub "SOURCE '/aws/lambda/${Prefix}-objects' |", ""]
          RecoverDuration: !If [IsRecoverEnabled, !Sub '["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-recover", {"label": "recover"}],', ""]
          RecoverSource: !If [IsRecoverEnabled, !Sub "SOURCE '/aws/lambda/${Prefix}-recover' |", ""]
          StoreWidget: !If
            - HasStore
            - !Sub |-
              , {"type": "metric", "x": 0, "y": 44, "width": 24, "height": 6, "properties": {
                "title": "etcd-manager's backup store in S3: age of its newest backup in seconds (left axis), and backup counts (right axis)", "region": "${AWS::Region}",
                "view": "timeSeries", "stat": "Sum", "period": 3600,
                "yAxis": {"left": {"min": 0, "showUnits": false}, "right": {"min": 0, "showUnits": false}},
                "metrics": [
                  ["EtcdVolumeBackup", "StoreBackupAge", {"label": "age of etcd-manager's newest backup (worst etcd cluster)", "stat": "Maximum"}],
                  ["EtcdVolumeBackup", "BackupsExported", {"label": "snapshots exported to the store", "yAxis": "right"}],
                  ["EtcdVolumeBackup", "StoreBackupsUnsound", {"label": "backups that cannot be restored", "yAxis": "right", "color": "#d62728"}]]}}
            - ""
          CopyWidget: !If
            - IsCopyEnabled
            - !Sub |-
              , {"type": "metric", "x": 0, "y": 50, "width": 24, "height": 6, "properties": {
                "title": "Copies from ${CopyFromRegion}: age of the data in seconds (left axis), and missing copies (right axis)", "region": "${AWS::Region}",
                "view": "timeSeries", "stat": "Maximum", "period": 900,
                "yAxis": {"left": {"min": 0, "showUnits": false}, "right": {"min": 0, "showUnits": false}},
                "annotations": {"horizontal": [{"label": "Alarm threshold", "value": ${MaxCopyAge}}]},
                "metrics": [
                  ["EtcdVolumeBackup", "CopyAge", {"label": "newest verified copy (worst etcd cluster)"}],
                  ["EtcdVolumeBackup", "CopiesMissing", {"label": "etcd clusters without a verified copy", "yAxis": "right", "color": "#d62728"}]]}}
            - ""

Outputs:
  Url:
    Value: !Sub
      - https://${AWS::Region}.${Console}/cloudwatch/home?region=${AWS::Region}#dashboards/dashboard/${Board}
      - Console: !If [IsChina, console.amazonaws.cn, !If [IsGovCloud, console.amazonaws-us-gov.com, console.aws.amazon.com]]
