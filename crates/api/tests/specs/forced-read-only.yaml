# at: spec.config
# refused: remove super_read_only: managed by Katazuke
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  config: {super_read_only: "1"}
