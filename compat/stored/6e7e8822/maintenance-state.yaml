- resources:
    limits: {memory: 4Gi}
  podTemplate:
    nodeSelector: {pool: database}
  started: {isRestarting: true, requestedVolumes: example}
