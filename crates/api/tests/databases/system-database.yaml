# refused: must not be a MySQL system database
# at: spec.name
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLDatabase
metadata: {name: orders, namespace: default}
spec: {cluster: shop, name: MySQL}
