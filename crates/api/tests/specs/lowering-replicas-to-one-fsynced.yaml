# at: spec
# refused: durability.acknowledge: Fsynced requires a replica; keep replicas at 2 or more
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  replicas: 3
  image: mysql:9.7
  storage: {size: 20Gi}
  durability: {acknowledge: Fsynced}
---
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  replicas: 1
  image: mysql:9.7
  storage: {size: 20Gi}
  durability: {acknowledge: Fsynced}
