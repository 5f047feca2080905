# at: spec.config
# refused: keys must be mysqld option names
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  config: {"x\nsync_binlog": "1"}
