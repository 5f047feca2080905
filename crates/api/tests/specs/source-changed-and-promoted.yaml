# accepted: the connection and the promotion can change
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  source: {host: old.example.com, secretName: old}
---
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  source: {host: 10.0.0.7, port: 3307, secretName: new, tls: Required, promote: WhenCaughtUp}
