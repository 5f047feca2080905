apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: archiver
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: katazuke
    app.kubernetes.io/name: mysql
    mysql.katazuke.dev/cluster: shop
    mysql.katazuke.dev/cluster-uid: 6f2f4f6a
  name: shop-archiver
  namespace: db
  ownerReferences:
  - apiVersion: mysql.katazuke.dev/v1alpha1
    controller: true
    kind: MySQLCluster
    name: shop
    uid: 6f2f4f6a
spec:
  ports:
  - name: probes
    port: 8080
    protocol: TCP
    targetPort: probes
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: archiver
    mysql.katazuke.dev/backup: shop
