apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: db, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  resources:
    limits: {cpu: '4', memory: 2Gi}
  password: {gracePeriod: 1h}
  tls: {caRotation: 2, caRotationConfirmed: 1}
  source: {host: west.example.com, secretName: peer, compress: true, demote: move-1}
