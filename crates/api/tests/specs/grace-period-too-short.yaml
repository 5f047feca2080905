# at: spec.podTemplate.terminationGracePeriodSeconds
# refused: must be between 40 and 86400
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  podTemplate: {terminationGracePeriodSeconds: 30}
