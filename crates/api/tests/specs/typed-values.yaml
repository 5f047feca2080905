# accepted
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  config:
    max_connections: 300
    long_query_time: 0.5
    slow_query_log: true
    require_secure_transport: ""
    wait_timeout:
    binlog_transaction_compression: true
    plugin-load-add: auth_socket.so
