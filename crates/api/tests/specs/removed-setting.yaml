# at: spec.config
# refused: expire-logs-days does not exist in MySQL 8.4 or 9.7: use binlog_expire_logs_seconds
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:8.4
  storage: {size: 20Gi}
  config:
    expire-logs-days: 3
