# at: spec.podTemplate.fsGroup
# refused: must be a non-root group ID
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  podTemplate: {fsGroup: 0}
