# refused: must be the name of a Secret in the same namespace
# at: spec.source.secretName
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  source: {host: old, secretName: db/old}
