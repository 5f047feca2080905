apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLBackup
metadata:
  annotations:
    mysql.katazuke.dev/trigger: Schedule
  labels:
    app.kubernetes.io/component: backup
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: katazuke
    app.kubernetes.io/name: mysql
    mysql.katazuke.dev/cluster: shop
    mysql.katazuke.dev/cluster-uid: 6f2f4f6a
  name: shop-20261224-0217
  namespace: db
  ownerReferences:
  - apiVersion: mysql.katazuke.dev/v1alpha1
    controller: true
    kind: MySQLCluster
    name: shop
    uid: 6f2f4f6a
spec:
  cluster: shop
