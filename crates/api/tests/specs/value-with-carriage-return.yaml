# at: spec.config
# refused: values must be a single line
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  config: {max_connections: "1\rsync_binlog=0"}
