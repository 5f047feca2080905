# at: spec.resources
# refused: requests must not exceed limits
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  resources: {requests: {memory: 2Gi}, limits: {memory: 2000Mi}}
