# at: spec.podTemplate.nodeSelector
# refused: must be valid Kubernetes labels, such as
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  podTemplate: {nodeSelector: {"a b": c}}
