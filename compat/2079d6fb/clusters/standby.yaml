apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: db, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
spec:
  image: mysql:8.4
  storage: {size: 20Gi}
  source: {host: legacy.example.com, port: 3307, secretName: legacy, tls: Required, seed: Logical}
