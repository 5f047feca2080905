# refused: must be an HTTP or HTTPS URL
# at: spec.backup.store.endpoint
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  backup:
    store: {url: "s3://backups", secretName: bucket, endpoint: minio.example.com}
