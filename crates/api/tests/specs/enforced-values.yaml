# accepted
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  config:
    binlog_format: Row
    loose-Sync-Binlog: 1
    gtid-mode: true
    enforce_gtid_consistency: "ON"
    log-slave-updates: ""
    relay_log_recovery: false
    skip-mysqlx: ""
    port: 3306
