# at: <nil>
# refused: metadata.name: must have at most 40
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop.eu, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
