# refused: must be one GTID
# at: spec.restore.beforeGtid
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  restore:
    store: {url: "s3://backups/prod", secretName: bucket}
    cluster: db/shop
    beforeGtid: "3e11fa47-71ca-11e1-9e33-c80aa9429562:1-23"
