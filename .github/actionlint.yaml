# GitHub hosts these runners, but actionlint's own list is older than they are.
self-hosted-runner:
  labels: [ubuntu-26.04, ubuntu-26.04-arm]
