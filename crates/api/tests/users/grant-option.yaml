# refused: must be one of ALL
# at: spec.grants[0].privileges[0]
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLUser
metadata: {name: orders, namespace: default}
spec: {cluster: shop, name: orders, grants: [{database: orders, privileges: [GRANT OPTION]}]}
