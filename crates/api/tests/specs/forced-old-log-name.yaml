# at: spec.config
# refused: remove log_slave_updates: managed by Katazuke
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  config: {log-slave-updates: "0"}
