# at: spec.proxy.resources.requests
# refused: must not be negative
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  proxy: {resources: {requests: {memory: -1Gi}}}
