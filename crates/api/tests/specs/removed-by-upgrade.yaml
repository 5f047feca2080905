# at: spec.config
# refused: innodb_log_file_size does not exist in MySQL 9.7
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:8.4
  storage: {size: 20Gi}
  config:
    innodb_log_file_size: 256M
---
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  config:
    innodb_log_file_size: 256M
