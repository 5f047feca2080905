# refused: cannot be changed
# at: spec.cluster
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLUser
metadata: {name: orders, namespace: default}
spec: {cluster: shop, name: orders}
---
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLUser
metadata: {name: orders, namespace: default}
spec: {cluster: mall, name: orders}
