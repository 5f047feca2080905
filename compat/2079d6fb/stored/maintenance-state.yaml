- podTemplate:
    fsGroup: 999
    nodeSelector: {pool: database}
    runAsUser: 999
  resources:
    limits: {memory: 4Gi}
  started: {isRestarting: true, requestedVolumes: example}
- podTemplate:
    fsGroup: 999
    imagePullSecrets:
    - {name: registry}
    runAsUser: 999
  resources:
    limits: {memory: 4Gi}
