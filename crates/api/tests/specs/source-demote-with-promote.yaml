# accepted: another field manager can have left the earlier request
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  source: {host: west.example.com, secretName: west, demote: m1, promote: Force}
