apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: db, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
spec:
  image: mysql:8.4
  storage: {size: 20Gi}
  resources:
    limits: {memory: 4Gi}
  components: [validate_password]
  config: {max_connections: 500, partial_revokes: true, lower_case_table_names: 1, plugin-load-add: auth_socket.so}
  backup:
    store: &id001 {url: 's3://backups/shop', endpoint: 'https://s3.example.com', region: eu-west-1, secretName: store}
    schedule: 0 3 * * *
    timeZone: Europe/Lisbon
    keepFor: 14d
    archiveEvery: 10s
    verifyEvery: 7d
    scratch: {size: 40Gi}
  restore:
    store: *id001
    cluster: db/old
    time: '2026-12-01T08:15:00Z'
