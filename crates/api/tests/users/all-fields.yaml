# accepted
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLUser
metadata: {name: orders, namespace: default}
spec:
  cluster: shop
  name: o'neil\_%ü
  adopt: true
  grants:
    - {database: orders, privileges: [ALL]}
    - {database: "*", table: prices, privileges: [SELECT, SHOW VIEW]}
  globalPrivileges: [PROCESS]
  maxConnections: 20
  requireTLS: true
  password: {secretKeyRef: {name: orders, key: password}, rotation: 1, gracePeriod: 0s}
