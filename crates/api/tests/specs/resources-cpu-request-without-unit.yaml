# at: spec.resources.requests
# refused: cpu must be less than 1000
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  resources: {requests: {cpu: 1000}}
