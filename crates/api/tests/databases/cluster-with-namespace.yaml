# refused: must be the name of a MySQLCluster
# at: spec.cluster
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLDatabase
metadata: {name: orders, namespace: default}
spec: {cluster: db/shop, name: orders}
