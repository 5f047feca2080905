# at: spec.tls
# refused: dnsNames and ipAddresses have no effect with secretName
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  tls: {secretName: shop-server, dnsNames: [db.example.com]}
