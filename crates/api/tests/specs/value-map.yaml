# at: spec.config
# refused: values must be strings, booleans or numbers
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  config:
    mysqld: {max_connections: 300}
