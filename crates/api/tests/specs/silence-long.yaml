# at: spec.failover.silenceSeconds
# refused: must be between 1 and 300 seconds
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  failover: {silenceSeconds: 301}
