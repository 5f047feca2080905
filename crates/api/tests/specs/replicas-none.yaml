# at: spec.replicas
# refused: must be between 1 and 9; to stop all instances
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  replicas: 0
  image: mysql:9.7
  storage: {size: 20Gi}
