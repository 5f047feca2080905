apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  labels:
    app.kubernetes.io/component: instance
    app.kubernetes.io/managed-by: katazuke
    app.kubernetes.io/name: mysql
    mysql.katazuke.dev/cluster: shop
    mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c
    mysql.katazuke.dev/generation: '2'
    mysql.katazuke.dev/ordinal: '0'
  name: data-shop-0-2
  namespace: db
  ownerReferences:
  - apiVersion: mysql.katazuke.dev/v1alpha1
    controller: true
    kind: MySQLCluster
    name: shop
    uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 4Gi
