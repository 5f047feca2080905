image:
  repository: localhost/katazuke/katazuke
  tag: dev
  digest: ''
  pullPolicy: ''
  architectures: [amd64, any]
imagePullSecrets: []
watchNamespace: ''
clusterResources: true
clusterDomain: ''
platformAssignedIds: false
logLevel: info
operator:
  replicas: 2
  shards: []
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 1Gi}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ''
  podLabels: {}
  podAnnotations: {}
gameDays:
  enabled: false
  operatorFaults: []
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ''
  podLabels: {}
  podAnnotations: {}
monitoring:
  podMonitors: false
  prometheusRule: false
  runbookUrl: ''
  labels: {}
networkPolicy:
  enabled: false
  namespaces: []
  clients:
  - podSelector: {}
  monitoring:
  - namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: monitoring}
