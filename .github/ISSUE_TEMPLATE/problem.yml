name: Bug report
description: A backup, restore, verification or export does not work as expected
body:
  - type: markdown
    attributes:
      value: |
        **Is etcd down right now?** Do not wait for a reply. Follow docs/status.md.

        **Is this a vulnerability?** Report it privately, as described in SECURITY.md.

        Never paste credentials or etcd data. Responses and logs contain cluster names and volume, snapshot and account
        IDs. Replace anything private with consistent placeholders.
  - type: textarea
    id: what
    attributes:
      label: What happened, and what did you expect?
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
      label: Input event and function response or error
      description: >-
        Paste the full JSON, including `warnings`. For a scheduled run, paste the latest error from the dashboard. For a
        failed deployment, paste the CloudFormation error.
      render: json
    validations:
      required: true
