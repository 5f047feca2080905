# refused: must be one of PROCESS
# at: spec.globalPrivileges[0]
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLUser
metadata: {name: orders, namespace: default}
spec: {cluster: shop, name: orders, globalPrivileges: [CONNECTION_ADMIN]}
