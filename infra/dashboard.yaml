# The dashboard. It begins with the restorable recovery points, and the age of each etcd cluster's newest one.
AWSTemplateFormatVersion: "2010-09-09"
Description: "etcd-volume-backup: dashboard"

Parameters:
  Prefix:
    Type: String
    Description: The prefix of the names of functions, log groups, alarms and dashboard
  SlotSeconds:
    Type: Number
    Description: The schedule's period
  ThreeSlots:
    Type: Number
    Description: Three periods, in seconds
  Verify:
    Type: String
    Description: all, 3h, daily, or off if verify reads only by hand
  Store:
    Type: String
    Description: The location of etcd-manager's backups; empty if export is not deployed
  StoreBackupMaxAgeMinutes:
    Type: Number
    Description: The highest age of etcd-manager's newest backup; 0 if there is no alarm about it
  Objects:
    Type: String
    Description: on if objects is deployed

Conditions:
  IsChina: !Equals [!Ref AWS::Partition, aws-cn]
  IsGovCloud: !Equals [!Ref AWS::Partition, aws-us-gov]
  ExpectsVerified: !Not [!Equals [!Ref Verify, "off"]]
  HasObjects: !Equals [!Ref Objects, "on"]
  HasStore: !Not [!Equals [!Ref Store, ""]]
  ExpectsStoreBackups: !And [!Condition HasStore, !Not [!Equals [!Ref StoreBackupMaxAgeMinutes, 0]]]

Resources:
  Board:
    Type: AWS::CloudWatch::Dashboard
    Properties:
      # Dashboards are global to an account, so a stack in another region must give its own another name.
      DashboardName: !Sub ${Prefix}-${AWS::Region}
      # The custom widget is not refreshed with the dashboard, nor when its size changes. Otherwise somebody who reads a
      # plan in it would lose the plan.
      DashboardBody: !Sub
        - |
          {"start": "-P3D", "widgets": [
            {"type": "alarm", "x": 0, "y": 0, "width": 24, "height": 3, "properties": {
              "title": "Alarms",
              "alarms": [
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-recovery-point-too-old",
                ${VerifiedAlarm} ${StoreAlarms} ${StoreAgeAlarm}
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-backup-failed",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-members-missing",
                "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-members-stalled",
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
              "title": "Age of the newest complete recovery point in seconds: the highest of all, and of each etcd cluster that is late or lacks a member", "region": "${AWS::Region}",
              "view": "timeSeries", "stat": "Maximum", "period": ${SlotSeconds},
              "yAxis": {"left": {"min": 0, "showUnits": false}},
              "annotations": {"horizontal": [{"label": "Alarm", "value": ${ThreeSlots}}]},
              "metrics": [[{"id": "age", "expression": "SEARCH('{EtcdVolumeBackup,Cluster,EtcdCluster} MetricName=\"RecoveryPointAge\"', 'Maximum', ${SlotSeconds})"}],
                ["EtcdVolumeBackup", "RecoveryPointAge", {"label": "the highest of all"}],
                ["EtcdVolumeBackup", "VerifiedPointAge", {"label": "verified, the highest of all"}]]}},
            {"type": "metric", "x": 12, "y": 13, "width": 12, "height": 7, "properties": {
              "title": "Largest skew of recovery points in milliseconds", "region": "${AWS::Region}",
              "view": "timeSeries", "stat": "Maximum", "period": ${SlotSeconds},
              "yAxis": {"left": {"min": 0, "showUnits": false}},
              "metrics": [["EtcdVolumeBackup", "RecoveryPointSkew", {"label": "skew"}]]}},
            {"type": "metric", "x": 0, "y": 20, "width": 12, "height": 7, "properties": {
              "title": "Snapshots", "region": "${AWS::Region}",
              "view": "timeSeries", "stat": "Sum", "period": ${SlotSeconds},
              "yAxis": {"left": {"min": 0, "showUnits": false}},
              "metrics": [
                ["EtcdVolumeBackup", "SnapshotsCreated", {"label": "created"}],
                ["EtcdVolumeBackup", "SnapshotsPruned", {"label": "pruned"}],
                ["EtcdVolumeBackup", "SnapshotsFailed", {"label": "failed", "color": "#d62728"}],
                ["EtcdVolumeBackup", "MembersMissing", {"label": "members missing", "stat": "Maximum"}],
                ["EtcdVolumeBackup", "MembersStalled", {"label": "members stalled", "stat": "Maximum"}],
                ["EtcdVolumeBackup", "SnapshotsDoubtful", {"label": "doubtful", "stat": "Maximum"}],
                ["EtcdVolumeBackup", "PruneBacklog", {"label": "prune backlog", "stat": "Maximum"}]]}},
            {"type": "metric", "x": 12, "y": 20, "width": 12, "height": 7, "properties": {
              "title": "Durations in milliseconds", "region": "${AWS::Region}",
              "view": "timeSeries", "stat": "Maximum", "period": ${SlotSeconds},
              "yAxis": {"left": {"min": 0, "showUnits": false}},
              "metrics": [
                ["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-backup", {"label": "backup"}],
                ["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-console", {"label": "console"}],
                ${ExportDuration}
                ${ObjectsDuration}
                ["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-plan", {"label": "plan"}],
                ["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-restore", {"label": "restore"}],
                ["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-verify", {"label": "verify"}]]}},
            {"type": "metric", "x": 0, "y": 27, "width": 12, "height": 5, "properties": {
              "title": "Snapshots verified", "region": "${AWS::Region}",
              "view": "timeSeries", "stat": "Sum", "period": ${SlotSeconds},
              "yAxis": {"left": {"min": 0, "showUnits": false}},
              "metrics": [
                ["EtcdVolumeBackup", "SnapshotsVerified", {"label": "read and judged"}],
                ["EtcdVolumeBackup", "SnapshotsUnsupported", {"label": "not readable"}],
                ["EtcdVolumeBackup", "NotificationsFailed", {"label": "notifications failed"}],
                ["EtcdVolumeBackup", "DataReplaced", {"label": "etcd clusters with other data than before"}],
                ["EtcdVolumeBackup", "SnapshotsCorrupt", {"label": "corrupt", "color": "#d62728"}]]}},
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
              "query": "SOURCE '/aws/lambda/${Prefix}-backup' | SOURCE '/aws/lambda/${Prefix}-console' | ${ExportSource} ${ObjectsSource} SOURCE '/aws/lambda/${Prefix}-plan' | SOURCE '/aws/lambda/${Prefix}-restore' | SOURCE '/aws/lambda/${Prefix}-verify' | filter level in ['ERROR', 'WARN'] or record.status in ['error', 'failure', 'timeout'] | fields @timestamp, @log, coalesce(level, record.status) as what, `fields.message` as message | sort @timestamp desc | limit 50"}} ${StoreWidget}
          ]}
        # Widgets and alarms that not every stack has.
        - VerifiedAlarm: !If [ExpectsVerified, !Sub '"arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-verified-point-too-old",', ""]
          StoreAlarms: !If
            - HasStore
            - !Sub '"arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-export-failed", "arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-store-backup-unsound",'
            - ""
          StoreAgeAlarm: !If [ExpectsStoreBackups, !Sub '"arn:${AWS::Partition}:cloudwatch:${AWS::Region}:${AWS::AccountId}:alarm:${Prefix}-store-backup-too-old",', ""]
          ExportDuration: !If [HasStore, !Sub '["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-export", {"label": "export"}],', ""]
          ExportSource: !If [HasStore, !Sub "SOURCE '/aws/lambda/${Prefix}-export' |", ""]
          ObjectsDuration: !If [HasObjects, !Sub '["AWS/Lambda", "Duration", "FunctionName", "${Prefix}-objects", {"label": "objects"}],', ""]
          ObjectsSource: !If [HasObjects, !Sub "SOURCE '/aws/lambda/${Prefix}-objects' |", ""]
          StoreWidget: !If
            - HasStore
            - !Sub |-
              , {"type": "metric", "x": 0, "y": 40, "width": 24, "height": 6, "properties": {
                "title": "The store: age of etcd-manager's newest own backup in seconds, and exports", "region": "${AWS::Region}",
                "view": "timeSeries", "stat": "Sum", "period": 3600,
                "yAxis": {"left": {"min": 0, "showUnits": false}, "right": {"min": 0, "showUnits": false}},
                "metrics": [
                  ["EtcdVolumeBackup", "StoreBackupAge", {"label": "newest backup, the highest age of all", "stat": "Maximum"}],
                  ["EtcdVolumeBackup", "BackupsExported", {"label": "exported (right)", "yAxis": "right"}],
                  ["EtcdVolumeBackup", "StoreBackupsUnsound", {"label": "unsound (right)", "yAxis": "right", "color": "#d62728"}]]}}
            - ""

Outputs:
  Url:
    Value: !Sub
      - https://${AWS::Region}.${Console}/cloudwatch/home?region=${AWS::Region}#dashboards/dashboard/${Board}
      - Console: !If [IsChina, console.amazonaws.cn, !If [IsGovCloud, console.amazonaws-us-gov.com, console.aws.amazon.com]]
