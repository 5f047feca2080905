# refused: kmsKeyId requires type: KMS
# at: spec.backup.store.encryption
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  backup:
    store: {url: "s3://backups", secretName: bucket, encryption: {type: AES256, kmsKeyId: key-1}}
