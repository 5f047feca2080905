# accepted
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:8.4
  storage: {size: 20Gi}
  config:
    innodb_log_file_size: 256M
    loose-query-cache-size: 0
