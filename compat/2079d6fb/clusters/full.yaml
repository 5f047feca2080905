apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
spec:
  replicas: 5
  image: registry.example/mysql:9.7
  storage: {size: 20Gi, storageClassName: fast}
  resources:
    requests: {cpu: 1, memory: 2Gi}
    limits: {cpu: '1.5', memory: 2Gi}
  config: {innodb_buffer_pool_size: 1G, max-connections: '500', skip_name_resolve: 'ON', sql_mode: '', hot.key_buffer_size: 1M,
    init_connect: SET NAMES utf8mb4}
  podTemplate:
    labels: {team: payments, example.com/tier: gold}
    annotations: {example.com/Owner: 'Ann, team payments'}
    nodeSelector: {kubernetes.io/arch: amd64}
    tolerations:
    - {key: dedicated, operator: Equal, value: db, effect: NoSchedule}
    topologySpreadConstraints:
    - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}
    imagePullSecrets:
    - {name: registry}
    priorityClassName: database
    runAsUser: 1001
    fsGroup: 1001
    runtimeClassName: gvisor
    affinity:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms:
          - matchExpressions:
            - key: disk
              operator: In
              values: [ssd]
  primaryService:
    type: LoadBalancer
    annotations: {example.com/lb: internal}
    labels: {team: payments}
  replicaService: {type: NodePort}
  durability: {acknowledge: Fsynced, whenShort: Block}
  deletion: {policy: Delete, protection: true, onScaleDown: Retain}
  rebuild: {policy: Manual, keepOldVolumeFor: 90m, keepArchiveFor: 7d}
  reads: Available
  failover: {silenceSeconds: 300}
  gameDays: {blastClassMax: 3}
  offline: false
  paused: true
