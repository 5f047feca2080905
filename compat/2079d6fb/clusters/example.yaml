apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: db, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
spec:
  replicas: 3
  image: localhost/katazuke/mysql:9.7
  storage: {size: 1Gi}
  resources:
    requests: {cpu: 100m, memory: 384Mi}
    limits: {memory: 768Mi}
  config: {innodb_buffer_pool_size: 64M, innodb_redo_log_capacity: 32M, max_connections: '100'}
  deletion: {policy: Delete}
