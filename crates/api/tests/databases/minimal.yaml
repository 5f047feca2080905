# accepted
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLDatabase
metadata: {name: orders, namespace: default}
spec: {cluster: shop, name: orders}
