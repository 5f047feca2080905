# refused: must be a DNS name or an IPv4 address, without a port
# at: spec.source.host
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  source: {host: "old:3306", secretName: old}
