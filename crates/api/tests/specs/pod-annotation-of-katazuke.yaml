# at: spec.podTemplate.annotations
# refused: must have valid annotation keys, such as
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  podTemplate: {annotations: {mysql.katazuke.dev/spec-hash: x}}
