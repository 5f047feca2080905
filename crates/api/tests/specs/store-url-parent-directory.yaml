# refused: must be s3://bucket/prefix
# at: spec.backup.store.url
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  backup:
    store: {url: "pvc://vault/a/../b"}
