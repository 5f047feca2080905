# at: spec.resources.limits
# refused: memory must be at least 1Mi
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  resources: {limits: {memory: 512m}}
