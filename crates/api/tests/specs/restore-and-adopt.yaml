# refused: restore and adopt exclude each other
# at: spec
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  restore:
    store: {url: "s3://backups/prod", secretName: bucket}
    cluster: db/shop
  adopt: {clusterUid: 6f2f4f6a}
