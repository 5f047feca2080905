apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: db, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  resources:
    limits: {memory: 2Gi}
  maxDrainWait: 5m
  comparison: {every: 1d, loadPercent: 10}
  primaryService: {ipFamilyPolicy: PreferDualStack}
  podTemplate:
    affinity:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms:
          - matchExpressions:
            - {key: pool, operator: In, values: [database]}
  proxy:
    harmlessObjects: [shop.audit_*]
  backup:
    store: {url: 's3://backups/shop', secretName: store, encryptionSecretName: backup-keys}
    afterLogSize: 10Gi
    requirePredecessor: true
