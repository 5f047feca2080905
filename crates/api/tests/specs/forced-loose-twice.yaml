# at: spec.config
# refused: remove sync_binlog: managed by Katazuke
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  config: {LOOSE_loose-sync_binlog: "0"}
