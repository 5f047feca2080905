# accepted: the durability level can be changed online
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  durability: {acknowledge: Received}
---
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  durability: {acknowledge: Fsynced}
