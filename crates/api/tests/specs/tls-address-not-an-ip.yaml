# at: spec.tls.ipAddresses[0]
# refused: must be an IP address
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  tls: {ipAddresses: [db.example.com]}
