# accepted
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  restore:
    store: {url: "s3://backups/prod", secretName: bucket}
    cluster: db/shop/6f2f4f6a-0000-4000-8000-000000000000
    backup: before-migration
    time: "2026-12-24T10:15:00.5+05:30"
    databases: [orders]
