# The recovery state machine. It only invokes the `recover` function in a loop, and emails the final response. The
# function makes every decision and stores its progress in tags, so the CLI can take over at any time.
AWSTemplateFormatVersion: "2010-09-09"
Description: "etcd-volume-backup: recovery state machine"

Parameters:
  Prefix:
    Type: String
    Description: The name prefix for the function and the state machine
  FunctionArn:
    Type: String
    Description: The recover function
  TopicArn:
    Type: String
    Description: The alarm topic
  FailuresUrl:
    Type: String
    Description: The queue that receives notifications that could not be sent to the topic
  FailuresArn:
    Type: String
    Description: The ARN of that queue
  PermissionsBoundaryArn:
    Type: String
    Description: The roles' permissions boundary; empty if there is none
  Dashboard:
    Type: String
    Description: The dashboard URL
  Docs:
    Type: String
    Description: URL of the folder that contains docs/; if empty, the emails name a page only by its path

Conditions:
  HasBoundary: !Not [!Equals [!Ref PermissionsBoundaryArn, ""]]

Resources:
  RecoverStateMachine:
    Type: AWS::StepFunctions::StateMachine
    Properties:
      # The function and its role build the ARN from this name, because a reference would be circular.
      StateMachineName: !Sub ${Prefix}-recover
      StateMachineType: STANDARD
      RoleArn: !GetAtt RecoverStateMachineRole.Arn
      Definition:
        Comment: Invokes the recover function until the recovery ends. To start a recovery, invoke that function.
        TimeoutSeconds: 21600
        StartAt: Work
        States:
          Work:
            Type: Task
            Resource: !Sub arn:${AWS::Partition}:states:::lambda:invoke
            Parameters: {FunctionName: !Ref FunctionArn, Payload.$: $}
            ResultSelector: {response.$: $.Payload}
            # Longer than the function's timeout, so a slow invocation finishes before its retry starts.
            TimeoutSeconds: 960
            Retry:
              # Retry a timeout only once: each attempt takes 15 minutes, during which the nodes may be stopped.
              - {ErrorEquals: [Sandbox.Timedout, States.Timeout], MaxAttempts: 1}
              # The delays add up to 20 minutes.
              - {ErrorEquals: [States.ALL], IntervalSeconds: 2, BackoffRate: 2, MaxDelaySeconds: 60, MaxAttempts: 24}
            Catch: [{ErrorEquals: [States.ALL], ResultPath: $.error, Next: "Is it a replacement?"}]
            Next: Is it still running?

          Is it still running?:
            Type: Choice
            Choices: [{Variable: $.response.outcome, StringEquals: running, Next: Take the next event}]
            Default: Send the mail

          Take the next event: {Type: Pass, InputPath: $.response.then, Next: Work}

          # The function has failed, so these states compose the email. States.Format allows no apostrophe in its text.
          Is it a replacement?:
            Type: Choice
            Choices: [{Variable: $.replace_member, IsPresent: true, Next: Give up the replacement}]
            Default: Give up

          Give up the replacement:
            Type: Pass
            Parameters:
              error.$: $.error
              response:
                mail:
                  subject: The replacement of an etcd member has stopped
                  message.$: !Sub >-
                    States.Format('The replacement of member {} of {} stopped because the ${Prefix}-recover function
                    keeps failing or cannot start. At most one node was terminated, and its Auto Scaling group launches
                    another. Dashboard: ${Dashboard} Find the error in Step Functions execution {} and fix the cause.
                    Then replace the member again, which skips the finished steps. For the command-line tool and the
                    manual steps, see ${Docs}docs/repairs.md#replace-a-lost-member', $.replace_member, $.cluster,
                    $$.Execution.Id)
            Next: Send the mail

          Give up:
            Type: Pass
            Parameters:
              error.$: $.error
              response:
                mail:
                  subject: An etcd recovery has stopped, and the control-plane nodes may be down
                  message.$: !Sub >-
                    States.Format('Recovery of {} stopped because the ${Prefix}-recover function keeps failing or cannot
                    start. The control-plane nodes may be stopped, and will not restart until you act. Dashboard:
                    ${Dashboard} The nodes are stopped if the EC2 console shows a desired capacity of 0 for their Auto
                    Scaling groups. Find the error in Step Functions execution {} and fix the cause. Then continue or
                    undo the recovery from the dashboard. If the function still fails, the command-line tool can
                    continue without it. If this execution was an undo, choose undo again, or the recovery will continue
                    instead. See ${Docs}docs/recover.md#if-recover-stops', $.cluster, $$.Execution.Id)
            Next: Send the mail

          Send the mail:
            Type: Task
            Resource: !Sub arn:${AWS::Partition}:states:::sns:publish
            Parameters: {TopicArn: !Ref TopicArn, Subject.$: $.response.mail.subject, Message.$: $.response.mail.message}
            ResultPath: $.delivery
            TimeoutSeconds: 60
            Retry: [{ErrorEquals: [States.ALL], MaxAttempts: 5}]
            Catch: [{ErrorEquals: [States.ALL], ResultPath: $.delivery, Next: Queue the mail}]
            Next: How has it ended?

          # The queue has an alarm, and a topic that denies this role may still accept messages from CloudWatch.
          Queue the mail:
            Type: Task
            Resource: !Sub arn:${AWS::Partition}:states:::sqs:sendMessage
            Parameters:
              QueueUrl: !Ref FailuresUrl
              MessageBody: {mail.$: $.response.mail, error.$: $.delivery}
            ResultPath: $.delivery
            TimeoutSeconds: 60
            Retry: [{ErrorEquals: [States.ALL], MaxAttempts: 5}]
            # An undelivered email must not change the execution's result.
            Catch: [{ErrorEquals: [States.ALL], ResultPath: $.delivery, Next: "How has it ended?"}]
            Next: How has it ended?

          How has it ended?:
            Type: Choice
            Choices:
              - {Variable: $.error, IsPresent: true, Next: The function failed}
              - {Variable: $.response.failed, BooleanEquals: true, Next: The recovery failed}
            Default: Done

          # To follow an execution, the function reads this output, or this error and its cause.
          Done: {Type: Pass, InputPath: $.response, End: true}
          The recovery failed: {Type: Fail, Error: RecoveryFailed, CausePath: States.JsonToString($.response)}
          The function failed: {Type: Fail, Error: FunctionFailed, CausePath: States.JsonToString($.error)}

  # Reports executions that end without reaching the email state. Step Functions publishes them on the default bus.
  RecoverCutShort:
    Type: AWS::Events::Rule
    Properties:
      Description: Notifies the alarm topic when a recovery ends without sending its own message
      EventPattern:
        source: [aws.states]
        detail-type: [Step Functions Execution Status Change]
        detail:
          stateMachineArn: [!Ref RecoverStateMachine]
          $or:
            - status: [ABORTED, TIMED_OUT]
            # States.ALL does not catch all of Step Functions' own errors, such as States.Runtime.
            - {status: [FAILED], error: [{prefix: States.}]}
      Targets:
        - Id: topic
          Arn: !Ref TopicArn
          RoleArn: !GetAtt RecoverCutShortRole.Arn
          DeadLetterConfig: {Arn: !Ref FailuresArn}
          # The event has the execution's input only as a string, so one text covers recoveries and replacements.
          InputTransformer:
            InputPathsMap: {execution: $.detail.executionArn, status: $.detail.status}
            InputTemplate: !Sub |-
              "An etcd recovery was interrupted (<status>). Unless it was replacing one member, the control-plane nodes may be stopped, and will not restart until you act."
              "Open the dashboard at ${Dashboard} to continue or undo the recovery."
              "The nodes are stopped if the EC2 console shows a desired capacity of 0 for their Auto Scaling groups."
              "The input of Step Functions execution <execution> names the cluster and says whether it was an undo. If it was, choose undo again. See ${Docs}docs/recover.md#if-recover-stops for details and the command-line alternative."
              "If the input has replace_member, at most one node was terminated, and there is nothing to undo. To continue, replace that member again."

  # These two roles do not share the function roles' path, so the service control policy does not trust them.
  RecoverStateMachineRole:
    Type: AWS::IAM::Role
    Properties:
      Description: Lets the state machine invoke the recover function and report the result
      ManagedPolicyArns: [!Ref RecoverMailing]
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundaryArn, !Ref AWS::NoValue]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: states.amazonaws.com}
            Action: sts:AssumeRole
            Condition: {StringEquals: {aws:SourceAccount: !Ref AWS::AccountId}}
      Policies:
        - PolicyName: repeat
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: InvokeRecover
                Effect: Allow
                Action: lambda:InvokeFunction
                Resource: !Ref FunctionArn
              - Sid: SendToFailureQueue
                Effect: Allow
                Action: sqs:SendMessage
                Resource: !Ref FailuresArn

  RecoverCutShortRole:
    Type: AWS::IAM::Role
    Properties:
      Description: Lets EventBridge notify the alarm topic of an interrupted recovery
      ManagedPolicyArns: [!Ref RecoverMailing]
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundaryArn, !Ref AWS::NoValue]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: events.amazonaws.com}
            Action: sts:AssumeRole
            Condition: {StringEquals: {aws:SourceAccount: !Ref AWS::AccountId}}

  RecoverMailing:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      Description: Lets etcd-volume-backup send the end of a recovery to the SNS topic of the alarms
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: PublishToTopic
            Effect: Allow
            Action: sns:Publish
            Resource: !Ref TopicArn
          # The stack does not know which key encrypts the topic, so this allows any key, but only through SNS.
          - Sid: EncryptThroughSns
            Effect: Allow
            Action: [kms:Decrypt, kms:GenerateDataKey*]
            Resource: !Sub arn:${AWS::Partition}:kms:${AWS::Region}:*:key/*
            Condition: {StringEquals: {kms:ViaService: !Sub "sns.${AWS::Region}.amazonaws.com"}}

Outputs:
  StateMachineArn:
    Value: !Ref RecoverStateMachine
  CutShortRuleArn:
    Value: !GetAtt RecoverCutShort.Arn
