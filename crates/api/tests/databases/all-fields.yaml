# accepted
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLDatabase
metadata: {name: orders, namespace: default}
spec:
  cluster: shop
  name: grö'ße`_%\
  characterSet: utf8mb4
  collation: utf8mb4_bin
  adopt: true
  deletionPolicy: Delete
  initSQL: {configMapKeyRef: {name: schema, key: init.sql}, attempt: 2}
