name: Bug report
description: Report incorrect behaviour, or an undocumented difference from Apache ZooKeeper
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Do not report vulnerabilities here. Use **Report a vulnerability** on the Security tab.
  - type: textarea
    id: behaviour
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: reproduction
    attributes:
      label: Steps to reproduce
      description: Commands, a short program, or the seed of a failed simulation
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: Vivarium, Node.js, the operating system, and any other ZooKeeper client or server involved
    validations:
      required: true
  - type: textarea
    id: logs
    attributes:
      label: Configuration and logs
      description: zoo.cfg, the server log and the output of `vivarium doctor`. Remove passwords and private data.
      render: text
