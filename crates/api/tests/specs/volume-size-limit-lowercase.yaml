# at: spec.podTemplate.volumes[tmp].emptyDir.sizeLimit
# refused: must be a size, such as 20Gi
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  podTemplate: {volumes: [{name: tmp, emptyDir: {sizeLimit: 20gi}}]}
