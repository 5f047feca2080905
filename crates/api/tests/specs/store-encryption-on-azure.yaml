# refused: encryption applies only to s3://
# at: spec.backup.store
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  backup:
    store: {url: "az://backups", secretName: bucket, encryption: {type: AES256}}
