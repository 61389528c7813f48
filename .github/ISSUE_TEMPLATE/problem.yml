name: Something goes wrong
description: A backup, restore, verification or export does not do what you expect
body:
  - type: markdown
    attributes:
      value: |
        **Is etcd down right now?** Do not wait for an answer here: follow docs/status.md.

        **Could somebody exploit it?** Report it privately, as SECURITY.md says.

        Never paste credentials, or anything that was stored in etcd. Answers and logs name clusters, volumes, snapshots and
        your AWS account: replace what must not be public, the same name always by the same word.
  - type: textarea
    id: what
    attributes:
      label: What happens, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: versions
    attributes:
      label: Versions
      value: |
        etcd-volume-backup (release or commit):
        kops:
        etcd:
    validations:
      required: true
  - type: textarea
    id: answer
    attributes:
      label: The event that you sent, and the function's answer or error
      description: >-
        All of the JSON, with its `warnings`. Of a scheduled run, the last error on the stack's dashboard. If the stack cannot
        be deployed, the error of CloudFormation.
      render: json
    validations:
      required: true
