# at: spec.replicas
# refused: must be between 1 and 9
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  replicas: 10
  image: mysql:9.7
  storage: {size: 20Gi}
