# refused: must not be a MySQL system database
# at: spec.grants[0].database
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLUser
metadata: {name: orders, namespace: default}
spec: {cluster: shop, name: orders, grants: [{database: mysql, privileges: [UPDATE]}]}
