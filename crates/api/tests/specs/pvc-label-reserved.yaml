# at: spec.storage.labels
# refused: must not use the reserved prefixes
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi, labels: {mysql.katazuke.dev/cluster: other}}
