# at: spec.tls.dnsNames[0]
# refused: must be a lowercase DNS name
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  tls: {dnsNames: ["db.example.com:3306"]}
