# refused: must be the name of a Secret
# at: spec.backup.store.secretName
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  backup:
    store: {url: "s3://backups", secretName: other/bucket}
