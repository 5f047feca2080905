# at: spec.podTemplate.runAsUser
# refused: must be a non-root user ID
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  podTemplate: {runAsUser: 0}
