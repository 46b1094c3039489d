name: Bug report
description: Something does not work as the manual says.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >
        Issues are public. Report vulnerabilities privately, as SECURITY.md describes, and remove passwords, tokens and
        private records from anything you paste. If data is missing, copy the data folders before you try a repair.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
    validations: { required: true }
  - type: textarea
    id: steps
    attributes:
      label: How can it be reproduced?
      description: Commands against `ottla dev`, a program that uses `ottla/testing`, or a simulation's seed are ideal.
  - type: textarea
    id: setup
    attributes:
      label: Versions and setup
      description: >
        The versions of Ottla (`ottla --version`), of Node, and of any other client or broker. Add the operating system,
        the number of nodes, and the settings that you changed.
    validations: { required: true }
  - type: textarea
    id: logs
    attributes:
      label: Errors and logs
      description: The whole error with its stack trace and, for a cluster, the output of `ottla cluster status`.
      render: text
