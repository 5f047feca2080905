# refused: cannot be changed
# at: spec.name
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLUser
metadata: {name: orders, namespace: default}
spec: {cluster: shop, name: orders}
---
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLUser
metadata: {name: orders, namespace: default}
spec: {cluster: shop, name: sales}
