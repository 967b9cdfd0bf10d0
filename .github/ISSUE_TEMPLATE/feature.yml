name: Feature request
description: Suggest a feature or an improvement to the documentation
labels: [enhancement]
body:
  - type: textarea
    id: problem
    attributes:
      label: What are you trying to do?
    validations:
      required: true
  - type: textarea
    id: proposal
    attributes:
      label: What would help?
      description: If Apache ZooKeeper, Curator or etcd has this feature, link to its documentation.
