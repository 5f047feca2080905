- resources:
    limits: {memory: 4Gi}
  podTemplate:
    imagePullSecrets: [{name: registry}]
